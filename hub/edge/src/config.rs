//! Every bound and time-out of the HTTP edge, with the reason for its value.

use std::{path::PathBuf, time::Duration};

use loop_net::{live::Live, proxies::TrustedProxies};

use super::gate::Gate;

/// How the HTTP edge behaves. All fields have a sensible value in [`HttpConfig::default`].
#[derive(Clone, Debug)]
pub struct HttpConfig {
    /// Most open connections. For one more an idle one is closed; if there is none, it is told 503.
    pub connections_max: usize,
    /// A new connection that says nothing for this long is closed. Longer than browsers keep one that they have opened in case.
    pub first_timeout: Duration,
    /// A connection without a request for this long is closed. Longer than a browser's poll interval and than
    /// the 60 s after which common proxies drop theirs, so that the other side closes first.
    pub idle_timeout: Duration,
    /// From the first byte of a request head to its last.
    pub head_timeout: Duration,
    /// For the whole body of a request, and a second more for each 64 KiB of it.
    pub body_timeout: Duration,
    /// A client that takes no byte of its answer for this long is cut.
    pub write_stall_timeout: Duration,
    /// Most bytes of answers that clients have not taken, over all connections. Honest ones take theirs at once; with more, whoever has most
    /// of them is cut.
    pub untaken_bytes_max: usize,
    /// How long requests may go on after shutdown began.
    pub drain_timeout: Duration,
    /// Requests wait until this is open.
    pub gate: Gate,
    /// Most requests being answered at once over all connections; one more is told 503. Files get half of these places at most, and reads
    /// leave a quarter to what is written.
    pub requests_max: usize,
    /// Most connections that last, of browsers that watch a forum and of WebSockets; one more is told 503, and polls.
    pub lasting_max: usize,
    /// Longest path and query, bytes. AtomJump's page sends a message in the URL, where a character takes up to 12 bytes.
    pub url_bytes_max: usize,
    /// Longest form body, bytes. Browsers send a few thousand; whatever is in a message goes to all hubs and to volunteers.
    pub form_bytes_max: usize,
    /// Most bytes of form bodies in memory at once, over all connections.
    pub form_bytes_total_max: usize,
    /// Longest form with a picture, bytes: AtomJump takes 10 MB, which browsers send as 14 million characters.
    pub upload_bytes_max: usize,
    /// Most pictures on their way at once, over all connections; one more is told 503.
    pub uploads_max: usize,
    /// Time for a picture that has come: to be made smaller, and to be put on volunteers' machines.
    pub upload_within: Duration,
    /// Time for a read. AtomJump's front end shows a warning after 3 s, so that the answer must be there before.
    pub read_within: Duration,
    /// Time for a write. The front end re-sends after 20 s; within half of that it learns that it has to.
    pub write_within: Duration,
    /// Time for a download: thousands of messages, from volunteers' lines.
    pub download_within: Duration,
    /// Time for a search. What takes longer is left out, and that is said.
    pub search_within: Duration,
    /// By whom `X-Forwarded-*` and `Forwarded` are believed.
    pub trusted_proxies: TrustedProxies,
    /// The operator's own files, served before published ones.
    pub static_dir: Option<PathBuf>,
    /// Longest file served from `static_dir`, bytes.
    pub static_file_bytes_max: usize,
    /// Memory for files, the operator's and published ones, bytes.
    pub static_cache_bytes_max: usize,
    /// Time for a published file that is not in memory. A volunteer's line may take seconds for the largest.
    pub content_within: Duration,
    /// What the cluster's configuration decides.
    pub offers: Live<Offers>,
    /// The forum the front page shows.
    pub demo_forum: String,
}

/// The part of the edge's behaviour that can change while the hub runs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[allow(clippy::struct_excessive_bools)] // Each follows from an option of its own.
pub struct Offers {
    /// Where somebody is led who wants to pay; unset: nowhere.
    pub payment_url: Option<String>,
    /// Whether scripts of AtomJump's plugins may be asked of volunteers' own servers. Else there are none.
    pub plugins: bool,
    /// Whether mail is sent, in which links lead here.
    pub mails: bool,
    /// Whether other machines are meant to reach this port. No client counts as local then.
    pub is_public: bool,
    /// For how long a browser that has come by HTTPS asks the same host for nothing else; unset: it is told nothing.
    pub hsts: Option<Duration>,
}

impl Default for HttpConfig {
    fn default() -> Self {
        Self {
            connections_max: 16_000,
            first_timeout: Duration::from_secs(15),
            idle_timeout: Duration::from_secs(75),
            head_timeout: Duration::from_secs(10),
            body_timeout: Duration::from_secs(15),
            write_stall_timeout: Duration::from_secs(20),
            untaken_bytes_max: 512 * 1024 * 1024,
            drain_timeout: Duration::from_secs(3),
            gate: Gate::default(),
            requests_max: 8_192,
            lasting_max: 12_000,
            url_bytes_max: 56 * 1024,
            form_bytes_max: 64 * 1024,
            form_bytes_total_max: 64 * 1024 * 1024,
            upload_bytes_max: 14 * 1024 * 1024,
            uploads_max: 4,
            upload_within: Duration::from_secs(60),
            read_within: Duration::from_millis(2_500),
            write_within: loop_hub_gateway::WRITE_TIMEOUT,
            download_within: Duration::from_secs(20),
            search_within: Duration::from_secs(8),
            trusted_proxies: TrustedProxies::default(),
            static_dir: None,
            static_file_bytes_max: 8 * 1024 * 1024,
            static_cache_bytes_max: 64 * 1024 * 1024,
            content_within: Duration::from_secs(20),
            offers: Offers::default().into(),
            demo_forum: loop_proto::sites::FRONT_PAGE_FORUM.to_owned(),
        }
    }
}
