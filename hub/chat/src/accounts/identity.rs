//! Tells programs who they are.

use loop_atomjump::display_name;
use loop_hub_gateway::CallError;
use loop_proto::v1;
use tokio::time::Instant;

use super::service::Accounts;

impl Accounts {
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
