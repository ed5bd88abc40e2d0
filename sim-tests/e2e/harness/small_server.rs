//! A standalone server with a small disk limit and five volunteers, filled with more than it can hold itself.

use std::{fs, io::Cursor, os::unix::fs::MetadataExt, path::Path};

use anyhow::{Context, Result, anyhow, ensure};
use futures::{StreamExt, TryStreamExt, stream};
use image::{ImageFormat, Rgb, RgbImage};
use rand::{RngExt, SeedableRng, rngs::StdRng};

use crate::{
    client::client,
    expect::eventually,
    images::upload,
    installation::{Installation, PATIENCE},
    site::Person,
};

/// The anchor's limit.
pub const ANCHOR_MIB: u64 = 2;
/// Each volunteer's limit.
pub const VOLUNTEER_MIB: u64 = 48;
/// Long messages in each forum, and images.
const MESSAGES: usize = 40;
const IMAGES: u64 = 8;

/// The server and its volunteers.
pub struct SmallServer {
    /// The hub with its anchor.
    pub hub: Installation,
    /// Of five owners.
    pub volunteers: Vec<Installation>,
}

/// What was written to one forum.
pub struct Written {
    forum: String,
    texts: Vec<String>,
    /// The paths of both sizes of its images. They are not read before a check, which would keep them on the anchor.
    pub images: Vec<String>,
}

impl SmallServer {
    /// Starts all, and waits until the volunteers are connected.
    pub async fn start() -> Result<Self> {
        let mut hub = Installation::hub()?;
        hub.start(&format!("--standalone --anchor-disk-mib {ANCHOR_MIB}"))?;
        hub.ready().await;
        let mut volunteers = Vec::new();
        for owner in ["ann", "ben", "cleo", "dan", "eve"] {
            let flags = format!("--name {owner} --max-disk {VOLUNTEER_MIB}M");
            volunteers.push(hub.add_peer(&format!("--owner {owner}"), &flags, None).await?);
        }
        let server = Self { hub, volunteers };
        server.await_peers(6).await;
        Ok(server)
    }

    /// Waits until just so many peers are connected, the anchor included.
    pub async fn await_peers(&self, count: u64) {
        eventually("the peers are connected", PATIENCE, || async {
            let status = self.hub.hubctl("--json status").await?.json()?;
            ensure!(status["connected_peers"] == count, "{status}");
            Ok(())
        })
        .await;
    }

    /// Writes so many forums, each with about as much as the anchor's limit. Nothing is tried twice.
    pub async fn fill(&self, forums: u16) -> Result<Vec<Written>> {
        stream::iter(0..forums).map(|number| self.write_forum(number)).buffered(2).try_collect().await
    }

    async fn write_forum(&self, number: u16) -> Result<Written> {
        let person = Person::new(&self.hub.url, "Ann", number + 1)?;
        let mut written =
            Written { forum: format!("garden-{number}"), texts: Vec::new(), images: Vec::new() };
        written.texts.extend((0..MESSAGES).map(|at| format!("needle{at}x{}", " chrysanthemum".repeat(250))));
        for text in &written.texts {
            person.write(&written.forum, text).await?;
        }
        for at in 0..IMAGES {
            let file = large_noise(u64::from(number) * IMAGES + at)?;
            let url = upload(&person.hub, &person.session, &file).await.map_err(|told| anyhow!(told))?;
            person.write(&written.forum, &url).await?;
            let path = url.replace(&person.hub, "");
            written.images.extend([path.replace(".jpg", "_HI.jpg"), path]);
        }
        Ok(written)
    }
}

impl Written {
    /// Reads and searches all of it through this hub. Returns the bytes of its texts and images.
    pub async fn check(&self, hub: &str) -> Result<u64> {
        let reader = Person::new(hub, "Rita", 999)?;
        let texts = async |line: String| {
            let page = reader.call(&line, "").await?;
            let messages = page["messages"].as_array().context("no messages")?.iter();
            anyhow::Ok(
                messages
                    .filter_map(|message| message["text"].as_str().map(str::to_owned))
                    .collect::<Vec<_>>(),
            )
        };
        let all = texts(format!("GET messages?forum={}&limit=100", self.forum)).await?;
        ensure!(self.texts.iter().all(|text| all.contains(text)), "{} lacks messages", self.forum);
        let found = texts(format!("GET search?forum={}&q=needle0x", self.forum)).await?;
        ensure!(found == self.texts[..1], "a search in {} finds {} messages", self.forum, found.len());

        // The hub has checked their hashes.
        let (mut bytes, client) = (self.texts.iter().map(String::len).sum::<usize>(), client(PATIENCE));
        for path in &self.images {
            bytes +=
                client.get(format!("{hub}{path}")).send().await?.error_for_status()?.bytes().await?.len();
        }
        Ok(bytes as u64)
    }
}

/// Waits until a folder takes no more than 1.1 times this limit.
pub async fn await_within(folder: &Path, limit_mib: u64) {
    eventually("the folder is within its limit", PATIENCE, || async {
        let bytes = disk_bytes(folder);
        ensure!(bytes <= (limit_mib << 20) * 11 / 10, "{} has {bytes} bytes", folder.display());
        Ok(())
    })
    .await;
}

/// As `du` counts.
pub fn disk_bytes(path: &Path) -> u64 {
    let inside = fs::read_dir(path).into_iter().flatten().flatten().map(|entry| disk_bytes(&entry.path()));
    fs::metadata(path).map_or(0, |meta| meta.blocks() * 512) + inside.sum::<u64>()
}

/// An image that a hub stores in about a quarter of a megabyte.
pub fn large_noise(seed: u64) -> Result<Vec<u8>> {
    let (mut random, mut file) = (StdRng::seed_from_u64(seed), Cursor::new(Vec::new()));
    let pixel = |bits: u8| Rgb([bits & 1, bits >> 1 & 1, bits >> 2 & 1].map(|bit| bit * 255));
    RgbImage::from_fn(256, 256, |_, _| pixel(random.random())).write_to(&mut file, ImageFormat::Png)?;
    Ok(file.into_inner())
}
