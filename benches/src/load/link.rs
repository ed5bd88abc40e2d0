//! A link to one address that is no faster than such links are, and breaks again and again. Owns when it breaks.

use std::{net::SocketAddr, num::NonZeroU64, time::Duration};

use anyhow::Result;
use loop_local::{DelayProxy, LinkProfile};
use tokio::{sync::watch, task::JoinSet, time::sleep};

/// The link, until it is dropped.
pub struct Link {
    breaks: watch::Receiver<u32>,
    /// The task that owns the proxy.
    _breaker: JoinSet<()>,
}

impl Link {
    /// Carries at most so many bytes a second from `near` to `far`, in each direction of each connection, and breaks all connections
    /// every so often.
    pub fn lay(near: SocketAddr, far: SocketAddr, bytes_per_second: f64, every: Duration) -> Result<Self> {
        let bytes_per_second = NonZeroU64::new(bytes_per_second.ceil() as u64);
        let proxy = DelayProxy::start(near, far, LinkProfile { rtt: Duration::ZERO, bytes_per_second })?;
        let (counter, breaks) = watch::channel(0);
        let mut breaker = JoinSet::new();
        breaker.spawn(async move {
            loop {
                sleep(every).await;
                proxy.disconnect_all();
                counter.send_modify(|count| *count += 1);
            }
        });
        Ok(Self { breaks, _breaker: breaker })
    }

    /// How often it has broken.
    pub fn breaks(&self) -> u32 {
        *self.breaks.borrow()
    }
}
