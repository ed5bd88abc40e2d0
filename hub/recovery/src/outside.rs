//! The clock, the randomness and the runtimes of a replay. They are an argument, so that a simulation can replace them.

use loop_net::io::Io;
use tokio::runtime::{Builder, Runtime};

/// A replay reaches the world through this.
pub struct Outside {
    /// These are the clock, the randomness and the sockets.
    pub io: Io,
    /// This builds the runtime on which peers are served.
    pub new_runtime: fn() -> std::io::Result<Runtime>,
}

impl Outside {
    /// Returns those of the real machine.
    pub fn system() -> Self {
        // The worker keeps the peers' connections alive while the calling thread replays a state.
        let new_runtime = || Builder::new_multi_thread().worker_threads(1).enable_all().build();
        Self { io: Io::system(), new_runtime }
    }
}
