//! Pictures that people upload: whose they are, how long they stay, what is refused.

use expect_test::expect;
use loop_proto::{
    ids::PeerId,
    uploads::{ENCRYPTION_BYTES, UPLOAD_BYTES_MAX, UploadName, Variant},
    v1::{self, Endpoint, RejectionCode, command::Body, outcome::Kind},
};
use loop_raft_store::machine::{Bounds, level, uploads::UploadLimit};

use crate::{
    executor,
    story::{Answer, Story, request_id},
};

fn picture(number: u64) -> v1::StoreUpload {
    let file = |hash| v1::UploadFile {
        sha256: vec![hash; 32].into(),
        size: 1000,
        holders: vec![1, 3],
        ..Default::default()
    };
    v1::StoreUpload {
        session_id: "abc".into(),
        number,
        is_document: false,
        small: Some(file(1)),
        large: Some(file(2)),
    }
}

fn upload(story: &mut Story, number: u64) -> Kind {
    let title = format!("upload picture {number}");
    story.command(&title, request_id(&title), Body::StoreUpload(picture(number)))
}

/// A message in this forum names these pictures of the first user.
fn name(story: &mut Story, forum: u32, numbers: &[u64]) -> Kind {
    let title = format!("name {numbers:?} in f{forum}");
    let uploads = numbers
        .iter()
        .map(|number| v1::UploadName { user_id: 414, number: *number, is_document: false })
        .collect();
    let body = Body::KeepUpload(v1::KeepUpload { forum_id: forum, uploads });
    story.command(&title, request_id(&title), body)
}

fn is_there(story: &Story, number: u64) -> bool {
    story.state.uploads().get(UploadName::picture(414, number), Variant::Small).is_some()
}

fn refused(kind: &Kind) -> Option<RejectionCode> {
    match kind {
        Kind::Rejection(no) => Some(no.code()),
        _ => None,
    }
}

#[test]
fn a_picture_goes_after_an_hour_unless_a_message_names_it_and_then_with_the_last_of_its_forums() {
    let mut story = Story::with_a_forum(Bounds::STANDARD).at_newest_level();
    upload(&mut story, 1);
    upload(&mut story, 1);
    upload(&mut story, 2);
    name(&mut story, 178, &[2, 9]);
    name(&mut story, 999, &[1]);
    story.minutes_pass(59);
    assert!(is_there(&story, 1) && is_there(&story, 2));
    story.minutes_pass(1);
    assert!(!is_there(&story, 1) && is_there(&story, 2));
    expect![[r#"
        > upload picture 1
          u414's picture
          - t3 directory facts by the hubs 33B
        > upload picture 1
          u414's picture
        > upload picture 2
          u414's picture
        > name [2, 9] in f178
          done
        > name [1] in f999
          refused: UNKNOWN_FORUM held 999 current 0
        … 59 minutes pass
        … 1 minutes pass
    "#]]
    .assert_eq(&story.told());

    story.open("ajps_other", &[1]);
    name(&mut story, 179, &[2]);
    story.close_forum(178, true);
    story.minutes_pass(61);
    assert!(is_there(&story, 2), "somebody shows it elsewhere");
    assert_eq!(story.state.uploads().held_by(PeerId::new(3).unwrap()).count(), 2);
    story.close_forum(179, true);
    assert!(!is_there(&story, 2) && story.state.uploads().is_empty());
}

#[test]
fn of_too_many_pictures_that_a_user_names_nowhere_the_oldest_makes_room() {
    let mut story = Story::with_a_forum(Bounds::STANDARD).at_level(level::PREVIEW_1);
    for number in 1..=20 {
        upload(&mut story, number);
        story.later(1);
    }
    name(&mut story, 178, &[1]);
    upload(&mut story, 21);
    assert_eq!(story.state.counts().uploads, 21);
    upload(&mut story, 22);
    assert_eq!(story.state.counts().uploads, 21);
    assert!(is_there(&story, 1) && !is_there(&story, 2) && is_there(&story, 22));
}

/// Says something whose author has a session, and has it executed. The message's id.
fn say(story: &mut Story, params: &str, pictures: &[u64]) -> u32 {
    go_on(story, 0, params, pictures).unwrap()
}

/// The same with a message that is there already; 0: a new one.
fn go_on(story: &mut Story, message: u32, params: &str, pictures: &[u64]) -> Option<u32> {
    let uploads = pictures
        .iter()
        .map(|number| v1::UploadName { user_id: 414, number: *number, is_document: false })
        .collect();
    let append = v1::AppendTask {
        forum_id: 178,
        request: executor::request(Endpoint::Shout, params, "abc"),
        session_id: "abc".into(),
        creates_message: message == 0,
        named_message: message,
        uploads,
    };
    let told = story.command(params, request_id(&format!("{message} {params}")), Body::AppendTask(append));
    let Kind::TaskAppended(appended) = told else { panic!("{told:?}") };
    story.answer(Answer { task: appended.task_id, forum: 178, peer: 1, epoch: 1, lie: None });
    appended.message_id
}

fn delete(story: &mut Story, message: u32) {
    let params = format!("mid={message}");
    let append = v1::AppendTask {
        forum_id: 178,
        request: executor::request(Endpoint::HideMessage, &params, "abc"),
        session_id: "abc".into(),
        ..Default::default()
    };
    let told = story.command(&params, request_id(&params), Body::AppendTask(append));
    let Kind::TaskAppended(appended) = told else { panic!("{told:?}") };
    story.answer(Answer { task: appended.task_id, forum: 178, peer: 1, epoch: 1, lie: None });
}

#[test]
fn a_picture_goes_with_the_last_message_that_names_it_when_its_author_deletes_that() {
    let mut story = Story::with_a_forum(Bounds::STANDARD).at_newest_level();
    (1..=4).for_each(|number| drop(upload(&mut story, number)));
    let first = say(&mut story, "message=both", &[1, 2]);
    let second = say(&mut story, "message=one+again", &[2, 9]);
    delete(&mut story, first);
    assert!(!is_there(&story, 1) && is_there(&story, 2), "another message shows it");
    // What is typed and turns out to be said already is hidden, and keeps no picture either.
    let typed = say(&mut story, "message=o&typing=on", &[]);
    go_on(&mut story, typed, &format!("message=one+again&shout_id={typed}"), &[2]);
    delete(&mut story, second);
    assert!(!is_there(&story, 2) && is_there(&story, 3));

    // Whoever begins a message and comes back to it late finds its picture, within the hour in which pictures are named.
    say(&mut story, "message=t&typing=on", &[3]);
    story.minutes_pass(30);
    assert_eq!((story.state.counts().open_messages, is_there(&story, 3)), (0, true));
    say(&mut story, "message=there+it+is", &[3]);
    story.minutes_pass(60);
    assert!(is_there(&story, 3) && !is_there(&story, 4));
}

#[test]
fn a_message_that_is_not_written_keeps_no_picture() {
    let mut story = Story::with_a_forum(Bounds::STANDARD).at_newest_level();
    upload(&mut story, 1);
    say(&mut story, "message=from+a+stray+link&cs=0", &[1]);
    assert!(!is_there(&story, 1));
}

#[test]
fn whoever_shares_more_than_their_part_loses_their_own_oldest_pictures_and_nobody_elses() {
    let mut story = Story::with_a_forum(Bounds::STANDARD).at_level(level::PREVIEW_1);
    let mut share = |session: &str, number: u64| {
        let mut large = picture(number);
        large.session_id = session.into();
        large.small.as_mut().unwrap().size = 1 << 20;
        large.large.as_mut().unwrap().size = 1 << 20;
        let title = format!("{session} {number}");
        story.later(1);
        story.command(&title, request_id(&title), Body::StoreUpload(large));
        name(&mut story, 178, &[number]);
        story.state.counts().uploads
    };
    assert_eq!(share("abc", 1), 1);
    assert_eq!(share("xyz", 1), 2);
    for number in 2..=8 {
        share("abc", number);
    }
    assert_eq!((share("abc", 9), share("abc", 10)), (9, 9), "eight of two MiB, and another's");
    assert!(!is_there(&story, 1) && !is_there(&story, 2) && is_there(&story, 3));
    let others = UploadName::picture(415, 1);
    assert!(story.state.uploads().get(others, Variant::Small).is_some());
}

#[test]
fn another_peer_is_counted_on_for_a_picture_that_too_few_have() {
    let mut story = Story::with_a_forum(Bounds::STANDARD).at_level(level::RELEASE_0_3);
    upload(&mut story, 1);
    let mut hold = |hash: u8, peer_id, instead_of| {
        let path = UploadName::picture(414, 1).path(Variant::Small);
        let command =
            v1::HoldContent { path, sha256: vec![hash; 32].into(), peer_id, instead_of, encrypted: None };
        let told = story.command("hold", request_id("hold"), Body::HoldContent(command));
        let held = |peer| story.state.uploads().held_by(PeerId::new(peer).unwrap()).count();
        (refused(&told), [1, 2, 3].map(held))
    };
    assert_eq!(hold(9, 2, 1), (None, [2, 0, 2]), "it is another file by now");
    assert_eq!(hold(1, 2, 1), (None, [1, 1, 2]));
    assert_eq!(hold(1, 2, 3), (None, [1, 1, 2]), "said again");
    assert_eq!(hold(1, 1, 0), (None, [2, 1, 2]));
    assert_eq!(hold(1, 9, 0), (Some(RejectionCode::UnknownPeer), [2, 1, 2]));
    assert_eq!(hold(1, 2, 2), (None, [2, 1, 2]), "nobody is evicted in its own favour");
    assert_eq!(hold(1, 2, 1), (None, [1, 1, 2]), "one of three is evicted");
}

#[test]
fn only_its_own_ciphertext_replaces_the_file_of_a_picture() {
    let name = UploadName::picture(414, 1);
    for (level, plain_hash, is_replaced) in
        [(level::RELEASE_2_0, 1, true), (level::RELEASE_2_0, 2, false), (level::RELEASE_1_0, 1, false)]
    {
        let mut story = Story::with_a_forum(Bounds::STANDARD).at_level(level);
        upload(&mut story, 1);
        let encrypted = Some(v1::UploadFile {
            sha256: vec![7; 32].into(),
            size: 1000 + ENCRYPTION_BYTES,
            holders: vec![1],
            plain_sha256: vec![plain_hash; 32].into(),
        });
        let path = name.path(Variant::Small);
        let command =
            v1::HoldContent { path, sha256: vec![1; 32].into(), peer_id: 1, instead_of: 0, encrypted };
        story.propose("encrypt", Body::HoldContent(command));

        let file = story.state.uploads().get(name, Variant::Small).unwrap();
        assert_eq!(
            (file.hash.0[0] == 7, file.holders.len() == 1),
            (is_replaced, is_replaced),
            "at level {level}"
        );
        assert_eq!((file.served_hash().0, file.served_size()), ([1; 32], 1000));
        assert_eq!(story.state.uploads().usage_of(414), (1, 2000));
        assert_eq!(story.state.has_ciphertext(), is_replaced);
    }
}

#[test]
fn a_peer_that_has_lost_a_picture_leaves_its_holders_unless_it_is_the_last() {
    let mut story = Story::with_a_forum(Bounds::STANDARD).at_newest_level();
    upload(&mut story, 1);
    for peer_id in [1, 1, 2, 3] {
        let path = UploadName::picture(414, 1).path(Variant::Small);
        let command = v1::HoldContent {
            path,
            sha256: vec![1; 32].into(),
            peer_id,
            instead_of: peer_id,
            encrypted: None,
        };
        story.propose("lose", Body::HoldContent(command));
        let held = |peer| story.state.uploads().count_held_by(PeerId::new(peer).unwrap());
        assert_eq!([1, 2, 3].map(held), [1, 0, 2], "after p{peer_id}");
    }
}

#[test]
fn what_can_be_no_picture_is_refused_and_all_are_until_every_hub_knows_them() {
    let mut story = Story::with_a_forum(Bounds::STANDARD);
    assert_eq!(refused(&upload(&mut story, 1)), Some(RejectionCode::Level));
    assert_eq!(refused(&name(&mut story, 178, &[1])), Some(RejectionCode::Level));
    let mut story = story.at_newest_level();
    let bad: [fn(&mut v1::StoreUpload); 7] = [
        |wrong| wrong.session_id = String::new(),
        |wrong| wrong.small = None,
        |wrong| wrong.small.as_mut().unwrap().sha256 = vec![1; 31].into(),
        |wrong| wrong.large.as_mut().unwrap().size = UPLOAD_BYTES_MAX,
        |wrong| wrong.large.as_mut().unwrap().size = u64::MAX,
        |wrong| wrong.large.as_mut().unwrap().holders = vec![],
        |wrong| wrong.large.as_mut().unwrap().holders = vec![1, 1],
    ];
    for (number, change) in bad.into_iter().enumerate() {
        let mut wrong = picture(1);
        change(&mut wrong);
        let told = story.command("upload", request_id("upload"), Body::StoreUpload(wrong));
        assert_eq!(refused(&told), Some(RejectionCode::Malformed), "picture {number}");
    }
    let mut unknown = picture(1);
    unknown.small.as_mut().unwrap().holders = vec![1, 9];
    let told = story.command("upload", request_id("upload"), Body::StoreUpload(unknown));
    assert_eq!(refused(&told), Some(RejectionCode::UnknownPeer));
    assert_eq!(refused(&name(&mut story, 178, &[1; 17])), Some(RejectionCode::Malformed));
    assert!(story.state.uploads().is_empty() && story.state.session("abc").is_none());
}

#[test]
fn each_limit_refuses_a_new_image_and_evicts_none() {
    let limits = [
        (Bounds { images_max: 3, ..Bounds::STANDARD }, UploadLimit::All),
        (Bounds { user_images_max: 3, ..Bounds::STANDARD }, UploadLimit::OfUser),
        (Bounds { visitor_image_bytes_max: 7_999, ..Bounds::STANDARD }, UploadLimit::BytesOfVisitor),
    ];
    for (bounds, limit) in limits {
        let mut story = Story::with_a_forum(bounds).at_newest_level();
        (1..=3).for_each(|number| assert_eq!(refused(&upload(&mut story, number)), None));
        let message = say(&mut story, "message=look", &[1]);
        let Kind::Rejection(no) = upload(&mut story, 4) else { panic!("{limit:?} does not refuse") };
        assert_eq!((no.code(), UploadLimit::of_number(no.held)), (RejectionCode::Full, Some(limit)));
        assert!((1..=3).all(|number| is_there(&story, number)));
        delete(&mut story, message);
        assert_eq!(refused(&upload(&mut story, 4)), None, "a deleted message makes room");
    }
}

#[test]
fn image_outlives_any_number_of_forums_that_name_it() {
    let mut story = Story::with_a_forum(Bounds::STANDARD).at_newest_level();
    upload(&mut story, 1);
    let mut forums = vec![];
    for number in 0..9 {
        story.open(&format!("ajps_{number}"), &[1]);
        forums.push(179 + number);
        name(&mut story, 179 + number, &[1]);
    }
    say(&mut story, "message=look", &[1]);
    for forum in forums {
        story.close_forum(forum, true);
    }
    story.minutes_pass(61);
    assert!(is_there(&story, 1));
}

#[test]
fn restored_image_goes_with_its_message() {
    let mut story = Story::with_a_forum(Bounds::STANDARD).at_newest_level();
    let message_id = say(&mut story, "message=look", &[]);
    let restore = |story: &mut Story, forum_id| {
        let v1::StoreUpload { small, large, .. } = picture(1);
        let name = Some(v1::UploadName { user_id: 414, number: 1, is_document: false });
        let messages = vec![v1::NamingMessage { message_id, forum_id }];
        let uploads = vec![v1::Upload { name, small, large, messages, ..Default::default() }];
        refused(&story.propose("restore", Body::RestoreUploads(v1::RestoreUploads { uploads })))
    };
    assert_eq!(restore(&mut story, 999), Some(RejectionCode::UnknownForum));
    assert_eq!((restore(&mut story, 178), restore(&mut story, 178)), (None, None));
    story.minutes_pass(61);
    assert!(is_there(&story, 1));
    delete(&mut story, message_id);
    assert!(story.state.uploads().is_empty());
}

#[test]
fn an_image_that_is_restored_before_its_messages_is_not_taken_for_an_orphan() {
    for is_abandoned in [false, true] {
        let mut story = Story::with_a_forum(Bounds::STANDARD).at_newest_level();
        let v1::StoreUpload { small, large, .. } = picture(1);
        let name = Some(v1::UploadName { user_id: 414, number: 1, is_document: false });
        let uploads = vec![v1::Upload { name, small, large, forums: vec![178], ..Default::default() }];
        story.propose("restore", Body::RestoreUploads(v1::RestoreUploads { uploads }));
        let images = vec![v1::ImageCount { name, messages: Vec::new() }];
        let none_found = Body::ErasureStep(v1::ErasureStep {
            step: Some(v1::erasure_step::Step::CountImages(v1::CountImages { images })),
        });
        story.propose("count", none_found.clone());
        assert!(is_there(&story, 1) && story.state.uncountable_images() == 1);
        if is_abandoned {
            story.minutes_pass(24 * 60);
        } else {
            story.propose(
                "end",
                Body::BackupStep(Box::new(v1::BackupStep {
                    step: Some(v1::backup_step::Step::End(v1::EndRestore::default())),
                })),
            );
        }
        story.propose("count again", none_found);
        assert!(!is_there(&story, 1));
    }
}
