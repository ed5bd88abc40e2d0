//! What each part of the state holds about a person. A new field of [`HubState`] does not compile until it is classified here.

use std::collections::BTreeSet;

use super::state::HubState;

/// The kinds of what is stored about a person, in the order of their erasure: the account goes after all that is found by its address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PersonalData {
    /// Entries of the table of sites.
    Entries,
    /// Mails that are due.
    Mail,
    /// Sessions.
    Sessions,
    /// The account.
    Account,
    /// Uploaded images.
    Images,
    /// Unfinished messages.
    Typing,
    /// The user's row on the peers.
    User,
    /// Messages, reactions, names in replies, and subscriptions.
    Rows,
}

/// Names every field of the state once, and collects what they hold.
macro_rules! classify {
    ($state:expr; $($($field:ident)|+ => [$($kind:ident),*],)*) => {{
        let HubState { $($($field: _,)+)* } = $state;
        BTreeSet::from([$($(PersonalData::$kind,)*)*])
    }};
}

impl HubState {
    /// All kinds that an erasure and an export must go through.
    pub fn inventory(&self) -> BTreeSet<PersonalData> {
        classify! { self;
            sites => [Entries],
            mail => [Mail],
            sessions => [Sessions],
            accounts => [Account],
            uploads => [Images],
            open_messages => [Typing],
            // Rows on their way to the peers. Waiting posts are withdrawn, and a scrub redacts what was deleted.
            tasks | aside => [User, Rows],
            // Numbers and hashes, which follow the rows or lapse.
            authors | fingerprints | last_said | recent_changes | receipts => [Rows],
            // Only numbers, which must outlast an erasure.
            tombstones | forums => [],
            bounds | founded | level | now | skew_ms | clock | next_message | next_user | directory_newest | durable_watermark => [],
            peers | invitations | old_plaintext | reminders | join_codes | manifest | message_key => [],
            plugins_change_texts | is_open_by_choice | is_open_since_upgrade | secrets | configuration => [],
        }
    }
}
