//! How far the log may be trimmed: up to the last record that enough copies have on disk. Pure.
//!
//! Two copies on connected peers are enough, or one when the log uses more than half of its limit. So a slow
//! copy delays trimming only until then. After that, it is copied again if it needs a record that was
//! trimmed.
//!
//! A forum without a connected copy does not delay trimming: the facts that its copies lack are kept aside
//! (`machine/aside.rs`) until one of them has returned and has them. The next rule is for forums that do not
//! fit there.
//!
//! Above one and a half times the limit, copies on disconnected peers count as well, because all writes would
//! soon be rejected otherwise. Tasks then delay nothing: open ones are stored separately.

use std::collections::BTreeMap;

use loop_proto::{
    ids::{ForumId, PeerId},
    v1,
};
use loop_raft_store::machine::{
    Forum, HubState, Record,
    aside::{BEGUN_MAX, Kept},
};
use prost::Message;

use crate::placement::liveness::is_complete;

/// Copies that must have a record, where there are as many.
const COPIES: usize = 2;
/// Longest facts by which hubs take one message away, bytes.
const REMOVAL_BYTES_MAX: usize = 16;
/// How far back what is kept aside reaches at most for those that were behind: about what is written in a second or two.
const REACH: u64 = 8192;

/// Where a peer was seen in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// The last record it has on disk.
    pub cursor: u64,
    /// Whether it is connected.
    pub is_here: bool,
}

/// The last record up to which all are kept, at least `from` and not more than `most` records further. `position`: `None`, if a
/// peer was never seen.
pub fn durable_watermark(
    state: &HubState,
    from: u64,
    most: usize,
    position: impl Fn(PeerId) -> Option<Position>,
) -> u64 {
    Sight::new(state, position).durable_watermark(from, most)
}

/// By whom a record in the log is needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Needed {
    /// It is kept elsewhere.
    No,
    /// By copies of a forum none of which is there.
    ByAbsent,
    Yes,
}

/// The log and its peers, as the leader sees them at one moment.
pub(super) struct Sight<'a, P> {
    state: &'a HubState,
    position: P,
    copies: usize,
    is_short: bool,
    users_through: u64,
    furthest: u64,
}

impl<'a, P: Fn(PeerId) -> Option<Position>> Sight<'a, P> {
    /// `position`: `None`, if a peer was never seen.
    pub fn new(state: &'a HubState, position: P) -> Self {
        let copies = if uses_halves(state, 1) { 1 } else { COPIES };
        let is_short = uses_halves(state, 3);
        let mut sight = Self { state, position, copies, is_short, users_through: 0, furthest: u64::MAX };
        sight.users_through = sight.through(state.peers().map(|peer| peer.id));
        let cursors = state.peers().filter_map(|peer| Some(sight.known(peer.id)?.cursor));
        sight.furthest = cursors.max().unwrap_or(u64::MAX);
        sight
    }

    /// Where a peer is that may still come.
    fn known(&self, peer: PeerId) -> Option<Position> {
        let seen = (self.position)(peer).unwrap_or(Position { cursor: 0, is_here: false });
        (!self.state.is_removed(peer)).then_some(seen)
    }

    fn through(&self, peers: impl Iterator<Item = PeerId>) -> u64 {
        through(peers.filter_map(|peer| self.known(peer)), self.copies, self.is_short)
    }

    fn serving(&self, forum: &'a Forum) -> impl Iterator<Item = Position> + '_ {
        forum.serving().filter_map(|peer| self.known(peer))
    }

    /// Whether no copy is there that has all but the last moment.
    fn is_deserted(&self, forum: &'a Forum) -> bool {
        !self.serving(forum).any(|at| at.is_here && is_complete(forum, at.cursor))
    }

    /// See [`durable_watermark`].
    pub fn durable_watermark(&self, from: u64, most: usize) -> u64 {
        let from = from.max(self.state.durable_watermark()).max(self.state.trimmed_through());
        let records = self.state.records_after(from).take(most);
        let kept = records.take_while(|record| self.needed(record) == Needed::No).last();
        kept.map_or(from, |record| record.id.get())
    }

    fn needed(&self, record: &Record) -> Needed {
        let id = record.id.get();
        let when = |is_needed: bool| if is_needed { Needed::Yes } else { Needed::No };
        let Some(forum) = record.forum else { return when(id > self.users_through) };
        // Of a forum that is closed nobody needs anything.
        let Some(forum) = self.state.forum(forum) else { return Needed::No };
        let is_deserted = self.is_deserted(forum);
        let by_absent = is_deserted && record.facts().is_some();
        // Never past all peers: whoever comes back below the trim point gets the users from one that is not.
        if by_absent && self.state.aside().get(forum.id).is_some() {
            return when(id > self.furthest);
        }
        // Any of them may be the one that comes back.
        if by_absent && !self.is_short && self.serving(forum).any(|at| at.cursor < id) {
            return Needed::ByAbsent;
        }
        // Tasks are kept until they are answered, a peer is told who holds its forums whenever it connects, and most of what hubs
        // say of their own accord is that something unfinished was given up.
        let is_known = (self.is_short || is_deserted) && id <= self.furthest && !self.has_rows(record);
        if is_known || id <= self.through(forum.serving()) {
            return Needed::No;
        }
        if by_absent { Needed::ByAbsent } else { Needed::Yes }
    }

    /// Whether more is lost with a record than that something unfinished was given up: what was executed, and
    /// what hubs have stored.
    fn has_rows(&self, record: &Record) -> bool {
        let Some(facts) = record.facts() else { return false };
        let removes = |facts: v1::Facts| {
            facts.facts.iter().all(|fact| matches!(fact.kind, Some(v1::fact::Kind::MessageRemoved(_))))
        };
        // Long ones are not read: the state is locked meanwhile.
        let only_removes = || {
            facts.facts.len() <= REMOVAL_BYTES_MAX
                && v1::Facts::decode(facts.facts.clone()).is_ok_and(removes)
        };
        facts.task.is_some() || !only_removes()
    }

    /// Forums for which the log need not wait if what their copies lack is kept aside; some of those that `most` records after
    /// `from` are of.
    pub fn deserted(&self, from: u64, most: usize) -> Vec<v1::ForumAside> {
        let mut first: BTreeMap<ForumId, u64> = BTreeMap::new();
        for record in self.state.records_after(from).take(most) {
            if first.len() < BEGUN_MAX
                && let Some(forum) = record.forum.filter(|_| self.needed(record) == Needed::ByAbsent)
            {
                first.entry(forum).or_insert(record.id.get());
            }
        }
        let aside = first.into_iter().filter_map(|(forum, first)| {
            let forum = self.state.forum(forum)?;
            let least = self.serving(forum).map(|at| at.cursor).min().unwrap_or(0);
            let after = least.max(first.saturating_sub(REACH)).min(first - 1);
            Some(v1::ForumAside { forum_id: forum.id.get(), after, first, last: forum.newest_facts })
        });
        aside.collect()
    }

    /// Whether a copy that is there has what is kept aside of a forum and all but the last moment, or nobody is left who could come for
    /// it. From then on the log waits for its copies as for others: with less the forum would count as deserted again at once.
    /// `watermark`: what it was not waited for so far.
    pub fn is_back(&self, forum: ForumId, kept: &Kept, watermark: u64) -> bool {
        let Some(forum) = self.state.forum(forum) else { return true };
        let first = kept.records().first().map_or(0, |record| record.id.get());
        let due = watermark.max(first);
        let mut serving = self.serving(forum).peekable();
        let has_all = |at: Position| at.is_here && at.cursor >= due && is_complete(forum, at.cursor);
        // An outdated copy may come to serve, and lacks the less for it.
        let may_serve = |peer| !self.state.is_removed(peer);
        serving.peek().is_none() && !forum.draining().any(may_serve) || serving.any(has_all)
    }
}

/// Up to where so many of these peers have everything, or all if they are fewer. Those that are away count where nobody else is
/// there, or if `everywhere`. Nobody at all is not waited for.
fn through(peers: impl Iterator<Item = Position>, copies: usize, everywhere: bool) -> u64 {
    let peers: Vec<Position> = peers.collect();
    let anyone = peers.iter().any(|peer| peer.is_here);
    let counted = peers.iter().filter(|peer| peer.is_here || !anyone || everywhere);
    let mut cursors: Vec<u64> = counted.map(|peer| peer.cursor).collect();
    cursors.sort_unstable_by(|one, other| other.cmp(one));
    cursors.truncate(copies);
    cursors.last().copied().unwrap_or(u64::MAX)
}

/// Whether the log holds more than so many halves of its budget, in records or in bytes.
fn uses_halves(state: &HubState, halves: u64) -> bool {
    let (used, bounds) = (state.counts(), state.bounds());
    let exceeds = |used: u64, budget: u64| used > (budget / 2).saturating_mul(halves);
    exceeds(used.records as u64, bounds.records_max) || exceeds(used.records_bytes, bounds.records_bytes_max)
}

#[cfg(test)]
mod tests {
    use loop_proto::v1::{self, command};
    use loop_raft_store::machine::{self, bounds::Bounds, level};

    use super::*;
    use crate::placement::liveness::LAG_MAX;

    fn apply(state: &mut HubState, n: u8, body: command::Body) {
        let command = v1::Command { request_id: vec![n; 16].into(), at_ms: 1, body: Some(body) };
        machine::apply_command(state, command);
    }

    /// Two peers; forum 1 on both, forum 2 on the second alone; newest records 2 and 4.
    fn state(records_max: u64) -> HubState {
        let mut state = HubState::new(Bounds { records_max, ..Bounds::default() });
        for n in 1..=2 {
            let register =
                v1::RegisterPeer { name: "p".into(), secret_hash: vec![n; 32].into(), ..Default::default() };
            apply(&mut state, n, command::Body::RegisterPeer(register));
        }
        for (n, replicas) in [(3, vec![1, 2]), (4, vec![2])] {
            let open = v1::OpenForum { key: vec![n; 16].into(), replicas, ..Default::default() };
            apply(&mut state, n, command::Body::OpenForum(open));
        }
        assert_eq!(state.newest(), 4);
        state
    }

    const fn here(cursor: u64) -> Option<Position> {
        Some(Position { cursor, is_here: true })
    }

    const fn away(cursor: u64) -> Option<Position> {
        Some(Position { cursor, is_here: false })
    }

    fn kept(state: &HubState, first: Option<Position>, second: Option<Position>) -> u64 {
        durable_watermark(state, 0, 100, |peer| if peer.get() == 1 { first } else { second })
    }

    #[test]
    fn what_two_copies_have_that_are_there_may_be_given_up() {
        let state = state(1_000);
        assert_eq!(kept(&state, here(4), here(4)), 4);
        assert_eq!(kept(&state, here(1), here(4)), 1, "the first peer has but one record of the first forum");
        assert_eq!(kept(&state, here(4), here(3)), 3, "the second forum's only copy lacks its newest record");
        assert_eq!(kept(&state, here(4), None), 3, "it was never seen, and needs only the rows");
        assert_eq!(durable_watermark(&state, 0, 3, |_| here(4)), 3, "no more is looked at");
    }

    #[test]
    fn what_is_written_into_a_forum_whose_peers_are_away_gets_nobody_refused() {
        for records_max in [1_000, 3] {
            let mut state = state(records_max);
            let forum_id = state.forums().last().unwrap().id.get();
            apply(
                &mut state,
                5,
                command::Body::AppendTask(v1::AppendTask { forum_id, ..Default::default() }),
            );
            assert_eq!((state.newest(), kept(&state, here(5), away(4))), (5, 5));
            assert_eq!(kept(&state, away(4), away(4)), 4, "somebody must be able to give the users");
        }
    }

    #[test]
    fn a_copy_that_is_away_counts_only_where_none_is_there() {
        let state = state(1_000);
        assert_eq!(kept(&state, here(1), away(4)), 1, "who is there needs what the other one has");
        assert_eq!(kept(&self::state(3), here(1), away(4)), 4, "not for ever, if it never gets it");
        assert_eq!(kept(&state, away(0), here(4)), 4);
        assert_eq!(kept(&state, away(4), away(3)), 3);
    }

    #[test]
    fn rows_that_nobody_has_executed_wait_for_a_copy_as_others_do() {
        let mut state = state(3);
        apply(&mut state, 5, command::Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN }));
        let forum_id = state.forums().last().unwrap().id.get();
        let change = v1::ChangeForum { forum_id, title: Some("new".into()), ..Default::default() };
        apply(&mut state, 6, command::Body::ChangeForum(change));
        assert_eq!((state.newest(), kept(&state, here(5), away(4))), (5, 4));
    }

    /// What is kept aside is not waited for, and is again once a copy is there that has it.
    #[test]
    fn a_forum_of_which_nobody_is_there_does_not_hold_the_log_back() {
        let mut state = state(10_000);
        let level = level::KNOWN;
        apply(&mut state, 5, command::Body::RaiseLevel(v1::RaiseLevel { level }));
        let first_has =
            |second: Option<Position>| move |peer: PeerId| if peer.get() == 1 { here(4) } else { second };
        let gone = first_has(away(3));
        assert_eq!(durable_watermark(&state, 0, 100, gone), 3);
        let begin = Sight::new(&state, gone).deserted(3, 100);
        let forum_id = state.forums().last().unwrap().id.get();
        assert_eq!(begin, [v1::ForumAside { forum_id, after: 3, first: 4, last: 4 }]);
        let aside = v1::KeepAside { begin, as_of: 4, ..Default::default() };
        apply(&mut state, 6, command::Body::KeepAside(aside));
        assert_eq!(durable_watermark(&state, 0, 100, gone), 4);
        assert!(Sight::new(&state, gone).deserted(0, 100).is_empty());
        let is_back = |state: &HubState, second| {
            let (forum, kept) = state.aside().after(0).next().unwrap();
            Sight::new(state, first_has(second)).is_back(forum, kept, 4)
        };
        assert!(!is_back(&state, away(9)) && !is_back(&state, here(3)) && is_back(&state, here(4)));
        for number in 0..=LAG_MAX {
            let request_id = [number.to_be_bytes(); 2].concat().into();
            let body = Some(command::Body::AuditForum(v1::AuditForum { forum_id }));
            machine::apply_command(&mut state, v1::Command { request_id, at_ms: 1, body });
        }
        let newest = state.newest();
        assert!(!is_back(&state, here(4)) && is_back(&state, here(newest)), "much has happened there since");
    }

    #[test]
    fn one_that_is_behind_holds_the_log_back_for_its_share_and_no_longer() {
        let pressed = state(7);
        assert_eq!(kept(&pressed, here(0), here(4)), 4);
        assert_eq!(kept(&pressed, here(4), here(3)), 3, "nobody else has the second forum");
    }
}
