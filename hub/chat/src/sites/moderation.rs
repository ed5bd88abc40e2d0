//! What moderators do about people and forums: bans, deleting all that somebody has written, pins.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use loop_hub_gateway::SiteError;
use loop_proto::{sites::Scope, v1};
use loop_raft_store::machine::{
    HubState,
    sites::{Entry, Key, Kind, SiteRole, Value},
};

use super::{
    context::{Context, NO_MESSAGE, Reply, page},
    inbox, visitors,
};
use crate::{
    access::Grant,
    calls::not_changed,
    describe::{Known, name_or_id},
    erasure::{
        inventory::{self, Removal},
        purge, rows, sweep,
    },
};

/// A moderator is shown at most so many names of a person's aliases.
const ALIAS_NAMES_MAX: usize = 10;
/// One deletion can name at most so many further users.
const ALSO_DELETED_MAX: usize = 1000;

/// What a scope knows of a user who has written there.
#[derive(Default)]
struct Person {
    user: u32,
    name: String,
    address: u64,
    is_sessionless: bool,
}

impl Person {
    fn of(entry: &Entry) -> Option<Self> {
        let (user, name, address, is_sessionless) = match &entry.value {
            Value::Member(member) => (member.user_id, &member.name, member.address, member.sessionless),
            Value::Held(held) => (held.user_id, &held.name, held.address, held.sessionless),
            _ => return None,
        };
        Some(Self { user, name: name.clone(), address, is_sessionless })
    }

    /// Refuses the staff, so that no moderator can lock out or silence another one.
    fn find(cx: &Context<'_>, state: &HubState, scope: Scope, user: u32) -> Result<Self, SiteError> {
        // A guest's messages keep their author, who has become somebody else since. Only a desk's team learns who that is.
        let forum = cx.forum().ok().filter(|forum| state.sites().of_forum(*forum) == Some(scope));
        let conversation =
            forum.and_then(|forum| state.desk_conversation(forum)).filter(|entry| entry.visitor == user);
        let user = state.sites().successor(scope, conversation.map_or(user, v1::SiteForum::holder));
        if state.user_role(scope, user) > SiteRole::Visitor {
            return Err(SiteError::Forbidden("this is an owner or a moderator"));
        }
        if u64::from(user) >= state.ids().user {
            return Err(SiteError::NotFound("there is no such user"));
        }
        let member = state.sites().get(&Key::new(scope, Kind::Member, user.into()));
        let mut known = member
            .into_iter()
            .chain(state.sites().of_kind(scope, Kind::Held))
            .filter_map(|entry| Self::of(entry));
        Ok(known.find(|person| person.user == user).unwrap_or(Self { user, ..Self::default() }))
    }

    /// All who have written last from the same address. Somebody with held messages comes more than once.
    fn neighbours(&self, state: &HubState, scope: Scope) -> impl Iterator<Item = Self> {
        let address = self.address;
        let there = [Kind::Member, Kind::Held]
            .into_iter()
            .flat_map(move |kind| state.sites().at_address(scope, kind, address));
        there.filter_map(|entry| Self::of(entry))
    }

    /// Whether a neighbour may be the same person: a troll makes a new user with each session.
    fn is_also(&self, state: &HubState, other: &Self) -> bool {
        // All robots are user 0, wherever they are.
        let is_anonymous = other.user != 0
            && state.accounts().of_user(other.user).is_none()
            && state.sites().of_identity(other.user).is_none();
        // Names that only look alike, as `Ian` and `Lan`, may be neighbours'.
        let is_named = !self.name.is_empty() && !self.name.starts_with("Anon ");
        let is_namesake = is_named && self.name.to_lowercase() == other.name.to_lowercase();
        is_anonymous && (other.is_sessionless || is_namesake)
    }

    /// Returns the *aliases*: other users who may be the same person. That is a guess, so only a moderator can decide to act on it.
    ///
    /// A guest that they were is none of these: a deletion covers that guest only in the conversation that was handed over.
    fn aliases(&self, state: &HubState, scope: Scope) -> BTreeSet<u32> {
        let is_former_self = |user: u32| {
            state.sites().inherited(self.user).any(|(site, _, guest)| site == scope && guest == user)
        };
        let aliases = self.neighbours(state, scope).filter(|other| self.is_also(state, other));
        aliases.map(|other| other.user).filter(|user| *user != self.user && !is_former_self(*user)).collect()
    }

    fn shown(&self) -> String {
        inbox::shown(&self.name, self.user)
    }

    fn label(&self) -> String {
        format!("{} (user {})", self.shown(), self.user).trim_start().to_owned()
    }
}

pub(super) fn show_user(cx: &Context<'_>, user: u32) -> Reply {
    let scope = cx.require(SiteRole::Moderator)?;
    cx.read(|state| {
        let person = Person::find(cx, state, scope, user)?;
        let alias_ids = person.aliases(state, scope);
        let user = person.user;
        let Known { signed_on, sub, .. } = Known::of(state, scope, user);
        let (aliases, others): (Vec<_>, Vec<_>) = person
            .neighbours(state, scope)
            .filter(|other| other.user != user)
            .partition(|other| alias_ids.contains(&other.user));
        let is_staff_there =
            others.iter().any(|other| state.user_role(scope, other.user) > SiteRole::Visitor);
        let names: BTreeSet<String> = aliases.iter().map(Person::shown).collect();
        let info = v1::UserInfo {
            name: person.shown(),
            aliases: alias_ids.len() as u32,
            alias_ids: alias_ids.into_iter().take(ALSO_DELETED_MAX).collect(),
            alias_names: names.into_iter().take(ALIAS_NAMES_MAX).collect(),
            neighbours: others.iter().map(|other| other.user).collect::<BTreeSet<_>>().len() as u32,
            is_address_shared: person.address != 0
                && (is_staff_there || person.address == visitors::address(cx, state, scope)),
            signed_on,
            sub,
        };
        Ok(v1::SiteReply { user: Some(info), ..Default::default() })
    })
}

/// A member who only reads has a name nowhere else.
pub(super) fn names_in_sessions(cx: &Context<'_>, users: &[u32]) -> BTreeMap<u32, String> {
    cx.read(|state| {
        let sessions = users.iter().flat_map(|user| state.sessions_of_user(*user));
        // A member keeps their name when their sign-on has ended.
        let live = sessions.filter(|session| session.email.is_empty() || state.is_live(session));
        live.map(|session| (session.user_id, session.name.clone())).collect()
    })
}

/// Whether a ban without an end keeps a user out of a site for members.
fn is_removed_member(cx: &Context<'_>, scope: Scope, user: u32) -> bool {
    cx.read(|state| {
        let ban =
            state.sites().get(&Key::new(scope, Kind::Ban, user.into())).and_then(|entry| ban_info(entry));
        ban.is_some_and(|ban| !ban.mute && ban.until_s == 0)
            && state.sites().confinement(scope).is_some_and(|site| site.members_only)
    })
}

pub(super) async fn ban(cx: &Context<'_>, asked: v1::BanUser) -> Reply {
    let scope = cx.require(SiteRole::Moderator)?;
    let mut person = cx.read(|state| Person::find(cx, state, scope, asked.user_id))?;
    if !asked.delete_messages && !asked.also_user_ids.is_empty() {
        return Err(SiteError::Invalid(
            "also_user_ids needs delete_messages: ban each user separately".to_owned(),
        ));
    }
    // A deletion that will be refused must not leave the ban behind.
    cx.read(|state| find_all(cx, state, scope, &asked.also_user_ids))?;
    if person.name.is_empty() && cx.read(|state| state.sites().of_identity(person.user)) == Some(scope) {
        person.name = names_in_sessions(cx, &[person.user]).remove(&person.user).unwrap_or_default();
    }
    if (asked.mute || asked.seconds > 0) && is_removed_member(cx, scope, person.user) {
        return Err(SiteError::Forbidden(
            "this member was removed, and a mute or a shorter ban would let them in again",
        ));
    }
    let (at_s, address) = (cx.now.seconds(), if asked.address { person.address } else { 0 });
    let identity = cx.read(|state| inventory::banned_identity(state, scope, person.user));
    let ban =
        v1::SiteBan { user_id: person.user, name: person.shown(), address, mute: asked.mute, at_s, identity };
    let until_s = if asked.seconds == 0 { 0 } else { at_s + u64::from(asked.seconds) };
    let entry = Entry::of(scope, Value::Ban(ban)).until(until_s);
    let bans = ban_info(&entry).into_iter().collect();

    let length = loop_proto::sites::Remaining((asked.seconds > 0).then_some(asked.seconds.into()))
        .to_string()
        .replace("another ", "");
    let detail =
        format!("{} {length}{}", person.label(), if address == 0 { "" } else { ", with their address" });
    let event = cx.event(scope, if asked.mute { "mute" } else { "ban" }, detail);
    cx.change(scope, 0, [entry].into_iter().chain(event), Vec::new()).await?;
    // After the ban, so that nothing is written between the two.
    let deleted = if asked.delete_messages {
        delete_messages(cx, asked.user_id, &asked.also_user_ids).await?
    } else {
        v1::SiteReply::default()
    };
    Ok(v1::SiteReply { bans, ..deleted })
}

pub(super) async fn unban(cx: &Context<'_>, user: u32) -> Reply {
    let scope = cx.require(SiteRole::Moderator)?;
    let entry = cx.read(|state| {
        let ban_of = |user: u32| state.sites().get(&Key::new(scope, Kind::Ban, user.into())).cloned();
        ban_of(user).or_else(|| ban_of(state.sites().successor(scope, user)))
    });
    let (entry, ban) = entry
        .and_then(|entry| Some((entry.to_wire(), ban_info(&entry)?)))
        .ok_or(SiteError::NotFound("this user is not banned"))?;
    let person = Person { user: ban.user_id, name: ban.name, ..Person::default() };
    cx.change(scope, 0, cx.event(scope, "unban", person.label()), vec![entry]).await?;
    Ok(v1::SiteReply::default())
}

fn find_all(
    cx: &Context<'_>,
    state: &HubState,
    scope: Scope,
    users: &[u32],
) -> Result<Vec<Person>, SiteError> {
    if users.len() > ALSO_DELETED_MAX {
        return Err(SiteError::Invalid(format!("also_user_ids has at most {ALSO_DELETED_MAX} users")));
    }
    users.iter().map(|user| Person::find(cx, state, scope, *user)).collect()
}

pub(super) async fn delete_messages(cx: &Context<'_>, user: u32, also: &[u32]) -> Reply {
    let scope = cx.require(SiteRole::Moderator)?;
    let (person, users, purge) = cx.read(|state| {
        let person = Person::find(cx, state, scope, user)?;
        let others = find_all(cx, state, scope, also)?;
        let users: BTreeSet<u32> = others.iter().chain([&person]).map(|one| one.user).collect();
        let purge = purge::of_users(state, users.iter().copied().collect(), cx.now);
        Ok::<_, SiteError>((person, users, purge))
    })?;
    let detail = match users.len() - 1 {
        0 => person.label(),
        others => format!("{}, and {others} more users", person.label()),
    };
    let entry = Entry::new(scope, cx.random(), Value::Purge(purge));
    let removal = Removal::Messages { users: &users, scope };
    sweep::entries(&cx.calls.log, removal).await.map_err(|error| not_changed(&error))?;
    cx.change(
        scope,
        0,
        [entry.clone()].into_iter().chain(cx.event(scope, "delete_messages", detail)),
        Vec::new(),
    )
    .await?;
    Ok(rows::attempt(cx.deadline, purge::run(cx.calls, &entry, &mut BTreeSet::new())).await)
}

pub(super) fn ban_info(entry: &Entry) -> Option<v1::BanInfo> {
    let Value::Ban(v1::SiteBan { user_id, name, address, mute, at_s, .. }) = entry.value.clone() else {
        return None;
    };
    // An erased user has no name.
    let name = if name.is_empty() { name } else { inbox::shown(&name, user_id) };
    Some(v1::BanInfo { user_id, name, mute, address: address != 0, at_s, until_s: entry.expires_at_s })
}

pub(super) fn list_bans(cx: &Context<'_>, asked: v1::ListPage) -> Reply {
    let (scope, sites) = (cx.require(SiteRole::Moderator)?, cx.read(|state| state.sites().clone()));
    let bans = sites.of_kind(scope, Kind::Ban).filter_map(|entry| {
        Some(v1::BanInfo { until_s: cx.read(|state| state.ban_ends_at_s(entry)), ..ban_info(entry)? })
    });
    let mut bans: Vec<_> = bans.filter(|ban| ban.until_s == 0 || ban.until_s > cx.now.seconds()).collect();
    bans.sort_by_key(|ban| Reverse(ban.at_s));
    let (bans, more) = page(bans, asked);
    Ok(v1::SiteReply { bans, more, ..Default::default() })
}

pub(super) async fn pin(cx: &Context<'_>, message_id: u32) -> Reply {
    let ((scope, _), key) = (cx.require_site(SiteRole::Moderator)?, cx.forum()?);
    let name = cx.read(|state| name_or_id(state, scope, key));
    let found =
        cx.read(|state| state.sites().forum(scope, key).cloned().zip(Grant::of_site(state, scope, key)));
    let (mut entry, grant) = found.ok_or(NO_MESSAGE)?;
    if message_id != 0 {
        let row = cx.calls.windows.row(grant, message_id, cx.deadline).await?;
        row.filter(|row| {
            row.active && row.status() == v1::MessageStatus::Final && row.whisper_to_address.is_empty()
        })
        .ok_or(NO_MESSAGE)?;
    }
    let event = match std::mem::replace(&mut entry.pinned_message_id, message_id) {
        before if message_id == 0 => cx.event(scope, "unpin", format!("{before} in {name}")),
        _ => cx.event(scope, "pin", format!("{message_id} in {name}")),
    };
    cx.change(
        scope,
        0,
        [Entry::new(scope, key.0, Value::Forum(Box::new(entry)))].into_iter().chain(event),
        Vec::new(),
    )
    .await?;
    Ok(v1::SiteReply::default())
}
