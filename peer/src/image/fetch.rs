//! Files of a web server, in plain HTTP: what they are worth, signature and hashes say. Owns how long is waited for them and how much of them
//! is taken; never knows what they are.

use std::{error::Error, io, time::Duration};

use bytes::Bytes;
use http::{Request, StatusCode, header::HOST};
use http_body_util::{BodyExt, Full};
use loop_net::web_server::WebServer;
use tokio::time::timeout;

use super::error::NotRenewed;
use crate::web_folder::WebFolder;

/// Longest wait for anything to come.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

impl WebFolder {
    /// Hands over what is in a file as it comes, `bytes_max` at most.
    pub(super) async fn get(
        &self,
        name: &str,
        bytes_max: u64,
        mut take: impl FnMut(&[u8]) -> io::Result<()>,
    ) -> Result<(), NotRenewed> {
        let path = format!("{}/{name}", self.folder);
        let fetched = self.exchange(&path, bytes_max, &mut take).await;
        fetched
            .map_err(|error| NotRenewed::NotFetched(format!("http://{}{path}", self.host), error.to_string()))
    }

    async fn exchange(
        &self,
        path: &str,
        bytes_max: u64,
        take: &mut impl FnMut(&[u8]) -> io::Result<()>,
    ) -> Result<(), Box<dyn Error + Send + Sync>> {
        let mut server = timeout(READ_TIMEOUT, WebServer::connect(&self.address)).await??;
        let request = Request::get(path).header(HOST, &self.host).body(Full::<Bytes>::default())?;
        let answer = timeout(READ_TIMEOUT, server.ask(request)).await??;
        if answer.status() != StatusCode::OK {
            return Err(format!("the server says {}", answer.status()).into());
        }
        let (mut body, mut left) = (answer.into_body(), bytes_max);
        while let Some(frame) = timeout(READ_TIMEOUT, body.frame()).await? {
            let Ok(piece) = frame?.into_data() else { continue };
            left = left.checked_sub(piece.len() as u64).ok_or("it is longer than it should be")?;
            take(&piece)?;
        }
        Ok(())
    }
}

#[cfg(test)]
pub mod tests {
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpListener,
    };

    use super::*;

    /// A folder whose file `root` says hello.
    pub async fn says_hello() -> WebFolder {
        let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let place = WebFolder::parse(&format!("http://{}/vm/", server.local_addr().unwrap())).unwrap();
        tokio::spawn(async move {
            loop {
                let (mut client, _) = server.accept().await.unwrap();
                let mut request = [0; 1024];
                let bytes = client.read(&mut request).await.unwrap();
                assert!(request[..bytes].starts_with(b"GET /vm/root HTTP/1.1"));
                client.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello").await.unwrap();
            }
        });
        place
    }

    #[tokio::test]
    async fn no_more_is_taken_than_there_should_be() {
        let place = says_hello().await;
        let mut taken = Vec::new();
        let mut take = |piece: &[u8]| {
            taken.extend_from_slice(piece);
            Ok(())
        };
        place.get("root", 5, &mut take).await.unwrap();
        let error = place.get("root", 4, &mut take).await.unwrap_err().to_string();
        assert!(error.contains("/vm/root cannot be fetched: it is longer"), "{error}");
        assert_eq!(taken, b"hello");
    }
}
