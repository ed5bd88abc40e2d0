//! Dialling hubs by TLS. Nothing is said to whoever answers before it has proved to be of the group whose key is known.
//!
//! Never asks a clock, nor what a hub is called: the module above says why.

use std::{error::Error, io, sync::Arc};

use futures::future::BoxFuture;
use parking_lot::Mutex;
use rustls::{
    ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme,
    client::{
        Resumption,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_cert_signed_by_trust_anchor, verify_server_name,
    },
    crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature},
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::ParsedCertificate,
    sign::SingleCertAndKey,
    version::TLS13,
};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::{TlsConnector, client::TlsStream};

use super::{
    authority::{ALWAYS, NAME},
    group_key::GroupKey,
    plain_text::PlainText,
    provider::{HTTP2, provider},
};
use crate::io::{BoxedConnection, Io};

/// Why there is no secure connection, and what to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Insecure {
    /// Another key, or a certificate that it has not signed.
    #[error(
        "whoever answers there is no hub of this group, or one with another --group-secret, and was told nothing"
    )]
    Stranger,
    /// A certificate that no hub has for others than browsers.
    #[error(
        "a web server answers there, and was told nothing. It may be a hub's port for browsers: peers and hubs connect to another one, \
         which is 9080 unless the hub's operator says otherwise. Or something on the way reads along, as some proxies and virus \
         scanners do"
    )]
    Website,
    /// Plain text came back.
    #[error(
        "whoever answers there speaks no TLS, and was told nothing: this is no hub's port for that, or a hub without \
         --group-secret, or one of a version before TLS, or the network in between wants a log-in first, as hotels' do"
    )]
    NoTls,
    /// The two have no version or algorithm in common.
    #[error(
        "whoever answers there speaks another TLS than hubs do, and was told nothing: something may be in front of the hub"
    )]
    OtherTls,
    /// The connection was closed during the handshake.
    #[error(
        "whoever answers there hung up before it had proved who it is: it may be overcrowded, or speak no TLS"
    )]
    HungUp,
}

impl Insecure {
    /// What stood against a connection, if it was this that an error came of.
    pub fn within(error: &(dyn Error + 'static)) -> Option<Self> {
        let mut cause = Some(error);
        while let Some(error) = cause {
            let inner = error.downcast_ref::<io::Error>().and_then(|error| error.get_ref());
            if let Some(found) = inner.and_then(|inner| inner.downcast_ref::<Self>()) {
                return Some(*found);
            }
            cause = error.source();
        }
        None
    }

    fn of(error: &io::Error) -> Option<Self> {
        use rustls::{
            CertificateError::NotValidForNameContext,
            Error::{AlertReceived, InvalidCertificate, InvalidMessage, PeerIncompatible},
        };
        let of_tls = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
        match of_tls {
            Some(InvalidCertificate(NotValidForNameContext { .. })) => Some(Self::Website),
            Some(InvalidCertificate(_)) => Some(Self::Stranger),
            Some(InvalidMessage(_)) => Some(Self::NoTls),
            Some(AlertReceived(_) | PeerIncompatible(_)) => Some(Self::OtherTls),
            Some(_) => None,
            None => (error.kind() == io::ErrorKind::UnexpectedEof).then_some(Self::HungUp),
        }
    }
}

/// Hears by which key the group is known from now on.
type Told = dyn Fn(GroupKey) + Send + Sync;

/// Dials the hubs of one group. Cheap to clone.
#[derive(Clone)]
pub struct Client {
    tls: TlsConnector,
    known: Arc<Known>,
    plain_text: PlainText,
    /// `None`: the key stays as it was given.
    followed: Option<Arc<Told>>,
}

impl Client {
    /// Knows the hubs by `key`. With one that speaks no TLS it goes on in plain text, where that will do.
    pub fn new(key: GroupKey, plain_text: PlainText) -> Self {
        Self::with(key, None, plain_text, None)
    }

    /// A hub's, which shows the others by `own` that it is one of them. It knows them by `key`, whatever one of them says of another, or
    /// by that of `before` the group's secret was changed: so hubs can be given a new one by one. It says nothing in plain text: whoever
    /// listens at the address of a hub that is down, and be it on this machine, is not believed to be that hub.
    pub(super) fn of_hub(key: GroupKey, before: Option<GroupKey>, own: Arc<SingleCertAndKey>) -> Self {
        Self::with(key, before, PlainText::Never, Some(own))
    }

    fn with(
        key: GroupKey,
        before: Option<GroupKey>,
        plain_text: PlainText,
        own: Option<Arc<SingleCertAndKey>>,
    ) -> Self {
        let provider = provider();
        let algorithms = provider.signature_verification_algorithms;
        let known = Arc::new(Known { keys: Mutex::new(Keys { now: key, before }), algorithms });
        let config = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&TLS13])
            .expect("the provider has what TLS 1.3 needs")
            .dangerous()
            .with_custom_certificate_verifier(known.clone());
        let mut config = match own {
            Some(own) => config.with_client_cert_resolver(own),
            None => config.with_no_client_auth(),
        };
        config.alpn_protocols = vec![HTTP2.to_vec()];
        config.enable_sni = false;
        // Each connection sees the certificates.
        config.resumption = Resumption::disabled();
        Self { tls: TlsConnector::from(Arc::new(config)), known, plain_text, followed: None }
    }

    /// The same, but when hubs show that the known key was followed by another, they are known by that one from then on, and `told`
    /// hears it. Those that do not have it yet are known by the old one, until a hub no longer shows that.
    pub fn following(self, told: impl Fn(GroupKey) + Send + Sync + 'static) -> Self {
        Self { followed: Some(Arc::new(told)), ..self }
    }

    /// The same outside, where hubs are spoken to by TLS.
    pub fn around(self, io: Io) -> Io {
        let plain = io.clone();
        io.with_dial(Arc::new(move |authority: String| {
            let (tls, plain) = (self.clone(), plain.clone());
            let dialled: BoxFuture<'static, io::Result<BoxedConnection>> =
                Box::pin(async move { tls.dial(&plain, authority).await });
            dialled
        }))
    }

    async fn dial(&self, io: &Io, authority: String) -> io::Result<BoxedConnection> {
        let plain = io.dial(authority.clone()).await?;
        match self.secure(plain).await {
            Ok(secure) => Ok(Box::new(secure) as BoxedConnection),
            // A hub without --group-secret has no TLS.
            Err(error)
                if self.plain_text.will_do_to(&authority)
                    && Insecure::within(&error) == Some(Insecure::NoTls) =>
            {
                io.dial(authority).await
            }
            Err(error) => Err(error),
        }
    }

    /// TLS over `io`, to a hub of the group; else an [`Insecure`].
    pub async fn secure<S>(&self, io: S) -> io::Result<TlsStream<S>>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let name = ServerName::try_from(NAME).expect("it could be the name of a machine");
        let connected = self.tls.connect(name, io).await;
        let secure = connected.map_err(|error| Insecure::of(&error).map_or(error, io::Error::other))?;
        // Only now is it sure that the certificates are its own.
        let shown = secure.get_ref().1.peer_certificates().unwrap_or_default();
        if let Some(told) = &self.followed
            && let Some(key) = self.known.follow(shown)
        {
            told(key);
        }
        Ok(secure)
    }
}

/// By what the group is known.
#[derive(Clone, Copy, Debug)]
struct Keys {
    now: GroupKey,
    /// What will do as well, while hubs are being given another secret one by one.
    before: Option<GroupKey>,
}

/// The group's keys, and what signatures are checked with.
#[derive(Debug)]
struct Known {
    keys: Mutex<Keys>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Known {
    /// Whether a certificate was signed by `authority`, directly or through those `between`.
    fn check(
        &self,
        certificate: &CertificateDer<'_>,
        authority: &CertificateDer<'_>,
        between: &[CertificateDer<'_>],
    ) -> Result<(), rustls::Error> {
        let mut roots = RootCertStore::empty();
        roots.add(authority.clone())?;
        let certificate = ParsedCertificate::try_from(certificate)?;
        verify_server_cert_signed_by_trust_anchor(&certificate, &roots, between, ALWAYS, self.algorithms.all)
    }

    /// Goes over to the key by which a hub has got its certificate, if the newest known one vouches for it. That of `before` has no
    /// say in this: its secret may have been changed because others had it.
    fn follow(&self, shown: &[CertificateDer<'_>]) -> Option<GroupKey> {
        let [own, between @ ..] = shown else { return None };
        let authority = between.first()?;
        let key = key_of(authority).ok()?;
        let shown_as = |wanted: GroupKey| between.iter().find(|shown| key_of(shown) == Ok(wanted));
        // Only an authority in this place may still be that of other hubs. One in any other place is revoked.
        let is_in_use = |former: &GroupKey| between.get(2).is_some_and(|shown| key_of(shown) == Ok(*former));
        let mut keys = self.keys.lock();
        if key == keys.now {
            keys.before = keys.before.filter(is_in_use);
            return None;
        }
        let newest = shown_as(keys.now)?;
        if self.check(own, authority, &[]).is_err() || self.check(own, newest, between).is_err() {
            return None;
        }
        *keys = Keys { now: key, before: Some(keys.now).filter(is_in_use) };
        Some(key)
    }
}

fn key_of(authority: &CertificateDer<'_>) -> Result<GroupKey, rustls::Error> {
    let authority = ParsedCertificate::try_from(authority)?;
    Ok(GroupKey::of(&authority.subject_public_key_info()))
}

impl ServerCertVerifier for Known {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let Keys { now, before } = *self.keys.lock();
        let is_known =
            |shown: &&CertificateDer<'_>| key_of(shown).is_ok_and(|key| key == now || Some(key) == before);
        let Some(authority) = intermediates.iter().find(is_known) else {
            // Hubs of all groups call themselves the same. Who does not is none, which helps whoever has mistaken the port.
            verify_server_name(&ParsedCertificate::try_from(end_entity)?, server_name)?;
            return Err(rustls::CertificateError::UnknownIssuer.into());
        };
        self.check(end_entity, authority, intermediates)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _cert: &CertificateDer<'_>,
        _dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Err(rustls::PeerIncompatible::ServerTlsVersionIsDisabledByOurConfig.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, cert, dss, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{super::authority::Authority, *};

    #[test]
    fn neither_the_time_nor_a_borrowed_authority_has_a_say() {
        let of = |secret: &str| Authority::of(&secret.to_owned().into());
        let (group, other) = (of("the secret of a group"), of("the secret of another group"));
        let algorithms = provider().signature_verification_algorithms;
        let known = Known { keys: Mutex::new(Keys { now: group.key(), before: None }), algorithms };
        let is_good = |shown: &[CertificateDer<'_>], now: Duration| {
            let (name, now) = (ServerName::try_from("any.name").unwrap(), UnixTime::since_unix_epoch(now));
            known.verify_server_cert(&shown[0], &shown[1..], &name, &[], now).is_ok()
        };
        let (chain, _) = group.issue(None).unwrap();
        for years in [0, 56, 500] {
            assert!(is_good(&chain, Duration::from_secs(years * 31_556_952)), "in {}", 1970 + years);
        }
        let (forged, _) = other.issue(None).unwrap();
        assert!(!is_good(&forged, Duration::ZERO));
        assert!(
            !is_good(&[forged[0].clone(), chain[1].clone()], Duration::ZERO),
            "anybody can copy that one"
        );
        assert!(!is_good(&chain[..1], Duration::ZERO));
    }

    #[test]
    fn a_peer_follows_a_revoked_key_to_the_new_one_and_then_refuses_the_thief() {
        let [oldest, old, new] =
            ["the oldest", "the old", "the new"].map(|secret| Authority::of(&secret.to_owned().into()));
        let (mut chain, _) = new.issue(None).unwrap();
        chain.extend([&old, &oldest].into_iter().flat_map(|revoked| new.succession(revoked).unwrap()));

        for leaked in [&oldest, &old] {
            let algorithms = provider().signature_verification_algorithms;
            let known = Known { keys: Mutex::new(Keys { now: leaked.key(), before: None }), algorithms };
            let is_good = |shown: &[CertificateDer<'_>]| {
                known
                    .verify_server_cert(&shown[0], &shown[1..], &NAME.try_into().unwrap(), &[], ALWAYS)
                    .is_ok()
            };
            assert!(is_good(&chain));
            assert_eq!(known.follow(&chain), Some(new.key()));
            assert!(is_good(&chain) && !is_good(&leaked.issue(None).unwrap().0));
        }
    }
}
