//! Reads: answered here, from a window that holds everything acknowledged before the call. Never write.

use std::{net::IpAddr, ops::Bound};

use futures::future::BoxFuture;
use loop_atomjump::{Answer, Call, ReadView, Role, Session, messages_shown, older, render, render_plain};
use loop_hub_gateway::{Asker, CallError, Script};
use loop_proto::{
    breakage::Bug,
    ids::{ForumId, MessageId},
    v1,
};
use tokio::time::Instant;

use super::owners;
use super::parts::Calls;
use crate::{
    access::Grant,
    windows::{HubView, Missing},
};

/// What somebody has found in a forum that they may read.
pub(crate) struct Entered<T> {
    pub found: T,
    /// `None`: nobody has opened the forum.
    pub grant: Option<Grant>,
    /// The place below which messages are only on replicas.
    pub floor: Option<(u64, u32)>,
}

/// Adds `incomplete` to an answer that is a JSON object.
pub(super) fn marked_incomplete(mut answer: Answer) -> Answer {
    if answer.body.pop_if(|last| *last == b'}').is_some() {
        answer.body.extend_from_slice(br#","incomplete":true}"#);
    }
    answer
}

impl Calls {
    /// Renders the answer of one of AtomJump's scripts, at the latest at `deadline`.
    pub fn render(
        &self,
        asker: Asker,
        script: Script,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Answer, CallError>> {
        Box::pin(async move {
            let mut asked = script.into_call(&asker.client);
            if let Some(answer) = render_plain(&asked) {
                return Ok(answer);
            }
            if !Bug::UnfencedRead.is_on() {
                self.log.fresh(deadline).await?;
            }
            let forum = self.forum_of(&asker);
            let shown = match (forum, older(&asked)) {
                // Boxed: hardly one reader needs the room that it takes.
                (Some(forum), Some(part)) => {
                    Box::pin(self.show_older(&asker, &mut asked, forum, part, deadline)).await
                }
                _ => self.show(&asker, &mut asked, forum, None, deadline).await,
            };
            let was_closed = |forum| self.log.read(|state| state.was_closed(forum));
            match shown {
                // In this moment: there is nothing in it any more, and nobody who could be asked for it.
                Err(_) if forum.is_some_and(was_closed) => {
                    self.show(&asker, &mut asked, None, None, deadline).await
                }
                // The page holds no messages. It loads, says what is wrong, and asks for them until a peer is back.
                Err(CallError::NoPeer) if asked.endpoint() == v1::Endpoint::ChatPage => {
                    self.show(&asker, &mut asked, None, None, deadline).await
                }
                shown => shown.map(|answer| self.noting_losses(forum, answer)),
            }
        })
    }

    /// Adds `incomplete` to one of AtomJump's lists if messages of its forum are left out.
    fn noting_losses(&self, forum: Option<ForumId>, answer: Answer) -> Answer {
        let lacks_rows = answer.jsonp && forum.is_some_and(|forum| self.windows.lacks_rows(forum));
        if lacks_rows { marked_incomplete(answer) } else { answer }
    }

    /// Makes the list of what stands before a message, of so many at most.
    async fn show_older(
        &self,
        asker: &Asker,
        asked: &mut Call,
        forum: ForumId,
        (before, limit): (MessageId, usize),
        deadline: Instant,
    ) -> Result<Answer, CallError> {
        asked.set_place(Some(forum), self.log.now());
        self.traffic.read(forum);
        let newest = if asked.is_inclusive() { Bound::Included(before) } else { Bound::Excluded(before) };
        let ip = asker.client.fake_ip();
        match self.page(asker, &ip, forum, newest, limit, deadline).await? {
            Some(page) => Ok(page.list(asked)),
            // Who may not read the forum is shown an empty list.
            None => self.show(asker, asked, Some(forum), None, deadline).await,
        }
    }

    /// Makes the answer to a read, or to a write that is committed, from what is applied here.
    pub(super) async fn show(
        &self,
        asker: &Asker,
        asked: &mut Call,
        forum: Option<ForumId>,
        receipt: Option<&v1::Receipt>,
        deadline: Instant,
    ) -> Result<Answer, CallError> {
        asked.set_place(forum, self.log.now());
        if asked.endpoint() == v1::Endpoint::ChatPage {
            // A desk's page has no forum, and its visitors must not meet.
            let is_assisted = self.log.read(|state| self.settings.assisted_forums.has(state, forum));
            asked.set_assisted(is_assisted && asker.forum.is_some());
            let has_owner =
                forum.is_some_and(|forum| self.log.read(|state| owners::owner_of(state, forum).is_some()));
            asked.set_has_owner(has_owner);
        }
        let asked = &*asked;
        if let Some(forum) = forum {
            self.traffic.shown(forum, receipt);
        }
        let render = |session: Session<'_>, view: &HubView<'_>| render(asked, session, receipt, view);
        self.look(
            &asker.client.session_id,
            asker.client.address,
            forum,
            messages_shown(asked),
            deadline,
            render,
        )
        .await
    }

    /// Makes something of a forum as it is applied here, for somebody who comes `from` there and needs so many of its newest
    /// `messages`. `None`: they are shut out.
    pub(crate) async fn enter<T>(
        &self,
        session_id: &str,
        from: IpAddr,
        forum: Option<ForumId>,
        messages: usize,
        deadline: Instant,
        find: impl Fn(Session<'_>, &HubView<'_>) -> Result<T, Missing>,
    ) -> Result<Option<Entered<T>>, CallError> {
        let now = self.log.now();
        let (visitor, grant) = self.log.read(|state| Grant::of_session(state, session_id, forum, now));
        // A page needs the forum's row to ask for a password. So while its peers are away, strangers too are told that.
        let enter = |view: &HubView<'_>| {
            // A password that was imported from AtomJump is only in the forum's row.
            if visitor.role == Role::ShutOut || visitor.told().is_shut_out_of(view.forum()) {
                return Ok(None);
            }
            let floor = view.window.and_then(|window| window.below()).map(|(floor, _)| floor);
            Ok(Some(Entered { found: find(visitor.told(), view)?, grant, floor }))
        };
        self.windows.read_newest(from, forum, messages, deadline, enter).await
    }

    /// The same for AtomJump's answers, which show an empty list or a lock to somebody whose role is to be shut out.
    pub(crate) async fn look<T>(
        &self,
        session_id: &str,
        from: IpAddr,
        forum: Option<ForumId>,
        messages: usize,
        deadline: Instant,
        render: impl Fn(Session<'_>, &HubView<'_>) -> Result<T, Missing>,
    ) -> Result<T, CallError> {
        let now = self.log.now();
        let (visitor, _) = self.log.read(|state| Grant::of_session(state, session_id, forum, now));
        self.windows.read_newest(from, forum, messages, deadline, |view| render(visitor.told(), view)).await
    }
}
