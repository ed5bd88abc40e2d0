//! Which door a URL leads to. Pure: looks at the path and, for `index.php`, at the parameters.

use std::borrow::Cow;

use loop_net::join_code;
use loop_proto::{php_params::Params, plugins, v1::Endpoint};
use percent_encoding::percent_decode;

/// Where a request goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Route {
    /// An endpoint of AtomJump that a peer answers.
    Peer(Endpoint),
    /// `index.php` without anything to do: the page that says the server runs.
    Running,
    /// `init-sessions.php`.
    InitSessions,
    /// `check-status.php`.
    CheckStatus,
    /// `feedback.php`: leads to `index.php`.
    Feedback,
    /// `typing-cron.php`: hubs remove abandoned messages by themselves.
    TypingCron,
    /// `p2p-payment.php`.
    Payment,
    /// `watch`: a forum's messages, and their changes as they happen.
    Watch,
    /// `search`: what a forum's messages have of some words.
    Search,
    /// `revise`: edits a message, or changes a reaction to it.
    Revise,
    /// `unread`: how many messages a reader has not seen.
    Unread,
    /// `site`: the requests of `sites.proto`, as JSON.
    Site,
    /// `/sites`: the page of sites' owners and moderators.
    SitesPage,
    /// `/join`: the page to which a volunteer's invitation leads.
    Join,
    /// `upload-photo.php`.
    Upload,
    /// `image-exists.php`.
    ImageExists,
    /// `missing-image.php`.
    MissingImage,
    /// `/` outside of `/api`: the page with the demo forum.
    Front,
    /// `/embed`: the page that makes the line by which a site shows a chat.
    EmbedPage,
    /// `hubs.json`: where the other hubs are, for pages whose own hub goes.
    Hubs,
    /// Whether the process lives.
    Health,
    /// Whether calls can be served.
    Ready,
    /// Socket.IO's, if it is served.
    Realtime,
    /// The page with a client of it.
    RealtimePage,
    /// The page with several.
    MultiPage,
    /// The privacy notice for chats that have no other.
    PrivacyPage,
    /// Where browsers that look at the same forum are introduced to one another.
    Assist,
    /// What the files hash to that these browsers pass on.
    AssistNames,
    /// How many bytes they have passed on in a forum.
    AssistSavings,
    /// `link.php`: a link out of a mail.
    Link,
    /// `unsubscribe.php`: a link out of a mail about a forum. Not AtomJump's.
    Unsubscribe,
    /// A script of an AtomJump plugin, which volunteers' own servers may have.
    Plugin,
    /// A script that does not exist, or that no server should have.
    NoSuchScript,
    /// Any other file.
    File,
}

/// A path, taken apart once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestPath<'a> {
    /// Whether it began with `/api`.
    pub api: bool,
    /// Without `/api`, decoded, beginning with one `/`; `None` if that is not clean text.
    pub decoded: Option<Cow<'a, str>>,
}

impl<'a> RequestPath<'a> {
    /// Takes a request's path apart.
    pub fn of(path: &'a str) -> Self {
        let path = one_leading_slash(path);
        let rest = path.strip_prefix("/api").filter(|rest| rest.is_empty() || rest.starts_with('/'));
        let path = rest.map_or(path, |rest| if rest.is_empty() { "/" } else { one_leading_slash(rest) });
        let decoded = percent_decode(path.as_bytes()).decode_utf8().ok();
        let clean = decoded.filter(|text| !text.chars().any(char::is_control));
        Self { api: rest.is_some(), decoded: clean }
    }

    /// The route, as far as the path tells: `index.php` is [`Endpoint::Index`] until [`of_index`] looked closer.
    pub fn route(&self, fast_host: bool) -> Route {
        let Some(path) = self.decoded.as_deref() else { return Route::File };
        match path {
            "/" if self.api => Route::Peer(Endpoint::Index),
            "/" => Route::Front,
            "/embed" if !self.api => Route::EmbedPage,
            "/hubs.json" => Route::Hubs,
            "/healthz" if !self.api => Route::Health,
            "/readyz" if !self.api => Route::Ready,
            "/watch" => Route::Watch,
            "/search" => Route::Search,
            "/revise" => Route::Revise,
            "/site" => Route::Site,
            "/sites" => Route::SitesPage,
            join_code::PAGE => Route::Join,
            "/chat-privacy" => Route::PrivacyPage,
            "/unread" => Route::Unread,
            "/download" => Route::Peer(Endpoint::Download),
            "/session" => Route::Peer(Endpoint::Session),
            "/realtime.html" if !self.api => Route::RealtimePage,
            "/multi.html" if !self.api => Route::MultiPage,
            "/assist" => Route::Assist,
            "/assist/names" => Route::AssistNames,
            "/assist/savings" => Route::AssistSavings,
            _ if is_realtime(path) && !self.api => Route::Realtime,
            _ => script_of(path).map_or(Route::File, |name| self.script(name, fast_host)),
        }
    }

    fn script(&self, name: &str, fast_host: bool) -> Route {
        match name {
            "search-chat.php" if fast_host && !self.api => Route::Peer(Endpoint::FastSearchChat),
            "search-chat.php" => Route::Peer(Endpoint::SearchChat),
            "search-secure.php" => Route::Peer(Endpoint::ChatPage),
            "index.php" => Route::Peer(Endpoint::Index),
            "de.php" => Route::Peer(Endpoint::HideMessage),
            "logged-status.php" => Route::Peer(Endpoint::LoggedStatus),
            "single-msg-buttons.php" => Route::Peer(Endpoint::MessageButtons),
            "download.php" => Route::Peer(Endpoint::Download),
            "feedback.php" => Route::Feedback,
            "typing-cron.php" => Route::TypingCron,
            "p2p-payment.php" => Route::Payment,
            "init-sessions.php" => Route::InitSessions,
            "check-status.php" => Route::CheckStatus,
            "upload-photo.php" => Route::Upload,
            "image-exists.php" => Route::ImageExists,
            "missing-image.php" => Route::MissingImage,
            "confirm.php" => Route::Peer(Endpoint::Confirm),
            "logout.php" => Route::Peer(Endpoint::Logout),
            "clear-pass.php" => Route::Peer(Endpoint::ClearPass),
            "clear-pass-phone.php" => Route::Peer(Endpoint::ClearPassPhone),
            "link.php" => Route::Link,
            "unsubscribe.php" => Route::Unsubscribe,
            _ if plugins::is_script(name) => Route::Plugin,
            // copy-image.php writes any file and bck.php hands out the whole database: never.
            _ => Route::NoSuchScript,
        }
    }
}

/// Whether pages of all sites may read what is answered there. It is our own JSON; AtomJump's scripts have their callbacks for that.
pub fn is_for_all_sites(route: Route) -> bool {
    matches!(
        route,
        Route::Watch | Route::Search | Route::Unread | Route::Hubs | Route::Peer(Endpoint::Session)
    )
}

/// Where the routes of the JSON API begin.
pub const API_ROOT: &str = "/api/v1";

/// The path below that root. Like all else, the API is also served under `/api`, for proxies that pass on only that folder.
pub fn below_api_root(path: &str) -> Option<&str> {
    let rest = path.strip_prefix(API_ROOT).or_else(|| path.strip_prefix("/api")?.strip_prefix(API_ROOT))?;
    (rest.is_empty() || rest.starts_with('/')).then_some(rest)
}

/// Whether a path is that of the API's description.
pub fn is_openapi(path: &str) -> bool {
    matches!(path, "/openapi.json" | "/api/openapi.json")
}

/// Whether the JSON API or its description is served there.
pub fn is_api(path: &str) -> bool {
    below_api_root(path).is_some() || is_openapi(path)
}

/// Whether a path is Socket.IO's.
pub fn is_realtime(path: &str) -> bool {
    path.strip_prefix("/socket.io").is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Whether a path is where browsers are introduced to one another.
pub fn is_assist(path: &str) -> bool {
    matches!(path, "/assist" | "/api/assist")
}

/// What `index.php` is asked to do.
pub fn of_index(params: &Params) -> Route {
    if params.get("action") == Some(b"ssshout") {
        Route::Peer(Endpoint::Shout)
    } else if params.get("remoteapp") == Some(b"true") {
        Route::Peer(Endpoint::Index)
    } else {
        Route::Running
    }
}

/// The script a decoded path names: one in the root by its name, one elsewhere by its whole path. Anything after
/// `.php/` would be its PATH_INFO.
fn script_of(path: &str) -> Option<&str> {
    let is_script = path
        .split('/')
        .any(|part| part.len() >= 4 && part.as_bytes()[part.len() - 4..].eq_ignore_ascii_case(b".php"));
    is_script.then(|| path.trim_start_matches('/'))
}

fn one_leading_slash(path: &str) -> &str {
    let slashes = path.bytes().take_while(|b| *b == b'/').count();
    if slashes > 1 { &path[slashes - 1..] } else { path }
}

/// What a route is called in logs and metrics.
pub fn label(route: Route) -> &'static str {
    match route {
        Route::Peer(endpoint) => match endpoint {
            Endpoint::Unspecified => "unspecified",
            Endpoint::Shout => "shout",
            Endpoint::SearchChat => "search_chat",
            Endpoint::ChatPage => "chat_page",
            Endpoint::LoggedStatus => "logged_status",
            Endpoint::HideMessage => "hide_message",
            Endpoint::Index => "index",
            Endpoint::FastSearchChat => "fast_search_chat",
            Endpoint::MessageButtons => "message_buttons",
            Endpoint::Confirm => "confirm",
            Endpoint::Logout => "logout",
            Endpoint::Session => "session",
            Endpoint::ClearPass | Endpoint::ClearPassPhone => "clear_pass",
            Endpoint::Download => "download",
        },
        Route::Running => "running",
        Route::InitSessions => "init_sessions",
        Route::CheckStatus => "check_status",
        Route::Feedback => "feedback",
        Route::TypingCron => "typing_cron",
        Route::Payment => "payment",
        Route::Watch => "watch",
        Route::Search => "search",
        Route::Revise => "revise",
        Route::Unread => "unread",
        Route::Site => "site",
        Route::SitesPage => "sites_page",
        Route::Join => "join",
        Route::Upload => "upload",
        Route::ImageExists | Route::MissingImage => "image",
        Route::Front | Route::PrivacyPage => "front",
        Route::EmbedPage => "embed_page",
        Route::Hubs => "hubs",
        Route::Health => "healthz",
        Route::Ready => "readyz",
        Route::Realtime => "realtime",
        Route::RealtimePage | Route::MultiPage => "realtime_page",
        Route::Assist | Route::AssistNames | Route::AssistSavings => "assist",
        Route::Link | Route::Unsubscribe => "mail_link",
        Route::Plugin => "plugin",
        Route::NoSuchScript => "no_such_script",
        Route::File => "static",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn route(path: &str) -> Route {
        RequestPath::of(path).route(false)
    }

    #[test]
    fn the_prefix_makes_no_difference_to_scripts() {
        for path in
            ["/search-chat.php", "/api/search-chat.php", "//search-chat.php", "/api//search%2Dchat.php"]
        {
            assert_eq!(route(path), Route::Peer(Endpoint::SearchChat), "{path}");
        }
        for (path, decoded) in [("/api/a%20b.png", "/a b.png"), ("/apis/x", "/apis/x"), ("/api", "/")] {
            assert_eq!(RequestPath::of(path).decoded.as_deref(), Some(decoded));
        }
    }

    #[test]
    fn the_root_is_the_front_page_and_the_api_root_is_index() {
        assert_eq!(route("/"), Route::Front);
        assert_eq!(route("/api/"), Route::Peer(Endpoint::Index));
        assert_eq!((route("/readyz"), route("/api/readyz")), (Route::Ready, Route::File));
        assert_eq!((route("/api/watch"), route("/watch")), (Route::Watch, Route::Watch));
        assert_eq!(route("/api/search"), Route::Search);
        assert_eq!((route("/embed"), route("/api/hubs.json")), (Route::EmbedPage, Route::Hubs));
        assert_eq!((route("/api/assist"), route("/assist/names")), (Route::Assist, Route::AssistNames));
        assert!(is_assist("/api/assist") && !is_assist("/assist/client.js"));
    }

    #[test]
    fn the_fast_host_speaks_its_dialect_without_the_prefix_only() {
        let fast = |path| RequestPath::of(path).route(true);
        assert_eq!(fast("/search-chat.php"), Route::Peer(Endpoint::FastSearchChat));
        assert_eq!(fast("/api/search-chat.php"), Route::Peer(Endpoint::SearchChat));
    }

    #[test]
    fn unknown_and_dangerous_scripts_do_not_exist() {
        for path in ["/bck.php", "/copy-image.php", "/x.PHP", "/plugins/a/../../bck.php", "/index.php/x.png"]
        {
            assert_eq!(route(path), Route::NoSuchScript, "{path}");
        }
        assert_eq!(route("/api/plugins/a/index.php"), Route::Plugin);
        assert_eq!((route("/link.php"), route("/api/unsubscribe.php")), (Route::Link, Route::Unsubscribe));
        assert_eq!(route("/download"), route("/api/download.php"));
        assert_eq!(route("/images/x.png"), Route::File);
        assert_eq!(RequestPath::of("/%ff").decoded, None);
        assert_eq!(RequestPath::of("/a%00b").decoded, None);
    }

    proptest::proptest! {
        #[test]
        fn any_path_has_a_route(path: String) {
            let place = RequestPath::of(&path);
            let _ = place.route(true);
            let begins = place.decoded.unwrap_or_default().starts_with("//");
            proptest::prop_assert!(!begins || path.contains('%'));
        }
    }
}
