//! Where a group's data is, and how much room is left.

use loop_proto::v1;
use serde::Serialize;

use super::size;

view! {
    #[derive(Debug, Serialize)]
    pub struct StorageView from storage: v1::StorageStatus {
        anchor_bytes: u64,
        anchor_room_bytes: Option<u64>,
        volunteer_only_bytes: u64,
        volunteer_room_bytes: Option<u64>,
        unreachable_bytes: u64,
        unreachable_forums: u64,
        unreachable_files: u64,
    }
}

impl StorageView {
    /// For `status`.
    pub fn line(&self) -> String {
        let room =
            |bytes: Option<u64>| bytes.map(|bytes| format!(" ({} left)", size(bytes))).unwrap_or_default();
        let unreachable = match (self.unreachable_forums, self.unreachable_files) {
            (0, 0) => "nothing".to_owned(),
            (forums, files) => {
                format!("{} in {forums} forums and {files} images or files", size(self.unreachable_bytes))
            }
        };
        format!(
            "storage   {} on anchors{}; {} only at volunteers{}; {unreachable} out of reach",
            size(self.anchor_bytes),
            room(self.anchor_room_bytes),
            size(self.volunteer_only_bytes),
            room(self.volunteer_room_bytes),
        )
    }
}
