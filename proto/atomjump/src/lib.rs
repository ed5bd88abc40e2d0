//! What AtomJump's requests mean, over rows that somebody else keeps.
//!
//! Pure: the same call, session and rows give the same facts and the same answer on every machine, whoever asks. So one
//! machine executes what another renders, and a third checks. Owns AtomJump's behaviour; never knows where rows are
//! kept, who holds a forum, or how bytes travel.

mod annotations;
pub mod anonymize;
mod call;
mod conform;
pub mod dates;
mod drafting;
mod email;
pub mod encryption;
mod endpoints;
pub mod escape;
mod execute;
mod executed;
mod guests;
pub mod image_addresses;
pub mod import;
mod json;
mod language;
mod limits;
mod list;
mod markup;
mod message;
mod name_holders;
mod names;
pub mod new_rows;
pub mod normalize;
mod notes;
mod peano;
mod pictures;
pub mod plugin_markup;
mod render;
mod request;
mod restored;
mod revision;
mod session;
mod shown;
mod text;
pub mod traces;
pub mod unreadable;
mod view;
mod whole;
mod window;

pub use call::{Call, Given};
pub use conform::{Claim, Extent, Going, Known, Rule, conform, drafts, going, removal};
pub use drafting::{
    DraftRows, Fallback, RANK_MAX, Writer, draft, draft_private, hash_of_ascii_name, hash_of_posted_name,
    name_of_draft, name_to_load,
};
pub use email::{EMAIL_BYTES_MAX, email};
pub use endpoints::{
    Answer, download, find,
    follow::{Followed, follow},
    options,
    said::{Page, author_and_text, older},
    search::viewer,
    shout::{
        CHECKSUM, DEGREES_CHARS_MAX, MESSAGE_CHARS_KEPT, NAME_CHARS_MAX, chosen_name, clean_name,
        is_to_group, made_up_name, names_recipient, repeated_since, says_nothing,
    },
    unread::{Unread, UnreadCounter},
    watch::render_change,
};
pub use execute::{execute, execute_refused};
pub use executed::{Executed, message_of};
pub use guests::Guests;
pub use language::{Language, Words};
pub use limits::{FieldError, PASSWORD_BYTES_MAX, check_address, check_fields};
pub use list::{KeptList, ListForm};
pub use markup::is_harmless;
pub use message::{
    Audience, Author, Message, State,
    mentions::People,
    name_with_mark,
    names::{display_name, is_made_up},
    post,
};
pub use name_holders::{NAME_HOLDERS_MAX, NameHolders};
pub use names::look as look_of_name;
pub use pictures::{end_with_pictures, name_pictures};
pub use render::{messages_shown, render, render_plain};
pub use request::{fake_ip, is_read_of_writes, is_robot, message_id, records, words_of};
pub use restored::restored;
pub use revision::is_edited;
pub use revision::with_plugin_text;
pub use revision::{Reviser, Revision, RevisionError};
pub use session::{Role, Session};
pub use shown::{Changed, KeptChange, Shown};
pub use text::{Rules as TextRules, has_link};
pub use view::ROW_BYTES_MAX;
pub use view::{ReadView, Row, Viewer, WriteView};
pub use whole::Whole;
pub use window::{ForumWindow, NameQuery, Rows, SUBSCRIPTIONS_MAX, Tally};
