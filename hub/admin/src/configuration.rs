//! Shows and changes the cluster's configuration, and sends test mails.

use std::time::Duration;

use loop_proto::v1;

use super::{
    admin::{Admin, Client},
    error::AdminError,
    previous_release::{if_known, known},
};

/// A hub waits up to 25 seconds for the mail server.
const MAILED_WITHIN: Duration = Duration::from_secs(40);

impl Admin {
    /// Makes all of these changes or none, and returns the options that are then in force.
    pub async fn configure(
        &self,
        changes: Vec<v1::OptionChange>,
    ) -> Result<Vec<v1::OptionInForce>, AdminError> {
        let ask = |mut hub: Client, request| async move { if_known(hub.configure(request).await) };
        Ok(known(self.ask(v1::ConfigureRequest { changes }, ask).await?)?.options)
    }

    /// Returns when the mail server has accepted a test mail.
    pub async fn send_test_mail(&self, to: String) -> Result<(), AdminError> {
        let ask = |mut hub: Client, request| async move { if_known(hub.send_test_mail(request).await) };
        known(self.waiting(MAILED_WITHIN).ask(v1::TestMailRequest { to }, ask).await?).map(drop)
    }
}
