//! Who somebody is, and the mail that accounts need, as the configuration has them.

use std::sync::Arc;

use loop_hub_chat::{
    accounts::Accounts,
    mail::{MailService, MailerParts},
    settings::ChatSettings,
    windows::Windows,
};
use loop_hub_consensus::{log::AgreedLog, raft::HubRaftNode};
use loop_net::live::Live;
use tokio_util::sync::CancellationToken;

use crate::environment::Environment;

/// What serves people.
pub struct People {
    /// Who somebody is.
    pub accounts: Arc<Accounts>,
    /// Writes to them, whenever mail is set up.
    pub mail: Arc<MailService>,
}

impl People {
    /// Both use what is agreed and the forums' rows.
    pub fn new(
        settings: &Live<ChatSettings>,
        env: &Environment,
        raft: &HubRaftNode,
        log: &AgreedLog,
        windows: &Arc<Windows>,
        shutdown: &CancellationToken,
    ) -> Self {
        let accounts =
            Accounts::new(log.clone(), windows.clone(), env.io.clone(), env.sink(), settings.clone());
        let parts = MailerParts {
            raft: raft.clone(),
            log: log.clone(),
            windows: windows.clone(),
            io: env.io.clone(),
            shutdown: shutdown.clone(),
        };
        Self { accounts: Arc::new(accounts), mail: MailService::new(settings.clone(), parts) }
    }
}
