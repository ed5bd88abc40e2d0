//! The state as versioned bytes, the same on every hub. Never knows openraft or files.
//!
//! Layout: magic, version, frames (each a varint length and a protobuf message), CRC-32 of all before it. The first
//! frame is the head and says how many frames of each kind follow. What other frames imply (indexes, open tasks of a
//! forum, requests of open tasks) is not written but derived on reading, and then every invariant is checked.

mod clock;
mod digest;
mod error;
mod frames;
mod framing;
mod read;
mod wire;

use std::io::{self, Read, Write};

use loop_proto::breakage::Bug;

pub use self::{
    digest::{COMPARED_EVERY, digest},
    error::{BadSnapshot, OLDEST_VERSION, VERSION},
};

use self::framing::{Reader, Writer};
use super::{level, session_table::Sessions, state::HubState};

/// First bytes of every snapshot.
const MAGIC: [u8; 8] = *b"LOOPHUB\0";
/// Magic and version.
const HEAD_BYTES: usize = 12;
/// CRC-32 at the end.
const TAIL_BYTES: usize = 4;

/// Writes the whole state, a piece at a time. Equal states give equal bytes.
pub fn write(state: &HubState, out: &mut dyn Write) -> io::Result<()> {
    let mut writer = Writer::new(out);
    writer.put(|bytes| {
        bytes.extend_from_slice(&MAGIC);
        bytes.extend_from_slice(&VERSION.to_le_bytes());
    })?;
    for frame in frames::frames(state) {
        writer.put(|bytes| frame.put(bytes))?;
    }
    writer.end()
}

/// What [`write()`] writes.
pub fn encode(state: &HubState) -> Vec<u8> {
    let mut out = Vec::with_capacity(HEAD_BYTES + frames::size_hint(state));
    write(state, &mut out).expect("a Vec has room");
    out
}

/// Reads the `len` bytes that [`write()`] wrote, for a hub that knows feature levels up to `known`. Any other bytes give an
/// error, and take memory in proportion to their length only.
pub fn read(input: &mut dyn Read, len: u64, known: u32) -> Result<HubState, BadSnapshot> {
    let body = len.checked_sub(TAIL_BYTES as u64).filter(|body| *body >= HEAD_BYTES as u64);
    let mut reader = Reader::new(input, body.ok_or(BadSnapshot::Foreign)?);
    let version = reader.take(HEAD_BYTES)?.strip_prefix(&MAGIC).ok_or(BadSnapshot::Foreign)?;
    let found = u32::from_le_bytes(version.try_into().map_err(|_| BadSnapshot::Foreign)?);
    if !(OLDEST_VERSION..=VERSION).contains(&found) {
        return Err(BadSnapshot::Version { found });
    }
    let state = read::state(&mut reader, known);
    // What damaged bytes seem to say does not count, not even that they are for another version.
    if !reader.ends_with_its_checksum()? {
        return Err(BadSnapshot::Checksum);
    }
    let mut state = state?;
    state.check_invariants().map_err(|broken| BadSnapshot::Content(broken.0))?;
    if Bug::IdReuseAfterFailover.is_on() {
        state.next_message = u64::from(state.bounds.message_id_first);
    }
    if Bug::SnapshotForgetsSessions.is_on() {
        state.sessions = Sessions::default();
    }
    Ok(state)
}

/// Reads what [`encode`] gave.
pub fn decode(bytes: &[u8]) -> Result<HubState, BadSnapshot> {
    decode_at(bytes, level::KNOWN)
}

/// The same for a hub that knows feature levels up to `known`.
pub fn decode_at(mut bytes: &[u8], known: u32) -> Result<HubState, BadSnapshot> {
    let len = bytes.len() as u64;
    read(&mut bytes, len, known)
}
