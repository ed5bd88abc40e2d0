//! The command line of `loop-storm visitors`, and the numbers that follow from it.

use std::{path::PathBuf, time::Duration};

use clap::{Args, builder::RangedI64ValueParser};
use http::Uri;
use loop_admin::DEFAULT_HUB;
use loop_net::secret::Secret;

/// Each visitor needs an address of its own, and their network has 131,072.
const VISITORS_MAX: i64 = 100_000;

const HUB: &str = "The hub, found as hubctl finds it";
const VISITORS: &str = "The visitors";
const LIMITS: &str = "What counts as too much";
const BOUNDS: &str = "Bounds of the storm";

/// What to measure, and where.
#[derive(Args, Debug)]
pub struct Options {
    /// Where to write the page with the plot
    #[arg(long, value_name = "FILE", default_value = "storm.html")]
    pub(super) page: PathBuf,
    /// Only remove what a storm that was killed has left
    #[arg(long)]
    pub(super) clean: bool,

    /// Address of the hub for operators (its --ops-listen). Of several, the first gets the visitors
    #[arg(long, value_name = "HOST:PORT", env = "LOOP_HUBCTL_HUB", value_delimiter = ',', default_value = DEFAULT_HUB, help_heading = HUB)]
    pub(super) hub: Vec<String>,
    /// The hubs' admin token. Better set in the environment, because `ps` shows command lines
    #[arg(long, value_name = "TOKEN", env = "LOOP_HUBCTL_ADMIN_TOKEN", hide_env_values = true, help_heading = HUB)]
    pub(super) admin_token: Option<Secret>,
    /// Data folder of a hub on this machine, with its address and admin token [default: ./loop-hub-data, or /var/lib/loop-hub]
    #[arg(long, value_name = "DIR", env = "LOOP_HUBCTL_DATA_DIR", help_heading = HUB)]
    pub(super) data_dir: Option<PathBuf>,
    /// Send the admin token to another machine without TLS. Only for trusted networks
    #[arg(long, env = "LOOP_HUBCTL_INSECURE_PLAINTEXT", value_parser = clap::builder::BoolishValueParser::new(), help_heading = HUB)]
    pub(super) insecure_plaintext: bool,
    /// Address of the hub for browsers, such as `http://127.0.0.1:8080` [default: the one that the hub names]
    #[arg(long, value_parser = url, help_heading = HUB)]
    pub(super) url: Option<Uri>,

    /// Visitors of the first step
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = up_to(VISITORS_MAX), help_heading = VISITORS)]
    pub(super) from: u32,
    /// Visitors in each chat. All of them watch it
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = up_to(VISITORS_MAX), help_heading = VISITORS)]
    pub(super) chat_size: u32,
    /// One in so many visitors of a chat also writes
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = up_to(VISITORS_MAX), help_heading = VISITORS)]
    pub(super) writer_one_in: u32,
    /// Seconds between two messages of a writer
    #[arg(long, value_name = "SECONDS", default_value_t = 10, value_parser = up_to(600), help_heading = VISITORS)]
    pub(super) pause_s: u32,
    /// Seconds for which each step is measured, rounded up to whole pauses
    #[arg(long, value_name = "SECONDS", default_value_t = 20, value_parser = up_to(3600), help_heading = VISITORS)]
    pub(super) step_s: u32,

    /// Milliseconds within which 99 % of the deliveries must be at their watchers
    #[arg(long, value_name = "MS", default_value_t = 1000, value_parser = up_to(60_000), help_heading = LIMITS)]
    pub(super) delay_ms: u32,
    /// Share of the deliveries that may be lost
    #[arg(long, value_name = "PERCENT", default_value_t = 0.1, value_parser = percent, help_heading = LIMITS)]
    pub(super) loss_percent: f64,

    /// Most visitors
    #[arg(long, value_name = "N", default_value_t = 50_000, value_parser = up_to(VISITORS_MAX), help_heading = BOUNDS)]
    pub(super) visitors: u32,
    /// Most messages, over all steps
    #[arg(long, value_name = "N", default_value_t = 30_000, value_parser = up_to(10_000_000), help_heading = BOUNDS)]
    pub(super) messages: u32,
    /// Most minutes
    #[arg(long, value_name = "N", default_value_t = 15, value_parser = up_to(1440), help_heading = BOUNDS)]
    pub(super) minutes: u32,
}

impl Options {
    pub(super) fn pause(&self) -> Duration {
        Duration::from_secs(self.pause_s.into())
    }

    /// The messages of one writer in a step.
    pub(super) fn rounds(&self) -> u32 {
        self.step_s.div_ceil(self.pause_s)
    }

    /// Which of so many visitors write. The first of each chat is among them.
    pub(super) fn writers(&self, visitors: u32) -> impl Iterator<Item = u32> {
        (0..visitors).filter(|number| (number % self.chat_size).is_multiple_of(self.writer_one_in))
    }

    /// How many of `visitors` are in the chat of this one. Chats fill one after the other.
    pub(super) fn audience(&self, number: u32, visitors: u32) -> u32 {
        self.chat_size.min(visitors - number / self.chat_size * self.chat_size)
    }

    /// What a visitor is, for whoever reads the answer.
    pub(super) fn describe(&self) -> String {
        let Self { chat_size, writer_one_in, pause_s, delay_ms, loss_percent, .. } = self;
        format!(
            "Visitors watch chats of {chat_size}, and one in {writer_one_in} writes every {pause_s} s. They fit while 99 % of the \
             deliveries take at most {delay_ms} ms, and at most {loss_percent} % are lost."
        )
    }
}

fn up_to(most: i64) -> RangedI64ValueParser<u32> {
    clap::value_parser!(u32).range(1..=most)
}

fn percent(text: &str) -> Result<f64, &'static str> {
    text.parse().ok().filter(|share| (0.0..100.0).contains(share)).ok_or("give a number from 0 to below 100")
}

fn url(text: &str) -> Result<Uri, &'static str> {
    let is_plain = |url: &Uri| matches!(url.scheme_str(), Some("http" | "https")) && url.query().is_none();
    text.parse().ok().filter(is_plain).ok_or("give the hub's front page, such as https://chat.example.org")
}
