//! Whether a hub says that its group serves: one small HTTP question, bounded in time and bytes.

use std::{error::Error, net::SocketAddr, time::Duration};

use axum::{
    body::{Body, Bytes, to_bytes},
    http::{
        Request, StatusCode,
        header::{ACCEPT, HOST},
    },
};
use loop_net::web_server::WebServer;

/// How long one question may take.
const ASK_WITHIN: Duration = Duration::from_secs(1);

/// How much of the answer is read, bytes: some sentences about what is not well.
const ANSWER_BYTES_MAX: usize = 64 << 10;

/// `Ok` if `GET /readyz` is answered with 200, or with 503 although a majority of hubs stands behind this one: then it is
/// peers that are missing, and who starts a system waits for those he starts, not for all that there ever were. Else what
/// came instead, for an error message.
pub(super) async fn ask(hub: SocketAddr) -> Result<(), String> {
    let answer = tokio::time::timeout(ASK_WITHIN, get(hub)).await;
    let (status, body) = match answer {
        Err(_) => return Err(format!("no answer from http://{hub}/readyz within {ASK_WITHIN:?}")),
        Ok(Err(error)) => return Err(format!("http://{hub}/readyz: {error}")),
        Ok(Ok(answer)) => answer,
    };
    match status {
        StatusCode::OK => Ok(()),
        StatusCode::SERVICE_UNAVAILABLE if has_quorum(&body) => Ok(()),
        _ => Err(format!("http://{hub}/readyz answered: HTTP/1.1 {status} {}", on_one_line(&body))),
    }
}

fn has_quorum(body: &[u8]) -> bool {
    let health: Result<serde_json::Value, _> = serde_json::from_slice(body);
    health.is_ok_and(|health| health["quorum"] == true)
}

async fn get(hub: SocketAddr) -> Result<(StatusCode, Bytes), Box<dyn Error + Send + Sync>> {
    let address = hub.to_string();
    let mut server = WebServer::connect(&address).await?;
    let request = Request::get("/readyz").header(HOST, address).header(ACCEPT, "application/json");
    let (head, body) = server.ask(request.body(Body::empty())?).await?.into_parts();
    Ok((head.status, to_bytes(Body::new(body), ANSWER_BYTES_MAX).await?))
}

fn on_one_line(body: &[u8]) -> String {
    String::from_utf8_lossy(body).split_whitespace().collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpListener,
    };

    use super::*;

    async fn server_that_answers(answer: &'static str) -> SocketAddr {
        #[expect(clippy::disallowed_methods, reason = "the server of this story")]
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addr = listener.local_addr().unwrap();
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut request = [0; 256];
            let _read = stream.read(&mut request).await.unwrap();
            stream.write_all(answer.as_bytes()).await.unwrap();
        });
        addr
    }

    #[tokio::test]
    async fn a_hub_with_a_majority_is_ready_to_be_joined_by_peers_and_anything_else_is_told() {
        let ready = server_that_answers("HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok").await;
        assert_eq!(ask(ready).await, Ok(()));
        let waiting = server_that_answers("HTTP/1.1 503 Service Unavailable\r\n\r\nno leader\n").await;
        let said = ask(waiting).await.unwrap_err();
        assert!(said.ends_with("HTTP/1.1 503 Service Unavailable no leader"), "{said}");
        let no_peer = "HTTP/1.1 503 Service Unavailable\r\n\r\n{\"ready\":false,\"quorum\":true}\n";
        assert_eq!(ask(server_that_answers(no_peer).await).await, Ok(()));
        let alone = "HTTP/1.1 503 Service Unavailable\r\n\r\n{\"ready\":false,\"quorum\":false}\n";
        assert!(ask(server_that_answers(alone).await).await.unwrap_err().contains("quorum"));
        let garbage = server_that_answers("\0\u{1}").await;
        assert!(ask(garbage).await.is_err());
    }

    #[tokio::test]
    async fn nobody_there_is_told() {
        let said = ask("127.0.0.1:1".parse().unwrap()).await.unwrap_err();
        assert!(said.contains("refused"), "{said}");
    }
}
