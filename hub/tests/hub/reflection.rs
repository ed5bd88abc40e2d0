//! gRPC reflection on the browsers' port, with a request that stays open as grpcurl's does.

use futures::{StreamExt, stream};
use tokio::time::timeout;
use tonic::{Code, transport::Channel};
use tonic_reflection::pb::v1::{
    ServerReflectionRequest, server_reflection_client::ServerReflectionClient,
    server_reflection_request::MessageRequest, server_reflection_response::MessageResponse,
};

use crate::lone_hub::{LoneHub, WITHIN};

async fn ask(hub: &LoneHub, request: MessageRequest) -> Result<MessageResponse, Code> {
    let channel = Channel::from_shared(format!("http://{}", hub.http)).unwrap().connect_lazy();
    let request = ServerReflectionRequest { host: String::new(), message_request: Some(request) };
    let requests = stream::iter([request]).chain(stream::pending());
    let call = async {
        ServerReflectionClient::new(channel)
            .server_reflection_info(requests)
            .await?
            .into_inner()
            .message()
            .await
    };
    let answer = timeout(WITHIN, call).await.unwrap().map_err(|status| status.code())?;
    Ok(answer.unwrap().message_response.unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn reflection_describes_only_the_public_services() {
    let folder = tempfile::tempdir().unwrap();
    let hub = LoneHub::start(folder.path()).await;
    let listed = ask(&hub, MessageRequest::ListServices(String::new())).await;
    let Ok(MessageResponse::ListServicesResponse(listed)) = listed else { panic!("{listed:?}") };
    let names: Vec<_> = listed.service.iter().map(|service| service.name.as_str()).collect();
    assert_eq!(
        names,
        [
            "grpc.reflection.v1.ServerReflection",
            "loop.p2p.v1.SiteService",
            "loop.p2p.v1.ForumService",
            "loop.p2p.v1.EventService"
        ]
    );

    let describe =
        |name: &str| ask(&hub, MessageRequest::FileContainingSymbol(format!("loop.p2p.v1.{name}")));
    assert!(matches!(describe("ForumService").await, Ok(MessageResponse::FileDescriptorResponse(_))));
    assert_eq!(describe("AdminService").await, Err(Code::NotFound));
    hub.stop().await;
}
