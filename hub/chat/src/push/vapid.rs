//! A site's key, and the token by which it proves to a push service that a subscription was made for it (RFC 8292).

use std::num::NonZeroUsize;

use data_encoding::BASE64URL_NOPAD;
use lru::LruCache;
use parking_lot::Mutex;
use ring::{
    error::Unspecified,
    rand::SecureRandom,
    signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair},
};
use serde_json::json;
use sha2::{Digest, Sha256};
use url::Url;

/// Half of the longest time that is allowed, so the service's clock may be wrong either way.
const VALID_S: u64 = 12 * 3600;
/// A token is used for so long. Apple asks for at most one new token an hour.
const REUSED_S: u64 = 2 * 3600;
/// Each site needs one token for each push service.
const TOKENS_MAX: NonZeroUsize = NonZeroUsize::new(4096).unwrap();

/// A private key, as PKCS #8.
pub(crate) fn new_key(random: &dyn SecureRandom) -> Result<Vec<u8>, Unspecified> {
    Ok(EcdsaKeyPair::generate_pkcs8(&ES256, random)?.as_ref().to_vec())
}

/// What a browser subscribes with, as its `applicationServerKey`.
pub(crate) fn public_key(key: &[u8], random: &dyn SecureRandom) -> Result<String, Unspecified> {
    Ok(BASE64URL_NOPAD.encode(EcdsaKeyPair::from_pkcs8(&ES256, key, random)?.public_key().as_ref()))
}

/// Keeps each token with the time of its making, under a hash of its key and its lasting claims.
pub(crate) struct Tokens(Mutex<LruCache<[u8; 32], (u64, String)>>);

impl Tokens {
    pub fn new() -> Self {
        Self(Mutex::new(LruCache::new(TOKENS_MAX)))
    }

    /// Returns the value of the header `Authorization`.
    pub(super) fn authorization(
        &self,
        key: &[u8],
        endpoint: &Url,
        contact: Option<&str>,
        now_s: u64,
        random: &dyn SecureRandom,
    ) -> Result<String, Unspecified> {
        let mut claims = json!({"aud": endpoint.origin().ascii_serialization()});
        if let Some(contact) = contact {
            claims["sub"] = contact.into();
        }
        let hash: [u8; 32] =
            Sha256::new().chain_update(key).chain_update(claims.to_string()).finalize().into();
        let mut tokens = self.0.lock();
        if let Some((_, token)) = tokens.get(&hash).filter(|(made_s, _)| now_s.abs_diff(*made_s) < REUSED_S) {
            return Ok(token.clone());
        }

        claims["exp"] = (now_s + VALID_S).into();
        let token = sign(key, claims, random)?;
        tokens.put(hash, (now_s, token.clone()));
        Ok(token)
    }
}

fn sign(key: &[u8], claims: serde_json::Value, random: &dyn SecureRandom) -> Result<String, Unspecified> {
    let parts = [json!({"typ": "JWT", "alg": "ES256"}), claims];
    let signed = parts.map(|part| BASE64URL_NOPAD.encode(part.to_string().as_bytes())).join(".");

    let pair = EcdsaKeyPair::from_pkcs8(&ES256, key, random)?;
    let signature = BASE64URL_NOPAD.encode(pair.sign(random, signed.as_bytes())?.as_ref());
    Ok(format!("vapid t={signed}.{signature}, k={}", BASE64URL_NOPAD.encode(pair.public_key().as_ref())))
}

#[cfg(test)]
mod tests {
    use ring::rand::SystemRandom;

    use super::*;

    #[test]
    fn a_token_serves_one_key_at_one_service_for_hours() {
        let random = &SystemRandom::new();
        let keys = [new_key(random).unwrap(), new_key(random).unwrap()];
        let tokens = Tokens::new();
        let token = |key: usize, endpoint: &str, now_s| {
            let contact = Some("https://hub.example");
            tokens.authorization(&keys[key], &endpoint.parse().unwrap(), contact, now_s, random).unwrap()
        };

        let first = token(0, "https://push.example:443/a?b", 1000);
        let claims = BASE64URL_NOPAD.decode(first.split('.').nth(1).unwrap().as_bytes()).unwrap();
        let claims: serde_json::Value = serde_json::from_slice(&claims).unwrap();
        assert_eq!(
            claims,
            json!({"aud": "https://push.example", "exp": 44_200, "sub": "https://hub.example"})
        );

        assert_ne!(token(1, "https://push.example/a", 1000), first);
        assert_ne!(token(0, "https://push.example:8443/a", 1000), first);
        assert_eq!(token(0, "https://push.example/other", 4600), first);
        assert_ne!(token(0, "https://push.example/a", 1000 + REUSED_S), first);
    }
}
