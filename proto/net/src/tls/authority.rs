//! The authority of a group of hubs, the certificates it gives, and the moment at which they are looked at.
//!
//! Never knows who connects. Never prints the secret it is made of.

use std::time::Duration;

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa, KeyPair,
    KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, PKCS_ED25519, PublicKeyData,
};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, UnixTime};

use super::group_key::GroupKey;
use crate::secret::Secret;

/// What every hub calls itself in its certificate. Nobody is let in or refused for it.
pub const NAME: &str = "loop-hub";

/// The moment at which every certificate is looked at. All that hubs make are good then, whatever the time is.
pub const ALWAYS: UnixTime = UnixTime::since_unix_epoch(Duration::from_secs(946_684_800));

/// Hubs that derive its key otherwise would not know one another, so this never changes.
const PURPOSE: &[u8] = b"loop-server-p2p, authority of a group";

/// What stands before the 32 bytes of a private Ed25519 key in PKCS#8 (RFC 8410).
const ED25519_PKCS8: [u8; 16] =
    [0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20];

/// A chain of certificates, the hub's own first, and the key to that one.
pub type Issued = (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>);

/// A group's authority: the same on each hub that knows the secret.
pub struct Authority {
    issuer: CertifiedIssuer<'static, KeyPair>,
    key: GroupKey,
}

impl Authority {
    /// That of the group with this secret. Takes some 20 ms.
    pub fn of(secret: &Secret) -> Self {
        Self::of_seed(&Self::seed(secret))
    }

    /// The private key that follows from the secret. Takes some 20 ms.
    pub fn seed(secret: &Secret) -> [u8; 32] {
        secret.derive(PURPOSE)
    }

    /// That of the group with this private key.
    pub fn of_seed(seed: &[u8; 32]) -> Self {
        let pkcs8 = PrivatePkcs8KeyDer::from([ED25519_PKCS8.as_slice(), seed].concat());
        let pair = KeyPair::from_pkcs8_der_and_sign_algo(&pkcs8, &PKCS_ED25519);
        let pair = pair.expect("any 32 bytes are a private key");
        let key = GroupKey::of(&pair.subject_public_key_info());
        let issuer = CertifiedIssuer::self_signed(of_authority(key), pair);
        Self { issuer: issuer.expect("a name of letters and digits can be signed"), key }
    }

    /// By what others know the group.
    pub fn key(&self) -> GroupKey {
        self.key
    }

    /// By what hubs know one another.
    pub(super) fn certificate(&self) -> &CertificateDer<'static> {
        self.issuer.der()
    }

    /// A new certificate for a hub. If the group had another secret `before`, its authority vouches for this one, so that whoever
    /// knows the group by the old key learns the new one.
    pub fn issue(&self, before: Option<&Self>) -> Result<Issued, rcgen::Error> {
        // The one kind of key that clients in all languages can check in a handshake.
        let pair = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
        let mut own = CertificateParams::new(vec![NAME.to_owned()])?;
        own.distinguished_name.push(DnType::CommonName, NAME);
        own.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        let own = own.signed_by(&pair, &*self.issuer)?;
        let mut chain: Vec<CertificateDer<'static>> = vec![own.into(), self.issuer.der().clone()];
        if let Some(before) = before {
            chain.extend([self.vouched_by(before)?, before.issuer.der().clone()]);
        }
        Ok((chain, pair.into()))
    }

    /// Returns the certificates by which peers that know only a `revoked` authority learn of this one.
    ///
    /// Their order is the reverse of that in [`Self::issue`]. Peers tell by this that no hub has the revoked secret any more.
    pub(super) fn succession(&self, revoked: &Self) -> Result<[CertificateDer<'static>; 2], rcgen::Error> {
        Ok([revoked.issuer.der().clone(), self.vouched_by(revoked)?])
    }

    fn vouched_by(&self, former: &Self) -> Result<CertificateDer<'static>, rcgen::Error> {
        Ok(of_authority(self.key).signed_by(self.issuer.key(), &*former.issuer)?.into())
    }
}

fn of_authority(key: GroupKey) -> CertificateParams {
    let mut params = CertificateParams::new(Vec::<String>::new()).expect("no name is no wrong one");
    // Authorities of different keys need different names: chains are put together by name.
    params.distinguished_name.push(DnType::CommonName, format!("hubs of {key}"));
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    params
}
