//! Decides whether this machine trusts the certificate of somebody else's server, and says in words why not.

use std::{io, sync::Arc};

use rustls::{
    CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
    client::{
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_cert_signed_by_trust_anchor, verify_server_name,
    },
    crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature},
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::ParsedCertificate,
};

use super::provider::provider;

const UNKNOWN: &str = "its certificate is self-signed, or comes from an authority that this machine does not trust. The operator can add \
                       that certificate to the file that SSL_CERT_FILE names";

const NO_NAMES: &str = "its certificate lacks a subjectAltName, and a name in its subject (CN) does not count. Make it again with that \
                        extension, such as `subjectAltName=DNS:host.example.org`";

/// The certificates that a machine trusts.
#[derive(Debug)]
pub(super) struct Trust {
    authorities: RootCertStore,
    listed: Vec<CertificateDer<'static>>,
    algorithms: WebPkiSupportedAlgorithms,
    accepts_any: bool,
}

impl Trust {
    /// Machines have some certificates that cannot be read. These are left out.
    pub fn new(listed: Vec<CertificateDer<'static>>) -> Arc<Self> {
        let mut authorities = RootCertStore::empty();
        authorities.add_parsable_certificates(listed.iter().cloned());
        let algorithms = provider().signature_verification_algorithms;
        Arc::new(Self { authorities, listed, algorithms, accepts_any: false })
    }

    /// Accepts every certificate whose key the server has.
    pub fn in_anybody() -> Arc<Self> {
        let algorithms = provider().signature_verification_algorithms;
        Arc::new(Self {
            authorities: RootCertStore::empty(),
            listed: Vec::new(),
            algorithms,
            accepts_any: true,
        })
    }
}

impl ServerCertVerifier for Trust {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if self.accepts_any {
            return Ok(ServerCertVerified::assertion());
        }
        let parsed = ParsedCertificate::try_from(own)?;
        match verify_server_cert_signed_by_trust_anchor(
            &parsed,
            &self.authorities,
            intermediates,
            now,
            self.algorithms.all,
        ) {
            // `openssl req -x509` marks its certificates as authorities, which rustls refuses for a server after it has checked the dates.
            // OpenSSL accepts one that is itself trusted.
            Err(Error::InvalidCertificate(CertificateError::Other(_))) if self.listed.contains(own) => {}
            verified => verified?,
        }
        verify_server_name(&parsed, name)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signed, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// Turns an error of TLS into a sentence about the server.
pub(super) fn in_words(error: &Error) -> io::Error {
    use CertificateError as Bad;
    let sentence = match error {
        Error::InvalidCertificate(Bad::NotValidForNameContext { presented, .. }) if presented.is_empty() => {
            NO_NAMES
        }
        // Older versions of OpenSSL give a certificate without extensions the version 1, for which rustls has no error of its own.
        Error::InvalidCertificate(Bad::Other(other))
            if other.to_string().contains("UnsupportedCertVersion") =>
        {
            NO_NAMES
        }
        Error::InvalidCertificate(Bad::UnknownIssuer | Bad::BadSignature | Bad::Other(_)) => UNKNOWN,
        Error::InvalidCertificate(Bad::Expired | Bad::ExpiredContext { .. }) => "its certificate has expired",
        Error::InvalidCertificate(Bad::NotValidYet | Bad::NotValidYetContext { .. }) => {
            "its certificate is not valid yet, or this machine's clock is wrong"
        }
        Error::InvalidCertificate(Bad::NotValidForName | Bad::NotValidForNameContext { .. }) => {
            "its certificate is for another name"
        }
        Error::InvalidCertificate(_) => "its certificate cannot be used for a server",
        Error::InvalidMessage(_) => "it does not speak TLS on this port",
        Error::AlertReceived(_) | Error::PeerIncompatible(_) => {
            "it has refused the TLS handshake. It may want a client certificate, or a version before TLS 1.2"
        }
        other => return io::Error::other(format!("the TLS handshake has failed: {other}")),
    };
    io::Error::other(sentence)
}
