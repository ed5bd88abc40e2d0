//! Watching: what is in a forum, and how it changes, for as long as this hub knows what is agreed.

use std::{net::IpAddr, sync::Arc, time::Duration};

use bytes::Bytes;
use futures::{
    future::BoxFuture,
    stream::{self, BoxStream, StreamExt, TryStreamExt},
};
use loop_atomjump::{Call, Followed, ReadView, Session, Shown, follow, render_change};
use loop_hub_consensus::log::Stale;
use loop_hub_fleet::mesh::company::Seat;
use loop_hub_gateway as gateway;
use loop_hub_gateway::{CallError, Change, ClientCall, ForumError};
use loop_proto::{
    ids::{ForumId, ForumKey},
    v1,
};
use tokio::{
    sync::watch,
    time::{Instant, timeout},
};

use super::{
    parts::{Calls, decoded},
    watchers::Place,
};
use crate::windows::{HubView, Missing};

/// How often somebody for whom nothing happens makes sure that nothing does: the hub knows what is agreed, and the forum is
/// neither opened nor closed.
const LOOK_EVERY: Duration = Duration::from_secs(10);

/// Time for one look: the window may have to be loaded again.
const LOOK_WITHIN: Duration = Duration::from_secs(5);

/// What somebody who watches has been told.
trait Told: Clone + Send + Sync + 'static {
    /// What there is to tell after a look.
    type News: Send + 'static;

    /// What is new, if anything is, and what has been told with it.
    fn look(
        &self,
        asked: &Call,
        session: Session<'_>,
        view: &HubView<'_>,
    ) -> Result<(Self, Option<Self::News>), Missing>;

    /// Whether there is more than was told at a time.
    fn is_behind(&self) -> bool {
        false
    }
}

/// The list that a browser shows; none yet.
#[derive(Clone)]
struct Browser(Option<Shown>);

impl Told for Browser {
    type News = Bytes;

    fn look(
        &self,
        asked: &Call,
        session: Session<'_>,
        view: &HubView<'_>,
    ) -> Result<(Self, Option<Bytes>), Missing> {
        let (shown, json) = render_change(asked, session, view, self.0.as_ref())?;
        Ok((Self(Some(shown)), json))
    }
}

/// What a program has.
#[derive(Clone)]
struct Program(Followed);

impl Told for Program {
    type News = Result<v1::WatchEvent, ForumError>;

    fn look(
        &self,
        asked: &Call,
        session: Session<'_>,
        view: &HubView<'_>,
    ) -> Result<(Self, Option<Self::News>), Missing> {
        if session.is_shut_out_of(view.forum()) {
            return Ok((self.clone(), Some(Err(ForumError::ShutOut))));
        }
        let (followed, event) = follow(asked, session, view, &self.0)?;
        Ok((Self(followed), event.map(Ok)))
    }

    fn is_behind(&self) -> bool {
        self.0.is_behind()
    }
}

/// Somebody who watches.
struct Watching<T> {
    calls: Arc<Calls>,
    key: ForumKey,
    session_id: String,
    from: IpAddr,
    asked: Call,
    place: Place,
    /// Where a browser is counted.
    seat: Option<Seat>,
    /// Which forum it was, the last time it was looked at.
    forum: Option<ForumId>,
    /// Nobody has looked yet.
    is_new: bool,
    told: T,
}

/// News, and through which record of the forum they are everything.
type News<T> = (u64, <T as Told>::News);

/// What there is to tell now, and what there will be.
type Story<T> = (Option<News<T>>, BoxStream<'static, News<T>>);

impl Calls {
    /// The list as it is now, at the latest at `deadline`, and from then on its changes. The stream ends when this hub cannot
    /// know what is agreed, or nobody has the rows: what goes on being shown would not be true. A browser that has been told all
    /// `through` the newest record is told nothing at first.
    pub fn watch(
        self: Arc<Self>,
        call: ClientCall,
        through: Option<u64>,
        deadline: Instant,
    ) -> BoxFuture<'static, Result<BoxStream<'static, Change>, CallError>> {
        Box::pin(async move {
            let Some(forum) = call.forum else { return Ok(stream::empty().boxed()) };
            let page = call.params.text("seat").and_then(|page| page.parse().ok());
            let (seat, company) = self.company.seat(forum, page);
            let (first, following) = self.news(call, Browser(None), Some(seat), deadline).await?;
            let first = first.filter(|(now, _)| through != Some(*now));
            let list = |(through, json): News<Browser>| Change::List { through, json };
            Ok(with_company(stream::iter(first).chain(following).map(list).boxed(), company))
        })
    }

    /// The same for a program, which is told what has been said since `after`, or is said from now on.
    pub fn follow(
        self: Arc<Self>,
        call: ClientCall,
        after: Option<v1::Bookmark>,
        deadline: Instant,
    ) -> BoxFuture<'static, Result<gateway::Followed, ForumError>> {
        Box::pin(async move {
            let forum = call.forum;
            let (first, following) =
                self.clone().news(call, Program(Followed::after(after)), None, deadline).await?;
            let first = first.map(|(_, event)| event).transpose()?;
            let following = following.map(|(_, event)| event);
            let with_roles = move |mut event: v1::WatchEvent| {
                self.add_roles(forum, event.messages.iter_mut().chain(&mut event.changed));
                event
            };
            Ok(stream::iter(first).map(Ok).chain(following).map_ok(with_roles).boxed())
        })
    }

    /// What there is to tell to somebody who has been told so much.
    async fn news<T: Told>(
        self: Arc<Self>,
        mut call: ClientCall,
        told: T,
        seat: Option<Seat>,
        deadline: Instant,
    ) -> Result<Story<T>, CallError> {
        let Some(key) = call.forum else { return Ok((None, stream::empty().boxed())) };
        let asked = decoded(&mut call);
        let place = self.watchers.enter(key);
        self.log.fresh(deadline).await?;
        let (session_id, from) = (call.request.session_id, call.from);
        let mut watching = Watching {
            calls: self,
            key,
            session_id,
            from,
            asked,
            place,
            seat,
            forum: None,
            is_new: true,
            told,
        };
        let first = watching.look(deadline).await?;
        let following = stream::unfold(watching, |mut watching| async {
            let news = watching.next().await?;
            Some((news, watching))
        });
        Ok((first, following.boxed()))
    }
}

impl<T: Told> Watching<T> {
    /// Waits for the next change that there is to tell.
    async fn next(&mut self) -> Option<News<T>> {
        loop {
            if !self.told.is_behind() && timeout(LOOK_EVERY, self.place.changed()).await.is_err() {
                self.calls.log.fresh(Instant::now() + LOOK_WITHIN).await.ok()?;
                if self.find().0 == self.forum {
                    continue;
                }
            }
            self.place.turn().await;
            let news = self.look(Instant::now() + LOOK_WITHIN).await;
            if let Some(news) = news.ok()? {
                return Some(news);
            }
        }
    }

    /// What is new. What has happened before this call is in it, and may be in it what happens meanwhile.
    async fn look(&mut self, deadline: Instant) -> Result<Option<News<T>>, CallError> {
        self.place.looks();
        let calls = self.calls.clone();
        let (forum, through) = self.find();
        // The window has that record a moment later. Whoever is told its number without what it says, and then loses the connection,
        // is never told what it says.
        calls.log.state().wait_told().await.map_err(|_| Stale::NoLeader)?;
        self.asked.set_place(forum, calls.log.now());
        let (asked, before) = (&self.asked, &self.told);
        let look = |session: Session<'_>, view: &HubView<'_>| -> Result<_, Missing> {
            Ok((!session.is_shut_out_of(view.forum()), before.look(asked, session, view)?))
        };
        let (is_shown, (told, news)) = calls.look(&self.session_id, self.from, forum, deadline, look).await?;
        if let Some(seat) = &mut self.seat {
            seat.shows(is_shown);
        }
        if self.is_new
            && let Some(forum) = forum
        {
            calls.traffic.read(forum);
        }
        (self.forum, self.is_new, self.told) = (forum, false, told);
        Ok(news.map(|news| (through, news)))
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
