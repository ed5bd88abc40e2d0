//! `search-secure.php`: the page inside AtomJump's pop-up.
//!
//! Owns our page's markup, which is our own; scripts find in it the variables, ids and field names AtomJump's page has. Its texts are
//! those of the reader's language. Every value from outside is escaped for the place it stands in. Changes nothing: neither forum nor
//! session. No script stands in it: hubs send it with a policy under which none would run. What scripts find as global variables is
//! data that `hub/web/chat/state/page.js` reads.

use super::Answer;
use crate::{
    call::Call,
    dates,
    escape::{attr, script_json},
    language::Words,
    request::Request,
    session::Session,
    view::ReadView,
};

const PAGE: &str = include_str!("chat_page.html");
const FORM: &str = include_str!("chat_form.html");

/// What asks for the forum's password, where it is missing. The page goes on by itself when it is right.
const LOCK: &str = include_str!("chat_lock.html");

/// What the names of texts begin with that the page's script never shows.
const OTHER_PAGES: [&str; 4] = ["admin-", "aj-", "link-", "mail-"];

/// After it stands the session id. No value from outside can look like it: their quotes are escaped.
const SESSION_FIELD: &str = r#"name="ses" id="ses" value=""#;

/// Renders the page for whoever holds `session`.
pub fn answer(call: &Call, session: Session<'_>, view: &impl ReadView) -> Answer {
    let request = &call.request;
    let forum_name = request.params.text("uniqueFeedbackId").or_else(|| request.params.text("passcode"));
    let forum_name = forum_name.unwrap_or_default();
    let forum = view.forum();
    let granted = forum.is_none_or(|forum| session.may_read(forum));
    let has_owners = call.has_owner || view.has_subscribers();
    let title = forum.map(|forum| forum.title.as_str()).unwrap_or_default();
    let owner_since = forum.map_or(request.now_s, |forum| forum.owner_since_s);
    let server = server_url(request);
    let passcode = attr(&forum_name);
    let your_name = attr(&request.cookie("your_name").unwrap_or_default());
    let words = request.page_words();

    let form = fill(
        FORM,
        words,
        &[
            ("your_name", &your_name),
            ("passcode", &passcode),
            ("client_url", &attr(&request.params.text("clientremoteurl").unwrap_or_default())),
            ("general", &attr(&request.params.text("general").unwrap_or_default())),
            ("owner_since", &dates::sql(owner_since)),
            ("email", &attr(&request.cookie("email").unwrap_or_default())),
        ],
    );
    let feedback = format!(
        r#"{{"uniqueFeedbackId": {}, "myMachineUser": {}, "server": {}, "domain": {}}}"#,
        script_json(&forum_name),
        script_json(&request.params.text("myMachineUser").unwrap_or_default()),
        script_json(&server),
        script_json(host_of(&server)),
    );
    let lock = if granted { String::new() } else { fill(LOCK, words, &[("passcode", &passcode)]) };
    let theme =
        ["light", "dark"].into_iter().find(|theme| request.params.get("theme") == Some(theme.as_bytes()));
    let theme = theme.unwrap_or("auto");
    let page = fill(
        PAGE,
        words,
        &[
            ("aj_feedback", &feedback),
            ("granted", if granted { "true" } else { "false" }),
            ("has_owners", if has_owners { "true" } else { "false" }),
            ("is_assisted", if call.is_assisted { "true" } else { "false" }),
            ("has_payment_page", if request.has_payment_page { "true" } else { "false" }),
            ("body_class", if granted { "" } else { r#" class="locked""# }),
            ("lock", &lock),
            ("composer", &form),
            ("passcode", &passcode),
            ("title", &script_json(title)),
            ("theme", theme),
            ("texts", &words.json(|name| !OTHER_PAGES.iter().any(|prefix| name.starts_with(prefix)))),
        ],
    );
    let session_at = page.find(SESSION_FIELD).map(|at| at + SESSION_FIELD.len());
    Answer { session_at, ..Answer::html(page) }
}

/// Replaces each `{{name}}` by a value and each `{{=name}}` by a text, once, left to right, so that a value can never be taken for a
/// placeholder.
fn fill(template: &'static str, words: &Words, values: &[(&str, &str)]) -> String {
    let mut out = String::with_capacity(template.len() + 1024);
    let mut rest = template;
    while let Some(open) = rest.find("{{") {
        out.push_str(&rest[..open]);
        let after = &rest[open + 2..];
        let close = after.find("}}").expect("the page's own template closes every placeholder");
        let name = &after[..close];
        match name.strip_prefix('=') {
            Some(text) => out.push_str(words.say(text)),
            None => {
                let value = values.iter().find(|(key, _)| *key == name);
                out.push_str(value.expect("every placeholder of the page's own template has a value").1);
            }
        }
        rest = &after[close + 2..];
    }
    out.push_str(rest);
    out
}

/// The API's address for scripts: what the embedding page asked for, if that is this very host and port, else where we
/// are. Another host's scripts would run here with this page's rights, and the page's policy lets none of them in.
fn server_url(request: &Request) -> String {
    let asked = request.params.text("server").unwrap_or_default();
    let asked = asked.trim_end_matches('/');
    let is_http = asked.starts_with("http://") || asked.starts_with("https://");
    let is_here = is_http && authority_of(asked) == authority_of(&request.base_url) && asked.len() <= 2048;
    if is_here { asked.to_owned() } else { request.base_url.clone() }
}

/// Host and port, as they stand there.
fn authority_of(url: &str) -> &str {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    rest.split('/').next().unwrap_or_default()
}

/// Host without scheme, port and path.
fn host_of(url: &str) -> &str {
    let authority = authority_of(url);
    match authority.rsplit_once(':') {
        Some((host, port)) if port.bytes().all(|b| b.is_ascii_digit()) => host,
        _ => authority,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::Language;

    #[test]
    fn a_value_that_looks_like_a_placeholder_stays_a_value() {
        let words = Language::English.words();
        assert_eq!(fill("<{{a}}|{{b}}|{{=send}}>", words, &[("a", "{{b}}"), ("b", "2")]), "<{{b}}|2|Send>");
    }

    #[test]
    fn every_text_of_the_page_is_in_the_catalogues() {
        let names = [PAGE, FORM, LOCK].into_iter().flat_map(|page| page.split("{{=").skip(1));
        for name in names.map(|rest| rest.split("}}").next().unwrap()) {
            assert_ne!(Language::German.words().say(name), name, "{name}");
        }
    }

    #[test]
    fn hosts_are_shown_without_port() {
        assert_eq!(host_of("http://127.0.0.1:18080"), "127.0.0.1");
        assert_eq!(host_of("https://atomjump.com/api"), "atomjump.com");
        assert_eq!(host_of(""), "");
        for other in ["http://h@evil", "http://h:80@evil", "http://h\\@evil", "http://h?evil"] {
            assert_ne!(host_of(other), "h");
        }
    }
}
