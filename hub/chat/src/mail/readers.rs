//! Who is told of a message, and what: looked up where the forum's rows are, and among the accounts.

use std::{sync::Arc, time::Duration};

use loop_atomjump::{ForumWindow, Words, words_of};
use loop_hub_consensus::log::AgreedLog;
use loop_hub_gateway::CallError;
use loop_proto::{
    ids::{EmailKey, TaskId},
    php_params::{Limits, Params},
    v1,
};
use loop_raft_store::machine::{Exclusion, HubState, Principal, Record, mail::Told};
use percent_encoding::{NON_ALPHANUMERIC, percent_encode};
use prost::Message;
use tokio::time::Instant;

use super::{
    letters::Notice,
    news::{Audience, QUIET_MS, Said},
};
use crate::windows::Windows;

/// How long a forum's replicas may take to say who subscribes.
pub const ROWS_WITHIN: Duration = Duration::from_secs(5);
/// Accounts looked up in one go while the state is locked for reading.
const PORTION: usize = 1024;

/// Where it is known who is told, and what.
#[derive(Clone)]
pub struct Readers {
    /// What is agreed.
    pub log: AgreedLog,
    /// Forums' rows.
    pub windows: Arc<Windows>,
    /// What links begin with.
    pub public_url: String,
}

/// Who reads a message, in the order in which they are told.
type Users = Vec<u32>;

/// Each recipient of a message has a place in the order of mails, an account, and a notice.
pub type Recipients = Vec<(Told, EmailKey, Arc<Notice>)>;

impl Readers {
    /// Returns each person who is told of a message, in the order of their mails. It fails if the forum cannot be loaded now.
    pub async fn of(&self, said: &Arc<Said>, within: Duration) -> Result<Recipients, CallError> {
        let mut told = Vec::new();
        // Most forums have no subscribers, and most people no account: then nobody is asked for the forum's rows.
        if !self.log.read(|state| may_tell_anybody(state, said)) {
            return Ok(told);
        }
        let Some((users, notice)) = self.notice(said, within).await? else { return Ok(told) };
        let notice = Arc::new(notice);

        // Only who has shown that they read the mail of their address.
        let reader = |state: &HubState, user: u32| {
            let account = state.accounts().of_user(user).filter(|account| account.is_confirmed)?;
            Some((Told { record: said.record, user }, EmailKey::of(&account.email), notice.clone()))
        };
        for users in users.chunks(PORTION) {
            self.log.read(|state| told.extend(users.iter().filter_map(|user| reader(state, *user))));
        }
        Ok(told)
    }

    /// What this person is told of the same message now. `None`: nothing any more. While a mail waits people delete what they have
    /// written, come back by themselves, or want to hear no more.
    pub async fn again(&self, notice: &Notice, user: u32) -> Result<Option<Notice>, CallError> {
        let found = self.notice(&notice.said, ROWS_WITHIN).await?;
        Ok(found.filter(|(users, _)| users.contains(&user)).map(|(_, notice)| notice))
    }

    /// What is told of a message, and to whom; `None`: it is deleted.
    async fn notice(&self, said: &Arc<Said>, within: Duration) -> Result<Option<(Users, Notice)>, CallError> {
        let message = &said.message;
        // The window has a record a moment after the log.
        self.log.state().wait_told().await.map_err(|_| CallError::NoLeader)?;
        // The window may have been trimmed since, and know nothing of it.
        let is_deleted =
            |key| self.log.read(|state| state.tombstones().covers(key, message.id, message.shouted_at_s));
        if self.log.read(|state| Some(state.forum(said.forum)?.key)).is_some_and(is_deleted) {
            return Ok(None);
        }
        let look = self.windows.read(Some(said.forum), Instant::now() + within, |view| {
            let Some(window) = view.window else { return Ok(None) };
            let Some(row) = window.forum() else { return Ok(None) };
            if !is_there(window, message) {
                return Ok(None);
            }
            // It may have been edited while its mail waits.
            let current = window.message(message.id, false).flatten();
            let current = current.as_ref().map_or(message, |row| &row.message);
            let text = loop_atomjump::Message::from_row(current).text.to_owned();
            Ok(Some((listeners(window, said), row.title.clone(), row.password_hash.is_some(), text)))
        });
        let Some((mut users, title, had_password, text)) = look.await? else { return Ok(None) };
        self.windows.require_confirmed_subscribers(said.forum)?;
        let now = self.log.now();
        self.log.read(|state| {
            let access =
                |user| Some(state.access(Principal::User(user), state.forum(said.forum)?.key, None, now));
            users.retain(|user| matches!(access(*user), Some(Ok(_) | Err(Exclusion::Password))));
        });
        let is_open = self.log.read(|state| {
            state.forum(said.forum).is_some() && !state.is_shut_out(None, said.forum) && !had_password
        });
        let (name, language) = self.place(said.task);
        let author = match message.author_name.as_str() {
            "" => language.say("nobody").to_owned(),
            name => loop_atomjump::display_name(name, message.author_id),
        };
        let link = |name: Vec<u8>| {
            let name = percent_encode(&name, NON_ALPHANUMERIC);
            format!("{}/search-secure.php?uniqueFeedbackId={name}", self.public_url)
        };
        let notice = Notice {
            said: said.clone(),
            title: if title.is_empty() { self.public_url.clone() } else { title },
            author,
            text: is_open.then_some(text),
            link: name.map(link),
            language,
        };
        Ok(Some((users, notice)))
    }

    /// The forum's name, and the language of whoever has sent this. Both are known for as long as the log has the task.
    fn place(&self, task: TaskId) -> (Option<Vec<u8>>, &'static Words) {
        let record = self.log.read(|state| state.record(task).cloned());
        let task = record.as_deref().and_then(Record::task);
        let request = task.and_then(|task| v1::ClientRequest::decode(task.request.clone()).ok());
        let read = |request: &v1::ClientRequest| {
            Params::parse(&request.query, &request.form, Limits::default()).ok()
        };
        let Some((request, params)) =
            request.and_then(|request| read(&request).map(|params| (request, params)))
        else {
            return (None, Words::or_english(""));
        };
        let name = params.non_empty("passcode").or_else(|| params.non_empty("uniqueFeedbackId"));
        (name.map(<[u8]>::to_vec), words_of(&request, &params))
    }
}

/// Whether anybody can be told of it, as far as the hubs know by themselves.
fn may_tell_anybody(state: &HubState, said: &Said) -> bool {
    match said.to {
        // The first one who subscribes makes the user who stands for all of them.
        Audience::Forum => state.forum(said.forum).is_some_and(|forum| forum.access.group_user.is_some()),
        Audience::User(user) => {
            // A site that sends digests has it in its outbox.
            let site = state.forum(said.forum).and_then(|forum| state.sites().of_forum(forum.key));
            state.accounts().of_user(user).is_some_and(|account| account.is_confirmed)
                && site.is_none_or(|site| state.mail_topics(site, user).is_none())
        }
    }
}

/// Who is told of a message.
fn listeners(window: &ForumWindow, said: &Said) -> Users {
    let message = &said.message;
    let group = window.forum().and_then(|row| row.group_user_id);
    let is_for_group = group.is_some() && message.whisper_to_id == group;
    match said.to {
        Audience::User(user) if hears_of_whispers(window, user, message) => vec![user],
        Audience::User(_) => Vec::new(),
        // Anybody can write to the address of all subscribers.
        Audience::Forum if !message.whisper_to_address.is_empty() && !is_for_group => Vec::new(),
        Audience::Forum => {
            let subscribers = window.subscriptions().filter(|row| row.active).map(|row| row.user_id);
            subscribers.filter(|user| Some(*user) != message.author_id).collect()
        }
    }
}

/// Whether somebody is told that this was written to them. Whoever has never written in the forum did not give anybody there a reason to:
/// strangers must not have us send mails to whom they like. Whoever has written there lately sees it, and whoever has subscribed no more
/// wants no mail from there.
fn hears_of_whispers(window: &ForumWindow, user: u32, message: &v1::MessageStored) -> bool {
    let lately_s = message.shouted_at_s.saturating_sub(QUIET_MS / 1000);
    let last = window.active_before(None).find(|row| row.author_id == Some(user)).map(|row| row.shouted_at_s);
    let subscription = window.subscriptions().find(|row| row.user_id == user).map(|row| row.active);
    let is_known = subscription.unwrap_or(last.is_some());
    is_known && message.author_id != Some(user) && last.is_none_or(|last_s| last_s < lately_s)
}

/// Whether nobody has deleted it. Of what is older than a forum's window that is not known.
fn is_there(window: &ForumWindow, message: &v1::MessageStored) -> bool {
    match window.message(message.id, false) {
        Some(row) => row.is_some_and(|row| row.message.active),
        None => window.below().is_some_and(|(floor, _)| (message.shouted_at_s, message.id) < floor),
    }
}

#[cfg(test)]
mod tests {
    use loop_atomjump::Rows;
    use loop_proto::{
        ids::{ForumId, HubTime},
        v1::command::Body,
    };
    use loop_raft_store::machine::{self, Bounds, level};

    use super::*;

    const ANN: &str = "ann@example.org";
    const MINUTE_S: u64 = 60;

    fn said(forum: ForumId, to: Audience, message: v1::MessageStored) -> Said {
        Said { record: 5, at: HubTime(0), forum, task: TaskId::new(4).unwrap(), to, message }
    }

    #[test]
    fn no_forum_is_looked_into_for_the_sake_of_nobody() {
        let mut state = HubState::new(Bounds::default());
        let mut commands = 0_u8;
        let mut apply = |state: &mut HubState, body| {
            commands += 1;
            let command = v1::Command { request_id: vec![commands; 16].into(), at_ms: 1, body: Some(body) };
            machine::apply_command(state, command);
        };
        apply(&mut state, Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN }));
        let secret_hash = vec![1; 32].into();
        apply(&mut state, Body::RegisterPeer(v1::RegisterPeer { secret_hash, ..Default::default() }));
        let open = v1::OpenForum { key: vec![7; 16].into(), replicas: vec![1], ..Default::default() };
        apply(&mut state, Body::OpenForum(open));
        let (session_id, password) = ("aaa".to_owned(), "hash".to_owned());
        let log_in = v1::LogIn { session_id, email: ANN.into(), password, opens: true, ..Default::default() };
        apply(&mut state, Body::LogIn(log_in));
        let forum = state.forums().next().unwrap().id;
        let ann = state.accounts().get(ANN).unwrap().user;
        let asks = |state: &HubState| {
            [Audience::Forum, Audience::User(ann), Audience::User(ann + 1)]
                .map(|to| may_tell_anybody(state, &said(forum, to, v1::MessageStored::default())))
        };
        assert_eq!(asks(&state), [false; 3], "nobody subscribes, and nobody knows whose address that is");
        let (session_id, forum_id) = ("aaa".to_owned(), forum.get());
        let subscribe =
            v1::Subscribe { session_id, forum_id, active: true, makes_group: true, ..Default::default() };
        apply(&mut state, Body::Subscribe(subscribe));
        let account = EmailKey::of(ANN).0.to_vec().into();
        apply(&mut state, Body::ConfirmAddress(v1::ConfirmAddress { account }));
        assert_eq!(asks(&state), [true, true, false]);
    }

    #[test]
    fn whoever_is_away_hears_of_private_messages_and_strangers_cannot_have_anybody_mailed() {
        let [present, away, unsubscribed, subscriber, stranger] = [1, 2, 3, 4, 5];
        let now_s = 1000 * MINUTE_S;
        let message = |id, author, minutes_ago| v1::MessageStored {
            id,
            active: true,
            author_id: Some(author),
            shouted_at_s: now_s - minutes_ago * MINUTE_S,
            ..Default::default()
        };
        let subscription = |user_id, active| v1::SubscriptionStored { user_id, active, ..Default::default() };
        let rows = Rows {
            forum: Some(v1::ForumStored { group_user_id: Some(99), ..Default::default() }),
            subscriptions: vec![subscription(unsubscribed, false), subscription(subscriber, true)],
            messages: vec![message(9, present, 5), message(8, away, 30), message(7, unsubscribed, 30)],
            is_complete: true,
        };
        let window = ForumWindow::new(rows, 100);
        let forum = ForumId::new(7).unwrap();
        let told = |to, address: &str, whisper_to_id| {
            let whisper_to_address = address.to_owned();
            let message = v1::MessageStored { whisper_to_address, whisper_to_id, ..message(10, stranger, 0) };
            listeners(&window, &said(forum, to, message))
        };
        for (user, hears) in
            [(present, false), (away, true), (unsubscribed, false), (subscriber, true), (stranger, false)]
        {
            let users = if hears { vec![user] } else { vec![] };
            assert_eq!(told(Audience::User(user), "192.1.2.3", Some(user)), users, "{user}");
        }
        assert_eq!(told(Audience::Forum, "", None), [subscriber]);
        assert_eq!(told(Audience::Forum, "1.1.2.1", Some(99)), [subscriber]);
        assert!(told(Audience::Forum, "1.1.2.1", Some(away)).is_empty());
    }
}
