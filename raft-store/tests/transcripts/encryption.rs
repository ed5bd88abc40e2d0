//! Peers get private rows only as ciphertext, on every path into the log, while hubs keep reading them in plain.

use loop_proto::{
    ids::{ForumId, PeerId},
    sites::Scope,
    uploads::UploadName,
    v1::{self, command::Body, erasure_step::Step, extension, fact, outcome::Kind},
};
use loop_raft_store::machine::{
    Bounds, EncryptedRows, Forum, HubState, Record, level, redaction,
    sites::{Entry, Value},
    snapshot,
};

use crate::story::{Answer, Story};

const FORUM: u32 = 178;
const PUBLIC: &str = "for everybody";
const WHISPER: &str = "for one user";

/// A change of the forum's settings, or of its peers.
type Setting = fn(&mut Story);

fn forum(story: &Story) -> &Forum {
    story.state.forum(ForumId::new(FORUM).unwrap()).unwrap()
}

fn run(story: &mut Story, body: Body) {
    assert!(!matches!(story.propose("step", body), Kind::Rejection(_)), "{}", story.told());
}

fn row(id: u32, text: &str) -> v1::MessageStored {
    v1::MessageStored {
        id,
        forum_id: FORUM,
        active: true,
        status: v1::MessageStatus::Final.into(),
        text: text.into(),
        html: text.into(),
        whisper_to_address: if text == WHISPER { "192.1.1.1".into() } else { String::new() },
        ..Default::default()
    }
}

fn import(story: &mut Story, rows: impl IntoIterator<Item = v1::MessageStored>) {
    let rows = rows.into_iter().map(|row| v1::Fact { kind: Some(fact::Kind::MessageStored(row)) }).collect();
    run(story, Body::StoreRows(v1::StoreRows { forum_id: FORUM, rows, newest_record: 0 }));
}

fn import_both(story: &mut Story) {
    import(story, [row(1, PUBLIC), row(2, WHISPER)]);
}

fn texts_in(bytes: &[u8]) -> Vec<&'static str> {
    let bytes = String::from_utf8_lossy(bytes);
    [PUBLIC, WHISPER].into_iter().filter(|text| bytes.contains(text)).collect()
}

fn newest(state: &HubState) -> &Record {
    state.records_after(0).last().unwrap()
}

/// Checks which texts peers and hubs can read in a record, also after a snapshot.
#[track_caller]
fn assert_readable(story: &Story, record: u64, by_peers: &[&str], by_hubs: &[&str]) {
    let restored = snapshot::decode(&snapshot::encode(&story.state)).unwrap();
    for state in [&story.state, &restored] {
        let record = state.records_after(record - 1).next().unwrap();
        assert_eq!(texts_in(&record.encoded), by_peers);
        assert_eq!(texts_in(&record.facts_for_peers().unwrap()), by_peers);
        assert_eq!(texts_in(&record.facts().unwrap().facts), by_hubs);
    }
}

fn store(story: &mut Story, entry: &Entry) {
    let scope = entry.key.scope.to_bytes();
    run(
        story,
        Body::ChangeSites(v1::ChangeSites { scope, store: vec![entry.to_wire()], ..Default::default() }),
    );
}

fn set_confinement(story: &mut Story, confined: bool, members_only: bool) {
    let record = v1::ConfinementRecord { confined, members_only, ..Default::default() };
    let scope = Scope::of_forum(forum(story).key);
    store(story, &Entry::of(scope, Value::Confinement(record)));
}

fn set_password(story: &mut Story, password: &str) {
    let password = Some(password.into());
    run(story, Body::ChangeForum(v1::ChangeForum { forum_id: FORUM, password, ..Default::default() }));
}

fn entrust(story: &mut Story, peer_id: u32, entrusted: bool) {
    run(story, Body::TrustPeer(v1::TrustPeer { peer_id, entrusted: Some(entrusted), ..Default::default() }));
}

fn entrust_holders(story: &mut Story) {
    (1..=3).for_each(|peer| entrust(story, peer, true));
}

fn confine_to_holders(story: &mut Story) {
    entrust_holders(story);
    set_confinement(story, true, false);
}

fn join_desk(story: &mut Story) {
    let site = Scope::new_site([9; 16]);
    let desk = v1::SiteRecord { version: 1, desk: true, ..Default::default() };
    let key = forum(story).key;
    store(story, &Entry::of(site, Value::Site(Box::new(desk))));
    store(story, &Entry::new(site, key.0, Value::Forum(Box::default())));
}

fn set_aside(story: &mut Story) {
    let as_of = story.state.newest();
    let begin = vec![v1::ForumAside { forum_id: FORUM, after: 2, first: 3, last: as_of }];
    run(story, Body::KeepAside(v1::KeepAside { begin, as_of, ..Default::default() }));
}

fn say_again(story: &mut Story) {
    let back = v1::RestartReplica { forum_id: FORUM, peer_id: 2, missing_from: 3, keeps_outdated: true };
    run(story, Body::RestartReplica(back));
}

fn at_level(level: u32) -> Story {
    Story::with_room(Bounds::STANDARD).at_level(level)
}

#[test]
fn volunteers_get_in_plain_only_what_any_visitor_may_read() {
    let cases: [(&str, Setting, &[&str]); 7] = [
        ("an open forum", |_| {}, &[PUBLIC]),
        ("a password", |story| set_password(story, "x"), &[]),
        ("members only", |story| set_confinement(story, false, true), &[]),
        ("a desk", join_desk, &[]),
        ("volunteers may come later", entrust_holders, &[PUBLIC]),
        ("confined, but still on volunteers", |story| set_confinement(story, true, false), &[PUBLIC]),
        ("confined", confine_to_holders, &[PUBLIC, WHISPER]),
    ];
    for (case, setting, plain) in cases {
        println!("{case}");
        let mut story = at_level(level::KNOWN);
        setting(&mut story);
        import_both(&mut story);
        assert_readable(&story, story.state.newest(), plain, &[PUBLIC, WHISPER]);
        assert!(!story.state.needs_encryption(forum(&story)));
    }
}

#[test]
fn revisions_repairs_and_late_answers_are_encrypted() {
    let mut story = at_level(level::RELEASE_0_3);
    import_both(&mut story);
    assert_readable(&story, 3, &[PUBLIC, WHISPER], &[PUBLIC, WHISPER]);
    let mut story = story.at_newest_level();

    let whisper = row(2, WHISPER);
    let fingerprint = story.state.known_messages(forum(&story).id).unwrap().fingerprint(&whisper).hash;
    let revise = v1::ReviseMessage { message: Some(whisper.clone()), fingerprint, ..Default::default() };
    let repair = v1::RepairMessages { forum_id: FORUM, restored: vec![whisper], hidden: Vec::new() };
    for (record, body) in [(4, Body::ReviseMessage(Box::new(revise))), (5, Body::RepairMessages(repair))] {
        run(&mut story, body);
        assert_readable(&story, record, &[], &[WHISPER]);
    }

    story.write(FORUM, PUBLIC, "");
    set_password(&mut story, "x");
    story.answer(Answer { task: 6, forum: FORUM, peer: 1, epoch: 1, lie: None });
    assert_readable(&story, story.state.newest(), &[], &[PUBLIC]);
}

#[test]
fn rows_that_were_set_aside_before_the_upgrade_come_back_encrypted() {
    let mut story = at_level(level::RELEASE_0_3);
    import_both(&mut story);
    set_aside(&mut story);
    let mut story = story.at_newest_level();

    for record in [4, 5] {
        say_again(&mut story);
        assert_readable(&story, record, &[PUBLIC], &[PUBLIC, WHISPER]);
    }
}

#[test]
fn a_redaction_and_a_repetition_keep_ciphertext_when_the_password_is_gone() {
    let mut story = at_level(level::KNOWN);
    set_password(&mut story, "x");
    import_both(&mut story);
    let both = story.state.newest();
    set_password(&mut story, "");
    import(&mut story, [row(2, WHISPER)]);
    set_aside(&mut story);

    let step = |step| Body::ErasureStep(v1::ErasureStep { step: Some(step) });
    run(&mut story, step(Step::Begin(v1::BeginScrub::default())));
    let as_of_ms = story.state.scrub().unwrap().as_of_ms;
    let records = redaction::plan(&story.state, story.state.newest());
    run(&mut story, step(Step::Redact(v1::RedactRecords { as_of_ms, records, ..Default::default() })));
    assert_readable(&story, both, &[], &[PUBLIC]);

    say_again(&mut story);
    assert_readable(&story, story.state.newest(), &[], &[PUBLIC, WHISPER]);
    assert_eq!(story.state.rows_ever_encrypted(forum(&story)), EncryptedRows::All);

    story.close_forum(FORUM, true);
    assert!(story.state.has_ciphertext(), "the log still needs the key");
}

#[test]
fn plain_rows_are_noticed_whenever_they_become_private_or_reachable() {
    let upgrade: Setting = |story| run(story, Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN }));
    let release: Setting = |story| set_confinement(story, false, false);
    let distrust_and_release: Setting = |story| {
        entrust(story, 1, false);
        set_confinement(story, false, false);
    };
    let cases: [(&str, u32, Setting, Setting, bool); 5] = [
        ("an upgrade", level::RELEASE_0_3, |_| {}, upgrade, false),
        ("an upgrade, and no volunteer has the forum", level::RELEASE_0_3, entrust_holders, upgrade, true),
        ("a new password", level::KNOWN, |_| {}, |story| set_password(story, "x"), false),
        ("a confinement ends", level::KNOWN, confine_to_holders, release, true),
        (
            "it ends on a peer that has lost its trust",
            level::KNOWN,
            confine_to_holders,
            distrust_and_release,
            true,
        ),
    ];
    let volunteer = PeerId::new(4).unwrap();
    for (case, level, before, change, is_withheld) in cases {
        let mut story = at_level(level);
        before(&mut story);
        import_both(&mut story);
        let stored = story.state.newest();
        assert!(!story.state.needs_encryption(forum(&story)), "{case}");

        change(&mut story);
        for (as_of, is_due) in [(stored - 1, true), (stored, false)] {
            let pass = v1::ForumEncrypted { forum_id: FORUM, as_of, all_rows: true };
            run(&mut story, extension::Command::ForumEncrypted(pass).into_body());
            assert_eq!(story.state.needs_encryption(forum(&story)), is_due, "{case}");
            assert_eq!(!story.state.may_hold(volunteer, forum(&story)), is_due && is_withheld, "{case}");
        }
    }
}

#[test]
fn an_image_in_a_locked_forum_is_not_published() {
    let name = UploadName::picture(414, 1);
    for (level, password, is_restricted) in
        [(level::KNOWN, "", false), (level::KNOWN, "x", true), (level::RELEASE_0_3, "x", false)]
    {
        let mut story = at_level(level);
        let file = Some(v1::UploadFile {
            sha256: vec![1; 32].into(),
            size: 1000,
            holders: vec![1],
            ..Default::default()
        });
        let upload = v1::StoreUpload {
            session_id: "abc".into(),
            number: 1,
            is_document: false,
            small: file.clone(),
            large: file,
        };
        run(&mut story, Body::StoreUpload(upload));
        set_password(&mut story, password);

        import(&mut story, [row(1, "https://example.org/images/im/upl414-1.jpg")]);
        assert_eq!(story.state.is_restricted_name(name), is_restricted, "{password:?} at level {level}");
    }
}

#[test]
fn each_cluster_has_its_own_key_and_its_hubs_compare_it() {
    let raised_by = |proposal: &str| {
        let mut story = at_level(level::RELEASE_0_3);
        let raise = Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN });
        story.command("raise", crate::story::request_id(proposal), raise);
        let digest = snapshot::digest(&story.state, 0);
        import_both(&mut story);
        (digest, newest(&story.state).encoded.clone())
    };
    let [one, same, other] = ["a", "a", "b"].map(raised_by);
    assert_eq!(one, same);
    assert_ne!(one.0, other.0);
    assert_ne!(one.1, other.1);
}
