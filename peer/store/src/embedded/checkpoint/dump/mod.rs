//! Reads dumps of an AtomJump server, whichever tool, options, encoding and compression made them.
//!
//! Dumps come from the operator, so this accepts what dump tools write, and executes none of it. Checkpoints come
//! from untrusted peers, and have their own strict reader.

mod archive;
mod checksums;
mod compression;
mod encoding;
mod files;
mod layout;
mod literals;
mod mojibake;
mod options;
mod rows;
mod settings;
mod sql;
mod tab;
mod unsupported;

pub use encoding::{Text, open_text};
pub use files::{DumpFile, DumpFiles, FileError};
pub use options::{ImportOptions, TextEncoding, UnknownEncoding};
pub use rows::{Collector, FileNotes, RowSink, Schema};
pub use sql::{read_sql, survey};
pub use tab::read_tab;
