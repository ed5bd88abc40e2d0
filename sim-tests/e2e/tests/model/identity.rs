//! Draws the changes of identity at a desk: guests who log in or sign on, further devices and logouts, among notes, documents, bans
//! and erasures.
//!
//! After each step every browser reads exactly its person's conversations, and the inbox says whose each one is.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use loop_sim_tests::{documents, installation::Installation, site::Person};
use rand::{RngExt, SeedableRng, rngs::StdRng, seq::IndexedRandom};
use serde_json::{Value, json};

use super::world::{items, text};
use crate::{
    access::texts,
    desks::{conversations, create_desk, key_of},
    erasure::{await_deletion, files_with},
    sites::token,
};

/// Two addresses of accounts, and two subjects of single sign-on.
const IDENTITIES: [&str; 4] = ["una@example.org", "uwe@example.org", "sub-sam", "sub-sue"];
const BROWSERS: u16 = 4;

/// A user as the model knows them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct User {
    id: u64,
    /// An index of [`IDENTITIES`]; `None`: a guest.
    identity: Option<usize>,
}

#[derive(Clone, Debug)]
struct Talk {
    id: String,
    forum: String,
    /// Who has begun it. The team keeps calling them so.
    first: u64,
    holder: u64,
    texts: BTreeSet<String>,
    notes: BTreeSet<String>,
    /// Each has the marker in its bytes, and its path.
    documents: Vec<(String, String)>,
}

struct World {
    hub: Installation,
    owner: Person,
    desk: String,
    /// The requests that sign on, by identity.
    tokens: Vec<Value>,
    /// Each with its user, once it has one.
    browsers: Vec<(Person, Option<u64>)>,
    users: Vec<User>,
    /// The one with the newest question is the last.
    talks: Vec<Talk>,
    bans: Vec<User>,
    erased: Vec<String>,
    random: StdRng,
}

impl World {
    async fn new(seed: u64) -> Result<Self> {
        let hub = Installation::standalone().await?;
        let owner = Person::with_account(&hub.url, "Olga", 1).await?;
        let desk = create_desk(&owner).await?;
        owner.act(&desk, "", json!({"configure": {"name": "Tea", "allow_floods": true}})).await?;
        // Only a desk that is not confined has its texts encrypted.
        if seed % 2 == 1 {
            hub.done(&format!("confine site {desk} --off")).await?;
        }
        let key = key_of(&owner, &desk).await?;
        let sign = |sub: &&str| token(&key, json!({"sub": sub, "name": "Customer"}), 36_000);
        let browser = |number| Ok((Person::new(&hub.url, &format!("Guest {number}"), 2 + number)?, None));
        let (tokens, browsers) = (
            IDENTITIES.iter().map(sign).collect::<Result<_>>()?,
            (0..BROWSERS).map(browser).collect::<Result<_>>()?,
        );
        let (users, talks, bans, erased) = Default::default();
        let random = StdRng::seed_from_u64(seed);
        Ok(Self { hub, owner, desk, tokens, browsers, users, talks, bans, erased, random })
    }

    fn forum(&self) -> String {
        format!("{}/chat", self.desk)
    }

    fn user(&self, id: Option<u64>) -> Option<User> {
        self.users.iter().copied().find(|user| Some(user.id) == id)
    }

    async fn step(&mut self, number: usize) -> Result<String> {
        let at = self.random.random_range(0..self.browsers.len());
        let (user, talk) = (self.user(self.browsers[at].1), self.talks.choose(&mut self.random).cloned());
        let identity = self.random.random_range(0..IDENTITIES.len());
        match (self.random.random_range(0..24), user, talk) {
            (0..3, _, Some(talk)) => self.answer(&talk, format!("answer{number:04}zq")).await,
            (3..8, Some(User { identity: None, .. }), _) | (3, None, _) => self.identify(at, identity).await,
            (3..8, Some(_), _) | (8, ..) => {
                self.browsers[at].0.form("logout.php", &[], &[]).await?;
                self.browsers[at].1 = None;
                Ok(format!("browser {at} logs out"))
            }
            (9, _, Some(talk)) => self.ban(&talk).await,
            (10, ..) if !self.bans.is_empty() => {
                let user_id = self.bans.remove(0).id;
                self.owner.act(&self.desk, "", json!({"unban": {"user_id": user_id}})).await?;
                Ok(format!("{user_id} is unbanned"))
            }
            (11, Some(user), _) => self.erase(at, user).await,
            (12..14, _, Some(talk)) => self.note(&talk, format!("note{number:04}zq")).await,
            (14, _, Some(talk)) => self.send_document(&talk, format!("document{number:04}zq")).await,
            (15, _, Some(talk)) => self.erase_for_team(&talk).await,
            _ => self.ask(at, format!("question{number:04}zq")).await,
        }
    }

    async fn ask(&mut self, at: usize, question: String) -> Result<String> {
        let (mut browser, user) = (self.browsers[at].0.clone(), self.user(self.browsers[at].1));
        let covers = |ban: &User, user: User| {
            ban.id == user.id || ban.identity.is_some() && ban.identity == user.identity
        };
        let is_banned = user.is_some_and(|user| self.bans.iter().any(|ban| covers(ban, user)));
        let post = json!({"forum": self.forum(), "text": question});
        let mut posted = browser.api("POST messages", &post).await?;
        if user.is_none() && posted.json()["code"] == "SESSION_ENDED" {
            // The chat page continues in a new session too.
            browser.session = text(&browser.call("POST sessions", "").await?["session"]).to_owned();
            self.browsers[at].0 = browser.clone();
            posted = browser.api("POST messages", &post).await?;
        }
        ensure!(posted.status == if is_banned { 403 } else { 201 }, "{user:?}: {posted:?}");
        if is_banned {
            return Ok(format!("browser {at} is refused"));
        }

        let id = browser.user().await?;
        self.users.extend(user.is_none().then_some(User { id, identity: None }));
        self.browsers[at].1 = Some(id);
        let mut talk = match self.talks.iter().rposition(|talk| talk.holder == id) {
            Some(newest) => self.talks.remove(newest),
            None => {
                let listed = conversations(&self.owner, &self.desk).await?[0].take();
                let [name, forum] = ["id", "forum"].map(|field| text(&listed[field]).to_owned());
                Talk {
                    id: name,
                    forum,
                    first: id,
                    holder: id,
                    texts: BTreeSet::new(),
                    notes: BTreeSet::new(),
                    documents: Vec::new(),
                }
            }
        };
        talk.texts.insert(question);
        self.talks.push(talk);
        Ok(format!("browser {at} asks as {id}"))
    }

    async fn answer(&mut self, talk: &Talk, answer: String) -> Result<String> {
        let to = if self.random.random() { talk.first } else { talk.holder };
        self.owner.call("POST messages", json!({"forum": talk.forum, "to": to, "text": answer})).await?;
        self.talks.iter_mut().find(|one| one.id == talk.id).context("no talk")?.texts.insert(answer);
        Ok(format!("{to} is answered"))
    }

    async fn note(&mut self, talk: &Talk, note: String) -> Result<String> {
        self.owner
            .call("POST messages", json!({"forum": talk.forum, "to_staff": true, "text": note}))
            .await?;
        self.talks.iter_mut().find(|one| one.id == talk.id).context("no talk")?.notes.insert(note);
        Ok(format!("{} gets a note", talk.holder))
    }

    async fn send_document(&mut self, talk: &Talk, marker: String) -> Result<String> {
        let path =
            documents::upload(&self.owner, &talk.forum, "a.pdf", &documents::pdf(&marker, 200)).await?;
        let url = format!("{}{path}", self.hub.url);
        self.talks
            .iter_mut()
            .find(|one| one.id == talk.id)
            .context("no talk")?
            .documents
            .push((marker, path));
        if self.random.random() { self.note(talk, url).await } else { self.answer(talk, url).await }
    }

    /// A guest, or somebody who has not written, logs in or signs on.
    async fn identify(&mut self, at: usize, identity: usize) -> Result<String> {
        let (mut browser, guest) = self.browsers[at].clone();
        if IDENTITIES[identity].contains('@') {
            browser.log_in(IDENTITIES[identity]).await?;
        } else {
            let reply = browser.act(&self.desk, "", self.tokens[identity].clone()).await?;
            text(&reply["session"]).clone_into(&mut browser.session);
        }
        let heir = User { id: browser.user().await?, identity: Some(identity) };
        let known = self.users.iter().find(|user| user.identity == heir.identity);
        ensure!(known.is_none_or(|known| *known == heir), "{heir:?} was {known:?}");
        // Whoever comes to this browser next has the session from before.
        let left = texts(&self.browsers[at].0, &self.forum()).await?;
        ensure!(left.is_empty(), "the guest's session still reads {left:?}");

        self.browsers[at] = (browser, Some(heir.id));
        self.users.retain(|user| Some(user.id) != guest && *user != heir);
        self.users.push(heir);
        self.talks
            .iter_mut()
            .filter(|talk| Some(talk.holder) == guest)
            .for_each(|talk| talk.holder = heir.id);
        let has_own_ban = Some(heir.id) != guest && self.bans.iter().any(|ban| ban.id == heir.id);
        self.bans.iter_mut().filter(|ban| Some(ban.id) == guest && !has_own_ban).for_each(|ban| *ban = heir);
        // A ban that cannot move still covers the guest's account.
        let left_behind = self.bans.iter_mut().filter(|ban| Some(ban.id) == guest);
        left_behind
            .filter(|_| IDENTITIES[identity].contains('@'))
            .for_each(|ban| ban.identity = heir.identity);
        Ok(format!("browser {at} goes from {guest:?} to {heir:?}"))
    }

    /// By the author of its first message.
    async fn ban(&mut self, talk: &Talk) -> Result<String> {
        self.owner.act(&self.desk, "", json!({"ban": {"user_id": talk.first}})).await?;
        let user = self.user(Some(talk.holder)).context("no holder")?;
        self.bans.retain(|ban| ban.id != user.id);
        self.bans.push(user);
        Ok(format!("{user:?} is banned as {}", talk.first))
    }

    async fn erase(&mut self, at: usize, user: User) -> Result<String> {
        let export = self.browsers[at].0.act("", "", json!({"export_data": {}})).await?.to_string();
        let mut theirs = self.forget_talks(user);
        theirs.retain(|one| one.starts_with("question"));
        ensure!(
            export.matches("question").count() == theirs.len()
                && theirs.iter().all(|one| export.contains(one)),
            "the export of {theirs:?} is {export}"
        );

        self.browsers[at].0.act("", "", json!({"erase_self": {}})).await?;
        self.forget_user(user);
        Ok(format!("{user:?} is erased"))
    }

    async fn erase_for_team(&mut self, talk: &Talk) -> Result<String> {
        let user = self.user(Some(talk.holder)).context("no holder")?;
        let id = json!({"id": talk.id});
        let export = self.owner.act(&self.desk, "", json!({"export_customer": id})).await?.to_string();
        let own = self.talks.iter().filter(|talk| talk.holder == user.id);
        for Talk { texts, notes, .. } in own {
            ensure!(texts.iter().all(|text| export.contains(text)), "{export} lacks some of {texts:?}");
            ensure!(!notes.iter().any(|note| export.contains(note)), "{export} has some of {notes:?}");
        }

        let reply = self.owner.act(&self.desk, "", json!({"erase_customer": id})).await?;
        await_deletion(&self.hub, &reply).await?;
        self.forget_talks(user);
        // An account is not the desk's to erase.
        if !user.identity.is_some_and(|at| IDENTITIES[at].contains('@')) {
            self.forget_user(user);
        }
        Ok(format!("the team erases {user:?}"))
    }

    /// Removes a user's conversations, and returns their markers.
    fn forget_talks(&mut self, user: User) -> Vec<String> {
        let own = self.talks.extract_if(.., |talk| talk.holder == user.id);
        let markers = own.flat_map(|talk| {
            talk.texts
                .into_iter()
                .chain(talk.notes)
                .chain(talk.documents.into_iter().map(|(marker, _)| marker))
        });
        let markers: Vec<String> = markers.collect();
        self.erased.extend(markers.clone());
        markers
    }

    fn forget_user(&mut self, user: User) {
        self.users.retain(|other| *other != user);
        self.browsers.iter_mut().for_each(|(_, id)| *id = id.filter(|id| *id != user.id));
    }

    async fn compare(&self) -> Result<()> {
        for (browser, user) in &self.browsers {
            let newest = self.talks.iter().rfind(|talk| Some(talk.holder) == *user);
            let named = self.talks.iter().map(|talk| {
                (talk.forum.clone(), if Some(talk.holder) == *user { Some(talk) } else { newest })
            });
            for (forum, expected) in named.chain([(self.forum(), newest)]) {
                let read = BTreeSet::from_iter(texts(browser, &forum).await?);
                ensure!(
                    read == expected.map(|talk| talk.texts.clone()).unwrap_or_default(),
                    "{user:?} reads {read:?} in place of {expected:?}"
                );
            }
        }

        for talk in &self.talks {
            let read = BTreeSet::from_iter(texts(&self.owner, &talk.forum).await?);
            ensure!(read == &talk.texts | &talk.notes, "the team reads {read:?} of {talk:?}");
            for (marker, path) in &talk.documents {
                ensure!(
                    documents::fetch(&self.hub.url, path).await? == Some(documents::pdf(marker, 200)),
                    "{marker}"
                );
            }
        }

        let listed = conversations(&self.owner, &self.desk).await?;
        let found: BTreeSet<_> = items(&listed)
            .map(|one| (text(&one["id"]), one["user_id"].as_u64(), text(&one["sub"])))
            .collect();
        let expected = self.talks.iter().map(|talk| {
            let identity = self.user(Some(talk.holder)).and_then(|user| user.identity);
            let sub = identity.map(|at| IDENTITIES[at]).filter(|identity| !identity.contains('@'));
            (&*talk.id, Some(talk.holder), sub.unwrap_or_default())
        });
        ensure!(found == expected.collect(), "the inbox has {found:?} of {:?}", self.talks);
        Ok(())
    }
}

pub async fn run(seed: u64, steps: usize) -> Result<()> {
    let mut world = World::new(seed).await?;
    for step in 1..=steps {
        println!("seed {seed}, step {step}: {}", world.step(step).await?);
        world.compare().await?;
    }

    world.hub.done("erase wait").await?;
    let decrypted = super::ciphertexts::decrypt_all(&world.hub, None)?;
    let kept = world.talks.iter().filter_map(|talk| talk.texts.last()).map(|text| (text, true));
    for (text, is_kept) in world.erased.iter().map(|text| (text, false)).chain(kept) {
        let files = files_with(&world.hub.data_dir(), text.as_bytes());
        let is_in_ciphertext = decrypted.contains(text.as_str());
        ensure!(
            (is_in_ciphertext || !files.is_empty()) == is_kept,
            "{text} is in {files:?}; in a ciphertext: {is_in_ciphertext}"
        );
    }
    Ok(())
}
