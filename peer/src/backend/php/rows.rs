//! Facts as statements on AtomJump's tables. The only place where a field meets a column of MySQL.
//!
//! Dates are in the server's own time zone, as the PHP writes and reads them.

use loop_atomjump::encryption::is_encrypted;
use loop_proto::{
    ids::TaskId,
    v1::{self, MessageStatus, fact::Kind},
};
use mysql_async::Value;

use super::{super::embedded::access_word, database::Statement};

const MESSAGE: &str = "REPLACE INTO tbl_ssshout (int_ssshout_id, int_layer_id, var_shouted, var_shouted_processed, \
     date_when_shouted, enm_active, enm_status, var_ip, int_author_id, var_username, var_whisper_to, int_whisper_to_id, \
     dec_latitude, dec_longitude, int_peano1, int_peano2, int_peano1inv, int_peano2inv, flt_sentiment) \
     VALUES (?, ?, ?, ?, FROM_UNIXTIME(?), ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)";

const HIDE: &str = "UPDATE tbl_ssshout SET enm_active = 'false', enm_status = IF(?, 'final', enm_status) \
     WHERE int_ssshout_id = ? AND int_layer_id = ?";

const USER: &str = "REPLACE INTO tbl_user (int_user_id, var_last_ip, var_email, enm_alerts, var_phone, dec_balance, \
     var_confirmcode, date_created, date_updated, enm_confirmed, var_pass) \
     VALUES (?, ?, ?, ?, ?, ?, ?, FROM_UNIXTIME(?), FROM_UNIXTIME(?), ?, ?)";

const FORUM: &str = "REPLACE INTO tbl_layer (int_layer_id, enm_access, passcode, int_group_id, var_public_code, \
     date_owner_start, var_subscribers_limit, var_title, date_to_decay) \
     VALUES (?, ?, ?, ?, ?, FROM_UNIXTIME(?), ?, ?, FROM_UNIXTIME(?))";

const CHANGE_FORUM: &str = "UPDATE tbl_layer SET var_title = COALESCE(?, var_title), \
     var_subscribers_limit = COALESCE(?, var_subscribers_limit), int_group_id = COALESCE(?, int_group_id), \
     var_public_code = IF(?, NULL, var_public_code) WHERE int_layer_id = ?";

const NO_SUBSCRIPTION: &str = "DELETE FROM tbl_layer_subscription WHERE int_layer_id = ? AND int_user_id = ?";

const SUBSCRIPTION: &str = "INSERT INTO tbl_layer_subscription (int_layer_id, int_user_id, enm_active, enm_sms) \
     VALUES (?, ?, ?, ?)";

/// What makes the fact true there, whatever was there before.
pub fn of(kind: &Kind) -> Vec<Statement> {
    match kind {
        Kind::MessageStored(row) => vec![message(row)],
        Kind::MessageRemoved(removed) => vec![remove_message(removed.id, removed.forum_id)],
        Kind::MessageHidden(hidden) => {
            vec![statement(HIDE, vec![hidden.finished.into(), hidden.id.into(), hidden.forum_id.into()])]
        }
        Kind::UserStored(row) => vec![user(row)],
        Kind::ForumStored(row) => vec![forum(row)],
        Kind::ForumChanged(changed) => {
            let values = vec![
                changed.title.as_deref().into(),
                changed.subscribers_limit.as_deref().into(),
                changed.group_user_id.into(),
                changed.password_removed.into(),
                changed.id.into(),
            ];
            vec![statement(CHANGE_FORUM, values)]
        }
        // The table has a number of its own for its key.
        Kind::SubscriptionStored(row) => {
            let key: Vec<Value> = vec![row.forum_id.into(), row.user_id.into()];
            let active = if row.active { "active" } else { "inactive" };
            let sms = if row.sms { "send" } else { "none" };
            let whole = [key.clone(), vec![active.into(), sms.into()]].concat();
            vec![statement(NO_SUBSCRIPTION, key), statement(SUBSCRIPTION, whole)]
        }
    }
}

/// The tables would make a question mark of each reaction's emoji, so it is written as a character reference.
fn with_readable_reactions(html: &str) -> String {
    let (body, reactions) = html.split_at(html.find(" <em title='Reaction").unwrap_or(html.len()));
    let escaped =
        reactions.chars().map(|c| if c.len_utf8() < 4 { c.into() } else { format!("&#{};", u32::from(c)) });
    std::iter::once(body.to_owned()).chain(escaped).collect()
}

/// Takes a message away.
pub fn remove_message(id: u32, forum: u32) -> Statement {
    let sql = "DELETE FROM tbl_ssshout WHERE int_ssshout_id = ? AND int_layer_id = ?";
    statement(sql, vec![id.into(), forum.into()])
}

/// Takes a forum away with all that is in it. What the PHP is asked in it is left alone.
pub fn remove_forum(id: u32) -> Vec<Statement> {
    let tables = [
        "DELETE FROM tbl_ssshout WHERE int_layer_id = ?",
        "DELETE FROM tbl_layer_subscription WHERE int_layer_id = ?",
        "DELETE FROM tbl_layer WHERE int_layer_id = ?",
    ];
    tables.map(|sql| statement(sql, vec![id.into()])).into()
}

/// Nothing more is asked in a forum.
pub fn remove_task(forum: u32) -> Statement {
    statement("DELETE FROM loop_peer_task WHERE int_layer_id = ?", vec![forum.into()])
}

/// The hubs have taken what this peer has made of the task: the PHP's mails about it may go.
pub fn agreed(task: TaskId) -> Statement {
    let sql = "INSERT IGNORE INTO loop_peer_agreed (int_task_id, date_agreed) VALUES (?, NOW())";
    statement(sql, vec![task.get().into()])
}

/// Forgets which mails could go long ago: they wait for minutes at most.
pub fn forget_agreed() -> Statement {
    statement("DELETE FROM loop_peer_agreed WHERE date_agreed < NOW() - INTERVAL 1 HOUR", Vec::new())
}

/// Notes the last record that the tables have.
pub fn cursor(through: u64) -> Statement {
    statement("UPDATE loop_peer SET int_cursor = ?", vec![through.into()])
}

/// A statement of these values.
pub fn statement(sql: &'static str, values: Vec<Value>) -> Statement {
    Statement { sql, values }
}

fn message(row: &v1::MessageStored) -> Statement {
    let active = if row.active { "true" } else { "false" };
    let status = if row.status() == MessageStatus::Typing { "typing" } else { "final" };
    // The PHP and its plugins would take a ciphertext for a message, and might show or mail it.
    let is_readable = !is_encrypted(row);
    let text = if is_readable { row.text.as_str() } else { "" };
    let html = if is_readable { row.html.as_str() } else { "" };
    let values = vec![
        row.id.into(),
        row.forum_id.into(),
        text.into(),
        with_readable_reactions(html).into(),
        row.shouted_at_s.into(),
        active.into(),
        status.into(),
        row.author_address.as_str().into(),
        row.author_id.into(),
        row.author_name.as_str().into(),
        row.whisper_to_address.as_str().into(),
        row.whisper_to_id.into(),
        row.latitude.as_str().into(),
        row.longitude.as_str().into(),
        row.peano1.into(),
        row.peano2.into(),
        row.peano1inv.into(),
        row.peano2inv.into(),
        row.sentiment.into(),
    ];
    statement(MESSAGE, values)
}

fn user(row: &v1::UserStored) -> Statement {
    let alerts = if row.alerts { "on" } else { "off" };
    let confirmed = if row.confirmed { "confirmed" } else { "unconfirmed" };
    let values = vec![
        row.id.into(),
        row.last_ip.as_str().into(),
        row.email.as_deref().into(),
        alerts.into(),
        row.phone.as_str().into(),
        row.balance.as_str().into(),
        row.confirm_code.as_str().into(),
        row.created_at_s.into(),
        row.updated_at_s.into(),
        confirmed.into(),
        row.password_hash.as_deref().into(),
    ];
    statement(USER, values)
}

fn forum(row: &v1::ForumStored) -> Statement {
    let values = vec![
        row.id.into(),
        access_word(row.access()).into(),
        row.passcode.as_str().into(),
        row.group_user_id.into(),
        row.password_hash.as_deref().into(),
        row.owner_since_s.into(),
        row.subscribers_limit.as_deref().into(),
        row.title.as_str().into(),
        row.decays_at_s.into(),
    ];
    statement(FORUM, values)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_value_has_its_place() {
        let kinds = [
            Kind::MessageStored(v1::MessageStored::default()),
            Kind::MessageRemoved(v1::MessageRemoved::default()),
            Kind::MessageHidden(v1::MessageHidden::default()),
            Kind::UserStored(v1::UserStored::default()),
            Kind::ForumStored(v1::ForumStored::default()),
            Kind::ForumChanged(v1::ForumChanged::default()),
            Kind::SubscriptionStored(v1::SubscriptionStored::default()),
        ];
        let rows = kinds.iter().flat_map(of).chain(remove_forum(1)).chain([remove_task(1), cursor(1)]);
        for Statement { sql, values } in rows.chain([agreed(TaskId::new(1).unwrap()), forget_agreed()]) {
            assert_eq!(sql.matches('?').count(), values.len(), "{sql}");
        }
    }
}
