//! Scales pictures one or two at a time, each within the memory that the hub leaves on its machine.

use std::{path::PathBuf, sync::Arc};

use bytes::Bytes;
use loop_hub_consensus::environment::{MemoryMeter, MemoryUse};
use loop_hub_gateway::{CallError, UploadError};
use tokio::{
    sync::Semaphore,
    time::{Instant, timeout_at},
};

use super::{
    helper,
    picture::{self, Picture},
};

/// Each picture takes a processor for some seconds.
const AT_ONCE_MAX: u32 = 2;
/// The largest pictures that are allowed take half of this.
const MEMORY_BYTES_MAX: u64 = 1 << 30;
/// This is left for the pages of both programs, and for what the hub takes while a picture is scaled.
const SPARE_BYTES: u64 = 96 << 20;
/// A picture gets this much even on a machine that is nearly full. It is enough for a screenshot.
const MEMORY_BYTES_MIN: u64 = 48 << 20;

/// Makes pictures smaller.
pub(super) struct Preparer {
    helper: Option<PathBuf>,
    /// Without this, the hub does not know its memory, and assumes plenty.
    pub meter: Option<Arc<MemoryMeter>>,
    turns: Semaphore,
}

impl Preparer {
    pub fn new(helper: Option<PathBuf>) -> Self {
        Self { helper, meter: None, turns: Semaphore::new(AT_ONCE_MAX as usize) }
    }

    /// Returns both sizes of what was sent. A busy machine says nothing about the picture, so it may then be sent again.
    pub async fn prepare(&self, sent: Bytes, deadline: Instant) -> Result<Picture, UploadError> {
        timeout_at(deadline, self.in_turn(sent)).await.map_err(|_| CallError::Overloaded)?
    }

    async fn in_turn(&self, sent: Bytes) -> Result<Picture, UploadError> {
        // On a small machine a picture takes all turns, because two would each get too little.
        let has_room_for_all = self.left_bytes() >= MEMORY_BYTES_MAX * u64::from(AT_ONCE_MAX);
        let turns = self.turns.acquire_many(if has_room_for_all { 1 } else { AT_ONCE_MAX });
        let Ok(_turns) = turns.await else { return Err(CallError::Overloaded.into()) };

        let memory_bytes = self.left_bytes().clamp(MEMORY_BYTES_MIN, MEMORY_BYTES_MAX);
        let prepared = match &self.helper {
            None => picture::prepare(&sent),
            Some(program) => helper::prepare(program, &sent, memory_bytes).await.map_err(|error| {
                tracing::error!(%error, "the program that makes pictures smaller cannot be started");
                CallError::Overloaded
            })?,
        };
        prepared.map_err(|why| UploadError::refused(why.to_string()))
    }

    fn left_bytes(&self) -> u64 {
        let left = |used: MemoryUse| used.limit_bytes.saturating_sub(used.heap_bytes + SPARE_BYTES);
        self.meter.as_ref().and_then(|measure| measure()).map_or(u64::MAX, left)
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::PermissionsExt, time::Duration};

    use super::*;

    #[tokio::test]
    async fn on_a_small_machine_pictures_are_scaled_in_turn_and_within_what_is_left() {
        let folder = tempfile::tempdir().unwrap();
        let (program, log) = (folder.path().join("helper"), folder.path().join("log"));
        let script = format!(
            "#!/bin/sh\nexec >>{}\necho $LOOP_PICTURE_MEMORY\n/bin/sleep 0.1\necho done\n",
            log.display()
        );
        fs::write(&program, script).unwrap();
        fs::set_permissions(&program, fs::Permissions::from_mode(0o700)).unwrap();
        let mut preparer = Preparer::new(Some(program));
        preparer.meter = Some(Arc::new(|| {
            Some(MemoryUse { heap_bytes: 100 << 20, limit_bytes: 512 << 20, program_bytes: 0 })
        }));

        let _ = tokio::join!(preparer.in_turn(Bytes::new()), preparer.in_turn(Bytes::new()));
        assert_eq!(fs::read_to_string(log).unwrap(), format!("{}\ndone\n", 316 << 20).repeat(2));
    }

    #[tokio::test(start_paused = true)]
    async fn a_picture_that_a_busy_machine_does_not_get_done_is_not_called_damaged() {
        let folder = tempfile::tempdir().unwrap();
        let program = folder.path().join("busy");
        fs::write(&program, "#!/bin/sh\nexec /bin/sleep 600\n").unwrap();
        fs::set_permissions(&program, fs::Permissions::from_mode(0o700)).unwrap();
        let deadline = Instant::now() + Duration::from_secs(60);
        let told = Preparer::new(Some(program)).prepare(Bytes::from_static(b"JPEG"), deadline).await.err();
        assert_eq!(told, Some(UploadError::Unserved(CallError::Overloaded)));
    }
}
