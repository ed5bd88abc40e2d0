//! Devices of one process: what they have to do with one another, without the hubs' side of it.

use std::{
    net::SocketAddr,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use loop_device_proto::{
    circle::{Notice, Standing},
    core::{self, Card, DeviceId, Line},
    wire::ToHub,
};
use tempfile::TempDir;
use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpStream},
    time::sleep,
};
use tokio_tungstenite::tungstenite::Message;
use tokio_util::sync::CancellationToken;

use crate::{
    answers::Answers,
    calls::{Answer, Ask, decode, encode},
    door,
    hubs::Hubs,
    keys::Keys,
    library::Library,
    presence::Presence,
    profile,
    pulse::Pulse,
    reach::Reach,
    room::{Change, RoomId},
    store::Store,
    talk::{Talk, TalkError},
};

/// A device that nobody has dialled, and the one hub that it knows, which is not there.
pub fn device(folder: &TempDir) -> (Arc<Answers>, Arc<Hubs>) {
    let (folder, pulse) = (folder.path(), Pulse::default());
    let store = Arc::new(Store::open(folder, None).unwrap());
    let keys = Arc::new(profile::keys(&store).unwrap());
    let (hubs, _) = Hubs::new(&["hub:1".to_owned()], None, keys.clone(), store.clone(), pulse.clone());
    let library = Library::open(folder, PathBuf::new(), store.clone(), hubs.clone(), pulse.clone()).unwrap();
    let answers = Answers {
        library: Arc::new(library),
        talk: Arc::new(Talk::new(keys.clone(), store.clone(), hubs.clone(), pulse)),
        hubs: hubs.clone(),
        reach: Arc::new(Reach::new(keys.clone(), hubs.clone(), true)),
        presence: Arc::new(Presence::new(hubs.clone(), Duration::ZERO)),
        keys,
        store,
    };
    (Arc::new(answers), hubs)
}

/// What a hub says of a device that is there.
pub fn online(device: DeviceId, address: Option<SocketAddr>) -> core::Change {
    let address = address.map(|address| Line::fit(&address.to_string()));
    core::Change::Online { device, card: Card { address, ..Card::default() }, origin: None }
}

// Shows p2p-academics 07.
#[tokio::test(start_paused = true)]
async fn whoever_does_not_answer_has_a_vote_against_them() {
    let folder = tempfile::tempdir().unwrap();
    let (ann, hubs) = device(&folder);
    let silent = Keys::new(&[1; 32]).id();
    let mut said = hubs.meet(online(silent, None));
    tokio::spawn(ann.reach.clone().greet());
    assert!(matches!(said.recv().await, Some(Message::Binary(_))), "it is asked through the hub");
    let Some(Message::Text(vote)) = said.recv().await else { panic!("the hub is told nothing") };
    let vote: ToHub = serde_json::from_str(&vote).unwrap();
    assert_eq!(vote, ToHub::Vote { on: silent, failed: true });
}

/// Where a device answers others, and how often somebody has connected there.
pub async fn served(device: &Arc<Answers>) -> (SocketAddr, Arc<AtomicUsize>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let behind = listener.local_addr().unwrap();
    tokio::spawn(door::serve(listener, device.clone(), CancellationToken::new()));
    let front = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, count) = (front.local_addr().unwrap(), Arc::new(AtomicUsize::new(0)));
    let connections = count.clone();
    tokio::spawn(async move {
        while let Ok((mut near, _)) = front.accept().await {
            connections.fetch_add(1, Ordering::Relaxed);
            let mut far = TcpStream::connect(behind).await.unwrap();
            tokio::spawn(async move { copy_bidirectional(&mut near, &mut far).await });
        }
    });
    (address, count)
}

async fn ask(from: &Answers, to: &Answers, what: Ask) -> Answer {
    let (answer, _) = from.reach.ask(to.keys.id(), &what).await.expect("an answer");
    // A moment after it was read the connection is free again.
    sleep(Duration::from_millis(20)).await;
    answer
}

/// Tells somebody of a conversation, and hears what they have of it.
async fn tell(from: &Answers, to: &Answers, id: &RoomId) {
    let told = from.talk.tell(id, &to.keys.id()).unwrap().unwrap();
    let Answer::Room(said) = ask(from, to, Ask::Room(Box::new(told))).await else { panic!("it is refused") };
    from.talk.hear(to.keys.id(), *said).unwrap();
}

#[tokio::test]
async fn a_revoked_device_gets_no_answer_and_its_deletion_is_void_also_through_a_member_who_does_not_know() {
    let folders = [(); 4].map(|()| tempfile::tempdir().unwrap());
    let [lost, bob, carol, successor] = folders.each_ref().map(|folder| device(folder).0);
    let id = lost.talk.open_room("Rivers", vec![bob.keys.id(), carol.keys.id()]).unwrap();
    // Whether `from` is answered.
    let exchange = async |from: &Answers, to: &Answers| {
        let question = Ask::Room(Box::new(from.talk.tell(&id, &to.keys.id()).unwrap().unwrap()));
        let (sealed, key) = from.keys.seal(&to.keys.id(), &encode(&question, &[])).unwrap();
        let answer = to.answer(&sealed).await.and_then(|answer| decode(key.open(&answer)?));
        matches!(answer, Some((Answer::Room(said), _)) if from.talk.hear(to.keys.id(), (*said).clone()).unwrap().is_some())
    };
    assert!(exchange(&lost, &bob).await && exchange(&lost, &carol).await);
    let mut revoked = Standing::default();
    (revoked.is_banned, revoked.ban_changed_at_ms) = (true, 1);
    bob.hubs.circle().hear_from(None, &[Notice::Device(lost.keys.id(), revoked)]);

    lost.talk.change(&id, Change::Delete).unwrap();
    assert!(!exchange(&lost, &bob).await && exchange(&lost, &carol).await);
    assert!(carol.store.room(&id).unwrap().roster().is_deleted());
    assert!(exchange(&carol, &bob).await);
    carol.talk.change(&id, Change::Add(successor.keys.id())).unwrap();
    assert!(exchange(&carol, &successor).await);
    successor.talk.say(&id, "back".into()).unwrap();
    assert!(exchange(&successor, &bob).await && exchange(&successor, &bob).await);
    assert_eq!(bob.store.newest(&id, None, 1).unwrap()[0].entry.author, successor.keys.id());
    assert!(matches!(bob.talk.change(&id, Change::Add(lost.keys.id())), Err(TalkError::Revoked)));
}

// Shows p2p-academics 24, 26.
#[tokio::test]
async fn two_chat_and_are_invited_to_rooms_over_the_connections_that_their_devices_have() {
    let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [(ann, her_hubs), (bob, his_hubs)] = folders.each_ref().map(device);
    let ((at_ann, to_ann), (at_bob, to_bob)) = (served(&ann).await, served(&bob).await);
    let _her_hub = her_hubs.meet(online(bob.keys.id(), Some(at_bob)));
    let _his_hub = his_hubs.meet(online(ann.keys.id(), Some(at_ann)));
    let connections = || [&to_ann, &to_bob].map(|count| count.load(Ordering::Relaxed));
    ask(&ann, &bob, Ask::Ping).await;
    ask(&bob, &ann, Ask::Ping).await;
    assert_eq!(connections(), [1, 1]);

    let say = |who: &Answers, id: &RoomId, text: &str| who.talk.say(id, text.to_owned()).unwrap();
    let heard = |who: &Answers, id: &RoomId| who.store.newest(id, None, 9).unwrap().len();
    let chat = ann.talk.open_chat(bob.keys.id()).unwrap();
    say(&ann, &chat, "Where does the sand go?");
    // First he says what he has of it.
    tell(&ann, &bob, &chat).await;
    tell(&ann, &bob, &chat).await;
    assert_eq!(heard(&bob, &chat), 1);
    say(&bob, &chat, "Into the sea.");
    tell(&bob, &ann, &chat).await;
    assert_eq!(heard(&ann, &chat), 2);
    let room = ann.talk.open_room("Rivers", vec![bob.keys.id()]).unwrap();
    tell(&ann, &bob, &room).await;
    assert!(bob.store.room(&room).is_some());
    assert_eq!(connections(), [1, 1]);
}

/// A room of five devices, whose creator is the first. That one has rightly removed the last, before a message.
struct Lab {
    devices: [Arc<Answers>; 5],
    room: RoomId,
    _folders: [TempDir; 5],
}

impl Lab {
    fn new() -> Self {
        let folders = [(); 5].map(|()| tempfile::tempdir().unwrap());
        let devices = folders.each_ref().map(|folder| device(folder).0);
        let room =
            devices[0].talk.open_room("Lab", devices.iter().map(|one| one.keys.id()).collect()).unwrap();
        let lab = Self { devices, room, _folders: folders };
        lab.settle(&[0, 1, 2, 3, 4]);
        lab.change(0, Change::Remove, 4).unwrap();
        lab.devices[0].talk.say(&room, "among us".into()).unwrap();
        lab.settle(&[0, 1, 2, 3, 4]);
        lab
    }

    fn change(&self, who: usize, change: fn(DeviceId) -> Change, other: usize) -> Result<(), TalkError> {
        self.devices[who].talk.change(&self.room, change(self.devices[other].keys.id()))
    }

    /// These devices do what their couriers would.
    fn settle(&self, online: &[usize]) {
        let online = || online.iter().map(|who| &self.devices[*who]);
        for from in (0..3).flat_map(|_| online()) {
            from.talk.reopen_emptied().unwrap();
            let Some(room) = from.store.room(&self.room) else { continue };
            for to in online().filter(|to| room.due(&to.keys.id()).is_some()) {
                for (from, to) in [(from, to), (to, from)] {
                    let told = from.talk.tell(&self.room, &to.keys.id()).unwrap().unwrap();
                    to.talk.hear(from.keys.id(), told).unwrap();
                }
            }
        }
    }

    fn ban_creator(&self) {
        let banned = Standing { is_banned: true, ..Standing::default() };
        let notices = [Notice::Device(self.devices[0].keys.id(), banned)];
        self.devices[1..].iter().for_each(|device| device.hubs.circle().hear_from(None, &notices));
    }

    /// Who gets a new message of the second device.
    fn readers(&self, online: &[usize]) -> Vec<usize> {
        self.settle(online);
        self.devices[1].talk.say(&self.room, "back".into()).unwrap();
        self.settle(online);
        let last = |who: usize| {
            self.devices[who].store.newest(&self.room, None, 1).unwrap().pop().map(|last| last.entry)
        };
        (0..5).filter(|who| last(*who) == last(1)).collect()
    }
}

#[test]
fn a_room_that_a_thief_has_emptied_reopens_without_a_member_who_was_removed_earlier() {
    let lab = Lab::new();
    (1..=3).for_each(|who| lab.change(0, Change::Remove, who).unwrap());
    lab.settle(&[0, 1, 2, 3]);
    assert!(lab.change(3, Change::Add, 3).is_err(), "only a ban allows that");
    lab.ban_creator();
    lab.change(4, Change::Add, 4).unwrap();
    assert_eq!(lab.readers(&[4, 1, 2, 3]), [1, 2, 3]);
}

#[test]
fn a_member_reopens_a_room_while_the_last_one_that_the_thief_has_removed_is_away() {
    let lab = Lab::new();
    (1..=3).for_each(|who| lab.change(0, Change::Remove, who).unwrap());
    lab.settle(&[0, 1, 2]);
    lab.ban_creator();
    lab.change(1, Change::Add, 1).unwrap();
    assert_eq!(lab.readers(&[1, 2, 4]), [1, 2]);
    assert_eq!(lab.readers(&[1, 2, 3, 4]), [1, 2, 3]);
}

#[test]
fn a_room_that_a_banned_device_has_deleted_reopens_only_when_a_member_asks() {
    let lab = Lab::new();
    lab.change(0, |_| Change::Delete, 0).unwrap();
    lab.settle(&[0, 1, 2, 3]);
    lab.ban_creator();
    lab.settle(&[1, 2, 3, 4]);
    assert!(lab.devices[1].talk.say(&lab.room, "anybody?".into()).is_err());
    lab.change(2, Change::Add, 2).unwrap();
    assert_eq!(lab.readers(&[1, 2, 3, 4]), [1, 2, 3]);
}
