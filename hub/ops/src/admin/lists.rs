//! Peers, forums, tasks and ids, from what this hub has applied and what it has heard.

use std::{cmp::Reverse, collections::BTreeMap, ops::ControlFlow, time::Duration};

use futures::{StreamExt, future::ready, stream};
use loop_atomjump::Rule;
use loop_hub_fleet::{
    content::{COPIES_MIN, files_held, short_of_copies},
    mesh::presence::PeerLocation,
    placement::{
        balance::Patience,
        liveness::{self, Wanted},
    },
};
use loop_proto::{
    ids::{ForumId, ForumKey, HubId, PeerId},
    time::millis,
    v1,
};
use loop_raft_store::machine::{Forum, HubState, Peer, Record, Unwanted};
use prost::Message;
use tokio::time::Instant;
use tonic::Status;

use super::{context::AdminContext, page::page};

/// Forums looked at in one go while the state is locked for reading.
const PORTION: usize = 1024;
/// Limits for one request for titles. A peer reads 64 pages at once, and readers need some of these.
const TITLES_MAX: usize = 1000;
const TITLES_AT_ONCE: usize = 32;
const TITLES_WITHIN: Duration = Duration::from_secs(3);

/// All peers, one at a time: each may have many forums, and nothing can be applied while the state is read.
pub(super) async fn peers(cx: &AdminContext) -> Vec<v1::PeerInfo> {
    let present: BTreeMap<PeerId, PeerLocation> = cx.mesh.presence.everyone().into_iter().collect();
    let rates = cx.mesh.traffic.peers();
    let own = cx.mesh.group.own_id();
    let known: Vec<PeerId> = cx.log.read(|state| state.peers().map(|peer| peer.id).collect());
    let mut peers = Vec::with_capacity(known.len());
    for id in known {
        let info = cx.log.read(|state| {
            let peer = state.peer(id)?;
            Some(peer_info(state, peer, own, present.get(&id), &cx.fleet.policy.patience(state)))
        });
        let is_draining = info.as_ref().is_some_and(|info| info.state() == v1::PeerState::Draining);
        let count = is_draining.then(|| cx.log.read(|state| short_of_copies(state, id, COPIES_MIN)));
        peers.extend(info.map(|info| v1::PeerInfo {
            files_to_move: count.map_or(0, |count| count()),
            copied: cx.mesh.presence.is_copied(id),
            requests_per_minute: rates.get(&id).copied().unwrap_or(0),
            ..info
        }));
        tokio::task::yield_now().await;
    }
    peers
}

/// Lists who the peers are and where they are connected. Unlike [`peers`], this visits no forum.
pub(super) fn peers_without_figures(cx: &AdminContext) -> Vec<v1::PeerInfo> {
    let present: BTreeMap<PeerId, PeerLocation> = cx.mesh.presence.everyone().into_iter().collect();
    let own = cx.mesh.group.own_id();
    let describe = |state: &HubState, peer: &Peer| v1::PeerInfo {
        archive_only: state.is_archive_only(peer.id),
        peer_id: peer.id.get(),
        name: peer.name.clone(),
        connected_to: present.get(&peer.id).map(|at| at.hub(own)),
        state: v1::PeerState::from(peer.state).into(),
        anchor_of: peer.anchor_of.map_or(0, HubId::get),
        breaches: peer.breach.map_or(0, |breach| breach.count),
        ..Default::default()
    };
    cx.log.read(|state| state.peers().map(|peer| describe(state, peer)).collect())
}

fn peer_info(
    state: &HubState,
    peer: &Peer,
    own: u64,
    at: Option<&PeerLocation>,
    patience: &Patience,
) -> v1::PeerInfo {
    let (mut forums, mut primaries, mut joining, mut sole_copies) = (0, 0, 0, 0);
    for forum in state.forums_of(peer.id) {
        let comes = forum.replica(peer.id).is_some_and(|replica| replica.joining().is_some());
        joining += u32::from(comes);
        forums += u32::from(!comes);
        primaries += u32::from(forum.primary == peer.id);
        sole_copies += u32::from(is_sole_copy(state, forum, peer.id));
    }
    let status = at.and_then(PeerLocation::status).unwrap_or_default();
    v1::PeerInfo {
        peer_id: peer.id.get(),
        name: peer.name.clone(),
        owner: peer.owner.clone(),
        network: peer.network.clone(),
        connected_to: at.map(|at| at.hub(own)),
        cursor: at.map_or(0, PeerLocation::cursor),
        executing: at.map_or(0, PeerLocation::executing),
        forums,
        primaries,
        registered_at_ms: peer.registered_at.0,
        by_token: peer.by_token.is_some(),
        state: v1::PeerState::from(peer.state).into(),
        limits: at.map(PeerLocation::limits),
        disk_bytes: status.disk_bytes,
        memory_bytes: status.memory_bytes,
        requests: status.requests,
        joining,
        sole_copies,
        archive_only: state.is_archive_only(peer.id),
        keeps_archive: state.keeps_archive(peer.id),
        anchor_of: peer.anchor_of.map_or(0, HubId::get),
        files: files_held(state, peer.id),
        // What the log knows of it is a moment old: who is here is not away.
        away_ms: at.is_none().then(|| peer.attendance.away_ms(patience.now).unwrap_or(0)),
        present_permille: peer.attendance.present_permille(patience.now),
        proven: patience.is_proven(peer) && !patience.is_doubted(peer),
        breaches: peer.breach.map_or(0, |breach| breach.count),
        breach: peer
            .breach
            .and_then(|breach| Rule::of_number(breach.rule.into()))
            .map_or(String::new(), |rule| format!("an answer with {rule}")),
        suspended_ms: state.suspended_ms(peer.id),
        free_bytes: status.free_bytes,
        disk_short: status.disk_short,
        expired: state.unwanted(peer.id) == Some(Unwanted::Expired),
        ..Default::default()
    }
}

/// Whether `peer`'s copy is up to date, and no other one is known to be: a peer that is away may return with an outdated one.
pub(super) fn is_sole_copy(state: &HubState, forum: &Forum, peer: PeerId) -> bool {
    let counts = |other: PeerId| other == peer || state.peer(other).is_some_and(Peer::is_present);
    let current =
        forum.replicas.iter().filter(|replica| replica.joining().is_none() && !replica.is_outdated());
    current.map(|replica| replica.peer).filter(|other| counts(*other)).eq([peer])
}

pub(super) async fn forums(cx: &AdminContext, request: v1::ListForumsRequest) -> v1::ListForumsReply {
    let limit = page(request.limit, 1000);
    let look = Look::now(cx);
    if request.busiest {
        return look.busiest(limit);
    }
    let asked_for = |state: &HubState, forum: &Forum| {
        !request.unhealthy || look.is_short(state, forum) || forum.gap.is_some()
    };
    let mut forums: Vec<v1::ForumInfo> = match PeerId::new(request.peer_id) {
        Some(peer) => cx.log.read(|state| {
            let later = state.forums_of(peer).filter(|forum| forum.id.get() > request.after);
            later
                .filter(|forum| asked_for(state, forum))
                .take(limit + 1)
                .map(|forum| look.info(state, forum))
                .collect()
        }),
        None => {
            let mut found = Vec::new();
            let add = |state: &HubState, forum: &Forum| {
                found.extend(asked_for(state, forum).then(|| look.info(state, forum)));
                if found.len() > limit { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            };
            each_forum(cx, request.after, add).await;
            found
        }
    };
    let more = forums.len() > limit;
    forums.truncate(limit);
    forums.iter_mut().for_each(|forum| look.add_seen(forum));
    v1::ListForumsReply { forums, more }
}

/// Looks at forums by id above `after` until that is enough, in portions: where few of a million are looked for, all are looked at, and
/// nothing can be applied while the state is read.
pub(super) async fn each_forum(
    cx: &AdminContext,
    mut after: u32,
    mut look: impl FnMut(&HubState, &Forum) -> ControlFlow<()>,
) {
    loop {
        let is_over = cx.log.read(|state| {
            let mut looked_at = 0;
            for forum in state.forums_after(after).take(PORTION) {
                (after, looked_at) = (forum.id.get(), looked_at + 1);
                if look(state, forum).is_break() {
                    return true;
                }
            }
            looked_at < PORTION
        });
        if is_over {
            return;
        }
        tokio::task::yield_now().await;
    }
}

pub(super) fn forum(cx: &AdminContext, request: v1::ShowForumRequest) -> Result<v1::ForumInfo, Status> {
    use v1::show_forum_request::Which;
    let which = request.which.ok_or_else(|| Status::invalid_argument("which forum?"))?;
    let look = Look::now(cx);
    let found = cx.log.read(|state| {
        let id = match which {
            Which::ForumId(id) => ForumId::new(id),
            Which::Key(key) => ForumKey::from_bytes(&key).and_then(|key| state.forum_by_key(key)),
        };
        id.and_then(|id| state.forum(id)).map(|forum| look.info(state, forum))
    });
    let mut found = found
        .ok_or_else(|| Status::not_found("there is no such forum; `hubctl forums` lists those there are"))?;
    look.add_seen(&mut found);
    Ok(found)
}

/// The titles that are found in time.
pub(super) async fn titles(cx: &AdminContext, forum_ids: Vec<u32>) -> Vec<v1::ForumTitle> {
    let deadline = Instant::now() + TITLES_WITHIN;
    let look_up = |forum_id| async move {
        let forum = ForumId::new(forum_id)?;
        let in_site = cx.log.read(|state| {
            let key = state.forum(forum)?.key;
            let site = state.sites().of_forum(key)?;
            let name = &state.sites().forum(site, key)?.name;
            let path = name.strip_prefix(&site.site_id()).unwrap_or(name).to_owned();
            let settings = state.sites().site(site).and_then(|record| record.settings.as_ref());
            Some((settings.map(|settings| settings.name.clone()), path))
        });
        let (site_name, path) = in_site.unwrap_or_default();
        // Only peers store the title. While they are away, the site's name stands in for it.
        let title = cx.chat.title(forum, deadline).await.or(site_name)?;
        (!title.is_empty()).then_some(v1::ForumTitle { forum_id, title, path })
    };
    let lookups = stream::iter(forum_ids).take(TITLES_MAX).map(look_up);
    lookups.buffer_unordered(TITLES_AT_ONCE).filter_map(ready).collect().await
}

/// One look at forums: who is connected, and how far, in this moment.
struct Look<'a> {
    cx: &'a AdminContext,
    cursors: BTreeMap<PeerId, u64>,
    wanted: Wanted,
}

impl<'a> Look<'a> {
    fn now(cx: &'a AdminContext) -> Self {
        Self {
            cx,
            cursors: cx.mesh.presence.cursors(),
            wanted: cx.log.read(|state| Wanted::new(state, cx.fleet.policy.replicas_in(state))),
        }
    }

    fn live<'b>(&'b self, forum: &'b Forum) -> impl Iterator<Item = PeerId> + 'b {
        liveness::live(forum, |peer| self.cursors.get(&peer).copied())
    }

    /// Whether a forum has fewer live copies than wanted.
    fn is_short(&self, state: &HubState, forum: &Forum) -> bool {
        self.live(forum).count() < self.wanted.of(state, forum)
    }

    /// Those with the most to do, as this hub has seen and heard.
    fn busiest(&self, limit: usize) -> v1::ListForumsReply {
        let mut busy: Vec<_> = self.cx.mesh.traffic.forums().into_iter().collect();
        busy.sort_by_key(|(_, rate)| Reverse(rate.requests_per_minute()));
        let first = busy.iter().take(limit);
        let mut forums: Vec<v1::ForumInfo> = self.cx.log.read(|state| {
            first.filter_map(|(id, _)| state.forum(*id)).map(|forum| self.info(state, forum)).collect()
        });
        forums.iter_mut().for_each(|forum| self.add_seen(forum));
        v1::ListForumsReply { forums, more: busy.len() > limit }
    }

    fn info(&self, state: &HubState, forum: &Forum) -> v1::ForumInfo {
        let assignment = v1::Assignment::from(&forum.assignment());
        v1::ForumInfo {
            forum_id: forum.id.get(),
            key: forum.key.0.to_vec().into(),
            unconfirmed: assignment.unconfirmed.clone(),
            assignment: Some(assignment),
            newest_record: forum.newest_record,
            open_tasks: forum.open_tasks.len() as u64,
            tasks_appended: forum.tasks_appended,
            opened_at_ms: forum.opened_at.0,
            replicas_wanted: u32::try_from(self.wanted.of(state, forum)).unwrap_or(u32::MAX),
            messages_finished: forum.occupancy.finished_ever,
            messages_unfinished: forum.occupancy.unfinished,
            live: self.live(forum).map(PeerId::get).collect(),
            gap: forum.gap.as_ref().map(|gap| v1::ForumGap {
                since_ms: gap.since.0,
                missing: gap.missing,
                donors: gap.donors.keys().map(|donor| donor.get()).collect(),
                covered: gap.is_covered,
                ..Default::default()
            }),
            ..Default::default()
        }
    }

    /// What the forum has to do, for how long it has been short of copies and whether its gap can be measured, as this hub has seen and heard.
    fn add_seen(&self, info: &mut v1::ForumInfo) {
        let Some(forum) = ForumId::new(info.forum_id) else { return };
        let rate = self.cx.mesh.traffic.forum(forum);
        info.tasks_per_minute = rate.tasks_per_minute;
        info.reads_per_minute = rate.reads_per_minute;
        if info.live.len() < info.replicas_wanted as usize {
            info.below_for_ms = Some(millis(self.cx.health.below_for(forum)));
        }
        if let Some(gap) = &mut info.gap {
            let known = self.cx.log.read(|state| state.known_messages(forum));
            gap.countable = known.is_some_and(|known| known.is_complete());
        }
    }
}

pub(super) fn tasks(cx: &AdminContext, request: v1::ListTasksRequest) -> v1::ListTasksReply {
    let limit = page(request.limit, 100);
    let wanted = |record: &Record| {
        request.forum_id == 0 || record.forum.is_some_and(|forum| forum.get() == request.forum_id)
    };
    cx.log.read(|state| {
        let mut open =
            state.open_tasks().filter(|record| wanted(record)).filter_map(|record| task_info(record));
        let tasks = open.by_ref().take(limit).collect();
        v1::ListTasksReply { tasks, more: open.next().is_some() }
    })
}

fn task_info(record: &Record) -> Option<v1::TaskInfo> {
    let task = record.task()?;
    let endpoint = v1::ClientRequest::decode(task.request.clone()).map_or(0, |request| request.endpoint);
    Some(v1::TaskInfo {
        task_id: record.id.get(),
        forum_id: record.forum.map_or(0, ForumId::get),
        endpoint,
        message_id: task.message_id.map(|id| id.get()),
        received_at_ms: record.at.0,
    })
}

pub(super) fn ids(cx: &AdminContext) -> v1::IdsReply {
    let ids = cx.log.read(|state| state.ids());
    v1::IdsReply {
        next_message_id: ids.message,
        next_task_id: ids.task,
        next_user_id: ids.user,
        next_forum_id: ids.forum,
        message_id_limit: ids.message_max,
    }
}
