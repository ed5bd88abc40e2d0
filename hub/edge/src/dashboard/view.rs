//! What operators see, as JSON under the names that `hubctl --json` has for it. Bounded, however large the group is. Pure.

use loop_proto::{ids::ForumKey, problems::refusals_in_words, v1};
use serde::Serialize;
use serde_json::{Value, json};

use crate::{
    gateway::setup::{DailyBackup, DailyBackups},
    readiness::Health,
};

/// Peers that are told of; those that want looking after come first.
const PEERS_MAX: usize = 256;
/// Forums on their way that are told of.
const MOVES_MAX: usize = 50;
/// Cases against peers that are told of.
const EVIDENCE_MAX: usize = 20;
/// Steps of the plan that are told of, and forums for which nothing can be done.
const PLANNED_MAX: usize = 50;
/// As many as to ask for, to know whether there are more.
pub const MOVES_ASKED: u32 = MOVES_MAX as u32 + 1;

pub fn daily_backups(daily: &DailyBackups) -> Vec<u8> {
    let one = |backup: &DailyBackup| {
        let DailyBackup { name, at_ms, messages, bytes, is_complete, is_verified, is_foreign } = backup;
        json!({
            "name": name,
            "at_ms": at_ms,
            "messages": messages,
            "bytes": bytes,
            "is_complete": is_complete,
            "is_verified": is_verified,
            "is_foreign": is_foreign,
        })
    };
    let backups = Vec::from_iter(daily.backups.iter().map(one));
    json(&json!({"folder": daily.folder, "keep": daily.keep, "backups": backups}))
}

/// All but the forums.
pub fn summary(
    status: &v1::StatusReply,
    diagnosis: &v1::Diagnosis,
    mut peers: Vec<v1::PeerInfo>,
    moves: &[v1::InvitationInfo],
    evidence: &[v1::EvidenceInfo],
) -> Value {
    peers.sort_by_key(|peer| (place(peer), peer.peer_id));
    json!({
        "answered_by": status.hub_id,
        "leader": status.leader,
        "open_tasks": status.open_tasks,
        "forums": status.forums,
        "connected_peers": status.connected_peers,
        "sessions": status.sessions,
        // Nothing: no verified backup is known.
        "backup_age_ms": status.health.as_ref().and_then(|health| health.backup_age_ms),
        "cost_of_loss": status.health.as_ref().map_or("", |health| &health.cost_of_loss),
        "storage": status.storage.map(|storage| json!({
            "anchor_bytes": storage.anchor_bytes,
            "anchor_room_bytes": storage.anchor_room_bytes,
            "volunteer_only_bytes": storage.volunteer_only_bytes,
            "volunteer_room_bytes": storage.volunteer_room_bytes,
            "unreachable_bytes": storage.unreachable_bytes,
            "unreachable_forums": storage.unreachable_forums,
            "unreachable_files": storage.unreachable_files,
        })),
        "outbox": status.outbox.map(|outbox| json!({
            "sends_mail": outbox.sends_mail,
            "for_mail": outbox.for_mail,
            "for_webhooks": outbox.for_webhooks,
        })),
        "health": status.health.as_ref().map(|health| Health::new(health, diagnosis)),
        "hubs": status.hubs.iter().map(|hub| hub_of(hub, status)).collect::<Value>(),
        "peers_left_out": peers.len().saturating_sub(PEERS_MAX),
        "peers": peers.iter().take(PEERS_MAX).map(peer_of).collect::<Value>(),
        "migrations": moves.iter().take(MOVES_MAX).map(migration).collect::<Value>(),
        "more_migrations": moves.len() > MOVES_MAX,
        "evidence": evidence.iter().take(EVIDENCE_MAX).map(case).collect::<Value>(),
        "more_evidence": evidence.len() > EVIDENCE_MAX,
        // Nothing: browsers do not pass pictures to one another.
        "moved": status.moved.as_ref().map(|moved| json!({
            // Bytes that browsers have had from where, as they say.
            "hub": moved.hub,
            "readers": moved.readers,
            "kept": moved.kept,
            // False ones from other readers, thrown away.
            "refused": moved.refused,
        })),
    })
}

/// Some forums.
pub fn forums(found: v1::ListForumsReply) -> Vec<u8> {
    let forums: Value = found.forums.into_iter().map(forum).collect();
    json(&json!({ "forums": forums, "more": found.more }))
}

/// A page of sites, without their settings.
pub fn sites(found: &v1::SiteReply) -> Vec<u8> {
    json(&json!({ "sites": found.sites.iter().map(site).collect::<Value>(), "more": found.more }))
}

/// Describes a site without its keys.
pub fn site(info: &v1::SiteInfo) -> Value {
    json!({
        "id": info.id,
        "name": info.settings.as_ref().map(|settings| &settings.name),
        "desk": info.desk,
        "owner": info.staff.iter().find(|member| member.role == "owner").map(|owner| &owner.email),
        "forums": info.forums,
        "confined": info.confinement.is_some_and(|set| set.confined),
        "mail": info.support.as_ref().is_some_and(|support| support.mail),
        "origins": info.settings.as_ref().map_or(&[][..], |settings| &settings.origins),
        "embed": info.embed,
    })
}

pub fn overview(overview: &v1::OverviewReply) -> Value {
    json!({
        "state": overview.state,
        "working": overview.working,
        "is_safe": overview.is_safe && !overview.is_beside_hubs,
        "new_server": overview.new_server,
        "loss": overview.loss,
        "next_step": overview.next_step,
        "next": overview.next,
        "sites": overview.sites,
        "volunteers": overview.volunteers,
        "encryption": overview.encryption,
        "volunteers_connected": overview.volunteers_connected,
        "volunteers_read": overview.volunteers_read,
        "has_downloads": overview.has_downloads,
        "public_url": overview.public_url,
    })
}

/// Says what an order would keep visitors from. Each clause follows "Visitors cannot".
pub fn preview(refused: &[v1::RefusedRequest]) -> Vec<u8> {
    json(&json!({ "refused": refused, "clauses": refusals_in_words(refused) }))
}

/// Describes the archive, which has no list of copies while it is off.
pub fn archive(copies: Option<Vec<v1::ArchiveCopy>>) -> Value {
    let describe = |copy: v1::ArchiveCopy| {
        json!({
            "peer": copy.peer_id,
            "condition": copy.condition().word(),
            "at_ms": copy.at_ms,
            "bytes": copy.bytes,
            "failure": copy.failure,
        })
    };
    json!({ "on": copies.is_some(), "copies": copies.into_iter().flatten().map(describe).collect::<Value>() })
}

/// What is to be moved next.
pub fn plan(plan: &v1::ShowPlanReply) -> Vec<u8> {
    json(&json!({
        "steps": plan.steps.iter().take(PLANNED_MAX).map(step).collect::<Value>(),
        "steps_left_out": plan.steps.len().saturating_sub(PLANNED_MAX),
        "blocked": plan.blocked.iter().take(PLANNED_MAX).map(blocked).collect::<Value>(),
        "blocked_total": plan.blocked_total,
        "by_hand": plan.by_hand,
    }))
}

pub fn json(view: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(view).expect("numbers and strings have a JSON form")
}

/// Those with whom something is wrong, those that are there, those that are away and hold nothing, those that were removed.
fn place(peer: &v1::PeerInfo) -> u8 {
    let is_away = peer.connected_to.is_none();
    let is_unwell = peer.copied || peer.disk_short || peer.suspended_ms > 0 || (is_away && peer.forums > 0);
    match (peer.state(), is_unwell, is_away) {
        (v1::PeerState::Removed, ..) => 3,
        (_, true, _) => 0,
        (_, false, false) => 1,
        (_, false, true) => 2,
    }
}

fn hub_of(info: &v1::HubInfo, status: &v1::StatusReply) -> Value {
    let (hub, http) = info.node.as_ref().map_or((0, ""), |node| (node.node_id, node.http_addr.as_str()));
    json!({
        "hub": hub,
        "role": status.role(info),
        // By the hub that answers.
        "reachable": info.reachable,
        "http": http,
        "grpc": info.node.as_ref().map_or("", |node| &node.grpc_addr),
        "version": info.version,
        // Entries of the log that others have and it has not; nothing: nobody who knows has answered.
        "lag": status.lag(info).or((status.leads() == Some(hub)).then_some(0)),
        // Whether the leader's entries reach its disk now.
        "replicating": info.replicating,
        // From the hub that answers.
        "rtt_us": info.rtt_us,
        "clock_ahead_ms": info.ahead_ms,
        "free_bytes": info.free_bytes,
        "is_short_of_disk": info.disk_short,
    })
}

fn peer_of(peer: &v1::PeerInfo) -> Value {
    json!({
        "peer": peer.peer_id,
        "name": peer.name,
        "owner": peer.owner,
        "connected_to_hub": peer.connected_to,
        "away_ms": peer.away_ms,
        "state": peer.state().word(),
        "proven": peer.proven,
        "suspended_ms": peer.suspended_ms,
        "breach": peer.breach,
        "copied": peer.copied,
        "executing": peer.executing,
        "requests_per_minute": peer.requests_per_minute,
        "forums": peer.forums,
        "primaries": peer.primaries,
        "joining": peer.joining,
        "disk_bytes": peer.disk_bytes,
        "free_bytes": peer.free_bytes,
        "is_short_of_disk": peer.disk_short,
        "anchor_of": (peer.anchor_of > 0).then_some(peer.anchor_of),
        "archive_only": peer.archive_only,
        "keeps_archive": peer.keeps_archive,
        "files_to_move": peer.files_to_move,
    })
}

fn migration(info: &v1::InvitationInfo) -> Value {
    json!({
        "invitation": info.invitation_id,
        "forum": info.forum_id,
        "target": info.target,
        // Nothing: it is one copy more.
        "replaces": (info.replaces > 0).then_some(info.replaces),
        "stage": match info.status() {
            // The copy serves; the one it has replaced is still there.
            v1::InvitationStatus::Completed => "draining",
            _ => info.stage().word(),
        },
        "bytes_done": info.bytes_done,
        "bytes_total": info.bytes_total,
        "waits_for": info.waits_for,
    })
}

/// What a peer has said that cannot be.
fn case(info: &v1::EvidenceInfo) -> Value {
    json!({
        "peer": info.peer_id,
        "at_ms": info.at_ms,
        "times": info.times,
        // Nothing: it concerns none.
        "forum": (info.forum_id > 0).then_some(info.forum_id),
        "rule": info.rule,
        "details": info.details,
        "against": info.against,
        "proven": info.proven,
    })
}

fn step(step: &v1::PlannedStep) -> Value {
    json!({
        "forum": step.forum_id,
        "what": step.what,
        "peer": step.peer_id,
        "replaces": (step.replaces > 0).then_some(step.replaces),
        "why": step.why,
        "held_back": step.held_back,
    })
}

fn blocked(blocked: &v1::BlockedForum) -> Value {
    let obstacle = |obstacle: &v1::Obstacle| json!({ "peer": obstacle.peer_id, "why": obstacle.why });
    json!({
        "forum": blocked.forum_id,
        "needs": blocked.needs,
        "obstacles": blocked.obstacles.iter().map(obstacle).collect::<Value>(),
        // Peers that are not among `obstacles` and cannot either.
        "others": blocked.others,
    })
}

fn forum(info: v1::ForumInfo) -> Value {
    let assignment = info.assignment.unwrap_or_default();
    json!({
        "forum": info.forum_id,
        // MD5 of its name.
        "key": ForumKey::from_bytes(&info.key).map(ForumKey::to_hex),
        "primary": assignment.primary,
        // Rises with each new primary.
        "epoch": assignment.epoch,
        "replicas": assignment.replicas,
        "joining": assignment.joining.iter().map(|joining| joining.peer_id).collect::<Value>(),
        "live": info.live,
        "replicas_wanted": info.replicas_wanted,
        "below_for_ms": info.below_for_ms,
        // Its serving copies may lack some of what was written.
        "has_gap": info.gap.is_some(),
        "open_tasks": info.open_tasks,
        "tasks_per_minute": info.tasks_per_minute,
        "reads_per_minute": info.reads_per_minute,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn told(status: &v1::StatusReply, peers: Vec<v1::PeerInfo>) -> serde_json::Value {
        summary(status, &v1::Diagnosis::default(), peers, &[], &[])
    }

    #[test]
    fn a_forum_with_a_gap_is_marked() {
        let with = |gap| v1::ForumInfo { gap, ..Default::default() };
        let found = v1::ListForumsReply {
            forums: vec![with(Some(Default::default())), with(None)],
            ..Default::default()
        };
        let json: serde_json::Value = serde_json::from_slice(&forums(found)).unwrap();
        assert_eq!([0, 1].map(|at| json["forums"][at]["has_gap"].as_bool()), [Some(true), Some(false)]);
    }

    #[test]
    fn how_far_hubs_are_behind_is_told_once_somebody_knows() {
        let hub = |node_id, matched_index| v1::HubInfo {
            node: Some(v1::HubNode { node_id, ..Default::default() }),
            matched_index,
            ..Default::default()
        };
        let lags = |indexes: [Option<u64>; 3]| {
            let hubs = (1..).zip(indexes).map(|(id, index)| hub(id, index)).collect();
            let json = told(&v1::StatusReply { leader: Some(1), hubs, ..Default::default() }, vec![]);
            [1_usize, 2].map(|at| json["hubs"][at]["lag"].as_u64())
        };
        assert_eq!(lags([Some(70), Some(70), Some(30)]), [Some(0), Some(40)]);
        assert_eq!(lags([None, Some(70), None]), [Some(0), None]);
        assert_eq!(lags([None; 3]), [None; 2]);
    }

    #[test]
    fn of_many_peers_those_that_want_looking_after_are_told_of() {
        let there = |peer_id| v1::PeerInfo { peer_id, connected_to: Some(1), ..Default::default() };
        let mut peers: Vec<v1::PeerInfo> = (1..=1000).map(there).collect();
        peers[499].disk_short = true;
        (peers[899].connected_to, peers[899].forums) = (None, 3);
        peers[0].set_state(v1::PeerState::Removed);
        let json = told(&v1::StatusReply::default(), peers);
        let told: Vec<u64> =
            json["peers"].as_array().unwrap().iter().filter_map(|peer| peer["peer"].as_u64()).collect();
        assert_eq!((told.len(), json["peers_left_out"].as_u64()), (PEERS_MAX, Some(744)));
        assert_eq!(told[..3], [500, 900, 2]);
    }
}
