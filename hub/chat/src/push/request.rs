//! The headers and the body of one push.

use data_encoding::BASE64URL_NOPAD;
use loop_atomjump::Words;
use loop_proto::{
    sites::Scope,
    v1::{self, Topic},
};
use ring::{error::Unspecified, rand::SystemRandom};
use url::Url;

use super::{
    encryption::{self, Browser},
    notice::{News, Notice},
    vapid::Tokens,
};
use crate::outbox::Subject;

/// So long the service keeps a push for a device that is off. After that it is no news.
const TTL_S: u64 = 86_400;
/// The request to unsubscribe waits for four weeks, which is the most that push services allow.
const UNSUBSCRIBE_TTL_S: u64 = 28 * 86_400;

type Headers = Vec<(&'static str, String)>;

/// One notification for one device.
#[derive(Clone, Copy)]
pub(crate) struct Push<'a> {
    /// The browser has subscribed under this key.
    pub key: &'a [u8],
    pub to: &'a v1::PushSubscription,
    pub site: Scope,
    pub site_name: &'a str,
    pub notification: &'a v1::Notification,
    /// `None` for a test, and for messages that were only counted.
    pub subject: Option<&'a Subject>,
    /// The push service can reach the sender at this address.
    pub contact: Option<&'a str>,
    pub now_s: u64,
}

/// Nothing can ever be sent to this subscription.
#[derive(Debug, thiserror::Error)]
#[error("the keys of this subscription cannot be used")]
pub(crate) struct Unusable;

impl From<Unspecified> for Unusable {
    fn from(_: Unspecified) -> Self {
        Self
    }
}

/// What is posted to the subscription's endpoint.
pub(crate) fn request(push: Push<'_>, tokens: &Tokens) -> Result<(Headers, Vec<u8>), Unusable> {
    let Push { key, to, site, site_name, notification, subject, contact, now_s } = push;
    let news = News { site, site_name, notification, subject };
    let words = Words::or_english(&to.language);
    let notice =
        if to.retired_key.is_empty() { Notice::of(news, words) } else { Notice::to_unsubscribe(news, words) };
    let plain = serde_json::to_vec(&notice).expect("it has only texts");
    let (random, endpoint) = (&SystemRandom::new(), Url::parse(&to.endpoint).map_err(|_| Unusable)?);
    let body = encryption::encrypt(&plain, browser(&to.p256dh, &to.auth)?, random)?;

    // For a device that is off, the service keeps the newest push of each topic. The secret keeps it from matching two devices' topics.
    let topic: [u8; 24] = encryption::derive(&to.auth, notice.tag.as_bytes(), &[b"topic"])?;
    // Only a high urgency wakes a phone that saves its battery.
    let urgency = if notification.topic() == Topic::Public { "normal" } else { "high" };
    let ttl_s = if notice.unsubscribe { UNSUBSCRIBE_TTL_S } else { TTL_S };
    let mut headers = vec![
        ("authorization", tokens.authorization(key, &endpoint, contact, now_s, random)?),
        ("content-encoding", "aes128gcm".to_owned()),
        ("content-type", "application/octet-stream".to_owned()),
        ("ttl", ttl_s.to_string()),
        ("urgency", urgency.to_owned()),
    ];
    // Whoever has the leaked key could replace a waiting push that has a topic.
    if !notice.unsubscribe {
        headers.push(("topic", BASE64URL_NOPAD.encode(&topic)));
    }
    Ok((headers, body))
}

fn browser<'a>(public_key: &'a [u8], auth: &'a [u8]) -> Result<Browser<'a>, Unusable> {
    Ok(Browser { public_key, auth: auth.try_into().map_err(|_| Unusable)? })
}

/// A browser's `p256dh` and `auth` as bytes, if a message can be encrypted with them.
pub(crate) fn decode_keys(p256dh: &str, auth: &str) -> Result<(Vec<u8>, Vec<u8>), Unusable> {
    let decode =
        |text: &str| BASE64URL_NOPAD.decode(text.trim_end_matches('=').as_bytes()).map_err(|_| Unusable);
    let (p256dh, auth) = (decode(p256dh)?, decode(auth)?);
    encryption::encrypt(b"", browser(&p256dh, &auth)?, &SystemRandom::new())?;
    Ok((p256dh, auth))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_point_of_the_curve_and_a_secret_of_16_bytes_are_taken() {
        let point = "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4";
        let auth = "BTBZMqHH6r4Tts7J_aSIgg";
        for (case, p256dh, auth, is_taken) in [
            ("as browsers give them", point, auth, true),
            ("with padding", &format!("{point}="), &format!("{auth}=="), true),
            ("beside the curve", &point.replace("BCVx", "BCVy"), auth, false),
            ("a short secret", point, &auth[..20], false),
            ("exchanged", auth, point, false),
            ("missing", "", "", false),
        ] {
            assert_eq!(decode_keys(p256dh, auth).is_ok(), is_taken, "{case}");
        }
    }
}
