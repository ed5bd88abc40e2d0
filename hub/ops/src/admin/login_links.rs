//! Links that log a browser in to the dashboard once, so that an operator need not paste the admin token.
//!
//! They live only in one hub's memory. So they work without a leader, and a restart cannot revive a used one. The hub remembers
//! its logouts here too, because it may have no majority to store them with.

use std::{collections::VecDeque, sync::OnceLock, time::Duration};

use loop_hub_gateway::setup::LinkError;
use loop_net::{callers::Fingerprint, io::Io};
use loop_proto::{time::millis, v1};
use parking_lot::Mutex;
use tokio::time::Instant;

/// This leaves time to open an SSH tunnel. A link in a terminal's history or in a log is soon worthless.
const VALID_FOR: Duration = Duration::from_secs(15 * 60);
/// A new link displaces the oldest one.
const LINKS_MAX: usize = 64;
const LOGOUTS_MAX: usize = 256;

struct Link {
    code: Fingerprint,
    made_at: Instant,
    is_used: bool,
    /// A rotation begins a new round of logins, and so ends the links.
    round: u32,
}

/// The links that one hub has made.
#[derive(Default)]
pub struct LoginLinks {
    dashboard: OnceLock<String>,
    links: Mutex<VecDeque<Link>>,
    logouts: Mutex<VecDeque<u64>>,
}

impl LoginLinks {
    /// Sets the dashboard's origin, which is known once its port is bound.
    pub fn set_dashboard(&self, origin: String) {
        self.dashboard.get_or_init(|| origin);
    }

    /// Makes a link. Its code follows the `#`, so neither a proxy's log nor a link preview gets it.
    pub fn make(&self, io: &Io, round: u32) -> v1::LoginLinkReply {
        let mut random = [0; 16];
        io.fill_random(&mut random);
        let code = format!("{:032x}", u128::from_be_bytes(random));
        let link = format!("{}/login#{code}", self.dashboard.get().map_or("", String::as_str));

        let mut links = self.links.lock();
        links.push_front(Link {
            code: Fingerprint::of(&code.into()),
            made_at: Instant::now(),
            is_used: false,
            round,
        });
        links.truncate(LINKS_MAX);
        v1::LoginLinkReply { link, valid_ms: millis(VALID_FOR) }
    }

    pub(super) fn note_logout(&self, login: u64) {
        let mut logouts = self.logouts.lock();
        logouts.push_front(login);
        logouts.truncate(LOGOUTS_MAX);
    }

    pub(super) fn has_logged_out(&self, login: u64) -> bool {
        self.logouts.lock().contains(&login)
    }

    pub(super) fn redeem(&self, code: &str, round: u32) -> Result<(), LinkError> {
        let mut links = self.links.lock();
        let link =
            links.iter_mut().find(|link| link.code.matches(code.as_bytes())).ok_or(LinkError::Unknown)?;
        if link.is_used {
            return Err(LinkError::Used);
        }
        if link.made_at.elapsed() >= VALID_FOR || link.round < round {
            return Err(LinkError::Expired);
        }
        link.is_used = true;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn new_code(links: &LoginLinks) -> String {
        links.make(&Io::system(), 0).link.split_once('#').unwrap().1.to_owned()
    }

    #[tokio::test(start_paused = true)]
    async fn a_link_works_once_and_only_in_time() {
        let links = LoginLinks::default();
        let first = new_code(&links);
        let second = new_code(&links);

        assert_eq!(links.redeem("", 0), Err(LinkError::Unknown));
        assert_eq!(links.redeem(&first[1..], 0), Err(LinkError::Unknown));
        assert_eq!(links.redeem(&first, 0), Ok(()));
        assert_eq!(links.redeem(&first, 0), Err(LinkError::Used));

        assert_eq!(links.redeem(&second, 1), Err(LinkError::Expired));

        tokio::time::advance(VALID_FOR).await;
        assert_eq!(links.redeem(&second, 0), Err(LinkError::Expired));
    }
}
