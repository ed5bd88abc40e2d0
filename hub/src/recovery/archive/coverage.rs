//! Compares how many forums and files the copies of one history have. An archive-only peer's copy has all, and a volunteer's has fewer.

use loop_archive::{Cipher, Error, Folder, Generation, files_of};
use loop_raft_store::machine::HubState;

use super::history::position;

/// Whether `other` can have anything that `newest` lacks. This needs only their tables of contents.
pub fn may_have_more(other: &Generation, newest: &Generation) -> bool {
    other.base.next_forum < newest.base.next_forum
        || other.rows.keys().any(|forum| !newest.covers(*forum))
        || other.files.keys().any(|hash| !newest.files.contains_key(hash))
}

/// How many more forums and files each of the `others` has than `newest`, whose pieces are in `folder`.
///
/// Only what existed at the end of the other copy counts. So a copy gains nothing by deleted files, and loses nothing by later ones.
pub fn gains(
    others: &[&Generation],
    newest: &Generation,
    cipher: &Cipher,
    folder: &Folder,
) -> Result<Vec<usize>, Error> {
    let mut gains = vec![0; others.len()];
    if others.is_empty() {
        return Ok(gains);
    }
    let last_index = position(&newest.head).index;
    newest.replay_state(cipher, folder, &mut |state, index| {
        for (other, gain) in others.iter().zip(&mut gains) {
            if index == position(&other.head).index.max(newest.base.index).min(last_index) {
                // No number of files makes up for a forum.
                let lacks_forum = state
                    .forums()
                    .any(|forum| newest.covers(forum.id.get()) && !other.covers(forum.id.get()));
                *gain =
                    if lacks_forum { 0 } else { count(other, state).saturating_sub(count(newest, state)) };
            }
        }
    })?;
    Ok(gains)
}

fn count(generation: &Generation, state: &HubState) -> usize {
    let forums = state.forums().filter(|forum| generation.covers(forum.id.get()));
    let files = files_of(state, |file| generation.files.contains_key(&file.hash));
    forums.count() + files.count()
}
