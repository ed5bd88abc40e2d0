//! Judges the mail server by its effect, and says when the operator must act. Pure.
//!
//! A reply code does not tell a full mailbox from a suspended account at the provider. What tells them apart is whether any
//! mail still leaves. So this file follows the failures since the server last took a mail.

use std::{collections::BTreeSet, time::Duration};

use loop_proto::ids::EmailKey;
use tokio::time::Instant;

use crate::outbox::Outcome;

/// A mail's first retry comes between these two times after its failure. A trouble that ends by then is not reported.
const FIRST_RETRY: (Duration, Duration) = (Duration::from_secs(40), Duration::from_secs(90));
/// If mail fails for so many recipients in a row, they are not the cause, whatever the server says.
const RECIPIENTS_MIN: usize = 3;
/// A delivery shows for so long that the failures of fewer recipients are their own.
const DELIVERY_VOUCHES: Duration = Duration::from_secs(900);
/// Failures are reported for so long after the last attempt, so that a quiet server's operator sees them too.
const FAILURES_SHOWN: Duration = Duration::from_secs(86_400);
const REFUSAL_SHOWN: Duration = Duration::from_secs(3600);
/// The server may call so many confirmed addresses unknown in a row, before it is doubted.
const VANISHED_MAX: u32 = 2;
/// People mistype new addresses, so only a longer series of these is suspicious.
const UNKNOWN_MAX: u32 = 9;
/// So many recipients with a trouble of their own are remembered.
const TROUBLED_MAX: usize = 1024;

#[derive(Default)]
pub(super) struct ServerHealth {
    /// This says why the latest connection or login has failed, if it has.
    pub unreachable: Option<String>,
    delivered_at: Option<Instant>,
    /// This says when and why the operator's test has failed, unless a mail has left since.
    failed_test: Option<(Instant, String)>,
    /// The server has blamed these recipients' mailboxes. Their retries say nothing new about the server.
    troubled: BTreeSet<EmailKey>,
    failures: Failures,
}

/// These are the failures since the last delivery.
#[derive(Default)]
struct Failures {
    refused: Option<(Instant, String)>,
    postponed: Option<Postponed>,
    vanished: u32,
    unknown: u32,
}

struct Postponed {
    first_at: Instant,
    last_at: Instant,
    /// This has at most `RECIPIENTS_MIN`.
    recipients: BTreeSet<EmailKey>,
    /// This counts the answers that did not blame a mailbox.
    general: u32,
    why: String,
}

impl ServerHealth {
    pub fn delivered(&mut self, to: EmailKey, now: Instant) {
        self.delivered_at = Some(now);
        self.failed_test = None;
        self.troubled.remove(&to);
        self.forget_failures();
    }

    pub fn forget_failures(&mut self) {
        self.failures = Failures::default();
    }

    pub fn test_failed(&mut self, why: String, now: Instant) {
        self.failed_test = Some((now, why));
    }

    pub fn refused(&mut self, why: String, now: Instant) {
        self.failures.refused = Some((now, why));
    }

    /// Judges the answer that an address does not exist. A series of these means a server that does not relay.
    pub fn judge_unknown_address(&mut self, is_confirmed: bool, now: Instant) -> Outcome {
        if !is_confirmed && self.has_just_worked(now) {
            return Outcome::Gone;
        }
        let (count, count_max) = match is_confirmed {
            true => (&mut self.failures.vanished, VANISHED_MAX),
            false => (&mut self.failures.unknown, UNKNOWN_MAX),
        };
        *count = count.saturating_add(1);
        if *count > count_max { Outcome::Refused } else { Outcome::Gone }
    }

    /// Notes a temporary error, or a mail that got no answer.
    pub fn postponed(&mut self, to: EmailKey, why: &str, now: Instant) {
        if self.troubled.len() >= TROUBLED_MAX {
            self.troubled.pop_first();
        }
        let is_general = !blames_mailbox(why);
        let is_news = is_general || self.troubled.insert(to);
        // Postfix postpones mail to a mistyped domain. Only a long series of these means that its resolver is broken.
        if !is_general && why.contains(" 4.1.2") {
            if is_news && self.judge_unknown_address(false, now) == Outcome::Refused {
                self.refused(why.to_owned(), now);
            }
            return;
        }
        let is_counted =
            self.failures.postponed.as_ref().is_some_and(|series| series.recipients.contains(&to));
        if !is_news && !is_counted {
            return;
        }

        let series = self.failures.postponed.get_or_insert_with(|| Postponed {
            first_at: now,
            last_at: now,
            recipients: BTreeSet::new(),
            general: 0,
            why: String::new(),
        });
        series.last_at = now;
        series.general = series.general.saturating_add(is_general.into());
        why.clone_into(&mut series.why);
        if series.recipients.len() < RECIPIENTS_MIN {
            series.recipients.insert(to);
        }
    }

    /// Returns the sentence for the operator's status.
    pub fn problem(&self, now: Instant) -> Option<String> {
        if let Some(why) = &self.unreachable {
            return Some(format!(
                "this hub sends no mail, because it cannot reach the mail server ({why}): check --smtp-url, which \
                 the dashboard and `hubctl config show` display"
            ));
        }
        if let Some((_, why)) = self.failures.refused.as_ref().filter(|(at, _)| now - *at < REFUSAL_SHOWN) {
            return Some(format!(
                "the mail server has refused the latest mail ({why}): check that --smtp-url may \
                 send as --mail-from, and that the sender's domain has SPF or DKIM records"
            ));
        }
        let series = self.failures.postponed.as_ref().filter(|series| self.is_stalled(series, now))?;
        Some(format!(
            "no mail leaves, because the mail server keeps failing to take it ({}): check that the account in --smtp-url is \
             active, is within its quota, and may relay",
            series.why
        ))
    }

    /// Returns the sentence about a failed test. Its address may have been mistyped, so it proves less than [`Self::problem`].
    pub fn failed_test(&self, now: Instant) -> Option<String> {
        let (_, why) = self.failed_test.as_ref().filter(|(at, _)| now - *at < FAILURES_SHOWN)?;
        Some(format!(
            "the last test mail has failed, and this hub has sent no mail since: {why}. Correct that, and send another test"
        ))
    }

    fn is_stalled(&self, series: &Postponed, now: Instant) -> bool {
        if now - series.last_at >= FAILURES_SHOWN {
            return false;
        }
        let has_failed_again = series.last_at - series.first_at >= FIRST_RETRY.0;
        if series.recipients.len() >= RECIPIENTS_MIN {
            return has_failed_again || now - series.first_at >= FIRST_RETRY.1;
        }
        has_failed_again && series.general > 1 && !self.has_just_worked(now)
    }

    fn has_just_worked(&self, now: Instant) -> bool {
        self.delivered_at.is_some_and(|at| now - at < DELIVERY_VOUCHES)
    }
}

/// Returns whether an answer is about the recipient's address or mailbox, by RFC 3463 or in words.
fn blames_mailbox(answer: &str) -> bool {
    let answer = answer.to_lowercase();
    let says = |phrases: &[&str]| phrases.iter().any(|phrase| answer.contains(phrase));
    // Microsoft 365 reports the sender's own full mailbox as an error of the submission.
    says(&[" 4.1.", " 4.2.", " 5.2.", "mailbox", "over quota", "greylist"])
        && !says(&["sender", "submission"])
}

#[cfg(test)]
mod tests {
    use super::*;

    const TAKEN: &str = "";
    const RELAY: &str = "it says 454 4.7.1 Relay access denied";
    const FULL: &str = "it says 452 4.2.2 Over quota";
    const TYPO: &str = "it says 450 4.1.2 Domain not found";
    const OURS_FULL: &str = "it says 554 5.2.2 mailbox full; STOREDRV.Submission.Exception";

    #[test]
    #[rustfmt::skip]
    fn only_failures_that_the_operator_can_mend_are_a_problem() {
        let start = Instant::now();
        // Each step has its second, a letter for each recipient, and the answer.
        for (case, steps, asked_s, is_problem) in [
            ("no retry yet",          &[(0, "abc", RELAY)][..],                                 30,     false),
            ("the retry fails",       &[(0, "a", RELAY), (50, "a", RELAY)],                     50,     true),
            ("the retry works",       &[(0, "abc", RELAY), (50, "a", TAKEN)],                   100,    false),
            ("hours later",           &[(0, "abc", RELAY)],                                     36_000, true),
            ("a day later",           &[(0, "abc", RELAY)],                                     90_000, false),
            ("others get theirs",     &[(0, "b", TAKEN), (1, "a", RELAY), (60, "a", RELAY)],    60,     false),
            ("that was long ago",     &[(0, "b", TAKEN), (1, "a", RELAY), (60, "a", RELAY)],    900,    true),
            ("two full mailboxes",    &[(0, "ab", FULL), (3600, "ab", FULL)],                   3600,   false),
            ("every mailbox is full", &[(0, "abc", FULL), (50, "a", FULL)],                     50,     true),
            ("known full mailboxes",  &[(0, "abc", FULL), (1, "d", TAKEN), (50, "abc", FULL)],  3600,   false),
            ("mistyped domains",      &[(0, "abcde", TYPO), (50, "abcde", TYPO)],               100,    false),
            ("no domain is found",    &[(0, "abcdefghij", TYPO)],                               100,    true),
            ("the sender's mailbox",  &[(0, "a", OURS_FULL), (50, "a", OURS_FULL)],             50,     true),
        ] {
            let mut health = ServerHealth::default();
            for &(second, recipients, answer) in steps {
                let now = start + Duration::from_secs(second);
                for to in recipients.bytes().map(|letter| EmailKey([letter; 16])) {
                    match answer {
                        TAKEN => health.delivered(to, now),
                        _ => health.postponed(to, answer, now),
                    }
                }
            }
            assert_eq!(health.problem(start + Duration::from_secs(asked_s)).is_some(), is_problem, "{case}");
        }
    }

    #[test]
    fn a_failed_test_is_a_problem_until_a_mail_leaves() {
        let mut health = ServerHealth::default();
        health.test_failed(RELAY.to_owned(), Instant::now());
        health.forget_failures();
        assert!(health.failed_test(Instant::now()).unwrap().contains(RELAY));
        health.delivered(EmailKey([0; 16]), Instant::now());
        assert_eq!(health.failed_test(Instant::now()), None);
    }

    #[test]
    fn a_server_that_knows_no_address_is_doubted_until_it_takes_a_mail() {
        let mut health = ServerHealth::default();
        for new_believed in [9, 20] {
            for (is_confirmed, believed) in [(true, 2), (false, new_believed)] {
                let gone = (0..20)
                    .filter(|_| health.judge_unknown_address(is_confirmed, Instant::now()) == Outcome::Gone);
                assert_eq!(gone.count(), believed);
            }
            health.delivered(EmailKey([0; 16]), Instant::now());
        }
    }
}
