//! Finds invitation links in a text that has no escapes any more. Never knows the code's digits. Pure.

/// The path of the page to which an invitation link leads.
pub const PAGE: &str = "/join";
/// The path of the page to which a device's invitation link leads.
pub(super) const DEVICE_PAGE: &str = "/devices";

/// An invitation link, without its query, which only trackers use.
pub(super) struct Link<'a> {
    /// The URL up to the page's own path.
    pub server: String,
    /// What follows the `#`, possibly with more words after it.
    pub fragment: &'a str,
}

/// Returns whether a mail program may have added this character where it wrapped a line.
pub(super) fn is_wrapping(c: char) -> bool {
    c.is_whitespace() || c == '>'
}

/// Returns all links to `page`. A mail often has a link twice, and the visible one may be shortened.
pub(super) fn links<'a>(text: &'a str, page: &str) -> Vec<Link<'a>> {
    let parts: Vec<&str> = text.split('#').collect();
    let link = |pair: &[&'a str]| {
        let fragment = pair[1].split(['?', '&', '"', '<']).next().unwrap_or_default();
        Some(Link { server: server(pair[0], page)?, fragment })
    };
    parts.windows(2).filter_map(link).collect()
}

/// Returns the server of the link to `page` with which the text ends.
fn server(text: &str, page: &str) -> Option<String> {
    let joined = text.replace(is_wrapping, "");
    let lower = joined.to_ascii_lowercase();
    let is_last_in_path = |at: &usize| {
        let rest = lower[at + page.len()..].trim_start_matches('/');
        rest.is_empty() || rest.starts_with(['?', '&'])
    };
    let end = lower.rmatch_indices(page).map(|(at, _)| at).find(is_last_in_path)?;

    // An earlier scheme belongs to a scanner or a redirection, which must never be sent the code.
    let schemes = ["http://", "https://"].into_iter();
    if let Some((at, scheme)) = schemes.filter_map(|scheme| Some((lower[..end].rfind(scheme)?, scheme))).max()
    {
        // A space within a line ends a URL. The scheme then belongs to another link in the same sentence.
        let lines: String = text.split(['\n', '>']).map(str::trim).collect();
        if lines.contains(&joined[at..end]) {
            return Some(format!("{scheme}{}", &joined[at + scheme.len()..end]));
        }
    }

    // Without a scheme, a word could be a part of the host's name. So spaces stay, and make the address invalid.
    let server = &text[..text.to_ascii_lowercase().rfind(page).unwrap_or(0)];
    let server = server.rsplit(": ").next().unwrap_or_default();
    Some(server.trim_start_matches(|c: char| !c.is_alphanumeric() && c != '[').to_owned())
}
