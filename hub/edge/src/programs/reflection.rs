//! gRPC server reflection on the browsers' port, for tools such as grpcurl. It describes only the services of that port.
//!
//! A client keeps its request open while it reads answers, so the body cannot be collected first as for other
//! calls. Instead, a call takes the place of a watcher, and its duration and size are limited.

use std::{sync::LazyLock, time::Duration};

use futures::stream::StreamExt;
use http::{Request, Response};
use http_body_util::{BodyExt, BodyStream, Limited, StreamBody};
use hyper::body::Incoming;
use loop_proto::v1;
use prost::Message;
use prost_types::FileDescriptorSet;
use tokio::time::sleep;
use tonic::{body::Body, service::Routes};
use tonic_reflection::server::Builder;
use tower::Service;

use crate::{answer_body::AnswerBody, watching::Place};

/// Tools open another call when they need one later.
const CALL_DURATION_MAX: Duration = Duration::from_secs(30);
/// All requests of one call together. Each contains one name.
const CALL_BYTES_MAX: usize = 16 * 1024;

/// Both versions of the protocol, because many tools still know only `v1alpha`.
static SERVICES: LazyLock<Routes> = LazyLock::new(|| {
    const VALID: &str = "the build generates valid descriptors";
    let mut files = FileDescriptorSet::decode(v1::DESCRIPTORS).expect(VALID);
    files.file.retain(|file| {
        file.service.iter().any(|service| ["ForumService", "SiteService"].contains(&service.name()))
    });
    let builder = || Builder::configure().register_file_descriptor_set(files.clone());
    let current = builder().build_v1().expect(VALID).max_decoding_message_size(CALL_BYTES_MAX);
    let former = builder().build_v1alpha().expect(VALID).max_decoding_message_size(CALL_BYTES_MAX);
    Routes::new(current).add_service(former).prepare()
});

/// Whether this path belongs to a reflection service.
pub fn is_path(path: &str) -> bool {
    path.starts_with("/grpc.reflection.")
}

/// Answers a call, which holds `place` until its answer ends.
pub async fn answer(request: Request<Incoming>, place: Place) -> Response<AnswerBody> {
    let request = request.map(|body| {
        let frames = BodyStream::new(Limited::new(body, CALL_BYTES_MAX));
        StreamBody::new(frames.take_until(sleep(CALL_DURATION_MAX)).take_until(place.over()))
    });
    let Ok(answer) = SERVICES.clone().call(request).await;
    answer.map(|body| {
        AnswerBody::from(Body::new(body.map_frame(move |frame| {
            let _held = &place;
            frame
        })))
    })
}
