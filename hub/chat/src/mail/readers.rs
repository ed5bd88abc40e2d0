//! Who is told of a message, and what: looked up where the forum's rows are, and among the accounts.

use std::{sync::Arc, time::Duration};

use loop_atomjump::{ForumWindow, Guests, Message, State, Words, words_of};
use loop_hub_consensus::log::AgreedLog;
use loop_hub_gateway::CallError;
use loop_proto::{
    ids::{ForumId, ForumKey, TaskId},
    php_params::{Limits, Params},
    v1,
};
use loop_raft_store::machine::{
    Exclusion, Forum, HubState, Principal, Record,
    sites::{Entry, Queue, Value},
};
use percent_encoding::{NON_ALPHANUMERIC, percent_encode};
use prost::Message as _;
use tokio::time::Instant;

use super::{
    letters::Notice,
    news::{Audience, QUIET_MS},
};
use crate::{access::Grant, describe::name_in, windows::Windows};

/// How long a forum's replicas may take to say who subscribes.
const ROWS_WITHIN: Duration = Duration::from_secs(5);

/// Where it is known who is told, and what.
pub struct Readers {
    /// What is agreed.
    pub log: AgreedLog,
    /// Forums' rows.
    pub windows: Arc<Windows>,
    /// What links begin with.
    pub public_url: String,
}

/// Who reads a message, in ascending order.
type Users = Vec<u32>;

impl Readers {
    /// Returns each user who is told of the message of this notice. It fails if the forum cannot be loaded now.
    pub async fn of(&self, notice: &Entry) -> Result<Users, CallError> {
        let found = self.look_up(notice, None).await?;
        Ok(found.map(|(users, _)| users).unwrap_or_default())
    }

    /// Returns what this user is told now, if anything. While a mail waits, people delete what they have written, come back by
    /// themselves, or want to hear no more.
    pub async fn notice_for(&self, user: u32, notice: &Entry) -> Result<Option<Notice>, CallError> {
        let found = self.look_up(notice, Some(user)).await?;
        Ok(found.filter(|(users, _)| !users.is_empty()).map(|(_, notice)| notice))
    }

    /// Loads the message of a notice, unless it has been deleted.
    async fn message(
        &self,
        notice: &Entry,
        until: Instant,
    ) -> Result<Option<(ForumId, v1::MessageStored)>, CallError> {
        let Value::Notification(about) = &notice.value else { return Ok(None) };
        let key = ForumKey(notice.key.scope.0);
        // The window has a record a moment after the log.
        self.log.state().wait_told().await.map_err(|_| CallError::NoLeader)?;
        let Some(forum) = self.log.read(|state| state.forum_by_key(key)) else { return Ok(None) };

        let row = self.windows.row(Grant::of_hub(forum), about.message_id, until).await?;
        let stands = |row: &v1::MessageStored| {
            let is_deleted = self.log.read(|state| state.tombstones().covers(key, row.id, row.shouted_at_s));
            !is_deleted && Message::from_row(row).state == State::Published
        };
        Ok(row.filter(stands).map(|row| (forum, row)))
    }

    /// Returns who is told of the message of a notice, and what. With `only`, it asks that of one user.
    async fn look_up(&self, notice: &Entry, only: Option<u32>) -> Result<Option<(Users, Notice)>, CallError> {
        let until = Instant::now() + ROWS_WITHIN;
        let Some((forum, message)) = self.message(notice, until).await? else { return Ok(None) };
        let Some(to) = Audience::of(&message) else { return Ok(None) };
        let key = ForumKey(notice.key.scope.0);
        let (to, guests) = self.log.read(|state| match to {
            Audience::Forum => (to, Guests::NONE),
            Audience::User(user) => {
                let person = state.person_in(key, user);
                (Audience::User(person), state.guests_in(Some(key), person))
            }
        });
        let owner = self.log.read(|state| state.forum(forum)?.access.owner);
        let look = self.windows.read(Some(forum), until, |view| {
            let Some(window) = view.window else { return Ok(None) };
            let Some(row) = window.forum() else { return Ok(None) };
            let users = listeners(window, (to, &guests), &message, owner);
            Ok(Some((users, row.title.clone(), row.password_hash.is_some())))
        });
        let Some((mut users, title, had_password)) = look.await? else { return Ok(None) };
        self.windows.require_confirmed_subscribers(forum)?;
        users.retain(|user| only.is_none_or(|only| only == *user));

        let now = self.log.now();
        let is_open = self.log.read(|state| {
            let may_read = |user| {
                matches!(
                    state.access(Principal::User(user), key, None, now),
                    Ok(_) | Err(Exclusion::Password)
                )
            };
            users.retain(|user| has_confirmed_address(state, *user) && may_read(*user));
            state.forum(forum).is_some() && !state.is_shut_out(None, forum) && !had_password
        });
        users.sort_unstable();

        let (name, language) = self.place(TaskId::new(Queue::position(&notice.key)));
        let author = name_in(language, &Message::from_row(&message).author.display_name());
        let link = |name: Vec<u8>| {
            let name = percent_encode(&name, NON_ALPHANUMERIC);
            format!("{}/search-secure.php?uniqueFeedbackId={name}", self.public_url)
        };
        let notice = Notice {
            forum,
            to,
            title: if title.is_empty() { self.public_url.clone() } else { title },
            author,
            text: is_open.then(|| Message::from_row(&message).text.to_owned()),
            link: name.map(link),
            language,
        };
        Ok(Some((users, notice)))
    }

    /// The forum's name, and the language of whoever has sent this. Both are known for as long as the log has the task.
    fn place(&self, task: Option<TaskId>) -> (Option<Vec<u8>>, &'static Words) {
        let record = self.log.read(|state| state.record(task?).cloned());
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

/// Returns whether a user has shown that they read the mail of their account's address.
fn has_confirmed_address(state: &HubState, user: u32) -> bool {
    state.accounts().of_user(user).is_some_and(|account| account.is_confirmed)
}

/// Returns whether anybody can be told of a message, as far as the hubs know by themselves.
///
/// Most forums have no subscribers, and most people no account. Then no peer is asked for the forum's rows.
pub(super) fn may_tell_anybody(state: &HubState, forum: &Forum, to: Audience) -> bool {
    match (to, forum.subscribers()) {
        (Audience::Forum, Some(list)) => !list.user_ids.is_empty(),
        // The first one who subscribes makes the user who stands for all of them.
        (Audience::Forum, None) => forum.group_user().is_some(),
        (Audience::User(user), _) => {
            let user = state.person_in(forum.key, user);
            // A site that sends digests has it in its outbox.
            let site = state.sites().of_forum(forum.key);
            has_confirmed_address(state, user)
                && site.is_none_or(|site| state.mail_topics(site, user).is_none())
        }
    }
}

/// Returns who is told of a message. The guests are those whom its recipient has inherited.
fn listeners(
    window: &ForumWindow,
    (to, guests): (Audience, &Guests),
    message: &v1::MessageStored,
    owner: Option<u32>,
) -> Users {
    let group = window.forum().and_then(|row| row.group_user_id);
    let is_for_group = group.is_some() && message.whisper_to_id == group;
    match to {
        Audience::User(user) if hears_of_whispers(window, (user, guests), message, owner) => vec![user],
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
/// wants no mail from there. The forum's owner need not have written there.
fn hears_of_whispers(
    window: &ForumWindow,
    (user, guests): (u32, &Guests),
    message: &v1::MessageStored,
    owner: Option<u32>,
) -> bool {
    let lately_s = message.shouted_at_s.saturating_sub(QUIET_MS / 1000);
    let is_theirs = |author| author == user || guests.ids().contains(&author);
    let last = window
        .active_before(None)
        .find(|row| row.author_id.is_some_and(is_theirs))
        .map(|row| row.shouted_at_s);
    let subscription = window.subscriptions().find(|row| row.user_id == user).map(|row| row.active);
    let is_known = subscription.unwrap_or(last.is_some() || owner == Some(user));
    is_known && message.author_id != Some(user) && last.is_none_or(|last_s| last_s < lately_s)
}

#[cfg(test)]
mod tests {
    use loop_atomjump::Rows;
    use loop_proto::{ids::EmailKey, v1::command::Body};
    use loop_raft_store::machine::{self, Bounds, level};

    use super::*;

    const ANN: &str = "ann@example.org";
    const MINUTE_S: u64 = 60;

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
                .map(|to| may_tell_anybody(state, state.forum(forum).unwrap(), to))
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
        let [present, away, unsubscribed, subscriber, stranger, owner, unknown] = [1, 2, 3, 4, 5, 6, 7];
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
        let told = |to, address: &str, whisper_to_id| {
            let whisper_to_address = address.to_owned();
            let message = v1::MessageStored { whisper_to_address, whisper_to_id, ..message(10, stranger, 0) };
            listeners(&window, (to, &Guests::NONE), &message, Some(owner))
        };
        for (user, hears) in [
            (present, false),
            (away, true),
            (unsubscribed, false),
            (subscriber, true),
            (stranger, false),
            (owner, true),
            (unknown, false),
        ] {
            let users = if hears { vec![user] } else { vec![] };
            assert_eq!(told(Audience::User(user), "192.1.2.3", Some(user)), users, "{user}");
        }
        let to_heir_of = |guest| {
            let heir = (unknown, &Guests::from_iter([guest]));
            hears_of_whispers(&window, heir, &message(10, stranger, 0), None)
        };
        assert_eq!([away, present].map(to_heir_of), [true, false]);
        assert_eq!(told(Audience::Forum, "", None), [subscriber]);
        assert_eq!(told(Audience::Forum, "1.1.2.1", Some(99)), [subscriber]);
        assert!(told(Audience::Forum, "1.1.2.1", Some(away)).is_empty());
    }
}
