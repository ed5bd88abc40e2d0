//! What status says of backups: the age of the last verified one, and that visitors wait for a restore.

use loop_proto::{problems::Kind, v1};
use metrics::gauge;

use super::{findings::Report, seen::Health};

const AWAITED: &str = "visitors get 503 until a backup is restored: run `hubctl restore DIR`. To do without one, start the hubs with \
                       `--await-restore false`";
const UNFINISHED: &str =
    "visitors get 503 until the restore has ended: if it was interrupted, run `hubctl restore DIR` again";
pub(crate) const DRILL: &str = "this server is a drill, so it sends no mail and calls no webhook. To put it into service, restore \
                                the same backup again without --drill";

impl Health {
    /// Whether this hub keeps visitors out. Once a restore has begun under `--await-restore`, all hubs do, whatever their flags.
    pub fn awaits_restore(&self) -> bool {
        let backups = self.log.read(|state| state.sites().backups());
        backups.holds_visitors || self.config.await_restore && !backups.has_restored
    }

    pub(super) fn add_restore(&self, report: &mut Report) {
        let v1::BackupState { verified_at_ms, holds_visitors, is_drill, .. } =
            self.log.read(|state| state.sites().backups());
        let age_ms = (verified_at_ms != 0).then(|| self.log.now().0.saturating_sub(verified_at_ms));
        report.health.backup_age_ms = age_ms;
        gauge!("loop_backup_age_seconds").set(age_ms.map_or(f64::NAN, |ms| ms as f64 / 1000.0));
        report.note(is_drill.then(|| DRILL.to_owned()));
        if self.awaits_restore() {
            report.health.ready = false;
            report.health.awaits_restore = true;
            report.add([Kind::AwaitsRestore.problem(if holds_visitors { UNFINISHED } else { AWAITED })]);
            gauge!("loop_ready").set(0.0);
        }
    }
}
