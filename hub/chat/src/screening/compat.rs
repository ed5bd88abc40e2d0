//! The released ways to screen a [`ClientCall`]. Each converts the call into a [`Write`].

use loop_atomjump::{Revision, post::Post};
use loop_hub_gateway::{
    ClientCall,
    write::{Action, Write},
};
use loop_proto::{ids::HubTime, sites::Denial, v1};
use loop_raft_store::machine::HubState;

use super::{
    pressure::Pressure,
    verdict::{Screening, Verdict, screen_revision},
};

/// Checks an edit or a reaction. Without its `row`, only the standing of its author is checked.
pub fn check_revision(
    state: &HubState,
    call: &ClientCall,
    change: (&Revision, Option<&v1::MessageStored>),
    now: HubTime,
) -> Result<(), Denial> {
    // Only the write's client and forum are read, so any action will do.
    let write = Write::decode(call, call.client(), Action::Post(Post::default()));
    write.map_or(Ok(()), |write| screen_revision(state, &write, change, now))
}

impl<'a> Screening<'a> {
    /// Checks what holds for every kind of write. `None`: nobody moderates the forum.
    pub fn of(state: &'a HubState, call: &ClientCall, now: HubTime) -> Result<Option<Self>, Denial> {
        let Some(key) = call.forum else { return Ok(None) };
        let name = call.opens.as_ref().map(|opening| &opening.name[..]);
        Self::new(state, &call.client(), key, name, now)
    }

    /// Decides. In a site it also fills in the request's recipient and name, which are the hubs' to say.
    pub fn verdict(&self, call: &mut ClientCall, pressure: &Pressure) -> Result<Verdict, Denial> {
        let Some(mut write) = call.to_write() else { return Ok(Verdict::Publish(None)) };
        let sent = write.post().cloned();
        let verdict = self.screen(&mut write, pressure)?;
        if write.post() != sent.as_ref() {
            let (request, _) = write.encode();
            call.request.query = request.query;
            call.request.form = request.form;
        }
        Ok(verdict)
    }
}
