//! One client request, read once into what the endpoints ask for: parameters, cookies, fake address, language.

use bytes::Bytes;
use loop_proto::{
    ids::{HubTime, MessageId},
    php_params::{self, Limits, Params},
    v1,
};

use crate::{
    json,
    language::{Language, Words},
    text::Rules,
};

/// Longest address of ourselves that is written into links, bytes.
const BASE_URL_BYTES_MAX: usize = 256;

/// The address of all who have no session.
const NOBODYS_ADDRESS: &str = "192.0.0.0";

/// What is read of a message and of a removal: by whoever carries it out, checks or answers it, and tells others of it by mail.
const READ_OF_WRITES: [&[u8]; 20] = [
    b"callback",
    b"clientremoteurl",
    b"cs",
    b"just_typing",
    b"lang",
    b"lat",
    b"lon",
    b"message",
    b"mid",
    b"msg_id",
    b"passcode",
    b"remoteapp",
    b"reply_name",
    b"reply_to",
    b"shout_id",
    b"typing",
    b"uniqueFeedbackId",
    b"whisper_site",
    b"whisper_to",
    b"your_name",
];

/// What a client asked, decoded.
pub struct Request {
    /// Query and form.
    pub params: Params,
    /// The address AtomJump derives from the session, its stand-in for an IP. Robots have one in common, for they have no session.
    pub ip: String,
    /// `scheme://authority[/api]` without trailing slash; empty if it could not stand in a link.
    pub base_url: String,
    /// The one clock there is, seconds of Unix time.
    pub now_s: u64,
    /// How what was typed becomes text.
    pub rules: Rules,
    /// Whether the hub leads to a payment page.
    pub has_payment_page: bool,
    /// Whether the forum's owner sends it, who removes what others have written, and writes where others only read.
    pub moderates: bool,
    /// As received, without `?`. Only with what writes: everything else is served by `params`.
    query: Bytes,
    cookies: Bytes,
    accepted_languages: Bytes,
}

impl Request {
    /// What a client sent with these parameters, as of `now`.
    pub fn of(request: &v1::ClientRequest, params: Params, now: HubTime) -> Self {
        let base_url = request.base_url.trim_end_matches('/');
        Self {
            params,
            ip: fake_ip(request.session_id.as_bytes()),
            base_url: if is_plain_url(base_url) { base_url.to_owned() } else { String::new() },
            now_s: now.seconds(),
            rules: Rules::of_number(request.text_rules),
            has_payment_page: request.payment_page,
            moderates: request.moderates,
            query: request.query.clone(),
            cookies: header(request, "cookie").cloned().unwrap_or_default(),
            accepted_languages: header(request, "accept-language").cloned().unwrap_or_default(),
        }
    }

    /// A cookie's decoded value.
    pub fn cookie(&self, name: &str) -> Option<String> {
        cookie(&self.cookies, name)
    }

    /// The language of times: the cookie, for PHP's readers.
    pub fn language(&self) -> Language {
        Language::of(self.cookie("lang").as_deref())
    }

    /// The texts of pages.
    pub fn page_words(&self) -> &'static Words {
        spoken(&self.params, &self.cookies, &self.accepted_languages)
    }

    /// `remoteapp=true`: the answer is JSON for a script.
    pub fn is_remote_app(&self) -> bool {
        self.params.get("remoteapp") == Some(b"true")
    }

    /// Whether what writes has named a callback; only the query can.
    pub fn has_callback(&self) -> bool {
        Params::parse(&self.query, b"", Limits::default()).is_ok_and(|query| query.has("callback"))
    }

    /// How many records are asked for.
    pub fn records(&self) -> i64 {
        records(&self.params)
    }
}

/// How many records these parameters ask for: nothing and nonsense are 0, as in PHP before 8.
pub fn records(params: &Params) -> i64 {
    let sent = std::str::from_utf8(params.get("records").unwrap_or_default()).unwrap_or_default();
    sent.trim().parse().unwrap_or(0)
}

/// Returns the catalogue of the language in which the sender of this request is answered.
pub fn words_of(request: &v1::ClientRequest, params: &Params) -> &'static Words {
    let sent = |name| header(request, name).map_or(&[][..], |value| &value[..]);
    spoken(params, sent("cookie"), sent("accept-language"))
}

fn spoken(params: &Params, cookies: &[u8], accepted: &[u8]) -> &'static Words {
    let (named, kept) = (params.text("lang"), cookie(cookies, "lang"));
    Words::chosen(named.as_deref(), kept.as_deref(), std::str::from_utf8(accepted).ok())
}

fn cookie(cookies: &[u8], name: &str) -> Option<String> {
    let value = cookies.split(|b| *b == b';').find_map(|pair| {
        let (key, value) = pair.split_at(pair.iter().position(|b| *b == b'=')?);
        (key.trim_ascii() == name.as_bytes()).then(|| &value[1..])
    })?;
    Some(php_params::text(&php_params::decode(value.trim_ascii())))
}

/// A message id as a client sends it; `None` if it names none.
pub fn message_id(value: Option<&[u8]>) -> Option<MessageId> {
    let text = std::str::from_utf8(value?).ok()?;
    if !text.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }
    MessageId::new(text.parse().ok()?)
}

/// Whether a parameter of this name, as PHP reads it, means anything in what is written. Browsers send twice as many along, and anybody can
/// send more: these go no further than the hub that is asked.
pub fn is_read_of_writes(name: &[u8]) -> bool {
    READ_OF_WRITES.contains(&name)
}

/// Whether that is the address of all who have no session. What came from there is nobody's.
pub(crate) fn is_nobodys(address: &str) -> bool {
    address == NOBODYS_ADDRESS
}

/// `192.` and the codes of the session id's first three characters; 0 for those it lacks.
pub fn fake_ip(session_id: &[u8]) -> String {
    // Without `format!`, which was a hundredth of a poll.
    let mut address = Vec::with_capacity("192.255.255.255".len());
    address.extend_from_slice(b"192");
    for at in 0..3 {
        address.push(b'.');
        json::number(&mut address, session_id.get(at).copied().unwrap_or(0).into());
    }
    String::from_utf8(address).expect("digits and dots")
}

fn header<'a>(request: &'a v1::ClientRequest, name: &str) -> Option<&'a Bytes> {
    request.headers.iter().find(|header| header.name == name).map(|header| &header.value)
}

/// AtomJump's test for robots: they get no session, and so leave no rows behind. Whoever has a phone of the brand Cubot is none.
pub fn is_robot(user_agent: &[u8]) -> bool {
    let begins =
        |rest: &[u8], word: &[u8]| rest.get(..word.len()).is_some_and(|part| part.eq_ignore_ascii_case(word));
    let is_phone = |at: usize| at >= 2 && begins(&user_agent[at - 2..], b"cubot");
    (0..user_agent.len()).any(|at| {
        let rest = &user_agent[at..];
        match rest[0].to_ascii_lowercase() {
            b'b' => begins(rest, b"bot") && !is_phone(at),
            b'c' => begins(rest, b"crawl"),
            b's' => begins(rest, b"slurp") || begins(rest, b"spider"),
            _ => false,
        }
    })
}

/// The browser names this address itself, and it ends up in every reader's page: only plain characters may.
fn is_plain_url(url: &str) -> bool {
    let Some(rest) = url.strip_prefix("http://").or_else(|| url.strip_prefix("https://")) else {
        return false;
    };
    let is_plain =
        |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'-' | b'_' | b':' | b'/' | b'[' | b']');
    !rest.is_empty() && url.len() <= BASE_URL_BYTES_MAX && rest.bytes().all(is_plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(query: &str, headers: &[(&str, &str)]) -> Request {
        let headers = headers.iter().map(|(name, value)| v1::Header {
            name: (*name).to_owned(),
            value: Bytes::copy_from_slice(value.as_bytes()),
        });
        let request = v1::ClientRequest {
            query: Bytes::copy_from_slice(query.as_bytes()),
            headers: headers.collect(),
            session_id: "e9kk7q".to_owned(),
            base_url: "http://h/api/".to_owned(),
            ..Default::default()
        };
        let params = Params::parse(&request.query, &request.form, Limits::default()).unwrap();
        Request::of(&request, params, HubTime(1000))
    }

    #[test]
    fn cookies_and_addresses() {
        let request = request("records=2", &[("cookie", "PHPSESSID=x; lang=es; email=a%40b.c")]);
        assert_eq!(request.cookie("email").as_deref(), Some("a@b.c"));
        assert_eq!(request.cookie("mail"), None);
        assert_eq!((request.language(), request.page_words().code()), (Language::Spanish, "es"));
        assert_eq!(
            (request.ip.as_str(), request.base_url.as_str(), request.records()),
            ("192.101.57.107", "http://h/api", 2)
        );
    }

    #[test]
    fn an_address_has_the_first_three_codes_of_its_session_in_decimal() {
        for code in 0..=u8::MAX {
            assert_eq!(fake_ip(&[code, 105, code, 7]), format!("192.{code}.105.{code}"));
        }
        assert_eq!((fake_ip(b""), fake_ip(b"a")), (NOBODYS_ADDRESS.to_owned(), "192.97.0.0".to_owned()));
    }

    #[test]
    fn robots_say_what_they_are() {
        assert!(is_robot(b"Mozilla/5.0 (compatible; Googlebot/2.1)") && is_robot(b"Yahoo! SLURP"));
        assert!(!is_robot(b"Mozilla/5.0 (X11; Linux x86_64) Firefox/130.0"));
        assert!(!is_robot(b"Mozilla/5.0 (Linux; Android 11; CUBOT_NOTE_20) Chrome/96.0 Mobile"), "a phone");
        assert!(is_robot(b"CUBOT Googlebot/2.1") && is_robot(b"bot") && is_robot(b"ubot"));
        assert!(is_nobodys(&fake_ip(b"")) && !is_nobodys(&fake_ip(b"a")), "they have no session");
    }

    #[test]
    fn numbers_are_digits_or_nothing() {
        assert_eq!(message_id(Some(b"2867")), MessageId::new(2867));
        for nonsense in [&b""[..], b"0", b"abc", b"0 OR 1=2", b"-1", b"99999999999", b"+5"] {
            assert_eq!(message_id(Some(nonsense)), None);
        }
        for (text, records) in [("", 0), ("x", 0), ("-1", -1), ("500", 500), ("1e3", 0)] {
            assert_eq!(request(&format!("records={text}"), &[]).records(), records);
        }
    }

    #[test]
    fn an_address_with_markup_in_it_is_not_used() {
        for url in ["javascript:alert(1)", "http://h\"><script>", "http://", "http://h/a b"] {
            assert!(!is_plain_url(url), "{url}");
        }
    }
}
