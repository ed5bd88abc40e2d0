//! Damages the files of hubs and peers, and knows what a server should have afterwards.

use std::{
    fs,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, ensure};

use crate::{
    client::Visitor,
    expect::eventually,
    images::{fetch, share},
    installation::{Installation, PATIENCE},
    site::Person,
};

/// The forum that has most messages.
pub const TEA: &str = "ajps_tea";
/// A public forum that is opened after the backup.
pub const NEW: &str = "ajps_new";
/// Forums with a password: one from before the backup, one that gets it afterwards, and one that is opened afterwards.
pub const PROTECTED: [&str; 3] = ["ajps_early", "ajps_later", "ajps_newest"];
const BLOCK_BYTES: usize = 4096;
/// Damage goes where a file has the first of these, so that it hits something that matters.
const TARGETS: [&str; 4] = ["after 002", "before 070", "secret = \"", "\"secret\": \""];

/// What can happen to a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Harm {
    /// One bit changes.
    FlippedBit,
    /// 4 KiB become zeros.
    ZeroedBlock,
    /// It loses its end.
    Truncated,
    /// It is gone.
    Deleted,
}

impl Harm {
    /// All kinds.
    pub const ALL: [Self; 4] = [Self::FlippedBit, Self::ZeroedBlock, Self::Truncated, Self::Deleted];

    /// Does it to a file.
    pub fn strike(self, file: &Path) -> Result<()> {
        let mut bytes = fs::read(file)?;
        let at = weak_spot(&bytes);
        match self {
            Self::FlippedBit => bytes[at] ^= 1,
            Self::ZeroedBlock => {
                bytes.chunks_mut(BLOCK_BYTES).nth(at / BLOCK_BYTES).context("no block")?.fill(0)
            }
            Self::Truncated => bytes.truncate(at),
            Self::Deleted => return Ok(fs::remove_file(file)?),
        }
        Ok(fs::write(file, bytes)?)
    }

    /// Does it to a file or folder that a program is using. Only the harmed bytes are written, so the program's own writes stay.
    pub fn strike_in_use(self, path: &Path) -> Result<()> {
        if path.is_dir() {
            return Ok(fs::remove_dir_all(path)?);
        }
        let bytes = fs::read(path)?;
        // A harmed address must be unreadable, because a program would dial one that is merely different.
        let address = str::from_utf8(&bytes).ok().and_then(|text| text.find("127.0.0.1"));
        let at = address.unwrap_or_else(|| weak_spot(&bytes));
        let bit = if address.is_some() { 0x80 } else { 1 };
        let file = fs::File::options().write(true).open(path)?;
        match self {
            Self::FlippedBit => file.write_all_at(&[bytes[at] ^ bit], at as u64)?,
            Self::ZeroedBlock => {
                let start = at - at % BLOCK_BYTES;
                file.write_all_at(&vec![0; BLOCK_BYTES.min(bytes.len() - start)], start as u64)?;
            }
            Self::Truncated => file.set_len(at as u64)?,
            Self::Deleted => fs::remove_file(path)?,
        }
        Ok(())
    }
}

/// Returns the offset at which damage hits something that matters.
fn weak_spot(bytes: &[u8]) -> usize {
    // Most of a segment is reserved and empty.
    let blocks = bytes.chunks(BLOCK_BYTES).rposition(|block| *block != [0; BLOCK_BYTES]).unwrap_or(0) + 1;
    let used = &bytes[..bytes.len().min(blocks * BLOCK_BYTES)];
    let after = |words: &&str| {
        Some(used.windows(words.len()).rposition(|found| found == words.as_bytes())? + words.len())
    };
    let middle = used.iter().rposition(|byte| *byte != 0).unwrap_or(0) / 2;
    TARGETS.iter().find_map(after).unwrap_or(middle)
}

/// The files below a folder that are not empty, relative to it and in order.
pub fn files_in(dir: &Path) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for item in fs::read_dir(dir)? {
        let item = item?;
        let name = PathBuf::from(item.file_name());
        if item.file_type()?.is_dir() {
            files.extend(files_in(&item.path())?.into_iter().map(|file| name.join(file)));
        } else if item.metadata()?.len() > 0 {
            files.push(name);
        }
    }
    files.sort();
    Ok(files)
}

/// Makes `to` a copy of the folder `from`.
pub fn copy_folder(from: &Path, to: &Path) -> Result<()> {
    if to.exists() {
        fs::remove_dir_all(to)?;
    }
    ensure!(Command::new("cp").arg("--archive").args([from, to]).status()?.success(), "cp has failed");
    Ok(())
}

/// How much a server must have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kept {
    /// What the backup has.
    Backup,
    /// Also the later messages.
    Messages,
    /// Also later images, passwords and logins.
    Everything,
}

/// What people have done on a server, before and after its backup.
pub struct History {
    /// The owner of all forums, who is logged in.
    pub owner: Person,
    /// The ids and texts of [`TEA`], and whether each is in the backup.
    messages: Vec<(u64, String, bool)>,
    /// The paths of an image from before the backup, and of one from after it.
    images: Vec<String>,
}

/// Posts into a log that is kept so short that a fast writer must wait until it is trimmed.
pub async fn post(person: &Person, forum: &str, text: &str) -> Result<u64> {
    let answer = eventually("room in the log", PATIENCE, || async {
        let answer = person.say(forum, text, &[]).await?;
        ensure!(!answer.body.contains("the cluster is full"), "{answer:?}");
        Ok(answer)
    })
    .await;
    answer.json()["sid"].as_u64().with_context(|| format!("{text}: {answer:?}"))
}

impl History {
    /// Uses the server, and backs it up on the way. Afterwards the log is trimmed, and has a snapshot and later entries.
    pub async fn make(hub: &Installation, backup: &Path) -> Result<Self> {
        hub.done("bounds set records=100").await?;
        let owner = Person::with_account(&hub.url, "Olga", 1).await?;
        let erased = Person::with_account(&hub.url, "Eve", 2).await?;
        let mut history = Self { owner, messages: Vec::new(), images: Vec::new() };
        history.write("before", 120, true).await?;
        let deleted = post(&history.owner, TEA, "deleted words").await?;
        post(&erased, TEA, "deleted words of Eve").await?;
        history.images.push(share(&hub.url, &Visitor::arrive(&hub.url, "ajps_images").await?, 1).await?);
        history.protect(PROTECTED[0]).await?;
        post(&history.owner, PROTECTED[1], "once public").await?;
        history.owner.claim(PROTECTED[1]).await?;
        hub.done(&format!("backup {}", backup.display())).await?;

        hub.done(&format!("erase message {deleted} --name {TEA} --yes")).await?;
        hub.done(&format!("erase user {} --yes", erased.email())).await?;
        hub.done("erase wait").await?;
        history.write("after", 5, false).await?;
        history.images.push(share(&hub.url, &Visitor::arrive(&hub.url, "ajps_images").await?, 2).await?);
        history.protect(PROTECTED[1]).await?;
        history.protect(PROTECTED[2]).await?;
        post(&history.owner, NEW, "public words").await?;
        // A check waits until the anchors have all of this on disk.
        hub.done("check").await?;
        Ok(history)
    }

    /// Adds messages to [`TEA`].
    pub async fn write(&mut self, word: &str, count: usize, is_in_backup: bool) -> Result<()> {
        for number in 0..count {
            let text = format!("{word} {number:03} end");
            self.messages.push((post(&self.owner, TEA, &text).await?, text, is_in_backup));
        }
        Ok(())
    }

    async fn protect(&self, forum: &str) -> Result<()> {
        post(&self.owner, forum, "first words").await?;
        let fields =
            [("passcode", forum), ("email-opt", &self.owner.email()), ("setforumpassword", "open sesame")];
        self.owner.form("confirm.php", &fields, &[]).await?;
        post(&self.owner, forum, "secret words").await.map(drop)
    }

    /// Fails if a stranger can read what is protected or deleted.
    pub async fn check_secrets(&self, url: &str) -> Result<()> {
        let stranger = Person::new(url, "Sam", 3)?;
        for forum in PROTECTED.into_iter().chain([TEA]) {
            let body =
                stranger.get("search-chat.php", &[("passcode", forum), ("records", "999")]).await?.body;
            ensure!(
                !body.contains("secret words") && !body.contains("deleted words"),
                "{forum} shows {body}"
            );
        }
        Ok(())
    }

    /// Fails unless the hub shows at least so much, under the old ids, and nothing that was not written.
    pub async fn check(&self, url: &str, kept: Kept) -> Result<()> {
        let reader = Person::new(url, "Sam", 3)?;
        let answer = reader.get("search-chat.php", &[("passcode", TEA), ("records", "999")]).await?;
        let shown = answer.json()["res"].as_array().with_context(|| format!("{answer:?}"))?.clone();
        let is = |row: &serde_json::Value, (id, text, _): &(u64, String, bool)| {
            row["id"].to_string().trim_matches('"') == id.to_string()
                && row["text"].as_str().is_some_and(|shown| shown.ends_with(text))
        };
        for row in &shown {
            ensure!(self.messages.iter().any(|message| is(row, message)), "nobody has written {row}");
        }
        for message in
            self.messages.iter().filter(|(_, _, is_in_backup)| *is_in_backup || kept > Kept::Backup)
        {
            ensure!(shown.iter().any(|row| is(row, message)), "{message:?} is missing");
        }
        if kept > Kept::Backup {
            ensure!(reader.read(NEW).await?.len() == 1, "{NEW} lacks its message");
        }
        for image in &self.images[..if kept == Kept::Everything { 2 } else { 1 }] {
            fetch(url, image).await?;
        }
        for forum in PROTECTED.into_iter().filter(|_| kept == Kept::Everything) {
            ensure!(
                self.owner.at(url).read(forum).await?[0].ends_with("secret words"),
                "{forum} lacks its message"
            );
        }
        Ok(())
    }

    /// Waits until the hub has so much, takes messages, and reports no problem.
    pub async fn assert_healed(&self, hub: &Installation, kept: Kept) -> Result<()> {
        self.check_secrets(&hub.url).await?;
        hub.until("a check without findings", "check", |_| true).await;
        eventually("all there", PATIENCE, || self.check(&hub.url, kept)).await;
        let writer = Person::new(&hub.url, "Wim", 4)?;
        let id = eventually("a new message", PATIENCE, || writer.post("ajps_images", "it works")).await;
        ensure!(self.messages.iter().all(|(old, ..)| *old < id), "the id {id} was given out before");
        hub.until("the erasure of Eve", "accounts list", |said| {
            said["accounts"].as_array().map(Vec::len) == Some(1)
        })
        .await;
        hub.until("a green status", "status", |_| true).await;
        self.check_secrets(&hub.url).await
    }
}
