//! The origins that a site allows: as owners type them, and whether a page has one of them.

pub use loop_proto::sites::allows_origin as allows;
use url::Url;

/// Stands for `*` while an address is parsed.
const WILDCARD: &str = "wildcard-";
const PAGE_BYTES_MAX: usize = 500;
/// The fragment by which a client says that an address is a page's canonical one, whose query is no secret.
const CANONICAL: &str = "canonical";

/// The origin as browsers write it. Takes any address of a page there, also without its scheme.
pub fn normalize(typed: &str) -> Option<String> {
    let typed = typed.trim();
    // A mistyped scheme, as in `https:/example.org` or `https//example.org`, would otherwise pass for the host.
    let (first_part, after) = typed.split_once('/').unwrap_or_default();
    if first_part.ends_with(':') != after.starts_with('/') && !first_part.contains('.') {
        return None;
    }
    let is_local = ["localhost", "127."].iter().any(|host| typed.starts_with(host));
    let (scheme, rest) = typed.split_once("://").unwrap_or((if is_local { "http" } else { "https" }, typed));
    let rest = rest.strip_prefix("*.").map_or(rest.to_owned(), |domain| format!("{WILDCARD}.{domain}"));
    let url = Url::parse(&format!("{scheme}://{rest}"))
        .ok()
        .filter(|url| matches!(url.scheme(), "http" | "https"))?;
    // It goes into a Content-Security-Policy, which knows no other characters.
    let is_plain = url.host_str()?.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-.".contains(&byte));
    let origin = url.origin().ascii_serialization().replacen(&format!("://{WILDCARD}."), "://*.", 1);
    (is_plain && url.username().is_empty() && origin.len() <= 300).then_some(origin)
}

/// A page's address for links, if it has one of these origins. Its query and fragment may be secret, so they go, unless it is canonical.
pub fn own_page(allowed: &[String], address: &str) -> Option<String> {
    let url = Url::parse(address).ok().filter(|url| matches!(url.scheme(), "http" | "https"))?;
    let origin = url.origin().ascii_serialization();
    let query = url.query().filter(|_| url.fragment() == Some(CANONICAL));
    let page = format!("{origin}{}{}", url.path(), query.map_or(String::new(), |query| format!("?{query}")));
    (!allowed.is_empty() && allows(allowed, &origin) && page.len() <= PAGE_BYTES_MAX).then_some(page)
}

/// A page that [`own_page`] has given, if it still has one of these origins.
pub(crate) fn kept_page(allowed: &[String], page: &str) -> Option<String> {
    own_page(allowed, &format!("{page}#{CANONICAL}"))
}

/// The origins, each followed by its twin with or without `www.`: most websites answer at both.
pub fn with_www(origins: Vec<String>) -> Vec<String> {
    let twin = |origin: &str| {
        let (scheme, host) = origin.split_once("://")?;
        let is_named = Url::parse(origin).ok()?.domain().is_some_and(|domain| domain.contains('.'));
        let other = host.strip_prefix("www.").map_or_else(|| format!("www.{host}"), str::to_owned);
        (is_named && !host.contains('*') && other.contains('.')).then(|| format!("{scheme}://{other}"))
    };
    origins.into_iter().flat_map(|origin| [twin(&origin), Some(origin)].into_iter().rev().flatten()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistyped_scheme_is_no_host() {
        for typed in ["htp:/example.org", "https:/example.org", "https//example.org", "htp://example.org"] {
            assert_eq!(normalize(typed), None, "{typed}");
        }
    }

    #[test]
    fn typed_addresses_become_origins() {
        for (typed, origin) in [
            (" Example.org ", "https://example.org"),
            ("https://example.org:443/blog?x#y", "https://example.org"),
            ("localhost:8000", "http://localhost:8000"),
            ("*.example.org", "https://*.example.org"),
            ("http://bücher.example/", "http://xn--bcher-kva.example"),
        ] {
            assert_eq!(normalize(typed).as_deref(), Some(origin));
        }
        for typed in [
            "",
            "*",
            "ftp://a.example",
            "a.example;script-src",
            "a.*.example",
            "ann@example.org",
            "file:///x",
        ] {
            assert_eq!(normalize(typed), None, "{typed}");
        }
    }

    #[test]
    fn only_a_website_has_a_twin_with_www() {
        for (origin, twin) in [
            ("https://example.org", Some("https://www.example.org")),
            ("http://www.example.org:81", Some("http://example.org:81")),
            ("https://www.com", None),
            ("https://*.example.org", None),
            ("http://localhost:8000", None),
            ("http://127.0.0.1", None),
        ] {
            assert_eq!(
                with_www(vec![origin.to_owned()]),
                [origin].into_iter().chain(twin).collect::<Vec<_>>()
            );
        }
    }

    #[test]
    fn links_lead_only_to_the_sites_own_pages() {
        let allowed = ["https://*.example.org".to_owned()];
        for (address, page) in [
            ("https://ann:pw@Shop.example.org/a b?token=1#x", Some("https://shop.example.org/a%20b")),
            ("https://shop.example.org/p.php?id=42#canonical", Some("https://shop.example.org/p.php?id=42")),
            ("https://shop.example.org@evil.example/", None),
            ("https://evil.example/.example.org", None),
            ("https://evil.example\\.example.org", None),
            ("blob:https://shop.example.org/1", None),
            ("javascript://shop.example.org/%0Aalert(1)", None),
        ] {
            assert_eq!(own_page(&allowed, address).as_deref(), page, "{address}");
        }
        assert_eq!(own_page(&[], "https://shop.example.org/"), None);
    }

    #[test]
    fn wildcard_covers_subdomains_only() {
        let allowed = ["https://*.example.org".to_owned()];
        assert!(allows(&allowed, "https://a.b.example.org"));
        for origin in [
            "https://example.org",
            "https://badexample.org",
            "http://a.example.org",
            "https://a.example.org:81",
            "null",
        ] {
            assert!(!allows(&allowed, origin), "{origin}");
        }
    }
}
