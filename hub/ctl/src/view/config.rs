//! The cluster's configuration, and the outcome of a test mail.

use loop_proto::v1;
use serde::Serialize;

use super::View;
use crate::table::{Table, Width, clean};

/// What `hubctl config` shows.
#[derive(Debug, Serialize)]
pub struct ConfigView {
    pub options: Vec<v1::OptionInForce>,
}

impl View for ConfigView {
    fn text_within(&self, _now_ms: u64, width: Width) -> String {
        let mut table = Table::new(&["OPTION", "SOURCE", "VALUE"]);
        let mut remarks = String::new();
        for option in &self.options {
            let value = option.value.as_deref().map_or_else(|| "-".to_owned(), clean);
            table.row(vec![option.name.clone(), option.source.clone(), value]);
            for hub in &option.overruled_hubs {
                let remark =
                    format!("h{hub} was started with another --{}, which has no effect.", option.name);
                remarks += &width.wrap(&remark, 2);
            }
        }
        let gap = if remarks.is_empty() { "" } else { "\n" };
        format!("{}{gap}{remarks}", table.render_within(width))
    }
}

/// What `hubctl config test-mail` shows.
#[derive(Debug, Serialize)]
pub struct TestMailView {
    pub accepted_for: String,
}

impl View for TestMailView {
    fn text_within(&self, _now_ms: u64, width: Width) -> String {
        let to = clean(&self.accepted_for);
        width.wrap(&format!("The mail server has accepted a mail to {to}. Check that it arrives, and look in the spam folder too."), 0)
    }
}
