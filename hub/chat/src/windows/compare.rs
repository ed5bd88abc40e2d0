//! Whether a replica has sent of a forum what the hubs know of it, or the same as another one, although each has answered in a moment of its
//! own. Pure.

use std::collections::{BTreeMap, BTreeSet};

use loop_atomjump::{ForumWindow, Rows, message_of};
use loop_proto::{shown, v1};
use loop_raft_store::machine::{Fingerprint, KnownMessages, Verification};

use super::{
    check::{Page, Which},
    view::Position,
};

/// Messages named in words.
const NAMED_MAX: usize = 5;

/// What one replica has sent otherwise than another: the ids of messages.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Differences {
    /// It has left them out.
    lacks: Vec<u32>,
    /// The other one has not got them.
    adds: Vec<u32>,
    /// They say something else.
    alters: Vec<u32>,
}

impl Differences {
    /// Of what `sent` says, by what `others` say, where both must know: of what `is_wanted`, for they may send more. `since`: all that has
    /// changed rows of the forum since they were asked, in order; they may hold some of it.
    pub fn between(
        which: Which,
        is_wanted: impl Fn(&v1::MessageStored) -> bool,
        sent: &Page,
        others: &Page,
        since: &[(u64, v1::Facts)],
    ) -> Self {
        let (own, theirs) = (as_of_now(sent, since), as_of_now(others, since));
        let known = |row: &&v1::MessageStored| {
            is_wanted(row) && covers(which, sent, place(row)) && covers(which, others, place(row))
        };
        let mut found = Self::default();
        let ids: BTreeSet<u32> = own.keys().chain(theirs.keys()).copied().collect();
        for id in ids {
            match (own.get(&id).filter(known), theirs.get(&id).filter(known)) {
                (None, Some(_)) => found.lacks.push(id),
                (Some(_), None) => found.adds.push(id),
                (Some(one), Some(other)) if !are_same(one, other) => found.alters.push(id),
                _ => {}
            }
        }
        found
    }

    /// What is wrong with a page even if the hubs have no fingerprints for it.
    pub fn unreadable_in(page: &Page) -> Self {
        Self { alters: page.unreadable.iter().copied().collect(), ..Self::default() }
    }

    /// Whether there are none.
    pub fn is_none(&self) -> bool {
        *self == Self::default()
    }

    /// The messages that were sent, and are wrong.
    pub fn wrong_rows(&self) -> BTreeSet<u32> {
        self.adds.iter().chain(&self.alters).copied().collect()
    }

    /// In how many messages the two differ.
    pub fn count(&self) -> usize {
        self.lacks.len() + self.adds.len() + self.alters.len()
    }

    /// Whether the log has one of these messages as `sent` has it, and so otherwise than who differs from that. `log`: what it still has of
    /// the forum, in order. What came after record `newest`, with which both were asked, is no difference between them.
    pub fn is_borne_out(&self, sent: &Page, log: &[(u64, v1::Facts)], newest: u64) -> bool {
        let log = &log[..log.partition_point(|(record, _)| *record <= newest)];
        let now = after(Vec::new(), log);
        let is_same = |id: &u32| {
            let row = sent.messages.iter().find(|row| row.id == *id);
            now.get(id).zip(row).is_some_and(|(logged, row)| are_same(logged, row))
        };
        let facts = || log.iter().flat_map(|(_, facts)| &facts.facts);
        let is_gone = |id: &u32| !now.contains_key(id) && facts().any(|fact| message_of(fact) == Some(*id));
        self.adds.iter().chain(&self.alters).any(is_same) || self.lacks.iter().any(is_gone)
    }

    /// For operators: never what a message says.
    pub fn in_words(&self) -> String {
        let of = |what: &str, ids: &[u32]| {
            let named: Vec<String> = ids.iter().take(NAMED_MAX).map(u32::to_string).collect();
            let more = ids.len() - named.len();
            let more = if more > 0 { format!(" and {more} more") } else { String::new() };
            (!ids.is_empty()).then(|| format!("{what} {}{more}", named.join(", ")))
        };
        let all = [
            of("it leaves out message", &self.lacks),
            of("it alone has message", &self.adds),
            of("it has other words in message", &self.alters),
        ];
        all.into_iter().flatten().collect::<Vec<_>>().join("; ")
    }
}

/// What the sender must have by now, by id: what it was sent since goes on top, also what it had already.
fn as_of_now(page: &Page, since: &[(u64, v1::Facts)]) -> BTreeMap<u32, v1::MessageStored> {
    if since.is_empty() {
        return page.messages.iter().map(|row| (row.id, row.clone())).collect();
    }
    after(page.messages.clone(), since)
}

/// What becomes of messages by what was written since, by id; those that are gone are left out.
fn after(messages: Vec<v1::MessageStored>, since: &[(u64, v1::Facts)]) -> BTreeMap<u32, v1::MessageStored> {
    let rows = Rows { messages, is_complete: true, ..Rows::default() };
    let mut window = ForumWindow::new(rows, usize::MAX);
    for (record, facts) in since {
        facts.facts.iter().for_each(|fact| window.apply(fact, *record));
    }
    window.active_before(None).map(|row| (row.id, row.clone())).collect()
}

/// A page, held against what the hubs know of the forum's messages.
pub(super) struct Judged {
    /// What it has otherwise.
    pub found: Differences,
    /// Messages on it that are just what the hubs know.
    same: Vec<u32>,
    /// Messages on it that have changed since it was asked for, and are not as they are now.
    pub outdated: BTreeSet<u32>,
    /// Whether the hubs know all that should be on it.
    pub is_all_known: bool,
}

impl Judged {
    /// `changed`: the messages that have changed since it was asked for. `is_whole`: nothing was left out for what it says.
    pub fn of(
        which: Which,
        is_whole: bool,
        page: &Page,
        known: &KnownMessages,
        changed: &BTreeSet<u32>,
    ) -> Self {
        let mut found = Differences::default();
        let mut same = Vec::with_capacity(page.messages.len());
        let mut outdated = BTreeSet::new();
        let last = page.messages.last().filter(|_| !page.is_complete).map(place);
        // Of a long forum this leaves out nearly all at once.
        let near: Box<dyn Iterator<Item = &Fingerprint>> = match which {
            Which::Newest(before) => Box::new(known.between(last.unwrap_or_default(), before)),
            Which::Above(after) => Box::new(known.with_ids(after..=last.map_or(u32::MAX, |last| last.1))),
        };
        let mut expected: BTreeSet<u32> = match is_whole {
            true => near
                .filter(|message| covers(which, page, message.place()))
                .map(|message| message.id)
                .collect(),
            false => BTreeSet::new(),
        };
        for (row, verification) in page.messages.iter().zip(known.verify_all(&page.messages)) {
            let is_expected = expected.remove(&row.id);
            match verification {
                Verification::Verified => same.push(row.id),
                _ if changed.contains(&row.id) => drop(outdated.insert(row.id)),
                _ if page.unreadable.contains(&row.id) => found.alters.push(row.id),
                Verification::Unverifiable => {}
                _ if is_expected || known.with_ids(row.id..=row.id).next().is_some() => {
                    found.alters.push(row.id)
                }
                _ => found.adds.push(row.id),
            }
        }
        found.lacks.extend(expected.difference(changed));
        let is_reached = |last| matches!(which, Which::Newest(_)) && known.reaches(last);
        let is_all_known = is_whole && (known.is_complete() || last.is_some_and(is_reached));
        Self { found, same, outdated, is_all_known }
    }

    /// Whether it is all as it is now.
    pub fn is_right(&self) -> bool {
        self.found.is_none() && self.outdated.is_empty()
    }

    /// Whether the hubs know enough to say that it is right and the `other` one is not, from which it `differs`. Of a search they cannot
    /// tell what it leaves out, but that a message which it has alone is there.
    pub fn is_borne_out(&self, differs: &Differences, other: &Self) -> bool {
        let is_there = |id: &u32| self.same.contains(id);
        self.found.is_none()
            && (self.is_all_known || !other.found.is_none() || differs.adds.iter().any(is_there))
    }
}

/// Whether a message that stands there would be on the page.
fn covers(which: Which, page: &Page, at: Position) -> bool {
    let last = page.messages.last().filter(|_| !page.is_complete);
    which.includes(at) && last.is_none_or(|last| !which.behind(last).includes(at))
}

fn place(row: &v1::MessageStored) -> Position {
    (row.shouted_at_s, row.id)
}

/// Whether two rows are one message to fingerprints and to what peers sign. What is empty may be written in two ways, so the rows
/// themselves are not compared.
fn are_same(one: &v1::MessageStored, other: &v1::MessageStored) -> bool {
    let [one, other] = [one, other].map(|row| {
        let mut bytes = Vec::new();
        shown::put(row, |part| bytes.extend_from_slice(part));
        bytes
    });
    one == other
}

#[cfg(test)]
mod tests {
    use loop_proto::v1::fact::Kind;

    use super::*;

    const NEWEST: Which = Which::Newest(None);

    fn message(id: u32) -> v1::MessageStored {
        let (text, shouted_at_s) = (format!("says {id}"), 100 + u64::from(id));
        v1::MessageStored { id, forum_id: 7, active: true, text, shouted_at_s, ..Default::default() }
    }

    fn page(ids: &[u32], is_complete: bool) -> Page {
        let messages = ids.iter().copied().map(message).collect();
        let (forum, subscriptions, said) = Default::default();
        Page { as_of: 9, forum, subscriptions, messages, is_complete, said, ..Page::default() }
    }

    fn facts(kind: Kind) -> v1::Facts {
        v1::Facts { facts: vec![v1::Fact { kind: Some(kind) }] }
    }

    fn between(which: Which, sent: &Page, others: &Page, since: &[(u64, v1::Facts)]) -> Differences {
        Differences::between(which, |_| true, sent, others, since)
    }

    #[test]
    fn what_is_left_out_made_up_or_rewritten_is_named_and_no_text_is() {
        let whole = page(&[9, 8, 7, 6, 5], true);
        let mut wrong = page(&[10, 9, 7, 6, 5], true);
        wrong.messages[2].text = "secret".into();
        let found = between(NEWEST, &wrong, &whole, &[]);
        assert_eq!((&*found.lacks, &*found.adds, &*found.alters), (&[8][..], &[10][..], &[7][..]));
        let words = found.in_words();
        assert_eq!(
            words,
            "it leaves out message 8; it alone has message 10; it has other words in message 7"
        );
        let other_way_round = between(NEWEST, &whole, &wrong, &[]);
        assert_eq!((other_way_round.lacks, other_way_round.adds), (vec![10], vec![8]));
        let many = Differences { lacks: (1..=9).collect(), ..Differences::default() };
        assert_eq!(many.in_words(), "it leaves out message 1, 2, 3, 4, 5 and 4 more");
        assert!(between(NEWEST, &whole, &whole, &[]).is_none());
    }

    #[test]
    fn no_id_and_id_0_are_the_same_here_as_they_are_in_fingerprints() {
        let whole = page(&[9, 8], true);
        let mut other = page(&[9, 8], true);
        (other.messages[0].author_id, other.messages[1].whisper_to_id) = (Some(0), Some(0));
        assert!(between(NEWEST, &other, &whole, &[]).is_none());
        other.messages[0].author_id = Some(1);
        assert_eq!(between(NEWEST, &other, &whole, &[]).alters, [9]);
    }

    #[test]
    fn a_page_that_ends_earlier_leaves_nothing_out_and_one_that_says_it_is_the_last_does() {
        let whole = page(&[9, 8, 7, 6, 5], true);
        assert!(between(NEWEST, &page(&[9, 8, 7], false), &whole, &[]).is_none());
        assert_eq!(between(NEWEST, &page(&[9, 8, 7], true), &whole, &[]).lacks, [5, 6]);
        let by_id = |ids: &[u32], is_complete| {
            between(Which::Above(4), &page(ids, is_complete), &page(&[5, 6, 7], true), &[])
        };
        assert!(by_id(&[5, 6], false).is_none());
        assert_eq!((by_id(&[5, 6], true).lacks, by_id(&[5, 7], false).lacks), (vec![7], vec![6]));
    }

    #[test]
    fn replicas_that_answer_one_after_the_other_while_people_write_agree() {
        // 6 was deleted, 10 was written, and 5, which somebody was still typing, was finished.
        let finished = v1::MessageStored { shouted_at_s: 500, ..message(5) };
        let since = [
            (11, facts(Kind::MessageRemoved(v1::MessageRemoved { id: 6, forum_id: 7 }))),
            (12, facts(Kind::MessageStored(message(10)))),
            (13, facts(Kind::MessageStored(finished.clone()))),
        ];
        let early = page(&[9, 8, 7, 6, 5], false);
        let mut late = page(&[10, 9, 8, 7, 4], false);
        late.messages.insert(0, finished);
        assert!(!between(NEWEST, &early, &late, &[]).is_none());
        assert!(between(NEWEST, &early, &late, &since).is_none());
        late.messages.remove(3);
        assert_eq!(between(NEWEST, &late, &early, &since).lacks, [8]);
    }

    #[test]
    fn who_agrees_with_the_log_is_right_whatever_others_say() {
        // 8 was written lately, and 6 deleted.
        let removed = v1::MessageRemoved { id: 6, forum_id: 7 };
        let log = [(11, facts(Kind::MessageStored(message(8)))), (12, facts(Kind::MessageRemoved(removed)))];
        let [honest, without_8, with_6] =
            [&[9, 8, 7, 5][..], &[9, 7, 5], &[9, 8, 7, 6, 5]].map(|ids| page(ids, true));
        let borne_out =
            |sent: &Page, others: &Page| between(NEWEST, sent, others, &[]).is_borne_out(sent, &log, 12);
        assert!(borne_out(&honest, &without_8) && borne_out(&honest, &with_6));
        assert!(!borne_out(&without_8, &honest) && !borne_out(&with_6, &honest));
        let deleted_since = between(NEWEST, &honest, &with_6, &[]).is_borne_out(&honest, &log, 11);
        assert!(!deleted_since, "who left 6 out before it was deleted was wrong");
        let mut other_words = page(&[9, 8, 7, 5], true);
        other_words.messages[1].text = "secret".into();
        assert!(borne_out(&honest, &other_words) && !borne_out(&other_words, &honest));
        assert!(!borne_out(&honest, &page(&[9, 8, 7], true)), "of 5 the log knows nothing any more");
    }

    #[test]
    fn of_a_search_only_what_was_looked_for_is_compared() {
        let about_tea = |row: &v1::MessageStored| row.text.contains("tea");
        let search = |sent: &Page, others: &Page| {
            Differences::between(Which::Newest(Some((200, 0))), about_tea, sent, others, &[])
        };
        let with_tea = |ids: &[u32], is_complete| {
            let mut page = page(ids, is_complete);
            page.messages.iter_mut().filter(|row| row.id % 2 == 0).for_each(|row| row.text = "tea".into());
            page
        };
        // A peer may send everything, and whoever has looked at enough the last that it has looked at.
        let (all, found) = (with_tea(&[9, 8, 7, 6, 5, 4], false), with_tea(&[8, 6, 4, 3], false));
        assert!(search(&all, &found).is_none() && search(&found, &all).is_none());
        assert_eq!(search(&with_tea(&[8, 4, 3], false), &all).lacks, [6]);
        let mut altered = all;
        altered.messages[1].text = "coffee".into();
        assert_eq!(search(&altered, &found).lacks, [8]);
    }
}
