//! Imports into a model of the hubs, which counts how often the importer waits for it.

use std::{
    cell::{Cell, RefCell},
    collections::{BTreeMap, BTreeSet},
    path::Path,
    time::Duration,
};

use tokio::time::{Instant, sleep};

use super::*;

#[derive(Default)]
struct Hubs {
    /// The id of each forum, and its different pieces of rows.
    forums: RefCell<BTreeMap<Bytes, (u32, BTreeSet<Bytes>)>>,
    requests: Cell<u32>,
    state_bytes: Cell<usize>,
    /// The number of the request that takes effect, but gets no answer.
    lost_answer: u32,
}

impl Hubs {
    /// Each answer takes a second of the paused clock, which therefore counts the rounds.
    async fn take(&self, piece: Bytes, state: Bytes) -> Result<v1::ImportReply, AdminError> {
        sleep(Duration::from_secs(1)).await;
        let number = self.requests.get() + 1;
        self.requests.set(number);
        self.state_bytes.set(self.state_bytes.get() + state.len());

        let mut forums = self.forums.borrow_mut();
        let mut state = v1::ImportState::decode(state).unwrap();
        let totals = state.totals.get_or_insert_default();
        match v1::ImportPart::decode(piece.clone()).unwrap().kind.unwrap() {
            Part::MigrationHead(_) => state.is_migration = true,
            Part::Forum(forum) if forums.get(&forum.key).is_some_and(|(_, rows)| !rows.is_empty()) => {
                state.forum_id = 0;
                state.refused.push(forum.key);
                totals.forums_left_out += 1;
            }
            Part::Forum(forum) => {
                forums.insert(forum.key, (number, BTreeSet::new()));
                state.forum_id = number;
                totals.forums += 1;
            }
            Part::Rows(rows) if state.forum_id != 0 => {
                let (id, stored) = forums.get_mut(&rows.forum_key).unwrap();
                assert_eq!(*id, state.forum_id, "rows have gone to another forum");
                stored.insert(piece);
                totals.messages += 1;
            }
            _ => {}
        }
        if number == self.lost_answer {
            return Err(AdminError::Unreachable { tried: Vec::new() });
        }
        Ok(v1::ImportReply {
            state: state.encode_to_vec().into(),
            totals: state.totals,
            ..Default::default()
        })
    }

    async fn import(&self, file: &Path, parts: &[Part]) -> Result<ImportReport, AdminError> {
        let place = Place::load(file, [0; 32]).unwrap();
        let rest = parts.iter().skip(usize::try_from(place.parts).unwrap());
        let pieces = rest.map(|part| Ok(v1::ImportPart { kind: Some(part.clone()) }.encode_to_vec().into()));
        let send = |piece, state| self.take(piece, state);
        let importer = Importer { send, place, uses_batches: true, report: ImportReport::default() };
        importer.run(pieces, Counter::new(|_| ())).await
    }

    async fn count_rounds(&self, parts: &[Part]) -> u64 {
        let folder = tempfile::tempdir().unwrap();
        let begun = Instant::now();
        self.import(&folder.path().join("file"), parts).await.unwrap();
        begun.elapsed().as_secs()
    }
}

/// Makes a forum with a piece for each of its messages, whose texts have these lengths.
fn forum(name: u32, lengths: &[usize]) -> Vec<Part> {
    let key = Bytes::from(name.to_string());
    let mut parts = vec![Part::Forum(v1::ImportForum { key: key.clone(), row: None })];
    for length in lengths {
        let message = v1::MessageStored { text: "x".repeat(*length), ..Default::default() };
        let rows = vec![v1::Fact { kind: Some(v1::fact::Kind::MessageStored(message)) }];
        parts.push(Part::Rows(v1::ImportRows { forum_key: key.clone(), rows }));
    }
    parts
}

#[tokio::test(start_paused = true)]
async fn forums_share_their_rounds_and_refused_ones_do_not_make_requests_grow() {
    for (forums, rounds) in [(32, 2), (320, 20)] {
        let parts: Vec<_> = (0..forums).flat_map(|name| forum(name, &[1])).collect();
        let hubs = Hubs::default();
        assert_eq!(hubs.count_rounds(&parts).await, rounds);

        hubs.state_bytes.set(0);
        assert_eq!(hubs.count_rounds(&parts).await, rounds);
        assert!(hubs.state_bytes.get() < 16 * parts.len(), "{} bytes", hubs.state_bytes.get());
    }
}

#[tokio::test(start_paused = true)]
async fn a_migration_opens_one_forum_after_the_other() {
    let head = vec![Part::MigrationHead(v1::ImportHead::default())];
    let parts = [head, forum(1, &[]), forum(2, &[]), forum(3, &[])].concat();
    assert_eq!(Hubs::default().count_rounds(&parts).await, 4);
}

#[tokio::test(start_paused = true)]
async fn an_import_goes_on_after_any_lost_answer() {
    // The large forums do not fit into their batches. Two forums are refused, because their names are taken.
    let large = [BATCH_BYTES, 1];
    let parts =
        [forum(1, &large), forum(2, &[1, 2]), forum(3, &[1, 2]), forum(2, &[3]), forum(3, &large)].concat();
    for (lost_answer, _) in (1..).zip(&parts) {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("file");
        let hubs = Hubs { lost_answer, ..Hubs::default() };
        hubs.import(&file, &parts).await.unwrap_err();

        let totals = hubs.import(&file, &parts).await.unwrap().imported.unwrap();
        assert_eq!([totals.forums, totals.messages, totals.forums_left_out], [3, 6, 2], "{lost_answer}");
        let stored: Vec<_> = hubs.forums.borrow().values().map(|(_, rows)| rows.len()).collect();
        assert_eq!(stored, [2, 2, 2], "{lost_answer}");
        let state = State::of(Place::load(&file, [0; 32]).unwrap().state).unwrap();
        assert_eq!(state.read.refused, ["2", "3"], "{lost_answer}");
    }
}
