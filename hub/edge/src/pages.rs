//! The few pages a hub makes itself.

use http::{
    HeaderValue, StatusCode,
    header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY},
};
use loop_atomjump::{Words, escape::attr};
use loop_proto::exposure::Exposure;

use super::{
    answer::{self, Answer},
    config::HttpConfig,
    session::Session,
};

/// `/`: says what this is and shows the chat of one forum. Visitors see nothing of the cluster.
pub fn front(config: &HttpConfig, base_url: &str, hubs: &[String]) -> Answer {
    let page = include_str!("../../web/index.html").replace("{{forum}}", &attr(&config.demo_forum));
    own_page(page, with_chat(&reachable(base_url, hubs)))
}

/// Returns `/` of a server that is not for strangers. It advertises nothing, and leads to the log-in.
pub(crate) fn plain_front() -> Answer {
    let policy = "default-src 'none'; style-src 'self'; img-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
    own_page(include_str!("../../web/plain-front.html").to_owned(), HeaderValue::from_static(policy))
}

/// `/embed`: makes the line by which a site shows a chat, and shows it.
pub fn embed(base_url: &str, hubs: &[String]) -> Answer {
    let page = include_str!("../../web/embed.html")
        .replace("{{base}}", &attr(base_url))
        .replace("{{if_encrypted}}", if base_url.starts_with("https://") { " hidden" } else { "" });
    own_page(page, with_chat(&reachable(base_url, hubs)))
}

/// `/sites`: where owners make sites, and work through their inboxes.
pub fn sites(base_url: &str, hubs: &[String], words: &Words) -> Answer {
    let texts = words.json(|name| !["aj-", "link-", "mail-"].iter().any(|prefix| name.starts_with(prefix)));
    let mut parts = include_str!("../../web/sites/page.html").split("{{");
    let mut page = parts.next().unwrap_or_default().to_owned();
    for (name, rest) in parts.filter_map(|part| part.split_once("}}")) {
        page.extend([name.strip_prefix('=').map_or(&*texts, |name| words.say(name)), rest]);
    }
    own_page(page, with_chat(&reachable(base_url, hubs)))
}

/// `hubs.json`: `["https://here", "https://there"]`, this hub first.
pub fn hubs(base_url: &str, hubs: &[String]) -> Answer {
    let list = serde_json::Value::from(reachable(base_url, hubs));
    let mut answer = answer::json(StatusCode::OK, list.to_string());
    answer::show_to_all_sites(answer.headers_mut());
    answer
}

/// Where browsers find the hubs, this one first, without a slash at the end. Those behind one balancer have one address.
fn reachable(base_url: &str, hubs: &[String]) -> Vec<String> {
    let here = base_url.match_indices('/').nth(2).map_or(base_url, |(folder, _)| &base_url[..folder]);
    let mut all = vec![url_of(here, base_url)];
    for address in hubs.iter().skip(1) {
        let url = url_of(address, base_url);
        if !all.contains(&url) {
            all.push(url);
        }
    }
    all
}

/// The policy of a page of ours with a chat on it, which goes on through another hub where its own is gone. Nobody shows such a
/// page in a frame: it is where a group introduces itself. The inbox finds a hub that answers by loading its icon.
fn with_chat(hubs: &[String]) -> HeaderValue {
    let others: String =
        hubs.iter().skip(1).filter(|url| is_plain(url)).map(|url| format!(" {url}")).collect();
    let policy = format!(
        "default-src 'self'; script-src 'self'; frame-src 'self'{others}; img-src 'self' data:{others}; \
         object-src 'none'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    );
    HeaderValue::from_str(&policy).unwrap_or(answer::TEXT_PAGE)
}

/// What is no address has no place in a policy.
fn is_plain(url: &str) -> bool {
    url.bytes().all(|b| b.is_ascii_alphanumeric() || b"-._:/[]".contains(&b))
}

/// `realtime.html`: a client for direct messages, through this hub or another. It connects to hubs and to nothing else.
pub fn realtime(base_url: &str, hubs: &[String]) -> Answer {
    let all = reachable(base_url, hubs);
    let option = |url: &String| format!("<option value=\"{}\">{}</option>", attr(url), attr(authority(url)));
    let options: String = all.iter().map(option).collect();
    let page = include_str!("../../web/realtime.html").replace("{{hubs}}", &options);
    let sources: Vec<String> =
        all.iter().filter(|url| is_plain(url)).map(|url| url.replacen("http", "ws", 1)).collect();
    let policy = format!(
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src {}; base-uri 'none'; \
         form-action 'none'; frame-ancestors 'self'",
        sources.join(" ")
    );
    own_page(page, HeaderValue::from_str(&policy).unwrap_or(answer::TEXT_PAGE))
}

/// `multi.html`: several of these clients in frames, for trying out.
pub fn multi(hubs: usize) -> Answer {
    let page = include_str!("../../web/multi.html").replace("{{count}}", &hubs.to_string());
    let policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; frame-src 'self'; base-uri 'none'; \
                  form-action 'none'; frame-ancestors 'none'";
    own_page(page, HeaderValue::from_static(policy))
}

/// `chat-privacy`: what visitors are told where neither the site nor the operator has a notice.
///
/// With `?json`, it returns what volunteers can read, so that the other pages can say it in their own language.
pub fn privacy(exposure: Exposure, query: Option<&str>) -> Answer {
    if query.is_some_and(|query| query.starts_with("json")) {
        return answer::json(StatusCode::OK, serde_json::json!(exposure).to_string());
    }
    let page = include_str!("../../web/privacy.html").replace("{{volunteers}}", &exposure.notice());
    let policy = "default-src 'none'; style-src 'self'; img-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
    own_page(page, HeaderValue::from_static(policy))
}

/// `/join`: explains an invitation to a volunteer. It is the same for all, because its script reads the code.
pub fn join() -> Answer {
    invitation(include_str!("../../web/join/page.html"))
}

/// `/devices?invitation`: the same for a colleague who is invited to the circle of devices.
pub(crate) fn join_circle() -> Answer {
    invitation(include_str!("../../web/join/device.html"))
}

fn invitation(html: &'static str) -> Answer {
    let policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; \
                  form-action 'none'; frame-ancestors 'none'";
    answer::private_page(StatusCode::OK, html, HeaderValue::from_static(policy))
}

fn own_page(page: String, policy: HeaderValue) -> Answer {
    let mut answer = answer::with_body(StatusCode::OK, answer::HTML, page);
    answer.headers_mut().insert(CONTENT_SECURITY_POLICY, policy);
    answer.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    answer
}

/// `index.php` with nothing to do: what an installer looks for.
pub fn running(base_url: &str, unix_seconds: u64) -> Answer {
    let page = include_str!("../../web/running.html").replace("{{server}}", &attr(base_url));
    let mut answer = answer::with_body(StatusCode::OK, answer::HTML, page);
    answer::page_headers(answer.headers_mut(), "no-store, no-cache, must-revalidate", unix_seconds);
    answer.headers_mut().insert(CONTENT_SECURITY_POLICY, answer::TEXT_PAGE);
    answer
}

/// `init-sessions.php`: a window opened only to get the session cookie past third-party cookie rules.
pub fn init_sessions(session: &Session, unix_seconds: u64) -> Answer {
    let mut answer =
        answer::with_body(StatusCode::OK, answer::HTML, include_str!("../../web/init-sessions.html"));
    answer::session_headers(answer.headers_mut());
    answer.headers_mut().insert(CONTENT_SECURITY_POLICY, answer::SCRIPT_PAGE);
    if let Some(cookie) = session.cookie(unix_seconds).and_then(|c| HeaderValue::from_str(&c).ok()) {
        answer.headers_mut().insert(http::header::SET_COOKIE, cookie);
    }
    answer
}

/// A hub's address for a browser that has reached this one by `base_url`: a page that came by https may load nothing by http. As browsers
/// write it, without the usual port.
fn url_of(address: &str, base_url: &str) -> String {
    let url = match address.starts_with("http://") || address.starts_with("https://") {
        true => address.trim_end_matches('/').to_owned(),
        false if base_url.starts_with("https://") => format!("https://{address}"),
        false => format!("http://{address}"),
    };
    let usual_port = if url.starts_with("https://") { ":443" } else { ":80" };
    url.strip_suffix(usual_port).unwrap_or(&url).to_owned()
}

fn authority(url: &str) -> &str {
    url.split_once("://").map_or(url, |(_, authority)| authority)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_realtime_page_connects_to_hubs_only_and_prints_nothing_raw() {
        use http_body_util::BodyExt;
        let hubs = ["127.0.0.1:8080".to_owned(), "127.0.0.1:8081".to_owned(), "x\"; script-src *".to_owned()];
        let answer = realtime("https://hub.example", &hubs);
        let policy = answer.headers()[CONTENT_SECURITY_POLICY].to_str().unwrap().to_owned();
        assert!(policy.contains("connect-src wss://hub.example wss://127.0.0.1:8081; base-uri"), "{policy}");
        let body = answer.into_body().collect().await.unwrap().to_bytes();
        let page = std::str::from_utf8(&body).unwrap();
        assert!(page.contains("<option value=\"https://127.0.0.1:8081\">127.0.0.1:8081</option>"), "{page}");
        assert!(!page.contains("x\"; script") && !page.contains("{{"), "{page}");
    }

    async fn shown(answer: Answer) -> (String, String) {
        use http_body_util::BodyExt;
        let policy =
            answer.headers().get(CONTENT_SECURITY_POLICY).map(|value| value.to_str().unwrap().to_owned());
        let body = answer.into_body().collect().await.unwrap().to_bytes();
        (policy.unwrap_or_default(), String::from_utf8(body.to_vec()).unwrap())
    }

    const HERE: &str = "http://127.0.0.1:8080";

    fn three_hubs() -> [String; 3] {
        ["127.0.0.1:8080", "127.0.0.1:8081", "https://hub.example/"].map(str::to_owned)
    }

    #[tokio::test]
    async fn pages_with_a_chat_may_frame_the_other_hubs_and_print_nothing_raw() {
        let config = HttpConfig { demo_forum: "a\"><script>".into(), ..HttpConfig::default() };
        let (policy, page) = shown(front(&config, HERE, &three_hubs())).await;
        assert!(!page.contains("127.0.0.1") && !page.contains("hub.example"), "{page}");
        assert!(policy.contains("frame-src 'self' http://127.0.0.1:8081 https://hub.example;"), "{policy}");
        let (same, other) = shown(embed(HERE, &three_hubs())).await;
        assert_eq!(same, policy);
        assert!(other.contains("data-hub=\"http://127.0.0.1:8080\""));
        assert!(other.contains("<p class=\"hint\">This hub is used without HTTPS."));
        let (_, encrypted) = shown(embed("https://hub.example", &three_hubs())).await;
        assert!(encrypted.contains("<p class=\"hint\" hidden>This hub is used without HTTPS."));
        for page in [page, other] {
            assert!(!page.contains("\"><script>") && !page.contains("{{"), "{page}");
        }
    }

    #[tokio::test]
    async fn browsers_are_told_of_the_hubs_that_they_can_reach() {
        let expected = r#"["http://127.0.0.1:8080","http://127.0.0.1:8081","https://hub.example"]"#;
        assert_eq!(shown(hubs("http://127.0.0.1:8080/api", &three_hubs())).await.1, expected);
        // A balancer stands in front of all of them.
        let all = [(); 3].map(|()| "all.example:443".to_owned());
        assert_eq!(shown(hubs("https://all.example", &all)).await.1, r#"["https://all.example"]"#);
    }
}
