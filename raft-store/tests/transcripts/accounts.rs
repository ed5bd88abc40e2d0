//! Accounts, and whose forums are: who may log in, what a password opens, what volunteers are shown of it.

use loop_atomjump::{Call, ForumWindow, Given, Role, Rows, Session, Whole, email, execute, new_rows};
use loop_proto::{
    ids::{EmailKey, ForumId, ForumKey, HubTime, MessageId},
    sites::Scope,
    v1::{self, RejectionCode, command::Body, fact::Kind as FactKind, outcome::Kind},
};
use loop_raft_store::machine::{
    Bounds, Hosting, HubState,
    heirs::GUESTS_MAX,
    level,
    sessions::PORTIONS,
    sites::{Entry, Value},
    snapshot,
};
use prost::Message;

use crate::story::apply_nth;

const ANN: &str = "ann@example.org";

struct Hubs {
    state: HubState,
    commands: u64,
    /// Rows that the hubs have made themselves, in order.
    rows: Vec<FactKind>,
}

impl Hubs {
    /// At the newest level, with one peer.
    fn new() -> Self {
        Self::at(level::KNOWN)
    }

    fn at(level: u32) -> Self {
        let mut hubs = Self { state: HubState::new(Bounds::STANDARD), commands: 0, rows: Vec::new() };
        hubs.run(Body::RaiseLevel(v1::RaiseLevel { level }));
        let secret_hash = vec![1; 32].into();
        hubs.run(Body::RegisterPeer(v1::RegisterPeer { secret_hash, ..Default::default() }));
        hubs
    }

    fn run(&mut self, body: Body) -> Kind {
        self.commands += 1;
        let applied = apply_nth(&mut self.state, self.commands, self.commands, body);
        let records = applied.events.iter().filter_map(|event| match event {
            loop_raft_store::machine::Event::RecordAppended(record) => record.facts().cloned(),
            _ => None,
        });
        let facts = records.flat_map(|facts| v1::Facts::decode(facts.facts).unwrap().facts);
        self.rows.extend(facts.filter_map(|fact| fact.kind));
        applied.outcome.kind.unwrap()
    }

    fn log_in(
        &mut self,
        session: &str,
        email: &str,
        password: &str,
        opens: bool,
    ) -> Result<u32, RejectionCode> {
        self.log_in_as((session, ""), email, password, opens)
    }

    /// The session goes on under the second id.
    fn log_in_as(
        &mut self,
        (session, next): (&str, &str),
        email: &str,
        password: &str,
        opens: bool,
    ) -> Result<u32, RejectionCode> {
        let (session_id, next_session_id) = (session.to_owned(), next.to_owned());
        let (email, password) = (email.to_owned(), password.to_owned());
        let log_in = v1::LogIn { session_id, email, password, opens, next_session_id, ..Default::default() };
        match self.run(Body::LogIn(log_in)) {
            Kind::SessionUser(user) => Ok(user.user_id),
            Kind::Rejection(no) => Err(no.code()),
            other => panic!("{other:?}"),
        }
    }

    /// `compared`: what the old password was compared with; empty: an operator says so.
    fn reset(&mut self, compared: &str, password: &str) -> Result<(), RejectionCode> {
        let (email, password, compared) = (ANN.to_owned(), password.to_owned(), compared.to_owned());
        self.told(Body::SetPassword(v1::SetPassword { email, password, compared }))
    }

    fn told(&mut self, body: Body) -> Result<(), RejectionCode> {
        match self.run(body) {
            Kind::Done(_) | Kind::SessionUser(_) => Ok(()),
            Kind::Rejection(no) => Err(no.code()),
            other => panic!("{other:?}"),
        }
    }

    fn open_forum(&mut self, name: &[u8]) -> u32 {
        let key = ForumKey::of_name(name).0.to_vec().into();
        let (title, is_claimable) = (new_rows::title(name), self.state.level() >= level::RELEASE_2_0);
        let open = v1::OpenForum { key, replicas: vec![1], title, is_claimable, ..Default::default() };
        match self.run(Body::OpenForum(open)) {
            Kind::ForumOpened(opened) => opened.forum_id,
            other => panic!("{other:?}"),
        }
    }

    /// What a peer is shown of the session that writes.
    fn write(&mut self, session: &str, forum_id: u32) -> v1::SessionRecord {
        let session_id = session.to_owned();
        let append = v1::AppendTask { forum_id, session_id, creates_message: true, ..Default::default() };
        let Kind::TaskAppended(appended) = self.run(Body::AppendTask(append)) else { panic!("not appended") };
        let task = self.state.open_tasks().find(|record| record.id.get() == appended.task_id).unwrap();
        task.task().unwrap().session.as_deref().unwrap().clone()
    }

    fn claim(&mut self, claimant: u32, forum_id: u32) -> Result<(), RejectionCode> {
        self.told(Body::ChangeForum(v1::ChangeForum { forum_id, claimant, ..Default::default() }))
    }

    fn set_password(&mut self, forum_id: u32, password: &str) {
        let password = Some(password.to_owned());
        self.told(Body::ChangeForum(v1::ChangeForum { forum_id, password, ..Default::default() })).unwrap();
    }

    fn grant(&mut self, session: &str, forum_id: u32, password: &str) -> Result<(), RejectionCode> {
        self.grant_as((session, ""), forum_id, password)
    }

    fn grant_as(
        &mut self,
        (session, next): (&str, &str),
        forum_id: u32,
        password: &str,
    ) -> Result<(), RejectionCode> {
        let (session_id, next_session_id) = (session.to_owned(), next.to_owned());
        let password = password.to_owned();
        self.told(Body::GrantForum(v1::GrantForum { session_id, forum_id, password, next_session_id }))
    }

    /// Whose a forum is.
    fn owner(&self, forum: u32) -> Option<u32> {
        self.state.forum(ForumId::new(forum).unwrap()).unwrap().access.owner
    }

    /// Who a session is to a forum.
    fn role(&self, session: &str, forum: u32) -> Role {
        self.state.visitor(session, ForumId::new(forum)).role
    }

    fn is_shut_out(&self, session: &str, forum: u32) -> bool {
        let session = self.state.session(session);
        self.state.is_shut_out(session.as_deref(), ForumId::new(forum).unwrap())
    }
}

#[test]
fn an_account_inherits_a_limited_number_of_guests_and_no_other_account() {
    let mut hubs = Hubs::new();
    let forum = hubs.open_forum(b"lobby");
    let ann = hubs.log_in("ann", ANN, "hash", true).unwrap();
    let log_in = |hubs: &mut Hubs, session: &str| {
        let log_in = v1::LogIn {
            session_id: session.to_owned(),
            email: ANN.to_owned(),
            password: "hash".to_owned(),
            inherits: true,
            ..Default::default()
        };
        hubs.told(Body::LogIn(log_in)).unwrap();
    };
    hubs.log_in("ben", "ben@example.org", "hash", true).unwrap();
    log_in(&mut hubs, "ben");

    let mut guests = Vec::new();
    for number in 0..=GUESTS_MAX {
        let session = format!("guest{number}");
        guests.push(hubs.write(&session, forum).user_id);
        log_in(&mut hubs, &session);
    }
    let read = snapshot::decode(&snapshot::encode(&hubs.state)).unwrap();
    for state in [&hubs.state, &read] {
        assert_eq!(state.guests_in(None, ann).ids(), &guests[..GUESTS_MAX]);
    }
}

#[test]
fn whoever_makes_an_account_stays_who_they_were_and_is_the_same_from_another_browser() {
    let mut hubs = Hubs::new();
    let forum = hubs.open_forum(b"ajps_test");
    let anonymous = hubs.write("aaa", forum).user_id;
    assert_eq!(hubs.log_in("aaa", ANN, "hash-1", true), Ok(anonymous));
    // The hub that proposed it did not hear the answer, and asks again.
    assert_eq!(hubs.log_in("aaa", ANN, "hash-1", true), Ok(anonymous));
    assert_eq!(hubs.log_in("bbb", ANN, "hash-1", false), Ok(anonymous));
    assert_eq!(hubs.write("bbb", forum).user_id, anonymous);
    // A second account of the same person is another user; so is whoever writes after logging out.
    let second = hubs.log_in("bbb", "ann@work.example", "hash-2", true).unwrap();
    assert_ne!(second, anonymous);
    hubs.told(Body::LogOut(v1::LogOut { session_id: "aaa".into() })).unwrap();
    let after = hubs.write("aaa", forum).user_id;
    assert!(after != anonymous && after != second);
}

#[test]
fn an_account_is_nobody_elses_to_open_or_to_enter_with_an_old_password() {
    let mut hubs = Hubs::new();
    hubs.log_in("aaa", ANN, "hash-1", true).unwrap();
    assert_eq!(hubs.log_in("eve", ANN, "hash-e", true), Err(RejectionCode::Password));
    assert_eq!(hubs.log_in("eve", "nobody@example.org", "x", false), Err(RejectionCode::Password));
    hubs.reset("", "hash-2").unwrap();
    assert_eq!(hubs.log_in("eve", ANN, "hash-1", false), Err(RejectionCode::Password));
    assert!(hubs.log_in("bbb", ANN, "hash-2", false).is_ok());
    assert_eq!(hubs.log_in("aaa", " Ann@example.org", "x", true), Err(RejectionCode::Malformed));
    assert_eq!(email(" Ann@example.org").as_deref(), Some(ANN));
}

#[test]
fn a_new_password_ends_the_sessions_that_were_logged_in_with_the_old_one() {
    let mut hubs = Hubs::new();
    let (own, next) = (hubs.open_forum(b"own"), hubs.open_forum(b"next"));
    let ann = hubs.log_in("aaa", ANN, "hash-1", true).unwrap();
    hubs.claim(ann, own).unwrap();
    hubs.log_in("thief", ANN, "hash-1", false).unwrap();
    hubs.set_password(own, "secret-1");
    hubs.grant("thief", own, "secret-1").unwrap();
    assert!(!hubs.is_shut_out("thief", own));

    hubs.reset("hash-1", "hash-2").unwrap();
    hubs.log_in("aaa", ANN, "hash-2", false).unwrap();
    assert!(hubs.state.session("thief").is_none() && hubs.is_shut_out("thief", own));
    assert_eq!(hubs.state.session("aaa").unwrap().user_id, ann);
    assert!(!hubs.is_shut_out("aaa", own), "it is still hers");
    assert_ne!(hubs.write("thief", next).user_id, ann, "what the thief writes next is somebody else's");
    assert_eq!(hubs.owner(own), Some(ann));
    assert!(snapshot::decode(&snapshot::encode(&hubs.state)).unwrap() == hubs.state);
}

#[test]
fn whoever_was_let_in_with_the_old_password_cannot_undo_a_reset() {
    let mut hubs = Hubs::new();
    hubs.log_in("aaa", ANN, "hash-1", true).unwrap();
    hubs.log_in("thief", ANN, "hash-1", false).unwrap();
    hubs.reset("", "hash-2").unwrap();
    assert_eq!(hubs.reset("hash-1", "hash-t"), Err(RejectionCode::Password));
    assert!(hubs.log_in("aaa", ANN, "hash-2", false).is_ok());
    hubs.reset("hash-2", "hash-3").unwrap();
    // The hub that proposed it did not hear the answer, and asks again: nobody is logged out by that.
    let session = hubs.log_in("aaa", ANN, "hash-3", false);
    hubs.reset("hash-2", "hash-3").unwrap();
    assert!(session.is_ok() && hubs.state.session("aaa").is_some());
}

#[test]
fn nothing_is_left_of_a_deleted_account_and_a_new_one_of_its_address_is_another_user() {
    let mut hubs = Hubs::new();
    let own = hubs.open_forum(b"own");
    let ann = hubs.log_in("aaa", ANN, "hash-1", true).unwrap();
    hubs.write("aaa", own);
    let remove = || Body::RemoveAccount(v1::RemoveAccount { account: EmailKey::of(ANN).0.to_vec().into() });
    hubs.told(remove()).unwrap();
    hubs.told(remove()).unwrap();
    let accounts = hubs.state.accounts();
    assert!(accounts.is_empty() && accounts.get(ANN).is_none() && accounts.of_user(ann).is_none());

    // Whoever is still at a browser where it was logged in gets nothing of the new one.
    let next = hubs.log_in("bbb", ANN, "hash-1", true).unwrap();
    assert!(next != ann && hubs.state.session("aaa").is_none());
    assert_eq!((hubs.role("aaa", own), hubs.role("bbb", own)), (Role::Visitor, Role::Visitor));
    assert!(![ann, next].contains(&hubs.write("aaa", own).user_id));
    assert!(snapshot::decode(&snapshot::encode(&hubs.state)).unwrap() == hubs.state);
}

#[test]
fn an_owner_has_browsers_introduced_once_all_hubs_know_of_it() {
    let mut hubs = Hubs::new();
    let forum_id = hubs.open_forum(b"own");
    let wish = |assisted| {
        Body::ChangeForum(v1::ChangeForum { forum_id, assisted: Some(assisted), ..Default::default() })
    };
    let is_assisted =
        |hubs: &Hubs| hubs.state.forum(ForumId::new(forum_id).unwrap()).unwrap().access.is_assisted;
    assert!(!is_assisted(&hubs));
    hubs.told(wish(true)).unwrap();
    hubs.set_password(forum_id, "secret-1");
    assert!(is_assisted(&hubs), "another setting leaves it as it was");
    assert!(snapshot::decode(&snapshot::encode(&hubs.state)).unwrap() == hubs.state);
    hubs.told(wish(false)).unwrap();
    assert!(!is_assisted(&hubs));

    let mut old = Hubs { state: HubState::new(Bounds::STANDARD), commands: 0, rows: Vec::new() };
    assert_eq!(old.told(wish(true)), Err(RejectionCode::Level));
}

#[test]
fn volunteers_are_shown_neither_address_nor_grants() {
    let mut hubs = Hubs::new();
    let forum = hubs.open_forum(b"ajps_test");
    hubs.log_in("aaa", ANN, "hash-1", true).unwrap();
    hubs.set_password(forum, "secret-1");
    hubs.grant("aaa", forum, "secret-1").unwrap();
    let shown = hubs.write("aaa", forum);
    assert_eq!((shown.email.as_str(), shown.forums_granted.len(), shown.granted_rounds.len()), ("", 0, 0));
    assert_eq!(hubs.state.session("aaa").unwrap().email, ANN);
}

#[test]
fn only_the_sole_author_of_a_forum_can_claim_it() {
    let mut hubs = Hubs::new();
    let [own, shared, moved] = ["own", "shared", "moved"].map(|name| hubs.open_forum(name.as_bytes()));
    let ann = hubs.write("ann", own).user_id;
    hubs.write("ann", shared);
    let eve = hubs.write("eve", shared).user_id;
    assert_eq!(hubs.claim(ann, own), Err(RejectionCode::Password), "a guest has no account");

    hubs.log_in("ann", ANN, "hash-1", true).unwrap();
    hubs.log_in("eve", "eve@example.org", "hash-e", true).unwrap();
    assert_eq!(hubs.role("ann", own), Role::Visitor, "writing first grants nothing");
    assert!(snapshot::decode(&snapshot::encode(&hubs.state)).unwrap() == hubs.state);
    for (user, forum) in [(eve, own), (ann, shared), (eve, shared)] {
        assert_eq!(hubs.claim(user, forum), Err(RejectionCode::Password), "{user} in {forum}");
    }
    hubs.claim(ann, own).unwrap();
    hubs.claim(ann, own).expect("a retry changes nothing");
    assert_eq!(hubs.role("ann", own), Role::Owner);

    // She has an account already when she says hello from another browser, and logs in there.
    hubs.write("bbb", moved);
    let (session_id, email, password) = ("bbb".to_owned(), ANN.to_owned(), "hash-1".to_owned());
    hubs.told(Body::LogIn(v1::LogIn { session_id, email, password, forum_id: moved, ..Default::default() }))
        .unwrap();
    hubs.claim(ann, moved).unwrap();
    assert!(snapshot::decode(&snapshot::encode(&hubs.state)).unwrap() == hubs.state);
}

#[test]
fn an_upgrade_keeps_owners_and_an_open_server_in_use_but_makes_no_guest_an_owner() {
    let upgrade = Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN });
    let mut unused = Hubs::at(level::RELEASE_1_0);
    unused.run(upgrade.clone());
    unused.open_forum(b"later");
    assert_eq!(unused.state.hosting(), Hosting::Unchosen);

    let mut hubs = Hubs::at(level::RELEASE_1_0);
    let (anns, guests) = (hubs.open_forum(b"anns"), hubs.open_forum(b"guests"));
    hubs.log_in("ann", ANN, "hash-1", true).unwrap();
    hubs.write("ann", anns);
    hubs.write("eve", guests);
    assert_eq!(hubs.state.hosting(), Hosting::Anybody);

    hubs.run(upgrade);
    let eve = hubs.log_in("eve", "eve@example.org", "hash-e", true).unwrap();
    assert_eq!((hubs.role("ann", anns), hubs.role("eve", guests)), (Role::Owner, Role::Visitor));
    assert_eq!(hubs.claim(eve, guests), Err(RejectionCode::Password));
    assert_eq!((hubs.state.hosting(), hubs.state.chosen_hosting()), (Hosting::Anybody, Hosting::Unchosen));
    assert!(snapshot::decode(&snapshot::encode(&hubs.state)).unwrap() == hubs.state);
}

#[test]
fn in_the_logs_of_earlier_levels_the_first_author_owns_the_forum_once_they_have_an_account() {
    let mut hubs = Hubs::at(level::RELEASE_1_0);
    let (new, known, other) = (hubs.open_forum(b"new"), hubs.open_forum(b"known"), hubs.open_forum(b"other"));
    let ann = hubs.write("ann", new).user_id;
    let eve = hubs.write("eve", new).user_id;
    assert_eq!((hubs.owner(new), hubs.role("ann", new)), (Some(ann), Role::Visitor), "nobody decides yet");
    assert_eq!(hubs.log_in("eve", "eve@example.org", "hash-e", true), Ok(eve));
    assert_eq!(hubs.log_in("ann", ANN, "hash-1", true), Ok(ann));
    assert_eq!((hubs.role("ann", new), hubs.role("eve", new)), (Role::Owner, Role::Visitor));

    // She has an account already when she says hello elsewhere, and logs in there.
    hubs.write("bbb", known);
    hubs.write("bbb", other);
    for session in ["eve", "bbb"] {
        let (session_id, email, password) = (session.to_owned(), ANN.to_owned(), "hash-1".to_owned());
        let log_in = v1::LogIn { session_id, email, password, forum_id: known, ..Default::default() };
        assert_ne!(hubs.role(session, known), Role::Owner);
        hubs.told(Body::LogIn(log_in)).unwrap();
        assert_eq!(hubs.owner(known) == Some(ann), session == "bbb", "{session}");
    }
    assert_ne!(hubs.owner(other), Some(ann));
    assert!(snapshot::decode(&snapshot::encode(&hubs.state)).unwrap() == hubs.state);
}

#[test]
fn an_account_has_one_name_on_all_devices_also_if_nobody_gave_it_one() {
    let mut hubs = Hubs::new();
    let forum = hubs.open_forum(b"ajps_test");
    let name = |hubs: &Hubs, session| hubs.state.session(session).unwrap().name.clone();
    hubs.log_in("aaa", ANN, "hash-1", true).unwrap();
    hubs.log_in("bbb", ANN, "hash-1", false).unwrap();
    assert_eq!([name(&hubs, "aaa"), name(&hubs, "bbb")], ["Anon 97", "Anon 97"]);
    assert_eq!(hubs.write("bbb", forum).name, "Anon 97", "peers are told so, too");

    let (session_id, email, password) = ("aaa".to_owned(), ANN.to_owned(), "hash-1".to_owned());
    let called = v1::LogIn { session_id, email, password, name: "Dora".into(), ..Default::default() };
    hubs.told(Body::LogIn(called.clone())).unwrap();
    hubs.log_in("ccc", ANN, "hash-1", false).unwrap();
    assert_eq!([name(&hubs, "aaa"), name(&hubs, "ccc")], ["Dora", "Dora"]);
    let read = snapshot::decode(&snapshot::encode(&hubs.state)).unwrap();
    assert!(read == hubs.state && read.accounts().get(ANN).unwrap().name == "Dora");
    let too_long = v1::LogIn { name: "n".repeat(101), ..called };
    assert_eq!(hubs.told(Body::LogIn(too_long)), Err(RejectionCode::Malformed));
}

/// Hubs read what the password is compared with before they propose the name. A session that was ended meanwhile was logged in again.
#[test]
fn a_name_that_was_on_its_way_logs_nobody_in_whose_session_is_over() {
    let mut hubs = Hubs::new();
    let named = |session: &str, password: &str| {
        let (session_id, email, password) = (session.to_owned(), ANN.to_owned(), password.to_owned());
        Body::LogIn(v1::LogIn { session_id, email, password, name: "Dora".into(), ..Default::default() })
    };
    hubs.log_in("aaa", ANN, "hash-1", true).unwrap();
    hubs.log_in("thief", ANN, "hash-1", false).unwrap();
    hubs.told(Body::LogOut(v1::LogOut { session_id: "aaa".into() })).unwrap();
    assert_eq!(hubs.told(named("aaa", "hash-1")), Err(RejectionCode::Password));
    hubs.reset("hash-1", "hash-2").unwrap();
    assert_eq!(hubs.told(named("thief", "hash-2")), Err(RejectionCode::Password));
    assert!(hubs.state.session("aaa").is_none() && hubs.state.session("thief").is_none());
    hubs.log_in("aaa", ANN, "hash-2", false).unwrap();
    assert_eq!(hubs.told(named("aaa", "hash-2")), Ok(()));
}

#[test]
fn a_forum_that_a_guest_has_opened_at_the_first_level_is_nobodys() {
    let mut hubs = Hubs::at(level::FIRST);
    let forum = hubs.open_forum(b"garden");
    hubs.write("aaa", forum);
    hubs.run(Body::RaiseLevel(v1::RaiseLevel { level: level::PREVIEW_1 }));
    hubs.log_in("aaa", ANN, "hash-1", true).unwrap();
    assert_eq!(hubs.owner(forum), None);
}

#[test]
fn a_forums_password_holds_until_it_is_another_one_and_its_owner_needs_none() {
    let mut hubs = Hubs::new();
    let (own, open) = (hubs.open_forum(b"own"), hubs.open_forum(b"open"));
    let ann = hubs.log_in("aaa", ANN, "hash-1", true).unwrap();
    hubs.claim(ann, own).unwrap();
    hubs.write("bob", open);
    hubs.set_password(own, "secret-1");
    assert!(hubs.is_shut_out("bob", own) && hubs.is_shut_out("new", own) && !hubs.is_shut_out("bob", open));
    assert!(!hubs.is_shut_out("aaa", own), "it is hers");
    assert_eq!(hubs.grant("bob", own, "secret-0"), Err(RejectionCode::Password));
    hubs.grant("bob", own, "secret-1").unwrap();
    assert!(!hubs.is_shut_out("bob", own));
    hubs.set_password(own, "secret-2");
    assert!(hubs.is_shut_out("bob", own));
    // The same one again is another round: whoever had it before it was changed must say it again.
    hubs.set_password(own, "secret-1");
    assert!(hubs.is_shut_out("bob", own));
    hubs.set_password(own, "");
    assert!(!hubs.is_shut_out("bob", own));
}

#[test]
fn several_subscribers_get_a_user_that_whispers_to_the_forum_go_to() {
    let mut hubs = Hubs::new();
    let forum_id = hubs.open_forum(b"ajps_test");
    let subscribe = |session: &str, makes_group| {
        let session_id = session.to_owned();
        let subscribe =
            v1::Subscribe { session_id, forum_id, active: true, makes_group, ..Default::default() };
        Body::Subscribe(subscribe)
    };
    assert_eq!(hubs.told(subscribe("aaa", false)), Err(RejectionCode::Password), "a session that is none");
    hubs.log_in("aaa", ANN, "1", true).unwrap();
    hubs.log_in("bob", "bob@example.org", "2", true).unwrap();
    hubs.told(subscribe("aaa", false)).unwrap();
    hubs.rows.clear();
    hubs.told(subscribe("bob", true)).unwrap();
    let [FactKind::UserStored(group), FactKind::SubscriptionStored(bob), FactKind::ForumChanged(changed)] =
        hubs.rows.as_slice()
    else {
        panic!("{:?}", hubs.rows)
    };
    assert_eq!(changed.group_user_id, Some(group.id));
    assert!(bob.active && bob.forum_id == forum_id);
    let (rows, user_id) = (hubs.rows.len(), bob.user_id);
    hubs.told(subscribe("aaa", true)).unwrap();
    assert_eq!(hubs.rows.len(), rows + 1, "there is one already");
    // He has followed a link out of a mail, where he is not logged in.
    hubs.told(Body::Subscribe(v1::Subscribe { forum_id, user_id, ..Default::default() })).unwrap();
    let ended = v1::SubscriptionStored { forum_id, user_id, active: false, sms: false };
    assert_eq!(hubs.rows.last(), Some(&FactKind::SubscriptionStored(ended)));
    let nobody = v1::Subscribe { forum_id, user_id: 99_999, ..Default::default() };
    assert_eq!(hubs.told(Body::Subscribe(nobody)), Err(RejectionCode::Malformed));
}

#[test]
fn each_mail_is_sent_by_whoever_claims_it_first_and_what_waits_outlives_a_restart() {
    let mut hubs = Hubs::new();
    let account = EmailKey::of(ANN).0.to_vec();
    let ask = || {
        let (account, kind) = (account.clone().into(), v1::MailKind::Password.into());
        Body::AskMail(v1::AskMail { account, kind, language: "de".into() })
    };
    assert_eq!(hubs.told(ask()), Err(RejectionCode::Password), "there is no such account");
    hubs.log_in("aaa", ANN, "hash-1", true).unwrap();
    hubs.told(ask()).unwrap();
    hubs.told(ask()).unwrap();
    let mut hubs = Hubs { state: snapshot::decode(&snapshot::encode(&hubs.state)).unwrap(), ..hubs };
    let waiting: Vec<u64> = hubs.state.mail().asked().map(|(number, _)| number).collect();
    assert_eq!(waiting, [2], "the second request replaces the first, whose mail may be on its way");

    let claim = || Body::ClaimMail(v1::ClaimMail { asked: 2, ..Default::default() });
    hubs.told(claim()).unwrap();
    // The same proposal again: its hub did not hear the answer.
    hubs.commands -= 1;
    hubs.told(claim()).unwrap();
    assert_eq!(hubs.told(claim()), Err(RejectionCode::AlreadyAnswered), "another hub comes too late");

    let tell =
        |record_id, user_id| Body::ClaimMail(v1::ClaimMail { record_id, user_id, ..Default::default() });
    hubs.told(tell(1, 5)).unwrap();
    hubs.told(tell(1, 7)).unwrap();
    assert_eq!(
        hubs.told(tell(1, 6)),
        Err(RejectionCode::AlreadyAnswered),
        "who was passed over is told no more"
    );
    assert_eq!(hubs.told(tell(99, 1)), Err(RejectionCode::AlreadyAnswered), "there is no such record");

    let is_confirmed = |state: &HubState, session| state.visitor(session, None).is_confirmed;
    assert!(!is_confirmed(&hubs.state, "aaa"));
    hubs.told(Body::ConfirmAddress(v1::ConfirmAddress { account: account.into() })).unwrap();
    let read = snapshot::decode(&snapshot::encode(&hubs.state)).unwrap();
    assert!(read == hubs.state && is_confirmed(&read, "aaa") && !is_confirmed(&read, "bbb"));
}

#[test]
fn whoever_knew_a_session_before_its_log_in_is_nobody_in_particular_after_it() {
    let mut hubs = Hubs::new();
    let forum = hubs.open_forum(b"ajps_test");
    let anonymous = hubs.write("evil", forum).user_id;
    assert_eq!(hubs.log_in_as(("evil", "aaa"), ANN, "hash-1", true), Ok(anonymous));
    assert!(hubs.state.session("evil").is_none());
    // The hub that proposed it did not hear the answer, and the other one has written meanwhile.
    let other = hubs.write("evil", forum).user_id;
    assert_eq!(hubs.log_in_as(("evil", "aaa"), ANN, "hash-1", true), Ok(anonymous));
    assert_ne!(other, anonymous);
    assert_eq!((hubs.write("aaa", forum).user_id, hubs.write("evil", forum).user_id), (anonymous, other));

    // The same for the password of a forum; what the session had it keeps.
    hubs.set_password(forum, "secret-1");
    hubs.grant_as(("aaa", "bbb"), forum, "secret-1").unwrap();
    hubs.grant_as(("aaa", "bbb"), forum, "secret-1").unwrap();
    assert!(hubs.is_shut_out("aaa", forum) && !hubs.is_shut_out("bbb", forum));
    let session = hubs.state.session("bbb").unwrap();
    assert_eq!((session.id.as_str(), session.user_id, session.email.as_str()), ("bbb", anonymous, ANN));
    // A wrong password changes nothing.
    assert_eq!(hubs.log_in_as(("bbb", "ccc"), ANN, "wrong", false), Err(RejectionCode::Password));
    assert!(hubs.state.session("bbb").is_some() && hubs.state.session("ccc").is_none());
}

#[test]
fn all_of_it_outlives_a_snapshot_and_nothing_of_it_is_there_before_its_level() {
    let mut hubs = Hubs::new();
    let forum = hubs.open_forum(b"own");
    let ann = hubs.log_in("aaa", ANN, "hash-1", true).unwrap();
    hubs.write("aaa", forum);
    hubs.set_password(forum, "secret-1");
    hubs.grant("bob", forum, "secret-1").unwrap();
    let read = snapshot::decode(&snapshot::encode(&hubs.state)).unwrap();
    assert!(read == hubs.state);
    assert_eq!(read.accounts().of_user(ann).map(|account| account.email.as_str()), Some(ANN));
    assert!(read.accounts().of_user(ann + 1).is_none());
    let known = |state: &HubState| state.accounts().get(ANN).unwrap().opened_at;
    assert!(known(&read) > HubTime(0));
    let found = [0, ann].map(|user| read.accounts().after(user).count());
    let logged_in = (0..PORTIONS)
        .flat_map(|portion| read.live_sessions(portion))
        .filter(|session| !session.email.is_empty())
        .count();
    assert_eq!((found, logged_in), ([1, 0], 1), "each is found once");

    let mut old = Hubs { state: HubState::new(Bounds::STANDARD), commands: 0, rows: Vec::new() };
    assert_eq!(old.log_in("aaa", ANN, "hash-1", true), Err(RejectionCode::Level));
    assert!(snapshot::decode_at(&snapshot::encode(&old.state), level::FIRST).is_ok());
}

#[test]
fn what_somebody_began_to_write_before_logging_in_is_not_lost() {
    let mut hubs = Hubs::new();
    let forum_id = hubs.open_forum(b"ajps_test");
    let session_id = "aaa".to_owned();
    hubs.log_in("bbb", ANN, "hash-1", true).unwrap();
    let request = v1::ClientRequest {
        endpoint: v1::Endpoint::Shout.into(),
        query: b"action=ssshout&passcode=ajps_test&typing=on&message=h&cs=21633478".as_slice().into(),
        session_id: session_id.clone(),
        ..Default::default()
    };
    let begun = v1::AppendTask {
        forum_id,
        request: request.encode_to_vec().into(),
        session_id: session_id.clone(),
        creates_message: true,
        ..Default::default()
    };
    let Kind::TaskAppended(begun) = hubs.run(Body::AppendTask(begun)) else { panic!("not appended") };
    let message = begun.message_id.unwrap();
    answer_typing(&mut hubs, &begun, forum_id);
    hubs.log_in("aaa", ANN, "hash-1", false).unwrap();
    let commit = v1::AppendTask { forum_id, session_id, named_message: message, ..Default::default() };
    let Kind::TaskAppended(commit) = hubs.run(Body::AppendTask(commit)) else { panic!("not appended") };
    assert!(commit.message_id.is_some_and(|id| id != message), "it is said anew");
}

/// The peer stores the message as unfinished.
fn answer_typing(hubs: &mut Hubs, begun: &v1::TaskAppended, forum_id: u32) {
    let record = hubs.state.open_tasks().find(|record| record.id.get() == begun.task_id).unwrap().clone();
    let task = record.task().unwrap();
    let request = v1::ClientRequest::decode(task.request.clone()).unwrap();
    let given = Given { message_id: begun.message_id.and_then(MessageId::new), open_message: None };
    let call = Call::read(&request, ForumId::new(forum_id), given, HubTime(record.at.0)).unwrap();
    let forum = new_rows::new_forum(
        ForumId::new(forum_id).unwrap(),
        ForumKey::of_name(b"ajps_test"),
        "test@",
        None,
        HubTime(1),
    );
    let rows = Rows { forum: Some(forum), is_complete: true, ..Rows::default() };
    let window = ForumWindow::new(rows, 10);
    let Ok(executed) = execute(&call, Session::of(task.session.as_deref()), &Whole(&window));
    let answer = v1::AnswerTask {
        task_id: begun.task_id,
        forum_id,
        peer_id: 1,
        epoch: 1,
        receipt: Some(executed.receipt),
        facts: v1::Facts { facts: executed.facts }.encode_to_vec().into(),
        session: executed.session,
        repeats: Vec::new(),
    };
    assert!(matches!(hubs.run(Body::AnswerTask(answer)), Kind::TaskAnswered(_)));
}

#[test]
fn a_push_subscription_follows_its_session_and_ends_with_it_or_with_the_password() {
    let (mut hubs, site) = (Hubs::new(), Scope::new_site([1; 16]));
    let forum = hubs.open_forum(b"ajps_test");
    let user_id = hubs.log_in("aaa", ANN, "hash-1", true).unwrap();
    let mut values =
        vec![Value::Site(Box::new(v1::SiteRecord { version: 1, owner: user_id, ..Default::default() }))];
    for (id, session) in [(2, "aaa"), (4, "bbb"), (6, "ccc"), (8, "ddd")] {
        hubs.log_in(session, ANN, "hash-1", false).unwrap();
        values.push(Value::Push(Box::new(v1::PushSubscription {
            id,
            user_id,
            session: session.into(),
            ..Default::default()
        })));
    }
    let store = values.into_iter().map(|value| Entry::of(site, value).to_wire()).collect();
    let change = Body::ChangeSites(v1::ChangeSites { scope: site.to_bytes(), store, ..Default::default() });
    assert_eq!(loop_raft_store::machine::needed_level(&change), level::RELEASE_0_3);
    hubs.told(change).unwrap();
    let sessions =
        |hubs: &Hubs| Vec::from_iter(hubs.state.sites().subscriptions(site).map(|one| one.session.clone()));

    hubs.set_password(forum, "secret");
    hubs.grant_as(("aaa", "next"), forum, "secret").unwrap();
    assert_eq!(sessions(&hubs), ["next", "bbb", "ccc", "ddd"]);
    hubs.told(Body::LogOut(v1::LogOut { session_id: "next".into() })).unwrap();
    assert_eq!(sessions(&hubs), ["bbb", "ccc", "ddd"]);

    // A subscription that was under way at the log-out, and one more than a user may have.
    for (id, session, is_taken) in
        [(10, "next", false), (10, "bbb", true), (12, "bbb", true), (14, "bbb", false)]
    {
        let one = v1::PushSubscription { id, user_id, session: session.into(), ..Default::default() };
        let store = vec![Entry::of(site, Value::Push(Box::new(one))).to_wire()];
        let change =
            v1::ChangeSites { scope: site.to_bytes(), expected_version: 1, store, remove: Vec::new() };
        assert_eq!(hubs.told(Body::ChangeSites(change)).is_ok(), is_taken, "{id} {session}");
    }
    hubs.log_in_as(("bbb", "other"), "bob@example.org", "hash", true).unwrap();
    assert_eq!(sessions(&hubs), ["ccc", "ddd"]);
    hubs.reset("hash-1", "hash-2").unwrap();
    assert!(sessions(&hubs).is_empty());
}
