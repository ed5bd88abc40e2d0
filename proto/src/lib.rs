//! The vocabulary hubs and peers share: the wire contract, ids, PHP's request parameters.
//!
//! Depends on nothing of ours. Never knows who sends a message or why.

pub mod archive;
pub mod backoff;
pub mod bots;
pub mod breakage;
pub mod cluster_changes;
pub mod content;
#[cfg(feature = "grpc")]
pub mod credentials;
pub mod digest;
pub mod disk_space;
pub mod documents;
pub mod exposure;
pub mod extension;
pub mod folder_lock;
pub mod hello;
pub mod hub_folder;
pub mod ids;
pub mod import_file;
pub mod limits;
pub mod overload;
pub mod peer_downloads;
pub mod php_params;
pub mod pieces;
pub mod plugins;
pub mod problems;
pub mod rate_limit;
mod rotation;
pub mod session;
pub mod shown;
pub mod sites;
pub mod time;
pub mod unlinked;
pub mod uploads;
pub mod words;

/// What OpenTelemetry collectors are told, generated from `otlp/traces.proto`.
#[allow(missing_docs, clippy::all)]
pub mod otlp {
    include!(concat!(env!("OUT_DIR"), "/opentelemetry.proto.collector.trace.v1.rs"));
}

/// The wire contract, generated from `loop/p2p/v1/*.proto`, where every field is described.
#[allow(missing_docs, clippy::all)]
pub mod v1 {
    // `loop` is a Rust keyword, so prost escapes the file name.
    include!(concat!(env!("OUT_DIR"), "/r#loop.p2p.v1.rs"));

    /// All file descriptors, for gRPC reflection.
    pub const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));
}
