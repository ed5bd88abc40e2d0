//! Counts a reader's unread messages: in the window, and behind it in pages from replicas.

use futures::future::BoxFuture;
use loop_atomjump::{Session, Unread, UnreadCounter};
use loop_hub_gateway::{AccessRefusal, Asker, CallError};
use loop_raft_store::machine::HubState;
use tokio::time::Instant;

use super::{parts::Calls, read::Entered};
use crate::windows::{HubView, LISTED_MESSAGES, LOADED_MESSAGES, Missing, Walk};

/// Returns a marker with the date that its message has now, which is earlier if the hubs' clocks were ahead then.
///
/// The id 0 stands for no message, so there is nothing to correct.
fn with_true_date(state: &HubState, (at_s, id): (u64, u32)) -> (u64, u32) {
    let corrected = state.corrected_date(id, at_s).filter(|_| id != 0);
    (corrected.unwrap_or(at_s), id)
}

impl Calls {
    /// Counts behind the second and id in `marker`. `may_ask` tells before each page whether the reader can pay for it.
    pub fn unread<'a>(
        &'a self,
        asker: Asker,
        marker: (u64, u32),
        may_ask: impl Fn() -> bool + Send + 'a,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<Unread, CallError>> {
        Box::pin(async move {
            let none = Unread { is_complete: true, ..Unread::default() };
            self.log.fresh(deadline).await?;
            let Some(forum) = self.forum_of(&asker) else { return Ok(none) };
            let marker = self.log.read(|state| with_true_date(state, marker));
            let ip = asker.client.fake_ip();
            let begin = |session: Session<'_>, view: &HubView<'_>| {
                let begun = UnreadCounter::begin(&ip, session, view, marker).zip(view.window);
                Ok::<_, Missing>(begun.map(|(mut counter, window)| {
                    counter.recognise(window.active_before(None));
                    for message in window.active_before(None) {
                        counter.take(message);
                        if counter.is_over() {
                            break;
                        }
                    }
                    counter
                }))
            };
            // Most readers have missed nothing. For the others, the recent messages tell what names them.
            let known = self.log.read(|state| state.known_messages(forum));
            let has_missed =
                known.is_none_or(|known| known.between(marker, None).any(|one| one.place() > marker));
            let messages = if has_missed { LOADED_MESSAGES } else { LISTED_MESSAGES };
            let entered = self
                .enter(&asker.client.session_id, asker.client.address, Some(forum), messages, deadline, begin)
                .await?;
            let entered = entered.ok_or(AccessRefusal::ShutOut)?;
            let Entered { found: Some(mut counter), grant: Some(grant), floor } = entered else {
                return Ok(none);
            };
            let mut has_all = true;
            if let Some(floor) = floor {
                let mut older =
                    Walk::down(&self.windows, grant, floor).for_client(asker.client.address, deadline);
                // Without peers, the answer says that there may be more.
                while !counter.is_over()
                    && !older.is_over()
                    && may_ask()
                    && let Ok(Some(rows)) = older.next().await
                {
                    rows.iter().for_each(|row| counter.take(row));
                }
                has_all = older.is_over();
            }
            let is_complete = (counter.unread.is_complete || has_all) && !self.windows.lacks_rows(forum);
            Ok(Unread { is_complete, ..counter.unread })
        })
    }
}
