//! Search in what was said in a forum: what is found, and its pages as JSON.
//!
//! Never knows where messages come from: whoever searches for somebody hands them over, newest first, until there are enough. The same
//! messages make the same pages, byte for byte, on every machine. So a page can be named by its hash before anybody asks for it, and
//! come from whoever has it.

use std::{collections::BTreeSet, fmt::Display};

use loop_proto::{content::ContentHash, uploads::UploadName, v1};

use super::{
    Answer, JSON,
    query::{self, Query},
    said, search,
};
use crate::{
    call::Call,
    encryption, json,
    language::Words,
    message::{Message, names::is_made_up},
    normalize,
    pictures::name_pictures,
    session::Session,
    text::without_pictures,
    view::{ReadView, Viewer},
};

/// Messages on a page.
const PAGE: usize = 20;
/// The last page that there may be.
const PAGES_MAX: usize = 50;
/// How many pages a page names that follow it, if it names any: the first one does, and each that no other one names.
const NAMED: usize = 2;
/// Longest search, characters.
const CHARS_MAX: usize = 100;
/// A row's text has this behind the author's name, so a search for it finds every message.
const IN_EVERY_ROW: &str = ":";
/// The word with which a row's text begins if its author has given no name, in lower case.
const NAMELESS: &str = "anon";

/// What somebody looks for: all of these words, each anywhere in a message, also within another word. Those in quotes
/// must stand together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sought {
    words: Vec<String>,
    /// Only hubs compare these, so that peers of all versions can be asked for the words.
    phrases: Vec<String>,
    /// The search has the name of a visitor who gave none, such as "Anonym 423". This is the first word of that name.
    nameless: Option<String>,
}

impl Sought {
    /// Reads what was typed; `None`: it is nothing, or too much.
    pub fn read(text: &str) -> Option<Self> {
        let text = normalize::for_search(text);
        let Query { words, phrases } = Query::parse(&text);
        let fits = text.chars().count() <= CHARS_MAX;
        let sought = Self { words, phrases, nameless: None };
        (!sought.words.is_empty() && fits).then_some(sought)
    }

    /// Makes the search find a visitor without a name by what readers see, such as "Anon 423", in any language.
    ///
    /// Rows have another number there, and the English word. So peers are not asked for these words, and the hub compares them.
    #[must_use]
    pub fn with_nameless_authors(mut self) -> Self {
        let is_label =
            |word: &str| Words::all().iter().any(|words| normalize::for_search(words.say("nobody")) == word);
        let is_name = |pair: &[String]| pair[1].parse::<u32>().is_ok() && is_label(&pair[0]);
        let Some(at) = self.words.windows(2).position(is_name) else { return self };
        let name: Vec<String> = self.words.drain(at..at + 2).collect();
        if name[0] == NAMELESS {
            self.words.push(NAMELESS.to_owned());
        } else if self.words.is_empty() {
            self.words.push(IN_EVERY_ROW.to_owned());
        }
        self.nameless = Some(name[0].clone());
        self.phrases.extend(name);
        self
    }

    /// The search that makes a peer of any version send a forum's encrypted rows. It tells the peer nothing.
    pub fn encrypted_rows() -> Self {
        let Query { words, phrases } = Query::parse(encryption::MARKER);
        Self { words, phrases, nameless: None }
    }

    /// Whether a peer takes encrypted rows for matches. All of them have the same text there.
    pub fn matches_encrypted_rows(&self) -> bool {
        self.has_words(encryption::MARKER)
    }

    /// Its words as one text, which can be read again.
    pub fn text(&self) -> String {
        self.words.join(" ")
    }

    /// Whether a message has all of its words. Its author's name is a part of it. Machines of all versions must find the same by this.
    pub fn is_in(&self, message: &v1::MessageStored) -> bool {
        self.has_words(&normalize::for_search(&message.text))
    }

    /// Whether a reader sees all of it there. Most addresses of pictures have the name of the site in them.
    pub fn is_seen_in(&self, message: &v1::MessageStored) -> bool {
        self.is_in(message) && {
            let has_all = |text: &str| {
                let seen = normalize::for_search(&without_pictures(text));
                self.has_words(&seen)
                    && self.phrases.iter().all(|phrase| query::plain(&seen).contains(phrase))
            };
            let read = Message::from_row(message);
            match read.author.id.filter(|_| is_made_up(read.author.shown)) {
                Some(user) => {
                    let label = self.nameless.as_deref().unwrap_or(NAMELESS);
                    has_all(&format!("{label} {user}: {}", read.text))
                }
                None => has_all(&message.text),
            }
        }
    }

    /// Whether a text that is normalised for searches has all of its words.
    pub fn has_words(&self, text: &str) -> bool {
        self.words.iter().all(|word| text.contains(word.as_str()))
    }
}

/// What a call asks for.
pub struct Wanted {
    /// What is looked for.
    pub sought: Sought,
    /// The pages that follow are to be named by SHA-224, by which clients check that were made after fugitive's plan.
    pub by_sha224: bool,
    /// Which page of it, from 1.
    page: usize,
}

impl Wanted {
    /// A page of what has these words. The error says which of the two is wrong.
    pub fn new(words: &str, page: usize) -> Result<Self, String> {
        let sought = Sought::read(words)
            .ok_or(format!("q must say what to look for, in at most {CHARS_MAX} characters"))?
            .with_nameless_authors();
        match page {
            1..=PAGES_MAX => Ok(Self { sought, by_sha224: false, page }),
            _ => Err(format!("page must be a number from 1 to {PAGES_MAX}")),
        }
    }

    /// Reads a call. An error: the refusal of one that looks for nothing, or for a page that there cannot be.
    pub fn of(call: &Call) -> Result<Self, Answer> {
        let params = &call.request.params;
        let page =
            params.text("page").filter(|text| !text.is_empty()).map_or(1, |text| text.parse().unwrap_or(0));
        let wanted = Self::new(&params.text("q").unwrap_or_default(), page)
            .map_err(|why| Answer::refused(400, &why))?;
        Ok(Self { by_sha224: params.text("hash").is_some_and(|hash| hash == "sha224"), ..wanted })
    }
}

/// One page of what was found.
pub struct FoundPage<'a> {
    /// The newest first.
    pub rows: &'a [v1::MessageStored],
    /// There is a next page.
    pub more: bool,
    /// Older messages may be missing.
    pub unsearched: bool,
}

/// A search under way: for whom it is, and what it has found.
pub struct Search<'a> {
    /// `None`: whoever asks may not read this forum.
    viewer: Option<Viewer<'a>>,
    wanted: &'a Wanted,
    /// Messages found, those of earlier pages included.
    found: BTreeSet<u32>,
    /// Those from the wanted page on.
    shown: Vec<v1::MessageStored>,
    /// The first of these, behind the wanted page, that not everybody may read.
    private_at: Option<usize>,
    /// How many were found before some may have been missed.
    sure: Option<usize>,
    has_private_match: bool,
}

impl<'a> Search<'a> {
    /// Begins one, for whoever `session` and `view` say it is.
    pub fn begin<V: ReadView>(ip: &'a str, wanted: &'a Wanted, session: Session<'_>, view: &V) -> Self {
        let viewer = search::viewer(ip, session, view);
        let (found, shown) = Default::default();
        Self { viewer, wanted, found, shown, private_at: None, sure: None, has_private_match: false }
    }

    /// Whether whoever asks is shown nothing of the forum.
    pub fn is_shut_out(&self) -> bool {
        self.viewer.is_none()
    }

    /// Whether no further message would change it. One more is needed than is told, by which it is known whether there are more.
    pub fn is_over(&self) -> bool {
        let last = self.wanted.page + if self.names_others() { NAMED } else { 0 };
        self.viewer.is_none() || self.found.len() > last * PAGE
    }

    /// Whether a message is for this reader, and has what is looked for.
    pub fn matches(&self, message: &v1::MessageStored) -> bool {
        said::is_said(message)
            && self.viewer.as_ref().is_some_and(|viewer| viewer.sees(message))
            && self.wanted.sought.is_seen_in(message)
    }

    /// Whether it has taken a private message. The words of the search are then a part of that message.
    pub const fn has_private_match(&self) -> bool {
        self.has_private_match
    }

    /// Takes the next older message, if it is one for this reader and has what is looked for.
    pub fn take(&mut self, message: &v1::MessageStored) {
        if self.is_over() || !self.matches(message) {
            return;
        }
        self.has_private_match |= encryption::has_recipient(message);
        // One that was written anew meanwhile may come twice.
        if self.found.insert(message.id) && self.found.len() > (self.wanted.page - 1) * PAGE {
            if self.shown.len() >= PAGE && !message.whisper_to_address.is_empty() {
                self.private_at.get_or_insert(self.shown.len());
            }
            self.shown.push(message.clone());
        }
    }

    /// From here on messages may be missed: nobody looks at them, or nobody can tell whether those that come are all. Each page that this
    /// can change says so.
    pub fn give_up(&mut self) {
        if !self.is_over() {
            self.sure.get_or_insert(self.found.len());
        }
    }

    /// The wanted page. Others that it names have the hash that `hash` makes of their bytes. Browsers tell one another such hashes, and
    /// give the page to whoever names one: so none is named, nor any behind it, that has a whisper in it. `picture`: what the hubs know of
    /// one.
    pub fn answer<H: Display>(
        self,
        picture: impl Fn(UploadName) -> Option<(ContentHash, u64)>,
        hash: impl Fn(&[u8]) -> H,
    ) -> Answer {
        let page = |after| {
            let mut json = self.json(after);
            name_pictures(&mut json, &picture);
            json
        };
        let mut body = page(0);
        if self.names_others() {
            let name = |after| {
                let page = page(after);
                format!(r#"{{"hash":"{}","size":{}}}"#, hash(&page), page.len())
            };
            let next: Vec<String> = self.named().map(name).collect();
            body.pop();
            body.extend_from_slice(format!(r#","next":[{}]}}"#, next.join(",")).as_bytes());
        }
        Answer { status: 200, content_type: JSON, body, ..Answer::default() }
    }

    fn names_others(&self) -> bool {
        self.wanted.page % (NAMED + 1) == 1
    }

    /// The wanted page, and then those that it names.
    pub fn pages(&self) -> impl Iterator<Item = FoundPage<'_>> {
        std::iter::once(0).chain(self.named()).map(|after| self.page(after))
    }

    /// How many pages after the wanted one those are that it names.
    fn named(&self) -> impl Iterator<Item = usize> {
        let exists = |after: &usize| self.wanted.page + after <= PAGES_MAX && self.shown.len() > after * PAGE;
        let is_public = |after: &usize| self.private_at.is_none_or(|at| at >= (after + 1) * PAGE);
        (1..=NAMED).filter(|_| self.names_others()).filter(exists).filter(is_public)
    }

    /// The page so many after the wanted one.
    fn page(&self, after: usize) -> FoundPage<'_> {
        let number = self.wanted.page + after;
        let goes_on = self.shown.len() > (after + 1) * PAGE;
        let more = goes_on && number < PAGES_MAX;
        let may_lack = |sure: usize| !more || sure < number * PAGE;
        let rows = self.shown.chunks(PAGE).nth(after).unwrap_or_default();
        FoundPage { rows, more, unsearched: (goes_on && !more) || self.sure.is_some_and(may_lack) }
    }

    fn json(&self, after: usize) -> Vec<u8> {
        let FoundPage { rows, more, unsearched } = self.page(after);
        let mut out = format!(r#"{{"page":{},"res":["#, self.wanted.page + after).into_bytes();
        let elements = self.viewer.iter().flat_map(|viewer| rows.iter().map(move |row| element(row, viewer)));
        out.extend(elements.collect::<Vec<_>>().join(&b','));
        out.extend_from_slice(format!(r#"],"more":{more},"unsearched":{unsearched}}}"#).as_bytes());
        out
    }
}

fn element(message: &v1::MessageStored, viewer: &Viewer<'_>) -> Vec<u8> {
    let mut out = Vec::with_capacity(message.html.len() + 64);
    out.extend_from_slice(b"{\"id\":");
    json::number(&mut out, message.id.into());
    out.extend_from_slice(b",\"text\":");
    json::plain_string(&mut out, &message.html);
    out.extend_from_slice(b",\"at\":");
    json::number(&mut out, message.shouted_at_s);
    out.extend_from_slice(if viewer.is_whisper(message) {
        b",\"whisper\":true}"
    } else {
        b",\"whisper\":false}"
    });
    out
}

#[cfg(test)]
mod tests {
    use loop_proto::{
        ids::{ForumId, HubTime},
        v1::MessageStatus,
    };
    use serde_json::Value;

    use super::*;
    use crate::{
        Given, Whole,
        window::{ForumWindow, Rows},
    };

    /// This user searches. Their session has the address 192.97.98.99.
    const READER: u32 = 414;

    fn message(id: u32, text: &str) -> v1::MessageStored {
        let (text, html) = (text.to_owned(), format!("<b>{text}</b>"));
        v1::MessageStored {
            id,
            active: true,
            text,
            html,
            shouted_at_s: 1000 + u64::from(id),
            ..Default::default()
        }
    }

    /// Stands for a hash: the same for the same bytes only.
    fn sum(bytes: &[u8]) -> ContentHash {
        let mut sum = [0_u8; 32];
        for (at, byte) in bytes.iter().enumerate() {
            sum[at % 32] = sum[at % 32].wrapping_mul(31).wrapping_add(*byte);
        }
        ContentHash(sum)
    }

    /// There is one.
    fn picture(name: UploadName) -> Option<(ContentHash, u64)> {
        (name.user == 7).then_some((ContentHash([1; 32]), 5))
    }

    /// What is answered where these messages are, the newest first, and whether all of them were needed. `sure`: behind so many of them
    /// some may be missing.
    fn answer(query: &str, messages: &[v1::MessageStored], sure: Option<usize>) -> (Answer, bool) {
        let forum = v1::ForumStored { id: 7, ..Default::default() };
        let window = ForumWindow::new(Rows { forum: Some(forum), ..Rows::default() }, 10);
        let request = v1::ClientRequest {
            query: query.to_owned().into(),
            session_id: "abc".into(),
            ..Default::default()
        };
        let call = Call::read(&request, ForumId::new(7), Given::default(), HubTime(0)).unwrap();
        let wanted = match Wanted::of(&call) {
            Ok(wanted) => wanted,
            Err(refusal) => return (refusal, false),
        };
        let reader = v1::SessionRecord { user_id: READER, ..Default::default() };
        let mut search =
            Search::begin(&call.request.ip, &wanted, Session::of(Some(&reader)), &Whole(&window));
        let (first, rest) = messages.split_at(sure.unwrap_or(messages.len()));
        first.iter().for_each(|message| search.take(message));
        if sure.is_some() {
            search.give_up();
        }
        rest.iter().for_each(|message| search.take(message));
        let needed_all = !search.is_over();
        (search.answer(picture, sum), needed_all)
    }

    fn page(query: &str, messages: &[v1::MessageStored]) -> Value {
        serde_json::from_slice(&answer(query, messages, None).0.body).unwrap()
    }

    fn ids(page: &Value) -> Vec<u64> {
        page["res"].as_array().unwrap().iter().map(|message| message["id"].as_u64().unwrap()).collect()
    }

    #[test]
    fn all_words_must_be_there_in_any_case_and_order() {
        let text = "Zoë: Ещё ЧАЮ, Ærø and ΤΣΆΙ";
        for query in ["чаю", "zoë ærø", "ÆRØ  ЕЩЁ", "nd", "τσάι", ": ", "zoe"] {
            assert!(Sought::read(query).unwrap().is_in(&message(1, text)), "{query}");
        }
        for query in ["zoey", "чаю coffee"] {
            assert!(!Sought::read(query).unwrap().is_in(&message(1, text)), "{query}");
        }
        for nothing in ["", " \n", &"x".repeat(101)] {
            assert_eq!(Sought::read(nothing), None);
        }
        let longest = Sought::read(&"İ".repeat(50)).unwrap();
        assert_eq!(
            Sought::read(&longest.text()).unwrap().words,
            longest.words,
            "peers read what hubs have read"
        );
    }

    #[test]
    fn a_reader_finds_what_was_said_and_what_was_whispered_to_them() {
        let whisper =
            v1::MessageStored { whisper_to_address: "192.97.98.99".into(), ..message(9, "tea for two") };
        let typed = v1::MessageStored { status: MessageStatus::Typing.into(), ..message(8, "tea") };
        let to_reader = v1::MessageStored {
            whisper_to_address: "192.97.98.99".into(),
            whisper_to_id: Some(READER),
            ..message(7, "tea?")
        };
        let hidden = v1::MessageStored { active: false, ..message(6, "tea") };
        let again = message(5, "Tea \"5\"");
        let all = [whisper, typed, to_reader, hidden, again.clone(), again, message(4, "coffee")];
        let (found, needed_all) = answer("q=TEA", &all, None);
        assert!(needed_all && found.content_type == JSON);
        let wanted = concat!(
            r#"{"page":1,"res":[{"id":7,"text":"<b>tea?</b>","at":1007,"whisper":true},"#,
            r#"{"id":5,"text":"<b>Tea \"5\"</b>","at":1005,"whisper":false}],"#,
            r#""more":false,"unsearched":false,"next":[]}"#
        );
        assert_eq!(String::from_utf8(found.body).unwrap(), wanted);
        let (cut, _) = answer("q=TEA", &all, Some(all.len()));
        assert!(String::from_utf8(cut.body).unwrap().contains(r#""unsearched":true"#));
    }

    #[test]
    fn a_visitor_without_a_name_is_found_by_the_name_that_readers_see() {
        let by = |user, id, text| v1::MessageStored { author_id: Some(user), ..message(id, text) };
        let all = [
            by(7, 5, "Ann: thanks, @Anon 423"),
            by(8, 4, "Ben: Anonym 423 was here"),
            by(423, 3, "Anon 07 ➁: cake"),
            by(423, 2, "Anon 07: tea"),
            by(555, 1, "Anon 07: tea"),
        ];
        for (query, found) in [
            ("Anon+423", vec![5, 4, 3, 2]),
            ("%22anon+423%22", vec![5, 3, 2]),
            ("tea+Anon+423", vec![2]),
            ("Anonym+423", vec![4, 3, 2]),
            ("An%C3%B4nimo+555", vec![1]),
            ("Anon+07", vec![]),
        ] {
            assert_eq!(ids(&page(&format!("q={query}"), &all)), found, "{query}");
        }
        for typed in ["Anon 423", "Anonyme 423", "زائر 423", "ゲスト 423", "访客 423 tea"] {
            let sought = Wanted::new(typed, 1).unwrap().sought;
            assert!(sought.is_seen_in(&all[3]), "{typed}");
            assert!(Sought::read(&sought.text()).unwrap().is_in(&all[3]), "a peer finds it too: {typed}");
        }
    }

    #[test]
    fn a_word_in_a_pictures_address_is_not_found_and_one_in_a_link_is() {
        let all = [
            message(3, "Ann: http://teahouse.example/images/im/upl7-1.jpg\r\nhello"),
            message(2, "Ann: http://teahouse.example/menu"),
            message(1, "Ann: tea http://elsewhere.example/cup.jpg"),
        ];
        assert_eq!(ids(&page("q=tea", &all)), [2, 1]);
        assert_eq!(ids(&page("q=hello+ann", &all)), [3]);
    }

    // Shows fugitive 25.
    #[test]
    fn the_first_page_names_the_next_two_by_what_they_are_when_somebody_asks_for_them() {
        let messages: Vec<_> = (1..=105).rev().map(|id| message(id, "tea /images/im/upl7-1.jpg")).collect();
        let first = page("q=tea", &messages);
        assert_eq!((ids(&first).len(), ids(&first)[0], &first["more"]), (20, 105, &Value::Bool(true)));
        let next = first["next"].as_array().unwrap();
        assert_eq!(next.len(), 2);
        for (number, named) in (2..).zip(next) {
            let (asked_for, needed_all) = answer(&format!("q=tea&page={number}"), &messages, None);
            assert!(!needed_all, "nobody looks at more than it takes");
            assert_eq!(named["hash"], sum(&asked_for.body).to_string());
            assert_eq!(named["size"], asked_for.body.len());
            let asked_for: Value = serde_json::from_slice(&asked_for.body).unwrap();
            assert_eq!(asked_for["img_hash"]["/images/im/upl7-1.jpg"]["size"], 5);
        }
        // Whoever reads on asks for the fourth, which names the next.
        let fourth = page("q=tea&page=4", &messages);
        assert_eq!((ids(&fourth)[0], fourth["next"].as_array().unwrap().len()), (45, 2));
        assert_eq!(ids(&page("q=tea&page=6", &messages)), [5, 4, 3, 2, 1]);
    }

    #[test]
    fn a_page_that_may_lack_something_says_so_and_no_other_one_does() {
        let all: Vec<_> = (1..=65).rev().map(|id| message(id, "tea")).collect();
        for (sure, number) in (0..all.len()).flat_map(|sure| (1..=4).map(move |number| (sure, number))) {
            let query = format!("q=tea&page={number}");
            let read = |messages: &[v1::MessageStored]| -> Value {
                serde_json::from_slice(&answer(&query, messages, Some(sure)).0.body).unwrap()
            };
            let (whole, says_so) = (page(&query, &all), Value::Bool(true));
            assert_eq!(read(&all)["unsearched"] == says_so, sure < 20 * number, "{sure} {number}");
            // Somebody hides the next one, or all that are left.
            for left in [[&all[..sure], &all[sure + 1..]].concat(), all[..sure].to_vec()] {
                let found = read(&left);
                let is_same = found["res"] == whole["res"] && found["more"] == whole["more"];
                assert!(is_same || found["unsearched"] == says_so, "{sure} {number}");
            }
        }
    }

    #[test]
    fn no_page_is_named_that_has_a_whisper_in_it() {
        for (whispered, named) in [(100, 2), (50, 1), (70, 0)] {
            let mut messages: Vec<_> = (1..=105).rev().map(|id| message(id, "tea")).collect();
            let whisper = messages.iter_mut().find(|message| message.id == whispered).unwrap();
            whisper.whisper_to_address = "192.97.98.99".into();
            whisper.whisper_to_id = Some(READER);
            let first = page("q=tea", &messages);
            assert_eq!(first["next"].as_array().unwrap().len(), named, "{whispered} is whispered");
            assert_eq!(ids(&page("q=tea&page=3", &messages))[0], 65, "and its reader finds it all the same");
        }
    }

    #[test]
    fn what_looks_for_nothing_and_pages_that_cannot_be_are_refused() {
        for query in ["", "q=", "q=+", "q=tea&page=0", "q=tea&page=51", "q=tea&page=-1", "q=tea&page=x"] {
            assert_eq!(answer(query, &[], None).0.status, 400, "{query}");
        }
        assert!(page("q=tea&page=50", &[])["res"].as_array().unwrap().is_empty());
    }
}
