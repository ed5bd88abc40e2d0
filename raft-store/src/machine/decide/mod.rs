//! Decides what a command means. Owns every rule about who may do what.
//! Never changes state: a rule that also wrote could half-apply and make the hubs diverge.

mod accounts;
mod answers;
pub(super) mod archive;
mod aside;
mod backup;
mod clock;
mod closing;
mod content;
mod conversations;
mod decision;
mod drafts;
pub(super) mod dry_run;
mod erasure;
pub(super) mod extension;
mod extras;
mod forums;
mod gaps;
mod import;
mod invitations;
mod join_codes;
mod mail;
mod moves;
mod peers;
mod replica_set;
mod replicas;
mod revisions;
mod rewriting;
mod secrets;
mod session;
mod settings;
mod sites;
mod subscribers;
mod tasks;
mod uploads;
mod withdrawals;

use std::sync::Arc;

use loop_proto::{
    ids::{MessageId, TaskId},
    v1::{self, fact::Kind as FactKind},
};

pub(super) use self::decision::Decided;
use self::decision::check_room;
use self::{
    forums::move_primary,
    invitations::{cut_over, seed_replica as seed},
    replicas::confirm_replica,
};
use super::{
    bounds::LOG_BUDGETS_FOR_STEPS,
    command::{Command, Stamped},
    evolve::Upkeep,
    level,
    record::{FactsBody, Record, RecordBody},
    state::HubState,
};

/// How much of what has lapsed one command clears away, so that no command pays for a quiet night before it.
const LAPSED_PER_APPLY_MAX: usize = 8;
/// The same of receipts for a tick of the leader, some milliseconds of work. Otherwise a quiet hub would keep those of a burst for days.
const LAPSED_PER_TICK_MAX: usize = 16_384;

use tasks::trim_tasks;

/// Decides one command.
pub(super) fn decide(state: &HubState, Stamped { request, command, .. }: Stamped) -> Decided {
    match command {
        Command::OpenForum(command) => forums::open_forum(state, &command),
        Command::AppendTask(command) => tasks::append_task(state, request, command),
        Command::DraftTask(command) => drafts::draft_task(state, request, *command),
        Command::ReviseMessage(command) => revisions::revise_message(state, *command),
        Command::Site(command) => sites::decide(state, request, *command),
        Command::Erasure(step) => erasure::decide(state, step),
        Command::SetClock(command) => Ok(clock::set_clock(state, command)),
        Command::Backup(step) => backup::decide(state, *step),
        Command::AnswerTask(command) => answers::answer_task(state, request, command),
        Command::RegisterPeer(command) => peers::register_peer(state, command),
        Command::MovePrimary { forum, to, expected_epoch: at } => move_primary(state, request, forum, to, at),
        Command::TrimTasks { through, durable_watermark } => trim_tasks(state, through, durable_watermark),
        Command::InvitePeer(command) => invitations::invite_peer(state, request, &command),
        Command::AnswerInvitation(command) => invitations::answer_invitation(state, &command),
        Command::SeedReplica { forum, invitation: id, peer, cursor } => seed(state, forum, id, peer, cursor),
        Command::CutOver { forum, invitation: id, caught_up_through: at } => cut_over(state, forum, id, at),
        Command::CloseInvitation(command) => invitations::close_invitation(state, &command),
        Command::RemoveReplica(command) => replicas::remove_replica(state, &command),
        Command::RestartReplica { forum, peer, missing_from, keeps_outdated } => {
            let restarted = replicas::restart_replica(state, request, forum, peer, missing_from);
            Ok(replicas::with_version(state, peer, keeps_outdated, restarted?))
        }
        Command::SetForumReplicas { forum, replicas } => forums::set_forum_replicas(state, forum, replicas),
        Command::SetPeerState { peer, state: to } => peers::set_peer_state(state, peer, to),
        Command::AuditForum { forum } => forums::audit_forum(state, request, forum),
        Command::NoteBreach { peer, rule } => peers::note_breach(state, peer, rule),
        Command::TrustPeer { peer, owner } => peers::trust(state, peer, owner),
        Command::EntrustPeer { peer, is_entrusted } => peers::entrust(state, peer, is_entrusted),
        Command::PublishContent(files) => content::publish(state, files),
        Command::HoldContent(command) => content::hold(state, &command),
        Command::RemoveContent(paths) => Ok(content::remove(state, paths)),
        Command::NotePresence(peers) => Ok(peers::note_presence(state, peers)),
        Command::ConfirmReplica { forum, peer, audit } => confirm_replica(state, forum, peer, audit),
        Command::ReinstateReplica { forum, peer } => replicas::reinstate_replica(state, forum, peer),
        Command::SetBounds(command) => settings::set_bounds(state, &command),
        Command::RaiseLevel(level) => Ok(settings::raise_level(state, request, level)),
        Command::CloseForum { forum, forced } => closing::close_forum(state, forum, forced),
        Command::LogIn(command) => accounts::log_in(state, command),
        Command::LogOut(session) => Ok(accounts::log_out(state, session)),
        Command::SetPassword(command) => accounts::set_password(state, command),
        Command::ChangeAddress(command) => accounts::change_address(state, *command),
        Command::GrantForum(command) => accounts::grant_forum(state, &command),
        Command::ChangeForum(command) => accounts::change_forum(state, command),
        Command::Subscribe(command) => accounts::subscribe(state, command),
        Command::StoreUpload(command) => uploads::store(state, command),
        Command::KeepUpload { forum, names } => uploads::keep(state, forum, names),
        Command::KeepAside(command) => Ok(aside::keep_aside(state, command)),
        Command::AskMail(command) => mail::ask(state, request, command),
        Command::ClaimMail(claim) => mail::claim(state, request, claim),
        Command::ConfirmAddress(account) => mail::confirm_address(state, &account),
        Command::SetIdsApart(ids) => import::set_ids_apart(state, ids),
        Command::StoreRows(command) => import::store_rows(state, command),
        Command::StoreSessions(command) => import::store_sessions(state, command),
        Command::OpenAccount(command) => accounts::open_account(state, command),
        Command::RemoveAccount(account) => Ok(accounts::remove_account(state, account)),
        Command::MakeJoinCode(command) => join_codes::make(state, command),
        Command::RevokeJoinCode(number) => join_codes::revoke(state, number),
        Command::RenewPeer(command) => peers::renew_peer(state, command),
        Command::RepairMessages(command) => gaps::repair_messages(state, command),
        Command::NoteRepair(command) => gaps::note_repair(state, &command),
        Command::AcceptLoss(forum) => gaps::accept_loss(state, forum),
        Command::RegisterAnchor { hub, secret_hash } => peers::register_anchor(state, hub, secret_hash),
        Command::MakeHubCode(command) => join_codes::make_for_hub(state, &command),
        Command::RedeemHubCode { code, claimant } => join_codes::redeem(state, &code, claimant),
        Command::RestoreUploads(restored) => uploads::restore(state, restored),
    }
}

/// What time and bounds make due after a command; `None` for nothing.
pub(super) fn upkeep(state: &HubState, is_tick: bool) -> Option<Upkeep> {
    let clears_many = is_tick && state.level >= level::RELEASE_0_2;
    let receipts_max = if clears_many { LAPSED_PER_TICK_MAX } else { LAPSED_PER_APPLY_MAX };
    let (bounds, elapsed_time) = (&state.bounds, state.elapsed_time());
    let through = state.tasks.trim_point_for(
        bounds.records_max,
        bounds.records_bytes_max,
        // A record that some forum's replicas have not got would be lost to them all, and with it what was acknowledged.
        state.durable_watermark.min(state.trimmed_through().saturating_add(tasks::TRIM_PER_APPLY_MAX)),
    );
    let upkeep = Upkeep {
        trim_through: (through > state.trimmed_through()).then_some(through),
        sessions: state.sessions.due(state.session_time(), bounds, LAPSED_PER_APPLY_MAX),
        receipts: state.receipts.answered_due(elapsed_time, bounds, receipts_max),
        proposals: state.receipts.proposals_due(elapsed_time, bounds, LAPSED_PER_APPLY_MAX),
        uploads: state.uploads.due(elapsed_time, LAPSED_PER_APPLY_MAX),
        messages: abandoned_messages(state),
        site_entries: state
            .sites
            .expired(state.confirmed_time().seconds())
            .take(LAPSED_PER_APPLY_MAX)
            .collect(),
    };
    let idle = upkeep.trim_through.is_none()
        && upkeep.sessions == 0
        && upkeep.receipts == 0
        && upkeep.proposals == 0
        && upkeep.uploads == 0
        && upkeep.site_entries.is_empty()
        && upkeep.messages.is_empty();
    if idle { None } else { Some(upkeep) }
}

/// The unfinished messages that go, each with the record that removes it. Those that have lapsed wait for room in the
/// log. One above the bound does not: it is there because of the command that has just been applied, which had room.
fn abandoned_messages(state: &HubState) -> Vec<(MessageId, Arc<Record>)> {
    let has_room = check_room(state, LOG_BUDGETS_FOR_STEPS).is_ok();
    let lapsed_max = if has_room { LAPSED_PER_APPLY_MAX } else { 0 };
    let due = state.open_messages.due(state.elapsed_time(), &state.bounds, lapsed_max);
    // Numbered once it is certain that each is there: ids are dense.
    let due = due.into_iter().filter_map(|(message, forum)| Some((message, state.forum(forum)?)));
    let removed = due.zip(1..).map_while(|((message, forum), ahead)| {
        let id = state.newest().checked_add(ahead).and_then(TaskId::new)?;
        let (epoch, forum) = (forum.epoch, forum.id);
        let row = v1::MessageRemoved { id: message.get(), forum_id: forum.get() };
        let body = FactsBody::of_hubs(epoch, [FactKind::MessageRemoved(row)]);
        Some((message, Record::new(id, state.now, Some(forum), RecordBody::Facts(body))))
    });
    removed.collect()
}
