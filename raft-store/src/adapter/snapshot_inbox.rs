//! Snapshots on their way from a leader. What has come lies on disk and outlives the connection it came on. It goes when
//! another snapshot comes, or with the process.

use std::{
    io::{self, ErrorKind},
    sync::Arc,
};

use loop_proto::v1;
use parking_lot::Mutex;

use super::{
    snapshot_data::{Snapshot, SnapshotData, TempFile},
    snapshot_file::{SUFFIX, data_start, write_head},
};
use crate::{
    log_store::{Sink, disk::Dir},
    raft_codec::snapshot_meta_from_proto,
};

/// Takes snapshots in. Clones are the same one.
#[derive(Clone)]
pub struct SnapshotInbox(Arc<Inbox>);

struct Inbox {
    dir: Arc<dyn Dir>,
    work: Sink,
    arrivals: Mutex<Arrivals>,
}

#[derive(Default)]
struct Arrivals {
    /// Streams that ever began.
    streams: u64,
    now: Option<Arrival>,
}

/// The one that is on its way.
struct Arrival {
    meta: v1::SnapshotMeta,
    /// The stream it comes on: what still comes on an earlier one is refused.
    stream: u64,
    file: Arc<TempFile>,
    received: u64,
    hasher: crc32fast::Hasher,
}

/// One stream of a snapshot's bytes.
pub struct Incoming {
    inbox: Arc<Inbox>,
    stream: u64,
}

impl SnapshotInbox {
    pub(super) fn new(dir: Arc<dyn Dir>, work: Sink) -> Self {
        Self(Arc::new(Inbox { dir, work, arrivals: Mutex::default() }))
    }

    /// How many bytes of this snapshot are here.
    pub fn received(&self, meta: &v1::SnapshotMeta) -> u64 {
        let arrivals = self.0.arrivals.lock();
        arrivals.now.as_ref().filter(|arrival| arrival.meta == *meta).map_or(0, |arrival| arrival.received)
    }

    /// Deletes what has come of a snapshot that ends before this entry.
    pub fn discard_before(&self, index: u64) {
        let is_older = |arrival: &mut Arrival| arrival.meta.last_log_id.is_none_or(|id| id.index < index);
        self.0.arrivals.lock().now.take_if(is_older);
    }

    /// Takes a stream of a snapshot's bytes from `offset` on: 0, or what [`Self::received`] said.
    pub fn begin(&self, meta: v1::SnapshotMeta, offset: u64) -> io::Result<Incoming> {
        let mut arrivals = self.0.arrivals.lock();
        arrivals.streams += 1;
        let stream = arrivals.streams;
        if offset == 0 {
            arrivals.now = None;
            let file = TempFile::create(self.0.dir.clone(), format!("incoming-{stream}{SUFFIX}"))?;
            let (file, hasher) = (Arc::new(file), crc32fast::Hasher::new());
            arrivals.now = Some(Arrival { meta, stream, file, received: 0, hasher });
        } else {
            let begun = arrivals.now.as_mut().filter(|a| a.meta == meta && a.received == offset);
            begun.ok_or_else(|| refused("this snapshot was not received up to there"))?.stream = stream;
        }
        Ok(Incoming { inbox: self.0.clone(), stream })
    }
}

impl Incoming {
    /// The next bytes.
    pub fn write(&self, bytes: &[u8]) -> io::Result<()> {
        self.with(|arrival| {
            if arrival.received + bytes.len() as u64 > arrival.meta.bytes {
                return Err(refused("more bytes than the snapshot's meta says"));
            }
            arrival.file.file.write_at(bytes, data_start(&arrival.meta) + arrival.received)?;
            arrival.hasher.update(bytes);
            arrival.received += bytes.len() as u64;
            Ok(())
        })
    }

    /// All has come: the snapshot, on disk. It stays here until [`Self::forget`], for a leader that has not heard so.
    pub async fn finish(&self) -> io::Result<Snapshot> {
        let (proto, file) = self.with(|arrival| {
            if arrival.received < arrival.meta.bytes {
                return Err(io::Error::new(ErrorKind::UnexpectedEof, "the snapshot ends too early"));
            }
            Ok((arrival.meta.clone(), arrival.file.clone()))
        })?;
        if self.with(|arrival| Ok(arrival.hasher.clone().finalize()))? != proto.crc32 {
            self.forget();
            return Err(refused("the snapshot's bytes do not match its checksum"));
        }
        let meta = snapshot_meta_from_proto(&proto).map_err(|error| refused(&error.to_string()))?;
        let finish = move || {
            write_head(&*file.file, &proto)?;
            file.file.sync_all()?;
            let start = data_start(&proto);
            let snapshot = SnapshotData { file, start, len: proto.bytes, crc32: proto.crc32 };
            Ok(Snapshot { meta, snapshot })
        };
        self.inbox.work.run(finish).await?
    }

    /// It is not needed here any more.
    pub fn forget(&self) {
        let mut arrivals = self.inbox.arrivals.lock();
        if arrivals.now.as_ref().is_some_and(|arrival| arrival.stream == self.stream) {
            arrivals.now = None;
        }
    }

    fn with<T>(&self, act: impl FnOnce(&mut Arrival) -> io::Result<T>) -> io::Result<T> {
        let mut arrivals = self.inbox.arrivals.lock();
        let arrival = arrivals.now.as_mut().filter(|arrival| arrival.stream == self.stream);
        act(arrival.ok_or_else(|| refused("the snapshot comes on another stream by now"))?)
    }
}

fn refused(why: &str) -> io::Error {
    io::Error::new(ErrorKind::InvalidInput, why)
}
