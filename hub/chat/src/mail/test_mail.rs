//! Sends the mail with which an operator tests the mail settings.
//!
//! It bypasses the log and is never retried, because the operator waits for the mail server's own answer.

use std::time::Duration;

use lettre::Message;
use loop_proto::ids::HubTime;
use tokio::time::timeout;

use super::{
    letters::{Headers, Letters},
    smtp::Conversation,
};
use crate::{config::MailConfig, outbox::Outcome};

/// The dashboard and the usual proxies wait longer than this.
const ANSWERED_WITHIN: Duration = Duration::from_secs(25);

const SUBJECT: &str = "Test mail from loop-server-p2p";
const NO_ANSWER: &str =
    "the mail server has not answered in time, so the mail may not arrive: check the mail settings";

pub(super) fn write(letters: &Letters, to: &str, now: HubTime) -> Result<Message, String> {
    let text = format!(
        "The operator of {} has sent this mail to test the mail settings.",
        letters.links.public_url()
    );
    let letter = letters.form(to, SUBJECT, &[&text], Headers::default(), now);
    letter.ok_or_else(|| "mail cannot be sent to this address".to_owned())
}

/// Returns whether the server of these settings accepts their login and their sender. No mail is sent.
pub async fn is_usable(config: &MailConfig) -> bool {
    let trial = async {
        let mut conversation = Conversation::begin(&config.server, config.from.email.domain()).await.ok()?;
        let accepts = conversation.accepts_sender(&config.from.email).await;
        conversation.end().await;
        Some(accepts)
    };
    timeout(ANSWERED_WITHIN, trial).await == Ok(Some(true))
}

pub(super) async fn send(config: &MailConfig, letter: &Message) -> Result<(), String> {
    let exchange = async {
        let mut conversation = Conversation::begin(&config.server, config.from.email.domain())
            .await
            .map_err(|why| format!("the mail server cannot be reached ({why}): check the mail settings"))?;
        let answer = conversation.hand_over(letter).await.ok_or(NO_ANSWER)?;
        conversation.end().await;
        match answer.outcome {
            Outcome::Delivered => Ok(()),
            _ => Err(format!("the mail server has not accepted the mail ({})", answer.why)),
        }
    };
    timeout(ANSWERED_WITHIN, exchange).await.map_err(|_| NO_ANSWER)?
}
