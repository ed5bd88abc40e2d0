//! Verifies the tokens of single sign-on: JWTs that a site's server has signed with one of the site's keys.

use jsonwebtoken::{
    Algorithm, DecodingKey, Validation,
    crypto::{CryptoProvider, JwtVerifier, KeyUtils},
    dangerous::insecure_decode_claims,
    errors::ErrorKind,
    signature::{Error as BadSignature, Verifier},
};
use loop_atomjump::{NAME_CHARS_MAX, clean_name, normalize};
use ring::hmac;
use serde::Deserialize;
use serde_json::Value;
use sha2::{Digest, Sha256};

/// The clocks of a site's server and of the hubs may differ by this much.
const LEEWAY_S: f64 = 30.0;
/// A token is in a page's source, so it must not be worth much for long.
const LIFETIME_S_MAX: f64 = 86_400.0;
/// OpenID Connect's limit. A longer `sub` still names its user, and is not shown to the team.
const SUB_BYTES_MAX: usize = 255;
const NO_JWT: &str = "it is no JWT with the algorithm HS256";

/// Who a token says the visitor is.
pub(super) struct Identity {
    /// A hash of `sub`, which may be an e-mail address.
    pub subject: [u8; 16],
    /// `sub` itself; empty: it is too long to keep.
    pub sub: String,
    pub name: String,
    /// Their address, if the site says that it has verified it.
    pub email: Option<String>,
}

#[derive(Deserialize)]
struct Claims {
    #[serde(default)]
    sub: Value,
    #[serde(default)]
    name: Value,
    #[serde(default)]
    exp: Value,
    #[serde(default)]
    nbf: Value,
    #[serde(default)]
    email: Value,
    #[serde(default)]
    email_verified: Value,
}

impl Claims {
    /// `exp` and `nbf`.
    fn times(&self) -> Result<(f64, Option<f64>), &'static str> {
        let seconds = |claim: &Value, wrong| {
            if claim.is_null() { Ok(None) } else { claim.as_f64().map(Some).ok_or(wrong) }
        };
        let exp = seconds(&self.exp, "exp must be a number of seconds, without quotes")?;
        let nbf = seconds(&self.nbf, "nbf must be a number of seconds, without quotes")?;
        Ok((exp.ok_or("exp is missing")?, nbf))
    }
}

/// The error tells a site's developer what is wrong, and nothing of the token.
pub(super) fn verify(token: &str, keys: &[String], site: &str, now_s: u64) -> Result<Identity, &'static str> {
    let claims = decode(token, keys, site)?;
    let (now_s, (exp, nbf)) = (now_s as f64, claims.times()?);
    let Claims { sub, name, email, email_verified, .. } = claims;
    if exp + LEEWAY_S < now_s {
        return Err("it has expired");
    }
    if exp > now_s + LIFETIME_S_MAX + LEEWAY_S {
        return Err("exp is more than 24 hours ahead; it counts seconds");
    }
    if nbf.is_some_and(|nbf| nbf > now_s + LEEWAY_S) {
        return Err("nbf is in the future");
    }
    let sub = match sub {
        Value::String(sub) if !sub.is_empty() => sub,
        // Databases number their users, and PHP keeps the type.
        Value::Number(sub) => sub.to_string(),
        _ => return Err("sub must name the user"),
    };
    let name = if name.is_null() { None } else { Some(name.as_str().ok_or("name must be a string")?) };
    let name = name.filter(|name| name.chars().count() <= NAME_CHARS_MAX).map(clean_name);
    let name = name.filter(|name| !name.trim().is_empty()).ok_or("name must have 1 to 100 characters")?;
    let subject = subject(site, &sub);
    let sub = if sub.len() <= SUB_BYTES_MAX { sub } else { String::new() };
    Ok(Identity { subject, sub, name, email: verified_address(&email, &email_verified) })
}

/// An address that cannot be used keeps nobody from signing on. Some libraries and databases write `true` as a text or a number.
fn verified_address(email: &Value, is_verified: &Value) -> Option<String> {
    let is_verified = *is_verified == true || *is_verified == "true" || *is_verified == 1;
    let email = normalize::address(email.as_str().filter(|_| is_verified)?)?;
    email.parse::<lettre::Address>().is_ok().then_some(email)
}

/// What the hubs keep of a token's `sub`.
pub(super) fn subject(site: &str, sub: &str) -> [u8; 16] {
    *Sha256::new()
        .chain_update(site)
        .chain_update(sub)
        .finalize()
        .first_chunk()
        .expect("SHA-256 has 32 bytes")
}

fn decode(token: &str, keys: &[String], site: &str) -> Result<Claims, &'static str> {
    // Only the first call installs it.
    let _ = RING.install_default();
    let mut validation = Validation::new(Algorithm::HS256);
    validation.set_audience(&[site]);
    // The library would use this machine's clock, and not the log's.
    validation.validate_exp = false;
    validation.required_spec_claims.clear();
    for key in keys {
        let decoded = DecodingKey::from_secret(key.as_bytes())
            .and_then(|key| jsonwebtoken::decode(token, &key, &validation));
        match decoded.map_err(jsonwebtoken::errors::Error::into_kind) {
            Ok(data) => return Ok(data.claims),
            Err(ErrorKind::InvalidSignature) => {}
            Err(ErrorKind::InvalidAudience) => return Err("aud names another site"),
            // The library gives up on a standard claim that is an object or a list, without its name.
            Err(ErrorKind::Json(_)) if jsonwebtoken::decode_header(token).is_ok() => {
                insecure_decode_claims::<Claims>(token).map_err(|_| NO_JWT)?.times()?;
                return Err("sub, aud and iss must be no objects");
            }
            Err(_) => return Err(NO_JWT),
        }
    }
    Err("its signature is of none of this site's keys")
}

static RING: CryptoProvider = CryptoProvider {
    signer_factory: |_, _| Err(ErrorKind::InvalidAlgorithm.into()),
    verifier_factory: |algorithm, key| match algorithm {
        Algorithm::HS256 => Ok(Box::new(Hs256(hmac::Key::new(hmac::HMAC_SHA256, key.try_get_as_bytes()?)))),
        _ => Err(ErrorKind::InvalidAlgorithm.into()),
    },
    key_utils: KeyUtils::new_unimplemented(),
};

struct Hs256(hmac::Key);

impl Verifier<Vec<u8>> for Hs256 {
    fn verify(&self, message: &[u8], signature: &Vec<u8>) -> Result<(), BadSignature> {
        hmac::verify(&self.0, message, signature).map_err(|_| BadSignature::new())
    }
}

impl JwtVerifier for Hs256 {
    fn algorithm(&self) -> Algorithm {
        Algorithm::HS256
    }
}

#[cfg(test)]
mod tests {
    use data_encoding::BASE64URL_NOPAD;
    use serde_json::json;

    use super::*;

    const KEY: &str = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";
    const NOW_S: u64 = 1_800_000_000;

    fn sign(algorithm: &str, key: &str, claims: &Value) -> String {
        let parts = [&json!({"alg": algorithm, "typ": "JWT"}), claims]
            .map(|part| BASE64URL_NOPAD.encode(part.to_string().as_bytes()));
        let kind = if algorithm == "HS512" { hmac::HMAC_SHA512 } else { hmac::HMAC_SHA256 };
        let mac = hmac::sign(&hmac::Key::new(kind, key.as_bytes()), parts.join(".").as_bytes());
        format!(
            "{}.{}",
            parts.join("."),
            if algorithm == "none" { String::new() } else { BASE64URL_NOPAD.encode(mac.as_ref()) }
        )
    }

    fn claims(name: &str, value: Value) -> Value {
        let mut claims = json!({"sub": "7", "name": "Ann", "aud": "site", "exp": NOW_S + 600});
        claims[name] = value;
        claims
    }

    fn check(token: &str) -> Result<[u8; 16], &'static str> {
        verify(token, &[KEY.replace('0', "f"), KEY.to_owned()], "site", NOW_S)
            .map(|identity| identity.subject)
    }

    #[test]
    fn subject_is_the_same_as_a_number_and_with_the_older_key() {
        let [text, number, other] = [json!("7"), json!(7), json!("8")]
            .map(|sub| check(&sign("HS256", KEY, &claims("sub", sub))).unwrap());
        assert!(text == number && text != other);
    }

    #[test]
    fn only_a_verified_address_counts() {
        for (email, is_verified, counts) in [
            (json!("ann@example.org"), json!(true), true),
            (json!("ann@example.org"), json!("true"), true),
            (json!("ann@example.org"), json!(1), true),
            (json!("ann@example.org"), json!("false"), false),
            (json!("ann@example.org"), Value::Null, false),
            (json!("ann@"), json!(true), false),
            (json!(7), json!(true), false),
        ] {
            assert_eq!(verified_address(&email, &is_verified).is_some(), counts, "{email} {is_verified}");
        }
    }

    #[test]
    fn wrong_claims_are_refused_by_their_names() {
        for (name, value, why) in [
            ("exp", json!(NOW_S - 31), "expired"),
            ("exp", json!(NOW_S * 1000), "seconds"),
            ("exp", Value::Null, "exp is missing"),
            ("exp", json!({"date": "2027-01-15"}), "exp must be a number"),
            ("nbf", json!([NOW_S]), "nbf must be a number"),
            ("sub", json!({"id": 7}), "sub"),
            ("nbf", json!(NOW_S + 31), "nbf"),
            ("aud", json!("other"), "another site"),
            ("sub", json!(""), "sub"),
            ("name", json!("x".repeat(101)), "name"),
        ] {
            let refusal = check(&sign("HS256", KEY, &claims(name, value))).unwrap_err();
            assert!(refusal.contains(why), "{name}: {refusal}");
        }
    }

    #[test]
    fn only_hs256_with_a_key_of_the_site_is_a_signature() {
        let claims = claims("iss", json!("anybody"));
        for (algorithm, key) in [
            ("none", KEY),
            ("RS256", KEY),
            ("ES256", KEY),
            ("HS512", KEY),
            ("HS256", ""),
            ("HS256", &KEY[1..]),
        ] {
            assert!(check(&sign(algorithm, key, &claims)).is_err(), "{algorithm} {key}");
        }
        assert_eq!(check(&sign("none", KEY, &claims)), Err(NO_JWT));
        assert!(check("").is_err() && check("a.b.c").is_err());
    }
}
