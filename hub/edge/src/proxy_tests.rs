//! The base URL and the client's address, for the headers that common proxies send.

use loop_net::callers::CameFrom;

use crate::{
    config::Offers,
    shim::{self, Refusal, Rules},
};

const PROXY: &str = "10.0.0.1:5000";

/// Returns `BASE_URL ADDRESS` for a request to `/api/index.php` with `Host: hub:8080` and these header lines.
fn seen(connected: &str, lines: &[&str]) -> Result<String, Refusal> {
    let mut request = http::Request::get("/api/index.php").header("host", "hub:8080");
    for line in lines {
        let (name, value) = line.split_once(": ").unwrap();
        request = request.header(name, value.as_bytes());
    }
    let (parts, ()) = request.extension(CameFrom(connected.parse().unwrap())).body(()).unwrap().into_parts();
    let rules = Rules {
        url_bytes_max: 1024,
        trusted_proxies: "10.0.0.0/24".parse().unwrap(),
        offers: Offers::default().into(),
    };
    shim::head(&parts, &rules).map(|head| format!("{} {}", head.base_url, head.from))
}

#[track_caller]
fn check(lines: &[&str], expected: &str) {
    assert_eq!(seen(PROXY, lines).unwrap(), expected);
    assert_eq!(seen("192.0.2.99:5000", lines).unwrap(), "http://hub:8080/api 192.0.2.99", "no trusted proxy");
}

#[test]
fn host_port_and_folder_come_from_the_proxy() {
    let (https, host) = ("x-forwarded-proto: https", "x-forwarded-host: a.example");
    check(&[https, host, "x-forwarded-port: 8443"], "https://a.example:8443/api 10.0.0.1");
    check(&[https, host, "x-forwarded-port: 80"], "https://a.example/api 10.0.0.1");
    check(&["x-forwarded-host: a.example:81", "x-forwarded-port: 82"], "http://a.example:81/api 10.0.0.1");
    check(
        &["x-forwarded-host: [2001:db8::1]", "x-forwarded-port: 82"],
        "http://[2001:db8::1]:82/api 10.0.0.1",
    );
    check(&["x-forwarded-proto: WSS", host, "x-forwarded-prefix: /chat/"], "https://a.example/chat 10.0.0.1");
}

#[test]
fn lists_of_a_chain_name_the_outermost_trusted_proxy() {
    let chain = [
        "x-forwarded-for: 192.0.2.7,, 10.0.0.2",
        "x-forwarded-proto: https,http",
        "x-forwarded-port: 8443,81",
        "x-forwarded-host: forged.example, a.example, inner",
        "x-forwarded-prefix: /site",
        "x-forwarded-prefix: /chat",
    ];
    check(&chain, "https://a.example:8443/site/chat 192.0.2.7");
    check(&["x-forwarded-for: föö, [2001:db8::7]"], "http://hub:8080/api 2001:db8::7");
}

#[test]
fn forwarded_counts_where_its_older_counterpart_is_missing() {
    let chain =
        r#"forwarded: For="[2001:db8::7]:4711";proto=https;host="a.example:8443", for=10.0.0.2;host=inner"#;
    check(&[chain], "https://a.example:8443/api 2001:db8::7");
    check(
        &[r#"forwarded: host=forged.example;for=", for="192.0.2.7:_port""#],
        "http://hub:8080/api 192.0.2.7",
    );
    check(&["forwarded: for=192.0.2.7, for=_hidden"], "http://hub:8080/api 10.0.0.1");
    let both =
        ["forwarded: for=203.0.113.9;proto=https", "x-forwarded-for: 192.0.2.7", "x-forwarded-proto: http"];
    check(&both, "http://hub:8080/api 192.0.2.7");
}

#[test]
fn malformed_hosts_and_folders_reach_no_page() {
    assert!(matches!(seen(PROXY, &["x-forwarded-host: a.example/\"><b>"]), Err(Refusal::BadHost(_))));
    for folder in ["/", "chat", "//a.example", "/a/../b", "/a\"b", "/a?b", &"/a".repeat(65)] {
        check(&[&format!("x-forwarded-prefix: {folder}")], "http://hub:8080/api 10.0.0.1");
    }
}
