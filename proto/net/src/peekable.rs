//! Lets a server look at the first bytes of a connection, and so choose a protocol, without consuming them.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll},
};

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};

/// A connection with a buffer for its first bytes.
pub struct Peekable<T> {
    peeked: Vec<u8>,
    io: T,
}

impl<T: AsyncRead + Unpin> Peekable<T> {
    pub const fn new(io: T) -> Self {
        Self { peeked: Vec::new(), io }
    }

    /// Reads a new connection until it has sent `start`, or something else. Later reads return these bytes again.
    pub async fn begins_with(&mut self, start: &[u8]) -> io::Result<bool> {
        for expected in start {
            let byte = self.io.read_u8().await?;
            self.peeked.push(byte);
            if byte != *expected {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

impl<T: AsyncRead + Unpin> AsyncRead for Peekable<T> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.peeked.is_empty() {
            return Pin::new(&mut self.io).poll_read(cx, buf);
        }
        let count = self.peeked.len().min(buf.remaining());
        buf.put_slice(self.peeked.drain(..count).as_slice());

        // Add what else has arrived, because hyper doubles its buffer if a request's head takes a second read.
        if buf.remaining() > 0
            && let Poll::Ready(result) = Pin::new(&mut self.io).poll_read(cx, buf)
        {
            return Poll::Ready(result);
        }
        Poll::Ready(Ok(()))
    }
}

impl<T: AsyncWrite + Unpin> AsyncWrite for Peekable<T> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use tokio::io::{AsyncWriteExt, duplex};

    use super::*;

    #[tokio::test]
    async fn one_read_returns_the_peeked_bytes_with_all_that_has_arrived() {
        for (sent, is_http2) in [("G", false), ("GET / HTTP/1.1", false), ("PRO", false), ("PRI *", true)] {
            let (mut client, server) = duplex(64);
            let mut server = Peekable::new(server);
            client.write_all(sent.as_bytes()).await.unwrap();
            assert_eq!(server.begins_with(b"PRI").await.unwrap(), is_http2);

            let mut buffer = [0; 64];
            let length = server.read(&mut buffer).now_or_never().unwrap().unwrap();
            assert_eq!(&buffer[..length], sent.as_bytes());
            assert!(server.read(&mut buffer).now_or_never().is_none());
        }
    }
}
