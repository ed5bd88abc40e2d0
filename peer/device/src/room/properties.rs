//! Any interleaving of talk, lost messages, absences, elections, changes of members, restored copies and revocations.

use std::collections::{BTreeMap, BTreeSet};

use loop_device_proto::core::DeviceId;
use proptest::prelude::*;
use serde_json::json;

use super::{
    Change, Charter, Claim, Conversation, Denied, Due, Entry, MEMBERS_MAX, Mandate, NotNow, Standing, Term,
    state::Exchange,
    world::{Folder, World, id},
};

/// Devices of the property test. Some of them are added later, or never.
const DEVICES: usize = 6;

#[derive(Clone, Debug)]
enum Step {
    Say(usize),
    Change(usize, Change),
    /// Tells one of those whom there is something to tell.
    Tell {
        who: usize,
        which: usize,
        answer_lost: bool,
    },
    ComeOrGo(usize),
    Copy(usize),
    Restore(usize),
    Revoke(usize),
    /// Hears from a hub who is revoked.
    Learn(usize),
    Claim(usize),
    /// Somebody is asked to vote for one of the claims that were made, however old it is.
    Vote {
        claim: usize,
        who: usize,
        answer_lost: bool,
    },
    Begin(usize),
}

fn step() -> impl Strategy<Value = Step> {
    let (who, lost) = (|| 0..DEVICES, || prop::bool::weighted(0.3));
    let change = prop_oneof![
        6 => who().prop_map(|other| Change::Add(id(other))),
        3 => who().prop_map(|other| Change::Remove(id(other))),
        2 => who().prop_map(|other| Change::Reopen { banned: id(other), since_ms: 0 }),
        1 => Just(Change::Leave),
        1 => Just(Change::Delete),
    ];
    prop_oneof![
        24 => who().prop_map(Step::Say),
        8 => (who(), change).prop_map(|(who, change)| Step::Change(who, change)),
        50 => (who(), who(), lost()).prop_map(|(who, which, answer_lost)| Step::Tell { who, which, answer_lost }),
        6 => who().prop_map(Step::ComeOrGo),
        6 => who().prop_map(Step::Copy),
        4 => who().prop_map(Step::Restore),
        1 => who().prop_map(Step::Revoke),
        4 => who().prop_map(Step::Learn),
        6 => who().prop_map(Step::Claim),
        12 => (who(), who(), lost()).prop_map(|(claim, who, answer_lost)| Step::Vote { claim, who, answer_lost }),
        6 => who().prop_map(Step::Begin),
    ]
}

/// Takes the steps, and checks after each that "sent" is true. Returns who is revoked.
fn run(world: &mut World, steps: Vec<Step>) -> BTreeSet<DeviceId> {
    let (mut copies, mut revoked) = (world.folders.clone(), BTreeSet::new());
    // A restored device has forgotten its votes. Two hosts do no harm then, since nobody needs one.
    let mut hosts = Some(BTreeMap::new());
    for step in steps {
        let claims = world.claims.len().max(1);
        match step {
            Step::Say(who) => drop(world.say(who, "a")),
            Step::Change(who, change) => drop(world.change(who, change)),
            Step::Tell { who, which, answer_lost } => {
                if let Some((other, _)) = world.due(who).into_iter().cycle().nth(which) {
                    world.ask(who, other, answer_lost);
                }
            }
            Step::ComeOrGo(who) => world.come_or_go(who),
            Step::Copy(who) => copies[who] = world.folders[who].clone(),
            Step::Restore(who) => {
                world.start(who, copies[who].clone());
                hosts = None;
            }
            Step::Revoke(who) => drop(revoked.insert(id(who))),
            Step::Learn(who) => world.learn(who, &revoked),
            Step::Claim(who) => drop(world.claim(who)),
            Step::Vote { claim, who, answer_lost } => world.vote(claim % claims, who, answer_lost),
            Step::Begin(claim) => world.begin(claim % claims),
        }
        hosts.iter_mut().for_each(|hosts| world.check_hosts(hosts));
        for Folder { room, entries, .. } in &world.folders {
            let mut sent = entries.iter().filter(|(_, entry)| room.iter().any(|room| room.is_sent(entry)));
            assert!(
                sent.all(|((_, (_, print)), _)| world.delivered.contains(print)),
                "only its author has had it"
            );
        }
    }
    revoked
}

/// Whether `who` takes both for members.
fn counts(world: &World, who: usize, other: usize) -> bool {
    let room = world.folders[who].room.as_ref();
    room.is_some_and(|room| [who, other].iter().all(|device| room.roster().is_member(&id(*device))))
}

/// Those who are there and not revoked talk until nothing is new: then all members among them have the same history.
fn check_merged(world: &mut World, revoked: &BTreeSet<DeviceId>) {
    for _ in 0..3 {
        (0..DEVICES).for_each(|who| world.learn(who, revoked));
        world.settle();
    }
    let pairs = (0..DEVICES).flat_map(|who| (0..DEVICES).map(move |other| (who, other)));
    for (who, other) in pairs.filter(|(who, other)| who != other && world.meet(*who, *other)) {
        if counts(world, who, other) && counts(world, other, who) {
            let room = world.room(who);
            assert_eq!(world.history(who), world.history(other), "{who} and {other}");
            assert_eq!(room.roster(), world.room(other).roster());
            assert_eq!(room.due(&id(other)), None, "{who} stops telling {other}");
            assert!(world.history(who).iter().all(|entry| room.is_sent(entry)));
            assert!(
                room.roster().is_deleted() || !revoked.iter().any(|device| room.roster().is_member(device))
            );
        } else if counts(world, who, other) {
            // Members who remove one another at the same time can split a room. Whoever is shut out sees that.
            let mut world_of_two = World::new(2, DEVICES);
            world_of_two.folders.clone_from(&world.folders);
            world_of_two.ask(who, other, false);
            let is_told = !counts(&world_of_two, who, other)
                || world_of_two.room(who).refusing().any(|by| by == id(other));
            assert!(is_told, "{who} is not told by {other}");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    // Shows p2p-academics 29, 30, 37.
    #[test]
    fn all_members_end_with_the_same_history_and_no_epoch_has_two_hosts(
        members in 2..=5_usize,
        steps in prop::collection::vec(step(), 0..200),
        last_there in prop::collection::vec(any::<bool>(), DEVICES),
    ) {
        let mut world = World::new(members, DEVICES);
        let revoked = run(&mut world, steps);
        // First any few among themselves, then all.
        for there in [last_there, vec![true; DEVICES]] {
            for (who, is_there) in there.into_iter().enumerate() {
                if world.there[who] != is_there {
                    world.come_or_go(who);
                }
            }
            check_merged(&mut world, &revoked);
        }
    }
}

#[test]
fn two_of_five_talk_without_the_host_and_an_answer_follows_its_question() {
    let mut world = World::settled(5, 5);
    (0..3).for_each(|who| world.come_or_go(who));
    // The clock of the first is ahead.
    for (who, text) in [(4, "anybody there?"), (3, "yes")] {
        world.say(who, text).unwrap();
        assert_eq!(world.due(who), [(7 - who, Due::Now)]);
        world.settle();
    }
    (0..3).for_each(|who| world.come_or_go(who));
    world.settle();
    assert!((0..5).all(|who| world.texts(who) == ["anybody there?", "yes"]));
}

#[test]
fn a_restored_device_that_writes_at_once_loses_nothing_and_gets_back_what_it_had() {
    // Both branches are longer than one exchange, and either may be the longer one.
    for (lost, new) in [(9, 1), (9, 9), (1, 9)] {
        let mut world = World::settled(2, 2);
        let copy = world.folders[0].clone();
        (0..lost).for_each(|_| drop(world.say(0, "after the copy")));
        world.settle();
        world.start(0, copy);
        let written: Vec<Entry> = (0..new).map(|_| world.say(0, "restored").unwrap()).collect();
        world.ask(0, 1, false);
        assert!(!written.iter().any(|entry| world.room(0).is_sent(entry)));
        world.settle();
        assert!(written.iter().all(|entry| world.room(0).is_sent(entry)));
        assert_eq!((world.history(0), world.texts(1).len()), (world.history(1), lost + new));
    }
}

#[test]
fn the_creators_lost_device_reads_and_deletes_nothing_and_its_successor_gets_all() {
    let mut world = World::settled(3, 4);
    world.say(0, "before").unwrap();
    world.settle();
    // The thief reaches the one member who has not heard of the revocation.
    let revoked = BTreeSet::from([id(0)]);
    world.change(0, Change::Delete).unwrap();
    (0..2).for_each(|_| world.ask(0, 2, false));
    assert!(world.room(2).roster().is_deleted());
    world.learn(1, &revoked);
    world.say(1, "after").unwrap();
    world.settle();
    world.change(2, Change::Add(id(3))).unwrap();
    world.settle();
    world.say(3, "back").unwrap();
    world.settle();
    assert!((1..4).all(|who| world.texts(who) == ["before", "after", "back"]));
    assert_eq!(world.texts(0), ["before"]);
}

#[test]
fn a_removed_device_is_told_so_and_no_date_gives_it_a_say() {
    let mut world = World::settled(3, 4);
    // Its clock is behind, so what it writes has its place before the removal.
    world.change(2, Change::Remove(id(0))).unwrap();
    world.ask(2, 1, false);
    world.say(1, "among us").unwrap();
    let unsent = world.say(0, "still here").unwrap();
    world.change(0, Change::Add(id(3))).unwrap();
    world.ask(0, 3, false);
    world.ask(3, 1, false);
    world.settle();
    assert_eq!(world.room(1).roster().with(Standing::Member).collect::<Vec<_>>(), [id(1), id(2)]);
    assert_eq!((world.texts(0), world.texts(2)), (vec!["still here"], vec!["among us"]));
    assert!(!world.room(0).is_sent(&unsent) && !world.texts(3).contains(&"among us"));
    assert_eq!(world.say(0, "and now?"), Err(Denied::Removed));
}

#[test]
fn a_device_that_is_removed_while_its_answer_is_under_way_is_told_so() {
    let mut world = World::settled(2, 2);
    let answer = world.told(1, 0);
    world.change(0, Change::Remove(id(1))).unwrap();
    world.hear(0, 1, answer);
    world.settle();
    assert_eq!(world.say(1, "hello?"), Err(Denied::Removed));
    assert!(world.due(0).is_empty());
}

#[test]
fn too_many_changes_keep_nobody_in_a_room_and_no_message_out_of_it() {
    let mut world = World::settled(3, 4);
    world.bytes = 1000;
    // Each of two members makes all that it may before it hears of the other's.
    for who in 0..2 {
        for change in [Change::Add(id(3)), Change::Remove(id(3))].into_iter().cycle().take(200) {
            world.change(who, change).unwrap();
        }
        assert_eq!(world.change(who, Change::Add(id(3))), Err(Denied::Changes));
        assert_eq!(world.room(who).revoked(|_| true).len(), 2);
        assert!(world.room(who).clone().say(Change::Remove(id(2)).body(), 0, |_| String::new()).is_ok());
        world.say(who, "after them").unwrap();
    }
    (0..2).for_each(|_| world.ask(0, 1, false));
    assert_eq!((world.room(0).roster(), world.history(0)), (world.room(1).roster(), world.history(1)));
    assert_eq!(world.texts(0).len(), 2);
}

#[test]
fn a_copy_from_before_a_departure_writes_nothing_after_it() {
    let mut world = World::settled(2, 2);
    let copy = world.folders[1].clone();
    world.change(1, Change::Leave).unwrap();
    world.settle();
    world.start(1, copy);
    let [_, after] = ["beside", "after"].map(|text| world.say(1, text).unwrap());
    world.settle();
    assert!(!world.history(0).contains(&&after) && !world.room(1).is_sent(&after));
    assert_eq!(world.say(1, "more"), Err(NotNow::Left.into()));
}

#[test]
fn a_stored_conversation_of_1_0_0_is_read() {
    let mut world = World::settled(3, 3);
    world.say(0, "before the upgrade").unwrap();
    let mut stored = serde_json::to_value(world.room(0)).unwrap();
    stored["kept"]["older"] = json!({ id(1).to_string(): { "checked": 1, "missed": [7] } });
    let room = json!({ "have": {}, "theirs": {}, "sent": 0, "deleted": false, "wanted": false });
    stored["kept"]["room"].as_object_mut().unwrap().extend(room.as_object().unwrap().clone());

    let read: Conversation = serde_json::from_value(stored).unwrap();
    assert!(read.is_kept_by(world.room(0)));
}

// Shows p2p-academics 33, 34, 37.
#[test]
fn a_host_that_returns_is_a_member_and_gets_what_was_said_without_it() {
    let mut world = World::settled(3, 3);
    world.come_or_go(0);
    world.claim(1);
    world.vote(0, 2, false);
    world.begin(0);
    world.say(2, "without you").unwrap();
    world.settle();
    assert!(world.texts(0).is_empty());
    world.come_or_go(0);
    world.settle();
    assert_eq!((world.room(0).hosting().term().host, world.texts(0)), (id(1), vec!["without you"]));
    assert!(world.change(0, Change::Delete).is_ok(), "who made it may still delete it");
    assert_eq!(world.change(1, Change::Delete), Err(NotNow::NotTheCreator.into()));
}

#[test]
fn in_the_largest_room_only_author_and_host_tell_at_once_and_nothing_is_written_for_each_member() {
    let mut world = World::new(MEMBERS_MAX, MEMBERS_MAX);
    (1..MEMBERS_MAX).for_each(|who| world.ask(0, who, false));
    world.say(1, "a").unwrap();
    (0..2).for_each(|_| [0, 2].into_iter().for_each(|other| world.ask(1, other, false)));
    let at_once = |who| world.due(who).iter().filter(|(_, when)| *when == Due::Now).count();
    assert_eq!([at_once(0), at_once(2)], [MEMBERS_MAX - 2, 0]);
    let kept = world.room(0).clone();
    world.ask(0, 3, false);
    assert!(*world.room(0) != kept && world.room(0).is_kept_by(&kept));
    assert_eq!(world.change(0, Change::Add(id(MEMBERS_MAX))), Err(Denied::Members));
}

/// Two devices, of which the first has opened their chat.
fn chat() -> World {
    let mut world = World::new(2, 2);
    world.folders[0].room = Some(Conversation::new(id(0), Charter::of_two(id(1), id(0))));
    world
}

// Shows p2p-academics 24.
#[test]
fn a_chat_of_two_needs_no_host_and_is_the_same_for_both() {
    let mut world = chat();
    assert!(
        Charter::of_two(id(0), id(1)).is_sound() && *world.room(0).charter() == Charter::of_two(id(0), id(1))
    );
    assert!(world.due(0).is_empty(), "nobody is told of a chat in which nothing was said");
    world.say(0, "hi").unwrap();
    world.settle();
    assert_eq!(world.texts(1), ["hi"]);
    assert_eq!(world.change(1, Change::Leave), Err(NotNow::OfTwo.into()));
    assert_eq!(world.change(1, Change::Add(id(2))), Err(Denied::OfTwo));
}

#[test]
fn a_stranger_fills_no_disk_until_the_owner_answers() {
    let mut world = chat();
    world.bytes = 100;
    (0..400).for_each(|_| drop(world.say(0, "a")));
    world.settle();
    assert!(world.texts(1).len() == 300 && !world.room(1).is_owners());
    world.say(1, "who are you?").unwrap();
    world.settle();
    assert!(world.texts(1).len() == 401 && world.room(1).is_owners());
}

// Shows p2p-academics 27, 28.
#[test]
fn whoever_has_left_hears_nothing_more_though_nobody_knows_it() {
    let mut world = World::settled(3, 3);
    (0..9).for_each(|_| drop(world.say(2, "bye")));
    world.change(2, Change::Leave).unwrap();
    world.say(0, "are you there?").unwrap();
    // The host does not know yet, and tells everybody.
    let told = world.told(0, 2);
    assert_eq!(told.exchange.entries.len(), 1);
    world.hear(2, 0, told);
    world.settle();
    assert_eq!((world.texts(2), world.texts(1).len()), (vec!["bye"; 9], 10), "its last words arrive");
    assert_eq!(world.room(0).roster().standing(&id(2)), Some(Standing::Left));
}

#[test]
fn whoever_leaves_a_room_in_which_they_have_said_nothing_takes_no_part_in_it() {
    let mut world = World::settled(3, 3);
    world.room_mut(1).want();
    assert!(world.room(1).is_owners() && !world.room(2).is_owners());
    world.say(2, "a").unwrap();
    (1..3).for_each(|who| drop(world.change(who, Change::Leave)));
    assert!(!world.room(1).is_owners() && world.room(2).is_owners());
}

/// Device 2 hears from device 1 that this is the host, with these votes, whose signatures others check. Returns whom it takes for it.
fn hears_of_host(world: &mut World, term: Term, voters: Option<&[usize]>) -> Term {
    let (after, mut told) = (world.room(0).hosting().term(), world.told(1, 2));
    let votes = |voters: &[usize]| voters.iter().map(|voter| (id(*voter), String::new())).collect();
    let mandate = voters.map(|voters| Mandate { after, votes: votes(voters) });
    told.exchange = Exchange { term, mandate, ..told.exchange };
    world.hear(2, 1, told);
    world.room(2).hosting().term()
}

#[test]
fn nobody_names_the_last_epoch_there_is() {
    let mut world = World::settled(3, 3);
    let first = world.room(0).hosting().term();
    assert_eq!(hears_of_host(&mut world, Term { epoch: u64::MAX, host: id(1) }, Some(&[0, 1, 2])), first);
    let room = world.room_mut(2).hosting_mut();
    let claim = Claim { room: room.charter().id(), after: first, epoch: u64::MAX };
    assert!(!room.vote(id(1), &claim, None, false));
    assert_eq!((room.term(), room.claim().epoch), (first, 2));
}

// Shows p2p-academics 30.
#[test]
fn nobody_is_the_host_by_their_own_word() {
    let mut world = World::settled(5, 5);
    let (first, term) = (world.room(0).hosting().term(), Term { epoch: 2, host: id(1) });
    // Its own vote, that of the host before, and that of somebody who is no member, do not make three.
    for voters in [None, Some([].as_slice()), Some(&[1, 0, 3, 99])] {
        assert_eq!(hears_of_host(&mut world, term, voters), first);
    }
    // Nor as the host after whom somebody wants to be the next one.
    let room = world.room_mut(2).hosting_mut();
    let claim = Claim { room: room.charter().id(), after: term, epoch: 3 };
    assert!(!room.vote(id(3), &claim, None, false) && room.term() == first);
    assert_eq!(hears_of_host(&mut world, term, Some(&[1, 3, 4])), term);
}
