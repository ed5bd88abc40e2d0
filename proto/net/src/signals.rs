//! The signals of a program that runs as a service.
//!
//! SIGTERM and SIGINT ask it to stop. Tools such as logrotate send SIGHUP, SIGUSR1 or SIGUSR2 to make a service reload. By default these
//! would kill it, and after SIGHUP systemd would not even restart it. So they are only logged.

use std::io;

use tokio::signal::unix::{Signal, SignalKind, signal};

/// Receives the requests to stop this process.
pub struct StopSignals {
    terminate: Signal,
    interrupt: Signal,
}

impl StopSignals {
    /// Takes over all five signals for the rest of the process's life. It must be called within a runtime.
    pub fn listen() -> io::Result<Self> {
        ignore(SignalKind::hangup(), "SIGHUP")?;
        ignore(SignalKind::user_defined1(), "SIGUSR1")?;
        ignore(SignalKind::user_defined2(), "SIGUSR2")?;
        Ok(Self { terminate: signal(SignalKind::terminate())?, interrupt: signal(SignalKind::interrupt())? })
    }

    /// Waits for the next request to stop.
    pub async fn recv(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}

/// Keeps the signals for reloading from ending the process before [`StopSignals`] listens. It must be called outside a runtime.
pub fn ignore_reload_signals() -> io::Result<()> {
    // Tokio's handlers outlast their runtime.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let _entered = runtime.enter();
    [SignalKind::hangup(), SignalKind::user_defined1(), SignalKind::user_defined2()]
        .into_iter()
        .try_for_each(|kind| signal(kind).map(drop))
}

fn ignore(kind: SignalKind, name: &'static str) -> io::Result<()> {
    let mut signals = signal(kind)?;
    tokio::spawn(async move {
        while signals.recv().await.is_some() {
            tracing::warn!(
                "{name} is ignored: restart this program to change its settings, or send SIGTERM to stop it"
            );
        }
    });
    Ok(())
}
