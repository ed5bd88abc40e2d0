//! The hubs' background duties.

use loop_proto::v1;
use serde::Serialize;

use super::{View, long};
use crate::table::{Table, Width, clean};

/// What `hubctl duties` shows.
#[derive(Debug, Serialize)]
pub struct DutiesView {
    pub duties: Vec<v1::DutyStatus>,
}

fn ago(age_ms: Option<u64>) -> String {
    age_ms.map_or_else(|| "-".to_owned(), |age_ms| format!("{} ago", long(age_ms)))
}

impl View for DutiesView {
    fn text_within(&self, _now_ms: u64, width: Width) -> String {
        let mut table = Table::new(&["DUTY", "HUB", "STATE", "LAST SUCCESS", "LAST ERROR"]);
        let mut errors = String::new();
        for duty in &self.duties {
            let hub = format!("h{}", duty.hub);
            if !duty.last_error.is_empty() {
                errors += &width.wrap(&clean(&format!("{} on {hub}: {}", duty.name, duty.last_error)), 2);
            }
            table.row(vec![
                duty.name.clone(),
                hub,
                duty.state.clone(),
                ago(duty.success_age_ms),
                ago(duty.error_age_ms),
            ]);
        }
        let heading = if errors.is_empty() { "" } else { "\nLast errors:\n" };
        format!("{}{heading}{errors}", table.render_within(width))
    }
}
