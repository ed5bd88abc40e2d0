//! Applies a site's rules to a write, and stores what follows from them: held messages and new forums.

use std::time::Duration;

use loop_atomjump::{People, post::Post};
use loop_hub_consensus::log::ProposeError;
use loop_hub_gateway::{CallError, ClientCall};
use loop_proto::{
    ids::{ForumKey, RequestId},
    sites::{Denial, Scope},
    v1::{self, RejectionCode, command::Body},
};
use loop_raft_store::machine::sites::{Entry, Value};
use metrics::counter;
use tokio::time::Instant;

use super::{parts::Calls, posts::Write, refused::not_agreed};
use crate::{
    access::Original,
    describe::{Describer, people_of},
    screening::{FORUM_NAME_BYTES_MAX, Hold, Screening, Verdict},
};

/// How long a write waits for rows that it can do without.
pub(super) const ROWS_WITHIN: Duration = Duration::from_secs(2);
/// The most people whom one message has mailed by mentioning them.
const MENTIONS_MAX: usize = 50;

impl Calls {
    /// The forum's site, if it is in one, and what becomes of the write.
    pub(super) async fn screen(
        &self,
        call: &mut ClientCall,
        write: &Write,
        approved: Option<&v1::Sender>,
        deadline: Instant,
    ) -> Result<(Option<Scope>, Verdict), CallError> {
        let name = call.opens.as_ref().map(|opening| opening.name.clone()).unwrap_or_default();
        if let Some(sender) = approved {
            let scope = Scope::from_bytes(&sender.scope);
            let site_version = self.log.read(|state| Some(state.sites().site(scope?)?.version)).unwrap_or(0);
            let mut sender = v1::Sender { site_version, ..sender.clone() };
            self.address(scope, call, write, &mut sender, deadline).await;
            return Ok((scope, Verdict::Publish(Some(sender))));
        }
        let may_be_new_site =
            |site| self.forum_of(call).is_none() && self.log.read(|state| state.sites().site(site).is_none());
        if Scope::of_prefix(&name).is_some_and(may_be_new_site) {
            self.log.fresh(deadline).await?;
        }
        let mut screened = self.screen_here(call, &write.post);
        // A ban may have been lifted, or a moderator have logged in, a moment ago through another hub.
        if !matches!(
            screened,
            Ok((_, Verdict::Publish(_) | Verdict::Ignore)) | Err(Denial::Pressure(_) | Denial::InboxFull)
        ) {
            self.log.fresh(deadline).await?;
            screened = self.screen_here(call, &write.post);
        }
        let (site, mut verdict) = screened.inspect_err(count_denial)?;
        if site.is_some() && (name.len() > FORUM_NAME_BYTES_MAX || std::str::from_utf8(&name).is_err()) {
            return Err(Denial::ForumName.into());
        }
        if let Verdict::Publish(Some(sender)) = &mut verdict {
            self.address(site, call, write, sender, deadline).await;
        }
        Ok((site, verdict))
    }

    /// Notes whom a public message answers or mentions, so that they can be mailed. Without the forum's rows, it goes without.
    async fn address(
        &self,
        site: Option<Scope>,
        call: &ClientCall,
        Write { post, original }: &Write,
        sender: &mut v1::Sender,
        deadline: Instant,
    ) {
        if !self.sends_mail || site.is_none() || sender.to_staff || sender.recipient != 0 {
            return;
        }
        if let Original::Visible(row) = original {
            sender.addressed.extend(row.author_id);
        }
        let forum = post.text.contains('@').then(|| self.forum_of(call)).flatten();
        let Some(forum) = forum.filter(|forum| !self.placement.is_deserted(*forum)) else { return };
        let mentioned = self.windows.read(Some(forum), deadline.min(Instant::now() + ROWS_WITHIN), |view| {
            Ok(people_of(view.window).mentioned_in(&post.text).map(|person| person.id).collect::<Vec<_>>())
        });
        sender.addressed.extend(Box::pin(mentioned).await.unwrap_or_default().into_iter().take(MENTIONS_MAX));
    }

    fn screen_here(&self, call: &mut ClientCall, post: &Post) -> Result<(Option<Scope>, Verdict), Denial> {
        let now = self.log.now();
        self.log.read(|state| match Screening::of(state, call, now)? {
            Some(screening) => Ok((screening.site(), screening.verdict_on(call, post, &self.pressure)?)),
            None => Ok((None, Verdict::Publish(None))),
        })
    }

    /// `false`: the site has changed meanwhile, and this hub knows it now.
    pub(super) async fn hold(
        &self,
        request: RequestId,
        hold: Hold,
        deadline: Instant,
    ) -> Result<bool, CallError> {
        let Some(hold) = hold else { return Ok(true) };
        let within = deadline.saturating_duration_since(Instant::now());
        match self.log.propose_as(request, Body::HoldMessage(hold), within).await {
            Ok(()) => {
                count_denial(&Denial::Held);
                Ok(true)
            }
            Err(ProposeError::Rejected(no)) if no.code() == RejectionCode::NotCaughtUp => {
                self.log.fresh(deadline).await?;
                Ok(false)
            }
            Err(error) => Err(not_agreed(&error, |_| Denial::InboxFull.into())),
        }
    }

    /// Makes an open forum one of its site's. Nothing is written into it before.
    pub(super) async fn enter_in_site(
        &self,
        site: Scope,
        key: ForumKey,
        name: &[u8],
        deadline: Instant,
    ) -> Result<(), CallError> {
        let forum = v1::SiteForum { name: String::from_utf8_lossy(name).into_owned(), ..Default::default() };
        let entered =
            self.store_entry(Entry::new(site, key.0, Value::Forum(Box::new(forum))), deadline).await;
        entered.map_err(|error| {
            not_agreed(&error, |no| match no.code() {
                RejectionCode::Full => CallError::Full("no more forums can be opened in sites"),
                _ => CallError::Overloaded,
            })
        })
    }

    pub(super) async fn store_entry(&self, entry: Entry, deadline: Instant) -> Result<(), ProposeError> {
        let change = v1::ChangeSites {
            scope: entry.key.scope.to_bytes(),
            store: vec![entry.to_wire()],
            ..Default::default()
        };
        self.log.propose(Body::ChangeSites(change), deadline.saturating_duration_since(Instant::now())).await
    }

    /// Tells programs which authors are of the staff.
    pub(crate) fn add_roles<'a>(
        &self,
        forum: Option<ForumKey>,
        messages: impl IntoIterator<Item = &'a mut v1::ForumMessage>,
    ) {
        self.log.read(|state| {
            let people = People::default();
            let describer = Describer::new(state, forum, &people);
            for message in messages {
                describer.role(message.author_id).unwrap_or_default().clone_into(&mut message.author_role);
            }
        });
    }
}

fn count_denial(denial: &Denial) {
    counter!("loop_writes_denied_total", "reason" => denial.reason()).increment(1);
}
