//! Many tasks through one hub's projection, in this process: a hub's machine applies them, and the projection keeps its rows in a real
//! MariaDB. Owns whether its tables stay below their cap, and whether they are those of the state in the end.
//!
//! No hub waits for its projection: one that cannot follow is made anew. Here that would hide whether old rows leave the tables, so
//! whoever writes waits, and tables that were made anew are an error.

use std::{collections::BTreeMap, fmt::Write as _, iter, sync::Arc, time::Duration};

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use loop_hub::{
    Projection,
    config::{HubConfig, Options as HubOptions},
};
use loop_raft_store::machine::Bounds;
use loop_storm::progress::Progress;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::{
    task::yield_now,
    time::{Instant, sleep},
};

use crate::{
    load::{cpu, mariadb::MariaDb},
    machine::{Machine, Nobody},
    writers,
};

/// Tasks that are written together. They are answered together with the next ones.
const AT_ONCE: u64 = 100;
/// The log keeps so many times the records that have rows.
const LOG_PER_ROWS: u64 = 2;
/// How often MariaDB is asked for the sizes of its tables.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// Between two looks at whether the tables have followed.
const PAUSE: Duration = Duration::from_millis(1);
const MADE_ANEW: &str = "the tables could not follow, and were made anew";
const DATABASE: &str = "loop_h1";
const SIZES: &str = "SELECT TABLE_NAME, TABLE_ROWS, DATA_LENGTH + INDEX_LENGTH FROM information_schema.TABLES \
                     WHERE TABLE_SCHEMA = DATABASE() AND ENGINE = 'MEMORY'";

/// How much of it.
#[derive(Args, Clone, Copy, Debug)]
pub struct Options {
    /// Tasks that are written and answered
    #[arg(long, default_value_t = 10_000_000)]
    pub tasks: u64,
    /// The hub's --projection-records [default: the hub's own]
    #[arg(long)]
    pub records: Option<u64>,
    /// MariaDB's max_heap_table_size in MiB, the cap of each table [default: MariaDB's own]
    #[arg(long)]
    pub cap_mib: Option<u64>,
}

/// The results.
#[derive(Debug, Default)]
pub struct Found {
    tasks: u64,
    took: Duration,
    /// Rows that there should be in the end.
    rows: u64,
    differing: u64,
    /// The first of those that differ.
    difference: String,
    seen: Seen,
}

/// What was seen meanwhile.
#[derive(Debug, Default)]
struct Seen {
    /// The most bytes that a table may take.
    cap: u64,
    looks: u64,
    /// The largest that each table was.
    tables: BTreeMap<String, Size>,
    /// The most memory of this process, bytes.
    resident: i64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Size {
    rows: u64,
    bytes: u64,
}

/// Writes all tasks, into so many forums, and compares the tables with the state.
pub async fn run(options: Options, forums: usize) -> Result<Found> {
    let forums = u32::try_from(forums).context("--forums")?;
    eprintln!("starting MariaDB …");
    let database = MariaDb::start();
    if let Some(mib) = options.cap_mib {
        database.query("", &format!("SET GLOBAL max_heap_table_size = {mib} * 1024 * 1024"));
    }
    let cap = database.number("", "SELECT @@GLOBAL.max_heap_table_size");
    let mut seen = Seen { cap, ..Seen::default() };
    let mut hub = Hub::start(database.create(DATABASE), options.records)?;
    hub.machine.apply(writers::founding(forums)).await?;
    let began = Instant::now();
    feed(&mut hub, options.tasks, forums, || seen.look(&database)).await?;
    let verified = hub.projection.verify().await?;
    ensure!(hub.projection.report().rebuilds == 1, MADE_ANEW);
    seen.look(&database)?;
    Ok(Found {
        tasks: options.tasks,
        took: began.elapsed(),
        rows: verified.rows,
        differing: verified.differing,
        difference: verified.differences.first().map(|first| format!("{first:?}")).unwrap_or_default(),
        seen,
    })
}

/// Has so many tasks written and answered, as fast as the tables follow, and looks at these now and then.
async fn feed(hub: &mut Hub, tasks: u64, forums: u32, mut look: impl FnMut() -> Result<()>) -> Result<()> {
    let mut progress = Progress::new("tasks");
    let (mut written, mut waiting) = (0, 0);
    let mut looked_at = Instant::now();
    while written < tasks || waiting > 0 {
        hub.wait_for_tables().await?;
        let until = tasks.min(written + AT_ONCE);
        let trim = writers::trim(hub.machine.state.read(|state| state.newest()));
        hub.machine.apply(iter::once(trim)).await?;
        hub.machine.write(written..until, forums).await?;
        (written, waiting) = (until, until - written);
        progress.set(written, tasks);
        if looked_at.elapsed() >= LOOK_EVERY {
            look()?;
            looked_at = Instant::now();
        }
        // Else this might never wait, and no signal would be heard.
        yield_now().await;
    }
    Ok(())
}

/// A hub as far as its projection knows one.
struct Hub {
    machine: Machine,
    projection: Arc<Projection>,
    _snapshots: TempDir,
}

impl Hub {
    fn start(url: String, records: Option<u64>) -> Result<Self> {
        let config = HubConfig::try_from(HubOptions {
            node_id: Some(1),
            join_token: Some("volunteers".to_owned()),
            projection_url: Some(url),
            projection_records: records,
            ..HubOptions::default()
        })?;
        let of_rows = config.projection.context("a hub with a URL has a projection")?;
        let bounds = Bounds { records_max: LOG_PER_ROWS * of_rows.records, ..Bounds::STANDARD };
        let projection = Projection::new(of_rows, config.hub_id);
        let snapshots = tempfile::tempdir()?;
        let sink = projection.follow(Arc::new(Nobody));
        let machine = Machine::open(snapshots.path(), sink, bounds)?;
        projection.attach(machine.state.clone());
        // Ends with this process.
        tokio::spawn(projection.clone().run([1; 16], Default::default()));
        Ok(Self { machine, projection, _snapshots: snapshots })
    }

    /// Returns when the tables are there and not far behind.
    async fn wait_for_tables(&self) -> Result<()> {
        loop {
            let report = self.projection.report();
            if let Some((trouble, _)) = report.last_trouble {
                bail!("the tables could not be written: {trouble}");
            }
            ensure!(report.rebuilds <= 1, MADE_ANEW);
            let (waiting, most) = self.projection.held();
            if report.rebuilds == 1 && waiting < most / 2 {
                return Ok(());
            }
            sleep(PAUSE).await;
        }
    }
}

impl Seen {
    fn look(&mut self, database: &MariaDb) -> Result<()> {
        self.resident = self.resident.max(cpu::resident(&[std::process::id()]));
        self.note(&database.query(DATABASE, SIZES))
    }

    /// Reads the answer to [`SIZES`].
    fn note(&mut self, told: &str) -> Result<()> {
        self.looks += 1;
        for line in told.lines() {
            let words: Vec<&str> = line.split('\t').collect();
            let [name, rows, bytes] = words[..] else { bail!("{line:?} is no size of a table") };
            let (rows, bytes): (u64, u64) = (rows.parse()?, bytes.parse()?);
            let most = self.tables.entry(name.to_owned()).or_default();
            *most = Size { rows: most.rows.max(rows), bytes: most.bytes.max(bytes) };
        }
        Ok(())
    }

    /// The tables that were not always below their cap.
    fn full(&self) -> Vec<&str> {
        let full = self.tables.iter().filter(|(_, size)| size.bytes >= self.cap);
        full.map(|(name, _)| name.as_str()).collect()
    }
}

impl Found {
    /// An error if a table has reached its cap, or is not what the state says.
    pub fn check(&self) -> Result<()> {
        let full = self.seen.full();
        ensure!(full.is_empty(), "these tables have reached their cap: {}", full.join(", "));
        let Self { differing, difference, .. } = self;
        ensure!(*differing == 0, "{differing} rows differ from the state, the first: {difference}");
        Ok(())
    }

    fn rate(&self) -> f64 {
        self.tasks as f64 / self.took.as_secs_f64()
    }

    /// A table, and what it means.
    pub fn text(&self) -> String {
        let Seen { cap, looks, tables, resident } = &self.seen;
        let mut text = format!("{:<22} {:>10} {:>10}\n", "largest size", "rows", "KiB");
        for (name, Size { rows, bytes }) in tables {
            // Writing to a String cannot fail.
            let _ = writeln!(text, "{name:<22} {rows:>10} {:>10}", bytes.div_ceil(1024));
        }
        let below = if self.seen.full().is_empty() { "always" } else { "not always" };
        let _ = write!(
            text,
            "{} tasks in {:.0} s, {:.0} a second, with {} MiB of memory at most\n\
             each table was {below} below its cap of {} KiB, as MariaDB said {looks} times\n\
             {} of {} rows differ from the hub's state in the end",
            self.tasks,
            self.took.as_secs_f64(),
            self.rate(),
            resident >> 20,
            cap / 1024,
            self.differing,
            self.rows,
        );
        text
    }

    /// One JSON object.
    pub fn json(&self) -> Value {
        let Seen { cap, looks, tables, resident } = &self.seen;
        let size = |(name, Size { rows, bytes }): (&String, &Size)| {
            (name.clone(), json!({ "rows": rows, "bytes": bytes }))
        };
        json!({
            "tasks": self.tasks,
            "rate": self.rate(),
            "resident_bytes": resident,
            "tables": tables.iter().map(size).collect::<serde_json::Map<_, _>>(),
            "cap_bytes": cap,
            "looks": looks,
            "full": self.seen.full(),
            "rows": self.rows,
            "differing": self.differing,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_that_was_full_once_is_an_error_and_so_is_a_row_that_differs() {
        let mut seen = Seen { cap: 1_000, ..Seen::default() };
        seen.note("tbl_peer\t3\t999\ntbl_client_request\t9\t500").unwrap();
        let mut found = Found { seen, ..Found::default() };
        found.check().unwrap();
        found.differing = 1;
        assert!(found.check().unwrap_err().to_string().contains("1 rows differ"));
        found.differing = 0;
        found.seen.note("tbl_peer\t3\t999\ntbl_client_request\t7\t1000").unwrap();
        found.seen.note("tbl_peer\t3\t999\ntbl_client_request\t8\t600").unwrap();
        assert_eq!(found.seen.tables["tbl_client_request"], Size { rows: 9, bytes: 1_000 });
        assert!(found.check().unwrap_err().to_string().ends_with("cap: tbl_client_request"));
    }
}
