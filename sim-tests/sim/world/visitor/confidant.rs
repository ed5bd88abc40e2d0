//! A site's owner who confines the site, and writes marked messages there until the story ends.

use serde_json::json;
use tokio::time::sleep;

use super::site_client::{PAUSE, post};
use crate::world::World;

/// Each of the messages begins with it.
pub const MARKER: &[u8] = b"hushhush-";

impl World {
    /// The confidant comes.
    pub fn add_confidant(&mut self) {
        let mut client = self.site_client(307);
        self.sim.client("confidant", async move {
            let (owner, site) = client.open_site().await?;
            client
                .site(&owner, json!({"site": site, "action": {"set_confinement": {"confined": true}}}))
                .await;
            // New forums are opened amid the faults, too.
            for number in (0..).take_while({
                let oracle = client.oracle.clone();
                move |_| !oracle.is_closing()
            }) {
                client
                    .until_served(&post(&format!("{site}/{}", number / 40), "hushhush", number), "\r\n")
                    .await;
                sleep(PAUSE).await;
            }
            Ok(())
        });
    }
}
