//! Serves the files of the demonstration's page, which are compiled into the launcher. They contain no secret.

use std::net::SocketAddr;

use axum::{
    Router,
    http::header::{CONTENT_SECURITY_POLICY, CONTENT_TYPE},
    routing::get,
};
use loop_local::LocalCluster;

const HTML: &str = "text/html; charset=utf-8";
const CSS: &str = "text/css; charset=utf-8";
const SCRIPT: &str = "text/javascript; charset=utf-8";

/// Serves a file under its path in `hub/web`, so that relative imports work without a build step.
macro_rules! web_file {
    ($path:literal, $kind:expr) => {
        ($path, $kind, include_str!(concat!("../../../web", $path)))
    };
}

/// The path, the content type and the content of each file.
const FILES: &[(&str, &str, &str)] = &[
    ("/", HTML, include_str!("../../../web/demo/page.html")),
    web_file!("/chat/view/dom.js", SCRIPT),
    web_file!("/dashboard/picture.css", CSS),
    web_file!("/dashboard/picture.js", SCRIPT),
    web_file!("/dashboard/theme.css", CSS),
    web_file!("/dashboard/words.js", SCRIPT),
    web_file!("/demo/chats.js", SCRIPT),
    web_file!("/demo/enter.html", HTML),
    web_file!("/demo/enter.js", SCRIPT),
    web_file!("/demo/launcher.js", SCRIPT),
    web_file!("/demo/main.js", SCRIPT),
    web_file!("/demo/steps.js", SCRIPT),
    web_file!("/demo/style.css", CSS),
    web_file!("/demo/text.js", SCRIPT),
    web_file!("/demo/tour.js", SCRIPT),
    web_file!("/favicon.svg", "image/svg+xml"),
];

pub fn routes(cluster: &LocalCluster) -> Router {
    // `chats.js` explains why the desk's frame has another host name.
    let origins = |hub: SocketAddr| format!("http://{hub} http://localhost:{}", hub.port());
    let hubs: Vec<String> = (0..cluster.hub_count()).map(|at| origins(cluster.hub_http(at))).collect();
    let policy = format!(
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; frame-src {}; \
         base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
        hubs.join(" ")
    );

    let mut router = Router::new();
    for &(path, kind, content) in FILES {
        let headers = [(CONTENT_TYPE, kind.to_owned()), (CONTENT_SECURITY_POLICY, policy.clone())];
        router = router.route(path, get((headers, content)));
    }
    router
}
