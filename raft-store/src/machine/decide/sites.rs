//! Changes of sites, messages into moderated forums, single sign-on, and deletions by moderators.

use std::sync::Arc;

use loop_proto::{
    ids::{ForumId, ForumKey, MessageId, RequestId},
    sites::Scope,
    v1::{self, RejectionCode, fact::Kind as FactKind, outcome},
};

use super::{
    super::{
        admission,
        command::{AppendTask, SiteCommand},
        erasure::ErasureChange,
        evolve::Change,
        level,
        outbox::Readers,
        record::{FactsBody, Record, RecordBody},
        sessions::{self, SessionKey},
        sites::{DEVICES_MAX, Entry, Key, Kind, Value},
        state::HubState,
        tombstones::{self, Tombstone, UserTombstone},
    },
    answers::message_steps,
    aside::check_room_aside,
    conversations::{self, Arrival},
    decision::{
        Decided, Decision, check_room_for_work, full, known_forum, next_record, next_user, rejection,
    },
    drafts::draft_task,
    secrets,
    session::BegunSession,
    tasks::append_task,
    uploads::release_held,
    withdrawals::withdraw,
};

const DAY_S: u64 = 86_400;
/// How long a member's history and address are kept after their last message.
const MEMBER_DAYS: u64 = 90;

pub(super) fn decide(state: &HubState, request: RequestId, command: SiteCommand) -> Decided {
    match command {
        SiteCommand::Change { scope, expected_version, store, remove } => {
            // A full log must not keep an erasure from beginning. Its job asks again.
            let withdrawn = withdraw(state, request, &store).unwrap_or_default();
            let mut decision = change(state, scope, expected_version, store, remove)?;
            decision.changes.extend(withdrawn);
            Ok(decision)
        }
        SiteCommand::Append(sender, task) => {
            let appended = append_task(state, request, task.clone())?;
            screen(state, &sender, &task, appended)
        }
        SiteCommand::Draft(sender, drafted) => {
            let task = drafted.task.clone();
            screen(state, &sender, &task, draft_task(state, request, *drafted)?)
        }
        SiteCommand::Hold { scope, session, message } => hold(state, request, scope, session, message),
        SiteCommand::SignIn { scope, subject, name, session, next } => {
            sign_in(state, Key { scope, kind: Kind::Identity, id: subject }, name, session, next)
        }
        SiteCommand::Resume { user, name, session } => resume(state, user, name, session),
        SiteCommand::Begin(session) => begin(state, session),
        SiteCommand::RemoveMessages { forum, ids, expired_before_s } => {
            remove_messages(state, forum, &ids, expired_before_s)
        }
    }
}

/// The proposing hub has decided on a state that has changed since.
pub(super) fn outdated() -> v1::Rejection {
    rejection(RejectionCode::NotCaughtUp, 0, 0)
}

fn stored(entry: Entry) -> Change {
    Change::SiteEntryStored(Arc::new(entry))
}

pub(super) fn change(
    state: &HubState,
    scope: Scope,
    expected: u64,
    store: Vec<Arc<Entry>>,
    remove: Vec<Key>,
) -> Decided {
    let version = state.sites.site(scope).map(|site| site.version);
    let next = store
        .iter()
        .find_map(|entry| if let Value::Site(site) = &entry.value { Some(site.version) } else { None });
    if expected != 0 && next.is_some() && next == version {
        // The same command again.
        return Ok(Decision::done(Vec::new()));
    }
    let is_site = version.or(next).is_some();
    // A forum can be confined before anybody has opened it.
    let exists = is_site || scope == Scope::GROUP || state.forum_by_key(ForumKey(scope.0)).is_some();
    if expected != 0 && version != Some(expected)
        || !exists && !store.iter().all(|entry| entry.key.kind == Kind::Confinement)
        || is_invitation_void(state, &store, &remove)
    {
        return Err(outdated());
    }
    let mut changes = removals(state, scope, &remove);
    changes.extend(absorbed(state, scope, &store));
    for entry in store.into_iter().filter(|entry| !conversations::is_erased(state, entry)) {
        let Key { scope, kind, id } = entry.key;
        let home = match &entry.value {
            Value::Forum(_) if !is_site || state.forum_by_key(ForumKey(id)).is_none() => {
                return Err(outdated());
            }
            // A restore expects no version, and brings the sessions later.
            Value::Push(one) if expected != 0 && !can_subscribe(state, scope, one) => return Err(outdated()),
            Value::Forum(_) => state.sites.of_forum(ForumKey(id)),
            Value::Identity(identity) => state.sites.of_identity(identity.user_id),
            _ => None,
        };
        let is_new = state.sites.get(&entry.key).is_none();
        // A receipt that exists says that another attempt at this request was first.
        if !is_new && kind == Kind::Receipt {
            return Err(outdated());
        }
        if is_new && home.is_some() || conversations::is_outdated(state, &entry) {
            return Err(outdated());
        }
        if is_new && kind == Kind::Site && state.sites.all().len() as u64 >= state.bounds.sites_max {
            return Err(full(state.bounds.sites_max));
        }
        // Each queue has at most one count of what it had no room for.
        let is_count = matches!(&entry.value, Value::Notification(one) if one.topic() == v1::Topic::Overflow);
        if is_new && !is_count && !state.has_room_in(scope, kind, entry.bytes()) {
            // The log keeps its newest events, and no action fails for it.
            let oldest = state.sites.of_kind(scope, kind).next();
            match oldest {
                _ if kind != Kind::Event => return Err(full(kind.limits().0)),
                Some(oldest) => changes.push(Change::SiteEntryRemoved(oldest.key)),
                None => continue,
            }
        }
        changes.extend(
            tombstones_of(state, &entry)
                .into_iter()
                .map(|one| Change::Erasure(ErasureChange::Tombstone(one))),
        );
        changes.extend(secrets::after_retired_key(state, &entry));
        changes.push(Change::SiteEntryStored(entry));
    }
    Ok(Decision::done(changes))
}

/// Whether a device spends an invitation that another one has spent, or has been banned, since its hub has looked.
fn is_invitation_void(state: &HubState, store: &[Arc<Entry>], remove: &[Key]) -> bool {
    let is_banned = |entry: &Arc<Entry>| matches!(state.sites.get(&entry.key).map(|known| &known.value), Some(Value::Device(known)) if known.is_banned);
    let mut spent = remove.iter().filter(|key| key.kind == Kind::DeviceInvitation);
    spent.any(|key| state.sites.get(key).is_none() || store.iter().any(is_banned))
}

/// Removes entries, with what follows from that.
fn removals(state: &HubState, scope: Scope, remove: &[Key]) -> Vec<Change> {
    let mut changes: Vec<Change> = remove.iter().copied().map(Change::SiteEntryRemoved).collect();
    changes.extend(release_held(state, scope, remove));
    if remove.iter().any(|key| key.kind == Kind::Site) {
        // The rest goes with a site's record, but its hub removes that in batches first.
        changes.extend(state.sites.of_scope(scope).map(|entry| Change::SiteEntryRemoved(entry.key)));
    }
    // A forum that leaves its site is the owner's who had it there.
    let owner = state.sites.site(scope).map(|site| site.owner);
    let left = remove.iter().filter(|key| key.kind == Kind::Forum && state.sites.get(key).is_some());
    let left = left.filter_map(|key| state.forum_by_key(ForumKey(key.id)).zip(owner));
    changes.extend(left.map(|(forum, owner)| Change::ForumOwned { forum, owner }));
    changes.extend(remove.iter().filter_map(|key| former_site(state, key)).map(stored));
    changes
}

/// A log-out, a new password or another device may have come since the hub has looked.
fn can_subscribe(state: &HubState, site: Scope, new: &v1::PushSubscription) -> bool {
    let own = state.sites.subscriptions(site).filter(|other| other.user_id == new.user_id);
    let has_room = state.sites.subscription(site, new.id).is_some() || own.count() < DEVICES_MAX;
    has_room && state.session(&new.session).is_some_and(|session| session.user_id == new.user_id)
}

/// A forum whose name begins with its site's id leaves only when the site is removed. No backup has the newest ones, and nothing else
/// has their names, so each keeps its entry for a restore of the site.
fn former_site(state: &HubState, removed: &Key) -> Option<Entry> {
    let Value::Forum(forum) = &state.sites.get(removed)?.value else { return None };
    (state.level >= level::RELEASE_0_3 && Scope::of_prefix(forum.name.as_bytes()) == Some(removed.scope))
        .then(|| Entry::of(Scope(removed.id), Value::FormerSite((**forum).clone())))
}

/// Forums that join a site need no confinement of their own that the site's covers, and follow the site's from then on.
fn absorbed(state: &HubState, site: Scope, store: &[Arc<Entry>]) -> Vec<Change> {
    let stored = store
        .iter()
        .find_map(|entry| if let Value::Confinement(record) = entry.value { Some(record) } else { None });
    let mut of_site = stored.or_else(|| state.sites.confinement(site));
    let is_desk = |entry: &Arc<Entry>| matches!(&entry.value, Value::Site(record) if record.desk);
    if state.level >= level::RELEASE_0_3 && (state.sites.is_desk(site) || store.iter().any(is_desk)) {
        // Outside its desk, a forum is kept closed as one for members.
        of_site.get_or_insert_default().members_only = true;
    }
    let Some(of_site) = of_site else { return Vec::new() };
    let is_covered = |own: v1::ConfinementRecord| !own.by_operator && of_site.or(own) == of_site;
    let forums = store.iter().filter(|entry| entry.key.kind == Kind::Forum).map(|entry| Scope(entry.key.id));
    let covered = forums.filter(|forum| state.sites.confinement(*forum).is_some_and(is_covered));
    covered.map(|forum| Change::SiteEntryRemoved(Key::new(forum, Kind::Confinement, 0))).collect()
}

/// Returns the tombstones that a job leaves of people.
fn tombstones_of(state: &HubState, job: &Entry) -> Vec<Tombstone> {
    match &job.value {
        Value::Erasure(erasure) => {
            let extent =
                if erasure.keep_messages { UserTombstone::Account } else { UserTombstone::Everything };
            vec![Tombstone::User(erasure.user_id, extent)]
        }
        Value::Purge(purge) if purge.is_erasure && !purge.has_only_rows_left => {
            let site = job.key.scope;
            let customers = purge.users.iter().flat_map(|user| selves_in(state, site, *user));
            let keys = customers
                .flat_map(|user| [site, Scope::GROUP].map(|scope| tombstones::of_customer(scope, user)));
            keys.map(|key| Tombstone::Message(key, purge.before_message_id)).collect()
        }
        _ => Vec::new(),
    }
}

/// Returns a user, and the guests that they have been in a site. A backup's entries may name any of them.
fn selves_in(state: &HubState, site: Scope, user: u32) -> Vec<u32> {
    let sites = &state.sites;
    if !sites.is_desk(site) {
        return sites.with_guests(user).collect();
    }
    let guests = sites.inherited(user).filter(|(desk, ..)| *desk == site).map(|(.., guest)| guest);
    // A guest who has begun another conversation since then is somebody else there.
    guests.filter(|guest| sites.conversations_of(site, *guest).next().is_none()).chain([user]).collect()
}

/// Lets the decision on a task stand if its sender is admitted, and notes what moderators need of them.
fn screen(state: &HubState, sender: &v1::Sender, task: &AppendTask, mut decision: Decision) -> Decided {
    let outcome::Kind::TaskAppended(v1::TaskAppended { duplicate: false, message_id, .. }) = decision.answer
    else {
        return Ok(decision);
    };
    let (scope, key, now) = (admission::scope(sender), known_forum(state, task.forum)?.key, state.now);
    let session_id = task.session.as_ref().map_or("", SessionKey::as_str);
    let applicant = admission::Applicant::new(state, scope, session_id, now);
    if state.scope_of(key) != Some(scope)
        || applicant.site_version != sender.site_version
        || state.is_kept_from(state.session(session_id).as_deref(), key)
    {
        return Err(outdated());
    }
    applicant.admit(sender).map_err(|_| outdated())?;

    let known = applicant.user;
    let user_id = known.map_or_else(|| next_user(state), Ok)?;
    if !sender.approved && applicant.is_newcomer() {
        let spent = state.spend(scope, known, now);
        decision.changes.extend(spent.map(|budget| stored(Entry::of(scope, Value::Budget(budget)))));
    }
    let before = state.sites.member(scope, user_id);
    let has_outbox = state.level >= level::RELEASE_0_2 && applicant.site_version != 0;
    let has_page = has_outbox && !sender.page.is_empty();
    let member = v1::SiteMember {
        user_id,
        name: sender.name.clone(),
        address: sender.address,
        first_at_s: before.map_or(now.seconds(), |member| member.first_at_s),
        last_at_ms: now.0,
        approved: sender.approved || before.is_some_and(|member| member.approved),
        sessionless: sender.sessionless,
        published: !sender.to_staff || before.is_some_and(|member| member.published),
        page: if has_page { sender.page.clone() } else { String::new() },
        page_forum: if has_page { key.prefix() } else { 0 },
    };
    // Whole days, so that few messages move the entry in the index by expiry.
    let member = Entry::of(scope, Value::Member(member)).until((now.seconds() / DAY_S + MEMBER_DAYS) * DAY_S);
    if before.is_some() || state.has_room_in(scope, Kind::Member, member.bytes()) {
        decision.changes.push(stored(member));
    }
    let message = state.target_of(task, Some(user_id)).1.map(MessageId::get).or(message_id);
    // A note answers nobody, and nobody is told of it.
    if let Some(message_id) = message.filter(|_| has_outbox && !sender.is_note) {
        let is_of_team = state.is_of_team(scope, session_id);
        let arrival = Arrival { site: scope, forum: key, message_id, author: user_id, is_of_team, sender };
        decision.changes.extend(arrival.changes(state));
    }
    // A desk has only conversations.
    if let Some(message_id) = message.filter(|_| sender.to_staff && !state.sites.is_desk(scope)) {
        let (forum_key, at_s, recipient) = (key.0.to_vec().into(), now.seconds(), sender.recipient);
        let item =
            v1::MessageReference { forum_key, message_id, user_id, at_s, recipient, ..Default::default() };
        if !state.has_room_in(scope, Kind::Private, 0) {
            let oldest = state.sites.of_kind(scope, Kind::Private).next();
            decision.changes.extend(oldest.map(|entry| Change::SiteEntryRemoved(entry.key)));
        }
        decision.changes.push(stored(Entry::of(scope, Value::Private(Box::new(item)))));
    }
    Ok(decision)
}

fn hold(
    state: &HubState,
    request: RequestId,
    scope: Scope,
    session: Option<SessionKey>,
    mut message: v1::HeldMessage,
) -> Decided {
    if state.sites.get(&Key { scope, kind: Kind::Held, id: request.0 }).is_some()
        || state.has_request(request)
    {
        return Ok(Decision::done(Vec::new()));
    }
    let (address, to_staff) = (message.address, message.to_staff);
    let sender = v1::Sender { scope: scope.to_bytes(), address, to_staff, ..Default::default() };
    if state.sites.site(scope).is_none()
        || state.check_standing(&message.session_id, &sender, state.now).is_err()
    {
        return Err(outdated());
    }
    check_room_for_work(state)?;
    let session = session.map(|id| BegunSession::find(state, id)).transpose()?;
    message.user_id = session.as_ref().map_or(0, |session| session.record.user_id);
    if state.is_being_erased(message.user_id) {
        return Err(outdated());
    }
    message.at_s = state.now.seconds();
    if state.level < level::RELEASE_0_2 {
        message.page.clear();
    }
    let notification = v1::Notification {
        topic: v1::Topic::Held.into(),
        held_id: request.0.to_vec().into(),
        author: message.user_id,
        ..Default::default()
    };
    let readers = if message.recipient == 0 { Readers::Team(&[]) } else { Readers::One(message.recipient) };
    let entry = Entry::new(scope, request.0, Value::Held(Box::new(message)));
    if !state.has_room_to_hold(scope, address, entry.bytes()) {
        return Err(full(Kind::Held.limits().0));
    }
    let mut changes = session.map_or(Vec::new(), |session| session.changes(state));
    changes.push(stored(entry));
    changes.extend(conversations::notified(state, scope, &notification, readers));
    Ok(Decision::done(changes))
}

/// The answer names the user. An account is never looked at, so no token leads to one.
fn sign_in(state: &HubState, key: Key, name: String, session: SessionKey, next: SessionKey) -> Decided {
    state.sites.site(key.scope).ok_or_else(outdated)?;
    check_room_for_work(state)?;
    let mut identity = None;
    let mut begun = match state.sites.get(&key).map(|entry| &entry.value) {
        Some(Value::Identity(v1::SiteIdentity { user_id, .. })) => {
            match state.live_session(&session).filter(|record| record.user_id == *user_id) {
                Some(record) => BegunSession::known(session, record),
                None => BegunSession::known(next, sessions::new(&next, *user_id, state.newest(), state.now)),
            }
        }
        _ if !state.has_room_in(key.scope, Kind::Identity, 0) => return Err(full(Kind::Identity.limits().0)),
        _ => {
            let begun = BegunSession::with_new_user(state, next)?;
            let value =
                Value::Identity(v1::SiteIdentity { user_id: begun.record.user_id, sub: String::new() });
            identity = Some(stored(Entry::new(key.scope, key.id, value)));
            begun
        }
    };
    let record = Arc::make_mut(&mut begun.record);
    record.name = name;
    // A bot's token lasts until it is revoked.
    if key.id != loop_proto::bots::subject(&record.id) {
        record.ends_at_s = state.end_of_new_sign_on();
    }
    let answer = outcome::Kind::SessionUser(v1::SessionUser { user_id: begun.record.user_id });
    Ok(Decision { answer, changes: begun.changes(state).into_iter().chain(identity).collect() })
}

/// Gives a user a session again: the author of a held message, or a guest who follows the link in a mail.
fn resume(state: &HubState, user: u32, name: String, session: SessionKey) -> Decided {
    if u64::from(user) >= state.ids().user {
        return Err(outdated());
    }
    // A session that the user has already only gets the name.
    let live =
        state.live_session(&session).filter(|live| live.user_id == user && state.level >= level::RELEASE_2_0);
    let record = live.unwrap_or_else(|| sessions::new(&session, user, state.newest(), state.now));
    let mut begun = BegunSession::known(session, record);
    if state.level >= level::RELEASE_0_2 {
        Arc::make_mut(&mut begun.record).name = name;
    }
    let answer = outcome::Kind::SessionUser(v1::SessionUser { user_id: user });
    Ok(Decision { answer, changes: begun.changes(state) })
}

/// Gives a reader a user, by which what they leave in a site can be exported and erased.
fn begin(state: &HubState, session: SessionKey) -> Decided {
    check_room_for_work(state)?;
    let begun = BegunSession::find(state, session)?;
    let answer = outcome::Kind::SessionUser(v1::SessionUser { user_id: begun.record.user_id });
    Ok(Decision { answer, changes: begun.changes(state) })
}

/// Replicas of every release apply such facts, and ignore those of rows that they do not have.
fn remove_messages(state: &HubState, forum: ForumId, ids: &[MessageId], expired_before_s: u64) -> Decided {
    let forum = known_forum(state, forum)?;
    check_room_for_work(state)?;
    check_room_aside(state, forum.id)?;
    if ids.iter().any(|id| state.open_messages.is_awaited(*id)) {
        return Err(outdated());
    }
    let removal = |id: &MessageId| v1::MessageRemoved { id: id.get(), forum_id: forum.id.get() };
    let facts = v1::Facts {
        facts: ids.iter().map(|id| v1::Fact { kind: Some(FactKind::MessageRemoved(removal(id))) }).collect(),
    };
    let body = RecordBody::Facts(FactsBody::with(forum.epoch, &facts));
    let record = Record::new(next_record(state, 0)?, state.now, Some(forum.id), body);
    let mut steps = message_steps(state, forum.id, None, &facts.facts);
    let numbers = ids.iter().map(|id| id.get());
    if let Some((first, last)) = numbers.clone().min().zip(numbers.max()).filter(|_| expired_before_s != 0) {
        steps.retain(|step| !matches!(step, Change::Erasure(_)));
        let before_s = u32::try_from(expired_before_s).unwrap_or(u32::MAX);
        let expired = Tombstone::Expired { forum: forum.key, before_s, first, last };
        steps.push(Change::Erasure(ErasureChange::Tombstone(expired)));
    }
    let appended = Change::FactsAppended { record, facts: facts.facts, proposal: None, name: 0 };
    Ok(Decision::done(std::iter::once(appended).chain(steps).collect()))
}
