//! The join string: hubs and a token in one line that a person can paste. Owns its form and what is said of one that has
//! another.

use std::str::FromStr;

use loop_net::{
    join_code::{JoinCode, restore, wrong_link},
    tls::GroupKey,
    typography::unquote,
};
use loop_peer::config::{HUBS_MAX, HubAddr, JoinToken, Mistyped, TOKEN_BYTES_MAX};

/// No join string is longer, bytes.
const BYTES_MAX: usize = 4096;
/// How much of what was typed is said again.
const SHOWN_CHARS_MAX: usize = 60;

/// Where to join and with what: `host:port,host:port/token`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Join {
    /// Hubs to dial, at least one.
    pub hubs: Vec<HubAddr>,
    /// What to show them.
    pub token: JoinToken,
}

/// What is wrong with a join string, in words for somebody who was given one.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotAJoin {
    /// Nothing at all.
    #[error("There is nothing. Paste the join string you were given.")]
    Empty,
    /// Far longer than any.
    #[error("This is much longer than a join string. It is a single line.")]
    TooLong,
    /// Something that no keyboard has.
    #[error(
        "There is a character in it that cannot be part of a join string. Copy it again, without the lines around it."
    )]
    Control,
    /// No slash.
    #[error(
        "The slash and the token after it are missing. A join string looks like this: hub.example:9080/token"
    )]
    NoToken,
    /// The token is longer than any.
    #[error("What stands after the slash is longer than a token can be.")]
    TokenTooLong,
    /// A join code with a mistake.
    #[error("Look once more: {0}.")]
    Mistyped(#[from] Mistyped),
    /// Nothing before the slash, or a comma too many.
    #[error(
        "A hub's address is missing before the slash. A join string looks like this: hub.example:9080/token"
    )]
    NoHub,
    /// More than a peer dials.
    #[error("It names more than {HUBS_MAX} hubs.")]
    TooManyHubs,
    /// A web address that is no invitation. This is its scheme, or what is wrong with it.
    #[error("{}", of_web_address(.0))]
    WebAddress(&'static str),
    /// An address that is none.
    #[error("`{0}` is not a hub's address, which is a name and a number: hub.example:9080")]
    NotAHub(String),
}

fn of_web_address(detail: &str) -> String {
    if detail.ends_with("://") {
        format!(
            "This is a web address without a join code. A join string begins with the hub's name, without {detail}"
        )
    } else {
        format!("Look once more: {detail}.")
    }
}

impl FromStr for Join {
    type Err = NotAJoin;

    fn from_str(text: &str) -> Result<Self, NotAJoin> {
        let text = unquoted(text.trim());
        if text.is_empty() {
            return Err(NotAJoin::Empty);
        }
        if text.len() > BYTES_MAX {
            return Err(NotAJoin::TooLong);
        }
        if let Some(why) = wrong_link(text) {
            return Err(NotAJoin::WebAddress(why));
        }
        let text = restore(text)?;
        if text.chars().any(char::is_control) {
            return Err(NotAJoin::Control);
        }
        if let Some(scheme) = ["https://", "http://"].into_iter().find(|scheme| text.starts_with(scheme)) {
            return Err(NotAJoin::WebAddress(scheme));
        }
        // No address has a slash; a token may.
        let (hubs, token) = text.split_once('/').ok_or(NotAJoin::NoToken)?;
        let token = token.trim();
        if token.is_empty() {
            return Err(NotAJoin::NoToken);
        }
        if token.len() > TOKEN_BYTES_MAX {
            return Err(NotAJoin::TokenTooLong);
        }
        let hubs = hubs.split(',').map(|hub| parse_hub(hub.trim())).collect::<Result<Vec<_>, _>>()?;
        if hubs.len() > HUBS_MAX {
            return Err(NotAJoin::TooManyHubs);
        }
        Ok(Self { hubs, token: JoinToken::new(token) })
    }
}

impl Join {
    /// The key by which the hubs are known, if the token has one.
    pub(crate) fn key(&self) -> Option<GroupKey> {
        let token = self.token.expose();
        JoinCode::read(token).ok()?.map(|code| code.key()).or_else(|| GroupKey::split(token).ok()?.1)
    }
}

/// The addresses in a text that has nothing else. A word or a join code alone is a valid host name, and is not meant as one.
pub(crate) fn addresses(text: &str) -> Option<Vec<HubAddr>> {
    let address = |hub: &str| HubAddr::typed(hub.trim()).filter(|_| hub.contains(['.', ':']));
    let hubs = text.split(',').map(address).collect();
    if JoinCode::read(text) == Ok(None) { hubs } else { None }
}

/// Mail programs and configuration files put quotes around it.
pub(crate) fn unquoted(text: &str) -> &str {
    unquote(text).map_or(text, str::trim)
}

fn parse_hub(text: &str) -> Result<HubAddr, NotAJoin> {
    if text.is_empty() {
        return Err(NotAJoin::NoHub);
    }
    HubAddr::typed(text).ok_or_else(|| NotAJoin::NotAHub(text.chars().take(SHOWN_CHARS_MAX).collect()))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn parsed(text: &str) -> Result<(Vec<String>, String), NotAJoin> {
        let join: Join = text.parse()?;
        Ok((join.hubs.iter().map(ToString::to_string).collect(), join.token.expose().to_owned()))
    }

    fn fine(hubs: &[&str], token: &str) -> Result<(Vec<String>, String), NotAJoin> {
        Ok((hubs.iter().map(|hub| (*hub).to_owned()).collect(), token.to_owned()))
    }

    #[test]
    fn a_join_string_is_hubs_and_a_token() {
        assert_eq!(parsed("hub.example:9080/abc"), fine(&["hub.example:9080"], "abc"));
        assert_eq!(parsed("a:1,10.0.0.2:2,[::1]:3/abc"), fine(&["a:1", "10.0.0.2:2", "[::1]:3"], "abc"));
        assert_eq!(parsed("a:1/to/ken=,x y"), fine(&["a:1"], "to/ken=,x y"));
        assert_eq!(parsed("hub.example/abc"), fine(&["hub.example:9080"], "abc"), "that is the usual port");
    }

    #[test]
    fn what_comes_along_when_it_is_copied_is_left_off() {
        for text in ["  a:1/abc\r\n", "\"a:1/abc\"", "' a:1/abc '", "`a:1/abc`", "a:1 / abc", " a:1/abc\t"] {
            assert_eq!(parsed(text), fine(&["a:1"], "abc"), "{text:?}");
        }
        assert_eq!(parsed("a:1, b:2/abc"), fine(&["a:1", "b:2"], "abc"));
    }

    #[test]
    fn what_is_none_is_told_what_it_lacks() {
        let long = format!("a:1/{}", "x".repeat(TOKEN_BYTES_MAX + 1));
        let many = format!("{}a:1/t", "a:1,".repeat(HUBS_MAX));
        for (text, wrong) in [
            ("", NotAJoin::Empty),
            (" \t", NotAJoin::Empty),
            ("\"\"", NotAJoin::Empty),
            (&"x".repeat(BYTES_MAX + 1), NotAJoin::TooLong),
            ("a:1/t\u{1b}[2J", NotAJoin::Control),
            ("a:1/one\ntwo", NotAJoin::Control),
            ("a:1", NotAJoin::NoToken),
            ("a:1/", NotAJoin::NoToken),
            ("a:1/  ", NotAJoin::NoToken),
            ("/t", NotAJoin::NoHub),
            ("a:1,/t", NotAJoin::NoHub),
            ("https://hub.example:1/t", NotAJoin::WebAddress("https://")),
            ("a:0/t", NotAJoin::NotAHub("a:0".into())),
            ("a b:1/t", NotAJoin::NotAHub("a b:1".into())),
            (&long, NotAJoin::TokenTooLong),
            ("a:1/00000-00000-00000-00000-00000-00000", NotAJoin::Mistyped(Mistyped::Groups(6))),
            (&many, NotAJoin::TooManyHubs),
        ] {
            assert_eq!(parsed(text), Err(wrong), "{text:?}");
        }
    }

    #[test]
    fn an_address_alone_is_told_from_a_word_and_from_a_code() {
        let read =
            |text: &str| addresses(text).map(|hubs| hubs.iter().map(ToString::to_string).collect::<Vec<_>>());
        assert_eq!(read("a.example, b:1"), Some(vec!["a.example:9080".to_owned(), "b:1".to_owned()]));
        let code = JoinCode::new([7; 9], GroupKey::of(b"a public key"));
        for text in ["delete", "a.example/t", "a.example,", &format!("{code}."), &format!("a.example-{code}")]
        {
            assert_eq!(read(text), None, "{text}");
        }
    }

    #[test]
    fn a_link_without_its_code_is_called_cut_off() {
        assert!(parsed("https://a.example/join").unwrap_err().to_string().contains("cut off"));
    }

    #[test]
    fn a_token_does_not_print() {
        let join: Join = "a:1/hush".parse().unwrap();
        assert!(!format!("{join:?}").contains("hush"));
    }

    proptest! {
        #[test]
        fn whatever_is_typed_has_an_answer(text in any::<String>()) {
            if let Ok(join) = text.parse::<Join>() {
                prop_assert!(!join.hubs.is_empty() && !join.token.expose().is_empty());
            }
        }

        #[test]
        fn what_is_put_together_comes_apart_again(
            hosts in proptest::collection::vec("[a-z][a-z0-9.-]{0,20}", 1..5),
            port in 1u16..,
            token in "[!-~]([ -~]{0,40}[!-~])?",
        ) {
            let hubs: Vec<String> = hosts.iter().map(|host| format!("{host}:{port}")).collect();
            prop_assert_eq!(parsed(&format!("{}/{token}", hubs.join(","))), Ok((hubs, token)));
        }
    }
}
