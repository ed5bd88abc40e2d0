//! Shares images, and looks at all of them when the story ends. Some are uploaded twice, and only one of the two is made public.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::{sleep, timeout},
};

use super::site_client::{Client, PAUSE};
use crate::{
    images::noise,
    world::{
        World,
        net::{HTTP_PORT, Net},
    },
};

pub(super) const SESSION: &str = "photographer";
const PATIENCE: Duration = Duration::from_secs(30);

/// What has become of the images.
#[derive(Default)]
pub struct Album {
    /// How many were shown in a message.
    pub shared: AtomicU64,
    /// The path of one that was acknowledged, and is not served in the end.
    pub lost: Mutex<Option<String>>,
}

impl World {
    /// The photographer comes, with so many images.
    pub fn add_photographer(&mut self, images: u64) -> Arc<Album> {
        let (mut client, album) = (self.site_client(373), Arc::<Album>::default());
        let mut second_client = self.site_client(374);
        let told = Arc::clone(&album);
        self.sim.client("photographer", async move {
            let mut paths = Vec::new();
            for number in 0..images {
                let image = noise(number)?;
                if number % 16 == 0 {
                    paths.push(upload(&mut client, &image).await);
                }
                let path = upload(&mut client, &image).await;
                let post = json!({"forum": "album", "name": "Pia", "text": format!("http://hub-1{path}")});
                client
                    .call(SESSION, ("POST", "messages"), &post.to_string())
                    .await
                    .ok_or("a post is refused")?;
                paths.push(path);
                told.shared.fetch_add(1, Ordering::Relaxed);
            }
            while !client.oracle.is_closing() {
                sleep(PAUSE).await;
            }
            // A read takes half a second during evictions, so one client could not read both sizes before the story ends.
            let large = paths.iter().map(|path| path.replace(".jpg", "_HI.jpg")).collect();
            let (lost_small, lost_large) =
                tokio::join!(first_lost(&mut client, paths), first_lost(&mut second_client, large));
            *told.lost.lock() = lost_small.or(lost_large);
            Ok(())
        });
        album
    }
}

/// Returns the first path that is not served.
///
/// Each is asked for once: after many tries a hub would find the same bytes on a peer that is no holder.
async fn first_lost(client: &mut Client, paths: Vec<String>) -> Option<String> {
    for path in paths {
        if exchange(client, &format!("GET {path}"), &[]).await.is_none() {
            return Some(path);
        }
    }
    None
}

/// Tries until it is acknowledged, and returns its path.
pub(super) async fn upload(client: &mut Client, image: &[u8]) -> String {
    loop {
        let told = exchange(client, "POST /api/v1/images", image).await.unwrap_or_default();
        let told: Value = serde_json::from_str(&told).unwrap_or_default();
        if let Some((_, name)) = told["url"].as_str().and_then(|url| url.split_once("/images/")) {
            return format!("/images/{name}");
        }
        sleep(PAUSE).await;
    }
}

/// The body of a successful answer, as far as it is text.
pub(super) async fn exchange(client: &mut Client, request: &str, body: &[u8]) -> Option<String> {
    let hub = client.next_hub();
    exchange_at(&client.net, &hub, request, body).await
}

/// Does the same at one hub.
pub(super) async fn exchange_at(net: &Net, hub: &str, request: &str, body: &[u8]) -> Option<String> {
    let mut answer = Vec::new();
    let head = format!(
        "{request} HTTP/1.1\r\nHost: {hub}\r\nConnection: close\r\nloop-session: {SESSION}\r\nContent-Type: image/jpeg\r\n\
         Content-Length: {}\r\n\r\n",
        body.len()
    );
    let asked = async {
        let mut socket = net.dial(&format!("{hub}:{HTTP_PORT}")).await?;
        socket.write_all(&[head.as_bytes(), body].concat()).await?;
        socket.read_to_end(&mut answer).await?;
        io::Result::Ok(())
    };
    timeout(PATIENCE, asked).await.ok()?.ok()?;
    let answer = String::from_utf8_lossy(&answer);
    Some(answer.strip_prefix("HTTP/1.1 2")?.split_once("\r\n\r\n")?.1.to_owned())
}
