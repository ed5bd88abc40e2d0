//! Changes the state of a stopped hub by ordinary commands, so that all rules of the state machine hold.

use anyhow::{Result, bail};
use loop_net::io::Io;
use loop_proto::{
    ids::ForumId,
    sites::Scope,
    uploads::UploadName,
    v1::{self, command::Body, erasure_step::Step, outcome::Kind},
};
use loop_raft_store::machine::{
    self, HubState,
    command::{ERASED_IMAGES_MAX, SITE_BATCH_MAX},
    sites::{Entry, Key, Kind as EntryKind},
};

/// Applies a command at the state's own time.
pub fn apply(state: &mut HubState, body: Body) -> Result<()> {
    apply_with(&Io::system(), state, body)
}

/// Like [`apply`], but the request id is drawn from `io`.
pub fn apply_with(io: &Io, state: &mut HubState, body: Body) -> Result<()> {
    let request_id = io.random_id().to_vec().into();
    let command = v1::Command { request_id, at_ms: state.now().0, body: Some(body) };
    match machine::apply_command(state, command).outcome.kind {
        Some(Kind::Rejection(no)) => {
            bail!("the state refuses a change: {:?} ({} of {})", no.code(), no.held, no.current)
        }
        _ => Ok(()),
    }
}

/// Replaces the secrets of the state, as `hubctl rotate` does.
pub fn rotate(state: &mut HubState) -> Result<()> {
    let mut seed = vec![0; 32];
    Io::system().fill_random(&mut seed);
    apply(state, Body::RaiseLevel(v1::RaiseLevel { level: machine::level::RELEASE_1_0 }))?;
    apply(
        state,
        v1::extension::Command::RotateSecrets(v1::RotateSecrets { seed: seed.into(), scope: None })
            .into_body(),
    )
}

/// Stores an entry in the table of sites.
pub fn store_entry(state: &mut HubState, entry: &Entry) -> Result<()> {
    let (scope, store) = (entry.key.scope.to_bytes(), vec![entry.to_wire()]);
    apply(state, Body::ChangeSites(v1::ChangeSites { scope, store, ..Default::default() }))
}

/// Replaces the extras of a site, if the state has that site.
pub fn store_extras(state: &mut HubState, noted: &v1::ExtrasOfSite) -> Result<()> {
    let record = Scope::from_bytes(&noted.site)
        .and_then(|site| state.sites().get(&Key::new(site, EntryKind::Site, 0)));
    let Some(record) = record else { return Ok(()) };
    let change =
        v1::ChangeSites { scope: noted.site.clone(), store: vec![record.to_wire()], ..Default::default() };
    let command = v1::ChangeSiteWithExtras { change: Some(change), extras: noted.extras.clone() };

    // The hub that wrote the notes had this level, but the state may be older than they are.
    apply(state, Body::RaiseLevel(v1::RaiseLevel { level: machine::level::RELEASE_1_0 }))?;
    apply(state, v1::extension::Command::ChangeSiteWithExtras(command).into_body())
}

/// Removes an entry, if it is there.
pub fn remove_entry(state: &mut HubState, entry: &Entry) -> Result<()> {
    let (scope, remove) = (entry.key.scope.to_bytes(), vec![entry.to_wire()]);
    apply(state, Body::ChangeSites(v1::ChangeSites { scope, remove, ..Default::default() }))
}

/// Sets a forum's password hash; an empty one opens the forum.
pub fn set_password(state: &mut HubState, forum: ForumId, hash: &str) -> Result<()> {
    let change =
        v1::ChangeForum { forum_id: forum.get(), password: Some(hash.to_owned()), ..Default::default() };
    apply(state, Body::ChangeForum(change))
}

/// Deletes messages. One that a task is about to finish stays.
pub fn remove_messages(state: &mut HubState, forum: ForumId, ids: &[u32]) -> Result<()> {
    let awaited: Vec<u32> =
        state.open_tasks().filter_map(|task| Some(task.task()?.open_message?.get())).collect();
    let ids: Vec<u32> = ids.iter().copied().filter(|id| !awaited.contains(id)).collect();
    ids.chunks(SITE_BATCH_MAX).try_for_each(|ids| {
        let removal =
            v1::RemoveMessages { forum_id: forum.get(), message_ids: ids.to_vec(), expired_before_s: 0 };
        apply(state, Body::RemoveMessages(removal))
    })
}

/// Has all replicas store a message again. Nothing happens unless the row has the message's fingerprint.
pub fn repair_message(state: &mut HubState, row: v1::MessageStored) -> Result<()> {
    let repair = v1::RepairMessages { forum_id: row.forum_id, restored: vec![row], hidden: Vec::new() };
    apply(state, Body::RepairMessages(repair))
}

/// Deletes images.
pub fn remove_images(state: &mut HubState, names: &[UploadName]) -> Result<()> {
    names.chunks(ERASED_IMAGES_MAX).try_for_each(|names| {
        let erase =
            v1::EraseImages { names: names.iter().map(|name| name.to_wire()).collect(), block: false };
        apply(state, Body::ErasureStep(v1::ErasureStep { step: Some(Step::Images(erase)) }))
    })
}
