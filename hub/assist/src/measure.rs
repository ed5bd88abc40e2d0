//! The metrics of introductions. Labels are never anything a browser chose.

use metrics::{counter, gauge};

use crate::core::moved::Moved;

/// How many browsers are there to be introduced.
pub fn connections(count: usize) {
    gauge!("loop_assist_connections").set(count as f64);
}

/// A browser says that it has had so much.
pub fn moved(Moved { hub, readers, kept, refused }: Moved) {
    for (source, bytes) in [("hub", hub), ("readers", readers), ("kept", kept)] {
        counter!("loop_assist_bytes_total", "source" => source).increment(bytes);
    }
    counter!("loop_assist_refused_bytes_total").increment(refused);
}

/// What has become of a datagram at the port for STUN.
pub fn stun(outcome: &'static str) {
    counter!("loop_assist_stun_total", "outcome" => outcome).increment(1);
}

/// Two browsers have each other's offer and answer.
pub fn introduced() {
    counter!("loop_assist_introduced_total").increment(1);
}
