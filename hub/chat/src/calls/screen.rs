//! Applies a site's rules to a write, and stores the messages that they hold.

use std::time::Duration;

use loop_hub_consensus::log::ProposeError;
use loop_hub_gateway::{CallError, write::Write};
use loop_proto::{
    ids::RequestId,
    sites::{Denial, Scope},
    v1::{self, RejectionCode, command::Body},
};
use loop_raft_store::machine::sites::Entry;
use metrics::counter;
use tokio::time::Instant;

use super::{parts::Calls, refused::not_agreed};
use crate::{
    access::Original,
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
        write: &mut Write,
        original: &Original,
        approved: Option<&v1::Sender>,
        deadline: Instant,
    ) -> Result<(Option<Scope>, Verdict), CallError> {
        if let Some(sender) = approved {
            let scope = Scope::from_bytes(&sender.scope);
            let site_version = self.log.read(|state| Some(state.sites().site(scope?)?.version)).unwrap_or(0);
            let mut sender = v1::Sender { site_version, ..sender.clone() };
            self.address(scope, write, original, &mut sender, deadline).await;
            return Ok((scope, Verdict::Publish(Some(sender))));
        }
        if let Some(name) = write.opens().filter(|_| self.target_of(write).is_none()) {
            Box::pin(self.allow_opening(&write.client.session_id, write.client.is_local, name, deadline))
                .await?;
        }
        let mut screened = self.screen_here(write);
        // A ban may have been lifted, or a moderator have logged in, a moment ago through another hub.
        if !matches!(
            screened,
            Ok((_, Verdict::Publish(_) | Verdict::Ignore)) | Err(Denial::Pressure(_) | Denial::InboxFull)
        ) {
            self.log.fresh(deadline).await?;
            screened = self.screen_here(write);
        }
        let (site, mut verdict) = screened.inspect_err(count_denial)?;
        let name = write.opens().unwrap_or_default();
        if site.is_some() && (name.len() > FORUM_NAME_BYTES_MAX || std::str::from_utf8(name).is_err()) {
            return Err(Denial::ForumName.into());
        }
        if let Verdict::Publish(Some(sender)) = &mut verdict {
            self.address(site, write, original, sender, deadline).await;
        }
        Ok((site, verdict))
    }

    /// Notes whom a public message answers or mentions, so that they can be mailed. Without the forum's rows, it goes without.
    async fn address(
        &self,
        site: Option<Scope>,
        write: &Write,
        original: &Original,
        sender: &mut v1::Sender,
        deadline: Instant,
    ) {
        let Some(post) = write.post() else { return };
        if !self.sends_mail() || site.is_none() || sender.to_staff || sender.is_note || sender.recipient != 0
        {
            return;
        }
        if let Original::Visible(row) = original {
            sender.addressed.extend(row.author_id);
        }
        let forum = post.text.contains('@').then(|| self.target_of(write)).flatten();
        let Some(forum) = forum.filter(|forum| !self.placement.is_deserted(*forum)) else { return };
        let mentioned = self.windows.read(Some(forum), deadline.min(Instant::now() + ROWS_WITHIN), |view| {
            Ok(view.people().mentioned_in(&post.text).map(|person| person.id).collect::<Vec<_>>())
        });
        sender.addressed.extend(Box::pin(mentioned).await.unwrap_or_default().into_iter().take(MENTIONS_MAX));
    }

    fn screen_here(&self, write: &mut Write) -> Result<(Option<Scope>, Verdict), Denial> {
        let now = self.log.now();
        self.log.read(|state| {
            match Screening::new(state, &write.client, write.forum.key, write.opens(), now)? {
                Some(screening) => Ok((screening.site(), screening.screen(write, &self.pressure)?)),
                None => Ok((None, Verdict::Publish(None))),
            }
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

    pub(crate) async fn store_entry(&self, entry: Entry, deadline: Instant) -> Result<(), ProposeError> {
        let change = v1::ChangeSites {
            scope: entry.key.scope.to_bytes(),
            store: vec![entry.to_wire()],
            ..Default::default()
        };
        self.log.propose(Body::ChangeSites(change), deadline.saturating_duration_since(Instant::now())).await
    }
}

fn count_denial(denial: &Denial) {
    counter!("loop_writes_denied_total", "reason" => denial.reason()).increment(1);
}
