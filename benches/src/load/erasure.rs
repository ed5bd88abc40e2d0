//! `load erasure`: how long erasing a person takes among many forums and among a tenth of them, and what a scrub costs writers.

use std::{ops::Range, time::Duration};

use anyhow::{Context, Result, ensure};
use loop_proto::v1::{self, site_request::Action};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::{
    at_once,
    crowd::{Crowd, Pace, Phase},
    system::System,
    visitor::Visitor,
};

const WRITERS: u32 = 64;
/// Where the erased person has written, and how much in each.
const OWN_FORUMS: u32 = 1000;
const OWN_MESSAGES: u32 = 10;
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// What can be chosen.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct Options {
    /// Forums in the end, each with a message of somebody else
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u32).range(10_000..=1_000_000))]
    pub among: u32,
    /// Posts a second before and during the scrub
    #[arg(long, default_value_t = 1000)]
    pub writes: u16,
}

/// The figures at one size.
pub struct Measured {
    forums: u32,
    erased_in: Duration,
    /// Before the scrub, and during it.
    phases: [Phase; 2],
}

impl Measured {
    /// For people.
    pub fn line(&self) -> String {
        let [before, during] = self.phases.each_ref().map(|phase| &phase.writes);
        format!(
            "{} forums: {} messages erased in {:.2?}; scrub {:.1?}; meanwhile {:.2} × the posts a second, longest wait {:.0?} (before: {:.0?})",
            self.forums,
            OWN_FORUMS * OWN_MESSAGES,
            self.erased_in,
            self.phases[1].took,
            during.rate / before.rate,
            during.max,
            before.max,
        )
    }

    /// For programs.
    pub fn json(&self) -> Value {
        json!({ "forums": self.forums, "erased_s": self.erased_in.as_secs_f64(), "phases": self.phases.each_ref().map(Phase::json) })
    }
}

fn forum(number: u32) -> String {
    format!("load-forum-{number}")
}

/// Measures at a tenth of the size, and again when the system has grown to all of it. `baseline` is the time of writing before a scrub.
pub async fn run(
    system: &System,
    options: Options,
    baseline: Duration,
    tell: impl Fn(&Measured),
) -> Result<()> {
    let mut filled = 0;
    for forums in [options.among / 10, options.among] {
        fill(system, filled..forums).await?;
        filled = forums;
        let user = write_as_one_person(system, forums).await?;
        let begun = Instant::now();
        ask(system, Action::EraseUser(v1::EraseUser { user: user.to_string(), dry_run: false })).await?;
        while scrub(system, v1::ScrubRequest::default()).await?.deletions > 0 {
            sleep(POLL_INTERVAL).await;
        }
        let erased_in = begun.elapsed();
        let left = Visitor::arrive(&system.hubs[0].http, &forum(0)).await?.labels_before(None, 25).await?;
        ensure!(left.len() == 1, "{} messages are left where one should be", left.len());

        let pace = Pace { people: WRITERS, writes: options.writes.into(), reads: 0.0 };
        let crowd = Crowd::gather(system, &(1..=WRITERS).map(forum).collect::<Vec<_>>(), pace).await?;
        sleep(baseline).await;
        let before = crowd.phase("before");
        let mut progress = scrub(system, v1::ScrubRequest { begin: true, as_of_ms: 0 }).await?;
        while !(progress.hubs.is_empty() && progress.peers.is_empty()) {
            sleep(POLL_INTERVAL).await;
            progress = scrub(system, v1::ScrubRequest { begin: false, as_of_ms: progress.as_of_ms }).await?;
        }
        let during = crowd.phase("scrub");
        crowd.send_home().await;
        ensure!(
            during.writes.failures == 0,
            "posts have failed during the scrub: {:?}",
            during.writes.first_failure
        );
        tell(&Measured { forums, erased_in, phases: [before, during] });
    }
    Ok(())
}

async fn ask(system: &System, action: Action) -> Result<v1::SiteReply> {
    Ok(system.admin().site(v1::SiteRequest { action: Some(action), ..Default::default() }).await?)
}

async fn scrub(system: &System, request: v1::ScrubRequest) -> Result<v1::ScrubProgress> {
    ask(system, Action::Scrub(request)).await?.scrub.context("no progress")
}

/// Each visitor posts in its share of the forums.
async fn post_in(visitors: Vec<Visitor>, forums: Vec<u32>, messages: u32) -> Result<()> {
    let count = visitors.len();
    let writers = visitors.into_iter().enumerate().map(|(at, mut visitor)| {
        let share: Vec<u32> = forums.iter().copied().skip(at).step_by(count).collect();
        async move {
            for number in share {
                visitor.enter(&forum(number));
                for _ in 0..messages {
                    visitor.post().await?;
                }
            }
            Ok(())
        }
    });
    at_once::run(count, writers).await.map(drop)
}

async fn fill(system: &System, forums: Range<u32>) -> Result<()> {
    post_in(super::crowd::arrive(system, &[forum(0)], WRITERS).await?, forums.collect(), 1).await
}

/// Returns the person's user.
async fn write_as_one_person(system: &System, forums: u32) -> Result<u64> {
    let hub = &system.hubs[0].http;
    let mut person = Visitor::arrive(hub, &forum(0)).await?;
    person.post().await?;
    let path = format!("/session?ses={}", person.session());
    let user =
        serde_json::from_slice::<Value>(person.get(&path).await?)?["user"].as_u64().context("no user")?;
    let own = (0..OWN_FORUMS).map(|number| number * (forums / OWN_FORUMS)).collect();
    post_in(vec![person], own, OWN_MESSAGES).await?;
    Ok(user)
}
