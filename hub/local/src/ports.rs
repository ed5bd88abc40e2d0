//! Which ports the hubs listen on. Owns the check that they are free, made before anything is started.

use std::{
    env,
    fs::File,
    io::{Seek, Write},
    net::{Ipv4Addr, SocketAddr},
};

use rand::RngExt;
use tokio::net::TcpSocket;

use super::LocalError;

/// Free ports are taken from below the range Linux gives to outgoing connections (32768 and up): a hub that is killed
/// and started again must find its port free, and an outgoing connection could have taken it meanwhile.
const FREE_FIRST: u16 = 10_240;
const FREE_LAST: u16 = 32_767;

/// A test slot owns the same columns of every thousand ports, because `--classic-config` also listens up to 3,000 above its port.
const SLOT_COLUMNS: u64 = 20;
const SLOT_THOUSANDS: std::ops::Range<u64> = 11..29;

/// Attempts at finding one free port.
const ATTEMPTS_MAX: u32 = 1_000;

/// `count` ports from `first` on.
pub(super) fn range(first: u16, count: u16, flag: &'static str) -> Result<Vec<u16>, LocalError> {
    let error = LocalError::PortRange { first, count, flag };
    match first.checked_add(count.saturating_sub(1)) {
        Some(last) if first > 0 => Ok((first..=last).collect()),
        _ => Err(error),
    }
}

/// `count` ports nobody listens on and that are not in `taken`.
pub fn free(count: u16, taken: &[u16]) -> Result<Vec<u16>, LocalError> {
    let mut found: Vec<u16> = Vec::new();
    let mut attempts = 0;
    while found.len() < usize::from(count) {
        attempts += 1;
        if attempts > ATTEMPTS_MAX {
            return Err(LocalError::NoFreePort(ATTEMPTS_MAX));
        }
        let port = next_in_test_slot().unwrap_or_else(any_port);
        if !taken.contains(&port) && !found.contains(&port) && is_free(port) {
            found.push(port);
        }
    }
    Ok(found)
}

/// Whether a listener on loopback could be opened now.
pub(super) fn is_free(port: u16) -> bool {
    // The probe must not listen: a child that another thread is just starting would inherit it, and hold the port for a moment.
    let probe = |socket: TcpSocket| socket.set_reuseaddr(true).and_then(|()| socket.bind(loopback(port)));
    TcpSocket::new_v4().and_then(probe).is_ok()
}

/// Under nextest, the next port of this test's block. No other test takes it before it is bound, or while its server restarts.
#[expect(clippy::disallowed_methods, reason = "a test's child processes inherit its slot")]
fn next_in_test_slot() -> Option<u16> {
    let slot = env::var("NEXTEST_TEST_GLOBAL_SLOT").ok()?.parse::<u64>().ok()? % (1000 / SLOT_COLUMNS);
    // The length of this file is a counter that processes share without a lock, because appending is atomic.
    let path = env::temp_dir().join(format!("loop-ports-{}-{slot}", rustix::process::getuid().as_raw()));
    let mut counter = File::options().create(true).append(true).open(path).ok()?;
    counter.write_all(b".").ok()?;
    Some(port_in_block(slot, counter.stream_position().ok()?))
}

fn port_in_block(slot: u64, count: u64) -> u16 {
    let thousand = SLOT_THOUSANDS.start + count / SLOT_COLUMNS % (SLOT_THOUSANDS.end - SLOT_THOUSANDS.start);
    u16::try_from(thousand * 1000 + slot * SLOT_COLUMNS + count % SLOT_COLUMNS).expect("below 29,000")
}

/// The loopback address with this port.
pub(super) fn loopback(port: u16) -> SocketAddr {
    SocketAddr::from((Ipv4Addr::LOCALHOST, port))
}

#[expect(clippy::disallowed_methods, reason = "chance only spreads systems that start at the same moment")]
fn any_port() -> u16 {
    rand::rng().random_range(FREE_FIRST..=FREE_LAST)
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeMap, net::TcpListener};

    use super::*;

    #[test]
    fn test_slots_share_no_port() {
        let mut owners = BTreeMap::new();
        for (slot, count) in (0..50).flat_map(|slot| (0..1000).map(move |count| (slot, count))) {
            for port in [0, 3000].map(|above| port_in_block(slot, count) + above) {
                assert!((FREE_FIRST..=FREE_LAST).contains(&port), "{port}");
                assert_eq!(*owners.entry(port).or_insert(slot), slot, "{port}");
            }
        }
    }

    #[test]
    fn a_range_stays_within_the_numbers_there_are() {
        assert_eq!(range(8080, 3, "--http-port").unwrap(), [8080, 8081, 8082]);
        assert_eq!(range(65535, 1, "--http-port").unwrap(), [65535]);
        assert!(range(65534, 3, "--http-port").is_err());
        assert!(range(0, 1, "--http-port").is_err());
    }

    #[test]
    fn free_ports_differ_and_somebody_elses_is_seen() {
        let ports = free(6, &[]).unwrap();
        let mut unique = ports.clone();
        unique.sort_unstable();
        unique.dedup();
        assert_eq!(unique.len(), 6);
        #[expect(clippy::disallowed_methods, reason = "the other listener of this story")]
        let other = TcpListener::bind(loopback(0)).unwrap();
        assert!(!is_free(other.local_addr().unwrap().port()));
    }
}
