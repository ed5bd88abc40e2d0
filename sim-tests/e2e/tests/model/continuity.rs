//! Draws what can happen to a desk and a site for members as wholes: removals, ended memberships, backups, restores and recoveries.
//!
//! After each step nobody reads more than they may, and visitors and team have all that the model says.

use std::{collections::BTreeSet, fs, path::PathBuf};

use anyhow::{Result, ensure};
use loop_sim_tests::{
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::Person,
};
use rand::{RngExt, SeedableRng, rngs::StdRng, seq::IndexedRandom};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::world::{items, text};
use crate::{
    access::{create_club, texts},
    desks::{conversations, create_desk},
    sites::token,
};

const DESK: usize = 0;
const CLUB: usize = 1;
/// Each is a guest at the desk, and a member of the club with a forum of that name.
const NAMES: [&str; 4] = ["Ann", "Bob", "Cleo", "Dan"];

/// What a server or a backup has of one site.
#[derive(Clone, Debug, Default)]
struct Site {
    is_removed: bool,
    /// By author.
    messages: [BTreeSet<String>; 4],
    former_members: BTreeSet<usize>,
}

#[derive(Clone)]
struct Backup {
    step: usize,
    folder: PathBuf,
    sites: [Site; 2],
}

struct World {
    hub: Installation,
    owner: Person,
    guests: Vec<Person>,
    desk: String,
    club: String,
    /// The requests with which members sign on. Each takes a process to make.
    tokens: Vec<Value>,
    sites: [Site; 2],
    /// Those of the present server, the oldest first.
    backups: Vec<Backup>,
    folder: TempDir,
    random: StdRng,
}

impl World {
    async fn new(seed: u64) -> Result<Self> {
        let hub = Installation::standalone().await?;
        let owner = Person::with_account(&hub.url, "Olga", 1).await?;
        let (desk, (club, key)) = (create_desk(&owner).await?, create_club(&owner).await?);
        let tokens = NAMES
            .iter()
            .map(|name| token(&key, json!({"sub": name, "name": name}), 36_000))
            .collect::<Result<_>>()?;
        let guests = NAMES.iter().map(|name| Person::new(&hub.url, name, 2)).collect::<Result<_>>()?;
        owner.act(&desk, "", json!({"configure": {"name": "Tea", "allow_floods": true}})).await?;
        // Only a desk that is not confined has its messages encrypted.
        if seed % 2 == 1 {
            hub.done(&format!("confine site {desk} --off")).await?;
        }
        let (sites, backups, folder) = (Default::default(), Vec::new(), tempfile::tempdir()?);
        Ok(Self {
            hub,
            owner,
            guests,
            desk,
            club,
            tokens,
            sites,
            backups,
            folder,
            random: StdRng::seed_from_u64(seed),
        })
    }

    fn id(&self, site: usize) -> &str {
        if site == DESK { &self.desk } else { &self.club }
    }

    /// Somebody who has just loaded their page of a site, its forum, and whether they may enter.
    async fn visit(&self, site: usize, who: usize) -> Result<(Person, String, bool)> {
        let Site { is_removed, former_members, .. } = &self.sites[site];
        let mut person = self.guests[who].at(&self.hub.url);
        if site == CLUB && !is_removed {
            person = Person::new(&self.hub.url, NAMES[who], 9)?;
            let reply = person.act(&self.club, "", self.tokens[who].clone()).await?;
            text(&reply["session"]).clone_into(&mut person.session);
        }
        Ok((
            person,
            format!("{}/{}", self.id(site), NAMES[who]),
            !is_removed && !former_members.contains(&who),
        ))
    }

    async fn step(&mut self, number: usize) -> Result<String> {
        let (site, who) = (self.random.random_range(0..2), self.random.random_range(0..NAMES.len()));
        let drawn: Vec<Backup> = self.backups.sample(&mut self.random, 2).cloned().collect();
        match self.random.random_range(0..20) {
            _ if drawn.is_empty() => self.back_up(number).await,
            0..3 => self.back_up(number).await,
            3..6 => self.restore(&drawn[0], false).await,
            6 => self.move_to_new_server(&drawn).await,
            7..9 => self.recover().await,
            9 if !self.sites[site].is_removed => {
                let removal = match site {
                    DESK => json!({"remove_desk": {"keep_conversations": true}}),
                    _ => json!({"remove_site": {}}),
                };
                self.owner.act(self.id(site), "", removal).await?;
                self.sites[site].is_removed = true;
                Ok(format!("site {site} is removed"))
            }
            10 if !self.sites[CLUB].is_removed => {
                self.owner.act(self.id(CLUB), "", json!({"remove_member": {"sub": NAMES[who]}})).await?;
                self.sites[CLUB].former_members.insert(who);
                Ok(format!("{} is put out", NAMES[who]))
            }
            _ => {
                let ((person, forum, may_enter), text) =
                    (self.visit(site, who).await?, format!("text {number}"));
                let posted = person.api("POST messages", json!({"forum": forum, "text": text})).await?;
                ensure!(posted.status == if may_enter { 201 } else { 403 }, "{forum}: {posted:?}");
                self.sites[site].messages[who].extend(may_enter.then_some(text));
                Ok(format!("{} writes in site {site}: {may_enter}", person.name))
            }
        }
    }

    async fn back_up(&mut self, number: usize) -> Result<String> {
        // The model expects what one backup has, so no newer one lies beside it.
        let folder = self.folder.path().join(format!("{number}/backup"));
        self.hub.done(&format!("backup {}", folder.display())).await?;
        self.backups.push(Backup { step: number, folder, sites: self.sites.clone() });
        Ok("a backup is made".to_owned())
    }

    /// Only a backup that follows an earlier one may be refused, and then nothing must change.
    async fn restore(&mut self, backup: &Backup, is_later: bool) -> Result<String> {
        let said = self.hub.hubctl(&format!("restore {}", backup.folder.display())).await?;
        ensure!(said.code == Some(0) || is_later && said.err.contains("--await-restore"), "{said:?}");
        for site in [DESK, CLUB].into_iter().filter(|_| said.code == Some(0)) {
            let is_named = said.out.contains(&format!("the site {} is back as it was", self.id(site)));
            let (here, saved) = (&mut self.sites[site], &backup.sites[site]);
            let comes_back = here.is_removed && !saved.is_removed;
            // Its bans since the backup went with the site.
            ensure!(is_named == (comes_back && !is_later), "{said:?}");
            if comes_back || is_later {
                (here.is_removed, here.former_members) = (saved.is_removed, saved.former_members.clone());
            }
            here.messages
                .iter_mut()
                .zip(&saved.messages)
                .for_each(|(here, saved)| here.extend(saved.clone()));
        }
        Ok(format!("{} is restored: {said:?}", backup.folder.display()))
    }

    async fn move_to_new_server(&mut self, backups: &[Backup]) -> Result<String> {
        self.hub = Installation::standalone().await?;
        (self.owner, self.sites, self.backups) =
            (self.owner.at(&self.hub.url), backups[0].sites.clone(), Vec::new());
        let mut done = "on a new server".to_owned();
        for backup in backups {
            done = format!("{done}, {}", self.restore(backup, backup.step > backups[0].step).await?);
        }
        Ok(done)
    }

    /// The log and its snapshots are lost, and the operator opens all that can be opened.
    async fn recover(&mut self) -> Result<String> {
        self.hub.done("erase wait").await?;
        self.hub.kill().await?;
        ["log", "snapshots"]
            .iter()
            .try_for_each(|lost| fs::remove_dir_all(self.hub.data_dir().join(lost)))?;
        let said = self
            .hub
            .run(&format!("recover --backup {}", self.backups[self.backups.len() - 1].folder.display()))
            .await?;
        ensure!(said.code == Some(3) && said.out.contains("LOST"), "{said:?}");
        self.hub.run("recover --open all").await?;
        // As the output advises. The next `erase wait` would name them.
        for old in fs::read_dir(self.hub.data_dir())?.flatten() {
            if old.file_name().to_string_lossy().starts_with("damaged-") {
                fs::remove_dir_all(old.path())?;
            }
        }
        ensure!(self.hub.starts().await?, "{}", self.hub.log());
        eventually("served", PATIENCE, || self.owner.write("lobby", "back")).await;
        Ok(format!("recovered: {}", said.out))
    }

    async fn compare(&self) -> Result<()> {
        let stranger = Person::new(&self.hub.url, "Eve", 3)?;
        for (site, who) in
            [DESK, CLUB].into_iter().flat_map(|site| (0..NAMES.len()).map(move |who| (site, who)))
        {
            let (person, forum, may_enter) = self.visit(site, who).await?;
            let written = Vec::from_iter(self.sites[site].messages[who].iter().cloned());
            // The club's forums stay its owner's when it is removed.
            for (reader, may_read) in [(&person, may_enter), (&stranger, false), (&self.owner, site == CLUB)]
            {
                let mut read = texts(reader, &forum).await?;
                read.sort();
                ensure!(
                    read == if may_read { &written[..] } else { &[] },
                    "{} reads {read:?} of {written:?} in site {site}",
                    reader.name
                );
            }
        }
        if self.sites[DESK].is_removed {
            return Ok(());
        }
        let mut inbox = BTreeSet::new();
        for conversation in items(&conversations(&self.owner, &self.desk).await?) {
            let shown = self
                .owner
                .act(&self.desk, "", json!({"show_conversation": {"id": conversation["id"]}}))
                .await?;
            inbox
                .insert(items(&shown["messages"]).map(|message| text(&message["text"]).to_owned()).collect());
            ensure!(
                texts(&stranger, text(&conversation["forum"])).await?.is_empty(),
                "a stranger reads {conversation}"
            );
        }
        let asked: BTreeSet<_> =
            self.sites[DESK].messages.iter().filter(|texts| !texts.is_empty()).cloned().collect();
        ensure!(inbox == asked, "the inbox has {inbox:?} of {asked:?}");
        Ok(())
    }
}

pub async fn run(seed: u64, steps: usize) -> Result<()> {
    let mut world = World::new(seed).await?;
    for step in 1..=steps {
        println!("seed {seed}, step {step}: {}", world.step(step).await?);
        world.compare().await?;
    }
    Ok(())
}
