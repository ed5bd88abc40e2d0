//! RSA-OAEP with SHA-256, for public keys that others send: what p2p-academics' clients can read. The key that would open it is never here,
//! so that how long anything takes tells nobody anything.

use data_encoding::BASE64;
use num_bigint::BigUint;
use sha2::{Digest, Sha256};

use crate::environment::random;

/// Keys of 2048 to 4096 bits. Shorter ones are broken, and longer ones cost whoever is asked.
const KEY_BYTES: std::ops::RangeInclusive<usize> = 256..=512;

const EXPONENT_BYTES_MAX: usize = 4;

const HASH_BYTES: usize = 32;

/// Longest key as text, bytes.
const PEM_BYTES_MAX: usize = 2048;

// Of DER, in which keys are written.
const INTEGER: u8 = 0x02;
const BITS: u8 = 0x03;
const SEQUENCE: u8 = 0x30;

/// Somebody's public key.
pub struct PublicKey {
    modulus: BigUint,
    exponent: BigUint,
    bytes: usize,
}

impl PublicKey {
    /// Reads what node calls a public key of the type `spki` in the format `pem`.
    pub fn read(pem: &str) -> Option<Self> {
        let text = Some(pem.trim()).filter(|pem| pem.len() <= PEM_BYTES_MAX)?;
        let text =
            text.strip_prefix("-----BEGIN PUBLIC KEY-----")?.strip_suffix("-----END PUBLIC KEY-----")?;
        let base64: String = text.split_ascii_whitespace().collect();
        let der = BASE64.decode(base64.as_bytes()).ok()?;
        let (info, _) = part(SEQUENCE, &der)?;
        let (_, rest) = part(SEQUENCE, info)?;
        let (key, _) = part(BITS, rest)?;
        let (key, _) = part(SEQUENCE, key.strip_prefix(&[0])?)?;
        let (modulus, rest) = part(INTEGER, key)?;
        let (exponent, _) = part(INTEGER, rest)?;
        if exponent.len() > EXPONENT_BYTES_MAX {
            return None;
        }
        let (modulus, exponent) = (BigUint::from_bytes_be(modulus), BigUint::from_bytes_be(exponent));
        let bytes = usize::try_from(modulus.bits().div_ceil(8)).ok()?;
        (KEY_BYTES.contains(&bytes) && modulus.bit(0)).then_some(Self { modulus, exponent, bytes })
    }

    /// Seals a text. `None`: it is too long.
    pub fn seal(&self, text: &[u8]) -> Option<Vec<u8>> {
        let padding = (self.bytes - 2 * HASH_BYTES - 2).checked_sub(text.len())?;
        let mut seed = random::<HASH_BYTES>();
        // The hash is that of the label, which is empty.
        let mut block = Sha256::digest(b"").to_vec();
        block.resize(HASH_BYTES + padding, 0);
        block.push(1);
        block.extend_from_slice(text);
        mask(&mut block, &seed);
        mask(&mut seed, &block);
        let number = BigUint::from_bytes_be(&[seed.as_slice(), &block].concat());
        let sealed = number.modpow(&self.exponent, &self.modulus).to_bytes_be();
        Some([vec![0; self.bytes - sealed.len()], sealed].concat())
    }
}

/// What the first part of some DER holds, and what comes behind it. `None`: it is of another kind.
fn part(kind: u8, der: &[u8]) -> Option<(&[u8], &[u8])> {
    let (&[found, length], rest) = der.split_first_chunk::<2>()?;
    let (length, rest) = match length {
        _ if found != kind => return None,
        0..=0x7f => (usize::from(length), rest),
        0x81 => rest.split_first().map(|(length, rest)| (usize::from(*length), rest))?,
        0x82 => {
            let (length, rest) = rest.split_first_chunk::<2>()?;
            (usize::from(u16::from_be_bytes(*length)), rest)
        }
        _ => return None,
    };
    rest.split_at_checked(length)
}

/// Hides bytes behind as many that follow from `seed` (MGF1).
fn mask(bytes: &mut [u8], seed: &[u8]) {
    for (number, part) in (0_u32..).zip(bytes.chunks_mut(HASH_BYTES)) {
        let mask = Sha256::new_with_prefix(seed).chain_update(number.to_be_bytes()).finalize();
        part.iter_mut().zip(mask).for_each(|(byte, mask)| *byte ^= mask);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// As node writes one; made for this test, with the number that opens what is sealed with it.
    const KEY: &str = "-----BEGIN PUBLIC KEY-----
MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEArdfiTk/vTWjfo+Fg4zgt
uEgJNih/dYUZTXt88Qm5KPOMs/ONLniES+bpLVQceiFeUC/+PumW/VB9879jnjLk
LLDElgFI6rhB4RbOHWypL86IQvMKU4+0Q3e0EK5M8PePgsbfXu3epQMPkjrzV7kF
5Dj3IfZTAocKfpRbqaG6kxmtzXWPsKTziKx1HCq2ADGPAx2faGLz08fNKamL6XjE
1lKvQrNyBsoCXUDDuyPKGlYLkSFWkwRRj+IWbhwP6lmvHTWDtaoex+XF94hlZCkJ
oiCF7bvNRq3qqSr7DPuqTMgHgM1XFvxtDxYrIl3+14zIWUgf9mU9Z6BvcU6s/f9c
+QIDAQAB
-----END PUBLIC KEY-----";
    const OPENS: &str = "10d9a5b8322bf4d489d0d30356cd8188fa2fd7b85c850c98a397a8f2f2c952bc80a7df49e64b8cd9e53b8c1c3a0265d7\
        996d7d76faf7455316fceda67f400439320d16a91b389266e2fac33c663ae3efb5ea1f5aa1e22cf683d4c7efcd1f6784\
        d9328e40ca4cfeb0e997cd44fc5215231b9916094fdf252dbc3a846ea5c6cad92a3035e3f2b0c98e187bae6ecb1884d2\
        e69a1f1b8ed81cb41260cff0d995ff27209ec9172cd4b879103c0096c710372f9355ed4c0752fddf88cb1aa9f0460b48\
        45e29043493f3227b314dd5a257f9c262a0c7c774733edca9ebe1e990d9e9a55aa5501dcc90b8e4bb3548d38ad9d9b8a\
        8c972af5ead35aec5188e5a56993bfbd";

    fn opened(key: &PublicKey, sealed: &[u8]) -> Vec<u8> {
        let opens = BigUint::parse_bytes(OPENS.as_bytes(), 16).unwrap();
        let hidden = BigUint::from_bytes_be(sealed).modpow(&opens, &key.modulus).to_bytes_be();
        let mut hidden = [vec![0; key.bytes - 1 - hidden.len()], hidden].concat();
        let (seed, block) = hidden.split_at_mut(HASH_BYTES);
        mask(seed, block);
        mask(block, seed);
        let (hash, text) = block.split_at(HASH_BYTES);
        assert_eq!(hash, &*Sha256::digest(b""));
        let begins = text.iter().position(|byte| *byte != 0).unwrap();
        assert_eq!(text[begins], 1);
        text[begins + 1..].to_vec()
    }

    // Shows p2p-academics 42.
    #[test]
    fn only_the_keys_owner_reads_what_is_sealed_with_it() {
        let key = PublicKey::read(KEY).unwrap();
        let sealed = key.seal(b"On rivers").unwrap();
        assert_eq!((sealed.len(), opened(&key, &sealed)), (256, b"On rivers".to_vec()));
        assert_ne!(key.seal(b"On rivers").unwrap(), sealed);
        assert!(key.seal(&[7; 190]).is_some() && key.seal(&[7; 191]).is_none());
    }

    #[test]
    fn what_is_no_key_is_refused() {
        let (begin, end) = (KEY.find('\n').unwrap(), KEY.rfind('\n').unwrap());
        for at in begin..end {
            assert!(PublicKey::read(&format!("{}{}", &KEY[..at], &KEY[end..])).is_none(), "{at}");
        }
        for at in (begin..end).step_by(9) {
            let mut changed = KEY.to_owned();
            changed.replace_range(at..=at, "A");
            // Some of these are keys, and somebody may send them.
            let _ = PublicKey::read(&changed).and_then(|key| key.seal(b"a"));
        }
        assert!(
            PublicKey::read("").is_none() && PublicKey::read(&KEY.replace("PUBLIC", "RSA PUBLIC")).is_none()
        );
    }
}
