//! Whose request it is. Owns the rule which of the given session ids counts, minting, cookies in and out.
//!
//! A session id is full authority over its user, so that nothing here is ever printed, and no id leaves the edge but for the browser
//! that has it. Everybody behind the [`Gateway`](crate::gateway::Gateway), volunteers among them, knows a session by its [key](Session::key).
//!
//! Ids are not signed by the hubs: one that a browser brings is taken if it is well-formed. A signature would keep nobody from handing an
//! id on to somebody else, as whoever asks is given a signed one. Against that, links do not choose a browser's session, and a log-in goes
//! on under a new id.

use std::collections::BTreeMap;

use loop_proto::{
    ids::is_session_id,
    php_params::{self, Params},
    session::{SHOWN_LEN, SessionSecret, key_of, php_character},
    v1::Endpoint,
};

use super::environment::Environment;
use crate::gateway::SessionKind;

/// Length of a minted id, PHP's own: 26 characters of 5 bits.
const MINTED_LEN: usize = 26;

/// A shorter id is a placeholder, or can be guessed.
const UNGUESSABLE_LEN_MIN: usize = 16;

/// AtomJump's: three years.
const COOKIE_SECONDS: u64 = 94_608_000;

/// How many cookies of one request are looked at. Browsers keep fewer than 200 of one site, and send the newest last: a session's is often
/// behind all that other pages of its host have set.
const COOKIES_MAX: usize = 512;
/// Longest one, bytes: browsers keep none that is longer.
const COOKIE_BYTES_MAX: usize = 4096;

/// The cookies by which hubs make pages; others of the same host are none of their business.
const COOKIES_OF_READERS: &[&str] = &["lang", "email", "your_name"];

/// Those that go along with what is written, to volunteers' machines.
const COOKIES_OF_WRITERS: &[&str] = &["lang"];

/// Tells that a session of this browser goes on under another id: the one before, a dot, the next one. AtomJump's scripts keep the id in
/// places of their own, and go on naming the one before until an answer tells them.
const NEXT_COOKIE: &str = "ses_next";

/// The session of one request.
#[derive(Clone, PartialEq, Eq)]
pub struct Session {
    /// 1 to 32 of `[A-Za-z0-9,-]`; empty for robots, files and everything else without a session. A secret.
    id: String,
    /// Whether the answer has to set the cookie.
    pub set_cookie: bool,
    /// Whether the browser named it, so that it can name it again.
    pub given: bool,
}

impl Session {
    fn new(secret: SessionSecret<'_>, set_cookie: bool, given: bool) -> Self {
        Self { id: secret.expose().to_owned(), set_cookie, given }
    }

    /// What the browser presents.
    pub fn secret(&self) -> SessionSecret<'_> {
        SessionSecret::new(&self.id)
    }

    /// Returns the same session, whose cookie is set or not.
    pub fn with_cookie(self, set_cookie: bool) -> Self {
        Self { set_cookie, ..self }
    }

    /// No session at all.
    pub fn none() -> Self {
        Self::new(SessionSecret::new(""), false, false)
    }

    /// Takes `ses`; else, for readers, `sessionId`; else the cookie; else, or if that one is malformed, a new one.
    pub fn choose(endpoint: Endpoint, params: &Params, cookies: &Cookies<'_>, env: &dyn Environment) -> Self {
        let ses = params.non_empty("ses");
        let reads = matches!(endpoint, Endpoint::SearchChat | Endpoint::FastSearchChat);
        let reader = params.non_empty("sessionId").filter(|_| reads);
        let cookie = cookies.get("PHPSESSID").filter(|value| !value.is_empty());
        let named = ses.or(reader).or(cookie);
        let Some(id) = named.and_then(legal) else {
            return Self::new(SessionSecret::new(&mint(env)), true, false);
        };
        match cookies.next_of(id) {
            Some(next) => Self::new(next, true, true),
            None => Self::new(id, ses.is_some() || cookie.is_none(), true),
        }
    }

    /// Returns the session with this id, or a new one if the id is empty or malformed.
    pub(crate) fn named_or_new(id: &str, env: &dyn Environment) -> Self {
        match legal(id.as_bytes()) {
            Some(id) => Self::new(id, false, true),
            None => Self::new(SessionSecret::new(&mint(env)), false, false),
        }
    }

    /// Returns how the client has come by this session.
    pub(crate) fn kind(&self) -> SessionKind {
        match (self.given, self.is_weak()) {
            (false, _) => SessionKind::Unnamed,
            (true, true) => SessionKind::Weak,
            (true, false) => SessionKind::Named,
        }
    }

    /// Whether other clients may have made up the same id, such as `1`, `undefined` or `YOUR-SESSION-ID-HERE`.
    pub(crate) fn is_weak(&self) -> bool {
        let id = self.secret().expose().as_bytes();
        let is_placeholder = || {
            !id.iter().any(u8::is_ascii_digit)
                && id.windows(7).any(|word| word.eq_ignore_ascii_case(b"session"))
        };
        self.given && (id.len() < UNGUESSABLE_LEN_MIN || is_placeholder())
    }

    /// What the session is called by everybody but its browser.
    pub fn key(&self) -> String {
        key_of(self.secret().expose())
    }

    /// The same session under an id that nobody knows yet, for when it gains rights. Its address stays.
    pub fn next(&self, env: &dyn Environment) -> Self {
        let shown: String = self.secret().expose().chars().take(SHOWN_LEN).collect();
        let id = format!("{shown}{}", &mint(env)[shown.len()..]);
        Self::new(SessionSecret::new(&id), true, false)
    }

    /// Whether a parameter, by its name as PHP reads it and its value, decoded or as it was sent, tells the id. The page's own address is
    /// sent along with messages, and may have it in it.
    pub fn is_told_by(&self, name: &[u8], value: &[u8]) -> bool {
        let id = self.secret().expose().as_bytes();
        let holds_id = || value.windows(id.len().max(1)).any(|part| part == id);
        matches!(name, b"ses" | b"sessionId") || (name == b"remoteurl" && holds_id())
    }

    /// The id with which AtomJump's page shall write: the one that its scripts have kept, else this.
    pub fn on_page(&self, cookies: &Cookies<'_>) -> String {
        let kept = php_params::decode(cookies.get("ses").unwrap_or_default());
        legal(&kept).map_or(self.secret(), |kept| cookies.next_of(kept).unwrap_or(kept)).expose().to_owned()
    }

    /// The value of `Set-Cookie`, if one is due.
    pub fn cookie(&self, unix_seconds: u64) -> Option<String> {
        let id = self.secret().expose();
        (self.set_cookie && !id.is_empty()).then(|| {
            let expires = super::dates::format(unix_seconds.saturating_add(COOKIE_SECONDS));
            format!("PHPSESSID={id}; expires={expires}; Max-Age={COOKIE_SECONDS}; path=/")
        })
    }

    /// The value of the `Set-Cookie` by which this browser's scripts may go on naming the session `before`.
    pub fn cookie_of_next(&self, before: &Self) -> String {
        let (before, id) = (before.secret().expose(), self.secret().expose());
        format!("{NEXT_COOKIE}={before}.{id}; Max-Age={COOKIE_SECONDS}; path=/; HttpOnly")
    }
}

/// The id, if it is one.
fn legal(id: &[u8]) -> Option<SessionSecret<'_>> {
    std::str::from_utf8(id).ok().filter(|id| is_session_id(id.as_bytes())).map(SessionSecret::new)
}

fn mint(env: &dyn Environment) -> String {
    let mut chance = [0u8; MINTED_LEN];
    env.fill_random(&mut chance);
    chance.into_iter().map(php_character).map(char::from).collect()
}

/// What a `Set-Cookie` says more. By HTTPS: never to send it in plain text; and those that name a session are sent from a chat inside another
/// site's page, too, apart for each such site, and are shown to no script. In plain text browsers do not tell a hub which site's page asks:
/// there they are sent from this site's pages only, and with links to it. The chat page does without them (`chat/state/api.js`).
pub fn attributes(set_cookie: &[u8], by_https: bool) -> &'static [u8] {
    let is_session = set_cookie.starts_with(b"PHPSESSID=");
    let is_next = set_cookie.starts_with(NEXT_COOKIE.as_bytes());
    match by_https {
        true if is_session => b"; Secure; HttpOnly; SameSite=None; Partitioned",
        true if is_next => b"; Secure; SameSite=None; Partitioned",
        true => b"; Secure",
        false if is_session || is_next => b"; SameSite=Lax",
        false => b"",
    }
}

/// The cookies of one request, raw. The first of several of one name counts.
#[derive(Clone, Default)]
pub struct Cookies<'a> {
    pairs: BTreeMap<&'a [u8], &'a [u8]>,
}

impl<'a> Cookies<'a> {
    /// Reads `Cookie` header values.
    pub fn parse(headers: impl Iterator<Item = &'a [u8]>) -> Self {
        let mut cookies = Self::default();
        let pairs = headers.flat_map(|header| header.split(|b| *b == b';')).map(<[u8]>::trim_ascii);
        for pair in pairs.take(COOKIES_MAX).filter(|pair| pair.len() <= COOKIE_BYTES_MAX) {
            let Some(at) = pair.iter().position(|b| *b == b'=') else { continue };
            cookies.pairs.entry(&pair[..at]).or_insert(&pair[at + 1..]);
        }
        cookies
    }

    /// The value as sent. Session ids need no decoding: a legal one has nothing encoded.
    pub fn get(&self, name: &str) -> Option<&'a [u8]> {
        self.pairs.get(name.as_bytes()).copied()
    }

    /// Those whose names begin so, each with its value as sent.
    pub fn beginning(&self, with: &str) -> impl Iterator<Item = (&'a [u8], &'a [u8])> {
        let pairs = self.pairs.iter().map(|(name, value)| (*name, *value));
        pairs.filter(move |(name, _)| name.starts_with(with.as_bytes()))
    }

    /// Under which id that session goes on in this browser.
    fn next_of(&self, id: SessionSecret<'_>) -> Option<SessionSecret<'a>> {
        self.gone_on().filter(|(before, _)| *before == id).map(|(_, next)| next)
    }

    /// By which id messages of this session are recognised when they are sent again: the one from before it went on under another.
    pub fn first_id_of(&self, session: &'a Session) -> SessionSecret<'a> {
        let secret = session.secret();
        self.gone_on().filter(|(_, next)| *next == secret).map_or(secret, |(before, _)| before)
    }

    /// Which id goes on as which.
    fn gone_on(&self) -> Option<(SessionSecret<'a>, SessionSecret<'a>)> {
        let (before, next) = std::str::from_utf8(self.get(NEXT_COOKIE)?).ok()?.split_once('.')?;
        Some((legal(before.as_bytes())?, legal(next.as_bytes())?))
    }

    /// A `Cookie` header with only what is needed of it; `None` if none of that was sent. `writes`: volunteers' machines are shown it.
    pub fn passed_on(&self, writes: bool) -> Option<Vec<u8>> {
        let mut out = Vec::new();
        for name in if writes { COOKIES_OF_WRITERS } else { COOKIES_OF_READERS } {
            let Some(value) = self.get(name) else { continue };
            if !out.is_empty() {
                out.extend_from_slice(b"; ");
            }
            out.extend_from_slice(name.as_bytes());
            out.push(b'=');
            out.extend_from_slice(value);
        }
        (!out.is_empty()).then_some(out)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Fixed;

    impl Environment for Fixed {
        fn fill_random(&self, bytes: &mut [u8]) {
            for (n, byte) in (0u8..).zip(bytes) {
                *byte = n.wrapping_mul(37);
            }
        }

        fn unix_seconds(&self) -> u64 {
            1_795_232_963
        }
    }

    fn choose(endpoint: Endpoint, query: &str, cookie: &str) -> Session {
        let params = Params::parse(query.as_bytes(), b"", Default::default()).unwrap();
        Session::choose(endpoint, &params, &Cookies::parse([cookie.as_bytes()].into_iter()), &Fixed)
    }

    #[test]
    fn ses_beats_session_id_beats_cookie() {
        let cookie = "a=b; PHPSESSID=cook";
        let session = choose(Endpoint::SearchChat, "ses=one&sessionId=two", cookie);
        assert_eq!((session.id.as_str(), session.set_cookie), ("one", true));
        let session = choose(Endpoint::SearchChat, "ses=&sessionId=two", cookie);
        assert_eq!((session.id.as_str(), session.set_cookie), ("two", false));
        let session = choose(Endpoint::Shout, "sessionId=two", cookie);
        assert_eq!((session.id.as_str(), session.set_cookie), ("cook", false));
        let session = choose(Endpoint::SearchChat, "sessionId=two", "");
        assert_eq!((session.id.as_str(), session.set_cookie), ("two", true));
    }

    #[test]
    fn what_would_not_fit_or_is_not_one_is_replaced_by_a_minted_one() {
        let too_long = format!("ses={}", "a".repeat(33));
        for query in ["", "ses=a%20b", "ses=%ff", "ses=a'--", too_long.as_str()] {
            let session = choose(Endpoint::ChatPage, query, "");
            assert_eq!(session.id.len(), 26, "{query}");
            assert!(session.id.bytes().all(|b| b.is_ascii_digit() || (b'a'..=b'v').contains(&b)));
            assert!(session.set_cookie && !session.given);
        }
        assert_eq!(choose(Endpoint::ChatPage, "", "PHPSESSID=no good").id.len(), 26);
        assert_eq!(choose(Endpoint::ChatPage, "", "PHPSESSID=Az9,-").id, "Az9,-");
    }

    #[test]
    fn the_cookie_is_atomjumps() {
        let session = Session { id: "e9kk7qp45o5r85vr5bkrfr6ran".into(), set_cookie: true, given: true };
        assert_eq!(
            session.cookie(Fixed.unix_seconds()).unwrap(),
            "PHPSESSID=e9kk7qp45o5r85vr5bkrfr6ran; expires=Tue, 20 Nov 2029 03:49:23 GMT; Max-Age=94608000; path=/"
        );
        assert_eq!(Session::none().cookie(0), None);
    }

    #[test]
    fn only_what_is_needed_of_the_cookies_goes_on() {
        let header = b"bank=secret; lang=es; PHPSESSID=x; ses=y;;=; email=a%40b; phone=5; lang=fr";
        let cookies = Cookies::parse([&header[..]].into_iter());
        assert_eq!(cookies.passed_on(false).unwrap(), b"lang=es; email=a%40b");
        assert_eq!(cookies.passed_on(true).unwrap(), b"lang=es");
    }

    #[test]
    fn the_first_of_several_cookies_of_one_name_counts_also_among_those_whose_names_begin_alike() {
        let headers = [&b"by-2=a; by-1=b; by-2=c"[..], b"by-1=d; other=e"];
        let cookies = Cookies::parse(headers.into_iter());
        assert_eq!(cookies.get("by-2"), Some(&b"a"[..]));
        let found = cookies.beginning("by-").map(|(name, value)| [name, value].concat());
        assert_eq!(found.collect::<Vec<_>>(), [b"by-1b", b"by-2a"]);
    }

    #[test]
    fn a_session_is_found_behind_all_other_cookies_of_its_host() {
        let others: String = (0..180).map(|n| format!("c{n}={}; ", "x".repeat(150))).collect();
        let session = choose(Endpoint::Shout, "", &format!("{others}PHPSESSID=ann"));
        assert_eq!((session.id.as_str(), session.set_cookie), ("ann", false));
        let flood = "a=1; ".repeat(COOKIES_MAX);
        assert_ne!(choose(Endpoint::Shout, "", &format!("{flood}PHPSESSID=ann")).id, "ann");
    }

    #[test]
    fn a_key_begins_as_the_id_and_is_nobodys_id() {
        let id = "e9kk7qp45o5r85vr5bkrfr6ran";
        let key = key_of(id);
        assert!(key.starts_with("e9k") && key.len() == 32 && is_session_id(key.as_bytes()), "{key}");
        assert_eq!(
            key, "e9kp72qlunk7s17g5mq65r574mrtt0f7",
            "what is in the log must be found again by later versions"
        );
        assert!(!key.contains(&id[3..]) && key_of(&key) != key && key_of("").is_empty());
        assert_ne!(key_of("a"), key_of("aa"));
    }

    #[test]
    fn scripts_that_name_a_session_from_before_a_log_in_are_understood_in_this_browser_only() {
        let before = Session { id: "evil".into(), set_cookie: false, given: true };
        let next = before.next(&Fixed);
        assert!(next.id.starts_with("evi") && next.id.len() == 26 && !next.id.contains("evil"));
        let cookie = next.cookie_of_next(&before);
        let cookie = cookie.split(';').next().unwrap();
        for (query, cookies) in [("ses=evil", ""), ("sessionId=evil", ""), ("", "PHPSESSID=evil; ")] {
            let here = choose(Endpoint::SearchChat, query, &format!("{cookies}{cookie}"));
            assert_eq!((here.id.as_str(), here.set_cookie), (next.id.as_str(), true), "{query}");
        }
        assert_eq!(choose(Endpoint::SearchChat, "ses=evil", "").id, "evil");
        assert_eq!(choose(Endpoint::SearchChat, "ses=other", cookie).id, "other");
        let cookies = Cookies::parse([cookie.as_bytes()].into_iter());
        assert_eq!(cookies.first_id_of(&next).expose(), "evil", "what was sent before is sent again after");
        assert_eq!(cookies.first_id_of(&before).expose(), "evil");
    }

    #[test]
    fn the_page_writes_with_the_id_that_its_scripts_have_kept() {
        let session = Session { id: "abc".into(), set_cookie: false, given: true };
        let on_page = |cookie: &str| session.on_page(&Cookies::parse([cookie.as_bytes()].into_iter()));
        assert_eq!(on_page("ses=kept").as_str(), "kept");
        assert_eq!((on_page("").as_str(), on_page("ses=%22%3E").as_str()), ("abc", "abc"));
    }

    proptest::proptest! {
        #[test]
        fn any_cookie_and_parameter_gives_a_legal_session(cookie: Vec<u8>, ses: Vec<u8>) {
            let encoded: String = ses.iter().map(|b| format!("%{b:02X}")).collect();
            let params = Params::parse(format!("ses={encoded}").as_bytes(), b"", Default::default()).unwrap();
            let cookies = Cookies::parse([cookie.as_slice()].into_iter());
            let session = Session::choose(Endpoint::Shout, &params, &cookies, &Fixed);
            proptest::prop_assert!(is_session_id(session.id.as_bytes()));
        }
    }
}
