//! Applies a site's rules to a write, and stores what follows from them: held messages, new forums, and moderators' deletions.

use std::time::Duration;

use loop_atomjump::People;
use loop_hub_consensus::log::ProposeError;
use loop_hub_gateway::{CallError, ClientCall};
use loop_proto::{
    ids::{ForumId, ForumKey, RequestId},
    sites::{Denial, Scope},
    v1::{self, RejectionCode, command::Body},
};
use loop_raft_store::machine::{
    HubState,
    sites::{Entry, Value},
};
use metrics::counter;
use tokio::time::Instant;

use super::{describe::Describer, journal::people_of, parts::Calls, refused::not_agreed};
use crate::screening::{FORUM_NAME_BYTES_MAX, Hold, Screening, Verdict};

/// How long a message waits for the rows that say whom it addresses.
const ROWS_WITHIN: Duration = Duration::from_secs(2);
/// The most people whom one message has mailed by mentioning them.
const MENTIONS_MAX: usize = 50;

impl Calls {
    /// The forum's site, if it is in one, and what becomes of the write.
    pub(super) async fn screen(
        &self,
        call: &mut ClientCall,
        approved: Option<&v1::Sender>,
        deadline: Instant,
    ) -> Result<(Option<Scope>, Verdict), CallError> {
        let name = call.opens.as_ref().map(|opening| opening.name.clone()).unwrap_or_default();
        if let Some(sender) = approved {
            let scope = Scope::from_bytes(&sender.scope);
            let site_version = self.log.read(|state| Some(state.sites().site(scope?)?.version)).unwrap_or(0);
            let mut sender = v1::Sender { site_version, ..sender.clone() };
            self.address(scope, call, &mut sender, deadline).await;
            return Ok((scope, Verdict::Publish(Some(sender))));
        }
        let may_be_new_site =
            |site| self.forum_of(call).is_none() && self.log.read(|state| state.sites().site(site).is_none());
        if Scope::of_prefix(&name).is_some_and(may_be_new_site) {
            self.log.fresh(deadline).await?;
        }
        let mut screened = self.screen_here(call);
        // A ban may have been lifted, or a moderator have logged in, a moment ago through another hub.
        if !matches!(
            screened,
            Ok((_, Verdict::Publish(_) | Verdict::Ignore)) | Err(Denial::Pressure(_) | Denial::InboxFull)
        ) {
            self.log.fresh(deadline).await?;
            screened = self.screen_here(call);
        }
        let (site, mut verdict) = screened.inspect_err(count_denial)?;
        if site.is_some() && (name.len() > FORUM_NAME_BYTES_MAX || std::str::from_utf8(&name).is_err()) {
            return Err(Denial::ForumName.into());
        }
        if let Verdict::Publish(Some(sender)) = &mut verdict {
            self.address(site, call, sender, deadline).await;
        }
        Ok((site, verdict))
    }

    /// Notes whom a public message answers or mentions, so that they can be mailed. Without the forum's rows, it goes without.
    async fn address(
        &self,
        site: Option<Scope>,
        call: &ClientCall,
        sender: &mut v1::Sender,
        deadline: Instant,
    ) {
        let may_address = |field| call.params.get(field).is_some_and(|text| text.contains(&b'@'));
        let reply_to = loop_atomjump::message_id(call.params.get("reply_to"));
        let is_public = !sender.to_staff && sender.recipient == 0;
        let is_wanted =
            self.sends_mail && site.is_some() && is_public && (reply_to.is_some() || may_address("message"));
        let Some(forum) = is_wanted.then(|| self.forum_of(call)).flatten() else { return };
        if self.placement.is_deserted(forum) {
            return;
        }
        let (text, until) =
            (call.params.text("message").unwrap_or_default(), deadline.min(Instant::now() + ROWS_WITHIN));
        let mentioned = self.windows.read(Some(forum), until, |view| {
            Ok(people_of(view.window).mentioned_in(&text).map(|person| person.id).collect::<Vec<_>>())
        });
        let mentioned = Box::pin(mentioned).await.unwrap_or_default();
        if let Some(id) = reply_to {
            let original = Box::pin(self.windows.find_message(forum, id.get(), until)).await.ok().flatten();
            sender.addressed.extend(original.filter(|row| row.active).and_then(|row| row.author_id));
        }
        sender.addressed.extend(mentioned.into_iter().take(MENTIONS_MAX));
    }

    fn screen_here(&self, call: &mut ClientCall) -> Result<(Option<Scope>, Verdict), Denial> {
        let now = self.log.now();
        self.log.read(|state| match Screening::of(state, call, now)? {
            Some(screening) => Ok((screening.site(), screening.verdict(call, &self.pressure)?)),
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

    /// Notes in a site's log that one of its staff has deleted a message.
    pub(super) async fn log_deletion(&self, forum: ForumId, call: &ClientCall, deadline: Instant) {
        let (now, random) = (self.log.now(), self.log.new_request());
        let event = |state: &HubState| {
            let (key, session_id) = (call.forum?, &call.request.session_id);
            let site = state.sites().of_forum(key).filter(|_| state.moderates(session_id, forum))?;
            let detail = format!("{} in {}", call.params.text("mid")?, state.sites().forum(site, key)?.name);
            let actor = crate::sites::actor(state, site, session_id);
            Some(state.sites().next_event(site, now, random, actor, "delete_message", detail))
        };
        let Some(event) =
            self.log.read(event).filter(|_| !call.params.has("just_typing") && !call.is_foreign)
        else {
            return;
        };
        if let Err(error) = self.store_entry(event, deadline).await {
            tracing::warn!(%forum, %error, "a deletion by a moderator is missing in the site's log");
        }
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
    pub(super) fn add_roles<'a>(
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
