//! Who a session is, and who may do what in a forum. Passwords were compared before: here it is only looked whether what they
//! were compared with still holds.

use std::sync::Arc;

use loop_atomjump::{fake_ip, made_up_name, new_rows};
use loop_proto::{
    ids::EmailKey,
    v1::{self, RejectionCode, fact::Kind as FactKind, outcome::Kind},
};

use super::{
    super::{
        accounts::Account,
        claims::Claim,
        command::{
            ChangeAddress, ChangeForum, GrantForum, LogIn, OpenAccount, SetPassword, Subscribe, Subscriber,
        },
        evolve::Change,
        forum::{Access, Forum},
        record::{FactsBody, Record, RecordBody},
        sessions::{self, SessionKey},
        state::HubState,
    },
    decision::{
        Decided, Decision, check_room_for_work, full, known_forum, next_record, next_user, rejection,
    },
    session::{BegunSession, end_subscriptions},
};

/// Whoever has an account already gets another user with another one. So does a user of single sign-on, as whom a site's server can always
/// sign in, and a guest who has an heir.
fn is_user_free(state: &HubState, session: &SessionKey) -> bool {
    state.live_session(session).is_none_or(|record| {
        record.email.is_empty()
            && state.sites.of_identity(record.user_id).is_none()
            && state.sites.heir_of(record.user_id).is_none()
    })
}

/// Asked again, it is as it was: the account is there with this very password.
pub(super) fn log_in(state: &HubState, command: LogIn) -> Decided {
    let LogIn { session, email, password, opens, next, forum, name, language, inherits } = command;
    check_room_for_work(state)?;
    let session = where_it_is(state, session, next);
    // Whoever gives their account another name has not said its password again: that is for a session that is logged in to it still.
    let is_there = state.live_session(&session).is_some_and(|record| record.email == email);
    if !opens && !name.is_empty() && !is_there {
        return Err(wrong_password());
    }
    let known = state.accounts.get(&email);
    let (mut begun, mut account) = match known {
        Some(account) if account.password == password => {
            let record = match state.sessions.get(&session) {
                Some(record) => record,
                None => sessions::new(&session, account.user, state.newest(), state.now),
            };
            (BegunSession::known(session, record), account.clone())
        }
        None if opens && !state.accounts.is_taken(&email) => {
            if state.accounts.len() as u64 >= state.bounds.accounts_max {
                return Err(full(state.bounds.accounts_max));
            }
            let begun = match is_user_free(state, &session) {
                true => BegunSession::find(state, session)?,
                false => BegunSession::with_new_user(state, session)?,
            };
            let (user, email) = (begun.record.user_id, email.clone());
            let opened_at = state.now;
            let (name, language) = Default::default();
            (
                begun,
                Account {
                    email,
                    user,
                    password,
                    passwords: 0,
                    opened_at,
                    is_confirmed: false,
                    name,
                    language,
                },
            )
        }
        _ => return Err(wrong_password()),
    };
    if !language.is_empty() {
        account.language = language;
    }
    let user = account.user;
    let guest = begun.record.email.is_empty().then_some(begun.record.user_id);
    let owned = forum.zip(guest).and_then(|(forum, guest)| hand_to_account(state.forum(forum)?, guest, user));
    let inheritance = guest.filter(|_| inherits).and_then(|guest| state.inheritance(guest, user));
    begun = begun.goes_on_as(next);
    let version = state.newest() + begun.records();
    let round = (user, email.as_str(), account.passwords);
    begun.record = sessions::logged_in(&begun.record, round, version, state.now);
    account.name = called(&name, &account, &begun.record);
    Arc::make_mut(&mut begun.record).name.clone_from(&account.name);
    let mut changes = begun.changes(state);
    changes.extend(owned);
    changes.extend(inheritance.map(|entry| Change::SiteEntryStored(Arc::new(entry))));
    changes.extend((known != Some(&account)).then_some(Change::AccountStored(account)));
    Ok(Decision { answer: session_user(user), changes })
}

/// A guest who logs in to an existing account in a forum takes along their chance to claim it.
fn hand_to_account(forum: &Forum, guest: u32, user: u32) -> Option<Change> {
    if forum.access.claim == Claim::OpenTo(guest) {
        let access = Access { claim: Claim::OpenTo(user), ..forum.access.clone() };
        return Some(Change::AccessSet { forum: forum.id, access });
    }
    // Guests own forums only in the logs of the levels before `SAFE_DEFAULTS`.
    (forum.access.owner == Some(guest)).then_some(Change::ForumOwned { forum: forum.id, owner: user })
}

/// What somebody is called who logs in: as they say now, else as wherever the account was used, else as in this session before.
fn called(said: &str, account: &Account, session: &v1::SessionRecord) -> String {
    let names: [&str; 3] = [said, &account.name, &session.name];
    let given = names.into_iter().find(|name| !name.is_empty()).map(str::to_owned);
    given.unwrap_or_else(|| made_up_name(&fake_ip(session.id.as_bytes())))
}

/// The id that the session has: its next one already if the hub that proposed this did not hear the answer, and asks again.
fn where_it_is(state: &HubState, session: SessionKey, next: Option<SessionKey>) -> SessionKey {
    next.filter(|next| state.sessions.get(next).is_some()).unwrap_or(session)
}

pub(super) fn log_out(state: &HubState, session: SessionKey) -> Decision {
    let mut changes = vec![Change::SessionEnded(session)];
    if let Some(record) = state.sessions.get(&session) {
        changes.extend(end_subscriptions(state, record.user_id, Some(session)));
    }
    Decision::done(changes)
}

pub(super) fn set_password(state: &HubState, command: SetPassword) -> Decided {
    let SetPassword { email, password, compared } = command;
    let known = state.accounts.get(&email).ok_or_else(wrong_password)?;
    // Asked again, it is as it was.
    if known.password == password {
        return Ok(Decision::done(Vec::new()));
    }
    // Whoever knows the old one only has no say any more.
    if compared.is_some_and(|compared| compared != known.password) {
        return Err(wrong_password());
    }
    let passwords = known.passwords.saturating_add(1);
    let account = Account { email, password, passwords, ..known.clone() };
    let mut changes = end_subscriptions(state, known.user, None);
    changes.push(Change::AccountStored(account));
    Ok(Decision::done(changes))
}

/// A new round of passwords ends the account's sessions for good, also if it gets its old address back.
pub(super) fn change_address(state: &HubState, command: ChangeAddress) -> Decided {
    let ChangeAddress { email, new_email, compared, is_confirmed } = command;
    let account_at = |email: &str| state.accounts.get(email).filter(|account| account.password == compared);
    if account_at(&new_email).is_some() {
        // The same command again.
        return Ok(Decision::done(Vec::new()));
    }
    let known =
        account_at(&email).filter(|_| !state.accounts.is_taken(&new_email)).ok_or_else(wrong_password)?;
    let passwords = known.passwords.saturating_add(1);
    let account = Account { email: new_email, passwords, is_confirmed, ..known.clone() };
    let mut changes = end_subscriptions(state, known.user, None);
    changes.extend([Change::AccountRemoved(EmailKey::of(&email)), Change::AccountStored(account)]);
    Ok(Decision::done(changes))
}

/// An address that has an account here keeps it, and so does a user: nobody has shown that both are the same person's. Asked again, it is
/// as it was.
pub(super) fn open_account(state: &HubState, command: OpenAccount) -> Decided {
    let OpenAccount { email, user, password, is_confirmed } = command;
    if state.accounts.get(&email).is_some_and(|known| known.user == user) {
        return Ok(Decision::done(Vec::new()));
    }
    if state.accounts.is_taken(&email) || state.accounts.of_user(user).is_some() {
        return Err(wrong_password());
    }
    if u64::from(user) >= state.next_user {
        return Err(rejection(RejectionCode::Malformed, user.into(), state.next_user));
    }
    if state.accounts.len() as u64 >= state.bounds.accounts_max {
        return Err(full(state.bounds.accounts_max));
    }
    let (opened_at, name) = (state.now, String::new());
    let account = Account {
        email,
        user,
        password,
        passwords: 0,
        opened_at,
        is_confirmed,
        name,
        language: String::new(),
    };
    Ok(Decision::done(vec![Change::AccountStored(account)]))
}

/// Asked again, it is as it was. Whoever opens an account of that address later is another user.
pub(super) fn remove_account(state: &HubState, account: EmailKey) -> Decision {
    let known = state.accounts.by_key(&account).map(|_| Change::AccountRemoved(account));
    Decision::done(known.into_iter().collect())
}

pub(super) fn grant_forum(state: &HubState, command: &GrantForum) -> Decided {
    let forum = known_forum(state, command.forum)?;
    if forum.access.password.as_deref() != command.password.as_deref() {
        return Err(wrong_password());
    }
    check_room_for_work(state)?;
    let round = if command.password.is_some() { forum.access.passwords } else { 0 };
    let session = where_it_is(state, command.session, command.next);
    let mut begun = BegunSession::find(state, session)?.goes_on_as(command.next);
    let version = state.newest() + begun.records();
    begun.record = sessions::granted(&begun.record, forum.id, round, version);
    Ok(Decision::done(begun.changes(state)))
}

pub(super) fn change_forum(state: &HubState, command: ChangeForum) -> Decided {
    let forum = known_forum(state, command.forum)?;
    let mut access = forum.access.clone();
    if let Some(owner) = command.owner {
        if u64::from(owner) >= state.next_user {
            return Err(rejection(RejectionCode::Malformed, owner.into(), state.next_user));
        }
        access.owner = (owner != 0).then_some(owner);
        access.claim = Claim::Closed;
    }
    if let Some(claimant) = command.claimant.filter(|claimant| access.owner != Some(*claimant)) {
        if !state.may_claim(claimant, forum.id) {
            return Err(wrong_password());
        }
        access.owner = Some(claimant);
        access.claim = Claim::Made;
    }
    let row = v1::ForumChanged {
        id: forum.id.get(),
        title: command.title,
        subscribers_limit: command.subscribers_limit,
        group_user_id: None,
        // From here on the hubs keep it, or there is none.
        password_removed: command.password.is_some(),
    };
    if let Some(password) = command.password {
        access.set_password(password);
    }
    access.is_assisted = command.assisted.unwrap_or(access.is_assisted);
    let mut changes = vec![Change::AccessSet { forum: forum.id, access }];
    if row != (v1::ForumChanged { id: row.id, ..Default::default() }) {
        check_room_for_work(state)?;
        changes.push(of_forum(state, forum, 0, [FactKind::ForumChanged(row)])?);
    }
    Ok(Decision::done(changes))
}

/// Where there are several subscribers, whispers to the forum go to a user that stands for all of them.
pub(super) fn subscribe(state: &HubState, command: Subscribe) -> Decided {
    let forum = known_forum(state, command.forum)?;
    check_room_for_work(state)?;
    let user_id = match command.subscriber {
        Subscriber::Session(session) => state.live_session(&session).ok_or_else(wrong_password)?.user_id,
        Subscriber::User(user) if u64::from(user) < state.next_user => user,
        Subscriber::User(user) => {
            return Err(rejection(RejectionCode::Malformed, user.into(), state.next_user));
        }
    };
    let row =
        v1::SubscriptionStored { forum_id: forum.id.get(), user_id, active: command.active, sms: false };
    let mut rows = vec![FactKind::SubscriptionStored(row)];
    let mut changes = Vec::new();
    if command.makes_group && forum.access.group_user.is_none() {
        let user = next_user(state)?;
        let made = FactsBody::of_hubs(
            Default::default(),
            [FactKind::UserStored(new_rows::group_user(user, state.now))],
        );
        let record = Record::new(next_record(state, 0)?, state.now, None, RecordBody::Facts(made));
        changes.push(Change::UserMade { user, record });
        changes.push(Change::AccessSet {
            forum: forum.id,
            access: Access { group_user: Some(user), ..forum.access.clone() },
        });
        rows.push(FactKind::ForumChanged(v1::ForumChanged {
            id: forum.id.get(),
            group_user_id: Some(user),
            ..Default::default()
        }));
    }
    let ahead = u64::from(!changes.is_empty());
    changes.push(of_forum(state, forum, ahead, rows)?);
    Ok(Decision { answer: session_user(user_id), changes })
}

/// A record on the forum's stream with rows that the hubs make.
fn of_forum(
    state: &HubState,
    forum: &Forum,
    ahead: u64,
    rows: impl IntoIterator<Item = FactKind>,
) -> Result<Change, v1::Rejection> {
    let body = RecordBody::Facts(FactsBody::of_hubs(forum.epoch, rows));
    Ok(Change::RecordAppended(Record::new(next_record(state, ahead)?, state.now, Some(forum.id), body)))
}

fn session_user(user_id: u32) -> Kind {
    Kind::SessionUser(v1::SessionUser { user_id })
}

fn wrong_password() -> v1::Rejection {
    rejection(RejectionCode::Password, 0, 0)
}
