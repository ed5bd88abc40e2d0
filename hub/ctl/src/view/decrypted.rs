//! What `hubctl decrypt` has done.

use loop_backup::DecryptReport;

use super::View;
use crate::table::Width;

impl View for DecryptReport {
    fn text_within(&self, _now_ms: u64, _width: Width) -> String {
        format!("messages decrypted: {}\nmessages still unreadable: {}\n", self.decrypted, self.unreadable)
    }
}
