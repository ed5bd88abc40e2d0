//! Gives an image with an idempotency key its number, and notices when that key comes again with another image.
//!
//! The upper half of the number depends only on the key, and the lower half also on the image. So a retry gets the same number, and
//! all images with one key are neighbours.

use loop_hub_gateway::AccessRefusal;
use loop_proto::{content::ContentHash, session::IdempotencyKey, uploads::UploadName};
use loop_raft_store::machine::HubState;

const LOWER_HALF: u64 = u32::MAX as u64;

pub(super) fn number_of(key: IdempotencyKey, image: ContentHash) -> u64 {
    let derive = |purpose, data: &[u8]| u128::from_be_bytes(key.derive(purpose, data)) as u64;
    derive("image key", b"") & !LOWER_HALF | derive("image", &image.0) & LOWER_HALF
}

/// Refuses an image whose key another image of this session's user has had, for as long as hubs recognise the retries of posts.
pub(super) fn check_unused(state: &HubState, session: &str, name: UploadName) -> Result<(), AccessRefusal> {
    let Some(user) = state.user_of(session) else { return Ok(()) };
    if state.uploads().upload(UploadName { user, ..name }).is_some() {
        return Ok(());
    }
    let before_first =
        UploadName { user, number: (name.number & !LOWER_HALF).saturating_sub(1), is_document: true };
    let last = UploadName { user, number: name.number | LOWER_HALF, is_document: true };
    let since_ms = state.elapsed_time().0.saturating_sub(state.bounds().receipt_age_ms);
    let mut with_key = state.uploads().after(Some(before_first)).take_while(|(name, _)| *name <= last);
    if with_key.any(|(_, other)| other.stored_at.0 > since_ms) {
        Err(AccessRefusal::KeyReused)
    } else {
        Ok(())
    }
}
