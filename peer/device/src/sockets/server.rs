//! What clients say, packet by packet, whichever way it comes.

use std::sync::Arc;

use axum::http::StatusCode;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::{
    events,
    packet::{Packet, Question, no_such_namespace},
    sessions::{Expected, Session, Sessions, Told},
};
use crate::answers::Answers;

/// Digits of the ids that p2p-academics' clients make up. So many of a device's own are enough.
const UID_DIGITS_MIN: usize = 40;

/// What is heard at once.
const AT_ONCE: usize = 8;

/// The server without its ways to clients.
pub struct Server {
    /// Who knows the answers.
    pub answers: Arc<Answers>,
    /// Of clients that poll.
    pub sessions: Sessions,
    turns: Semaphore,
}

impl Server {
    /// Without clients.
    pub fn new(answers: Arc<Answers>) -> Self {
        Self { answers, sessions: Sessions::default(), turns: Semaphore::new(AT_ONCE) }
    }

    /// Whether it is this device that is meant, and open to clients, which cannot show that they are members of a circle.
    pub fn check(&self, uid: &str) -> Result<(), StatusCode> {
        if self.answers.hubs.circle().is_closed() {
            return Err(StatusCode::FORBIDDEN);
        }
        match uid.len() >= UID_DIGITS_MIN && self.answers.keys.id().to_string().starts_with(uid) {
            true => Ok(()),
            false => Err(StatusCode::NOT_FOUND),
        }
    }

    /// Waits until something may be heard.
    pub async fn turn(&self) -> Option<SemaphorePermit<'_>> {
        self.turns.acquire().await.ok()
    }

    /// Hears one packet. `None`: no client says such things.
    pub async fn packet(&self, session: &Session, packet: &str) -> Option<()> {
        match packet.split_at_checked(1)? {
            ("4", message) => self.message(session, message).await,
            ("1", _) => {
                self.sessions.end(&session.id);
                Some(())
            }
            // It is still there.
            ("3", _) => Some(()),
            _ => None,
        }
    }

    /// Hears the bytes of an event that came before them.
    pub async fn binary(&self, session: &Session, bytes: Vec<u8>) -> Option<()> {
        let Expected { event, number } = session.expected.lock().take()?;
        self.event(session, &event, number, "null", Some(bytes)).await
    }

    async fn message(&self, session: &Session, message: &str) -> Option<()> {
        match Packet::read(message)? {
            Packet::Connect => session.tell(Told::Packet(format!("40{{\"sid\":\"{}\"}}", session.id))),
            Packet::ConnectElsewhere(namespace) => {
                session.tell(Told::Packet(format!("4{}", no_such_namespace(namespace))))
            }
            Packet::Question(Question { event, argument, binaries: 0, number }) => {
                self.event(session, &event, number, argument, None).await
            }
            Packet::Question(Question { event, binaries: 1, number, .. }) => {
                *session.expected.lock() = Some(Expected { event, number });
                Some(())
            }
            Packet::Question(_) => None,
            Packet::Other => Some(()),
        }
    }

    async fn event(
        &self,
        session: &Session,
        event: &str,
        number: Option<u32>,
        argument: &str,
        bytes: Option<Vec<u8>>,
    ) -> Option<()> {
        session.asks();
        let answer = events::hear(&self.answers, event, argument, bytes).await;
        match answer.zip(number) {
            Some((answer, number)) => session.tell(answer.to(number)),
            None => Some(()),
        }
    }
}
