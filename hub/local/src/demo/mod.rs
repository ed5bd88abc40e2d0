//! The demonstration of `--demo`: sample data, and a page with a tour that stops and starts real processes.
//!
//! This module puts the parts together. Only the launcher has this code; a hub cannot stop a process.

mod api;
mod auth;
mod control;
mod folder;
mod hubs;
mod page;
mod samples;

use std::{
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
};

use loop_local::{LocalCluster, LocalConfig, Port};
use tokio::{net::TcpListener, sync::Mutex};

pub use control::Control;
pub use folder::SampleFolder;

/// The page's port is this far above the first hub's, which leaves room for five hubs.
const PORT_ABOVE_HUB: u16 = 8;

/// A demonstration whose page is being served.
pub struct Demo {
    /// The page's address, with its token.
    pub link: String,
    /// What the user should know about the samples, if anything.
    pub note: Option<String>,
    /// Carries out the page's orders to stop and start processes.
    pub control: Control,
}

impl Demo {
    /// Adds the samples that `folder` still lacks, and serves the page until the launcher ends.
    pub async fn start(
        cluster: &LocalCluster,
        config: &LocalConfig,
        folder: Option<SampleFolder>,
    ) -> Result<Self, Box<dyn std::error::Error>> {
        let listener = listen(config.http, cluster.hub_http(0).port()).await?;
        let address = listener.local_addr()?;
        let origin = format!("http://{address}");

        let (control, processes) = Control::new(cluster);
        let hubs = hubs::Hubs::new(cluster, config, processes.clone())?;
        hubs.prefer_follower().await;
        let samples = samples::prepare(&hubs, folder, &origin).await;
        let note = samples.note.clone();

        let token = folder::new_secret();
        let link = format!("{origin}/#{token}");
        let auth = auth::Auth::new(address.port(), &token.into());
        let api = api::routes(api::Context { hubs, processes, samples, peer_orders: Mutex::default() });
        let routes = page::routes(cluster).merge(api);
        let guarded = routes.layer(axum::middleware::from_fn_with_state(Arc::new(auth), auth::guard));
        tokio::spawn(axum::serve(listener, guarded).into_future());

        Ok(Self { link, note, control })
    }
}

/// Listens on loopback: near the hubs' ports if possible, and otherwise on any free port.
#[expect(clippy::disallowed_methods, reason = "the launcher is not simulated")]
async fn listen(choice: Port, first_hub: u16) -> std::io::Result<TcpListener> {
    let loopback = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let preferred = match choice {
        Port::Free => 0,
        Port::Usual | Port::From(_) => first_hub.checked_add(PORT_ABOVE_HUB).unwrap_or(0),
    };
    TcpListener::bind(&[loopback(preferred), loopback(0)][..]).await
}
