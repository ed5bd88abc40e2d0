//! Tells programs who they are.

use loop_atomjump::display_name;
use loop_hub_gateway::{Asker, CallError};
use loop_proto::{sites::Scope, v1};
use loop_raft_store::machine::HubState;
use tokio::time::Instant;

use super::service::Accounts;
use crate::{access::Resumed, sites::resumed_search};

impl Accounts {
    /// Returns whether the asker's session is this user's in the asker's forum. Without a forum, a guest that it has resumed anywhere counts.
    ///
    /// The usual answer costs one look at the state. `pay` is called before anything more is done.
    pub async fn is_user(
        &self,
        asker: &Asker,
        user: u32,
        pay: impl FnOnce() -> Result<(), CallError>,
        deadline: Instant,
    ) -> Result<bool, CallError> {
        let own = asker.client.session_id.as_str();
        let site = asker.forum_name().and_then(Scope::of_prefix);
        let is_so = |state: &HubState| {
            let resumed = site.and_then(|site| Resumed::of(state, site, own));
            resumed.map(|resumed| resumed.user).or_else(|| state.user_of(own)) == Some(user)
        };
        if self.log.read(is_so) {
            return Ok(true);
        }

        // The session may have begun a moment ago, through another hub.
        pay()?;
        self.log.fresh(deadline).await?;
        if self.log.read(is_so) {
            return Ok(true);
        }
        if asker.forum.is_some() {
            return Ok(false);
        }
        let resumed = resumed_search::in_all_sites(&self.log, own).await;
        let is_resumed_in =
            |state: &HubState, site| Resumed::of(state, site, own).is_some_and(|one| one.user == user);
        Ok(self.log.read(|state| resumed.iter().any(|(site, _)| is_resumed_in(state, *site))))
    }

    /// Who the session with this key is.
    pub async fn who_is(&self, session_id: &str, deadline: Instant) -> Result<v1::WhoAmIReply, CallError> {
        self.log.fresh(deadline).await?;
        Ok(self.log.read(|state| {
            let Some(session) = state.session(session_id) else { return v1::WhoAmIReply::default() };
            let (account, site) =
                (state.accounts().get(&session.email), state.sites().of_identity(session.user_id));
            // An account may have been renamed on another device.
            let name = account.map(|account| &account.name).filter(|name| !name.is_empty());
            let name = name.unwrap_or(&session.name);
            v1::WhoAmIReply {
                user_id: session.user_id,
                // A made-up name has the user's number, as it has on their messages.
                name: if name.is_empty() { String::new() } else { display_name(name, Some(session.user_id)) },
                email: account.map(|account| account.email.clone()),
                confirmed: account.is_some_and(|account| account.is_confirmed),
                site: site.map(|site| site.site_id()),
                right: site
                    .and_then(|site| state.bot(site, session_id))
                    .map(|bot| bot.right().name().to_owned()),
                ends_at_s: Some(session.ends_at_s).filter(|end| *end != 0),
            }
        }))
    }
}
