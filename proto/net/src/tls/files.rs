//! HTTPS for browsers, by a certificate in files that somebody renews.

use std::{
    fmt, io,
    path::{Path, PathBuf},
    sync::{Arc, Weak},
    time::Duration,
};

use loop_proto::time::{LAST_SECOND, spelt};
use parking_lot::{Mutex, RwLock};
use rustls::{
    CertificateError, RootCertStore, ServerConfig,
    client::{verify_server_cert_signed_by_trust_anchor, verify_server_name},
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime, pem::PemObject},
    server::{ClientHello, ParsedCertificate, ResolvesServerCert},
    sign::CertifiedKey,
};
use tokio::{task::spawn_blocking, time::sleep};

use super::{
    plain_text::PlainText,
    provider::{ACME, HTTP1, HTTP2, provider},
    self_made,
    server::Server,
};
use crate::{
    io::{Acceptor, Io},
    paths, private_file,
};

/// How often it is looked whether the files have changed.
const LOOK_EVERY: Duration = Duration::from_secs(10);

/// No chain of certificates is nearly as long, bytes.
const BYTES_MAX: u64 = 1 << 20;

/// What is said to whoever asks by http:// from another machine.
const REFUSAL: &str = "this port speaks HTTPS: ask for the same address with https://";

/// Before every certificate.
const BEGINNING_OF_TIME: UnixTime = UnixTime::since_unix_epoch(Duration::ZERO);
/// The last second that a certificate can name.
const END_OF_TIME: UnixTime = UnixTime::since_unix_epoch(Duration::from_secs(LAST_SECOND));

/// Where a certificate and its key are, both as PEM: the certificate first of its chain, as `fullchain.pem` has it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateFiles {
    /// The chain.
    pub certificate: PathBuf,
    /// The private key.
    pub key: PathBuf,
}

/// What is in the two files.
type Texts = (Vec<u8>, Vec<u8>);

impl CertificateFiles {
    /// What is wrong with them, if browsers could not be served so.
    pub fn check(&self) -> Result<(), String> {
        self.read().and_then(|texts| self.certified(&texts)).map(drop)
    }

    /// From when browsers take the certificate, Unix time in seconds.
    pub fn good_from(&self) -> Result<u64, String> {
        good_from(&self.own()?)
    }

    /// Until when browsers take the certificate, Unix time in seconds; `None`: for ever.
    pub fn good_until(&self) -> Result<Option<u64>, String> {
        good_until(&self.own()?)
    }

    /// Whether whoever uses the certificate has made it: nobody else vouches for it.
    pub fn is_self_made(&self) -> Result<bool, String> {
        is_self_made(&self.own()?)
    }

    /// Returns why browsers would refuse the certificate at this time, if they come by one of `names`.
    pub fn refusal(&self, names: &[String], now_s: u64) -> Option<String> {
        self.own().map_or_else(Some, |own| refusal(&own, names, now_s))
    }

    /// Whether an authority should be asked for another one for `name`: at the latest when a third of this one's time is left.
    pub fn is_due(&self, name: &str, now_s: u64) -> bool {
        let look = || {
            let own = self.own()?;
            let from = good_from(&own)?;
            let until = good_until(&own)?.unwrap_or(LAST_SECOND);
            let is_old = now_s >= until - until.saturating_sub(from) / 3;
            Ok::<_, String>(is_old || !is_for(&own, name) || is_self_made(&own)?)
        };
        look().unwrap_or(true)
    }

    /// Puts others there, both as PEM.
    pub fn replace(&self, certificate: &str, key: &str) -> io::Result<()> {
        private_file::replace(&self.key, key.as_bytes())?;
        private_file::replace(&self.certificate, certificate.as_bytes())
    }

    /// Sees to it that there is one by which HTTPS can be spoken, and be it that browsers warn of it.
    pub fn make_sure(&self, name: &str) -> io::Result<()> {
        if self.check().is_ok() {
            return Ok(());
        }
        let (certificate, key) = self_made::certificate(name, None).map_err(io::Error::other)?;
        self.replace(&certificate.pem(), &key.serialize_pem())
    }

    fn own(&self) -> Result<CertificateDer<'static>, String> {
        let certified = self.certified(&self.read()?)?;
        certified.cert.first().cloned().ok_or_else(|| format!("{}: it is empty", self.certificate.display()))
    }

    fn read(&self) -> Result<Texts, String> {
        let read = |path: &Path| {
            let text = paths::read(path, BYTES_MAX).and_then(|bytes| crate::settings::decode_lossy(&bytes));
            text.map(String::into_bytes).map_err(|error| format!("{}: {error}", path.display()))
        };
        Ok((read(&self.certificate)?, read(&self.key)?))
    }

    fn certified(&self, (certificate, key): &Texts) -> Result<CertifiedKey, String> {
        let (chain_at, key_at) = (self.certificate.display(), self.key.display());
        let chain: Vec<CertificateDer<'static>> = CertificateDer::pem_slice_iter(certificate)
            .collect::<Result<_, _>>()
            .map_err(|error| format!("{chain_at}: {error}"))?;
        let key = PrivateKeyDer::from_pem_slice(key).map_err(|error| format!("{key_at}: {error}"))?;
        let certified = CertifiedKey::from_der(chain, key, &provider());
        certified.map_err(|error| format!("{chain_at} and {key_at}: {error}"))
    }
}

fn is_for(own: &CertificateDer<'_>, name: &str) -> bool {
    let (Ok(own), Ok(name)) = (ParsedCertificate::try_from(own), ServerName::try_from(name)) else {
        return false;
    };
    verify_server_name(&own, &name).is_ok()
}

/// Returns why browsers would refuse a certificate. Any one of `names` will do, and without names only its time counts.
fn refusal(own: &CertificateDer<'_>, names: &[String], now_s: u64) -> Option<String> {
    let from_s = good_from(own).unwrap_or(0);
    let until_s = good_until(own).ok().flatten().unwrap_or(u64::MAX);
    let spell = |seconds: u64| spelt(Duration::from_secs(seconds));
    if !names.is_empty() && !names.iter().any(|name| is_for(own, name)) {
        Some(format!("its subjectAltName does not list {}", names.join(" or ")))
    } else if now_s < from_s {
        Some(format!("it only becomes valid in {}", spell(from_s - now_s)))
    } else if now_s > until_s {
        Some(format!("it ended {} ago", spell(now_s - until_s)))
    } else {
        None
    }
}

/// The first second at which a certificate is good.
fn good_from(own: &CertificateDer<'_>) -> Result<u64, String> {
    Ok(match wrong_with(own, &RootCertStore::empty(), BEGINNING_OF_TIME)? {
        Some(CertificateError::NotValidYetContext { not_before, .. }) => not_before.as_secs(),
        _ => 0,
    })
}

/// The last second at which a certificate is good; `None`: it has none.
fn good_until(own: &CertificateDer<'_>) -> Result<Option<u64>, String> {
    // Its time is looked at before anything else is.
    Ok(match wrong_with(own, &RootCertStore::empty(), END_OF_TIME)? {
        Some(CertificateError::ExpiredContext { not_after, .. }) => Some(not_after.as_secs()),
        _ => None,
    })
}

/// Whether a certificate vouches for itself.
fn is_self_made(own: &CertificateDer<'_>) -> Result<bool, String> {
    let mut itself = RootCertStore::empty();
    itself.add(own.clone()).map_err(|error| error.to_string())?;
    let then = good_until(own)?.map(Duration::from_secs).map_or(END_OF_TIME, UnixTime::since_unix_epoch);
    // Two that are called the same need not be one.
    let wrong = wrong_with(own, &itself, then)?;
    Ok(!matches!(wrong, Some(CertificateError::UnknownIssuer | CertificateError::BadSignature)))
}

/// What browsers that know `authorities` would have against a certificate `then`.
fn wrong_with(
    own: &CertificateDer<'_>,
    authorities: &RootCertStore,
    then: UnixTime,
) -> Result<Option<CertificateError>, String> {
    let own = ParsedCertificate::try_from(own).map_err(|error| error.to_string())?;
    let known = provider().signature_verification_algorithms;
    match verify_server_cert_signed_by_trust_anchor(&own, authorities, &[], then, known.all) {
        Ok(()) => Ok(None),
        Err(rustls::Error::InvalidCertificate(wrong)) => Ok(Some(wrong)),
        Err(error) => Err(error.to_string()),
    }
}

/// What is shown now.
struct Newest {
    files: CertificateFiles,
    /// Browsers come by one of these host names.
    names: Vec<String>,
    io: Io,
    /// What was in them when the certificate was loaded. Locked while somebody looks there.
    known: Mutex<Texts>,
    certificate: RwLock<Arc<CertifiedKey>>,
    /// This says why the last look has not taken what is in the files.
    unusable: Mutex<Option<String>>,
    /// To an authority that wants to see whose name this is.
    proof: RwLock<Option<Arc<CertifiedKey>>>,
}

impl Newest {
    fn open(files: CertificateFiles, names: Vec<String>, io: Io) -> Result<Arc<Self>, String> {
        let texts = files.read()?;
        let certificate = RwLock::new(Arc::new(files.certified(&texts)?));
        let known = Mutex::new(texts);
        Ok(Arc::new(Self {
            files,
            names,
            io,
            known,
            certificate,
            unusable: Mutex::default(),
            proof: RwLock::default(),
        }))
    }

    /// Shows what is in the files now, unless that is worse. Returns whether it is something else.
    fn look(&self) -> Result<bool, String> {
        let mut known = self.known.lock();
        let loaded = self.load(&mut known);
        *self.unusable.lock() = loaded.clone().err();
        loaded
    }

    fn load(&self, known: &mut Texts) -> Result<bool, String> {
        let texts = self.files.read()?;
        if texts == *known {
            return Ok(false);
        }
        let new = self.files.certified(&texts)?;
        if let Some(why) = self.why_worse(&new) {
            return Err(format!("{}: {why}", self.files.certificate.display()));
        }
        *self.certificate.write() = Arc::new(new);
        *known = texts;
        Ok(true)
    }

    /// Returns why browsers would refuse a new certificate, unless they refuse the present one too.
    fn why_worse(&self, new: &CertifiedKey) -> Option<String> {
        let shown = self.certificate.read().clone();
        let (shown, new) = shown.cert.first().zip(new.cert.first())?;
        if self.refusal(shown).is_some() {
            return None;
        }
        let loses_authority = is_self_made(new) == Ok(true) && is_self_made(shown) == Ok(false);
        self.refusal(new).or_else(|| loses_authority.then(|| "no authority has signed it".to_owned()))
    }

    fn refusal(&self, own: &CertificateDer<'_>) -> Option<String> {
        refusal(own, &self.names, self.io.now_ms() / 1000)
    }
}

/// The key is nobody's affair.
impl fmt::Debug for Newest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Newest").field("files", &self.files).finish_non_exhaustive()
    }
}

impl ResolvesServerCert for Newest {
    fn resolve(&self, client_hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        match client_hello.alpn().is_some_and(|mut spoken| spoken.any(|protocol| protocol == ACME)) {
            true => self.proof.read().clone(),
            false => Some(self.certificate.read().clone()),
        }
    }
}

/// HTTPS on the ports for browsers. Cheap to clone.
#[derive(Clone)]
pub struct Https {
    config: ServerConfig,
    newest: Arc<Newest>,
}

impl Https {
    /// Serves browsers that come by one of `names`, and follows changes of the files. Must be called within a tokio runtime.
    pub fn open(files: CertificateFiles, names: Vec<String>, io: Io) -> io::Result<Self> {
        let newest = Newest::open(files, names, io).map_err(io::Error::other)?;
        tokio::spawn(follow(Arc::downgrade(&newest)));
        let mut config = ServerConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .map_err(io::Error::other)?
            .with_no_client_auth()
            .with_cert_resolver(newest.clone());
        config.alpn_protocols = [HTTP2, HTTP1, ACME].map(<[u8]>::to_vec).into();
        Ok(Self { config, newest })
    }

    /// From when browsers take the certificate that they are shown, Unix time in seconds.
    pub fn good_from(&self) -> u64 {
        let shown = self.newest.certificate.read().clone();
        shown.cert.first().and_then(|own| good_from(own).ok()).unwrap_or(0)
    }

    /// Until when browsers take the certificate that they are shown, Unix time in seconds; `None`: for ever.
    pub fn good_until(&self) -> Option<u64> {
        let shown = self.newest.certificate.read().clone();
        shown.cert.first().and_then(|own| good_until(own).ok().flatten())
    }

    /// Whether nobody but its user vouches for the certificate that browsers are shown.
    pub fn is_self_made(&self) -> bool {
        let shown = self.newest.certificate.read().clone();
        shown.cert.first().is_some_and(|own| is_self_made(own) == Ok(true))
    }

    /// Returns why browsers refuse the certificate that they are shown.
    pub fn refusal(&self) -> Option<String> {
        let shown = self.newest.certificate.read().clone();
        self.newest.refusal(shown.cert.first()?)
    }

    /// Returns why the certificate in the files is not the one that is shown. The next start has only the files.
    pub fn why_files_are_unusable(&self) -> Option<String> {
        self.newest.unusable.lock().clone()
    }

    /// Shows what is in the files now, without waiting until somebody looks there.
    pub fn look(&self) -> Result<(), String> {
        self.newest.look().map(drop)
    }

    /// Shows an authority that asks for it that this is the server of `name`; `proof`: the hash of what the two have agreed on.
    pub fn prove(&self, name: &str, proof: &[u8; 32]) -> io::Result<()> {
        let (certificate, key) = self_made::certificate(name, Some(proof)).map_err(io::Error::other)?;
        let key = provider().key_provider.load_private_key(key.into()).map_err(io::Error::other)?;
        // Not `from_der`: it reads the certificate, and refuses one that says something only such authorities know.
        let certified = CertifiedKey::new(vec![certificate.into()], key);
        *self.newest.proof.write() = Some(Arc::new(certified));
        Ok(())
    }

    /// `acceptor`, on which HTTPS is spoken; programs on this machine, such as a proxy, may go on by HTTP.
    pub fn on(&self, acceptor: Box<dyn Acceptor>) -> Box<dyn Acceptor> {
        Server::new(self.config.clone(), PlainText::OnThisMachine, REFUSAL).on(acceptor)
    }
}

/// Looks after the files for as long as anybody is served by them. What is half written, or wrong, is told and not taken.
async fn follow(newest: Weak<Newest>) {
    let mut told = String::new();
    loop {
        sleep(LOOK_EVERY).await;
        let Some(newest) = newest.upgrade() else { return };
        let Ok(looked) = spawn_blocking(move || newest.look()).await else { return };
        match looked {
            Ok(true) => {
                told.clear();
                tracing::info!("browsers are shown the new certificate from now on");
            }
            Ok(false) => told.clear(),
            Err(why) if why != told => {
                tracing::warn!(why, "browsers are still shown the certificate from before");
                told = why;
            }
            Err(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use data_encoding::BASE64;
    use rcgen::{
        BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair, PKCS_ECDSA_P256_SHA256,
        date_time_ymd,
    };
    use tokio::io::duplex;

    use super::{
        super::{authority::Authority, client::Client},
        *,
    };
    use crate::io::Handshake;

    fn pem(kind: &str, der: &[u8]) -> String {
        format!("-----BEGIN {kind}-----\n{}\n-----END {kind}-----\n", BASE64.encode(der))
    }

    #[test]
    fn a_certificate_is_known_that_nobody_else_vouches_for() {
        let folder = tempfile::tempdir().unwrap();
        let [certificate, key] = ["fullchain.pem", "privkey.pem"].map(|name| folder.path().join(name));
        let files = CertificateFiles { certificate, key };
        let (chain, key) =
            Authority::of(&"whoever gives certificates".to_owned().into()).issue(None).unwrap();
        fs::write(&files.certificate, pem("CERTIFICATE", &chain[0])).unwrap();
        fs::write(&files.key, pem("PRIVATE KEY", key.secret_der())).unwrap();
        assert_eq!(files.is_self_made(), Ok(false));

        let pair = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).unwrap();
        fs::write(&files.key, pem("PRIVATE KEY", &pair.serialize_der())).unwrap();
        // Many programs make an authority of each, that vouches for itself alone.
        for is_ca in [IsCa::NoCa, IsCa::Ca(BasicConstraints::Unconstrained)] {
            let mut params = CertificateParams::new(vec!["chat.example".to_owned()]).unwrap();
            (params.is_ca, params.not_after) = (is_ca, date_time_ymd(2026, 3, 1));
            fs::write(&files.certificate, pem("CERTIFICATE", params.self_signed(&pair).unwrap().der()))
                .unwrap();
            assert_eq!(files.is_self_made(), Ok(true));
        }
    }

    #[test]
    fn another_certificate_is_due_in_time_and_at_once_if_this_one_is_self_made_or_for_another_name() {
        let folder = tempfile::tempdir().unwrap();
        let [certificate, key] =
            ["new/fullchain.pem", "new/privkey.pem"].map(|name| folder.path().join(name));
        let files = CertificateFiles { certificate, key };
        let day = |days: u64| 1_767_225_600 + days * 86_400;
        assert!(files.is_due("chat.example", day(0)), "there is none");
        files.make_sure("chat.example").unwrap();
        let made = fs::read(&files.certificate).unwrap();
        files.make_sure("chat.example").unwrap();
        assert!(fs::read(&files.certificate).unwrap() == made && files.is_due("chat.example", day(0)));

        let [authority, own] = [(); 2].map(|()| KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).unwrap());
        let authority = CertifiedIssuer::self_signed(CertificateParams::default(), authority).unwrap();
        let mut params = CertificateParams::new(vec!["chat.example".to_owned()]).unwrap();
        (params.not_before, params.not_after) = (date_time_ymd(2026, 1, 1), date_time_ymd(2026, 4, 1));
        let given = params.signed_by(&own, &*authority).unwrap();
        files.replace(&given.pem(), &own.serialize_pem()).unwrap();
        assert!(!files.is_due("chat.example", day(59)) && files.is_due("chat.example", day(60)));
        assert_eq!(files.good_from(), Ok(day(0)));
        assert!(files.is_due("www.example", day(0)));
    }

    #[test]
    fn it_is_known_until_when_browsers_take_a_certificate() {
        let folder = tempfile::tempdir().unwrap();
        let [certificate, key] = ["fullchain.pem", "privkey.pem"].map(|name| folder.path().join(name));
        let pair = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).unwrap();
        let mut params = CertificateParams::new(vec!["chat.example".to_owned()]).unwrap();
        params.not_after = date_time_ymd(2026, 3, 1);
        fs::write(&certificate, pem("CERTIFICATE", params.self_signed(&pair).unwrap().der())).unwrap();
        fs::write(&key, pem("PRIVATE KEY", &pair.serialize_der())).unwrap();
        assert_eq!(CertificateFiles { certificate, key }.good_until(), Ok(Some(1_772_323_200)));
    }

    #[tokio::test]
    async fn a_certificate_that_browsers_would_refuse_does_not_replace_one_that_they_take() {
        let folder = tempfile::tempdir().unwrap();
        let [certificate, key] = ["fullchain.pem", "privkey.pem"].map(|name| folder.path().join(name));
        let files = CertificateFiles { certificate, key };
        let [authority, own] = [(); 2].map(|()| KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).unwrap());
        let authority = CertifiedIssuer::self_signed(CertificateParams::default(), authority).unwrap();
        let issue = |name: &str, from: i32, until: i32, is_signed: bool| {
            let mut params = CertificateParams::new(vec![name.to_owned()]).unwrap();
            params.not_before = date_time_ymd(from, 1, 1);
            params.not_after = date_time_ymd(until, 1, 1);
            let issued =
                if is_signed { params.signed_by(&own, &*authority) } else { params.self_signed(&own) };
            files.replace(&issued.unwrap().pem(), &own.serialize_pem()).unwrap();
        };
        let open = || Https::open(files.clone(), vec!["chat.example".to_owned()], Io::system()).unwrap();
        issue("chat.example", 2020, 3000, true);
        let https = open();

        for (name, from, until, is_signed, why) in [
            ("shop.example", 2020, 3000, true, "does not list chat.example"),
            ("chat.example", 2999, 3000, true, "only becomes valid in"),
            ("chat.example", 2020, 2021, true, "it ended"),
            ("chat.example", 2020, 3000, false, "no authority"),
        ] {
            issue(name, from, until, is_signed);
            assert!(https.look().unwrap_err().contains(why), "{why}");
            assert!(https.why_files_are_unusable().unwrap().contains(why), "{why}");
            assert_eq!((https.refusal(), https.is_self_made()), (None, false), "{why}");
            assert_eq!(open().refusal().is_some(), is_signed, "a start has no other certificate: {why}");
        }
        issue("*.example.org", 2020, 3000, true);
        let started_wrong = open();
        issue("chat.example", 2021, 3000, true);
        for https in [https, started_wrong] {
            https.look().unwrap();
            assert_eq!((https.refusal(), https.why_files_are_unusable()), (None, None));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_renewed_certificate_is_taken_once_it_is_whole() {
        let folder = tempfile::tempdir().unwrap();
        let files = CertificateFiles {
            certificate: folder.path().join("fullchain.pem"),
            key: folder.path().join("privkey.pem"),
        };
        let authority = Authority::of(&"whoever gives certificates".to_owned().into());
        let renew = || {
            let (chain, key) = authority.issue(None).unwrap();
            let text: String = chain.iter().map(|der| pem("CERTIFICATE", der)).collect();
            (chain[0].clone(), text, pem("PRIVATE KEY", key.secret_der()))
        };
        let write = |path: &Path, text: &str| fs::write(path, text).unwrap();
        let (first, chain, key) = renew();
        write(&files.certificate, &chain);
        assert!(files.check().unwrap_err().contains("privkey.pem"), "there is no key yet");
        write(&files.key, &key);
        files.check().unwrap();

        let newest = Newest::open(files.clone(), Vec::new(), Io::system()).unwrap();
        tokio::spawn(follow(Arc::downgrade(&newest)));
        let shown = || newest.certificate.read().cert[0].clone();
        let (second, chain, key) = renew();
        write(&files.certificate, &chain);
        sleep(LOOK_EVERY * 3).await;
        assert_eq!(shown(), first, "its key is still the old one");
        write(&files.key, &key);
        sleep(LOOK_EVERY * 3).await;
        assert_eq!(shown(), second);
        let (third, chain, key) = renew();
        files.replace(&chain, &key).unwrap();
        assert_eq!((newest.look(), newest.look()), (Ok(true), Ok(false)), "each is loaded once");
        assert_eq!(shown(), third);

        let server = Server::new(
            Https::open(files, Vec::new(), Io::system()).unwrap().config,
            PlainText::OnThisMachine,
            REFUSAL,
        );
        let ((browser, hub), from) = (duplex(64 << 10), "192.0.2.1:5".parse().unwrap());
        let client = Client::new(authority.key(), PlainText::Never);
        let (greeted, secure) = tokio::join!(server.greet(Box::new(hub), from), client.secure(browser));
        assert!(secure.is_ok() && greeted.is_some_and(|greeted| greeted.is_secure));
    }
}
