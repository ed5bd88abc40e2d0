//! The proof of work that visitors without history give while a site is flooded.
//!
//! It is PBKDF2, because browsers compute that natively, so a spammer's program is hardly faster than a visitor's page. Four small
//! puzzles take a more even time than one large one. Hubs store nothing: the seed is a MAC of the request's id and an expiry, and the
//! log takes each request only once.

use std::num::NonZeroU32;

use data_encoding::HEXLOWER;
use loop_hub_gateway::{SessionKind, write::Write};
use loop_proto::ids::RequestId;
use ring::{digest, hmac, pbkdf2};

const ITERATIONS: NonZeroU32 = NonZeroU32::new(1024).unwrap();
/// Leading zero bits of a solution.
const BITS: u32 = 10;
const SOLUTIONS: usize = 4;
/// Short, so that solutions cannot be saved up.
const VALID_S: u64 = 60;

/// Returns what a challenge is bound to, which must be the same when the write is sent again.
///
/// That is usually its request id. A program's post without an idempotency key gets a new one each time, so its content counts instead.
pub fn subject(write: &Write) -> RequestId {
    let is_keyless = write.is_strict && write.msg_id.as_deref() == Some("");
    let Some(post) = write.post().filter(|_| is_keyless) else { return write.request_id };
    let client = &write.client;
    let sender = if client.session_kind == SessionKind::Unnamed {
        client.address.to_string()
    } else {
        client.session_id.clone()
    };
    let content = format!("{:?}", (sender, write.forum.key.0, &post.name, &post.text, post.recipient));
    let hash = digest::digest(&digest::SHA256, content.as_bytes());
    RequestId(std::array::from_fn(|at| hash.as_ref()[at]))
}

/// A challenge for one request, as clients get it.
pub fn issue(secret: &[u8], request: RequestId, now_s: u64) -> String {
    format!("pbkdf2-sha256 {ITERATIONS} {BITS} {SOLUTIONS} {}", seed(secret, request, now_s + VALID_S))
}

/// Checks a proof: the seed and the solutions in ascending order, with dots between.
pub fn verify(secret: &[u8], request: RequestId, now_s: u64, proof: &str) -> bool {
    let mut parts = proof.split('.');
    let given = parts.next().unwrap_or_default();
    let expires_s = given.split('-').next().and_then(|seconds| seconds.parse().ok()).unwrap_or(0);
    let Ok(nonces) = parts.map(str::parse).collect::<Result<Vec<u32>, _>>() else { return false };
    expires_s >= now_s
        && given == seed(secret, request, expires_s)
        && nonces.len() == SOLUTIONS
        && nonces.is_sorted_by(|one, next| one < next)
        && nonces.iter().all(|nonce| is_solution(given, *nonce))
}

fn seed(secret: &[u8], request: RequestId, expires_s: u64) -> String {
    let message = [b"challenge".as_slice(), &request.0, &expires_s.to_be_bytes()].concat();
    let mac = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret), &message);
    format!("{expires_s}-{}", HEXLOWER.encode(&mac.as_ref()[..12]))
}

fn is_solution(seed: &str, nonce: u32) -> bool {
    let mut hash = [0; 4];
    pbkdf2::derive(
        pbkdf2::PBKDF2_HMAC_SHA256,
        ITERATIONS,
        nonce.to_string().as_bytes(),
        seed.as_bytes(),
        &mut hash,
    );
    u32::from_be_bytes(hash).leading_zeros() >= BITS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proof_holds_only_for_its_request_its_site_and_a_minute() {
        let (request, seed) = (RequestId([1; 16]), seed(b"site", RequestId([1; 16]), 1060));
        assert!(issue(b"site", request, 1000).ends_with(&seed));
        // Found with Python's hashlib.
        let [a, b, c, d] = [554, 3510, 4315, 5248];
        let proof = format!("{seed}.{a}.{b}.{c}.{d}");
        assert!(verify(b"site", request, 1060, &proof));
        assert!(!verify(b"site", request, 1061, &proof));
        assert!(!verify(b"other", request, 1000, &proof));
        assert!(!verify(b"site", RequestId([2; 16]), 1000, &proof));
        for short in [format!("{a}.{a}.{a}.{a}"), format!("{a}.{b}.{c}"), format!("{a}.{b}.{c}.{}", d + 1)] {
            assert!(!verify(b"site", request, 1000, &format!("{seed}.{short}")), "{short}");
        }
    }
}
