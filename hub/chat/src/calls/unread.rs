//! Counts a reader's unread messages: in the window, and behind it in pages from replicas.

use futures::future::BoxFuture;
use loop_atomjump::{Session, Unread, UnreadCounter};
use loop_hub_gateway::{CallError, ClientCall};
use tokio::time::Instant;

use super::parts::{Calls, decoded};
use crate::windows::{HubView, Missing};

impl Calls {
    /// Counts behind the second and id in `marker`. `may_ask` tells before each page whether the reader can pay for it.
    pub fn unread<'a>(
        &'a self,
        mut call: ClientCall,
        marker: (u64, u32),
        may_ask: impl Fn() -> bool + Send + 'a,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<Unread, CallError>> {
        Box::pin(async move {
            let none = Unread { is_complete: true, ..Unread::default() };
            self.log.fresh(deadline).await?;
            let Some(forum) = self.forum_of(&call) else { return Ok(none) };
            let mut asked = decoded(&mut call);
            asked.set_place(Some(forum), self.log.now());
            let begin = |session: Session<'_>, view: &HubView<'_>| {
                let begun = UnreadCounter::begin(&asked, session, view, marker).zip(view.window);
                Ok::<_, Missing>(begun.map(|(mut counter, window)| {
                    counter.recognise(window.active_before(None));
                    for message in window.active_before(None) {
                        counter.take(message);
                        if counter.is_over() {
                            break;
                        }
                    }
                    (counter, window.below().map(|(floor, _)| floor))
                }))
            };
            let begun = self.look(&call.request.session_id, call.from, Some(forum), deadline, begin).await?;
            let Some((mut counter, mut floor)) = begun else { return Ok(none) };
            while let Some(place) = floor.filter(|_| !counter.is_over() && may_ask()) {
                // Without peers, the answer says that there may be more.
                let Ok(older) = self.windows.messages_below(call.from, forum, place, deadline).await else {
                    break;
                };
                older.messages.iter().for_each(|message| counter.take(message));
                floor = older
                    .messages
                    .last()
                    .filter(|_| !older.is_complete)
                    .map(|last| (last.shouted_at_s, last.id));
            }
            Ok(Unread { is_complete: counter.unread.is_complete || floor.is_none(), ..counter.unread })
        })
    }
}
