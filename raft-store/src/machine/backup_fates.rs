//! What a backup does with each field of the state. A new field does not compile until its fate is declared here.
//!
//! This concerns `hubctl backup` and a restore into a new server. The archive has the whole state.

use loop_proto::v1::{self, site_entry::Value};

use super::{
    accounts::Account,
    forum::{Access, Forum},
    state::HubState,
    uploads::Upload,
};

/// What becomes of a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// The backup has it, and a restore brings it back.
    Carried,
    /// It follows from what is carried, or the new server has its own. The text says how.
    Rebuilt(&'static str),
    /// A new server lacks it, and somebody can notice that.
    LeftOut(Omission),
}

/// One row of the manual's table of what a restored server lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Omission {
    /// This names it as an operator would.
    pub what: &'static str,
    /// This is the reason.
    pub why: &'static str,
}

use Fate::{Carried, LeftOut, Rebuilt};

const PEERS: Fate = LeftOut(Omission {
    what: "Peers, the trust in them, and unused invitations",
    why: "The peers hold the old server's copies, so they join again.",
});
const ARCHIVE: Fate = LeftOut(Omission {
    what: "The archive, and the dates of backups",
    why: "They describe copies of the old server.",
});
const OUTBOX: Fate = LeftOut(Omission {
    what: "Mails, webhook events and pushes that wait, and the log of deliveries",
    why: "The old server has probably sent them since.",
});
const UNFINISHED: Fate = LeftOut(Omission {
    what: "Typing notices, and posts that wait for a peer",
    why: "They are not published yet.",
});
const RECEIPTS: Fate = LeftOut(Omission {
    what: "Idempotency keys, and the cursors of event streams",
    why: "They name places in the old server's log. A stream begins with a `reset`.",
});
const GRANTS: Fate = LeftOut(Omission {
    what: "Which sessions have entered a forum's password",
    why: "A backup cannot tell whether the password has changed since, so readers enter it again.",
});
const CONFIGURATION: Fate = LeftOut(Omission {
    what: "The mail password, the option `plugin-peers`, and the options with which the hubs were started",
    why: "Backups have no mail password, and peers get new ids. The other options from the dashboard or `hubctl config` come back.",
});
const DEVICE_INVITATIONS: Fate =
    LeftOut(Omission { what: "Unused invitations of devices", why: "Somebody may have used them since." });

const OWN: Fate = Rebuilt("A new server has its own.");
const FROM_ROWS: Fate = Rebuilt("The hubs follow the rows as these are restored.");
const PLACED: Fate = Rebuilt("The new server places the copies on its own peers.");
const ROUNDS: Fate = Rebuilt("A restored password is the first one again.");

/// Defines a function that returns the fate of each field of a struct.
macro_rules! fates {
    ($function:ident of $($path:ident)::+ { $($($field:ident)|+ => $fate:expr,)* }) => {
        /// Returns the names of the fields, each with its fate.
        pub fn $function() -> Vec<(&'static str, Fate)> {
            // This pattern does not compile if it lacks a field.
            let _ = |$($path)::+ { $($($field: _,)+)* }: &$($path)::+| {};
            vec![$($((stringify!($field), $fate),)+)*]
        }
    };
}

fates! { of_state of HubState {
    // The functions below go through the parts of these.
    forums | accounts | sessions | uploads | sites => Carried,
    bounds | manifest | message_key | tombstones | plugins_change_texts | is_open_by_choice => Carried,
    is_open_since_upgrade => Rebuilt("A backup has it as the choice to serve anybody."),
    secrets => Rebuilt("The key of desks' passes is carried. The rest is about the old server's dashboard and archive."),
    next_message | next_user => Rebuilt("A restore sets the backup's ids apart."),
    authors | fingerprints | last_said => FROM_ROWS,
    old_plaintext => Rebuilt("Private rows are encrypted as they are restored."),
    founded | level | now | skew_ms | clock | directory_newest | durable_watermark => OWN,
    aside | invitations => PLACED,
    peers | join_codes => PEERS,
    reminders => ARCHIVE,
    configuration => CONFIGURATION,
    mail => OUTBOX,
    tasks | open_messages => UNFINISHED,
    receipts | recent_changes => RECEIPTS,
}}

fates! { of_forum of Forum {
    key | access | replicas_wanted => Carried,
    id => Rebuilt("A forum keeps its id if the server has not given that out."),
    epoch | primary | replicas | gap => PLACED,
    newest_record | newest_facts | tasks_appended | opened_at => OWN,
    occupancy => FROM_ROWS,
    open_tasks | waits_since => UNFINISHED,
}}

fates! { of_access of Access {
    owner | password | is_assisted | is_moved_in => Carried,
    claim => Rebuilt("A claim that was made is carried. Nobody can claim a restored forum."),
    passwords => ROUNDS,
    group_user => Rebuilt("`Forum::group_user` takes it from the list of subscribers, which follows the forum's row."),
    is_writable | read_only => FROM_ROWS,
}}

fates! { of_account of Account {
    email | user | password | opened_at | is_confirmed | name | language => Carried,
    passwords => ROUNDS,
}}

fates! { of_session of v1::SessionRecord {
    id | user_id | created_at_s | name | email | ends_at_s => Carried,
    version | updated_at_s => OWN,
    latitude | longitude => Rebuilt("A page sends its location with each message."),
    password_round => ROUNDS,
    forums_granted | granted_rounds => GRANTS,
}}

fates! { of_image of Upload {
    small | large | forums | messages | is_pinned => Carried,
    stored_at => OWN,
    is_withheld => FROM_ROWS,
}}

/// Returns the fate of an entry of the table of sites. An entry that is carried keeps all its fields.
pub const fn of_entry(value: &Value) -> Fate {
    match value {
        // It only waits for its browser to unsubscribe.
        Value::Push(subscription) if !subscription.retired_key.is_empty() => OUTBOX,
        Value::Site(_)
        | Value::Policy(_)
        | Value::Confinement(_)
        | Value::Retention(_)
        | Value::Budget(_) => Carried,
        Value::Forum(_)
        | Value::FormerSite(_)
        | Value::Member(_)
        | Value::Identity(_)
        | Value::Inheritance(_)
        | Value::Invitation(_) => Carried,
        Value::Ban(_) | Value::Block(_) | Value::Held(_) | Value::Report(_) | Value::Event(_) => Carried,
        Value::Private(_) | Value::Conversation(_) | Value::Contact(_) | Value::Push(_) => Carried,
        Value::Purge(_) | Value::Erasure(_) | Value::DeletedFile(_) => Carried,
        Value::AddressChange(_) | Value::LinkKey(_) | Value::Device(_) | Value::Paper(_) => Carried,
        Value::Scrub(_) | Value::Restoration(_) => OWN,
        Value::Notification(_) | Value::Delivery(_) => OUTBOX,
        Value::Backups(_) | Value::Archive(_) => ARCHIVE,
        Value::Receipt(_) => RECEIPTS,
        Value::DeviceInvitation(_) => DEVICE_INVITATIONS,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_manual_lists_what_is_left_out() {
        let manual = include_str!("../../../docs/operators/backup.md");
        let fields = [of_state(), of_forum(), of_access(), of_account(), of_session(), of_image()].concat();
        let invitation = ("an entry", of_entry(&Value::DeviceInvitation(Default::default())));
        for (field, fate) in fields.into_iter().chain([invitation]) {
            if let LeftOut(Omission { what, why }) = fate {
                let row = format!("| {what} | {why} |");
                assert!(manual.contains(&row), "{field} needs the row {row}");
            }
        }
    }
}
