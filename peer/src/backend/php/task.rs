//! A task's place in the volunteer's database: what the PHP needs to find there, and what our triggers have noted of it.
//!
//! The triggers are in `setup.rs`. They give the message its id and its time, and write down what became of it in the transaction in
//! which it did. So an answer that is lost on its way is found there, and the PHP is not asked twice.

use loop_proto::v1::fact::Kind;
use mysql_async::{Conn, prelude::Queryable};

use super::{
    database::{Statement, Trouble},
    order::Order,
    rows::{self, statement},
};

/// What the PHP has made of a task's message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It is there to be seen, or, if it was to go, gone.
    Done,
    /// It is there, and plugins have made this text of it.
    Changed(String),
    /// It is there and out of sight.
    Hidden,
    /// The PHP has done nothing about it, or was not there.
    Nothing,
}

/// Makes the rows from which the task begins what they were then, whatever an earlier attempt has left.
pub fn begin(order: &Order) -> Vec<Statement> {
    let forum = order.forum.id;
    let mut statements = rows::of(&Kind::ForumStored(order.forum.clone()));
    match &order.before {
        Some(message) => statements.extend(rows::of(&Kind::MessageStored(message.clone()))),
        None => statements.push(rows::remove_message(order.message, forum)),
    }
    statements.push(begin_session(&order.session, order.author, &order.session_data));
    statements.push(statement(
        "REPLACE INTO loop_peer_task (int_layer_id, int_task_id, int_ssshout_id, int_author_id, date_given, enm_outcome) \
         VALUES (?, ?, ?, ?, FROM_UNIXTIME(?), 'asked')",
        vec![
            forum.into(),
            order.task.into(),
            order.message.into(),
            order.author.into(),
            order.at_s.into(),
        ],
    ));
    statements
}

/// The PHP finds a session of this id there.
pub fn begin_session(id: &str, user: u32, data: &str) -> Statement {
    statement(
        "REPLACE INTO php_session (session_id, user_id, date_created, last_updated, session_data) \
         VALUES (?, ?, NOW(), NOW(), ?)",
        vec![id.into(), user.to_string().into(), data.into()],
    )
}

/// Nobody else finds it there.
pub fn end_session(id: &str) -> Statement {
    statement("DELETE FROM php_session WHERE session_id = ?", vec![id.into()])
}

/// What has become of the task's message; `None`: nothing yet.
pub async fn outcome(conn: &mut Conn, order: &Order) -> Result<Option<Outcome>, Trouble> {
    let sql = "SELECT enm_outcome FROM loop_peer_task WHERE int_layer_id = ? AND int_task_id = ?";
    let found: Option<String> = conn.exec_first(sql, (order.forum.id, order.task)).await?;
    Ok(match found.as_deref() {
        Some("done") => Some(Outcome::Done),
        Some("hidden") => Some(Outcome::Hidden),
        _ => None,
    })
}
