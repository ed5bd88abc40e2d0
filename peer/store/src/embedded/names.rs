//! Who uses which name in a forum's older messages, for hubs' windows and for this peer's own.

use std::collections::{BTreeMap, BTreeSet};

use loop_atomjump::{NAME_HOLDERS_MAX, look_of_name};
use loop_proto::v1;
use prost::Message;

use super::{
    store::{HolderQuery, Store},
    unwritten::Overlay,
};
use crate::{BackendError, Names, PAGE_BYTES_MAX};

/// Finding so many holders takes about ten milliseconds, and they fit into a page.
const FEW_HOLDERS: usize = 4096;

/// The first holders of each name in the messages before a place, by their first message, and as many as fit into a page.
///
/// It returns `None` if they are too many for [`Names::AllIfFew`].
pub fn holders(
    store: &Store,
    overlay: &Overlay,
    (forum, before): (u32, (u64, u32)),
    which: &Names,
) -> Result<Option<Vec<v1::NameHolder>>, BackendError> {
    let (look, holders_max) = match which {
        Names::Like(name) => (Some(look_of_name(name)), usize::MAX),
        Names::AllIfFew => (None, FEW_HOLDERS),
    };
    let is_outdated = &|id| overlay.hides(id);
    let query = HolderQuery { forum, before, look: look.as_deref(), is_outdated, holders_max };
    let Some(mut holders) = store.holders(&query)? else { return Ok(None) };
    let unwritten =
        overlay.active().filter(|row| (row.shouted_at_s, row.id) < before && query.wants(&row.author_name));
    holders.extend(unwritten.map(|row| v1::NameHolder {
        first_message: row.id,
        author_id: row.author_id.unwrap_or(0),
        name: row.author_name.clone(),
    }));
    holders.sort_unstable_by_key(|holder| holder.first_message);

    let (mut authors, mut bytes) = (BTreeMap::<String, BTreeSet<u32>>::new(), 0);
    holders.retain(|holder| {
        let earlier = authors.entry(look_of_name(&holder.name)).or_default();
        let matters = earlier.len() < NAME_HOLDERS_MAX && earlier.insert(holder.author_id);
        bytes += if matters { holder.encoded_len() + 2 } else { 0 };
        matters && bytes <= PAGE_BYTES_MAX
    });
    Ok(Some(holders))
}
