//! Reads of forums that are not in memory, while their newest records wait for the disk.

use loop_proto::v1::{self, fact::Kind};
use proptest::{collection::vec, prelude::*};
use prost::Message as _;

use super::*;

const FORUM: u32 = 178;
const NAMES: [&str; 3] = ["Ann", "ANN", "Bob"];

fn change() -> impl Strategy<Value = Kind> {
    let stored =
        (1..12_u32, 0..4_u64, 0..NAMES.len(), 0..3_u32).prop_map(|(id, shouted_at_s, name, author)| {
            let (author_name, author_id) =
                (NAMES[name].to_owned(), Some(author).filter(|author| *author != 0));
            let (active, status) = (true, v1::MessageStatus::Final.into());
            let row = v1::MessageStored { id, shouted_at_s, author_name, author_id, ..Default::default() };
            Kind::MessageStored(v1::MessageStored { forum_id: FORUM, active, status, ..row })
        });
    prop_oneof![
        4 => stored,
        1 => (1..12_u32).prop_map(|id| Kind::MessageRemoved(v1::MessageRemoved { id, forum_id: FORUM })),
        1 => (1..12_u32).prop_map(|id| Kind::MessageHidden(v1::MessageHidden { id, forum_id: FORUM, finished: false })),
    ]
}

/// All that a hub can ask of the forum.
fn answers(
    backend: &EmbeddedBackend,
    limit: usize,
    before: (u64, u32),
) -> impl PartialEq + std::fmt::Debug + use<> {
    let forum = ForumId::new(FORUM).unwrap();
    let pages = [
        backend.forum_rows(forum, None, limit),
        backend.forum_rows(forum, Some(before), limit),
        backend.forum_rows_by_id(forum, before.1, limit),
    ];
    let names = [Names::AllIfFew, Names::Like("ann".into())];
    (pages.map(Result::unwrap), names.map(|which| backend.older_names(forum, before, &which).unwrap()))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn a_read_commits_nothing_and_finds_what_it_would_after_a_commit(
        rounds in vec((vec(change(), 1..10), 1..8_usize, (0..5_u64, 0..12_u32)), 1..5),
    ) {
        let dir = tempfile::tempdir().unwrap();
        let config = EmbeddedConfig { writes: WriteMode::WhenTold, ..EmbeddedConfig::new(dir.path()) };
        let (backend, forum, mut record) = (EmbeddedBackend::open(config).unwrap(), ForumId::new(FORUM), 0);
        for (changes, limit, before) in rounds {
            let committed = record;
            for kind in changes {
                record += 1;
                let facts = v1::Facts { facts: vec![v1::Fact { kind: Some(kind) }] }.encode_to_vec().into();
                let id = TaskId::new(record).unwrap();
                let applied = AppliedRecord { id, forum, closes: None, is_own: false, facts, staged: false };
                backend.apply(vec![applied], record).unwrap();
            }
            let early = answers(&backend, limit, before);
            prop_assert_eq!(backend.durable_cursor(), committed);
            backend.commit_queued().unwrap();
            prop_assert_eq!(early, answers(&backend, limit, before));
            prop_assert!(!backend.is_at_hand(forum.unwrap()));
        }
    }
}
