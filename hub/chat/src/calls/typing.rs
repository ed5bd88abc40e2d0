//! Decides for how long a typing notice is shown, and renews it.
//!
//! A *notice* is a row, and stays in its forum for minutes if nobody withdraws it. Events show it only for [`SHOWN_FOR`] after it was
//! written or last *renewed*. A renewal is the same request again. It is not written to the log: hubs tell one another of it.

use std::time::Duration;

use loop_atomjump::{Message, State};
use loop_hub_fleet::mesh::renewals::SHOWN_FOR;
use loop_hub_gateway::write::Write;
use loop_proto::{ids::MessageId, v1};
use tokio::time::Instant;

use super::parts::Calls;
use crate::access::Grant;

/// The other hubs hear of a renewal within this time. A notice that ends sooner is written again, which wakes its readers everywhere.
const HEARD_WITHIN: Duration = Duration::from_secs(2);

impl Calls {
    /// Returns for how much longer a notice is shown, unless it is renewed.
    pub(crate) fn time_left_of(&self, notice: &v1::MessageStored) -> Duration {
        let age = Duration::from_secs(self.log.now().seconds().saturating_sub(notice.shouted_at_s));
        SHOWN_FOR.saturating_sub(age).max(self.company.time_left_of_notice(notice.id))
    }

    /// Renews the notice that a write repeats, and returns its id. Returns `None` if the write must go into the log.
    pub(super) async fn renew_notice(&self, write: &Write, deadline: Instant) -> Option<MessageId> {
        let post = write.post().filter(|post| post.is_typing && !post.is_private())?;
        let id = post.typing_id?;
        let forum = self.target_of(write)?;
        if !self.log.read(|state| state.is_typing(&write.client.session_id, forum, id)) {
            return None;
        }

        let row = self.windows.row(Grant::of_hub(forum), id.get(), deadline).await.ok()??;
        let notice = Message::from_row(&row);
        let has_same_name = post.name.is_empty() || post.name == notice.author.name;
        if notice.state != State::Typing || !has_same_name || self.time_left_of(&row) < HEARD_WITHIN {
            return None;
        }
        self.company.renew_notice(id.get());
        Some(id)
    }
}
