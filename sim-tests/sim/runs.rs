//! Runs of the simulation, each in a process of its own: what tokio counts for a whole process would make a second run
//! in the same one differ.
//!
//! Owns the command line between the one who asks and the one who runs. Never knows what a good outcome is.

use std::{
    collections::VecDeque,
    io,
    path::Path,
    process::{Child, Command, Stdio},
    thread::sleep,
    time::Duration,
};

use loop_proto::breakage::Bug;
use parking_lot::Mutex;
use rustix::process::{Pid, Signal, kill_process};

use crate::world::report::Outcome;

/// One run to be made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Order<'a> {
    /// The story.
    pub scenario: &'a str,
    /// Its seed.
    pub seed: u64,
    /// What is broken on purpose.
    pub broken: Option<Bug>,
}

impl Order<'_> {
    /// Runs it with `program`, the simulation, and waits.
    pub fn run(&self, program: &Path) -> io::Result<Outcome> {
        self.finish(self.start(program)?)
    }

    /// The same, but stops the process several times for longer than `h2` remembers a reset stream, which is a second.
    pub fn run_with_pauses(&self, program: &Path) -> io::Result<Outcome> {
        let child = self.start(program)?;
        for _ in 0..5 {
            sleep(Duration::from_millis(500));
            kill_process(Pid::from_child(&child), Signal::STOP)?;
            sleep(Duration::from_millis(1100));
            kill_process(Pid::from_child(&child), Signal::CONT)?;
        }
        self.finish(child)
    }

    fn start(&self, program: &Path) -> io::Result<Child> {
        let mut command = Command::new(program);
        command.args(["--scenario", self.scenario, "--json", "--seed", &self.seed.to_string()]);
        if let Some(breakage) = self.broken {
            command.args(["--break", breakage.name()]);
        }
        command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()
    }

    fn finish(&self, child: Child) -> io::Result<Outcome> {
        let output = child.wait_with_output()?;
        Ok(serde_json::from_slice(&output.stdout).unwrap_or_else(|_| {
            // A panic while another one takes the world apart leaves nobody to tell of it.
            let said = String::from_utf8_lossy(&output.stderr);
            let why =
                said.lines().skip_while(|line| !line.contains("panicked at")).nth(1).unwrap_or_default();
            let failure = Some(format!("the run's process fell: {}: {why}", output.status));
            Outcome { failure, ..Outcome::of(self.scenario, self.seed, self.broken) }
        }))
    }
}

/// Runs `orders`, `jobs` at once, and shows `see` what came of each, in their order, until it says that this is enough.
/// What is under way then is ended.
pub fn in_order<'a>(
    program: &Path,
    jobs: usize,
    orders: impl IntoIterator<Item = Order<'a>>,
    mut see: impl FnMut(Outcome) -> bool,
) -> io::Result<()> {
    let mut orders = orders.into_iter();
    let mut running: VecDeque<(Order<'a>, Child)> = VecDeque::new();
    loop {
        while running.len() < jobs.max(1)
            && let Some(order) = orders.next()
        {
            running.push_back((order, order.start(program)?));
        }
        let Some((order, child)) = running.pop_front() else { return Ok(()) };
        if !see(order.finish(child)?) {
            break;
        }
    }
    for (_, mut child) in running {
        child.kill()?;
        child.wait()?;
    }
    Ok(())
}

/// Does what `next` gives, `jobs` at once, until it gives nothing more. What came of it is in no order.
pub fn side_by_side<T, R: Send>(
    jobs: usize,
    next: impl FnMut() -> Option<T> + Send,
    act: impl Fn(T) -> R + Sync,
) -> Vec<R> {
    let (next, done) = (Mutex::new(next), Mutex::new(Vec::new()));
    std::thread::scope(|scope| {
        for _ in 0..jobs.max(1) {
            scope.spawn(|| {
                loop {
                    let Some(one) = next.lock()() else { return };
                    let result = act(one);
                    done.lock().push(result);
                }
            });
        }
    });
    done.into_inner()
}

/// Lowers this process's priority by one step, so that tests of real processes are slightly preferred.
///
/// At nice 1, Linux gives a simulation 44% of a core that it shares with a busy process of normal priority. Each further
/// step takes a fifth off its weight, and a simulation that starves runs into the test runner's time limit.
pub fn step_back() {
    // Where that is not allowed it is only less polite.
    let _ = rustix::process::setpriority_process(None, 1);
}
