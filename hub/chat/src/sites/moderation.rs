//! What moderators do about people and forums: bans, deleting all that somebody has written, pins.

use std::{cmp::Reverse, collections::BTreeSet, sync::Arc, time::Duration};

use loop_hub_gateway::SiteError;
use loop_proto::{sites::Scope, v1};
use loop_raft_store::machine::{
    HubState,
    sites::{Entry, Key, Kind, SiteRole, Value},
};
use tokio::time::{Instant, timeout_at};

use super::{
    context::{Context, NO_MESSAGE, Reply, page},
    purge,
};

/// So long a moderator waits for a deletion; the leader does the rest.
const PURGE_WAIT: Duration = Duration::from_secs(4);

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
    fn find(state: &HubState, scope: Scope, user: u32) -> Result<Self, SiteError> {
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

    /// With the users who are taken for the same person: a troll makes a new one with each session, but neighbours share an address.
    fn users(&self, state: &HubState, scope: Scope) -> BTreeSet<u32> {
        // Names that only look alike, as `Ian` and `Lan`, may be neighbours'.
        let name = Some(self.name.to_lowercase())
            .filter(|_| !self.name.is_empty() && !self.name.starts_with("Anon "));
        let is_same = |other: &Self| {
            // All robots are user 0, wherever they are.
            let is_anonymous = other.user != 0
                && state.accounts().of_user(other.user).is_none()
                && state.sites().of_identity(other.user).is_none();
            is_anonymous && (other.is_sessionless || name == Some(other.name.to_lowercase()))
        };
        let there = [Kind::Member, Kind::Held]
            .into_iter()
            .flat_map(|kind| state.sites().at_address(scope, kind, self.address));
        there
            .filter_map(|entry| Self::of(entry))
            .filter(is_same)
            .map(|other| other.user)
            .chain([self.user])
            .collect()
    }

    fn label(&self) -> String {
        format!("{} (user {})", self.name, self.user).trim_start().to_owned()
    }
}

pub(super) async fn ban(cx: &Context<'_>, asked: v1::BanUser) -> Reply {
    let scope = cx.require(SiteRole::Moderator)?;
    let person = cx.read(|state| Person::find(state, scope, asked.user_id))?;
    let (at_s, address) = (cx.now.seconds(), if asked.address { person.address } else { 0 });
    let ban =
        v1::SiteBan { user_id: person.user, name: person.name.clone(), address, mute: asked.mute, at_s };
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
    let pending = asked.delete_messages && delete_messages(cx, asked.user_id).await?.pending;
    Ok(v1::SiteReply { bans, pending, ..Default::default() })
}

pub(super) async fn unban(cx: &Context<'_>, user: u32) -> Reply {
    let scope = cx.require(SiteRole::Moderator)?;
    let entry = cx.read(|state| state.sites().get(&Key::new(scope, Kind::Ban, user.into())).cloned());
    let (entry, ban) = entry
        .and_then(|entry| Some((entry.to_wire(), ban_info(&entry)?)))
        .ok_or(SiteError::NotFound("this user is not banned"))?;
    let person = Person { user, name: ban.name, ..Person::default() };
    cx.change(scope, 0, cx.event(scope, "unban", person.label()), vec![entry]).await?;
    Ok(v1::SiteReply::default())
}

pub(super) async fn delete_messages(cx: &Context<'_>, user: u32) -> Reply {
    let scope = cx.require(SiteRole::Moderator)?;
    let (person, purge, inbox) = cx.read(|state| {
        let person = Person::find(state, scope, user)?;
        let users = person.users(state, scope);
        let is_theirs = |entry: &&Arc<Entry>| match &entry.value {
            Value::Held(held) => users.contains(&held.user_id),
            Value::Report(item) | Value::Private(item) => users.contains(&item.user_id),
            _ => false,
        };
        let inbox = [Kind::Held, Kind::Report, Kind::Private]
            .into_iter()
            .flat_map(|kind| state.sites().of_kind(scope, kind));
        let inbox: Vec<_> = inbox.filter(is_theirs).map(|entry| entry.to_wire()).collect();
        let purge = v1::Purge {
            users: users.into_iter().collect(),
            before_message_id: u32::try_from(state.ids().message).unwrap_or(u32::MAX),
            through_record: state.newest(),
            at_s: cx.now.seconds(),
        };
        Ok::<_, SiteError>((person, purge, inbox))
    })?;
    let detail = match purge.users.len() - 1 {
        0 => person.label(),
        others => format!("{}, and {others} more sessions at their address", person.label()),
    };
    let entry = Entry::new(scope, cx.random(), Value::Purge(purge));
    cx.change(scope, 0, [entry.clone()].into_iter().chain(cx.event(scope, "delete_messages", detail)), inbox)
        .await?;
    let until = cx.deadline.min(Instant::now() + PURGE_WAIT);
    let is_done = timeout_at(until, purge::run(cx.calls, &entry, &mut BTreeSet::new())).await;
    Ok(v1::SiteReply { pending: !matches!(is_done, Ok(Ok(()))), ..Default::default() })
}

fn ban_info(entry: &Entry) -> Option<v1::BanInfo> {
    let Value::Ban(v1::SiteBan { user_id, name, address, mute, at_s }) = entry.value.clone() else {
        return None;
    };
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

pub(super) async fn list_forums(cx: &Context<'_>, asked: v1::ListPage) -> Reply {
    let (scope, _) = cx.require_site(SiteRole::Moderator)?;
    let (listed, more) = page(purge::forums_by_activity(cx.calls, scope).await, asked);
    let info = |(active_at_s, key)| {
        let v1::SiteForum { name, pinned_message_id } =
            cx.read(|state| state.sites().forum(scope, key).cloned())?;
        Some(v1::SiteForumInfo { name, active_at_s, pinned_message_id })
    };
    Ok(v1::SiteReply { forums: listed.into_iter().filter_map(info).collect(), more, ..Default::default() })
}

pub(super) async fn pin(cx: &Context<'_>, message_id: u32) -> Reply {
    let ((scope, _), key) = (cx.require_site(SiteRole::Moderator)?, cx.forum()?);
    let found = cx.read(|state| state.sites().forum(scope, key).cloned().zip(state.forum_by_key(key)));
    let (mut entry, forum) = found.ok_or(NO_MESSAGE)?;
    if message_id != 0 {
        let row = cx.calls.windows.find_message(forum, message_id, cx.deadline).await?;
        row.filter(|row| {
            row.active && row.status() == v1::MessageStatus::Final && row.whisper_to_address.is_empty()
        })
        .ok_or(NO_MESSAGE)?;
    }
    let event = match std::mem::replace(&mut entry.pinned_message_id, message_id) {
        before if message_id == 0 => cx.event(scope, "unpin", format!("{before} in {}", entry.name)),
        _ => cx.event(scope, "pin", format!("{message_id} in {}", entry.name)),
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
