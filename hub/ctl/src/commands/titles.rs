//! Titles of forums, to show with their ids.

use std::collections::BTreeSet;

use loop_admin::Admin;
use serde_json::Value;

use crate::{table::clean, view::Titles};

/// A hub looks up so many titles for one request.
const TITLES_AT_ONCE: usize = 1000;

/// The titles of the forums that `view` mentions. A command does not fail for want of them.
pub async fn titles_in(admin: &Admin, view: &impl serde::Serialize) -> Titles {
    let ids = BTreeSet::from_iter(forum_ids("", &serde_json::to_value(view).unwrap_or_default()));
    let mut found = Vec::new();
    for some in Vec::from_iter(ids).chunks(TITLES_AT_ONCE) {
        found.extend(admin.forum_titles(some.to_vec()).await.unwrap_or_default());
    }
    found.into_iter().map(|found| (found.forum_id, clean(&found.title))).collect()
}

/// Answers have forum ids in the fields `forum` and `forums`, and events in `of` (see `answers.schema.json`).
fn forum_ids(field: &str, value: &Value) -> Vec<u32> {
    match (field, value) {
        (_, Value::Object(map)) => map.iter().flat_map(|(name, value)| forum_ids(name, value)).collect(),
        ("forums", Value::Array(items)) => items.iter().flat_map(|item| forum_ids("forum", item)).collect(),
        (_, Value::Array(items)) => items.iter().flat_map(|item| forum_ids("", item)).collect(),
        ("forum", id) => id.as_u64().into_iter().flat_map(u32::try_from).collect(),
        ("of", Value::String(id)) => id.strip_prefix('f').into_iter().flat_map(str::parse).collect(),
        _ => Vec::new(),
    }
}
