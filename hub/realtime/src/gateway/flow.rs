//! Flow control for one client: the gateway stops reading from it while its window is full, or while it does not read its own answers.

use tokio_util::sync::CancellationToken;

use super::{Realtime, State};
use crate::core::{unread::EACH_BYTES_MAX, users::ConnectionId};

/// Engine.IO adds less than this to a packet in the answer to a polling request.
const FRAMING_BYTES: usize = 64;

impl State {
    fn must_wait(&self, id: ConnectionId) -> bool {
        // Other people's messages cannot fill a queue beyond this limit, so they cannot silence a client.
        let is_ahead = self.ledger.is_window_full(id) || self.unread.bytes_of(id) > EACH_BYTES_MAX;
        // A client that changes to a WebSocket reads nothing until its last request has been answered.
        is_ahead && self.sessions.get(id).is_some_and(|session| !session.is_upgrading())
    }

    /// Ends a client's pause, if the reason for it has passed.
    pub(super) fn resume(&mut self, id: ConnectionId) {
        if self.paused.contains_key(&id)
            && !self.must_wait(id)
            && let Some(pause) = self.paused.remove(&id)
        {
            pause.cancel();
        }
    }

    fn note_written(&mut self, id: ConnectionId) {
        let Some(session) = self.sessions.get(id) else { return };
        let through = session.packets - self.unread.count_of(id) as u64;
        self.ledger.taken(id, through);
        self.resume(id);
    }
}

impl Realtime {
    /// The session that Engine.IO knows by this id.
    pub(crate) fn session_of(&self, sid: &str) -> Option<ConnectionId> {
        self.state.lock().sessions.by_sid(sid)
    }

    /// If a client must not be heard now, returns a token that is cancelled when it may be.
    pub(crate) fn pause(&self, id: ConnectionId) -> Option<CancellationToken> {
        let mut state = self.state.lock();
        state.must_wait(id).then(|| state.paused.entry(id).or_default().clone())
    }

    /// A WebSocket has written all that has left its queue.
    pub(crate) fn written(&self, id: ConnectionId) {
        let mut state = self.state.lock();
        state.note_written(id);
        self.settle(state, Vec::new());
    }

    /// A polling request has got its answer, in which `room` bytes were left.
    pub(crate) fn polled(&self, id: ConnectionId, room: usize) {
        let mut state = self.state.lock();
        state.note_written(id);
        let holds_back = state.unread.next_bytes(id).is_some_and(|bytes| bytes + FRAMING_BYTES > room);
        let Some(session) = state.sessions.get_mut(id) else { return };
        session.holds_back = holds_back;

        // If an upgrade has begun in this very moment, that packet is lost. Ending the session tells its sender.
        let broken = if holds_back && session.has_begun_upgrade { vec![id] } else { Vec::new() };
        self.settle(state, broken);
    }

    /// Lets a client change to a WebSocket. Returns `false` while that would lose a packet.
    pub(crate) fn begin_upgrade(&self, id: ConnectionId) -> bool {
        let mut state = self.state.lock();
        let Some(session) = state.sessions.get_mut(id) else { return true };
        if session.holds_back {
            return false;
        }
        session.has_begun_upgrade = true;
        state.resume(id);
        true
    }

    /// Ends a session whose transport has failed.
    pub(crate) fn disconnect(&self, id: ConnectionId) {
        self.settle(self.state.lock(), vec![id]);
    }
}
