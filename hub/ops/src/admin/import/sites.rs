//! The table of sites on its way out of a backup. What the group has stays as it is, and so does what it has removed since.

use std::sync::Arc;

use loop_atomjump::import::Renumbering;
use loop_proto::{
    ids::ForumKey,
    sites::Scope,
    v1::{self, command::Body, site_entry::Value},
};
use loop_raft_store::machine::{
    Forum, Hosting, HubState,
    sites::{Entry, Kind},
};
use tonic::Status;

use super::{
    super::changes::fresh,
    merge::{self, Standing},
    piece::{Import, LeftOut},
    rejoin::new_conversations,
};

const SITES_ONLY: &str = "the backup's policy applies: no new forum is opened outside sites, and Socket.IO is closed if it was there. \
                          `hubctl site policy` changes that";

const CIRCLE: &str = "the circle of devices is back as it was at the backup. Later bans return when a member connects who knows of them. \
                      Check that with `hubctl device list`, and invite again the devices that have joined since";
const UNREADABLE: &str = "this hubctl cannot read some entries of the backup, such as bans of devices, and has left them out: restore it \
                          with the hubctl of the hubs' version";

impl Import<'_> {
    pub async fn sites(&mut self, mut part: v1::SiteEntries) -> Result<LeftOut, Status> {
        fresh(self.cx).await?;
        if part.entries.iter().any(|entry| entry.value.is_none()) {
            self.notes.push(UNREADABLE.to_owned());
        }
        let (log, erased) = (&self.cx.log, self.erased());
        let (ranges, last) = (self.ranges(&erased), self.state.had.unwrap_or_default().message_last);
        log.read(|state| part.entries.retain_mut(|entry| !erased.has_entry(state, entry)));
        let entries =
            part.entries.into_iter().filter_map(|entry| Renumbering::new(&ranges).site_entry(entry, last));
        let entries: Vec<_> = entries.filter_map(Entry::from_wire).collect();

        let mut outdated = Vec::new();
        for entries in entries.chunk_by(|one, next| one.key.scope == next.key.scope) {
            let scope = entries[0].key.scope;
            if !self.state.is_repeated && log.read(|state| has_other_access(state, &entries[0])) {
                outdated.push(scope.site_id());
            }
            let store = log.read(|state| self.merge_scope(state, entries));
            self.change(scope, &store, &[]).await?;
        }
        self.totals().accounts_left_out += outdated.len() as u64;
        Ok((!outdated.is_empty()).then(|| {
            format!(
                "the moderators, bots and keys of the sites {}: they differ here, and stay. Let their owners check them on /sites",
                outdated.join(", ")
            )
        }))
    }

    /// What to store for some entries of one scope. A site's own record is the first of its entries.
    fn merge_scope(&mut self, state: &HubState, entries: &[Arc<Entry>]) -> Vec<Entry> {
        let (sites, scope) = (state.sites(), entries[0].key.scope);
        let (mut store, mut opened) = (Vec::new(), None);
        let added = match &entries[0].value {
            Value::Site(site) if sites.site(scope).is_none() => Some(site),
            _ => None,
        };
        if let Some(site) = added {
            self.totals().sites += 1;
            store.extend(self.state.is_repeated.then(|| revival(scope)));
            // The record that has kept a removed desk's names closed would shut its visitors out. Any other site has one only if it was
            // for members at the end, and stays so.
            let closed = sites.confinement(scope).filter(|_| site.desk);
            opened = closed.map(|closed| {
                Entry::of(scope, Value::Confinement(v1::ConfinementRecord { members_only: false, ..closed }))
            });
            store.extend(opened.clone());
        }
        let is_unknown =
            sites.of_scope(scope).next().is_none() && sites.of_forum(ForumKey(scope.0)).is_none();
        if added.is_some() || is_unknown || self.is_reopened(state, scope.0) {
            self.state.added_scope = scope.to_bytes();
        }
        let standing = match self.state.is_repeated {
            false => Standing::New,
            true if self.state.added_scope == scope.0[..] || is_revived(state, scope) => Standing::Revived,
            true => Standing::Settled,
        };

        let has_site = added.is_some() || sites.site(scope).is_some();
        for entry in entries.iter().filter(|entry| self.has_place(state, entry, has_site)) {
            let here =
                opened.as_ref().filter(|one| one.key == entry.key).or(sites.get(&entry.key).map(Arc::as_ref));
            let value = match &entry.value {
                // Neither of these can have left its site on purpose.
                Value::Forum(forum)
                    if Scope::of_prefix(forum.name.as_bytes()) == Some(scope)
                        || self.is_reopened(state, entry.key.id) =>
                {
                    Some(entry.value.clone())
                }
                // The backup's replace a new group's defaults.
                Value::Policy(_) | Value::Confinement(_) if scope == Scope::GROUP => {
                    merge::entry(&entry.value, None, standing)
                }
                saved => merge::entry(saved, here.map(|here| &here.value), standing),
            };
            store.extend(value.map(|value| Entry { value, ..**entry }));
        }
        for entry in &mut store {
            match &mut entry.value {
                Value::LinkKey(key) if key.retired_at_s == 0 => key.retired_at_s = state.now().seconds(),
                Value::Policy(policy) if policy.sites_only => self.notes.push(SITES_ONLY.to_owned()),
                _ => {}
            }
        }
        // Only the first piece with devices finds none here.
        if sites.usage(scope, Kind::Device).0 == 0 && store.iter().any(|entry| entry.key.kind == Kind::Device)
        {
            self.notes.push(CIRCLE.to_owned());
        }
        self.totals().conversations += new_conversations(state, &store);
        store
    }

    /// Whether the group has what an entry belongs to.
    fn has_place(&self, state: &HubState, entry: &Entry, has_site: bool) -> bool {
        let (sites, scope) = (state.sites(), entry.key.scope);
        // The forum of that name here is somebody else's.
        let is_refused = |id: [u8; 16]| self.state.refused.iter().any(|key| *key == id[..]);
        // A backup leaves out forums with nothing in them.
        let is_open = |id| state.forum_by_key(ForumKey(id)).is_some();
        let is_free = |id| is_open(id) && !is_refused(id) && sites.of_forum(ForumKey(id)).is_none();
        // The guest of an earlier backup has signed on since.
        let gains_heir = |saved: &v1::SiteForum| {
            let here = sites.forum(scope, ForumKey(entry.key.id));
            !self.state.is_repeated
                && saved.heir != 0
                && here.is_some_and(|here| here.visitor == saved.visitor && here.heir == 0)
        };
        match &entry.value {
            _ if is_refused(scope.0) => false,
            // A rotation has ended such entries, because they may be a thief's.
            Value::LinkKey(_) | Value::Invitation(_) | Value::Push(_) if state.secrets().rotations > 0 => {
                false
            }
            Value::Forum(saved) => has_site && (is_free(entry.key.id) || gains_heir(saved)),
            Value::FormerSite(_) => is_free(scope.0),
            // A restore must not open a server that its operator has closed to strangers.
            Value::Policy(saved) if state.hosting() == Hosting::OwnSites => {
                sites.all().len() == 0 && saved.sites_only && saved.creators == "operator"
            }
            Value::Policy(_) => sites.all().len() == 0,
            Value::Confinement(record) if scope == Scope::GROUP => record.confined || sites.all().len() == 0,
            Value::Site(_) | Value::Erasure(_) | Value::Confinement(_) | Value::LinkKey(_) => true,
            Value::Device(_) | Value::Paper(_) => true,
            Value::Inheritance(saved) => state.inheritance(saved.guest, saved.heir).is_some(),
            Value::AddressChange(change) => state.accounts().of_user(change.user_id).is_some(),
            Value::DeletedFile(_) => entry.expires_at_s == 0,
            Value::Identity(identity) => has_site && sites.of_identity(identity.user_id).is_none(),
            _ => has_site || is_open(scope.0),
        }
    }

    /// Whether the forum with this key was opened since the restore began.
    pub fn is_reopened(&self, state: &HubState, key: [u8; 16]) -> bool {
        state
            .forum_by_key(ForumKey(key))
            .is_some_and(|forum| u64::from(forum.get()) >= self.state.first_new_forum_id)
    }

    /// Removes what an earlier backup has brought, and a later one no longer has.
    pub async fn withdraw(&self, part: v1::Withdrawal) -> Result<LeftOut, Status> {
        for entry in part.entries.into_iter().filter_map(Entry::from_wire) {
            self.change(entry.key.scope, &[], &[Arc::unwrap_or_clone(entry)]).await?;
        }
        for session_id in part.sessions {
            self.propose(Body::LogOut(v1::LogOut { session_id }), None).await?;
        }
        Ok(None)
    }

    /// Says which removed sites are back, and what of them is not.
    pub async fn end_revivals(&mut self) -> Result<(), Status> {
        let log = &self.cx.log;
        for site in
            log.read(|state| Vec::from_iter(state.sites().all().filter(|site| is_revived(state, *site))))
        {
            self.notes.push(format!(
                "the site {} is back as it was at the backup. Its invitations are lost, and so are later changes to its settings, \
                 staff, bots, keys, bans, held messages and addresses. So members who were removed since can read again: let its owner \
                 check all that on /sites. People of its single sign-on sign on again, and those who first came after the backup are new users",
                site.site_id()
            ));
            let strays = log.read(|state| strays(state, site));
            self.notes.extend((!strays.is_empty()).then(|| {
                format!(
                    "{} may have been in that site. Their names are lost, so they are not back in it, and in no inbox",
                    strays.join(", ")
                )
            }));
            self.change(site, &[], &[revival(site)]).await?;
        }
        Ok(())
    }
}

/// Marks a site until all of its entries are back. Otherwise an interrupted restore would take the rest for removed on purpose.
fn revival(site: Scope) -> Entry {
    Entry::of(site, Value::Restoration(Default::default()))
}

fn is_revived(state: &HubState, scope: Scope) -> bool {
    state.sites().site(scope).is_some() && state.sites().get(&revival(scope).key).is_some()
}

/// The closed forums of a site's owner that do not say which site they have left, as after a removal by an earlier release.
fn strays(state: &HubState, site: Scope) -> Vec<String> {
    let is_stray = |forum: &&Forum| {
        forum.access.owner == state.owner_of(site)
            && state.sites().of_forum(forum.key).is_none()
            && state.sites().usage(Scope::of_forum(forum.key), Kind::Restoration).0 == 0
            && state.confinement_of(forum.key, None).members_only
    };
    state.forums().filter(is_stray).map(|forum| forum.id.to_string()).collect()
}

/// Whether the site exists here, and lets in somebody else than the backup's does.
fn has_other_access(state: &HubState, entry: &Entry) -> bool {
    let (Value::Site(saved), Some(here)) = (&entry.value, state.sites().site(entry.key.scope)) else {
        return false;
    };
    (&saved.moderators, &saved.bots, &saved.keys) != (&here.moderators, &here.bots, &here.keys)
}
