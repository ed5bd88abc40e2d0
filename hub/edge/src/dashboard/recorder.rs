//! Keeps the recent events and the last hour of the charts in memory, so that a page has them as soon as it opens.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use loop_proto::time::millis;
use metrics_exporter_prometheus::PrometheusHandle;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::{
    charts::{Reading, Sample},
    events::EventLog,
    view,
};
use crate::{environment::Environment, gateway::desk::Desk};

const SNAPSHOT_INTERVAL: Duration = Duration::from_secs(1);
const SAMPLE_INTERVAL: Duration = Duration::from_secs(10);
/// These samples cover one hour.
const SAMPLES_MAX: usize = 360;
/// After a snapshot, the recorder pauses this many times as long, so that a large cluster gets fewer of them.
const PAUSE_FACTOR: u32 = 200;

#[derive(Default)]
pub struct Recorder {
    events: Mutex<EventLog>,
    samples: Mutex<VecDeque<Sample>>,
}

impl Recorder {
    /// Records until it is dropped.
    pub async fn run(
        self: Arc<Self>,
        desk: Arc<dyn Desk>,
        env: Arc<dyn Environment>,
        metrics: PrometheusHandle,
    ) {
        tokio::join!(self.record_cluster(&*desk, &*env, &metrics), self.record_secrets(&*desk, &*env));
    }

    /// Lists each use of the secrets. Unlike a snapshot it is never put off, or a use just after the hub's start would count as an old one.
    async fn record_secrets(&self, desk: &dyn Desk, env: &dyn Environment) {
        let setup = desk.setup();
        // A starting hub replays its log, and would report all that it finds there as new.
        setup.wait_until_current().await;
        let mut before = setup.uses_of_secrets();
        loop {
            sleep(SNAPSHOT_INTERVAL).await;
            let uses = setup.uses_of_secrets();
            self.events.lock().observe_secrets(before, uses, now_ms(env));
            before = uses;
        }
    }

    async fn record_cluster(&self, desk: &dyn Desk, env: &dyn Environment, metrics: &PrometheusHandle) {
        let setup = desk.setup();
        let mut reading = Reading::parse(&metrics.render());
        let mut read_at = Instant::now();
        loop {
            setup.wait_out_stall().await;
            let began = Instant::now();
            let snapshot = setup.snapshot();
            let connected_peers = snapshot.status.connected_peers;
            let archive = setup.archive_copies();
            self.events.lock().observe(snapshot, archive.as_deref(), now_ms(env));
            let pause = began.elapsed() * PAUSE_FACTOR;

            if read_at.elapsed() >= SAMPLE_INTERVAL {
                let next = Reading::parse(&metrics.render());
                self.add_sample(next.sample_since(&reading, read_at.elapsed(), now_ms(env), connected_peers));
                reading = next;
                read_at = Instant::now();
            }
            sleep(pause.clamp(SNAPSHOT_INTERVAL, SAMPLE_INTERVAL / 2)).await;
        }
    }

    fn add_sample(&self, sample: Sample) {
        let mut samples = self.samples.lock();
        if samples.len() == SAMPLES_MAX {
            samples.pop_front();
        }
        samples.push_back(sample);
    }

    /// Returns the events, the newest first.
    pub fn events(&self) -> Value {
        json!(self.events.lock().newest_first())
    }

    /// Returns the body of `/api/history`.
    pub fn history(&self, env: &dyn Environment) -> Vec<u8> {
        view::json(&json!({
            "now_ms": now_ms(env),
            "interval_ms": millis(SAMPLE_INTERVAL),
            "samples": *self.samples.lock(),
        }))
    }
}

fn now_ms(env: &dyn Environment) -> u64 {
    env.unix_seconds() * 1000
}
