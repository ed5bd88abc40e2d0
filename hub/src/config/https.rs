//! How browsers are served HTTPS: by which certificate, and for how long they then insist on it.

use std::{
    net::{IpAddr, SocketAddr},
    path::Path,
    time::Duration,
};

use loop_hub_ops::acme::AcmeConfig;
use loop_net::tls::CertificateFiles;
use url::{Host, Url};

use super::{
    error::{ConfigError, invalid},
    options::Options,
};

const DAY: Duration = Duration::from_secs(24 * 3600);
/// Where somebody else has vouched for the certificate: long enough for whoever comes back, and not too long for an operator who goes back
/// to plain text.
const HSTS_USUALLY: Duration = Duration::from_secs(30 * 24 * 3600);
/// Longer than any browser remembers it.
const HSTS_DAYS_MAX: u32 = 3650;
/// The port that https:// means.
const USUAL_PORT: u16 = 443;
/// The folder in that of the data where a certificate is kept that an authority gives.
const FOLDER: &str = "certificate";
/// Let's Encrypt's.
const DIRECTORY: &str = "https://acme-v02.api.letsencrypt.org/directory";

/// What browsers are served.
#[derive(Clone, Debug, Default)]
pub struct HttpsConfig {
    /// The certificate; `None`: they are served by HTTP, unless a proxy does better.
    pub files: Option<CertificateFiles>,
    /// The certificate must be for one of these hosts. The list is empty if no option says by which name browsers come.
    pub names: Vec<String>,
    /// Who gives it; `None`: somebody else sees to that.
    pub acme: Option<AcmeConfig>,
    /// For how long those that came by HTTPS ask the same host for nothing else; `None`: they are told nothing.
    pub hsts: Option<Duration>,
    /// Whether that depends on `public-url`, which the cluster can change.
    hsts_follows_url: bool,
}

impl HttpsConfig {
    /// As the options say, for a hub that browsers reach `at` this `host:port`, with its data in that folder. A hub with a certificate that
    /// cannot be used does not start.
    pub(super) fn read(options: &Options, at: &str, data_dir: &Path) -> Result<Self, ConfigError> {
        let acme = acme(options, at)?;
        let files = match &acme {
            Some(_) => {
                let [certificate, key] =
                    ["fullchain.pem", "privkey.pem"].map(|name| data_dir.join(FOLDER).join(name));
                Some(CertificateFiles { certificate, key })
            }
            None => files(options)?,
        };
        if options.hsts_days.is_some_and(|days| days > HSTS_DAYS_MAX) {
            return invalid(format!("--hsts-days is at most {HSTS_DAYS_MAX}"));
        }
        // Browsers that insist on HTTPS do so on all ports of the host, and let nobody past a certificate that they do not know.
        // So they are not told by default where something else may have the usual port, where the owner has made the certificate,
        // or where operators come to this host by the certificate of the group.
        let has_default =
            options.hsts_days.is_none() && options.ops_listen.is_none_or(|addr| addr.ip().is_loopback());
        let is_known =
            acme.is_some() || files.as_ref().is_some_and(|files| files.is_self_made() == Ok(false));
        let owns_usual_port = is_known && options.http_listen.is_some_and(|addr| addr.port() == USUAL_PORT);
        let chosen = options.hsts_days.map(|days| DAY * days);
        let mut config = Self {
            files,
            names: names(options, at),
            acme,
            hsts: chosen.or((has_default && owns_usual_port).then_some(HSTS_USUALLY)),
            hsts_follows_url: has_default && !owns_usual_port,
        };
        config.follow_public_url(options.public_url.as_deref());
        Ok(config)
    }

    /// Lets browsers insist on HTTPS if the public address shows that this locks nobody out.
    pub(super) fn follow_public_url(&mut self, url: Option<&str>) {
        if self.hsts_follows_url {
            let host = url.and_then(|url| url.strip_prefix("https://"));
            let is_whole_host = host.is_some_and(|host| !host.trim_end_matches('/').contains([':', '/']));
            self.hsts = is_whole_host.then_some(HSTS_USUALLY);
        }
    }

    /// The options that lead to it, and `others`.
    pub(super) fn to_options(&self, others: Options) -> Options {
        let files = self.files.as_ref().filter(|_| self.acme.is_none());
        Options {
            acme: Some(self.acme.is_some()),
            acme_directory: self.acme.as_ref().map(|acme| acme.directory.clone()),
            tls_cert: files.map(|files| files.certificate.clone()),
            tls_key: files.map(|files| files.key.clone()),
            hsts_days: self.hsts.and_then(|hsts| u32::try_from(hsts.as_secs() / DAY.as_secs()).ok()),
            ..others
        }
    }
}

/// Who gives the certificate, if the hub is to see to that.
fn acme(options: &Options, at: &str) -> Result<Option<AcmeConfig>, ConfigError> {
    match options.acme {
        Some(true) if options.tls_cert.is_some() || options.tls_key.is_some() => {
            return invalid(
                "--acme has the certificate given that --tls-cert and --tls-key name: leave out these or that",
            );
        }
        Some(true) => {}
        _ if options.acme_directory.is_some() => {
            return invalid(
                "--acme-directory says who gives a certificate to a hub with --acme: give that too",
            );
        }
        _ => return Ok(None),
    }
    let name = at.rsplit_once(':').map_or(at, |(host, _)| host);
    if !name.contains('.') || name.starts_with('[') || name.parse::<IpAddr>().is_ok() {
        return invalid(format!(
            "--acme is for the name by which browsers reach this hub, and that is {at:?}: give it in --cluster, as in \
             \"1=hub1.example:9080/hub1.example:443\""
        ));
    }
    let directory = options.acme_directory.as_deref().unwrap_or(DIRECTORY);
    if !directory.starts_with("https://") {
        return invalid("--acme-directory is no address that begins with https://");
    }
    Ok(Some(AcmeConfig { name: name.to_owned(), directory: directory.to_owned() }))
}

/// Returns the hosts of the hub's own address and of `--public-url`, unless a proxy serves them with a certificate of its own.
fn names(options: &Options, at: &str) -> Vec<String> {
    let is_proxied = |url: &Url| {
        let is_forwarded = |listen: SocketAddr| {
            listen.ip().is_loopback() && url.port_or_known_default() != Some(listen.port())
        };
        options.trusted_proxies.is_some() || options.http_listen.is_none_or(is_forwarded)
    };
    let urls = [Some(format!("https://{at}")), options.public_url.clone()];
    let urls = urls.iter().flatten().filter_map(|url| Url::parse(url).ok()).filter(|url| !is_proxied(url));
    let hosts: Vec<Host> = urls.filter_map(|url| Some(url.host()?.to_owned())).collect();
    // A bare IP address may be only the one on which the hub listens.
    if !hosts.iter().any(|host| matches!(host, Host::Domain(_))) {
        return Vec::new();
    }
    let mut names: Vec<String> = hosts.iter().map(|host| host.to_string().replace(['[', ']'], "")).collect();
    names.dedup();
    names
}

fn files(options: &Options) -> Result<Option<CertificateFiles>, ConfigError> {
    let files = match (&options.tls_cert, &options.tls_key) {
        (Some(certificate), Some(key)) => {
            CertificateFiles { certificate: certificate.clone(), key: key.clone() }
        }
        (None, None) => return Ok(None),
        _ => return invalid("--tls-cert and --tls-key go together: give both, or none"),
    };
    match files.check() {
        Ok(()) => Ok(Some(files)),
        Err(why) => invalid(format!("--tls-cert and --tls-key cannot be used: {why}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(options: &Options, at: &str) -> Result<HttpsConfig, String> {
        HttpsConfig::read(options, at, Path::new("/data")).map_err(|error| error.to_string())
    }

    fn hsts(options: Options) -> Result<Option<Duration>, String> {
        read(&options, "127.0.0.1:8080").map(|https| https.hsts)
    }

    #[test]
    fn an_authority_gives_certificates_for_names_alone() {
        let asks = || Options { acme: Some(true), ..Options::default() };
        let https = read(&asks(), "hub1.example:443").unwrap();
        let AcmeConfig { name, directory } = https.acme.clone().unwrap();
        assert_eq!((name.as_str(), directory.as_str()), ("hub1.example", DIRECTORY));
        assert_eq!(https.files.as_ref().unwrap().key, Path::new("/data/certificate/privkey.pem"));
        let printed = https.to_options(Options::default());
        assert_eq!((printed.acme, printed.tls_cert, printed.tls_key), (Some(true), None, None));
        for at in ["127.0.0.1:8080", "[2001:db8::1]:443", "localhost:443"] {
            assert!(read(&asks(), at).unwrap_err().contains("--cluster"), "{at}");
        }
        let both = Options { tls_key: Some("privkey.pem".into()), ..asks() };
        assert!(read(&both, "hub1.example:443").unwrap_err().contains("--tls-key"));
        let alone = Options { acme_directory: Some(DIRECTORY.into()), ..Options::default() };
        assert!(read(&alone, "hub1.example:443").unwrap_err().contains("give that too"));
    }

    #[test]
    fn a_certificate_is_checked_for_the_names_that_the_options_state() {
        for (listen, at, public_url, expected) in [
            ("0.0.0.0:8443", "hub1.example:443", None, "hub1.example"),
            ("0.0.0.0:443", "hub1.example:443", Some("https://hub1.example/"), "hub1.example"),
            ("[::1]:8443", "[::1]:8443", Some("https://localhost:8443"), "::1 localhost"),
            ("[::1]:8443", "[::1]:8443", Some("https://chat.example"), ""),
            ("0.0.0.0:443", "0.0.0.0:443", None, ""),
        ] {
            let public_url = public_url.map(Into::into);
            let options = Options { http_listen: listen.parse().ok(), public_url, ..Options::default() };
            assert_eq!(names(&options, at).join(" "), expected);
        }
    }

    #[test]
    fn browsers_insist_on_https_where_that_locks_nobody_out() {
        let public = |url: &str| hsts(Options { public_url: Some(url.into()), ..Options::default() });
        assert_eq!(public("https://chat.example/"), Ok(Some(HSTS_USUALLY)));
        for other in ["http://chat.example", "https://chat.example:8443", "https://[2001:db8::1]"] {
            assert_eq!(public(other), Ok(None), "{other}");
        }
        let at = |port| Some(SocketAddr::from(([0, 0, 0, 0], port)));
        assert_eq!(
            hsts(Options { http_listen: at(443), ..Options::default() }),
            Ok(None),
            "a proxy's affair"
        );
        let public_url = Some("https://chat.example".into());
        let operators = Options { public_url, ops_listen: at(9180), ..Options::default() };
        assert_eq!(hsts(operators), Ok(None), "no browser knows the certificate there");
    }

    #[test]
    fn an_operator_has_the_last_word_and_can_have_them_forget_it() {
        let days = |days| Options { hsts_days: Some(days), ..Options::default() };
        assert_eq!((hsts(days(2)), hsts(days(0))), (Ok(Some(DAY * 2)), Ok(Some(Duration::ZERO))));
        let off = Options { public_url: Some("https://chat.example".into()), ..days(0) };
        assert_eq!(hsts(off), Ok(Some(Duration::ZERO)));
        assert!(hsts(days(u32::MAX)).unwrap_err().contains("--hsts-days"));
        let config = read(&days(7), "127.0.0.1:8080").unwrap();
        assert_eq!(config.to_options(Options::default()).hsts_days, Some(7));
    }
}
