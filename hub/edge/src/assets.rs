//! The files that are compiled into a hub, ready to be served: linked, compressed, and cached for good under their version.

use std::{collections::BTreeMap, io::Write, sync::LazyLock};

use bytes::Bytes;
use flate2::{Compression, write::GzEncoder};
use http::{
    HeaderMap, HeaderValue,
    header::{ACCEPT_ENCODING, CACHE_CONTROL, CONTENT_ENCODING, COOKIE, RANGE, VARY},
    request::Parts,
};
use http_body_util::BodyExt;
use loop_atomjump::Words;
use loop_hub_linker as linker;

use crate::{
    answer::{self, Answer},
    answer_body::AnswerBody,
    files::{self, File},
};

/// The modules of the chat page, of the owners' page, of the dashboard, of the widget and of sharing, by their paths in `hub/web`.
/// `build.rs` lists them.
pub const MODULES: &[(&str, &str)] = &include!(concat!(env!("OUT_DIR"), "/modules.rs"));
const CHAT_SCRIPT: &str = "/front/chat.js";
/// Every hub serves it, because the pages that have it show no pictures without it.
const SHARING_SCRIPT: &str = "/assist/embed.js";
const CHAT_STYLE: &str = "/front/chat.css";
/// A script that runs on other websites has this in place of its texts.
const TEXTS_PLACEHOLDER: &str = "{en:['TEXTS']}";
const WORDS_STYLE: &str = include_str!("../../web/chat/style/words.css");
const STYLES: [&str; 5] = [
    include_str!("../../web/chat/style/page.css"),
    WORDS_STYLE,
    include_str!("../../web/chat/style/messages.css"),
    include_str!("../../web/chat/style/composer.css"),
    include_str!("../../web/chat/style/dialogs.css"),
];

/// The owners' page has the dashboard's colours and frame.
const OWNERS_STYLES: [&str; 5] = [
    include_str!("../../web/dashboard/theme.css"),
    include_str!("../../web/dashboard/frame.css"),
    WORDS_STYLE,
    include_str!("../../web/sites/style.css"),
    include_str!("../../web/sites/inbox.css"),
];

const FAVICON: &[u8] = include_bytes!("../../web/favicon.svg");

/// Files compiled in: path, content.
const ASSETS: [(&str, &[u8]); 18] = [
    ("/front/refused.js", include_bytes!("../../web/front/refused.js")),
    ("/front/close.js", include_bytes!("../../web/front/close.js")),
    ("/front/popup.js", include_bytes!("../../web/front/popup.js")),
    ("/front/popup.css", include_bytes!("../../web/front/popup.css")),
    ("/front/site.css", include_bytes!("../../web/front/site.css")),
    ("/front/embed-page.js", include_bytes!("../../web/front/embed-page.js")),
    ("/embed.d.ts", include_bytes!("../../web/widget/embed.d.ts")),
    ("/front/realtime.js", include_bytes!("../../web/front/realtime.js")),
    ("/front/realtime.css", include_bytes!("../../web/front/realtime.css")),
    ("/front/multi.js", include_bytes!("../../web/front/multi.js")),
    ("/front/join/main.js", include_bytes!("../../web/join/main.js")),
    ("/front/join/commands.js", include_bytes!("../../web/join/commands.js")),
    ("/front/join/style.css", include_bytes!("../../web/join/style.css")),
    ("/front/sites-192.png", include_bytes!("../../web/sites/app/icon-192.png")),
    ("/front/sites-512.png", include_bytes!("../../web/sites/app/icon-512.png")),
    ("/sites.webmanifest", include_bytes!("../../web/sites/app/manifest.json")),
    ("/favicon.svg", FAVICON),
    ("/favicon.ico", FAVICON),
];

/// Files that only those hubs have on which browsers pass pictures to one another.
const ASSIST_ASSETS: [(&str, &[u8]); 28] = [
    ("/assist/allowance.js", include_bytes!("../../web/assist/allowance.js")),
    ("/assist/backoff.js", include_bytes!("../../web/assist/backoff.js")),
    ("/assist/bytes.js", include_bytes!("../../web/assist/bytes.js")),
    ("/assist/conditions.js", include_bytes!("../../web/assist/conditions.js")),
    ("/assist/crowd.js", include_bytes!("../../web/assist/crowd.js")),
    ("/assist/disk.js", include_bytes!("../../web/assist/disk.js")),
    ("/assist/erased.js", include_bytes!("../../web/assist/erased.js")),
    ("/assist/films.js", include_bytes!("../../web/assist/films.js")),
    ("/assist/hash.js", include_bytes!("../../web/assist/hash.js")),
    ("/assist/link.js", include_bytes!("../../web/assist/link.js")),
    ("/assist/packing.js", include_bytes!("../../web/assist/packing.js")),
    ("/assist/patience.js", include_bytes!("../../web/assist/patience.js")),
    ("/assist/peer.js", include_bytes!("../../web/assist/peer.js")),
    ("/assist/pieces.js", include_bytes!("../../web/assist/pieces.js")),
    ("/assist/player.html", include_bytes!("../../web/assist/player.html")),
    ("/assist/player.js", include_bytes!("../../web/assist/player.js")),
    ("/assist/protobuf.js", include_bytes!("../../web/assist/protobuf.js")),
    ("/assist/shares.js", include_bytes!("../../web/assist/shares.js")),
    ("/assist/signalling.js", include_bytes!("../../web/assist/signalling.js")),
    ("/assist/slices.js", include_bytes!("../../web/assist/slices.js")),
    ("/assist/sources.js", include_bytes!("../../web/assist/sources.js")),
    ("/assist/store.js", include_bytes!("../../web/assist/store.js")),
    ("/assist/tally.js", include_bytes!("../../web/assist/tally.js")),
    ("/assist/tasks.js", include_bytes!("../../web/assist/tasks.js")),
    ("/assist/words.js", include_bytes!("../../web/assist/words.js")),
    ("/assist/work.js", include_bytes!("../../web/assist/work.js")),
    ("/assist/worker.js", include_bytes!("../../web/assist/worker.js")),
    ("/assist/workers.js", include_bytes!("../../web/assist/workers.js")),
];

type Assets = BTreeMap<&'static str, Asset>;

static USUAL: LazyLock<Assets> = LazyLock::new(|| {
    let made = [
        (CHAT_SCRIPT, linker::link_restartable(MODULES, &["chat/unshared.js", "chat/main.js"])),
        (CHAT_STYLE, linker::compact_style(&STYLES.concat())),
        ("/embed.js", widget()),
        (SHARING_SCRIPT, format!("(()=>{{{}}})();\n", linker::link(MODULES, &["assist/unshared.js"]))),
        ("/front/sites.js", linker::link_restartable(MODULES, &["sites/main.js"])),
        // A service worker's scope is within the folder of its script.
        ("/sites-worker.js", linker::link(MODULES, &["sites/app/worker.js"])),
        ("/front/sites.css", OWNERS_STYLES.concat()),
    ];
    let made = made.into_iter().map(|(path, text)| (path, text.into()));
    prepare(made.chain(ASSETS.map(|(path, body)| (path, Bytes::from_static(body)))))
});

static ASSISTED: LazyLock<Assets> = LazyLock::new(|| {
    let chat = (
        CHAT_SCRIPT,
        linker::link_restartable(MODULES, &["chat/sharing.js", "chat/view/consent.js", "chat/main.js"])
            .into(),
    );
    let made =
        [chat, (SHARING_SCRIPT, sharing_script().into()), ("/assist/client.js", sharing_client().into())];
    prepare(ASSIST_ASSETS.map(|(path, body)| (path, Bytes::from_static(body))).into_iter().chain(made))
});

/// One of these files.
pub struct Asset {
    plain: File,
    gzip: File,
}

impl Asset {
    /// The answer to a GET or HEAD of it.
    pub fn answer(&self, request: &Parts) -> Answer {
        let is_gzip = accepts_gzip(&request.headers) && !request.headers.contains_key(RANGE);
        let mut answer = if is_gzip { &self.gzip } else { &self.plain }.answer(&request.headers);
        let headers = answer.headers_mut();
        headers.insert(VARY, HeaderValue::from_static("accept-encoding"));
        headers.extend(is_gzip.then_some((CONTENT_ENCODING, HeaderValue::from_static("gzip"))));
        if let Some(version) = request.uri.query().and_then(|query| query.strip_prefix("v=")) {
            // During an upgrade, a balancer may send the request to another hub than the page came from.
            let kept =
                if version == self.version() { "public, max-age=31536000, immutable" } else { "no-store" };
            headers.insert(CACHE_CONTROL, HeaderValue::from_static(kept));
        }
        answer::allow_isolated_embedders(headers);
        answer
    }

    /// A hash of its content.
    fn version(&self) -> &str {
        self.plain.etag.to_str().unwrap_or_default().trim_matches('"')
    }
}

/// Links and compresses the files now. Otherwise the first request does, and all others block the runtime's threads until it is done, so
/// that a slow machine misses its heartbeats.
pub fn prepare_assets(assists: bool) {
    LazyLock::force(&USUAL);
    if assists {
        LazyLock::force(&ASSISTED);
    }
}

/// The file at a path. `assists`: browsers pass pictures to one another.
pub fn find(path: &str, assists: bool) -> Option<&'static Asset> {
    assists.then(|| ASSISTED.get(path)).flatten().or_else(|| USUAL.get(path))
}

/// Adds their versions to the addresses of the chat page's script and style. Values in the page have their quotes escaped.
pub fn link_versions(mut page: loop_atomjump::Answer, assists: bool) -> loop_atomjump::Answer {
    let mut text = String::from_utf8_lossy(&page.body).into_owned();
    for path in [CHAT_SCRIPT, CHAT_STYLE] {
        let (relative, version) = (&path[1..], find(path, assists).map_or("", Asset::version));
        text = text.replacen(&format!("=\"{relative}\""), &format!("=\"{relative}?v={version}\""), 1);
    }
    page.body = text.into_bytes();
    page
}

/// Compresses a chat page for a browser without cookies. Any other page holds a lasting secret beside what its address has said, which
/// its compressed length would give away (BREACH); but that browser has the script already.
pub async fn compress_first_visit(page: Answer, request: &Parts) -> Answer {
    if request.headers.contains_key(COOKIE) || !accepts_gzip(&request.headers) || !page.status().is_success()
    {
        return page;
    }
    let (mut head, body) = page.into_parts();
    let plain = body.collect().await.map(|body| body.to_bytes()).unwrap_or_default();
    head.headers.insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    Answer::from_parts(head, AnswerBody::whole(gzip(&plain, Compression::default())))
}

fn gzip(body: &[u8], level: Compression) -> Bytes {
    let mut encoder = GzEncoder::new(Vec::new(), level);
    encoder.write_all(body).and_then(|()| encoder.finish()).expect("it writes to memory").into()
}

/// Returns a JSON object that has these texts, in this order, under the code of each language.
fn texts_by_language(names: &[&'static str]) -> String {
    let of = |words: &Words| names.iter().map(|&name| words.say(name)).collect::<serde_json::Value>();
    let texts = Words::all().iter().map(|words| (words.code().to_owned(), of(words)));
    serde_json::Value::Object(texts.collect()).to_string()
}

/// The widget, with its texts in every language.
fn widget() -> String {
    let texts = texts_by_language(&["chat", "chat-unreachable", "admin-try-again"]);
    let script = linker::link_small(MODULES, "widget/main.js").replacen(TEXTS_PLACEHOLDER, &texts, 1);
    // Only its style sheet has line breaks within a statement.
    format!("(()=>{{'use strict';{}}})();\n", script.replace('\n', ""))
}

/// Sharing for other sites' pages in one classic script, with its notice in every language.
fn sharing_script() -> String {
    let texts =
        texts_by_language(&["direction", "sharing-notice", "sharing-yes", "sharing-no", "sharing-choice"]);
    let script = linker::link(MODULES, &["assist/embed.js"])
        .replacen(TEXTS_PLACEHOLDER, &texts, 1)
        .replace("import.meta.url", "''");
    format!("(()=>{{'use strict';{script}}})();\n")
}

/// The sharing client with all that it imports, because a chat's first pictures wait for it.
fn sharing_client() -> String {
    let entry = ("assist/entry.js", "import { Client } from './client.js';\nexported = Client;");
    let modules: Vec<_> = MODULES.iter().copied().chain([entry]).collect();
    // Workers are only used by a module that is called `work.js`, and has their files beside it.
    let script = linker::link(&modules, &[entry.0]).replace("import.meta.url", "ownUrl");
    format!(
        "const ownUrl=new URL('work.js',import.meta.url).href;let exported;{script}export{{exported as Client}};\n"
    )
}

fn prepare(files: impl Iterator<Item = (&'static str, Bytes)>) -> Assets {
    let prepared = |(path, body): (&'static str, Bytes)| {
        let gzip = gzip(&body, Compression::best());
        let plain = asset(path, body);
        (path, Asset { gzip: File { etag: files::etag_of(&gzip), body: gzip, ..plain.clone() }, plain })
    };
    files.map(prepared).collect()
}

fn accepts_gzip(request: &HeaderMap) -> bool {
    let codings = request.get(ACCEPT_ENCODING).and_then(|value| value.to_str().ok()).unwrap_or_default();
    codings.split(',').any(|coding| {
        let (name, weight) = coding.split_once(";").unwrap_or((coding, "q=1"));
        name.trim() == "gzip"
            && weight.trim().strip_prefix("q=").and_then(|weight| weight.parse().ok()) > Some(0.0)
    })
}

/// A file of our own. A drawing may be asked for by the name of another kind, such as `/favicon.ico`: browsers go by the type.
pub fn asset(path: &str, body: Bytes) -> File {
    let path = if body.starts_with(b"<svg") { "/drawing.svg" } else { path };
    File {
        content_type: files::type_of(path),
        etag: files::etag_of(&body),
        body,
        last_modified: None,
        cache_control: HeaderValue::from_static("public, max-age=60"),
        inert: false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn get(uri: &str, encoding: &str) -> HeaderMap {
        let (request, ()) =
            http::Request::get(uri).header(ACCEPT_ENCODING, encoding).body(()).unwrap().into_parts();
        find(request.uri.path(), false).unwrap().answer(&request).headers().clone()
    }

    #[test]
    fn every_module_that_another_one_loads_is_served() {
        for (name, body) in ASSIST_ASSETS {
            let text = std::str::from_utf8(body).unwrap();
            for module in text.split('\'').filter(|quoted| quoted.ends_with(".js")) {
                let path = format!("/assist/{}", module.trim_start_matches("./"));
                assert!(ASSIST_ASSETS.iter().any(|(served, _)| *served == path), "{name} loads {module}");
            }
        }
    }

    #[test]
    fn only_the_current_version_is_cached_for_good() {
        let version = find(CHAT_SCRIPT, false).unwrap().version();
        assert!(
            get(&format!("{CHAT_SCRIPT}?v={version}"), "")[CACHE_CONTROL]
                .to_str()
                .unwrap()
                .ends_with("immutable")
        );
        assert_eq!(get(&format!("{CHAT_SCRIPT}?v=other"), "")[CACHE_CONTROL], "no-store");
        assert_ne!(find(CHAT_SCRIPT, true).unwrap().version(), version);
    }

    #[test]
    fn gzip_goes_only_to_clients_that_accept_it() {
        for (accepted, is_gzip) in
            [("gzip, br", true), ("br, gzip;q=0.5", true), ("gzip;q=0", false), ("", false)]
        {
            assert_eq!(get("/embed.js", accepted).contains_key(CONTENT_ENCODING), is_gzip, "{accepted}");
        }
    }

    #[test]
    fn sharing_for_other_sites_is_one_small_script() {
        let script = sharing_script();
        assert!(script.contains("Nicht teilen") && !script.contains("import.meta"));
        let bytes = gzip(script.as_bytes(), Compression::best()).len();
        assert!(bytes <= 20_000, "{bytes}");
    }

    #[test]
    fn closed_widget_fits_its_budget() {
        let bytes = find("/embed.js", false).unwrap().gzip.body.len();
        assert!(bytes <= 10_500, "{bytes}");
    }
}
