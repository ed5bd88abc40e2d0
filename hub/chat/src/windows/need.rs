//! What a request needs of a window, and how many rows are loaded for that.

use std::sync::atomic::{AtomicU64, Ordering};

use loop_atomjump::ForumWindow;
use loop_proto::v1;

/// The most messages that are loaded into a window: what AtomJump's own query takes, and as many again for whispers between others.
/// Their authors are those whom a text can mention.
pub const LOADED_MESSAGES: usize = 200;
/// Messages of the usual list, with the one that tells whether there are more.
pub(crate) const LISTED_MESSAGES: usize = 26;
/// A window with so many bytes of text takes no more rows from below, however few it has.
pub(super) const GROWN_BYTES_MAX: usize = 1 << 20;
/// After so many public messages in a row, spare rows are left out. A list that lacks a row loads [`LOADED_MESSAGES`], which costs about
/// as much as the spare rows of thirty lists. This is more than sixty lists.
const PUBLIC_RUN_MIN: u64 = 2000;

/// What a request needs.
#[derive(Clone, Debug, Default)]
pub(crate) struct Need {
    /// So many of the newest messages, up to [`LOADED_MESSAGES`].
    pub messages: usize,
    /// The holders of this name, if the window has to be loaded.
    pub name: Option<String>,
}

impl Need {
    pub const fn of(messages: usize) -> Self {
        Self { messages, name: None }
    }

    /// A quarter more than is needed, because readers are not shown typing notices and the whispers between others.
    pub(super) fn loaded(&self) -> usize {
        self.messages.saturating_add(self.messages / 4).clamp(1, LOADED_MESSAGES)
    }

    /// Whether the window is to grow.
    pub(super) fn exceeds(&self, window: &ForumWindow) -> bool {
        let text_bytes =
            || window.active_before(None).map(|row| row.text.len() + row.html.len()).sum::<usize>();
        window.message_count() < self.messages.min(LOADED_MESSAGES)
            && window.below().is_some()
            && text_bytes() < GROWN_BYTES_MAX
    }
}

/// Decides whether a new window gets the spare rows of [`Need::loaded`]. On many servers, no reader ever needs them.
#[derive(Default)]
pub(super) struct SpareRows {
    /// Counts the messages of all first pages since one had a private message or a typing notice.
    public_run: AtomicU64,
}

impl SpareRows {
    /// Returns how many rows to load into a new window.
    pub fn limit_for(&self, need: &Need) -> usize {
        if self.public_run.load(Ordering::Relaxed) < PUBLIC_RUN_MIN {
            return need.loaded();
        }
        // The reader of a shorter list often follows the forum's events next, which need the usual list.
        need.loaded().min(need.messages.max(LISTED_MESSAGES))
    }

    /// Takes note of a new window's rows.
    pub fn observe(&self, rows: &[v1::MessageStored]) {
        let is_public = |row: &v1::MessageStored| {
            row.whisper_to_address.is_empty() && row.status() != v1::MessageStatus::Typing
        };
        if rows.iter().all(is_public) {
            self.public_run.fetch_add(rows.len() as u64, Ordering::Relaxed);
        } else {
            self.public_run.store(0, Ordering::Relaxed);
        }
    }
}
