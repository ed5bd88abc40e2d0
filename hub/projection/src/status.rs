//! How far the projection is, for operators and metrics. Written by the writer alone; whoever asks never waits for it.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::database::Mark;

/// What has come is written within this time, or the projection is behind.
const BEHIND_AFTER: Duration = Duration::from_secs(2);
/// Being behind, or being made anew, for longer is told as a problem.
const TOLD_AFTER: Duration = Duration::from_secs(10);

/// What the writer does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Phase {
    /// It has not tried to connect yet.
    Starting,
    /// It cannot write; why, and what to do.
    Down(String),
    /// It makes the tables anew from the state.
    Rebuilding,
    /// It writes what is applied.
    Following,
}

/// What the tables are worth.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// Of this moment, but for what was applied within two seconds.
    CaughtUp,
    /// Whole, and of an earlier moment.
    Behind,
    /// Not whole yet.
    Rebuilding,
    /// Followed, and some rows are not what was applied.
    Wrong,
    /// Nobody knows.
    Down,
}

impl Standing {
    /// All, with the names metrics and operators know them by.
    pub const ALL: [(Self, &str); 5] = [
        (Self::CaughtUp, "caught-up"),
        (Self::Behind, "behind"),
        (Self::Rebuilding, "rebuilding"),
        (Self::Wrong, "wrong"),
        (Self::Down, "down"),
    ];
}

/// What there is to say at one moment.
#[derive(Clone, Debug)]
pub struct Report {
    /// What the tables are worth.
    pub standing: Standing,
    /// For how long they have been that.
    pub since: Duration,
    /// Why, if they are down or wrong.
    pub trouble: Option<String>,
    /// The last such trouble since this hub was started, over or not, and how long ago it began.
    pub last_trouble: Option<(String, Duration)>,
    /// For how long the oldest has waited that was applied and is not written.
    pub waits: Option<Duration>,
    /// Rows in the tables and their bytes, as the database has counted them lately.
    pub size: (u64, u64),
    /// Of which moment the tables are.
    pub mark: Mark,
    /// How often they were made anew since this hub was started.
    pub rebuilds: u64,
    /// How many batches of changes were written.
    pub batches: u64,
    /// How many rows, those of rebuilding included.
    pub rows: u64,
}

impl Report {
    /// For how long the tables have lacked something, where they lack so many records.
    pub fn lag(&self, records: u64) -> Duration {
        match self.standing {
            _ if records == 0 => Duration::ZERO,
            Standing::Rebuilding => self.since,
            Standing::Down => self.waits.unwrap_or(self.since),
            Standing::CaughtUp | Standing::Behind | Standing::Wrong => self.waits.unwrap_or_default(),
        }
    }

    /// What an operator must be told, if anything.
    pub fn problem(&self, place: &str) -> Option<String> {
        let long = self.since >= TOLD_AFTER;
        let what = match (self.standing, &self.trouble) {
            (Standing::CaughtUp, _) => return None,
            (Standing::Down, Some(trouble)) => format!("is down: {trouble}"),
            (Standing::Wrong, Some(trouble)) => {
                format!("is wrong: {trouble}; `hubctl projection verify` names the rows, `rebuild` makes them anew")
            }
            (Standing::Down, None) if long => "has not begun".to_owned(),
            (Standing::Behind, _) if long => {
                "is behind: the database takes rows slower than they come; it is made anew if it falls further back".to_owned()
            }
            (Standing::Rebuilding, _) if long => "is being made anew".to_owned(),
            _ => return None,
        };
        Some(format!(
            "the projection in {place} {what} (browsers are served without it; `hubctl projection status`)"
        ))
    }
}

/// See the module.
pub struct Status(Mutex<Inner>);

struct Inner {
    phase: Phase,
    since: Instant,
    /// Since when the tables have been behind, as far as anybody has asked.
    behind_since: Option<Instant>,
    /// What is wrong with the rows, and since when it is known.
    wrong: Option<(String, Instant)>,
    last_trouble: Option<(String, Instant)>,
    size: (u64, u64),
    mark: Mark,
    rebuilds: u64,
    batches: u64,
    rows: u64,
    fills_binary_log: bool,
}

impl Default for Status {
    fn default() -> Self {
        let now = Instant::now();
        Self(Mutex::new(Inner {
            phase: Phase::Starting,
            since: now,
            behind_since: None,
            wrong: None,
            last_trouble: None,
            size: (0, 0),
            mark: Mark::default(),
            rebuilds: 0,
            batches: 0,
            rows: 0,
            fills_binary_log: false,
        }))
    }
}

impl Status {
    /// The writer does something else now. Whether it did not before.
    pub fn enter(&self, phase: Phase) -> bool {
        let mut inner = self.0.lock();
        if inner.phase == phase {
            return false;
        }
        let now = Instant::now();
        // Another reason to be down is no new beginning of it.
        if std::mem::discriminant(&inner.phase) != std::mem::discriminant(&phase) {
            inner.since = now;
        }
        if let Phase::Down(trouble) = &phase {
            inner.last_trouble = Some((trouble.clone(), now));
        }
        inner.phase = phase;
        true
    }

    pub(crate) fn set_fills_binary_log(&self, fills: bool) {
        self.0.lock().fills_binary_log = fills;
    }

    pub(crate) fn fills_binary_log(&self) -> bool {
        self.0.lock().fills_binary_log
    }

    /// Some rows are not what was applied. It stays so until they are made anew.
    pub fn wrong(&self, what: String) {
        let (mut inner, now) = (self.0.lock(), Instant::now());
        inner.last_trouble = Some((what.clone(), now));
        inner.wrong = Some((what, now));
    }

    /// The database has counted so many rows and bytes.
    pub fn measured(&self, size: (u64, u64)) {
        self.0.lock().size = size;
    }

    /// The tables were made anew, with so many rows.
    pub fn rebuilt(&self, mark: Mark, rows: usize) {
        let mut inner = self.0.lock();
        inner.mark = mark;
        inner.wrong = None;
        inner.rebuilds += 1;
        inner.rows += rows as u64;
    }

    /// A batch was written, of so many rows.
    pub fn wrote(&self, mark: Mark, rows: usize) {
        let mut inner = self.0.lock();
        inner.mark = mark;
        inner.batches += 1;
        inner.rows += rows as u64;
    }

    /// Where it is. `waits_since`: since when something has come that is not written, or was let go.
    pub fn report(&self, waits_since: Option<Instant>) -> Report {
        let mut inner = self.0.lock();
        let waits = waits_since.map(|since| since.elapsed());
        // What came while the tables were made anew could not be written sooner.
        let waits_since = waits_since.map(|since| since.max(inner.since));
        let is_late = waits_since.is_some_and(|since| since.elapsed() >= BEHIND_AFTER);
        let standing = match &inner.phase {
            Phase::Starting | Phase::Down(_) => Standing::Down,
            Phase::Rebuilding => Standing::Rebuilding,
            Phase::Following if inner.wrong.is_some() => Standing::Wrong,
            Phase::Following if is_late => Standing::Behind,
            Phase::Following => Standing::CaughtUp,
        };
        let wrong = inner.wrong.clone().filter(|_| standing == Standing::Wrong);
        let trouble = match &inner.phase {
            Phase::Down(trouble) => Some(trouble.clone()),
            _ => wrong.as_ref().map(|(what, _)| what.clone()),
        };
        let last_trouble = inner.last_trouble.clone().map(|(what, at)| (what, at.elapsed()));
        inner.behind_since = match standing {
            Standing::Behind => inner.behind_since.or(waits_since),
            _ => None,
        };
        let known_since = wrong.map(|(_, at)| at).or(inner.behind_since);
        let since = known_since.unwrap_or(inner.since).elapsed();
        let Inner { mark, rebuilds, batches, rows, size, .. } = *inner;
        Report { standing, since, trouble, last_trouble, waits, size, mark, rebuilds, batches, rows }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    const PLACE: &str = "loop_h1 at 127.0.0.1:3306";

    #[tokio::test(start_paused = true)]
    async fn what_is_wrong_is_told_with_its_reason_and_what_mends_itself_only_if_it_takes_long() {
        let status = Status::default();
        assert_eq!(status.report(None).problem(PLACE), None, "it has just begun");
        assert!(status.enter(Phase::Down("wrong password".into())));
        assert!(!status.enter(Phase::Down("wrong password".into())));
        let told = status.report(None).problem(PLACE).unwrap();
        assert!(told.contains(PLACE) && told.contains("wrong password"), "{told}");
        status.enter(Phase::Rebuilding);
        assert_eq!(status.report(None).problem(PLACE), None);
        let came = Some(Instant::now());
        advance(TOLD_AFTER).await;
        assert!(status.report(None).problem(PLACE).unwrap().contains("made anew"));
        status.enter(Phase::Following);
        assert_eq!(status.report(came).standing, Standing::CaughtUp, "it could not be written sooner");
        advance(BEHIND_AFTER).await;
        assert_eq!(status.report(came).standing, Standing::Behind);
        assert_eq!(status.report(None).standing, Standing::CaughtUp, "there is nothing to write");
        assert_eq!(status.report(came).problem(PLACE), None);
        // Always a little late is behind, too.
        for _ in 0..5 {
            let came = Some(Instant::now());
            advance(BEHIND_AFTER).await;
            assert_eq!(status.report(came).standing, Standing::Behind);
        }
        assert!(status.report(came).problem(PLACE).unwrap().contains("is behind"));
        assert_eq!(status.report(Some(Instant::now())).standing, Standing::CaughtUp);
    }

    #[tokio::test(start_paused = true)]
    async fn rows_that_are_wrong_stay_so_until_they_are_made_anew_and_the_last_trouble_is_remembered() {
        let status = Status::default();
        status.enter(Phase::Following);
        assert_eq!(status.report(None).last_trouble, None);
        status.wrong("t8 is no record of f6".into());
        advance(Duration::from_secs(5)).await;
        let report = status.report(Some(Instant::now() - Duration::from_secs(3)));
        assert_eq!((report.standing, report.since.as_secs()), (Standing::Wrong, 5));
        assert_eq!((report.lag(7).as_secs(), report.lag(0)), (3, Duration::ZERO));
        let told = report.problem(PLACE).unwrap();
        assert!(told.contains("t8") && told.contains("projection verify"), "{told}");
        status.rebuilt(Mark::default(), 9);
        let report = status.report(None);
        assert_eq!((report.standing, report.problem(PLACE)), (Standing::CaughtUp, None));
        assert_eq!(report.last_trouble, Some(("t8 is no record of f6".into(), Duration::from_secs(5))));
        status.enter(Phase::Down("wrong password".into()));
        assert_eq!(status.report(None).last_trouble.unwrap().0, "wrong password");
    }
}
