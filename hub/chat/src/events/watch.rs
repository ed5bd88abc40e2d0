//! `/api/watch`: AtomJump's list of a forum, and how it changes, for as long as this hub knows what is agreed.

use std::{net::IpAddr, sync::Arc};

use futures::{
    future::{BoxFuture, ready},
    stream::{self, BoxStream, StreamExt},
};
use loop_atomjump::{Call, ReadView, Session, Shown, messages_shown, render_change};
use loop_hub_consensus::log::{AgreedLog, Stale};
use loop_hub_fleet::mesh::company::Seat;
use loop_hub_gateway::{AccessRefusal, Asker, CallError, Change, Script};
use loop_proto::ids::{ForumId, ForumKey};
use tokio::{sync::watch, time::Instant};

use super::follow::{Follower, Wake, follow};
use crate::{
    calls::Calls,
    watchers::Place,
    windows::{HubView, Missing},
};

/// A browser that watches.
struct Watching {
    calls: Arc<Calls>,
    key: ForumKey,
    session_id: String,
    from: IpAddr,
    asked: Call,
    place: Place,
    /// Where it is counted.
    seat: Seat,
    /// The forum and its newest record at the last look.
    looked_at: (Option<ForumId>, u64),
    /// The list that it shows; `None` before the first look.
    shown: Option<Shown>,
}

impl Calls {
    /// The list as it is now, at the latest at `deadline`, and from then on its changes. The stream ends when this hub cannot
    /// know what is agreed, or nobody has the rows: what goes on being shown would not be true. A browser that has been told all
    /// `through` the newest record is told nothing at first.
    pub fn watch(
        self: Arc<Self>,
        asker: Asker,
        script: Script,
        through: Option<u64>,
        deadline: Instant,
    ) -> BoxFuture<'static, Result<BoxStream<'static, Change>, CallError>> {
        Box::pin(async move {
            let Some(key) = asker.forum_key() else { return Ok(stream::empty().boxed()) };
            let page = script.params.text("seat").and_then(|page| page.parse().ok());
            let (seat, company) = self.company.seat(key, page);
            let asked = script.into_call(&asker.client);
            let place = self.watchers.enter(key);
            self.log.fresh(deadline).await?;
            let mut watching = Watching {
                calls: self,
                key,
                session_id: asker.client.session_id,
                from: asker.client.address,
                asked,
                place,
                seat,
                looked_at: (None, 0),
                shown: None,
            };
            let mut first = watching.look(deadline).await?;
            // The forum is asked again, because a list can contain what has happened while its rows were fetched.
            let (_, newest) = watching.find();
            first.take_if(|_| through == Some(newest));
            let following = follow(Box::new(watching)).filter_map(|change| ready(change.ok()));
            Ok(with_company(stream::iter(first).chain(following).boxed(), company))
        })
    }
}

impl Follower for Watching {
    type Item = Change;
    type Error = CallError;

    fn log(&self) -> &AgreedLog {
        &self.calls.log
    }

    async fn woken(&mut self) -> Wake {
        self.place.changed().await;
        Wake::Change
    }

    async fn poll(&mut self, wake: Wake, deadline: Instant) -> Result<Option<Self::Item>, Self::Error> {
        // A forum is closed without a sign.
        if wake == Wake::Silence && self.find() == self.looked_at {
            Ok(None)
        } else {
            self.look(deadline).await
        }
    }
}

impl Watching {
    /// What is new. What has happened before this call is in it, and may be in it what happens meanwhile.
    async fn look(&mut self, deadline: Instant) -> Result<Option<Change>, CallError> {
        self.place.looks();
        let (calls, (forum, through)) = (&self.calls, self.find());
        // The window has that record a moment later. Whoever is told its number without what it says, and then loses the connection,
        // is never told what it says.
        calls.log.state().wait_told().await.map_err(|_| Stale::NoLeader)?;
        self.asked.set_place(forum, calls.log.now());
        let (asked, before) = (&self.asked, self.shown.as_ref());
        let look = |session: Session<'_>, view: &HubView<'_>| -> Result<_, Missing> {
            Ok((!session.is_shut_out_of(view.forum()), render_change(asked, session, view, before)?))
        };
        let (is_shown, (shown, json)) =
            calls.look(&self.session_id, self.from, forum, messages_shown(asked), deadline, look).await?;
        // Whoever is shut out later gets an empty list, so that their page shows the messages no longer.
        if !is_shown && self.shown.is_none() {
            return Err(AccessRefusal::ShutOut.into());
        }
        self.seat.shows(is_shown);
        if let Some(forum) = forum.filter(|_| self.shown.is_none()) {
            calls.traffic.read(forum);
        }
        (self.looked_at, self.shown) = ((forum, through), Some(shown));
        Ok(json.map(|json| Change::List { through, json }))
    }

    /// The forum, if somebody has opened it, and its newest record.
    fn find(&self) -> (Option<ForumId>, u64) {
        self.calls.log.read(|state| {
            let forum = state.forum_by_key(self.key);
            let newest = forum.and_then(|forum| state.forum(forum)).map_or(0, |forum| forum.newest_record);
            (forum, newest)
        })
    }
}

/// What a browser is told of its list, and how many show the forum whenever that is another number.
fn with_company(
    lists: BoxStream<'static, Change>,
    company: watch::Receiver<usize>,
) -> BoxStream<'static, Change> {
    let both = stream::unfold((lists, company), |(mut lists, mut company)| async move {
        let change = tokio::select! {
            biased;
            list = lists.next() => list?,
            Ok(()) = company.changed() => Change::Company(*company.borrow_and_update()),
        };
        Some((change, (lists, company)))
    });
    both.boxed()
}
