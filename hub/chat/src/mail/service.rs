//! Keeps a mailer for the mail settings that are in force. New settings get a new one, which knows nothing of the old server's failures.

use std::{sync::Arc, time::Duration};

use futures::future::BoxFuture;
use loop_net::live::Live;
use parking_lot::Mutex;

use super::sender::{Mailer, MailerParts, register_counters};
use crate::settings::ChatSettings;

/// A hub's way to send mail.
pub struct MailService {
    settings: Live<ChatSettings>,
    parts: MailerParts,
    mailer: Mutex<Option<Arc<Mailer>>>,
}

impl MailService {
    /// Nothing is sent before [`Self::run`].
    pub fn new(settings: Live<ChatSettings>, parts: MailerParts) -> Arc<Self> {
        register_counters();
        Arc::new(Self { settings, parts, mailer: Mutex::default() })
    }

    /// Sends the outbox whenever mail is set up, for as long as the hub runs.
    pub fn run(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            loop {
                self.settings.wait_for(|settings| settings.mail.is_some()).await;
                let Some(mailer) = self.current() else { continue };
                let differs = |settings: &ChatSettings| {
                    settings.mail.as_ref().is_none_or(|mail| mail.config != mailer.config)
                };
                mailer.run(self.settings.wait_for(differs)).await;
            }
        })
    }

    /// After the shutdown, waits for a mail that is being handed over.
    pub async fn ended(&self, within: Duration) {
        if let Some(mailer) = self.current() {
            mailer.ended(within).await;
        }
    }

    /// Hands a test mail to the mail server. An error is a sentence for the operator.
    pub async fn send_test(&self, to: &str) -> Result<(), String> {
        let mailer = self
            .current()
            .ok_or("mail is not set up: do that in the dashboard, or with `hubctl config set`")?;
        mailer.send_test(to).await
    }

    fn current(&self) -> Option<Arc<Mailer>> {
        let mut mailer = self.mailer.lock();
        let mail = self.settings.mail.as_ref();
        if mailer.as_ref().map(|mailer| &mailer.config) != mail.map(|mail| &mail.config) {
            *mailer = mail.map(|mail| Mailer::new(mail.clone(), self.parts.clone()));
        }
        mailer.clone()
    }
}
