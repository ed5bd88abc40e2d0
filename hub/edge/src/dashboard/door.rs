//! The way to the dashboard for browsers, which cannot show the admin token with each request: who has shown it once has a cookie.
//!
//! Each hub knows the cookies of all others, because they have the same token. So one log-in is enough for all that a browser reaches
//! by one host's name: behind a balancer, through a tunnel, or at several ports of a machine. A cookie names its [`Login`], which a
//! logout or a rotation can end before its time.
//!
//! No script can delete that cookie. So that a logout needs no hub, the page sets a second cookie, the *logout mark*. The next hub that
//! sees the mark ends the logins that come with it. Only a new login removes the mark.

use http::HeaderMap;
use loop_net::{passes::Passes, secret::Secret};

use crate::{gateway::setup::Login, shim};

/// A working day. Whoever comes back tomorrow shows the token again.
const PASS_S: u64 = 12 * 3600;
/// How the names of these cookies begin. The address follows: browsers show a cookie to every port of a machine, and there may be hubs of
/// another group, whose cookie must not take this one's place.
const NAME: &str = "operator-";
const NOTE_BYTES: usize = size_of::<u128>();
/// So many characters tell the logout marks of different clusters apart.
const MARK_CHARACTERS: usize = 12;

/// Lets browsers in.
pub struct Door(Passes);

impl Door {
    /// For those that have shown `token`.
    pub fn new(token: Secret) -> Self {
        Self(Passes::of(token))
    }

    /// What a browser is told to keep that has shown the token `now`, in Unix seconds, and has reached us as `authority`.
    pub fn cookie(&self, login: Login, authority: &str, now: u64, is_secure: bool) -> String {
        let address: String = authority.chars().filter(char::is_ascii_alphanumeric).collect();
        let note = (u128::from(login.round) << u64::BITS | u128::from(login.id)).to_be_bytes();
        let pass = self.0.make_with(now.saturating_add(PASS_S), note);
        set_cookie(&format!("{NAME}{address}"), pass.expose(), PASS_S, is_secure)
    }

    /// Returns the logins that a browser's cookies name, each with the time at which it expires.
    pub fn logins(&self, headers: &HeaderMap, now: u64) -> Vec<(Login, u64)> {
        let login = |note: u128| Login { round: (note >> u64::BITS) as u32, id: note as u64 };
        let cookies = shim::cookies(headers);
        let passes = cookies.beginning(NAME).filter_map(|(_, pass)| self.0.read(pass, now));
        passes.map(|(until_s, note)| (login(u128::from_be_bytes(note)), until_s)).collect()
    }

    /// Returns the name of the logout mark, which all hubs with this token share.
    pub fn logout_mark(&self) -> String {
        // A pass ends with a code that follows from the token, and does not reveal it.
        let expired = self.0.make(0);
        let code: String = expired.expose().chars().rev().take(MARK_CHARACTERS).collect();
        format!("logged-out-{code}")
    }

    /// Returns whether a browser shows the logout mark.
    pub fn is_marked(&self, headers: &HeaderMap) -> bool {
        shim::cookies(headers).beginning(&self.logout_mark()).next().is_some()
    }

    /// Returns the cookies that remove a browser's logout mark, together with the logins that it has ended.
    pub fn unmark(&self, headers: &HeaderMap, now: u64, is_secure: bool) -> Vec<String> {
        if !self.is_marked(headers) {
            return Vec::new();
        }
        let mut cookies = self.forget(headers, now, is_secure);
        cookies.push(set_cookie(&self.logout_mark(), "", 0, is_secure));
        cookies
    }

    /// What a browser is told so that no hub knows it any more.
    pub fn forget(&self, headers: &HeaderMap, now: u64, is_secure: bool) -> Vec<String> {
        let cookies = shim::cookies(headers);
        let ours = cookies.beginning(NAME).filter(|(_, pass)| self.0.read::<NOTE_BYTES>(pass, now).is_some());
        ours.map(|(name, _)| set_cookie(&String::from_utf8_lossy(name), "", 0, is_secure)).collect()
    }
}

/// Without a `Path`, the cookie goes only to the folder of the log-in page, and not to a website behind the same proxy.
///
/// With `SameSite=Lax`, a link on another site opens the dashboard. Orders are POST requests, for which other sites get no cookie.
fn set_cookie(name: &str, value: &str, seconds: u64, is_secure: bool) -> String {
    let secure = if is_secure { "; Secure" } else { "" };
    format!("{name}={value}; Max-Age={seconds}; HttpOnly; SameSite=Lax{secure}")
}

#[cfg(test)]
mod tests {
    use http::{HeaderValue, header::COOKIE};

    use super::*;

    const NOW: u64 = 1_795_000_000;
    const LOGIN: Login = Login { round: 3, id: u64::MAX - 1 };

    impl Door {
        fn knows(&self, headers: &HeaderMap, now: u64) -> bool {
            self.logins(headers, now) == [(LOGIN, NOW + PASS_S)]
        }
    }

    fn door(token: &str) -> Door {
        Door::new(token.to_owned().into())
    }

    /// What a browser shows that was told to keep these.
    fn showing(cookies: &[&str]) -> HeaderMap {
        let pairs: Vec<&str> = cookies.iter().filter_map(|cookie| cookie.split(';').next()).collect();
        HeaderMap::from_iter([(COOKIE, HeaderValue::from_str(&pairs.join("; ")).unwrap())])
    }

    #[test]
    fn a_browser_that_has_shown_the_token_to_one_hub_is_known_to_all_for_a_working_day() {
        let (here, there, of_others) = (door("token"), door("token"), door("another token"));
        let cookie = here.cookie(LOGIN, "127.0.0.1:9180", NOW, false);
        assert!(cookie.ends_with("HttpOnly; SameSite=Lax"), "{cookie}");
        assert!(here.cookie(LOGIN, "hub.example", NOW, true).ends_with("; Secure"));
        let browser = showing(&["lang=de", &cookie]);
        assert!(here.knows(&browser, NOW) && there.knows(&browser, NOW + PASS_S - 1));
        assert!(!there.knows(&browser, NOW + PASS_S) && !of_others.knows(&browser, NOW));
        assert!(!here.knows(&showing(&["operator-1270019180="]), NOW), "anybody can make up a cookie");
    }

    #[test]
    fn a_logout_mark_holds_for_all_hubs_of_a_group_and_for_no_others() {
        let browser = showing(&[&format!("{}=1", door("token").logout_mark())]);
        assert!(door("token").is_marked(&browser));
        assert!(!door("another token").is_marked(&browser));
        assert!(door("another token").unmark(&browser, NOW, false).is_empty());
    }

    #[test]
    fn whoever_logs_out_is_known_to_no_hub_of_the_group_and_still_to_those_of_another() {
        let (ours, others) = (door("token"), door("another token"));
        let at = |port: u16| format!("127.0.0.1:{port}");
        let kept = [(&ours, 9180), (&others, 9280), (&ours, 9181)];
        let kept = kept.map(|(door, port)| door.cookie(LOGIN, &at(port), NOW, false));
        let forgotten = ours.forget(&showing(&kept.each_ref().map(String::as_str)), NOW, false);
        let end = "=; Max-Age=0; HttpOnly; SameSite=Lax";
        assert_eq!(forgotten, [9180, 9181].map(|port| format!("operator-127001{port}{end}")));
    }
}
