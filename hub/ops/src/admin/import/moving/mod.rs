//! The pieces of `hubctl move-in`, which can run again with a newer dump of the same server.
//!
//! hubctl remembers what it has sent, and sends only what has changed on the old server since. So whatever is not in a piece stays as it
//! is here, even if it has been edited or deleted here.

mod accounts;
mod forums;
mod messages;

use loop_proto::v1;
use loop_raft_store::machine::HubState;
use tonic::Status;

use super::{
    super::reminders::note_move,
    piece::{Import, LeftOut, damaged},
};

const PUT_BACK: &str = "this server lacks what an earlier run of this move has brought, so its data was put back from an older copy. \
                        Delete the work folder, and begin the move anew";

impl Import<'_> {
    fn moving(&mut self) -> Result<&mut v1::Moving, Status> {
        self.state.moving.as_mut().ok_or_else(damaged)
    }

    /// Finds a place for those ids of a dump that no earlier run has had.
    pub async fn begin_move(&mut self, head: v1::ImportHead) -> Result<LeftOut, Status> {
        note_move(self.cx, true).await?;
        let next = self.cx.log.read(HubState::ids);
        let is_ahead = |place: &v1::Restoration| {
            place.message_first != 0
                && u64::from(place.message_last) + u64::from(place.messages_raised) >= next.message
        };
        if self.moving()?.places.iter().any(is_ahead) {
            return Err(Status::failed_precondition(PUT_BACK));
        }

        self.state.had = Some(head);
        while let Some(uncovered) = self.uncovered(head) {
            let place = self.set_ids_apart(uncovered, None).await?;
            self.moving()?.places.push(place);
        }
        Ok(None)
    }
}
