//! Where a request comes from: the browser's address, and the site whose page has made the browser send it.

use http::{
    HeaderMap, HeaderValue,
    header::{ORIGIN, REFERER, USER_AGENT},
};
pub use loop_net::forwarded::address;
use loop_net::forwarded::authority;

/// Whether a page of this server, whose address is `base_url`, has made the browser send this. Browsers say so by `Sec-Fetch-Site`,
/// but not to a host without TLS; there the page itself must be named.
pub fn is_own_page(headers: &HeaderMap, base_url: &str) -> bool {
    if let Some(site) = headers.get("sec-fetch-site") {
        return matches!(site.as_bytes(), b"same-origin" | b"same-site");
    }
    headers.get(ORIGIN).or_else(|| headers.get(REFERER)).is_some_and(|page| is_own(page, base_url))
}

/// The origin of the page that has made a browser send this, or `null` if it hides it; `None` for this server's pages, and for programs.
pub fn foreign_origin(headers: &HeaderMap, base_url: &str) -> Option<String> {
    let (site, page) = (headers.get("sec-fetch-site"), headers.get(ORIGIN).or_else(|| headers.get(REFERER)));
    if site.map_or_else(|| page.is_some_and(|page| is_own(page, base_url)), |site| site == "same-origin") {
        return None;
    }
    let named = page
        .and_then(|page| page.to_str().ok())
        .and_then(|url| Some(format!("{}://{}", url.split_once("://")?.0, authority(url)?)));
    // Without TLS, only its User-Agent tells a browser that sends no referrer from a program.
    let is_browser = site.or(page).is_some()
        || headers.get(USER_AGENT).is_some_and(|agent| agent.as_bytes().starts_with(b"Mozilla/"));
    named.or_else(|| is_browser.then(|| "null".to_owned()))
}

/// Whether this page, named by a header, is one of this server.
pub fn is_own(page: &HeaderValue, base_url: &str) -> bool {
    let page = page.to_str().ok().and_then(authority);
    page.zip(authority(base_url)).is_some_and(|(page, own)| page.eq_ignore_ascii_case(own))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_is_ours_if_the_browser_says_so_or_names_it() {
        let is_ours = |name: &'static str, value: &str| {
            let headers = HeaderMap::from_iter([(name.parse().unwrap(), value.parse().unwrap())]);
            is_own_page(&headers, "http://Chat.example:8080/api")
        };
        for (name, value) in [
            ("sec-fetch-site", "same-origin"),
            ("origin", "http://chat.example:8080"),
            ("referer", "http://chat.example:8080/search-secure.php?uniqueFeedbackId=a://b"),
        ] {
            assert!(is_ours(name, value), "{name}: {value}");
        }
        for (name, value) in [
            ("sec-fetch-site", "cross-site"),
            // A link in a mail, or one that somebody was talked into typing.
            ("sec-fetch-site", "none"),
            ("origin", "null"),
            ("origin", "http://chat.example"),
            ("referer", "http://evil.example/?http://chat.example:8080/"),
            ("referer", "http://chat.example:8080@evil.example/"),
            ("x-nothing", "says who it is"),
        ] {
            assert!(!is_ours(name, value), "{name}: {value}");
        }
    }
}
