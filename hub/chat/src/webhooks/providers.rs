//! Knows where chat services and push services differ from the standards, and judges their answers accordingly. Pure.

use std::time::Duration;

use url::Url;

use super::client::Answer;
use crate::outbox::{Cause, Outcome};

pub(super) const DISCORD: [&str; 2] = ["discord.com", "discordapp.com"];

/// Returns whether an address is at one of these domains, or below one.
pub(super) fn is_at(address: &str, domains: &[&str]) -> bool {
    let Ok(url) = Url::parse(address) else { return false };
    let host = url.host_str().unwrap_or_default();
    let mut prefixes = domains.iter().filter_map(|domain| host.strip_suffix(*domain));
    prefixes.any(|prefix| prefix.is_empty() || prefix.ends_with('.'))
}

/// Returns the address at which a webhook is called.
pub(super) fn webhook_address(address: &str) -> String {
    let Some(mut url) = Url::parse(address).ok().filter(|_| is_at(address, &DISCORD)) else {
        return address.to_owned();
    };
    // Discord hands out addresses without a version. These get an old API, whose `Retry-After` counts milliseconds.
    let old = ["/api/webhooks/", "/api/v6/webhooks/", "/api/v7/webhooks/"];
    if let Some(rest) = old.into_iter().find_map(|start| url.path().strip_prefix(start)) {
        let path = format!("/api/v10/webhooks/{rest}");
        url.set_path(&path);
    }
    // Without this parameter, Discord reports success even for a message that it does not save.
    if !url.query_pairs().any(|(name, _)| name == "wait") {
        url.query_pairs_mut().append_pair("wait", "true");
    }
    url.into()
}

/// This is the result of one request.
pub(super) struct Attempt {
    pub outcome: Outcome,
    /// The log of deliveries shows this: the receiver's status, or why there is none.
    pub said: String,
    pub retry_after: Option<Duration>,
}

impl Attempt {
    pub fn of_webhook(address: &str, answer: &Answer) -> Self {
        let outcome = match answer.status.as_u16() {
            // Both answer so for a deleted webhook, and Discord restricts a sender that tries again.
            404 if is_at(address, &DISCORD) || is_at(address, &["hooks.slack.com"]) => Outcome::Gone,
            status => Outcome::of_webhook(status),
        };
        Self::new(outcome, answer)
    }

    pub fn of_push(answer: &Answer) -> Self {
        let attempt = Self::new(Outcome::of_push(answer.status.as_u16()), answer);
        // Microsoft's service can answer 200 to a notification that it has discarded.
        let names = ["x-wns-status", "x-wns-notificationstatus"];
        let fate = names.into_iter().find_map(|name| answer.headers.get(name)?.to_str().ok());
        let (cause, fate) = match fate.unwrap_or_default().to_ascii_lowercase().as_str() {
            _ if attempt.outcome != Outcome::Delivered => return attempt,
            "channelthrottled" | "appthrottled" => (Cause::Receiver, "throttled"),
            "dropped" => (Cause::Unclear, "dropped"),
            _ => return attempt,
        };
        Self { outcome: Outcome::NotNow(cause), said: format!("{}, but {fate}", answer.status), ..attempt }
    }

    fn new(outcome: Outcome, answer: &Answer) -> Self {
        // A refusal that names a time for the next attempt is temporary, whatever its status.
        let is_temporary = outcome == Outcome::Refused && answer.headers.contains_key("retry-after");
        let outcome = if is_temporary { Outcome::NotNow(Cause::Unclear) } else { outcome };
        Self { outcome, said: answer.status.to_string(), retry_after: answer.retry_after }
    }
}

#[cfg(test)]
mod tests {
    use http::{HeaderMap, HeaderValue, StatusCode};

    use super::{Outcome::*, *};

    fn answer(status: u16, header: &'static str) -> Answer {
        let mut headers = HeaderMap::new();
        if let Some((name, value)) = header.split_once(": ") {
            headers.insert(name, HeaderValue::from_static(value));
        }
        Answer { status: StatusCode::from_u16(status).unwrap(), headers, retry_after: None }
    }

    #[test]
    #[rustfmt::skip]
    fn a_chat_service_is_called_and_judged_by_its_own_rules() {
        for (address, called, not_found) in [
            ("discord.com/api/webhooks/1/a",             "discord.com/api/v10/webhooks/1/a?wait=true",          Gone),
            ("ptb.discord.com/api/v6/webhooks/1/a?t=2",  "ptb.discord.com/api/v10/webhooks/1/a?t=2&wait=true",  Gone),
            ("discordapp.com/api/v9/webhooks/1?wait=0",  "discordapp.com/api/v9/webhooks/1?wait=0",             Gone),
            ("hooks.slack.com/services/a",               "hooks.slack.com/services/a",                          Gone),
            ("notdiscord.com/api/webhooks/1/a",          "notdiscord.com/api/webhooks/1/a",                     NotNow(Cause::Unclear)),
        ] {
            let address = format!("https://{address}");
            assert_eq!(webhook_address(&address), format!("https://{called}"));
            assert_eq!(Attempt::of_webhook(&address, &answer(404, "")).outcome, not_found, "{address}");
        }
    }

    #[test]
    fn a_header_can_make_an_answer_temporary() {
        for (status, header, outcome) in [
            (201, "x-wns-status: received", Delivered),
            (200, "x-wns-notificationstatus: channelThrottled", NotNow(Cause::Receiver)),
            (200, "x-wns-status: dropped", NotNow(Cause::Unclear)),
            (410, "x-wns-status: dropped", Gone),
            (403, "retry-after: 5", NotNow(Cause::Unclear)),
            (403, "", Refused),
        ] {
            assert_eq!(Attempt::of_push(&answer(status, header)).outcome, outcome, "{status} {header}");
        }
    }
}
