//! A connection to a mail server, which sends commands and reads replies (RFC 5321).
//!
//! The mail library's own client fails on a reply that has no text, or whose text is not UTF-8. Such a reply may confirm a mail, which
//! would then be sent again.

use std::{fmt::Display, io};

use loop_net::io::BoxedConnection;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};

/// All lines of one reply together may be this long.
const REPLY_BYTES_MAX: u64 = 64 * 1024;

/// What a server has answered.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Reply {
    pub code: u16,
    /// This has one line for each line of the reply, without the code.
    pub text: String,
}

/// Why a command has failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    /// The reply's text is left out, because it may quote an address or a password.
    #[error("it says {}", .0.code)]
    Negative(Reply),
    #[error("what it says is no SMTP")]
    Unreadable,
    #[error(transparent)]
    Io(#[from] io::Error),
}

pub(super) struct Connection(BufReader<BoxedConnection>);

impl Connection {
    pub fn new(stream: BoxedConnection) -> Self {
        Self(BufReader::new(stream))
    }

    /// Returns the stream for a TLS handshake. What has been read ahead is dropped, because anybody could have inserted it.
    pub fn into_stream(self) -> BoxedConnection {
        self.0.into_inner()
    }

    /// Sends a command, which includes the end of its line, and reads the reply.
    pub async fn command(&mut self, command: impl Display) -> Result<Reply, Error> {
        let line = command.to_string();
        self.exchange(line.as_bytes()).await
    }

    /// Sends a mail's text, and reads the reply.
    pub async fn text(&mut self, text: &[u8]) -> Result<Reply, Error> {
        let mut sent = Vec::with_capacity(text.len());
        for line in text.split_inclusive(|byte| *byte == b'\n') {
            // A single dot would end the text.
            if line.starts_with(b".") {
                sent.push(b'.');
            }
            sent.extend_from_slice(line);
        }
        sent.extend_from_slice(b"\r\n.\r\n");
        self.exchange(&sent).await
    }

    async fn exchange(&mut self, bytes: &[u8]) -> Result<Reply, Error> {
        self.0.write_all(bytes).await?;
        self.0.flush().await?;
        self.reply().await
    }

    /// Reads the next reply, and fails if that is negative.
    pub async fn reply(&mut self) -> Result<Reply, Error> {
        let mut limited = (&mut self.0).take(REPLY_BYTES_MAX);
        let mut texts = Vec::new();
        loop {
            let mut bytes = Vec::new();
            if limited.read_until(b'\n', &mut bytes).await? == 0 {
                return Err(io::Error::other("it has closed the connection").into());
            }
            let line = String::from_utf8_lossy(bytes.strip_suffix(b"\n").ok_or(Error::Unreadable)?);
            let (code, rest) = line.split_at_checked(3).ok_or(Error::Unreadable)?;
            let code = code.parse().ok().filter(|code| (200..600).contains(code)).ok_or(Error::Unreadable)?;
            texts.push(rest.strip_prefix('-').unwrap_or(rest).trim().to_owned());

            if !rest.starts_with('-') {
                let reply = Reply { code, text: texts.join("\n") };
                return if code < 400 { Ok(reply) } else { Err(Error::Negative(reply)) };
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns what the server has got for a text, and what its answer has been read as.
    async fn send(text: &str, answer: &[u8]) -> (String, Result<Reply, String>) {
        let (client, mut server) = tokio::io::duplex(1024);
        server.write_all(answer).await.unwrap();
        server.shutdown().await.unwrap();
        let reply = Connection::new(Box::new(client)).text(text.as_bytes()).await;

        let mut received = String::new();
        server.read_to_string(&mut received).await.unwrap();
        (received, reply.map_err(|error| error.to_string()))
    }

    #[tokio::test]
    async fn a_reply_counts_by_its_code_whatever_its_text_is() {
        for (answer, expected) in [
            (&b"250 ok\r\n"[..], Ok("ok")),
            (b"250\r\n", Ok("")),
            (b"250 \r\n", Ok("")),
            (b"250 ok\n", Ok("ok")),
            (b"250-queued\r\n250\r\n", Ok("queued\n")),
            (b"250 \xfcbernommen\r\n", Ok("\u{fffd}bernommen")),
            (b"550\r\n", Err("it says 550")),
            (b"250-queued\r\n", Err("it has closed the connection")),
            (b"250", Err("what it says is no SMTP")),
            (b"HTTP/1.1 400 Bad Request\r\n", Err("what it says is no SMTP")),
        ] {
            let expected = expected.map(|text| Reply { code: 250, text: text.to_owned() });
            assert_eq!(send("hello", answer).await.1, expected.map_err(str::to_owned));
        }
    }

    #[tokio::test]
    async fn a_dot_in_a_text_does_not_end_it() {
        assert_eq!(send(".a\r\n.\r\nb.", b"250\r\n").await.0, "..a\r\n..\r\nb.\r\n.\r\n");
    }
}
