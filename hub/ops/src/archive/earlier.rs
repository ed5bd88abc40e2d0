//! Keeps an older generation in a copy, for as long as it has a forum that the newest one lacks.
//!
//! A peer that was long away needs a new generation, and the hubs cannot read a forum whose volunteers are all offline. The old
//! generation may then be that forum's last copy. So the new head lists the old one as an *earlier* head, which a recovery can choose.

use std::collections::BTreeSet;

use loop_archive::{Cipher, Error, Generation};
use loop_proto::{content::ContentHash, v1};

use super::link::Link;

/// Returns a head and those that it lists, without any nesting.
pub(super) fn with_earlier(mut head: v1::ArchiveHead) -> Vec<v1::ArchiveHead> {
    let earlier = std::mem::take(&mut head.earlier);
    std::iter::once(head).chain(earlier).collect()
}

/// Returns those of the `heads` that have one of the `lacking` forums intact.
pub(super) async fn needed(
    link: &Link,
    cipher: &Cipher,
    heads: &[v1::ArchiveHead],
    lacking: &[u32],
) -> Result<Vec<v1::ArchiveHead>, Error> {
    let mut needed = Vec::new();
    for head in heads.iter().filter(|_| !lacking.is_empty()) {
        let Some(generation) = link.generation_of(cipher, head.clone()).await? else { continue };
        if lacking.iter().any(|forum| has_intact(&generation, *forum)) {
            needed.push(generation.head);
        }
    }
    Ok(needed)
}

/// Returns whether all rows of a forum follow from a generation, and agreed with their fingerprints.
pub(super) fn has_intact(generation: &Generation, forum: u32) -> bool {
    generation.covers(forum) && generation.rows.get(&forum).is_none_or(|rows| !rows.is_damaged)
}

/// Deletes the pieces that belong neither to a generation nor to its earlier ones.
pub(super) async fn delete_others(
    link: &Link,
    cipher: &Cipher,
    generation: &Generation,
) -> Result<(), Error> {
    let mut spared = BTreeSet::<ContentHash>::new();
    for head in &generation.head.earlier {
        let earlier = link.generation_of(cipher, head.clone()).await?;
        spared.extend(earlier.into_iter().flat_map(|earlier| earlier.pieces));
    }
    link.retain(&generation.pieces, &spared).await
}
