//! Writes into the original server, remembers all that was acknowledged, and compares a recovered server with that.

use std::{collections::BTreeMap, time::Duration};

use rand::seq::SliceRandom;

use super::promise::Promise;
use crate::world::{
    Failure, World,
    visitor::author::{Form, Page, Write},
};

pub const PROMISED: &str = "what status promised is back";
const CHANGED: &str = "a changed message survives";

pub const FORUMS: [&str; 2] = ["tea", "coffee"];
const IMAGES: u64 = 2;
/// A run changes old messages at most so often.
const ROUNDS_MAX: usize = 3;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Change {
    Like,
    Unlike,
    Edit,
    Delete,
}

const CHANGES: [Change; 4] = [Change::Like, Change::Unlike, Change::Edit, Change::Delete];

/// A message's forms, each with a time by which it was acknowledged. `None` means that the message does not exist.
type Versions = Vec<(Duration, Option<Form>)>;

#[derive(Default)]
pub struct Written {
    /// The messages of each forum, by id.
    forums: [BTreeMap<u64, Versions>; FORUMS.len()],
    /// The old messages of each forum that have yet to be changed: one for each of [`CHANGES`] in a round.
    rounds: [Vec<Vec<u64>>; FORUMS.len()],
    images: Vec<String>,
}

impl Written {
    /// Writes the old messages and the images.
    pub fn begin(world: &mut World) -> Result<Self, Failure> {
        let mut written = Self::default();
        for forum in 0..FORUMS.len() {
            written.post(world, forum, 1)?;
            let mut ids = written.post(world, forum, ROUNDS_MAX * CHANGES.len())?;
            ids.shuffle(&mut world.rng);
            written.rounds[forum] = ids.chunks(CHANGES.len()).map(<[u64]>::to_vec).collect();

            let planned = ids.into_iter().zip(CHANGES.into_iter().cycle());
            let unliked_later = planned.filter(|(_, change)| *change == Change::Unlike);
            written.change(world, unliked_later.map(|(id, _)| (forum, id, Change::Like)).collect())?;
        }

        written.images = world.upload_images(IMAGES)?;
        let links: Vec<_> = written.images.iter().map(|path| format!("http://hub-1{path}")).collect();
        written.post_texts(world, 0, &links)?;
        Ok(written)
    }

    /// Posts so many messages, and returns their ids.
    pub fn post(&mut self, world: &mut World, forum: usize, count: usize) -> Result<Vec<u64>, Failure> {
        let numbers = (self.forums[forum].len()..).take(count);
        let texts: Vec<_> = numbers.map(|number| format!("{} {number}", FORUMS[forum])).collect();
        self.post_texts(world, forum, &texts)
    }

    fn post_texts(&mut self, world: &mut World, forum: usize, texts: &[String]) -> Result<Vec<u64>, Failure> {
        let answers = world.write_all(texts.iter().map(|text| Write::post(FORUMS[forum], text)).collect())?;
        let mut ids = Vec::new();
        for (text, answer) in texts.iter().zip(answers) {
            let id = answer["id"].as_u64().ok_or_else(|| Failure(format!("a post has no id: {answer}")))?;
            let form = Form { text: text.clone(), is_liked: false };
            self.forums[forum].insert(id, vec![(Duration::ZERO, None), (world.elapsed(), Some(form))]);
            ids.push(id);
        }
        Ok(ids)
    }

    /// Makes each kind of change to an old message of each of these forums, all at once.
    pub fn change_old_messages(&mut self, world: &mut World, forums: &[usize]) -> Result<(), Failure> {
        let mut changes = Vec::new();
        for &forum in forums {
            let ids = self.rounds[forum].pop().expect("a run has at most ROUNDS_MAX rounds");
            changes.extend(ids.into_iter().zip(CHANGES).map(|(id, change)| (forum, id, change)));
        }
        self.change(world, changes)
    }

    fn change(&mut self, world: &mut World, changes: Vec<(usize, u64, Change)>) -> Result<(), Failure> {
        let mut writes = Vec::new();
        let mut forms = Vec::new();
        for (forum, id, change) in changes {
            let old = self.forums[forum][&id].last().and_then(|(_, form)| form.as_ref()).expect("it exists");
            let new = match change {
                Change::Like => Some(Form { is_liked: true, ..old.clone() }),
                Change::Unlike => Some(Form { is_liked: false, ..old.clone() }),
                Change::Edit => Some(Form { text: format!("{} with milk", old.text), ..old.clone() }),
                Change::Delete => None,
            };
            writes.push(Write::change(FORUMS[forum], id, old, new.as_ref()));
            forms.push((forum, id, new));
        }

        world.write_all(writes)?;
        for (forum, id, new) in forms {
            self.forums[forum].entry(id).or_default().push((world.elapsed(), new));
        }
        Ok(())
    }

    /// Reads a recovered server as a visitor does, and returns how it breaks the promise. Only writes from `lost_from` on may be lost.
    pub fn breach(
        &self,
        server: &mut World,
        promise: &Promise,
        lost_from: Duration,
    ) -> Result<Option<Failure>, Failure> {
        let pages = server.read_forums(&FORUMS)?;
        let unserved = pages.iter().filter(|page| page.is_none()).count();
        if unserved > promise.offline_forums {
            return Ok(Some(Failure(format!("{PROMISED}: {unserved} forums are not served"))));
        }
        // Offline volunteers excuse a forum that is not served, but never one that is served wrongly.
        let mut forums = self.forums.iter().zip(&pages);
        if let Some(wrong) =
            forums.find_map(|(messages, page)| difference(messages, page.as_ref()?, lost_from))
        {
            return Ok(Some(Failure(wrong)));
        }

        let missing = server.count_missing_images(&self.images)?;
        Ok((missing > promise.offline_files)
            .then(|| Failure(format!("{PROMISED}: {missing} images are not served"))))
    }
}

/// Describes a message that is shown in none of its allowed forms. It prefers one that nobody has touched in the lost seconds.
fn difference(messages: &BTreeMap<u64, Versions>, page: &Page, lost_from: Duration) -> Option<String> {
    if let Some(id) = page.keys().find(|id| !messages.contains_key(id)) {
        return Some(format!("{PROMISED}: the lost server never had message {id}"));
    }
    let allowed = messages.iter().map(|(id, versions)| {
        let last_safe = versions.iter().rposition(|(at, _)| *at < lost_from).unwrap_or(0);
        (id, versions[last_safe..].iter().map(|(_, form)| form.as_ref()).collect::<Vec<_>>())
    });
    let wrong = allowed.filter(|(id, forms)| !forms.contains(&page.get(id)));
    let (id, forms) = wrong.min_by_key(|(_, forms)| forms.len())?;
    let rule = if forms.len() > 1 { CHANGED } else { PROMISED };
    Some(format!("{rule}: message {id} is {:?}, and not one of {forms:?}", page.get(id)))
}
