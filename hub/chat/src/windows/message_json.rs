//! Keeps the JSON of a window's messages, from which the API's newest page is joined.
//!
//! Each request looks up what the authors are to the forum's site, so only a new version of a message has to remove its JSON. A page
//! without private messages, mentions and images is also kept whole, until the window changes.

use std::collections::BTreeMap;

use loop_proto::v1;

use crate::describe::{Describer, Standing, names_people};

/// This is more than the longest page. Readers who see different private messages need different ones.
const MESSAGES_MAX: usize = 256;
/// An entry costs about so much beside its JSON.
const ENTRY_BYTES: usize = 80;

/// The JSON of some of a window's messages, by their ids.
#[derive(Default)]
pub(super) struct MessageJson {
    entries: BTreeMap<u32, Entry>,
    bytes: usize,
    /// Nothing is kept for a window's first list, because a crawler never comes back.
    was_listed: bool,
}

struct Entry {
    json: Box<[u8]>,
    standing: Standing,
}

impl Entry {
    fn bytes(&self) -> usize {
        ENTRY_BYTES + self.json.len()
    }
}

/// The JSON of a page's messages, with commas between them.
pub(crate) struct JoinedPage {
    pub json: Vec<u8>,
    /// The page was asked for with this limit.
    pub limit: usize,
    /// This is the anchor of the next page, if there is one.
    pub older: Option<String>,
    /// The JSON is valid for as long as its authors have these standings. Without them, it is valid for one request only.
    pub authors: Option<Vec<(u32, Standing)>>,
}

impl JoinedPage {
    /// Returns whether a request with this limit would get the same JSON now.
    pub fn serves(&self, limit: usize, describer: &Describer<'_>) -> bool {
        let is_unchanged = |(user, standing): &(u32, Standing)| describer.standing(*user) == *standing;
        self.limit == limit && self.authors.as_ref().is_some_and(|authors| authors.iter().all(is_unchanged))
    }

    /// Returns what it costs in memory.
    pub fn bytes(&self) -> usize {
        self.json.capacity() + self.authors.as_deref().map_or(0, size_of_val)
    }
}

impl MessageJson {
    /// Returns the authors of these messages with their standings, if the JSON of each one is kept.
    pub fn authors_of(&self, rows: &[&v1::MessageStored]) -> Option<Vec<(u32, Standing)>> {
        rows.iter()
            .map(|row| Some((row.author_id.unwrap_or(0), self.entries.get(&row.id)?.standing)))
            .collect()
    }

    /// Appends these messages to `out`, with commas between them.
    pub fn write(&mut self, rows: &[&v1::MessageStored], describer: &Describer<'_>, out: &mut Vec<u8>) {
        let keeps = std::mem::replace(&mut self.was_listed, true);
        for (at, row) in rows.iter().enumerate() {
            if at > 0 {
                out.push(b',');
            }
            let standing = describer.standing(row.author_id.unwrap_or(0));
            if let Some(entry) = self.entries.get(&row.id).filter(|entry| entry.standing == standing) {
                out.extend_from_slice(&entry.json);
                continue;
            }

            self.forget(row.id);
            let start = out.len();
            serde_json::to_writer(&mut *out, &describer.message(row)).expect("it has only plain values");
            // Any later message can change whom a mention or a recipient's id stands for.
            if keeps && !names_people(row) && standing.allows_keeping_json_of(row) {
                self.keep(row.id, Entry { json: out[start..].into(), standing });
            }
        }
    }

    fn keep(&mut self, id: u32, entry: Entry) {
        if let Some(oldest) = self.entries.keys().next().filter(|_| self.entries.len() == MESSAGES_MAX) {
            self.forget(*oldest);
        }
        self.bytes += entry.bytes();
        self.entries.insert(id, entry);
    }

    /// Drops the JSON of a message that has changed or is gone.
    pub fn forget(&mut self, id: u32) {
        self.bytes -= self.entries.remove(&id).map_or(0, |entry| entry.bytes());
    }

    /// Returns what all entries cost in memory.
    pub const fn bytes(&self) -> usize {
        self.bytes
    }
}

#[cfg(test)]
mod tests {
    use loop_atomjump::People;
    use loop_raft_store::machine::{HubState, sites::Value};

    use super::*;
    use crate::test_site::{SITE, TestSite};

    fn row(id: u32, author: u32, name: &str, text: &str) -> v1::MessageStored {
        v1::MessageStored {
            id,
            active: true,
            author_id: Some(author),
            author_name: name.to_owned(),
            text: format!("{name}: {text}"),
            ..Default::default()
        }
    }

    fn written(json: &mut MessageJson, state: &HubState, rows: &[v1::MessageStored]) -> String {
        let people = People::default();
        let describer = Describer::in_scope(state, Some(SITE), &people);
        let mut out = Vec::new();
        json.write(&Vec::from_iter(rows), &describer, &mut out);
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn kept_json_follows_the_roles_and_names_of_its_authors() {
        let mut site = TestSite::new(false);
        let rows = [row(3, 414, "Ann", "tea"), row(2, 40, "Ben", "cake"), row(1, 40, "Anon 12", "milk")];
        let mut json = MessageJson::default();
        let mut expect = |site: &TestSite, part: &str| {
            let anew = written(&mut MessageJson::default(), &site.state(), &rows);
            assert!(anew.contains(part), "{anew}");
            for _ in 0..3 {
                assert_eq!(written(&mut json, &site.state(), &rows), anew);
            }
            assert!(json.bytes() > 0);
        };
        let record = |name: &str, moderators| {
            let settings = Some(v1::SiteSettings { name: name.to_owned(), ..Default::default() });
            Value::Site(Box::new(v1::SiteRecord { moderators, settings, ..Default::default() }))
        };

        expect(&site, "Anon 40");
        assert_eq!(site.sign_on(1), 414);
        expect(&site, "signed_on");
        site.store(record("Tea shop", vec![40]));
        expect(&site, "Tea shop");
        site.store(record("Cake shop", vec![40]));
        expect(&site, "Cake shop");
        site.store(record("Cake shop", vec![]));
        expect(&site, "Anon 40");
    }

    #[test]
    fn a_joined_page_serves_only_its_limit_and_the_standings_that_it_was_made_with() {
        let mut site = TestSite::new(false);
        let rows = [row(2, 414, "Ann", "tea"), row(1, 40, "Anon 12", "milk")];
        let mut json = MessageJson::default();
        let mut joined = |site: &TestSite| {
            written(&mut json, &site.state(), &rows);
            JoinedPage {
                json: Vec::new(),
                limit: 25,
                older: None,
                authors: json.authors_of(&Vec::from_iter(&rows)),
            }
        };
        let serves = |page: &JoinedPage, limit, site: &TestSite| {
            page.serves(limit, &Describer::in_scope(&site.state(), Some(SITE), &People::default()))
        };

        assert!(!serves(&joined(&site), 25, &site), "nothing is kept of a first list");
        let page = joined(&site);
        assert!(serves(&page, 25, &site) && !serves(&page, 24, &site));
        site.sign_on(1);
        assert!(!serves(&page, 25, &site) && serves(&joined(&site), 25, &site));

        // A moderator without a name is shown under the site's, which can change at any time.
        site.store(Value::Site(Box::new(v1::SiteRecord { moderators: vec![40], ..Default::default() })));
        assert!(joined(&site).authors.is_none());
    }

    #[test]
    fn json_is_kept_from_the_second_list_on_within_a_limit_and_never_with_an_image_or_a_mention() {
        let state = TestSite::new(false).state();
        let mut json = MessageJson::default();
        let rows = Vec::from_iter((1..=300).map(|id| row(id, 9, "Ann", "tea")));
        written(&mut json, &state, &rows);
        assert_eq!(json.bytes(), 0);
        written(&mut json, &state, &rows);
        assert_eq!(json.entries.len(), MESSAGES_MAX);
        (1..=300).for_each(|id| json.forget(id));
        assert_eq!(json.bytes(), 0);

        let image = row(1, 9, "Ann", "http://example.org/images/im/upl9-12345678.jpg");
        written(&mut json, &state, &[image, row(2, 9, "Ann", "hello @Ben")]);
        assert_eq!(json.bytes(), 0);
    }
}
