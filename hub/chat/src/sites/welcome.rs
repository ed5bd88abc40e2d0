//! Sends the owner of a new site the mail that confirms their address.
//!
//! Operators often make a site before they set up mail. So the site notes that this mail is due, until a hub can send it.

use futures::future::BoxFuture;
use loop_hub_consensus::{
    duties::{self, Duty, Failure, RunsOn, Work},
    log::PROPOSE_WITHIN,
    raft::HubRaftNode,
};
use loop_hub_gateway::{SiteCall, SiteError};
use loop_proto::{
    ids::EmailKey,
    problems::Action,
    sites::Scope,
    v1::{self, command::Body},
};
use loop_raft_store::machine::sites::SiteRole;
use tokio::time::{Duration, Instant};

use super::{context::Context, settings};
use crate::calls::{Calls, not_changed};

const WELCOME: Duty = Duty {
    name: "welcome",
    about: "mails the owners of new sites",
    runs_on: RunsOn::Leader,
    every: Duration::from_secs(2),
    patience: Duration::from_secs(600),
    remedy: Action::ReadLog,
};

/// Runs for as long as the hub does, from the moment when mail is set up.
pub(super) async fn run(calls: &Calls, raft: &HubRaftNode) {
    calls.settings.wait_for(|settings| settings.mail.is_some()).await;
    duties::run(&WELCOME, &calls.log, raft, &|| Box::new(Welcome(calls)) as Box<dyn Work>).await;
}

struct Welcome<'a>(&'a Calls);

impl Work for Welcome<'_> {
    /// One site in each pass is enough, and keeps the outbox from filling when mail is set up late.
    fn pass(&mut self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async {
            match self.0.log.read(|state| state.sites().extras().awaiting_welcome().next()) {
                Some(site) if self.0.sends_mail() => welcome(self.0, site).await.map_err(Failure::retry),
                _ => Ok(()),
            }
        })
    }
}

async fn welcome(calls: &Calls, site: Scope) -> Result<(), SiteError> {
    let owner = calls.log.read(|state| {
        let owner = state.accounts().of_user(state.owner_of(site)?)?;
        // An owner who has just signed up has asked for the same mail.
        let mut waiting = state.mail().asked().map(|(_, asked)| &asked.mail);
        let is_asked = waiting
            .any(|mail| mail.account == EmailKey::of(&owner.email) && mail.kind == v1::MailKind::Address);
        (!is_asked).then(|| owner.clone())
    });
    // Mail to the reserved domain `invalid` (RFC 6761) can only bounce.
    if let Some(owner) = owner.filter(|owner| !owner.is_confirmed && !owner.email.ends_with(".invalid")) {
        let account = EmailKey::of(&owner.email).0.to_vec().into();
        let ask = v1::AskMail { account, kind: v1::MailKind::Address.into(), language: owner.language };
        calls.log.propose(Body::AskMail(ask), PROPOSE_WITHIN).await.map_err(|error| not_changed(&error))?;
    }

    let request = v1::SiteRequest { site: site.site_id(), ..Default::default() };
    let call = SiteCall { request, visitor: None, base_url: String::new() };
    let cx = Context::new(calls, &call, Instant::now() + PROPOSE_WITHIN);
    settings::edit(&cx, (SiteRole::Operator, ""), |stored| stored.extras.awaits_welcome = false).await
}
