//! What hubs make of peers' lies about messages that they know, and what readers are shown where three peers in ten lie, modelled: of those
//! messages, however old, of searches in them, and of what hubs do not know, as what a replica leaves out of what it finds.

use std::collections::BTreeSet;

use loop_proto::{
    ids::{ForumId, PeerId},
    v1::{self, MessageStatus, command::Body, fact::Kind, outcome},
};
use loop_raft_store::machine::{Bounds, HubState, KnownMessages, apply_at_any_level, level};

use super::{
    LOADED_MESSAGES,
    check::{Page, Which},
    compare::{Differences, Judged},
    older::PAGE_MESSAGES,
    trust::Trust,
};

/// The first forum, and the number of the first message that there is.
pub(super) const FORUM: u32 = 178;
const FIRST: u32 = 2867;

/// The `nth` message of the forum.
pub(super) fn message(nth: u32) -> v1::MessageStored {
    v1::MessageStored {
        id: FIRST + nth,
        forum_id: FORUM,
        active: true,
        status: MessageStatus::Final.into(),
        text: format!("says {nth}"),
        shouted_at_s: 100 + u64::from(nth),
        ..Default::default()
    }
}

/// The state with that forum, once more was applied.
pub(super) fn with_forum(more: impl IntoIterator<Item = Body>) -> HubState {
    with_forum_at(level::KNOWN, more)
}

pub(super) fn with_forum_at(level: u32, more: impl IntoIterator<Item = Body>) -> HubState {
    with_forum_within(Bounds::STANDARD, level, more)
}

fn with_forum_within(bounds: Bounds, level: u32, more: impl IntoIterator<Item = Body>) -> HubState {
    let mut state = HubState::new(bounds);
    let first = [
        Body::RaiseLevel(v1::RaiseLevel { level }),
        Body::RegisterPeer(v1::RegisterPeer { secret_hash: vec![1; 32].into(), ..Default::default() }),
        Body::OpenForum(v1::OpenForum { key: vec![7; 16].into(), replicas: vec![1], ..Default::default() }),
    ];
    for (number, body) in (1..).zip(first.into_iter().chain(more)) {
        let command = v1::Command { request_id: vec![number; 16].into(), at_ms: 1, body: Some(body) };
        let kind = apply_at_any_level(&mut state, command).outcome.kind;
        assert!(!matches!(kind, Some(outcome::Kind::Rejection(_))), "{kind:?}");
    }
    state
}

/// What the hubs know of it when so many were written.
pub(super) fn known(count: u32) -> KnownMessages {
    known_within(Bounds::STANDARD, count)
}

fn known_within(bounds: Bounds, count: u32) -> KnownMessages {
    let (message_first, message_last) = (FIRST, FIRST + count);
    let apart = v1::SetIdsApart { message_first, message_last, ..Default::default() };
    let stored = (0..count).step_by(500).map(|first| {
        let messages = (first..count.min(first + 500)).map(message);
        let rows = messages.map(|row| v1::Fact { kind: Some(Kind::MessageStored(row)) }).collect();
        Body::StoreRows(v1::StoreRows { forum_id: FORUM, rows, newest_record: 0 })
    });
    let state = with_forum_within(bounds, level::KNOWN, [Body::SetIdsApart(apart)].into_iter().chain(stored));
    state.known_messages(ForumId::new(FORUM).unwrap()).unwrap()
}

fn page(messages: Vec<v1::MessageStored>, is_complete: bool) -> Page {
    let (forum, subscriptions, said) = Default::default();
    Page { as_of: 1, forum, subscriptions, messages, is_complete, said, ..Page::default() }
}

#[test]
fn a_page_that_was_under_way_while_people_wrote_is_no_lie() {
    let known = known(5);
    let newest = |count: u32| (5 - count..5).rev().map(message).collect::<Vec<_>>();
    let judge = |which, sent: &Page, changed: &[u32]| {
        let changed = changed.iter().map(|nth| FIRST + nth).collect();
        Judged::of(which, true, sent, &known, &changed)
    };
    let all = Which::Newest(None);
    assert!(judge(all, &page(newest(5), true), &[]).is_right());
    let ends_earlier = judge(all, &page(newest(3), false), &[]);
    assert!(ends_earlier.is_right() && ends_earlier.is_all_known);
    assert!(!judge(all, &page(newest(3), true), &[]).is_right());
    // Below the second one; and by number, above it.
    let below = Which::Newest(Some((101, FIRST + 1)));
    assert!(judge(below, &page(vec![message(0)], true), &[]).is_right());
    let above = Which::Above(FIRST + 1);
    assert!(judge(above, &page(vec![message(2), message(3)], false), &[]).is_right());
    assert!(!judge(above, &page(vec![message(2), message(4)], false), &[]).is_right());

    // The newest one was written after it was sent, and the one before said something else.
    let early = v1::MessageStored { text: "sa".into(), ..message(3) };
    let sent = page(vec![early, message(2), message(1), message(0)], true);
    assert!(!judge(all, &sent, &[]).found.is_none());
    let judged = judge(all, &sent, &[3, 4]);
    assert!(judged.found.is_none() && judged.outdated == BTreeSet::from([FIRST + 3]));
}

/// Whether the hubs say that one page is right and the other one is not.
fn is_borne_out(which: Which, is_whole: bool, known: &KnownMessages, one: &Page, other: &Page) -> bool {
    let judge = |page| Judged::of(which, is_whole, page, known, &BTreeSet::new());
    judge(one).is_borne_out(&Differences::between(which, |_| true, one, other, &[]), &judge(other))
}

#[test]
fn two_who_leave_a_known_message_out_of_a_search_do_not_outvote_who_has_it() {
    let (known, which) = (known(6), Which::Newest(None));
    let found = |nth: &[u32]| page(nth.iter().copied().map(message).collect(), true);
    let (honest, hiding, inventing) = (found(&[4, 2]), found(&[4]), found(&[7, 4, 2]));
    assert!(is_borne_out(which, false, &known, &honest, &hiding));
    assert!(is_borne_out(which, false, &known, &honest, &inventing));
    assert!(!is_borne_out(which, false, &known, &hiding, &honest));
    assert!(!is_borne_out(which, false, &known, &inventing, &honest));
}

/// The hubs have given up the oldest fingerprints for lack of room.
#[test]
fn two_who_change_a_known_message_do_not_outvote_who_has_it_where_hubs_do_not_know_the_whole_page() {
    let known = known_within(Bounds { fingerprints_max: 5_000, ..Bounds::STANDARD }, 6_000);
    let first = known.messages().next().unwrap().id - FIRST;
    let all = || (first - 3..first + 3).rev().map(message).collect::<Vec<_>>();
    let which = Which::Newest(Some((103 + u64::from(first), FIRST + first + 3)));
    let honest = page(all(), false);
    assert!(!Judged::of(which, true, &honest, &known, &BTreeSet::new()).is_all_known);
    let changed_at = |at: usize| {
        let mut messages = all();
        messages[at].text.push_str(", or not");
        page(messages, false)
    };
    let is_right = |other: &Page| is_borne_out(which, true, &known, &honest, other);
    assert!(is_right(&changed_at(0)) && is_right(&changed_at(2)));
    assert!(!is_right(&changed_at(3)), "of that one the hubs know nothing");
    assert!(!is_borne_out(which, true, &known, &changed_at(0), &honest));
}

const PEERS: usize = 100;
const LIARS: usize = 30;

/// A hundred peers of a hundred owners. Three in ten lie, each in one of four ways.
struct Volunteers {
    chance: u64,
    said: [u32; PEERS],
    lied: [u32; PEERS],
    is_suspended: [bool; PEERS],
}

impl Volunteers {
    fn new() -> Self {
        Self { chance: 1, said: [0; PEERS], lied: [0; PEERS], is_suspended: [false; PEERS] }
    }

    fn draw(&mut self, below: usize) -> usize {
        let next = self.chance.wrapping_mul(6_364_136_223_846_793_005);
        self.chance = next.wrapping_add(1_442_695_040_888_963_407);
        (self.chance >> 33) as usize % below
    }

    /// Whether the next page of a peer is wrong.
    fn lies(&mut self, peer: usize) -> bool {
        self.said[peer] += 1;
        let habit = if peer < LIARS { peer % 4 } else { 4 };
        let lies = match habit {
            0 => true,
            1 => self.said[peer] > 50,
            2 => self.draw(10) == 0,
            3 => self.said[peer] > 200 && self.draw(100) == 0,
            _ => false,
        };
        self.lied[peer] += u32::from(lies);
        lies
    }

    /// Three that have the forum which is read next.
    fn holders(&mut self) -> [usize; 3] {
        let mut found = [PEERS; 3];
        while let Some(next) = found.iter().position(|peer| *peer == PEERS) {
            let peer = self.draw(PEERS);
            if !self.is_suspended[peer] && !found.contains(&peer) {
                found[next] = peer;
            }
        }
        found
    }

    fn suspended(&self) -> usize {
        self.is_suspended.iter().filter(|is_out| **is_out).count()
    }

    /// One of five lies about the oldest messages that there are.
    fn lie(&mut self, right: &[v1::MessageStored]) -> Page {
        let (mut messages, mut is_complete) = (right.to_vec(), true);
        let at = 1 + self.draw(messages.len() - 1);
        match self.draw(5) {
            0 => messages[at].text.push_str(", or not"),
            1 => drop(messages.remove(at)),
            // It ends early, and says that these are all.
            2 => messages.truncate(at),
            // One that was deleted.
            3 => messages.insert(at, v1::MessageStored { id: 1, ..messages[at - 1].clone() }),
            // The same page ends as if there were more, and lacks one.
            _ => {
                messages.remove(at - 1);
                is_complete = false;
            }
        }
        page(messages, is_complete)
    }

    /// What `Opinions` does with a page of messages that the hubs know, which `holders` have: how many more are asked for, and whether the
    /// reader is shown a wrong one; `None`: one that the hubs know to be wrong, for nobody has it right. `is_right` holds a page against what
    /// they know. `are_alike`: who lies about the same page says the same.
    fn read_known(
        &mut self,
        trust: &mut Trust,
        holders: &[usize],
        right: &[v1::MessageStored],
        is_right: impl Fn(&Page) -> bool,
        are_alike: bool,
    ) -> (u32, Option<bool>) {
        let (mut wrong, mut shown) = (Vec::new(), None);
        for peer in holders.iter().copied() {
            let lies = self.lies(peer);
            if lies && !is_right(&self.lie(right)) {
                wrong.push(peer);
            } else if wrong.is_empty() {
                return (0, Some(lies));
            } else {
                shown = shown.or(Some(lies));
            }
        }
        // All three are liars: what one of them says is shown, and none is blamed.
        if shown.is_none() {
            return (2, None);
        }
        let mut more = 2;
        if are_alike && wrong.len() > 1 {
            return (more, shown);
        }
        for liar in wrong {
            let was_wrong = trust.was_wrong(id(liar));
            more += u32::from(!was_wrong);
            self.is_suspended[liar] = was_wrong || self.lies(liar);
        }
        (more, shown)
    }

    /// The same for a search in all of these pages, and, where the forum `goes_on`, in what a replica finds below them. Who has the forum
    /// stays the same, but for those that are suspended. Returns how many more pages are asked for to replace wrong ones, whether something
    /// is missing in the answer, and whether it says that it may be.
    fn search(
        &mut self,
        trust: &mut Trust,
        pages: &[(Which, &[v1::MessageStored])],
        known: &KnownMessages,
        goes_on: bool,
    ) -> (u32, bool, bool) {
        let (mut holders, mut more) = (Vec::from(self.holders()), 0);
        let (mut is_wrong, mut says_so) = (false, goes_on);
        for (which, right) in pages {
            holders.retain(|peer| !self.is_suspended[*peer]);
            // Nobody is left to be asked.
            if holders.is_empty() {
                return (more, true, true);
            }
            let first = self.draw(holders.len());
            holders.swap(0, first);
            let is_right = |page: &Page| is_right(known, *which, page);
            let (asked, shown) = self.read_known(trust, &holders, right, is_right, true);
            more += asked;
            is_wrong |= shown.unwrap_or(true);
            says_so |= shown.is_none();
        }
        (more, is_wrong || goes_on && self.read(trust).1, says_so)
    }

    /// What it does with a page of which they know nothing.
    fn read(&mut self, trust: &mut Trust) -> (u32, bool) {
        let [first, second, third] = self.holders();
        let is_first_wrong = self.lies(first);
        if !trust.is_due(id(first), |below| self.draw(below)) {
            return (0, is_first_wrong);
        }
        let is_second_wrong = self.lies(second);
        if !is_first_wrong && !is_second_wrong {
            [first, second].into_iter().for_each(|peer| trust.was_right(id(peer)));
            return (1, false);
        }
        if self.lies(third) || is_first_wrong == is_second_wrong {
            let is_first_shown = trust.of(id(first)) >= trust.of(id(second));
            return (2, if is_first_shown { is_first_wrong } else { is_second_wrong });
        }
        let liar = if is_first_wrong { first } else { second };
        let was_wrong = trust.was_wrong(id(liar));
        self.is_suspended[liar] = was_wrong || self.lies(liar);
        (if was_wrong { 2 } else { 4 }, false)
    }
}

fn id(peer: usize) -> PeerId {
    PeerId::new(peer as u32 + 1).unwrap()
}

/// Whether a page is what the hubs know, who know all that should be on it.
fn is_right(known: &KnownMessages, which: Which, page: &Page) -> bool {
    let judged = Judged::of(which, true, page, known, &BTreeSet::new());
    assert!(judged.is_all_known);
    judged.is_right()
}

/// The messages are the oldest of a forum that has more than are kept as its newest ones.
#[test]
fn where_three_in_ten_lie_not_one_in_a_million_pages_is_wrong_of_messages_however_old_that_hubs_know() {
    const PAGES: u32 = 1_000_000;
    const MESSAGES: u32 = 8;
    let known = known(6_000);
    let right: Vec<v1::MessageStored> = (0..MESSAGES).rev().map(message).collect();
    let before = Which::Newest(Some((100 + u64::from(MESSAGES), FIRST + MESSAGES)));
    let is_right = |page: &Page| is_right(&known, before, page);
    assert!(is_right(&page(right.clone(), true)));
    for are_alike in [false, true] {
        let (mut volunteers, mut trust) = (Volunteers::new(), Trust::default());
        let (mut more, mut wrong) = (0, 0);
        for _ in 0..PAGES {
            let holders = volunteers.holders();
            let (asked, is_wrong) = volunteers.read_known(&mut trust, &holders, &right, is_right, are_alike);
            more += asked;
            wrong += u32::from(is_wrong.unwrap_or(true));
        }
        let (suspended, lied) = (volunteers.suspended(), volunteers.lied);
        println!(
            "{PAGES} pages, {more} more to replace wrong ones, {wrong} wrong ones shown, {suspended} of {LIARS} suspended"
        );
        println!("wrong pages of each: {:?}", &lied[..LIARS]);
        // It takes three liars who lie at the same time, and those who go on are soon suspended.
        assert!(wrong == 0 && more * 1000 <= PAGES, "{wrong} {more}");
        let is_caught = |peer: usize| volunteers.is_suspended[peer] || lied[peer] < 2;
        assert!((0..LIARS).all(|peer| is_caught(peer) && lied[peer] <= 50), "{lied:?}");
        assert!(!volunteers.is_suspended[LIARS..].contains(&true));
    }
}

/// Each looks for something that is nowhere, and so through all messages. One in four forums has more than hubs look through.
#[test]
fn where_three_in_ten_lie_not_one_in_a_million_searches_misses_a_message_and_does_not_say_so() {
    const SEARCHES: u32 = 1_000_000;
    let known = known(6_000);
    let messages: Vec<v1::MessageStored> = (0..6_000).rev().map(message).collect();
    let below = |page: &[v1::MessageStored]| Which::Newest(Some((page[0].shouted_at_s + 1, page[0].id + 1)));
    let pages = messages[LOADED_MESSAGES..].chunks(PAGE_MESSAGES);
    let pages: Vec<(Which, &[v1::MessageStored])> = pages.map(|page| (below(page), page)).collect();
    assert!(pages.iter().all(|(which, right)| is_right(&known, *which, &page(right.to_vec(), false))));
    for are_careful in [false, true] {
        // They lie only where no hub can see it: in what they find.
        let pages: &[(Which, &[v1::MessageStored])] = if are_careful { &[] } else { &pages };
        let (mut volunteers, mut trust) = (Volunteers::new(), Trust::default());
        let (mut more, mut wrong, mut told, mut needless) = (0, 0, 0, 0);
        for number in 0..SEARCHES {
            let goes_on = number % 4 == 0;
            let (asked, is_wrong, says_so) = volunteers.search(&mut trust, pages, &known, goes_on);
            more += asked;
            wrong += u32::from(is_wrong && !says_so);
            told += u32::from(is_wrong && says_so);
            needless += u32::from(says_so && !goes_on);
        }
        println!(
            "{SEARCHES} searches, {more} more pages to replace wrong ones, {told} answers lack something and say \
             so, {wrong} do not say so, {needless} say so in a forum that hubs look through"
        );
        assert!(wrong == 0 && more * 1000 <= SEARCHES, "{wrong} {more}");
        assert!(needless * 100_000 <= SEARCHES && (told > 0 || !are_careful), "{needless} {told}");
        assert!(!volunteers.is_suspended[LIARS..].contains(&true));
    }
}

#[test]
fn where_three_in_ten_lie_comparing_costs_little_and_whoever_goes_on_lying_is_soon_suspended() {
    const PAGES: u32 = 200_000;
    let (mut volunteers, mut trust) = (Volunteers::new(), Trust::default());
    let (mut more, mut wrong) = (0, 0);
    for _ in 0..PAGES {
        let (asked, is_wrong) = volunteers.read(&mut trust);
        more += asked;
        wrong += u32::from(is_wrong);
    }
    let (suspended, Volunteers { lied, is_suspended, .. }) = (volunteers.suspended(), volunteers);
    println!(
        "{PAGES} pages, {more} more to compare, {wrong} wrong ones shown, {suspended} of {LIARS} suspended"
    );
    println!("wrong pages of each: {:?}", &lied[..LIARS]);
    assert!(more * 100 <= PAGES * 8 && wrong * 1000 <= PAGES, "{more} {wrong}");
    let goes_on = |peer: usize| lied[peer] > 50 || peer % 4 < 2 && !is_suspended[peer];
    let late: Vec<usize> = (0..LIARS).filter(|peer| goes_on(*peer)).collect();
    assert!(late.is_empty() && !is_suspended[LIARS..].contains(&true), "{late:?}");
}
