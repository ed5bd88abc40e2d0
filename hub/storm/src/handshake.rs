//! How a WebSocket begins: one HTTP request and its answer, on both sides. What is said on it is no concern here.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};
use tungstenite::handshake::derive_accept_key;

/// How long either side may take.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(30);

/// Longest request or answer. Browsers send cookies.
const HEAD_BYTES_MAX: usize = 16 * 1024;

const HEADERS_MAX: usize = 64;

/// Any key will do for a program that asks for itself; this one is the protocol's example.
const KEY: &str = "dGhlIHNhbXBsZSBub25jZQ==";

/// Reads up to an empty line. What came behind it.
async fn head(stream: &mut TcpStream) -> Result<(Vec<u8>, Vec<u8>)> {
    let mut head = Vec::with_capacity(1024);
    loop {
        ensure!(stream.read_buf(&mut head).await? > 0, "the connection ended before it began");
        if let Some(end) = head.windows(4).position(|four| four == b"\r\n\r\n") {
            let behind = head.split_off(end + 4);
            return Ok((head, behind));
        }
        ensure!(head.len() <= HEAD_BYTES_MAX, "too long a head");
    }
}

/// What a client's request wants to know as an answer; or what is wrong with it, for whoever reads the answer.
fn accept(head: &[u8]) -> Result<String, &'static str> {
    let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
    let mut request = httparse::Request::new(&mut headers);
    if !request.parse(head).is_ok_and(|parsed| parsed.is_complete()) {
        return Err("this is no HTTP request");
    }
    let (path, query) = request.path.and_then(|path| path.split_once('?')).unwrap_or_default();
    if path.trim_end_matches('/') != "/socket.io" {
        return Err("storms are at /socket.io/");
    }
    let has = |wanted| query.split('&').any(|part| part == wanted);
    if !has("EIO=4") {
        return Err("this server needs a Socket.IO client 3.x or 4.x");
    }
    let key = request.headers.iter().find(|header| header.name.eq_ignore_ascii_case("sec-websocket-key"));
    match key {
        Some(key) if has("transport=websocket") => Ok(derive_accept_key(key.value)),
        _ => Err("this server speaks WebSocket only: connect with {transports: ['websocket']}"),
    }
}

/// The server's side: answers a request. An error if it was none for a WebSocket; whoever sent it has been told.
pub async fn take(stream: &mut TcpStream) -> Result<()> {
    let (head, behind) = timeout(HANDSHAKE_TIMEOUT, head(stream)).await.context("no request came")??;
    match accept(&head) {
        Ok(key) if behind.is_empty() => {
            let answer = format!(
                "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\
                 Sec-WebSocket-Accept: {key}\r\n\r\n"
            );
            Ok(stream.write_all(answer.as_bytes()).await?)
        }
        Ok(_) => bail!("a client that does not wait for its answer"),
        Err(why) => {
            refuse(stream, "400 Bad Request", why).await;
            bail!(why)
        }
    }
}

/// Tells a client why it is not taken. It may be gone already.
pub async fn refuse(stream: &mut TcpStream, status: &str, why: &str) {
    let length = why.len() + 1;
    let answer = format!(
        "HTTP/1.1 {status}\r\nContent-Type: text/plain\r\nContent-Length: {length}\r\nConnection: close\r\n\
         Access-Control-Allow-Origin: *\r\n\r\n{why}\n"
    );
    let _ = timeout(HANDSHAKE_TIMEOUT, stream.write_all(answer.as_bytes())).await;
}

/// The client's side: asks for a WebSocket at this path. What the server has sent on it by then.
pub async fn ask(stream: &mut TcpStream, path: &str) -> Result<Vec<u8>> {
    let request = format!(
        "GET {path} HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\n\
         Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {KEY}\r\n\r\n"
    );
    stream.write_all(request.as_bytes()).await?;
    let (head, behind) = timeout(HANDSHAKE_TIMEOUT, head(stream)).await.context("no answer came")??;
    let status = String::from_utf8_lossy(head.split(|byte| *byte == b'\r').next().unwrap_or_default());
    let why = String::from_utf8_lossy(&behind);
    ensure!(status.starts_with("HTTP/1.1 101"), "the server has answered {status}: {}", why.trim());
    Ok(behind)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(address: &str, headers: &str) -> String {
        format!("GET {address} HTTP/1.1\r\nHost: a\r\n{headers}\r\n")
    }

    #[test]
    fn a_websocket_begins_with_the_answer_to_its_key() {
        let right =
            request("/socket.io/?EIO=4&transport=websocket&t=x", &format!("sec-websocket-key: {KEY}\r\n"));
        assert_eq!(accept(right.as_bytes()).unwrap(), "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
    }

    #[test]
    fn whoever_asks_for_something_else_is_told_what_to_do() {
        let key = format!("Sec-WebSocket-Key: {KEY}\r\n");
        for (address, headers, expected) in [
            ("/", &*key, "/socket.io/"),
            ("/socket.io/?EIO=3&transport=websocket", &key, "3.x or 4.x"),
            ("/socket.io/?EIO=4&transport=polling", &key, "WebSocket only"),
            ("/socket.io/?EIO=4&transport=websocket", "", "WebSocket only"),
            ("/ socket", "", "no HTTP"),
        ] {
            let why = accept(request(address, headers).as_bytes()).unwrap_err();
            assert!(why.contains(expected), "{address}: {why}");
        }
    }
}
