//! Finds the problems and notes about a hub's surroundings: its certificate for browsers, its database, and who can reach it.

use std::sync::Arc;

use loop_hub_ops::{doctor::lifetime_left, health::Beside};
use loop_hub_projection::Projection;
use loop_net::{
    doctor::{Line, Verdict},
    io::Io,
    tls::Https,
};
use loop_proto::{problems::Kind, v1};

use loop_raft_store::{
    adapter::StateReader,
    machine::{Hosting, HubState},
};
use loop_realtime::{OpenTo, Realtime};
use metrics::gauge;

use super::cluster_config::ClusterConfig;
use crate::config::HubConfig;

/// Returns the function that finds them.
pub fn beside(
    io: Io,
    https: Option<Https>,
    config: &HubConfig,
    projection: Option<Arc<Projection>>,
) -> impl Fn() -> Vec<v1::Problem> + use<> {
    // With ACME, an authority gives the certificate.
    let is_given = config.https.acme.is_some();
    let hub = config.hub_id;
    move || {
        let https = https.as_ref().and_then(|https| certificate(https, is_given, io.now_ms() / 1000));
        let projection = projection.as_ref().and_then(|projection| projection.problem());
        let found = [(Kind::Certificate, https), (Kind::Projection, projection)];
        found.into_iter().filter_map(|(kind, text)| Some(kind.problem(text?).about(hub))).collect()
    }
}

const OPEN_REALTIME: &str = "this server is for your own sites, but `--realtime true` lets anybody relay Socket.IO messages through this hub";
const BINARY_LOG: &str = "the projection's database writes every row to its binary log too, where erased data stays until that log \
                          expires: grant its user SESSION_VARIABLES_ADMIN (MySQL) or BINLOG ADMIN (MariaDB), and restart this hub";

/// Returns the function that finds what the operator should know, although nothing fails.
pub(super) fn notes(
    state: StateReader,
    projection: Option<Arc<Projection>>,
    realtime: Arc<Realtime>,
    cluster_config: Arc<ClusterConfig>,
) -> Beside {
    Box::new(move || {
        let is_relaying =
            state.read(HubState::hosting) == Hosting::OwnSites && realtime.open_to() == OpenTo::Anybody;
        let is_logged = projection.as_ref().is_some_and(|projection| projection.fills_binary_log());
        let notes = [(is_relaying, OPEN_REALTIME), (is_logged, BINARY_LOG)];
        let notes = notes.into_iter().filter(|(applies, _)| *applies).map(|(_, note)| note.to_owned());
        notes.chain(cluster_config.notes()).collect()
    })
}

/// What browsers have against the certificate that they are shown, or will have soon. Sets the gauge of its expiry.
fn certificate(https: &Https, is_given: bool, now_s: u64) -> Option<String> {
    let until_s = https.good_until();
    gauge!("loop_certificate_expiry_timestamp_seconds")
        .set(until_s.map_or(f64::NAN, |until_s| until_s as f64));
    if is_given && https.is_self_made() {
        return Some(
            "browsers warn people of this hub, because no authority has given it a certificate yet: one must reach it at port 443 of \
             its name, and the hub's log says what has happened instead"
                .to_owned(),
        );
    }
    let Line { verdict, said, remedy, .. } = lifetime_left(https.good_from(), until_s, now_s);
    if verdict != Verdict::Fine {
        return Some(format!("the certificate for browsers: {said}; {remedy}"));
    }
    if let Some(why) = https.refusal() {
        return Some(format!(
            "browsers refuse this hub's certificate, because {why}: replace its files, or correct --domain or --public-url"
        ));
    }
    https.why_files_are_unusable().map(|why| {
        format!("the hub keeps its former certificate for browsers, but its next start has only the files, so replace them: {why}")
    })
}

#[cfg(test)]
mod tests {
    use loop_net::tls::CertificateFiles;

    use super::*;

    #[tokio::test]
    async fn a_certificate_that_browsers_warn_of_or_soon_refuse_is_told_to_operators() {
        const DAY_S: u64 = 86_400;
        let folder = tempfile::tempdir().unwrap();
        let [certificate, key] = ["fullchain.pem", "privkey.pem"].map(|name| folder.path().join(name));
        let files = CertificateFiles { certificate, key };
        files.make_sure("chat.example").unwrap();
        let https = Https::open(files.clone(), Vec::new(), Io::system()).unwrap();
        let until_s = https.good_until().unwrap();
        let told = |is_given, now_s| super::certificate(&https, is_given, now_s).unwrap_or_default();

        assert_eq!(told(false, until_s - 15 * DAY_S), "", "its owner has made it, and knows");
        assert!(told(true, until_s - 15 * DAY_S).contains("no authority has given"));
        assert!(told(false, until_s - 3 * DAY_S).contains("ends in 3 days"));
        assert!(told(false, until_s + DAY_S).contains("browsers refuse it"));

        let elsewhere = Https::open(files.clone(), vec!["shop.example".to_owned()], Io::system()).unwrap();
        assert!(super::certificate(&elsewhere, false, 0).unwrap().contains("does not list shop.example"));
        std::fs::write(&files.key, "").unwrap();
        https.look().unwrap_err();
        assert!(told(false, until_s - 15 * DAY_S).contains("privkey.pem"), "the next start would fail");

        let recorder = metrics_exporter_prometheus::PrometheusBuilder::new().build_recorder();
        metrics::with_local_recorder(&recorder, || told(true, until_s));
        let rendered = recorder.handle().render();
        assert!(rendered.contains(&format!("_expiry_timestamp_seconds {until_s}")), "{rendered}");
    }
}
