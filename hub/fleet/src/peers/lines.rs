//! Whether a peer is there: it is while anything comes from it, over whichever of its connections.
//!
//! Volunteers at home have slow lines, and share them. There a long message takes seconds, in which no heartbeat can come; and a copy that
//! the peer gives on a connection of its own holds up what it says on the others.

use std::{pin::pin, sync::Arc, time::Duration};

use loop_net::pulse::Pulse;
use loop_proto::limits::MESSAGE_WITHIN;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout_at};

/// The connections of a peer's open calls, one for each call. Clones are the same.
#[derive(Clone, Default)]
pub(super) struct Lines(Arc<Mutex<Vec<Pulse>>>);

impl Lines {
    /// A call begins on this connection.
    pub fn begin(&self, on: Pulse) {
        self.0.lock().push(on);
    }

    /// A call on this connection has ended.
    pub fn end(&self, on: &Pulse) {
        let mut calls = self.0.lock();
        if let Some(at) = calls.iter().position(|call| call.is(on)) {
            calls.swap_remove(at);
        }
    }

    /// How many calls are open.
    pub fn calls(&self) -> usize {
        self.0.lock().len()
    }

    /// Waits for a message of the peer. An error: nothing at all has come for as long as `silence`, or the message takes too long. Whoever
    /// lets it trickle gains nothing: meanwhile its tasks go to others, and so do readers. `silent_from` says when the silence after a
    /// sign of life begins to count, which is later for an idle peer.
    pub async fn wait_for<T>(
        &self,
        message: impl Future<Output = T>,
        silence: Duration,
        silent_from: impl Fn(Instant) -> Instant,
    ) -> Result<T, &'static str> {
        let mut message = pin!(message);
        let began_at = Instant::now();
        let mut until = began_at + silence;
        let latest = until.max(began_at + MESSAGE_WITHIN);
        loop {
            if let Ok(message) = timeout_at(until, message.as_mut()).await {
                return Ok(message);
            }
            let heard_at = self.0.lock().iter().map(Pulse::heard_at).fold(began_at, Instant::max);
            let silent_at = silent_from(heard_at) + silence;
            if silent_at <= until {
                return Err("the peer was silent");
            }
            if until == latest {
                return Err("the peer has taken too long for one message");
            }
            // Work for an idle peer brings the end of the wait forward.
            until = silent_at.min(latest).min(until + silence / 2);
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt, duplex},
        time::sleep,
    };

    use super::*;

    const SILENCE: Duration = Duration::from_secs(4);

    /// What comes of waiting for a message of `length` bytes, of which one comes each second until `sent` have come; and after how many
    /// seconds.
    async fn waited(length: usize, sent: usize) -> (Result<(), &'static str>, u64) {
        let (mut far, near) = duplex(1);
        let (lines, pulse) = (Lines::default(), Pulse::default());
        let mut near = pulse.on(Box::new(near));
        lines.begin(pulse);
        let peer = async {
            for _ in 0..sent {
                sleep(Duration::from_secs(1)).await;
                far.write_u8(0).await.unwrap();
            }
            std::future::pending::<()>().await;
        };
        let mut message = vec![0; length];
        let whole = async { near.read_exact(&mut message).await.map(drop).unwrap() };
        let began_at = Instant::now();
        let came = tokio::select! {
            came = lines.wait_for(whole, SILENCE, |at| at) => came,
            () = peer => unreachable!("it stays connected"),
        };
        (came, began_at.elapsed().as_secs())
    }

    #[tokio::test(start_paused = true)]
    async fn a_long_message_on_a_slow_line_is_no_silence_and_one_that_trickles_is_given_up() {
        assert_eq!(waited(10, 10).await, (Ok(()), 10));
        assert_eq!(waited(10, 0).await, (Err("the peer was silent"), 4));
        assert_eq!(waited(10, 3).await, (Err("the peer was silent"), 7));
        let trickled = waited(1000, 1000).await;
        assert_eq!(trickled, (Err("the peer has taken too long for one message"), 60));
    }

    #[tokio::test(start_paused = true)]
    async fn a_copy_that_comes_over_another_connection_is_a_sign_of_life_until_its_call_ends() {
        let (lines, [work, copy]) = (Lines::default(), [Pulse::default(), Pulse::default()]);
        lines.begin(work);
        lines.begin(copy.clone());
        let (mut far, near) = duplex(1);
        let mut near = copy.on(Box::new(near));
        let copied = async {
            for _ in 0..10 {
                sleep(Duration::from_secs(1)).await;
                far.write_u8(0).await.unwrap();
                near.read_u8().await.unwrap();
            }
        };
        let (heard, ()) =
            tokio::join!(lines.wait_for(sleep(Duration::from_secs(9)), SILENCE, |at| at), copied);
        assert_eq!(heard, Ok(()));
        lines.end(&copy);
        assert_eq!(
            (lines.calls(), lines.wait_for(std::future::pending::<()>(), SILENCE, |at| at).await.is_err()),
            (1, true)
        );
    }
}
