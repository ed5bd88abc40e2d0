//! What the answer of a webhook, a push service or a mail server means for the item that was sent. Pure.

use std::time::Duration;

/// What has become of one attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Delivered,
    /// The receiver will never take this item as it is, and may take others.
    Refused,
    /// The same item may be taken later.
    NotNow(Cause),
    /// The address takes nothing any more.
    Gone,
}

/// Why an item is not taken now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The receiver cannot be reached, or asks for a pause. So all of its items wait.
    Receiver,
    /// The item may be the cause. So the others do not wait for it.
    Unclear,
}

/// The part of a mail to which a mail server has replied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MailStep {
    Sender,
    Recipient,
    /// The server has accepted both addresses before.
    Text,
}

impl Outcome {
    /// By RFC 9110 and Standard Webhooks.
    pub const fn of_webhook(status: u16) -> Self {
        match status {
            200..300 => Self::Delivered,
            410 => Self::Gone,
            429 => Self::NotNow(Cause::Receiver),
            // A deployment causes these for a while, or they say themselves that a repetition may work.
            401 | 404 | 405 | 407 | 408 | 409 | 421 | 423 | 424 | 425 => Self::NotNow(Cause::Unclear),
            // A firewall answers 403 to a text that looks like an attack.
            400..500 => Self::Refused,
            _ => Self::NotNow(Cause::Unclear),
        }
    }

    /// By RFC 8030, where 404 means an expired subscription, and RFC 8292, where 401 means that our token is not accepted.
    pub const fn of_push(status: u16) -> Self {
        match status {
            404 => Self::Gone,
            401 => Self::Refused,
            // Microsoft's service throttles a sender with this status.
            406 => Self::NotNow(Cause::Receiver),
            _ => Self::of_webhook(status),
        }
    }

    /// By RFC 5321 and RFC 3463. `text` is what follows the code.
    ///
    /// Only an answer to the recipient's address that clearly blames it is `Gone`, because that one tells no operator.
    pub fn of_mail(step: MailStep, code: u16, text: &str) -> Self {
        const UNKNOWN: [&str; 7] = [
            "unknown",
            "no such",
            "not exist",
            "not found",
            "unrouteable",
            "invalid recipient",
            "mailbox unavailable",
        ];
        const TEMPORARY: [&str; 8] = [
            "quota",
            "sending limit",
            "relay limit",
            "rate limit",
            "at a rate",
            "again later",
            "mailbox full",
            "mailbox is full",
        ];
        const OURS: [&str; 5] = ["sender", "relay", "client", "helo", "auth"];

        // Whoever chooses an address must not choose the outcome.
        let words: Vec<_> = text.split_whitespace().filter(|word| !word.contains('@')).collect();
        let detail = words.first().and_then(|word| word.strip_prefix("5."));
        let text = words.join(" ").to_lowercase();
        let says = |phrases: &[&str]| phrases.iter().any(|phrase| text.contains(phrase));
        match (code, detail) {
            (200..300, _) => Self::Delivered,
            (421, _) => Self::NotNow(Cause::Receiver),
            // A full mailbox is emptied some day.
            (..500, _) | (_, Some("2.2")) => Self::NotNow(Cause::Unclear),
            // Gmail and Microsoft 365 report their daily limits with permanent codes.
            _ if says(&TEMPORARY) => Self::NotNow(Cause::Unclear),
            _ if step != MailStep::Recipient => Self::Refused,
            // Postfix names a `relay recipient table` that lacks the address.
            (_, Some("1.1" | "1.2" | "1.3" | "1.6" | "1.10" | "2.1")) if !says(&["sender"]) => Self::Gone,
            // Exchange.
            (_, Some("4.1")) if says(&["recipient address rejected"]) => Self::Gone,
            (550 | 551 | 553, None) if says(&UNKNOWN) && !says(&OURS) => Self::Gone,
            (556, _) => Self::Gone,
            _ => Self::Refused,
        }
    }
}

/// Shortens a pause by up to a quarter, so that what has failed together is not repeated together.
pub(crate) fn jittered(pause: Duration, random: u8) -> Duration {
    pause - pause * u32::from(random) / 1024
}

#[cfg(test)]
mod tests {
    use super::{Outcome::*, *};

    const LATER: Outcome = NotNow(Cause::Unclear);
    const PAUSE: Outcome = NotNow(Cause::Receiver);

    #[test]
    #[rustfmt::skip]
    fn every_http_status_has_its_outcome() {
        for (statuses, webhook, push) in [
            (&[200, 201, 202, 204, 299][..],         Delivered, Delivered),
            (&[400, 403, 413, 415, 422, 451, 499],   Refused,   Refused),
            (&[401],                                 LATER,     Refused),
            (&[404],                                 LATER,     Gone),
            (&[406],                                 Refused,   PAUSE),
            (&[410],                                 Gone,      Gone),
            (&[429],                                 PAUSE,     PAUSE),
            (&[101, 301, 308, 405, 408, 409, 425],   LATER,     LATER),
            (&[500, 502, 503, 504, 530, 999],        LATER,     LATER),
        ] {
            for &status in statuses {
                assert_eq!((Outcome::of_webhook(status), Outcome::of_push(status)), (webhook, push), "{status}");
            }
        }
    }

    #[test]
    #[rustfmt::skip]
    fn every_smtp_answer_has_its_outcome() {
        for (code, text, outcome) in [
            (250, "2.0.0 Ok: queued",                                                          Delivered),
            (421, "4.3.2 Service shutting down",                                               PAUSE),
            (450, "4.2.0 Greylisted",                                                          LATER),
            (450, "4.1.1 User unknown",                                                        LATER),
            (552, "5.2.2 Mailbox full",                                                        LATER),
            (450, "4.1.2 <a@b.c>: Domain not found",                                           LATER),
            (550, "5.4.5 Daily user sending limit exceeded",                                   LATER),
            (554, "5.2.0 STOREDRV.Submission.Exception:SubmissionQuotaExceededException",      LATER),
            (550, "5.2.1 The user is receiving mail at a rate that prevents delivery",         LATER),
            (550, "5.1.1 no such user",                                                        Gone),
            (550, "5.1.1 <a@b.c>: Recipient address rejected: unknown in relay recipient table", Gone),
            (550, "5.1.2 Domain not found",                                                    Gone),
            (501, "5.1.3 Bad recipient address syntax",                                        Gone),
            (550, "5.2.1 The account is disabled",                                             Gone),
            (556, "Domain does not accept mail",                                               Gone),
            (550, "Unrouteable address",                                                       Gone),
            (550, "<sender@relay.example> User Unknown",                                       Gone),
            (550, "5.4.1 Recipient address rejected: Access denied",                           Gone),
            (554, "5.7.1 <a@b.c>: Recipient address rejected: Access denied",                  Refused),
            (550, "5.1.1 Sender unknown",                                                      Refused),
            (550, "5.1.0 <a@b.c>: Sender address rejected: User unknown",                      Refused),
            (550, "5.1.1 <a@b.c>: Sender address rejected: User unknown",                      Refused),
            (550, "Unrouteable address\nSender verify failed",                                 Refused),
            (550, "<unknown@example.org> denied",                                              Refused),
            (550, "relay not permitted",                                                       Refused),
            (530, "5.7.0 Authentication required",                                             Refused),
            (550, "5.7.26 Authenticate with SPF or DKIM",                                      Refused),
            (554, "5.7.1 Spam message rejected",                                               Refused),
            (552, "5.3.4 Message too big",                                                     Refused),
            (599, "",                                                                          Refused),
        ] {
            assert_eq!(Outcome::of_mail(MailStep::Recipient, code, text), outcome, "{code} {text}");
            let elsewhere = if outcome == Gone { Refused } else { outcome };
            for step in [MailStep::Sender, MailStep::Text] {
                assert_eq!(Outcome::of_mail(step, code, text), elsewhere, "{step:?} {code} {text}");
            }
        }
    }

    #[test]
    fn jitter_shortens_a_pause_by_up_to_a_quarter() {
        for (random, ms) in [(0, 8000), (128, 7000), (u8::MAX, 6007)] {
            assert_eq!(jittered(Duration::from_secs(8), random).as_millis(), ms, "{random}");
        }
    }
}
