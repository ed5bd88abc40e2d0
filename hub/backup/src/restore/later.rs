//! Whether a backup can follow an earlier one of its group. Pure.
//!
//! Where the server and the backup differ about something that the earlier backup has brought, nobody knows on which side it has changed.
//! What only lets somebody in, or has them mailed, is then withdrawn. Any other difference refuses the restore.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use loop_atomjump::import::{Raised, Renumbering};
use loop_proto::{
    sites::Scope,
    v1::{self, site_entry::Value},
};
use prost::Message;

/// How long an invitation lasts, which tells when it was made.
const INVITATION_S: u64 = 7 * 86_400;

/// What the server or the backup has, by its own ids.
#[derive(Clone, Default)]
pub struct Side {
    pub entries: Vec<v1::SiteEntry>,
    /// Users by their address.
    pub accounts: BTreeMap<String, u32>,
    /// Users by their sessions' keys.
    pub sessions: BTreeMap<String, u32>,
    /// By their keys. Of the server, only those with restored messages.
    pub forums: BTreeMap<Bytes, ForumAccess>,
    /// Of the backup: erased users, who go here too.
    pub erased: Vec<u32>,
    /// Of the backup.
    pub made_at_ms: u64,
}

/// Who has a forum.
#[derive(Clone, Copy, Default)]
pub struct ForumAccess {
    pub id: u32,
    pub owner: u32,
    pub has_password: bool,
}

/// What the server must give up to follow the backup, or else what they differ in. `earlier` are the notes of the earlier restores.
pub fn compare(
    here: &Side,
    saved: &Side,
    earlier: &[v1::Restoration],
    now_s: u64,
) -> Result<v1::Withdrawal, BTreeSet<String>> {
    let (raised, kept): (Vec<_>, Vec<_>) = earlier.iter().map(|of| (Raised::from(of), ids_here(of))).unzip();
    let (raised, kept) = (Renumbering::new(&raised), Renumbering::new(&kept));
    let erased: BTreeSet<u32> = saved.erased.iter().filter_map(|user| raised.user(*user)).collect();
    let is_restored = |user: u32| kept.user(user).is_some() && !erased.contains(&user);
    let (mut withdrawal, mut conflicts) = (v1::Withdrawal::default(), BTreeSet::new());

    // The scopes that both have, with their names.
    let mut shared = BTreeMap::new();
    for (key, forum) in &here.forums {
        let name = format!("f{}", forum.id);
        match saved.forums.get(key) {
            None => conflicts.insert(format!("{name}, which the backup lacks")),
            Some(other) if is_restored(forum.owner) && raised.user(other.owner) != Some(forum.owner) => {
                conflicts.insert(format!("the owner of {name}"))
            }
            Some(other) if forum.has_password && !other.has_password => {
                conflicts.insert(format!("the password of {name}"))
            }
            Some(_) => shared.insert(key.clone(), name).is_none(),
        };
    }
    let saved_sites = sites(saved);
    for (scope, site) in sites(here) {
        let name = format!("the site {}", String::from_utf8_lossy(scope));
        match saved_sites.get(scope) {
            None if kept.user(site.owner).is_none() => continue,
            None => conflicts.insert(format!("{name}, which the backup lacks")),
            Some(other) if other.version != site.version => {
                conflicts.insert(format!("the settings, staff, bots and keys of {name}"))
            }
            Some(_) => shared.insert(scope.clone(), name).is_none(),
        };
    }

    let counts = |entry: &&v1::SiteEntry| {
        shared.contains_key(&entry.scope) && !(1..=now_s).contains(&entry.expires_at_s)
    };
    let ours = decisions(here.entries.iter().filter(counts), kept, &erased);
    let theirs = decisions(saved.entries.iter().filter(counts), raised, &erased);
    for (content, (what, entry)) in ours.iter().chain(&theirs) {
        match (&entry.value, ours.contains_key(content), theirs.contains_key(content)) {
            (_, true, true) | (Some(Value::Private(_)), false, _) => {}
            // The earlier backup did not have it, so nobody has removed it here.
            (Some(Value::Push(new)), false, _)
                if earlier.iter().all(|of| of.made_at_ms / 1000 <= new.since_s) => {}
            (_, true, _) if is_withdrawn(entry, here, saved.made_at_ms) => {
                withdrawal.entries.push(entry.clone())
            }
            _ => _ = conflicts.insert(format!("the {what} of {}", shared[&entry.scope])),
        }
    }

    let lacking = here
        .accounts
        .iter()
        .filter(|(email, user)| is_restored(**user) && !saved.accounts.contains_key(*email));
    conflicts.extend(lacking.map(|(_, user)| format!("the account of u{user}")));
    let ended =
        here.sessions.iter().filter(|(key, user)| is_restored(**user) && !saved.sessions.contains_key(*key));
    withdrawal.sessions = ended.map(|(key, _)| key.clone()).collect();
    if conflicts.is_empty() { Ok(withdrawal) } else { Err(conflicts) }
}

/// Whether an entry that only the server has may go, because nothing says that it was made here after the backup.
fn is_withdrawn(entry: &v1::SiteEntry, here: &Side, made_at_ms: u64) -> bool {
    let has_written = |user| {
        here.entries.iter().any(|other| matches!(&other.value, Some(Value::Member(one)) if one.user_id == user && one.last_at_ms > made_at_ms))
    };
    match &entry.value {
        Some(Value::Private(_)) => true,
        Some(Value::Invitation(_)) => entry.expires_at_s <= made_at_ms / 1000 + INVITATION_S,
        Some(Value::Push(device)) => device.since_s <= made_at_ms / 1000,
        // The site's own address for replies.
        Some(Value::Contact(v1::Contact { user_id: 0, .. })) => false,
        // An account's entry has no address, and may say that it wants no mail.
        Some(Value::Contact(guest)) => !guest.email.is_empty() && !has_written(guest.user_id),
        _ => false,
    }
}

fn sites(side: &Side) -> BTreeMap<&Bytes, &v1::SiteRecord> {
    let records = side.entries.iter().filter_map(|entry| match &entry.value {
        Some(Value::Site(site)) => Some((&entry.scope, &**site)),
        _ => None,
    });
    records.collect()
}

/// The decisions about what the earlier backup has brought, with their names and the ids here, by their content.
fn decisions<'a>(
    entries: impl Iterator<Item = &'a v1::SiteEntry>,
    ids: Renumbering<'_>,
    erased: &BTreeSet<u32>,
) -> BTreeMap<Vec<u8>, (&'static str, v1::SiteEntry)> {
    let decisions = entries.filter_map(|entry| {
        let (what, mut entry) = (decision(entry)?, ids.site_entry(entry.clone(), 0)?);
        let is_erased = entry.users_mut().into_iter().any(|user| erased.contains(user));
        (!is_erased).then(|| (content(&entry), (what, entry)))
    });
    decisions.collect()
}

/// The name of an entry that somebody has decided on. The hubs merge all others.
fn decision(entry: &v1::SiteEntry) -> Option<&'static str> {
    Some(match entry.value.as_ref()? {
        Value::Confinement(_) if Scope::of_site(&entry.scope).is_some() => "confinement",
        Value::Forum(forum) if Scope::of_prefix(forum.name.as_bytes()).is_none() => "forums",
        Value::Forum(forum) if forum.pinned_message_id != 0 => "pinned messages",
        Value::Forum(forum) if forum.heir != 0 => "conversations that guests have taken along",
        Value::Retention(_) => "retention",
        Value::Ban(_) | Value::Block(_) => "bans and blocks",
        Value::Identity(_) => "members",
        Value::Held(_) | Value::Report(_) | Value::Private(_) => "inbox",
        Value::Contact(_) => "addresses for mail",
        Value::Push(_) => "devices for push",
        Value::Invitation(_) => "invitations",
        _ => return None,
    })
}

/// An entry without an id that repeats a user's or a message's, which renumbering leaves as it was.
fn content(entry: &v1::SiteEntry) -> Vec<u8> {
    let has_own_id = matches!(entry.value, Some(Value::Invitation(_) | Value::Identity(_) | Value::Held(_)));
    v1::SiteEntry { id: if has_own_id { entry.id.clone() } else { Bytes::new() }, ..entry.clone() }
        .encode_to_vec()
}

/// The ids that a restore has taken here, as a range that changes none.
fn ids_here(of: &v1::Restoration) -> Raised {
    let (user_first, user_last) = match of.users_raised_below {
        0 => (of.user_first + of.users_raised, of.user_last + of.users_raised),
        below => (below, below - 1 + of.users_raised),
    };
    let [message_first, message_last] = [of.message_first, of.message_last].map(|id| id + of.messages_raised);
    Raised { had: v1::ImportHead { message_first, message_last, user_first, user_last }, ..Raised::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FORUM: Bytes = Bytes::from_static(&[7; 16]);

    fn add(side: &mut Side, value: Value) {
        let scope = Bytes::from_static(b"1111111111111111");
        side.entries.push(v1::SiteEntry { scope, value: Some(value), ..Default::default() });
    }

    fn site(owner: u32, version: u64) -> Value {
        Value::Site(Box::new(v1::SiteRecord { owner, version, ..Default::default() }))
    }

    fn ban(user_id: u32) -> Value {
        Value::Ban(v1::SiteBan { user_id, ..Default::default() })
    }

    fn writer(user_id: u32) -> Value {
        Value::Member(v1::SiteMember { user_id, last_at_ms: 1, ..Default::default() })
    }

    fn contact(user_id: u32, email: &str) -> Value {
        Value::Contact(v1::Contact { user_id, email: email.into(), ..Default::default() })
    }

    fn device(user_id: u32, since_s: u64) -> Value {
        Value::Push(Box::new(v1::PushSubscription { user_id, since_s, ..Default::default() }))
    }

    /// The earlier backup, with its users 1 to 3 higher by `by`.
    fn monday(by: u32) -> Side {
        let mut side = Side {
            accounts: [("olga@example.org".into(), 1 + by)].into(),
            sessions: [("key".into(), 2 + by)].into(),
            forums: [(FORUM, ForumAccess { id: 9, owner: 1 + by, has_password: true })].into(),
            ..Side::default()
        };
        for value in [site(1 + by, 1), ban(3 + by), contact(2 + by, "ann@example.org")] {
            add(&mut side, value);
        }
        side
    }

    #[test]
    fn a_later_backup_is_refused_where_either_side_may_have_decided() {
        type Change = fn(&mut Side, &mut Side);
        const CLOSED: v1::ConfinementRecord =
            v1::ConfinementRecord { confined: true, members_only: true, by_operator: false };
        #[rustfmt::skip]
        let cases: &[(Change, Result<usize, &str>)] = &[
            (|_, _| {},                                                          Ok(0)),
            (|_, saved| add(saved, ban(4)),                                      Ok(0)),
            (|here, _| add(here, ban(104)),                                      Ok(0)),
            (|_, saved| _ = saved.entries.remove(2),                             Ok(1)),
            (|_, saved| saved.sessions.clear(),                                  Ok(1)),
            (|here, _| add(here, Value::Invitation(Default::default())),         Ok(1)),
            (|_, saved| { saved.entries.remove(1); saved.erased.push(3) },       Ok(0)),
            (|_, saved| { add(saved, ban(2)); saved.entries[3].expires_at_s = 5 }, Ok(0)),
            (|here, _| _ = here.entries.remove(2),                               Err("the addresses for mail")),
            (|here, saved| { saved.entries.remove(2); add(here, writer(102)) },  Err("the addresses for mail")),
            (|here, _| { add(here, Value::Invitation(Default::default())); here.entries[3].expires_at_s = INVITATION_S + 1 }, Err("invitations")),
            (|here, _| add(here, device(101, 0)),                                Ok(1)),
            (|_, saved| add(saved, device(1, 5)),                                Ok(0)),
            (|here, _| add(here, device(101, 5)),                                Err("the devices")),
            (|_, saved| add(saved, device(1, 0)),                                Err("the devices")),
            (|here, _| add(here, contact(0, "help@example.org")),                Err("the addresses for mail")),
            (|here, _| add(here, contact(101, "")),                              Err("the addresses for mail")),
            (|_, saved| _ = saved.entries.remove(1),                             Err("the bans")),
            (|here, _| _ = here.entries.remove(1),                               Err("the bans")),
            (|_, saved| add(saved, Value::Confinement(CLOSED)),                  Err("the confinement")),
            (|_, saved| saved.entries[0].value = Some(site(1, 2)),               Err("bots and keys")),
            (|_, saved| saved.entries.clear(),                                   Err("1, which the backup lacks")),
            (|_, saved| saved.forums.clear(),                                    Err("f9, which the backup lacks")),
            (|_, saved| saved.forums.entry(FORUM).or_default().owner = 2,        Err("the owner of f9")),
            (|_, saved| saved.forums.entry(FORUM).or_default().has_password = false, Err("the password of f9")),
            (|_, saved| saved.accounts.clear(),                                  Err("the account of u101")),
        ];
        let earlier = [v1::Restoration {
            user_first: 1,
            user_last: 3,
            users_raised: 100,
            made_at_ms: 1000,
            ..Default::default()
        }];
        for (at, (change, expected)) in cases.iter().enumerate() {
            let (mut here, mut saved) = (monday(100), monday(0));
            change(&mut here, &mut saved);
            match (compare(&here, &saved, &earlier, 10), expected) {
                (Ok(gone), Ok(count)) => {
                    assert_eq!(gone.entries.len() + gone.sessions.len(), *count, "case {at}")
                }
                (Err(all), Err(words)) => {
                    assert!(all.iter().all(|one| one.contains(words)), "case {at}: {all:?}")
                }
                (found, _) => panic!("case {at}: {found:?}"),
            }
        }
    }
}
