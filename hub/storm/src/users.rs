//! How much memory users take: those of other hubs, of whom each hub has a table.

use std::{
    collections::BTreeMap,
    path::Path,
    process::{self, Stdio},
};

use anyhow::{Context, Result};
use loop_realtime::core::{name::UserName, packed::Packed, storm::clients::Chance};

use crate::{machine::own_memory, server::start};

/// Users in a table.
pub const COUNT: usize = 100_000;

/// Letters of a name.
const LETTERS: usize = 9;

/// Tables that are made. An allocator has some memory in stock, in which a single one would be lost.
const TABLES: u64 = 10;

/// What such a table takes, bytes, as a process of its own finds out: tables would fill the gaps that another one has in its memory.
pub async fn measured(program: &Path) -> Result<u64> {
    let told = start(program, &["users".to_owned()], Stdio::piped())?.wait_with_output().await?;
    let told = String::from_utf8_lossy(&told.stdout);
    told.trim().parse().with_context(|| format!("{told:?} is no number of bytes"))
}

/// Measures that. Names are made by chance: the less they have in common, the more room they need.
pub fn bytes() -> Result<u64> {
    let (mut users, mut chance) = (BTreeMap::new(), Chance(7));
    while users.len() < COUNT {
        let name: String = (0..LETTERS).map(|_| char::from(b'a' + chance.below(26) as u8)).collect();
        users.extend(UserName::new(&name).map(|name| (name, 1)));
    }
    let before = own_memory(process::id())?;
    let tables: Vec<Packed> = (0..TABLES).map(|_| Packed::of(&users)).collect();
    let after = own_memory(process::id())?;
    drop(tables);
    Ok(after.saturating_sub(before) / TABLES)
}
