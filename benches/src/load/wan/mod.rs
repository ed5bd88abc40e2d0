//! Workload `wan`: what distance between hubs costs in latency, write rate and failover time.
//!
//! Each distance gets a new system, whose hubs reach one another through `loop-local`'s delaying proxy. Clients are
//! next to their hub. This file owns the order of the measurements, not how they are taken.

mod failover;
mod latency;
mod ledger;
mod results;

use std::time::Duration;

use anyhow::{Result, ensure};
use clap::Args;

use self::{
    failover::Fault,
    ledger::{Author, Ledger},
};
use super::{
    Pace, Span, Summary, clients,
    system::{Own, System},
};
pub use results::Measurement;

/// The rate run warms up and measures this many round trips longer, because one write takes several.
const EXTRA_ROUND_TRIPS: u32 = 8;

/// The distances, and how often each thing is measured.
#[derive(Args, Clone, Debug)]
pub struct Options {
    /// Round-trip times between hubs, in milliseconds; each is measured on a new system
    #[arg(long, value_name = "MS", value_delimiter = ',', default_value = "0,30,80,150,300")]
    pub hub_rtt_ms: Vec<u64>,
    /// Round-trip time between a peer and any hub, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 0)]
    pub peer_rtt_ms: u64,
    /// Samples of each latency
    #[arg(long, default_value_t = 6)]
    pub samples: usize,
    /// How often the leader is killed, and how often it is frozen
    #[arg(long, default_value_t = 3)]
    pub rounds: usize,
}

/// The load of the rate run.
#[derive(Clone, Copy, Debug)]
pub struct WriteLoad {
    /// Writers, each with one post in flight.
    pub writers: usize,
    /// Forums that they are spread over.
    pub forums: usize,
    /// Duration of the run on loopback.
    pub span: Span,
}

/// Measures each distance in turn, and reports it when it is done.
pub async fn run(
    own: &Own,
    options: &Options,
    load: WriteLoad,
    mut report: impl FnMut(&Measurement),
) -> Result<()> {
    ensure!(options.samples > 0, "--samples must be above 0");
    let mut faults = Vec::new();
    for rtt in options.hub_rtt_ms.iter().copied().map(Duration::from_millis) {
        let mut system = System::start_with("sled", own, |config| {
            config.hub_rtt = rtt;
            config.peer_rtt = Duration::from_millis(options.peer_rtt_ms);
        })
        .await?;
        let measurement = measure(&mut system, rtt, options, load).await;
        system.stop().await?;
        let measurement = measurement.map_err(|error| error.context(format!("hubs {rtt:?} apart")))?;
        report(&measurement);
        faults.extend(measurement.fault());
    }
    ensure!(faults.is_empty(), "{}", faults.join("; "));
    Ok(())
}

async fn measure(
    system: &mut System,
    rtt: Duration,
    options: &Options,
    load: WriteLoad,
) -> Result<Measurement> {
    let mut ledger = Ledger::default();
    let [leader, follower] = latency::measure(system, options.samples, &mut ledger).await?;
    let rate = measure_rate(system, rtt, load, &mut ledger).await?;
    // Failovers come last, because a long log can slow a new leader down.
    let mut failovers = Vec::new();
    for _ in 0..options.rounds {
        for fault in Fault::ALL {
            failovers.push(failover::measure(system, fault, rtt, &mut ledger).await?);
        }
    }
    let audit = ledger.audit(system).await?;
    let (hubs, writers) = (system.hubs.len(), load.writers);
    Ok(Measurement { rtt, hubs, leader, follower, writers, rate, failovers, audit })
}

async fn measure_rate(
    system: &System,
    rtt: Duration,
    load: WriteLoad,
    ledger: &mut Ledger,
) -> Result<Summary> {
    let forums = ledger.open_forums(system, load.forums).await?;
    let hubs: Vec<String> = system.hubs.iter().map(|hub| hub.http.clone()).collect();
    let authors = Author::arrive(&hubs, &forums, load.writers).await?;
    let extra = rtt * EXTRA_ROUND_TRIPS;
    let span = Span { warmup: load.span.warmup + extra, measured: load.span.measured + extra };
    let (authors, figures) = clients::run(authors, Pace::Closed, span).await;
    ledger.record(authors);
    Ok(figures.summary(span.measured))
}
