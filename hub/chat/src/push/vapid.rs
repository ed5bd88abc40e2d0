//! A site's key, and the token by which it proves to a push service that a subscription was made for it (RFC 8292).

use data_encoding::BASE64URL_NOPAD;
use ring::{
    error::Unspecified,
    rand::SecureRandom,
    signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair},
};
use serde_json::json;
use url::Url;

/// Half of the longest time that is allowed, so the service's clock may be wrong either way.
const VALID_S: u64 = 12 * 3600;

/// A private key, as PKCS #8.
pub(crate) fn new_key(random: &dyn SecureRandom) -> Result<Vec<u8>, Unspecified> {
    Ok(EcdsaKeyPair::generate_pkcs8(&ES256, random)?.as_ref().to_vec())
}

/// What a browser subscribes with, as its `applicationServerKey`.
pub(crate) fn public_key(key: &[u8], random: &dyn SecureRandom) -> Result<String, Unspecified> {
    Ok(BASE64URL_NOPAD.encode(EcdsaKeyPair::from_pkcs8(&ES256, key, random)?.public_key().as_ref()))
}

/// The value of the header `Authorization`.
pub(super) fn authorization(
    key: &[u8],
    endpoint: &Url,
    base_url: &str,
    now_s: u64,
    random: &dyn SecureRandom,
) -> Result<String, Unspecified> {
    let mut claims = json!({"aud": endpoint.origin().ascii_serialization(), "exp": now_s + VALID_S});
    // The operator's contact is a `mailto:` or an `https:` address. Services refuse a token with any other.
    if base_url.starts_with("https://") {
        claims["sub"] = base_url.into();
    }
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
    fn a_token_names_the_services_origin_and_only_an_https_contact() {
        let random = &SystemRandom::new();
        let key = new_key(random).unwrap();
        for (endpoint, base_url, aud, sub) in [
            ("https://push.example:443/a?b", "https://hub.example", "https://push.example", true),
            ("https://push.example:8443/a", "http://127.0.0.1:8080", "https://push.example:8443", false),
        ] {
            let header = authorization(&key, &endpoint.parse().unwrap(), base_url, 1000, random).unwrap();
            let claims = BASE64URL_NOPAD.decode(header.split('.').nth(1).unwrap().as_bytes()).unwrap();
            let claims: serde_json::Value = serde_json::from_slice(&claims).unwrap();
            assert_eq!((claims["aud"].as_str(), claims["exp"].as_u64()), (Some(aud), Some(44_200)));
            assert_eq!(claims["sub"].as_str(), sub.then_some(base_url));
        }
    }
}
