//! The pages to which links out of mails lead. Each says what its link is for, and that is done when somebody presses the button:
//! programs that look at mails follow links as well, and press none. Those that end subscriptions for their users send the form.
//!
//! A link is all that it takes: no session, and no cookie. What one allows is known behind the gateway.

use std::net::IpAddr;

use http::{HeaderValue, Method, StatusCode, header::ACCEPT_LANGUAGE, request::Parts};
use loop_atomjump::{Words, escape::attr};
use loop_proto::{
    php_params::{Limits, Params},
    v1::Endpoint,
};

use super::{
    answer::{self, Answer},
    route::Route,
    shim::{self, Refusal},
};
use crate::gateway::{FollowedLink, LinkKind, LinkOutcome};

/// What a page is called whose link leads nowhere.
const NAME: &str = "loop-server-p2p";

/// A form, a style sheet, and nobody else's frame.
const POLICY: HeaderValue = HeaderValue::from_static(
    "default-src 'none'; style-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'",
);

/// Whether a request follows such a link.
pub fn is_one(route: Route, parts: &Parts) -> bool {
    match route {
        Route::Link | Route::Unsubscribe => true,
        // Without that, somebody asks for a mail.
        Route::Peer(Endpoint::ClearPass | Endpoint::ClearPassPhone) => {
            shim::query(parts).is_ok_and(|query| query.non_empty("action").is_some())
        }
        _ => false,
    }
}

/// The link, and what was typed on its page.
pub fn followed(parts: &Parts, form: &[u8], from: IpAddr) -> Result<FollowedLink, Refusal> {
    let query = shim::query(parts)?;
    let form = Params::parse(b"", form, Limits::default())?;
    let token = query.text("action").or_else(|| query.text("d")).unwrap_or_default();
    let is_pressed = parts.method == Method::POST;
    let pressed = is_pressed.then(|| form.text("password").unwrap_or_default());
    Ok(FollowedLink { token, pressed, from })
}

/// The page. No text of ours has a character that a page would take for something else.
/// `back` gives the address of a conversation to go on with, once all is done.
pub fn page(parts: &Parts, outcome: LinkOutcome, back: impl FnOnce() -> Option<String>) -> Answer {
    let words = language(parts);
    let texts = |kind| names(kind).map(|name| words.say(name));
    let (status, title, text, form) = match outcome {
        LinkOutcome::Void => (StatusCode::NOT_FOUND, NAME, words.say("link-void"), String::new()),
        LinkOutcome::Asks(kind) => {
            let [title, asks, button, _] = texts(kind);
            (StatusCode::OK, title, asks, form(kind, button, words))
        }
        LinkOutcome::BadPassword => {
            let [title, _, button, _] = texts(LinkKind::Password);
            let form = form(LinkKind::Password, button, words);
            (StatusCode::OK, title, words.say("link-password-short"), form)
        }
        LinkOutcome::WrongPassword => {
            let [title, _, button, _] = texts(LinkKind::Address);
            let form = form(LinkKind::Address, button, words);
            (StatusCode::FORBIDDEN, title, words.say("link-address-wrong"), form)
        }
        LinkOutcome::Done(kind) => {
            let [title, _, _, done] = texts(kind);
            let link =
                |url: String| format!("<p><a href=\"{}\">{}</a></p>", attr(&url), words.say("link-back"));
            (StatusCode::OK, title, done, back().map(link).unwrap_or_default())
        }
    };
    let page = include_str!("../../web/mail-link.html")
        .replace("{{lang}}", words.say("code"))
        .replace("{{title}}", title)
        .replace("{{text}}", text)
        .replace("{{form}}", &form);
    // The address is the link.
    answer::private_page(status, page, POLICY)
}

/// Of a kind of links: the title, what is asked, the button, and what is said when it is done.
const fn names(kind: LinkKind) -> [&'static str; 4] {
    match kind {
        LinkKind::Password => {
            ["link-password", "link-password-text", "link-password-button", "link-password-done"]
        }
        LinkKind::Address => {
            ["link-address", "link-address-text", "link-address-button", "link-address-done"]
        }
        LinkKind::Contact => {
            ["link-address", "link-contact-text", "link-contact-button", "link-address-done"]
        }
        LinkKind::Unsubscribe => {
            ["link-unsubscribe", "link-unsubscribe-text", "link-unsubscribe-button", "link-unsubscribe-done"]
        }
    }
}

/// Goes to the page's own address.
fn form(kind: LinkKind, button: &str, words: &Words) -> String {
    let field = |autocomplete: &str| {
        format!(
            "<label for=\"password\">{}</label>\n<input id=\"password\" name=\"password\" type=\"password\" \
             autocomplete=\"{autocomplete}\" required>\n",
            words.say("password"),
        )
    };
    let password = match kind {
        LinkKind::Password => field("new-password"),
        LinkKind::Address => field("current-password"),
        LinkKind::Unsubscribe | LinkKind::Contact => String::new(),
    };
    format!("<form method=\"post\">\n{password}<button>{button}</button>\n</form>")
}

pub(crate) fn language(parts: &Parts) -> &'static Words {
    let named = shim::query(parts).ok().and_then(|query| query.text("lang"));
    let cookies = shim::cookies(&parts.headers);
    let kept = cookies.get("lang").and_then(|value| std::str::from_utf8(value).ok());
    let accepted = parts.headers.get(ACCEPT_LANGUAGE).and_then(|value| value.to_str().ok());
    Words::chosen(named.as_deref(), kept, accepted)
}

#[cfg(test)]
mod tests {
    use http::Request;
    use http_body_util::BodyExt;

    use super::*;

    fn parts(method: &str, url: &str) -> Parts {
        let request = Request::builder().method(method).uri(url).header("accept-language", "de-CH,en;q=0.5");
        request.body(()).unwrap().into_parts().0
    }

    #[test]
    fn a_link_is_followed_by_whoever_looks_and_acts_for_whoever_presses() {
        let looks = parts("GET", "/clear-pass.php?action=0123");
        assert!(is_one(Route::Peer(Endpoint::ClearPass), &looks));
        assert!(!is_one(Route::Peer(Endpoint::ClearPass), &parts("GET", "/clear-pass.php?email=a%40x.org")));
        let link = followed(&looks, b"password=of-a-form", IpAddr::from([0; 4])).unwrap();
        assert_eq!((link.token.as_str(), link.pressed), ("0123", None));
        let pressed = |url, form| followed(&parts("POST", url), form, IpAddr::from([0; 4])).unwrap().pressed;
        assert_eq!(pressed("/clear-pass.php?action=0123", b"password=a+b%21").as_deref(), Some("a b!"));
        assert_eq!(pressed("/unsubscribe.php?d=01", b"List-Unsubscribe=One-Click").as_deref(), Some(""));
    }

    #[tokio::test]
    async fn its_page_speaks_the_readers_language_and_has_a_button_until_it_is_done() {
        let shown = async |outcome| {
            let answer = page(&parts("GET", "/link.php?d=01"), outcome, || None);
            let status = answer.status().as_u16();
            let body = answer.into_body().collect().await.unwrap().to_bytes();
            (status, String::from_utf8(body.to_vec()).unwrap())
        };
        let (status, asks) = shown(LinkOutcome::Asks(LinkKind::Password)).await;
        assert!(status == 200 && asks.contains("<html lang=\"de\">") && asks.contains("type=\"password\""));
        let (_, done) = shown(LinkOutcome::Done(LinkKind::Unsubscribe)).await;
        let (status, void) = shown(LinkOutcome::Void).await;
        assert_eq!(status, 404);
        for page in [asks, done.clone(), void.clone()] {
            assert!(!page.contains("{{") && !page.contains("link-"), "{page}");
        }
        assert!(!done.contains("<form") && !void.contains("<form"));
    }
}
