//! Which forums a plan looks at: those for which some rule may have something to do. Of a forum whose copies are as many as
//! wanted, all confirmed, and on peers that stay and may read it, none has.

use loop_proto::ids::ForumId;
use loop_raft_store::machine::{Forum, Replica};

use super::{forum_view::position, view::View};
use crate::liveness;

/// Forums of either kind that one plan looks at, those with the fewest copies first. The next plan comes in a second, and few of
/// them can be helped at once.
const LOOKED_AT_MAX: usize = 8192;
/// Of equally urgent forums others are looked at after as long, milliseconds.
const TURN_MS: u64 = 10_000;

/// How urgent a forum is, and which.
type Due = (usize, u64, ForumId);

impl View<'_> {
    /// Has every forum looked at that may need something.
    pub fn look_at_concerned(&mut self) {
        let replicas = self.replicas;
        // What is under way is seen through however many others wait: it is bounded by what may move at once.
        let (mut moving, mut waiting): (Vec<Due>, Vec<Due>) = (Vec::new(), Vec::new());
        for forum in self.state.forums_not_at_rest_with(replicas) {
            let waits = |replica: &Replica| replica.is_confirmed() || replica.is_outdated();
            let settled = forum.replicas.iter().all(waits);
            // There may be very many confined ones that have fewer copies than others, and all that they can have.
            let wanted = self.wanted.of(self.state, forum);
            if wanted < replicas
                && forum.replicas_wanted.is_none()
                && forum.replicas.len() == wanted
                && forum.replicas.iter().all(Replica::is_confirmed)
            {
                continue;
            }
            if self.rests_with_reserve(forum, wanted) {
                continue;
            }
            if settled { &mut waiting } else { &mut moving }.push(self.due(forum));
        }
        let wanting = (0..self.peers.len()).filter(|peer| self.may_want(*peer));
        for peer in wanting {
            let held = self.state.forums_of(self.peers[peer].id);
            waiting.extend(
                held.filter(|forum| self.may_lack(forum, self.wanted.of(self.state, forum)))
                    .map(|forum| self.due(forum)),
            );
        }
        let mut forums: Vec<ForumId> = self
            .hot()
            .chain(self.exposed_forums())
            .chain(self.unanchored_forums())
            .chain(self.confining_forums())
            .collect();
        for mut due in [moving, waiting] {
            due.sort_unstable();
            due.dedup();
            forums.extend(due.into_iter().take(LOOKED_AT_MAX).map(|(.., forum)| forum));
        }
        // In the order of their ids, which decides between equals.
        forums.sort_unstable();
        let state = self.state;
        for forum in forums.into_iter().filter_map(|id| state.forum(id)) {
            self.look_at(forum);
        }
    }

    /// Most forums may have a reserve copy, and they must not crowd out those that need something.
    fn rests_with_reserve(&self, forum: &Forum, wanted: usize) -> bool {
        let serving: Vec<usize> = forum.serving().map(position).collect();
        let is_exposed = forum.is_private() && serving.iter().any(|peer| self.is_barred(*peer));
        !is_exposed
            && forum.replicas.iter().all(Replica::is_confirmed)
            && self.keeps_reserve(&serving, wanted)
    }

    fn due(&self, forum: &Forum) -> Due {
        let turn =
            (u64::from(forum.id.get()) ^ (self.now_ms() / TURN_MS)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        (self.there(forum), turn, forum.id)
    }

    /// Whether a peer's copies may not do as they are.
    fn may_want(&self, peer: usize) -> bool {
        let view = &self.peers[peer];
        let has_all =
            view.cursor.is_some_and(|cursor| cursor.saturating_add(liveness::LAG_MAX) >= self.state.newest());
        !(has_all && view.stays && self.counts(peer))
    }

    /// Whether a forum that has as many confirmed copies as it should may need something all the same.
    fn may_lack(&self, forum: &Forum, wanted: usize) -> bool {
        let is_firm = |peer| self.peers[position(peer)].stays && self.counts(position(peer));
        let there = self.there(forum);
        let is_full = forum.replicas.len() + 1 >= self.roles_max;
        !forum.serving().all(is_firm) || there < wanted.min(2) || is_full && there < wanted
    }

    /// Copies that are live, or were a moment ago.
    fn there(&self, forum: &Forum) -> usize {
        let is_there = |peer| {
            let view = &self.peers[position(peer)];
            view.was_here || view.cursor.is_some_and(|cursor| liveness::is_complete(forum, cursor))
        };
        forum.serving().filter(|peer| is_there(*peer)).count()
    }
}
