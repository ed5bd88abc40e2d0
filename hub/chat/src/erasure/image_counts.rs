//! Reads the forums for which images are kept, so that each image goes with its last message.

use std::collections::{BTreeMap, BTreeSet};

use loop_hub_consensus::log::PROPOSE_WITHIN;
use loop_proto::{
    ids::ForumId,
    uploads::UploadName,
    v1::{self, erasure_step::Step},
};
use loop_raft_store::machine::{HubState, command::ERASED_IMAGES_MAX, image_counts::FOUND_MAX};

use super::rows::DeletionError;
use crate::{access::Grant, calls::Calls};

/// Images that are looked for in one pass through their forums.
const IMAGES_AT_ONCE: usize = 16_384;

/// Counts the images that are due. One whose forum cannot be read waits for the next pass.
pub(crate) async fn pass(calls: &Calls) -> Result<(), DeletionError> {
    let (due, forums) = calls.log.read(due);
    let mut found: BTreeMap<UploadName, Vec<v1::NamingMessage>> =
        due.keys().map(|name| (*name, Vec::new())).collect();
    let mut result = Ok(());
    for forum in forums {
        if let Err(error) = search(calls, forum, &mut found).await {
            found.retain(|name, _| due[name].as_ref().is_some_and(|forums| !forums.contains(&forum)));
            result = Err(error);
        }
    }
    let counts: Vec<_> = found
        .into_iter()
        .map(|(name, messages)| v1::ImageCount { name: Some(name.to_wire()), messages })
        .collect();
    for images in counts.chunks(ERASED_IMAGES_MAX).map(<[_]>::to_vec) {
        calls.log.propose(Step::CountImages(v1::CountImages { images }), PROPOSE_WITHIN).await?;
    }
    result
}

/// The images, each with its forums (`None`: all), and all of these forums.
fn due(state: &HubState) -> (BTreeMap<UploadName, Option<BTreeSet<ForumId>>>, BTreeSet<ForumId>) {
    let due: BTreeMap<_, _> =
        state.uncounted_images().take(IMAGES_AT_ONCE).map(|(name, forums)| (name, forums.cloned())).collect();
    let forums = match due.values().any(Option::is_none) {
        true => state.forums().map(|forum| forum.id).collect(),
        false => due.values().flatten().flatten().copied().collect(),
    };
    (due, forums)
}

async fn search(
    calls: &Calls,
    forum: ForumId,
    found: &mut BTreeMap<UploadName, Vec<v1::NamingMessage>>,
) -> Result<(), DeletionError> {
    // A message that waits for a peer is in no row yet.
    if calls.log.read(|state| state.forum(forum).is_some_and(|forum| forum.oldest_open_task().is_some())) {
        return Err(DeletionError::Incomplete(forum));
    }
    let mut walk = calls.walk(Grant::of_hub(forum), 0);
    while let Some(rows) = walk.next().await? {
        for row in rows {
            let names: BTreeSet<_> = UploadName::each_in(&row.text)
                .chain(UploadName::each_in(&row.html))
                .map(|(name, _)| name)
                .collect();
            for name in names {
                if let Some(messages) = found.get_mut(&name).filter(|messages| messages.len() < FOUND_MAX) {
                    messages.push(v1::NamingMessage { message_id: row.id, forum_id: forum.get() });
                }
            }
        }
    }
    Ok(())
}
