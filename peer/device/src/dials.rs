//! Which addresses this machine connects to because somebody says that they are there. A stranger must not make it knock at its owner's
//! router, nor at other people's doors.

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use loop_device_proto::addresses::{is_local, is_public};
use loop_proto::{
    backoff::Backoff,
    rate_limit::{Quota, TokenBucket},
};
use tokio::time::Instant;

/// An address that did not answer is left alone for so long, and each time for twice as long as before.
const PAUSES: Backoff = Backoff::new(Duration::from_secs(60), Duration::from_secs(3600));

/// Limits connections to addresses that have not answered yet.
const TRIES: Quota = Quota { burst: 16, every: Duration::from_secs(5) };

struct Tried {
    answers: bool,
    /// When it may be tried again; for one that answers, when it was last asked.
    at: Instant,
    pause: Duration,
}

/// What is known of addresses.
pub struct Dials {
    /// Also those of this machine and of its network are connected to.
    everywhere: bool,
    tried: BTreeMap<SocketAddr, Tried>,
    tries: TokenBucket<Instant>,
}

impl Dials {
    /// Nothing was tried yet.
    pub fn new(everywhere: bool, now: Instant) -> Self {
        Self { everywhere, tried: BTreeMap::new(), tries: TokenBucket::full_at(now) }
    }

    /// Whether to connect to an address now. `is_near`: whoever says that they are there has the same address for others as this device,
    /// so both are behind one router.
    pub fn begin(&mut self, address: SocketAddr, is_near: bool, now: Instant) -> bool {
        let ip = address.ip();
        let may = address.port() > 0 && (self.everywhere || is_public(ip) || (is_near && is_local(ip)));
        match self.tried.get_mut(&address).filter(|_| may) {
            Some(tried) if tried.answers => {
                tried.at = now;
                true
            }
            Some(tried) if tried.at > now => false,
            Some(tried) => {
                let pause = PAUSES.next(tried.pause);
                self.try_now(address, pause, now)
            }
            None => may && self.try_now(address, PAUSES.first, now),
        }
    }

    /// It counts as silent until it answers: what is asked meanwhile goes another way.
    fn try_now(&mut self, address: SocketAddr, pause: Duration, now: Instant) -> bool {
        if !self.tries.try_acquire(TRIES, now) {
            return false;
        }
        self.tried.retain(|_, tried| tried.at + PAUSES.longest > now);
        self.tried.insert(address, Tried { answers: false, at: now + pause, pause });
        true
    }

    /// Allows another try at an address that has not answered.
    pub fn end_pause(&mut self, address: SocketAddr, now: Instant) {
        if let Some(tried) = self.tried.get_mut(&address) {
            tried.at = now;
        }
    }

    /// How it ended.
    pub fn ended(&mut self, address: SocketAddr, answers: bool, now: Instant) {
        if let Some(tried) = self.tried.get_mut(&address) {
            let pause = if answers { PAUSES.first } else { tried.pause };
            *tried = Tried { answers, at: if answers { now } else { now + pause }, pause };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> SocketAddr {
        text.parse().unwrap()
    }

    #[test]
    fn a_stranger_does_not_make_this_machine_knock_in_its_own_network() {
        let now = Instant::now();
        let (mut usual, mut trial) = (Dials::new(false, now), Dials::new(true, now));
        for own in
            ["127.0.0.1:631", "192.168.1.1:80", "169.254.169.254:80", "[::1]:80", "[::ffff:10.0.0.1]:80"]
        {
            assert!(!usual.begin(address(own), false, now), "{own}");
            assert!(trial.begin(address(own), false, now), "{own}");
        }
        assert!(usual.begin(address("192.168.1.7:7070"), true, now), "both are behind one router");
        assert!(!usual.begin(address("127.0.0.1:7070"), true, now), "that is this machine all the same");
        assert!(usual.begin(address("1.1.1.1:7070"), false, now));
        assert!(!usual.begin(address("1.1.1.1:0"), false, now));
    }

    #[test]
    fn an_address_that_does_not_answer_is_tried_ever_more_seldom() {
        let (mut now, there) = (Instant::now(), address("1.1.1.1:7070"));
        let mut dials = Dials::new(false, now);
        let mut tries = 0;
        for _ in 0..24 * 360 {
            if dials.begin(there, false, now) {
                tries += 1;
                dials.ended(there, false, now);
            }
            now += Duration::from_secs(10);
        }
        assert!((24..32).contains(&tries), "{tries} in a day");
        while !dials.begin(there, false, now) {
            now += Duration::from_secs(10);
        }
        assert!(!dials.begin(there, false, now), "one is enough to find out");
        dials.ended(there, true, now);
        assert!((0..100).all(|_| dials.begin(there, false, now)));
    }

    #[test]
    fn many_addresses_at_once_are_not_tried() {
        let mut now = Instant::now();
        let mut dials = Dials::new(false, now);
        let mut try_all = |now| {
            (1..1000_u16)
                .filter(|port| dials.begin(SocketAddr::from(([1, 1, 1, 1], *port)), false, now))
                .count()
        };
        assert_eq!(try_all(now), 16);
        now += Duration::from_secs(50);
        assert_eq!(try_all(now), 10);
    }
}
