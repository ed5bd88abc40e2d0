//! Says which rows are notes. A *note* is a message that a desk's staff write to one another in a conversation.

use loop_proto::v1;

/// This address marks a row as a note. The row names no user, so code that knows no notes shows it only to its author.
pub(crate) const NOTE: &str = "0.0.0.2";

/// Returns whether a row is a note.
pub fn is_note(row: &v1::MessageStored) -> bool {
    row.whisper_to_address == NOTE && row.whisper_to_id.unwrap_or(0) == 0
}
