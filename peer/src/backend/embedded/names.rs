//! Who uses which name in a forum's messages on disk, for hubs' windows and for this peer's own.

use std::collections::BTreeMap;

use loop_atomjump::{ForumWindow, NAME_HOLDERS_MAX};
use loop_proto::v1;
use prost::Message;

use super::store::{FEW_MESSAGES, Store};
use crate::backend::{BackendError, PAGE_BYTES_MAX};

/// Where windows are loaded again and again, a load must not cost much more than its rows.
const FEW_MESSAGES_IF_CROWDED: u32 = 1024;
/// A window has room for so many names, and for some that come later.
const FEW_NAMES: usize = 16_384;

/// The holders before a position, as many as fit into a page, and whether those are all.
pub fn earliest(
    store: &Store,
    forum: u32,
    before: (u64, u32),
) -> Result<(Vec<v1::NameHolder>, bool), BackendError> {
    let mut names = store.names_before(forum, before)?;
    names.sort_unstable_by_key(|(.., first)| *first);
    let mut counts = BTreeMap::new();
    names.retain(|(name, ..)| {
        *counts.entry(name.clone()).and_modify(|count| *count += 1).or_insert(1) <= NAME_HOLDERS_MAX
    });
    let holders = names.into_iter().map(|(name, author, first_message)| v1::NameHolder {
        first_message,
        author_id: author.unwrap_or(0),
        name,
    });
    let mut bytes = 0;
    let fits = |holder: &v1::NameHolder| {
        bytes += holder.encoded_len() + 2;
        bytes <= PAGE_BYTES_MAX
    };
    Ok((holders.take_while(fits).collect(), bytes <= PAGE_BYTES_MAX))
}

/// `None`: they are too many, or it is cheaper to look up each name in the index.
pub fn all_if_few(
    store: &Store,
    forum: u32,
    before: (u64, u32),
    is_crowded: bool,
) -> Result<Option<Vec<v1::NameHolder>>, BackendError> {
    let few = if is_crowded && store.finds_all_names()? { FEW_MESSAGES_IF_CROWDED } else { FEW_MESSAGES };
    if store.has_more_than(forum, few)? {
        return Ok(None);
    }
    let (holders, are_all) = earliest(store, forum, before)?;
    Ok((are_all && holders.len() <= FEW_NAMES).then_some(holders))
}

/// Loads what the window lacks of its older names: all of them, or else this one.
pub fn load(
    store: &Store,
    forum: u32,
    window: &mut ForumWindow,
    name: Option<&str>,
) -> Result<(), BackendError> {
    // The window forgets its names when they are too many, and then has room for this one.
    for _ in 0..2 {
        let is_missing = |_: &_| name.map_or(!window.knows_names(), |name| !window.knows_name(name));
        let Some((_, through)) = window.below().filter(is_missing) else { break };
        store.wait_durable(through)?;
        if let Some(floor) = window.expect_older_names() {
            match all_if_few(store, forum, floor, false)? {
                Some(holders) => window.take_older_names(&holders),
                None => window.load_names_singly(),
            }
        }
        if let Some(query) = name.and_then(|name| window.query_name(name)) {
            window.take_name(&query, &store.holders_of((forum, query.before), &query.name)?);
        }
    }
    Ok(())
}
