//! `loop-storm visitors`: adds chat visitors to an operator's hub, step by step, until it serves them badly.

mod browser;
mod crowd;
mod judgement;
mod options;
mod page;
mod site;

use std::{
    fs,
    io::{self, Write},
    os::{
        linux::net::SocketAddrExt,
        unix::net::{SocketAddr, UnixDatagram},
    },
    rc::Rc,
    thread::available_parallelism,
    time::Duration,
};

use anyhow::{Context, Result, bail};
use loop_admin::Admin;
use loop_net::tls::is_this_machine;
use loop_proto::v1::StatusReply;
use tokio::time::{Instant, sleep};
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};

pub use self::options::Options;
use self::{
    browser::Target,
    crowd::Crowd,
    judgement::{Answer, Limits, Step, Trouble, Verdict, answer, judge},
    site::Site,
};
use crate::machine;

/// As hubctl waits.
const ADMIN_WITHIN: Duration = Duration::from_secs(15);
/// A hub that was overloaded a moment ago may fail once or twice.
const REMOVAL_TRIES: u32 = 3;
const REMOVAL_PAUSE: Duration = Duration::from_secs(2);

/// Runs a storm, prints its steps and its answer, and writes its page. What it has written to the hub is removed, also after `stop`.
///
/// It must be called within a `LocalSet`.
pub async fn run(options: &Options, stop: &CancellationToken) -> Result<()> {
    let group = admin(options)?;
    let (address, hub) = group.each().into_iter().next().context("--hub names no hub")?;
    let status = hub.status().await?;
    let node =
        status.hubs.iter().filter_map(|hub| hub.node.as_ref()).find(|node| node.node_id == status.hub_id);
    let node = node.context("this hub is not a member of its group")?;
    let _lock = lock(&status)?;
    if !options.clean && site::is_used_elsewhere(&group).await? {
        bail!(
            "a storm from another machine, or from before a reboot, has a site on these hubs. Wait for its end, or run \
             `loop-storm visitors --clean` if it was killed"
        );
    }

    if site::remove(&group).await? {
        say("Removed what an earlier storm has left.");
    } else if options.clean {
        say("No storm has left anything.");
    }
    if options.clean {
        return Ok(());
    }

    let target = Rc::new(match &options.url {
        Some(url) => Target::at(url).await?,
        None => Target::named(&node.http_addr, is_this_machine(&address)).await?,
    });
    let mut report = Report::new(options, &target)?;
    report.write(Some("The storm has not ended."))?;
    say(&report.setting);

    let ended = climb(&hub, target, &mut report, stop).await;
    let cut_short =
        ended.as_ref().map_or_else(|error| Some(format!("The storm failed: {error:#}.")), Clone::clone);
    let written = report.write(cut_short.as_deref());
    if let (Ok(Answer { headline, reason }), Ok(_)) = (&written, &ended) {
        say(&format!("\n{headline}.\n{reason}\nThe page with the plot: {}", options.page.display()));
    }
    let removed = remove(&group).await;
    match (ended.and(written), removed) {
        (Err(error), Err(left)) => bail!("{error:#}\n{left:#}"),
        (ended, removed) => ended.and(removed),
    }
}

fn admin(options: &Options) -> Result<Admin> {
    let (hubs, token) =
        loop_admin::credentials(&options.hub, options.admin_token.clone(), options.data_dir.as_deref())?;
    let admin = Admin::new(&hubs, ADMIN_WITHIN)?;
    let admin = if options.insecure_plaintext { admin.in_plain_text() } else { admin };
    Ok(token.into_iter().try_fold(admin, Admin::with_token)?)
}

/// A second storm would take the first one's site for a leftover. The kernel frees this name when its process ends, however it ends.
fn lock(status: &StatusReply) -> Result<UnixDatagram> {
    let group = status.hubs.iter().filter_map(|hub| Some(&hub.node.as_ref()?.grpc_addr)).min();
    let name =
        SocketAddr::from_abstract_name(format!("loop-storm-{:.90}", group.map_or("", String::as_str)))?;
    UnixDatagram::bind_addr(&name).context("another storm from this machine is running against these hubs")
}

/// A closed pipe must not keep the storm from removing what it has written.
fn say(line: &str) {
    let _ = writeln!(io::stdout(), "{line}");
}

async fn remove(group: &Admin) -> Result<()> {
    let mut removed = site::remove(group).await;
    for _ in 1..REMOVAL_TRIES {
        if removed.is_err() {
            sleep(REMOVAL_PAUSE).await;
            removed = site::remove(group).await;
        }
    }
    if removed.context("what the storm wrote is still there: run `loop-storm visitors --clean`")? {
        say("Removed the storm's site, with its messages and sessions.");
    }
    Ok(())
}

/// Goes through the steps. Returns why it has ended, unless its last step says that.
async fn climb(
    hub: &Admin,
    target: Rc<Target>,
    report: &mut Report<'_>,
    interrupt: &CancellationToken,
) -> Result<Option<String>> {
    let (options, began, stop) = (report.options, Instant::now(), interrupt.child_token());
    let (time_up, timed) = (sleep(Duration::from_secs(60) * options.minutes), stop.clone());
    let _timer = AbortOnDropHandle::new(tokio::spawn(async move {
        time_up.await;
        timed.cancel();
    }));
    let bound = |option: &str, value: u32| {
        Ok(Some(format!("The storm has reached its own bound, --{option} {value}.")))
    };

    let site = Site::create(hub, &target).await?;
    let (mut crowd, mut messages) = (Crowd::new(options, target, site, stop.clone()), 0);
    say(&format!("\n{}", line(page::COLUMNS)));
    for visitors in judgement::steps(options.from, options.visitors) {
        // One snapshot or one slow write to the disk can spoil a step, so it must fail twice.
        for is_last_try in [false, true] {
            messages += crowd.messages_for(visitors);
            if messages > options.messages.into() {
                return bound("messages", options.messages);
            }
            let mut step = crowd.step(visitors).await;
            match &mut step.trouble {
                _ if interrupt.is_cancelled() => return Ok(Some("The storm was interrupted.".to_owned())),
                _ if stop.is_cancelled() => return bound("minutes", options.minutes),
                Some(Trouble::Unexpected(what)) => bail!("the hub has refused a visitor: {what}"),
                Some(Trouble::Rate(option)) => *option = rate_limit(hub, began).await,
                _ => {}
            }
            let (verdict, is_final) = (judge(&step, report.limits), step.is_final());
            say(&line(page::row(&step, report.limits)));
            report.steps.push(step);
            report.write(Some("The storm has not ended."))?;
            match verdict {
                Verdict::Fits => break,
                _ if is_last_try || is_final => return Ok(None),
                _ => {}
            }
        }
    }
    bound("visitors", options.visitors)
}

/// The rate limit that has refused most, of those that have started refusing since the storm `began`.
async fn rate_limit(hub: &Admin, began: Instant) -> Option<String> {
    let held = hub.held_back(0).await.ok()?.held;
    // Measure after the reply, because the hub's durations include the time that the request took to reach it.
    let within = began.elapsed();
    let first = held.into_iter().find(|one| Duration::from_millis(one.for_ms) <= within)?;
    Some(format!("the hub's --{} {}", first.limit, first.per_minute))
}

fn line<T: AsRef<str>>(cells: [T; 7]) -> String {
    let [figures @ .., result] = cells;
    format!("{}  {}", figures.map(|cell| format!("{:>10}", cell.as_ref())).concat(), result.as_ref())
}

/// The steps so far, and what is needed to judge and show them.
struct Report<'a> {
    options: &'a Options,
    limits: Limits,
    setting: String,
    steps: Vec<Step>,
}

impl<'a> Report<'a> {
    fn new(options: &'a Options, target: &Target) -> Result<Self> {
        let limits = Limits {
            delay_ms: options.delay_ms.into(),
            loss_percent: options.loss_percent,
            shared_processors: target.is_on_this_machine().then_some(available_parallelism()?.get()),
        };
        let from = if target.is_on_this_machine() { "its own machine" } else { "another machine" };
        let mut setting = format!(
            "One hub, {}, loaded from {from} ({}).\n{}",
            target.url(),
            machine::describe()?,
            options.describe()
        );
        if !target.is_loopback() {
            setting += "\nThe hub counts them as one address, unless its --trusted-proxies has the generator's machine \
                        and no proxy between them replaces X-Forwarded-For.";
        }
        Ok(Self { options, limits, setting, steps: Vec::new() })
    }

    /// Writes the page, and returns the answer on it.
    fn write(&self, cut_short: Option<&str>) -> Result<Answer> {
        let (answer, path) = (answer(&self.steps, self.limits, cut_short), &self.options.page);
        let page = page::render(&self.steps, self.limits, &answer, &self.setting);
        fs::write(path, page).with_context(|| format!("--page {}", path.display()))?;
        Ok(answer)
    }
}
