//! What a request needs of a window, and how many rows are loaded for that.

use loop_atomjump::ForumWindow;

/// The most messages that are loaded into a window: what AtomJump's own query takes, and as many again for whispers between others.
/// Their authors are those whom a text can mention.
pub const LOADED_MESSAGES: usize = 200;
/// Messages of the usual list, with the one that tells whether there are more.
pub(crate) const LISTED_MESSAGES: usize = 26;
/// A window with so many bytes of text takes no more rows from below, however few it has.
pub(super) const GROWN_BYTES_MAX: usize = 1 << 20;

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
