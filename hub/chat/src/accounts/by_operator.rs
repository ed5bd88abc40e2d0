//! Creates an account on an operator's word, for the owner of a new site.

use data_encoding::HEXLOWER;
use loop_hub_gateway::CallError;
use loop_proto::{session, v1};
use loop_raft_store::machine::{HubState, level};
use tokio::time::Instant;

use super::service::Accounts;

impl Accounts {
    /// Creates an account for a normalised address, and returns its random password.
    #[doc(hidden)]
    pub async fn create(
        &self,
        address: &str,
        random: [u8; 16],
        deadline: Instant,
    ) -> Result<String, CallError> {
        let (password, hash) = self.new_password().await?;

        // The log creates accounts only by a first login. Nobody learns this session's id, so it expires unused.
        let first_login = v1::LogIn {
            session_id: session::key_of(&HEXLOWER.encode(&random)),
            email: address.to_owned(),
            password: hash,
            opens: true,
            ..Default::default()
        };
        self.propose(first_login, deadline).await?;

        // From that level on, the new site has the mail sent, so that the mail can name it.
        if self.log.read(HubState::level) < level::SITE_EXTRAS {
            self.ask_mail(address, v1::MailKind::Address, "en").await;
        }
        Ok(password)
    }
}
