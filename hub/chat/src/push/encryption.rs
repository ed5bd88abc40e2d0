//! Encrypts a message for one browser (RFC 8291), as a single record of the content coding `aes128gcm` (RFC 8188).

use ring::{
    aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey},
    agreement::{ECDH_P256, EphemeralPrivateKey, UnparsedPublicKey, agree_ephemeral},
    error::Unspecified,
    hkdf::{HKDF_SHA256, KeyType, Salt},
    rand::{SecureRandom, generate},
};

/// The longest body that every push service must take.
const BODY_BYTES_MAX: u32 = 4096;
/// What the header, the delimiter and the tag leave of it.
pub(super) const PLAIN_BYTES_MAX: usize = BODY_BYTES_MAX as usize - 86 - 1 - 16;
/// Ends the last record.
const DELIMITER: u8 = 2;

/// The keys of a browser's subscription.
#[derive(Clone, Copy)]
pub(super) struct Browser<'a> {
    /// An uncompressed point of P-256.
    pub public_key: &'a [u8],
    pub auth: &'a [u8; 16],
}

/// Fails if the browser's key is no point of the curve, or the text is too long.
pub(super) fn encrypt(
    plain: &[u8],
    to: Browser<'_>,
    random: &dyn SecureRandom,
) -> Result<Vec<u8>, Unspecified> {
    if plain.len() > PLAIN_BYTES_MAX {
        return Err(Unspecified);
    }
    let private_key = EphemeralPrivateKey::generate(&ECDH_P256, random)?;
    let (public_key, salt) = (private_key.compute_public_key()?, generate(random)?.expose());
    agree_ephemeral(private_key, &UnparsedPublicKey::new(&ECDH_P256, to.public_key), |shared| {
        seal(plain, to, public_key.as_ref(), shared, &salt)
    })?
}

/// `shared` is the result of the key agreement between the browser's key and `own_key`.
fn seal(
    plain: &[u8],
    to: Browser<'_>,
    own_key: &[u8],
    shared: &[u8],
    salt: &[u8; 16],
) -> Result<Vec<u8>, Unspecified> {
    let material: [u8; 32] = derive(to.auth, shared, &[b"WebPush: info\0", to.public_key, own_key])?;
    let key: [u8; 16] = derive(salt, &material, &[b"Content-Encoding: aes128gcm\0"])?;
    let nonce = Nonce::assume_unique_for_key(derive(salt, &material, &[b"Content-Encoding: nonce\0"])?);

    let mut record = [plain, &[DELIMITER]].concat();
    let key = LessSafeKey::new(UnboundKey::new(&AES_128_GCM, &key)?);
    key.seal_in_place_append_tag(nonce, Aad::empty(), &mut record)?;
    Ok([&salt[..], &BODY_BYTES_MAX.to_be_bytes(), &[own_key.len() as u8], own_key, &record].concat())
}

/// HKDF with SHA-256.
pub(super) fn derive<const N: usize>(
    salt: &[u8],
    secret: &[u8],
    info: &[&[u8]],
) -> Result<[u8; N], Unspecified> {
    struct Length(usize);
    impl KeyType for Length {
        fn len(&self) -> usize {
            self.0
        }
    }
    let mut derived = [0; N];
    Salt::new(HKDF_SHA256, salt).extract(secret).expand(info, Length(N))?.fill(&mut derived)?;
    Ok(derived)
}

#[cfg(test)]
mod tests {
    use data_encoding::BASE64URL_NOPAD;

    use super::*;

    #[test]
    fn the_example_of_rfc_8291_comes_out() {
        let [public_key, auth, own_key, shared, salt] = [
            "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4",
            "BTBZMqHH6r4Tts7J_aSIgg",
            "BP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27mlmlMoZIIgDll6e3vCYLocInmYWAmS6TlzAC8wEqKK6PBru3jl7A8",
            "kyrL1jIIOHEzg3sM2ZWRHDRB62YACZhhSlknJ672kSs",
            "DGv6ra1nlYgDCS1FRnbzlw",
        ]
        .map(|text| BASE64URL_NOPAD.decode(text.as_bytes()).unwrap());
        let to = Browser { public_key: &public_key, auth: auth.first_chunk().unwrap() };
        let sealed = |plain: &[u8]| seal(plain, to, &own_key, &shared, salt.first_chunk().unwrap()).unwrap();
        assert_eq!(
            BASE64URL_NOPAD.encode(&sealed(b"When I grow up, I want to be a watermelon")),
            "DGv6ra1nlYgDCS1FRnbzlwAAEABBBP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27mlmlMoZIIgDll6e3vCYLocInmYWAmS6TlzAC8wEqKK6PBru3jl7A_\
             yl95bQpu6cVPTpK4Mqgkf1CXztLVBSt2Ks3oZwbuwXPXLWyouBWLVWGNWQexSgSxsj_Qulcy4a-fN"
        );
        assert_eq!(sealed(&[0; PLAIN_BYTES_MAX]).len(), 4096);
    }
}
