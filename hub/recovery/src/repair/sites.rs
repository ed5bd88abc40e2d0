//! Puts recovered forums back into their sites, by the notes of anchors. A forum whose site is not known is closed.

use std::collections::BTreeSet;

use anyhow::Result;
use loop_proto::{
    ids::ForumKey,
    sites::Scope,
    v1::{self, command::Body},
};
use loop_raft_store::machine::{
    Forum, HubState, level,
    sessions::PORTIONS,
    sites::{Entry, Key, Kind, Value},
};

use crate::{
    commands::{apply, remove_entry, store_entry, store_extras},
    report::Report,
    site_notes::{KINDS, SiteNotes, is_noted, written},
};

/// The newer notes, with what the older ones say about forums that the newer ones do not know.
pub fn combined(mut newer: SiteNotes, older: SiteNotes) -> SiteNotes {
    for (key, entry) in older.entries {
        let forum = ForumKey(if key.kind == Kind::Forum { key.id } else { key.scope.0 });
        if older.forums.contains(&forum) && !newer.forums.contains(&forum) {
            newer.entries.entry(key).or_insert(entry);
        }
    }
    newer.forums.extend(older.forums);
    newer
}

/// Whether a forum's title spells its name, and that name is no site's. A forum that is opened in a site has the site's title.
pub fn began_outside_sites(key: ForumKey, title: &str) -> bool {
    let spellings = [title.to_owned(), title.to_lowercase()];
    let joined = spellings.iter().flat_map(|words| [" ", "-", "_"].map(|joint| words.replace(' ', joint)));
    joined
        .flat_map(|name| [format!("ajps_{name}"), name])
        .any(|name| ForumKey::of_name(name.as_bytes()) == key && Scope::of_prefix(name.as_bytes()).is_none())
}

/// Makes the state's sites those of the notes. `outside` are forums that [`began_outside_sites`].
pub fn align(
    state: &mut HubState,
    notes: &SiteNotes,
    outside: &BTreeSet<ForumKey>,
    report: &mut Report,
) -> Result<()> {
    remove_others(state, notes)?;

    let (mut known, mut refused) = (notes.forums.clone(), 0);
    for entry in KINDS.iter().flat_map(|kind| notes.entries.values().filter(|entry| entry.key.kind == *kind))
    {
        let Key { scope, kind, id } = entry.key;
        let forum = ForumKey(if kind == Kind::Forum { id } else { scope.0 });
        let is_there = state.sites().get(&entry.key).is_some_and(|here| written(here) == written(entry));
        match if is_there { Ok(()) } else { store_entry(state, entry) } {
            Ok(()) => {}
            Err(error) if kind == Kind::Confinement => {
                return Err(error.context("cannot confine a site or forum"));
            }
            Err(_) if kind == Kind::Forum => _ = known.remove(&forum),
            Err(_) if notes.forums.contains(&forum) && state.forum_by_key(forum).is_none() => {}
            Err(_) => refused += 1,
        }
    }
    // A prefix may have passed from one site to another, so a site that is refused is tried again after all others.
    let again: Vec<_> = notes.extras.iter().filter(|noted| store_extras(state, noted).is_err()).collect();
    refused += again.into_iter().filter(|noted| store_extras(state, noted).is_err()).count();
    for guest in &notes.guests {
        let sessions = v1::StoreSessions { sessions: vec![guest.clone()] };
        refused += usize::from(apply(state, Body::StoreSessions(sessions)).is_err());
    }
    // Naming the same owner again would make a claim count as the operator's word.
    let new_heir = |forum: &Forum| {
        let heir = *notes.heirs.get(&forum.key.to_hex())?;
        (forum.access.owner != Some(heir)).then_some((forum.id.get(), heir))
    };
    let heirs = state.forums().filter_map(new_heir);
    for (forum_id, owner) in heirs.collect::<Vec<_>>() {
        apply(
            state,
            Body::ChangeForum(v1::ChangeForum { forum_id, owner: Some(owner), ..Default::default() }),
        )?;
    }
    if refused > 0 {
        report.lost(format!("{refused} sites, bans or sessions, for which the server's bounds have no room"));
    }
    let has_lost_owner = |site: &Scope| {
        let owner = state.sites().site(*site).map(|record| v1::StaffInvitation { user_id: record.owner });
        let mut invitations = state.sites().of_kind(*site, Kind::Invitation);
        let is_invited = invitations.any(|entry| Some(&entry.value) == owner.map(Value::Invitation).as_ref());
        state.owner_of(*site).is_none() && !is_invited
    };
    let ownerless = state.sites().all().filter(has_lost_owner).count();
    if ownerless > 0 {
        report.lost(format!(
            "the accounts of the owners of {ownerless} sites. Restore a backup that has them. \
             Without one, run `hubctl site transfer`, and give them its link"
        ));
    }
    close_unknown(state, &known, outside, report)
}

/// Removes what the notes do not have. A site's own record goes last, so that its forums become its owner's.
fn remove_others(state: &mut HubState, notes: &SiteNotes) -> Result<()> {
    let before = state.clone();
    let is_gone = |key: &Key| is_noted(key) && !notes.entries.contains_key(key);
    let gone: Vec<_> = before.sites().after(None).filter(|entry| is_gone(&entry.key)).collect();
    gone.into_iter().rev().try_for_each(|entry| remove_entry(state, entry))?;
    // Without its identity, a session of single sign-on would be valid everywhere.
    for session in (0..PORTIONS).flat_map(|portion| before.live_sessions(portion)) {
        if before.sites().of_identity(session.user_id) != state.sites().of_identity(session.user_id) {
            apply(state, Body::LogOut(v1::LogOut { session_id: session.id.clone() }))?;
        }
    }
    Ok(())
}

/// Closes forums as the removal of a private site does. That is no password, so `--open` does not undo it.
fn close_unknown(
    state: &mut HubState,
    known: &BTreeSet<ForumKey>,
    outside: &BTreeSet<ForumKey>,
    report: &mut Report,
) -> Result<()> {
    // An owner may have added any forum to a site.
    let sites = state.sites().clone();
    let has_members =
        sites.all().any(|site| sites.confinement(site).is_some_and(|record| record.members_only));
    let unknown: Vec<_> = state
        .forums()
        .filter(|forum| !known.contains(&forum.key))
        .map(|forum| (forum.id, forum.key))
        .collect();

    let mut closed = Vec::new();
    for (forum, key) in unknown {
        let members_only = has_members || !outside.contains(&key);
        if state.level() >= level::RELEASE_0_2 && (members_only || sites.has_confined()) {
            let record = v1::ConfinementRecord { confined: true, members_only, by_operator: false };
            let record = state.confinement_of(key, None).or(record);
            store_entry(state, &Entry::of(Scope::of_forum(key), Value::Confinement(record)))?;
            closed.extend(members_only.then(|| forum.to_string()));
        }
    }
    if !closed.is_empty() {
        report.lost(format!(
            "the sites of {}, if they had any. These forums may be private, so they are closed to strangers. \
             docs/operators/recovery.md says how to return one to its site. `hubctl confine forum FORUM --off` opens a public one",
            closed.join(", ")
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use loop_atomjump::new_rows::title;

    use super::*;

    #[test]
    fn only_a_title_that_spells_a_plain_name_clears_a_forum() {
        for (name, shown, expected) in [
            ("tea", None, true),
            ("ajps_my-room", None, true),
            ("Green_Tea", None, true),
            ("tea-a1b2c3d4e5f6g7h8i9j0", None, false),
            ("0aaaaaaaaaaaaaaa/tea", Some("Tea"), false),
            ("0aaaaaaaaaaaaaaa/tea", None, false),
        ] {
            let shown = shown.map_or_else(|| title(name.as_bytes()), str::to_owned);
            assert_eq!(began_outside_sites(ForumKey::of_name(name.as_bytes()), &shown), expected, "{name}");
        }
    }

    #[test]
    fn older_notes_count_only_for_forums_that_the_newer_ones_lack() {
        let (site, [left, deleted]) = (Scope::new_site([1; 16]), [2, 3].map(|byte| ForumKey([byte; 16])));
        let in_site = |forum: ForumKey| Entry::new(site, forum.0, Value::Forum(Box::default()));
        let confined = |scope| Entry::of(scope, Value::Confinement(Default::default()));
        for (case, entry, counts) in [
            ("a forum has left its site", in_site(left), false),
            ("a deleted forum may come back", in_site(deleted), true),
            ("a forum's setting was removed", confined(Scope::of_forum(left)), false),
            ("a deleted forum's setting", confined(Scope::of_forum(deleted)), true),
            ("a site was removed", Entry::of(site, Value::Site(Box::default())), false),
        ] {
            let entries = [(entry.key, Arc::new(entry))].into();
            let older = SiteNotes { forums: [left, deleted].into(), entries, ..Default::default() };
            let both = combined(SiteNotes { forums: [left].into(), ..Default::default() }, older);
            assert_eq!((both.entries.len(), both.forums.len()), (counts.into(), 2), "{case}");
        }
    }
}
