//! The clock, the randomness and the runtimes of a recovery from the archive. A simulation replaces them on its own thread.

use std::{cell::RefCell, io};

use loop_net::io::Io;
use tokio::runtime::{Builder, Runtime};

type NewRuntime = fn() -> io::Result<Runtime>;

thread_local! {
    static SIMULATED: RefCell<Option<(Io, NewRuntime)>> = const { RefCell::new(None) };
}

/// Runs `recover` with a simulation's clock, randomness and runtimes.
#[doc(hidden)]
pub fn simulated<T>(io: Io, new_runtime: NewRuntime, recover: impl FnOnce() -> T) -> T {
    SIMULATED.set(Some((io, new_runtime)));
    let result = recover();
    SIMULATED.set(None);
    result
}

pub(super) fn io() -> Io {
    SIMULATED.with_borrow(|simulated| simulated.as_ref().map_or_else(Io::system, |(io, _)| io.clone()))
}

/// Builds the `real` runtime, unless a simulation supplies another.
pub(super) fn runtime(real: &mut Builder) -> io::Result<Runtime> {
    SIMULATED.with_borrow(|simulated| match simulated {
        Some((_, new_runtime)) => new_runtime(),
        None => real.enable_all().build(),
    })
}
