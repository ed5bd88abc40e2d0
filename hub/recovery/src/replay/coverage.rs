//! Fetches what the chosen copy lacks from another one. An archive-only peer's copy has all forums and files, and a volunteer's has fewer.

use loop_archive::{Cipher, Error, Folder, Generation, Item, Lacking, Store};
use loop_proto::{v1, words::counted};

use super::history::continues;
use crate::report::listed;

/// A copy that has forums or files which the recovery does without.
pub struct PassedOver {
    pub source: String,
    pub head: v1::ArchiveHead,
    pub surplus: Surplus,
}

/// What a copy has, and could not lend.
#[derive(Default)]
pub struct Surplus {
    /// These forums have changed since its end, and no copy has those changes.
    pub outdated: Vec<Item>,
    /// The pieces of these did not arrive.
    pub unreadable: Vec<Item>,
    /// Whether the copy has every forum that existed at its end.
    pub has_all_forums: bool,
}

/// The chosen copy, while it is completed.
pub struct Borrower<'a> {
    pub cipher: &'a Cipher,
    pub downloads: &'a Folder,
    pub generation: &'a mut Generation,
    pub lacking: &'a mut Lacking,
}

impl Borrower<'_> {
    /// Borrows all that it can from the copy with this head.
    pub async fn borrow(&mut self, head: &v1::ArchiveHead, store: &dyn Store) -> Result<Surplus, Error> {
        let other = Generation::load(self.cipher, head.clone(), store).await?;
        let offered = self.lacking.items.iter().copied().filter(|item| other.has(*item));
        let (forums, mut wanted): (Vec<_>, Vec<_>) = offered.partition(|item| matches!(item, Item::Forum(_)));
        let mut surplus = Surplus::default();
        match self.bridged_forums(&other, &forums, store, &mut surplus).await {
            Ok(bridged) => wanted.extend(bridged),
            Err(error @ Error::Disk(_)) => return Err(error),
            Err(_) => surplus.unreadable = forums,
        }

        if !wanted.is_empty() {
            eprintln!("fetching {} from another copy", in_words(&wanted));
        }
        // One download is faster, but ends at the first piece that is missing.
        if self.fetch(&other, &wanted, store).await.is_err() {
            let mut items = std::mem::take(&mut wanted).into_iter();
            while let Some(item) = items.next() {
                match self.fetch(&other, &[item], store).await {
                    Ok(()) => wanted.push(item),
                    Err(error @ Error::Disk(_)) => return Err(error),
                    Err(Error::Unreachable(_)) => surplus.unreadable.extend(items.by_ref().chain([item])),
                    Err(_) => surplus.unreadable.push(item),
                }
            }
        }
        self.generation.borrow_from(other, &wanted, self.lacking);
        Ok(surplus)
    }

    /// Returns those of the `forums` whose changes are all in the two logs, and notes the others in `surplus`.
    async fn bridged_forums(
        &self,
        other: &Generation,
        forums: &[Item],
        store: &dyn Store,
        surplus: &mut Surplus,
    ) -> Result<Vec<Item>, Error> {
        if forums.is_empty() {
            return Ok(Vec::new());
        }
        self.downloads.download(store, other.state_pieces(), |_| {}).await?;
        let state = other.replay_state(self.cipher, self.downloads)?;
        surplus.has_all_forums = state.forums().all(|forum| other.covers(forum.id.get()));

        let is_same_history = continues(&self.generation.head, &other.head);
        let existed = |item: &Item| matches!(item, Item::Forum(forum) if state.forum(*forum).is_some());
        let is_bridged = |item: &Item| is_same_history && self.lacking.is_bridged(*item, state.newest());
        let (bridged, outdated) = forums.iter().copied().filter(existed).partition(is_bridged);
        surplus.outdated = outdated;
        Ok(bridged)
    }

    async fn fetch(&self, other: &Generation, items: &[Item], store: &dyn Store) -> Result<(), Error> {
        let pieces: Vec<_> = items.iter().flat_map(|item| other.item_pieces(*item)).collect();
        self.downloads.download(store, pieces, |_| {}).await
    }
}

/// Names the forums, and counts the files.
pub fn in_words(items: &[Item]) -> String {
    let forums: Vec<_> = items
        .iter()
        .filter_map(|item| if let Item::Forum(forum) = item { Some(forum) } else { None })
        .collect();
    match items.len() - forums.len() {
        0 => listed(&forums),
        files if forums.is_empty() => counted(files, "file"),
        files => format!("{} and {}", listed(&forums), counted(files, "file")),
    }
}
