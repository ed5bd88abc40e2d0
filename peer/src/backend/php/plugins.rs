//! Scripts of plugins that browsers ask for, through hubs whose operator trusts this volunteer. Owns how many are asked at once, and as
//! whom; never knows what they are for.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use loop_atomjump::fake_ip;
use loop_proto::v1;
use percent_encoding::{AsciiSet, CONTROLS, percent_encode};
use tokio::{
    sync::{Semaphore, oneshot},
    time::timeout,
};

use super::{
    database::{self, Database},
    order::{session_data, session_id},
    request::{self, Question},
    task,
};
use crate::php_place::PhpPlace;

/// Scripts asked at once. The rest of the PHP is for what people write.
const AT_ONCE: usize = 2;
/// Longest wait for a turn: with it and the PHP's answer, the hub still waits.
const TURN_WITHIN: Duration = Duration::from_millis(500);
/// What browsers send as it is, and no address may have.
const NOT_IN_QUERY: &AsciiSet = &CONTROLS.add(b' ').add(b'"').add(b'#').add(b'<').add(b'>');

/// The plugins of the volunteer's own AtomJump server.
pub struct Plugins {
    php: PhpPlace,
    database: Arc<Database>,
    turns: Arc<Semaphore>,
    asked: AtomicU64,
}

impl Plugins {
    /// Nothing is asked yet.
    pub fn new(php: PhpPlace, database: Arc<Database>) -> Self {
        Self { php, database, turns: Arc::new(Semaphore::new(AT_ONCE)), asked: AtomicU64::default() }
    }

    /// See `Backend::ask_plugin`. Within a runtime.
    pub fn ask(&self, call: v1::PluginCall) -> oneshot::Receiver<Option<Bytes>> {
        let (told, said) = oneshot::channel();
        let number = self.asked.fetch_add(1, Ordering::Relaxed);
        let (php, database, turns) = (self.php.clone(), Arc::clone(&self.database), Arc::clone(&self.turns));
        // Whoever asked may go meanwhile; the session must not stay.
        tokio::spawn(async move {
            let Ok(Ok(_turn)) = timeout(TURN_WITHIN, turns.acquire()).await else { return };
            if let Some(said) = answer(&php, &database, number, &call).await {
                let _ = told.send(said);
            }
        });
        said
    }
}

/// What a script has said, which is nothing if it has failed. `None`: it was not asked, or there is none.
async fn answer(
    php: &PhpPlace,
    database: &Database,
    number: u64,
    call: &v1::PluginCall,
) -> Option<Option<Bytes>> {
    let mut conn = database.take().await.ok()?;
    let session = session_id(&call.session_id, format!("plugin{number}"));
    let data = session_data(call.user_id, &fake_ip(call.session_id.as_bytes()), false);
    database::write(&mut conn, vec![task::begin_session(&session, call.user_id, &data)]).await.ok()?;
    // The last one counts, and that of a form. PHP cuts names short that others read whole, so a stranger may have named a session, too.
    let named = format!("&ses={session}");
    let query = format!("{}{named}", percent_encode(&call.query, NOT_IN_QUERY));
    let form =
        if call.form.is_empty() { Bytes::new() } else { [&call.form[..], named.as_bytes()].concat().into() };
    let answered =
        request::ask(php, &Question { script: &call.script, query: &query, form }, request::ANSWER_TIMEOUT)
            .await;
    // A session that cannot be ended now goes at the next start.
    if database::write(&mut conn, vec![task::end_session(&session)]).await.is_ok() {
        database.give_back(conn);
    }
    match answered {
        Ok(answer) if answer.status == 404 => None,
        Ok(answer) => Some((answer.status < 400).then_some(answer.body)),
        Err(unanswered) => {
            tracing::debug!(trouble = %unanswered.trouble, "a plugin's script has not answered");
            unanswered.is_asked.then_some(None)
        }
    }
}
