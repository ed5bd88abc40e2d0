//! Scrubs, erased images, and the index of authors. `erasure.proto` describes the commands.

use std::sync::Arc;

use loop_proto::{
    ids::ForumId,
    sites::Scope,
    uploads::UploadName,
    v1::{self, RejectionCode, erasure_step::Step},
};

use super::{
    super::{
        erasure::{ErasureChange, deleted_file},
        evolve::Change,
        image_counts, redaction,
        sessions::SessionKey,
        sites::{Entry, Value},
        state::HubState,
        uploads::UploadStep,
    },
    decision::{Decided, Decision, rejection},
};

/// Hubs whose confirmations are kept. Those of removed hubs are the oldest, and go first.
const CONFIRMATIONS_MAX: usize = 256;

pub(super) fn decide(state: &HubState, step: Step) -> Decided {
    let scrub = state.scrub().ok_or_else(|| rejection(RejectionCode::Level, 0, state.level.into()))?;
    Ok(Decision::done(match step {
        Step::Begin(v1::BeginScrub { urgent }) => {
            let (as_of_ms, through_record) =
                (state.monotonic_time().0.max(scrub.as_of_ms + 1), state.newest());
            vec![stored(v1::Scrub { as_of_ms, through_record, urgent, redacted: false, ..scrub.clone() })]
        }
        Step::Redact(command) => redact(state, scrub, &command)?,
        Step::Confirm(command) => vec![confirm(scrub.clone(), command)],
        Step::Images(command) => erase_images(state, &command),
        Step::CountImages(command) => image_counts::decide(state, &command),
        Step::Authors(command) => {
            let forum = ForumId::new(command.forum_id).filter(|forum| state.forum(*forum).is_some());
            forum.map(|forum| Change::Erasure(ErasureChange::Authors(forum, command))).into_iter().collect()
        }
    }))
}

fn stored(scrub: v1::Scrub) -> Change {
    Change::SiteEntryStored(Arc::new(Entry::of(Scope::GROUP, Value::Scrub(Box::new(scrub)))))
}

fn redact(
    state: &HubState,
    scrub: &v1::Scrub,
    command: &v1::RedactRecords,
) -> Result<Vec<Change>, v1::Rejection> {
    if command.as_of_ms != scrub.as_of_ms {
        return Err(rejection(RejectionCode::NotCaughtUp, command.as_of_ms, scrub.as_of_ms));
    }
    let records = command.records.iter().filter_map(|record| redaction::redact(state, record));
    let sessions = command.sessions.iter().filter_map(|id| SessionKey::parse(id));
    let ended = sessions.filter(|id| state.live_session(id).is_none()).map(Change::SessionEnded);
    let finished = command.last.then(|| stored(v1::Scrub { redacted: true, ..scrub.clone() }));
    Ok(records
        .map(|record| Change::Erasure(ErasureChange::Redacted(record)))
        .chain(ended)
        .chain(finished)
        .collect())
}

/// Redacts records between two scrubs. The scrub's position moves, because digests of copies cannot be compared before it.
pub(super) fn redact_early(state: &HubState, records: &[v1::Redaction]) -> Decided {
    let scrub = state.scrub().filter(|_| records.len() <= redaction::REDACTIONS_MAX);
    let scrub = scrub.ok_or_else(|| rejection(RejectionCode::Malformed, 0, 0))?;

    let mut changes = vec![stored(v1::Scrub { through_record: state.newest(), ..scrub.clone() })];
    for record in records.iter().filter_map(|record| redaction::redact(state, record)) {
        changes.push(Change::Erasure(ErasureChange::Redacted(record)));
    }
    Ok(Decision::done(changes))
}

fn confirm(mut scrub: v1::Scrub, v1::ConfirmScrub { hub_id, as_of_ms }: v1::ConfirmScrub) -> Change {
    let before = scrub.hubs.extract_if(.., |hub| hub.hub_id == hub_id).map(|hub| hub.as_of_ms).max();
    scrub.hubs.insert(0, v1::ScrubbedHub { hub_id, as_of_ms: as_of_ms.max(before.unwrap_or(0)) });
    scrub.hubs.truncate(CONFIRMATIONS_MAX);
    stored(scrub)
}

fn erase_images(state: &HubState, command: &v1::EraseImages) -> Vec<Change> {
    let mut changes = Vec::new();
    for name in command.names.iter().map(UploadName::of_wire) {
        let blocked = state
            .uploads
            .upload(name)
            .filter(|_| command.block)
            .into_iter()
            .flat_map(|upload| upload.files());
        changes.extend(
            blocked.map(|file| Change::SiteEntryStored(Arc::new(deleted_file(state, file.served_hash())))),
        );
        changes.push(Change::UploadStepped(UploadStep::Removed(name)));
    }
    changes
}
