//! What the report says of a group that is well, and of each thing that may ail it.

use super::*;

fn well() -> Facts {
    Facts {
        own: 1,
        voters: vec![(1, true), (2, true), (3, true)],
        leader: Some(2),
        quorum: true,
        led_ago: Some(Duration::from_millis(90)),
        current: true,
        has_room: true,
        peers_connected: 3,
        takes_forums: true,
        peers: 3,
        copies: Some(Copies { forums: 13, ..Copies::default() }),
        grace: Duration::from_secs(600),
        ..Facts::default()
    }
}

fn ailing(count: u64, forums: &[u32], peers: &[(u32, &str)]) -> Ailing {
    Ailing {
        count,
        forums: forums.iter().map(|id| ForumId::new(*id).unwrap()).collect(),
        peers: peers.iter().map(|(id, name)| NamedPeer(PeerId::new(*id).unwrap(), (*name).into())).collect(),
        behind: Vec::new(),
    }
}

fn with(copies: Copies) -> Facts {
    Facts { copies: Some(copies), ..well() }
}

fn report(facts: &Facts) -> v1::HealthReport {
    let mut found = problems(facts);
    found.sort_by_key(v1::Problem::urgency);
    let mut report = figures(facts);
    report.set_problems(&found);
    report
}

fn only(facts: &Facts) -> String {
    let mut problems = report(facts).problems;
    assert_eq!(problems.len(), 1, "{problems:?}");
    problems.remove(0)
}

#[test]
fn a_group_that_is_well_has_no_problems_also_before_its_first_forum() {
    for forums in [0, 13] {
        let report = report(&with(Copies { forums, ..Copies::default() }));
        assert!(report.ready && report.quorum && report.problems.is_empty(), "{report:?}");
        assert_eq!((report.forums, report.grace_ms), (forums, 600_000));
    }
}

#[test]
fn a_wrong_clock_is_told_and_keeps_no_hub_from_serving() {
    let facts = Facts { clocks_off: vec![(2, -7_000), (3, 3 * 86_400_000)], ..well() };
    let text = only(&facts);
    assert!(text.contains("that of h2 is 7 s behind, that of h3 is 3 days ahead"), "{text}");
    assert!(report(&facts).ready);
}

#[test]
fn writers_who_wait_for_receipts_are_reported() {
    let facts = Facts { lacks_receipts: true, ..well() };
    let text = only(&facts);
    assert!(text.contains("must wait") && text.contains("hubctl bounds set receipts="), "{text}");
    assert!(report(&facts).ready);
}

#[test]
fn a_hub_is_ready_only_if_it_would_serve_a_read_and_a_write_now() {
    let lacks = [
        Facts { quorum: false, ..well() },
        Facts { replication: Some(v1::Replication::default()), ..well() },
        Facts { current: false, ..well() },
        Facts { has_room: false, ..well() },
        Facts { peers_connected: 0, ..well() },
        Facts { copies: None, ..well() },
        with(Copies { forums: 2, dead: ailing(2, &[1, 2], &[]), ..Copies::default() }),
    ];
    for facts in lacks {
        let report = report(&facts);
        assert!(!report.ready && !report.problems.is_empty(), "{report:?}");
    }
    let one_of_two = with(Copies { forums: 2, dead: ailing(1, &[1], &[]), ..Copies::default() });
    assert!(report(&one_of_two).ready, "the other one is served");
    assert_eq!(report(&one_of_two).forums_without_live_copy, 1);
}

#[test]
fn a_hub_whose_peers_are_all_paused_is_ready_only_if_it_has_forums() {
    let facts = Facts { takes_forums: false, ..well() };
    assert!(report(&facts).ready, "those that there are are served");
    let before_the_first = Facts { copies: Some(Copies::default()), ..facts };
    assert!(!report(&before_the_first).ready, "nothing can be written");
}

#[test]
fn a_hub_without_disk_space_says_how_much_it_takes_and_names_the_others_that_lack_it() {
    let own = Disk { free: Some(300 << 20), is_short: true };
    let disks = Disks { own, kept_free: 512 << 20, shortage: Some(Shortage::Own), ..Disks::default() };
    let facts = Facts { disks, ..well() };
    let text = only(&facts);
    assert!(
        text.contains("h1 takes no new") && text.contains("300 MiB") && text.contains("576 MiB"),
        "{text}"
    );
    assert!(!report(&facts).ready);
    let others =
        |shortage| Facts { disks: Disks { short: vec![2, 3], shortage, ..Disks::default() }, ..well() };
    let most = others(Some(Shortage::Most));
    assert!(only(&most).contains("no new messages are taken") && !report(&most).ready, "{}", only(&most));
    let some = others(None);
    assert!(only(&some).contains("on h2, h3") && report(&some).ready, "{}", only(&some));
}

#[test]
fn a_lost_majority_says_since_when_and_how_many_hubs_it_takes() {
    let facts = Facts {
        quorum: false,
        led_ago: Some(Duration::from_secs(25)),
        voters: vec![(1, true), (2, false), (3, false)],
        ..well()
    };
    let text = only(&facts);
    assert!(text.contains("for 25 s") && text.contains("until 2 of 3 hubs run"), "{text}");
    assert!(text.contains("does not reach h2, h3") && text.contains("--without-majority"), "{text}");
    let none_seen = Copies { forums: 2, dead: ailing(2, &[1, 2], &[]), ..Copies::default() };
    assert_eq!(only(&Facts { copies: Some(none_seen), ..facts }), text, "others may see copies");
    let electing = only(&Facts { quorum: false, led_ago: None, ..well() });
    assert!(electing.contains("since it was started") && electing.contains("election"), "{electing}");
    let alone = only(&Facts { quorum: false, voters: vec![], ..well() });
    assert!(alone.contains("--bootstrap or --join"), "{alone}");
    let leader_lost = Facts { quorum: false, voters: vec![(1, true), (2, false), (3, true)], ..well() };
    let text = only(&leader_lost);
    assert!(text.contains("h2 led last") && text.contains("does not reach h2"), "{text}");
}

#[test]
fn a_hub_that_is_away_is_told_with_what_the_group_can_still_bear() {
    let three = only(&Facts { voters: vec![(1, true), (2, true), (3, false)], ..well() });
    assert!(three.contains("h1 does not reach h3") && three.contains("if one more goes"), "{three}");
    assert!(three.contains("hub remove h3"), "{three}");
    let five = vec![(1, true), (2, true), (3, true), (4, false), (5, true)];
    let five = only(&Facts { voters: five, ..well() });
    assert!(five.contains("4 of 5 hubs, and 1 more may go"), "{five}");
}

#[test]
fn a_leader_that_answers_but_cannot_commit_is_not_said_to_go_on() {
    let voters = vec![(1, true), (2, true), (3, false)];
    let facts = Facts { voters, replication: Some(v1::Replication::default()), ..well() };
    assert!(only(&facts).starts_with("the group cannot commit"), "{}", only(&facts));
    assert_eq!((report(&facts).may_fail, report(&well()).may_fail), (Some(0), Some(1)));
}

#[test]
fn a_connected_primary_that_does_not_answer_is_named() {
    let text = only(&Facts { stalled: ailing(1, &[7], &[(3, "attic")]), ..well() });
    assert!(text.contains("(f7) have waited") && text.contains("p3 \"attic\" is connected"), "{text}");
}

#[test]
fn a_hub_with_another_secret_is_not_to_be_replaced() {
    let voters = vec![(1, true), (2, true), (3, false)];
    let problems = report(&Facts { voters, strangers: vec![3], ..well() }).problems;
    assert!(problems[0].contains("answers for h3 has another --group-secret than h1"), "{problems:?}");
    assert!(problems[1].contains("does not reach h3") && !problems[1].contains("remove"), "{problems:?}");
}

#[test]
fn forums_without_a_live_copy_name_the_peers_that_would_help() {
    let mut dead = ailing(2, &[178, 180], &[(3, "attic"), (6, "garden shed")]);
    let of = |dead: &Ailing| only(&with(Copies { forums: 13, dead: dead.clone(), ..Copies::default() }));
    let text = of(&dead);
    assert!(text.starts_with("2 of 13 forums (f178, f180) have no live copy"), "{text}");
    assert!(text.contains("until p3 \"attic\" or p6 \"garden shed\" is back;"), "{text}");
    dead.behind = vec![NamedPeer(PeerId::new(2).unwrap(), "loft".into())];
    assert!(of(&dead).contains("is back, or p2 \"loft\" has caught up"), "{}", of(&dead));
    dead.peers.clear();
    assert!(of(&dead).contains("until p2 \"loft\" has caught up"), "{}", of(&dead));
    (dead.count, dead.forums) = (900, vec![ForumId::new(1).unwrap()]);
    assert!(of(&dead).contains("900 of 13 forums (f1, …)"), "{}", of(&dead));
}

#[test]
fn the_most_urgent_comes_first() {
    let facts = Facts {
        quorum: false,
        peers_connected: 0,
        copies: Some(Copies {
            gaps: Ailing::default(),
            backlogged: Default::default(),
            forums: 13,
            with_one: 1,
            dead: ailing(2, &[1, 2], &[]),
            last: ailing(1, &[3], &[(1, "attic")]),
            overdue: ailing(3, &[1, 2, 3], &[]),
        }),
        ..well()
    };
    let problems = report(&facts).problems;
    let order =
        ["no leader", "none of the 3 peers", "no live copy", "one live copy left", "for more than 10 min"];
    assert_eq!(problems.len(), order.len(), "{problems:?}");
    for (problem, words) in problems.iter().zip(order) {
        assert!(problem.contains(words), "{words:?} in {problem:?}");
    }
}

#[test]
fn it_is_told_which_problems_harm_nobody_now_and_these_come_last() {
    let lacking = |peers| {
        let (last, overdue) = (ailing(13, &[1], &[(1, "attic")]), ailing(13, &[1], &[]));
        let copies = Copies { forums: 13, with_one: 13, last, overdue, ..Copies::default() };
        Facts { peers, peers_connected: 1, ..with(copies) }
    };
    let urgent = |facts: &Facts| {
        let report = report(facts);
        report.problems.len() as u64 - report.not_urgent
    };
    assert_eq!(urgent(&lacking(1)), 0, "there was never another peer");
    assert_eq!(urgent(&lacking(3)), 1, "the others' copies are lost, perhaps for good");
    let hub_away = Facts { voters: vec![(1, true), (2, true), (3, false)], ..lacking(1) };
    assert_eq!(urgent(&hub_away), 1);
    assert!(report(&hub_away).problems[0].contains("does not reach h3"));
    let slight = Facts { clocks_off: vec![(2, -7_000)], lacks_receipts: true, ..well() };
    assert_eq!((urgent(&slight), report(&slight).not_urgent), (0, 2));
}

#[test]
fn every_problem_says_what_to_do_next() {
    let ill = Ailing { count: 1, forums: vec![ForumId::new(9).unwrap()], ..Ailing::default() };
    let copies = |of: fn(&mut Copies) -> &mut Ailing| {
        let mut copies = Copies { forums: 13, ..Copies::default() };
        *of(&mut copies) = ill.clone();
        with(copies)
    };
    for facts in [
        copies(|copies| &mut copies.dead),
        copies(|copies| &mut copies.last),
        copies(|copies| &mut copies.overdue),
        Facts { peers_connected: 0, ..well() },
        Facts { peers_connected: 0, peers: 1, ..well() },
        Facts { peers_connected: 0, peers: 0, ..well() },
    ] {
        let text = only(&facts);
        assert!(text.contains("`hubctl") || text.contains("`loop-peer"), "{text}");
    }
    for facts in [Facts { current: false, ..well() }, Facts { copies: None, ..well() }] {
        assert!(only(&facts).contains("ask a"), "{facts:?}");
    }
}

#[test]
fn a_name_that_a_volunteer_chose_cannot_spoil_the_line() {
    let peer = NamedPeer(PeerId::new(3).unwrap(), "a \"\u{1b}[31m\n".into());
    assert_eq!(peer.to_string(), r#"p3 "a \"\u{1b}[31m\n""#);
}
