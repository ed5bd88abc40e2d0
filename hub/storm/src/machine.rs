//! What this machine allows and has: open files, memory, addresses of its own to connect from, the time of day.

use std::{
    fs,
    net::{Ipv4Addr, SocketAddrV4},
    thread::available_parallelism,
    time::{SystemTime, UNIX_EPOCH},
};

use anyhow::{Context, Result, ensure};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Open files of a process that are no sockets of clients.
const OTHER_FILES: u64 = 64;

/// Connections from one address to one port of this machine. Beyond half of a system's usual ports the kernel searches long for a free one.
const CONNECTIONS_PER_ADDRESS: usize = 5_000;

/// The time of day, milliseconds since 1970.
pub fn now_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// Connections that a process may have, after its limit has been raised as far as it goes.
pub fn connections_max() -> usize {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    // If that fails the old limit holds, which is asked for next.
    let _ = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum });
    let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    usize::try_from(files.saturating_sub(OTHER_FILES)).unwrap_or(usize::MAX)
}

/// Where the process `pid` connects from for the so many-th time. This machine has 16 million addresses of its own.
pub fn source(pid: u32, connection: usize) -> SocketAddrV4 {
    let address = (u64::from(pid) * 7 + (connection / CONNECTIONS_PER_ADDRESS) as u64) % (254 * 254);
    let [high, low] = [address / 254 + 1, address % 254 + 1].map(|part| u8::try_from(part).unwrap_or(1));
    SocketAddrV4::new(Ipv4Addr::new(127, 0, high, low), 0)
}

/// A number of kilobytes, in bytes, from a file of the kernel's.
fn bytes(file: &str, name: &str) -> Result<u64> {
    let text = fs::read_to_string(file).with_context(|| format!("{file} cannot be read"))?;
    let line = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
    let number = line.and_then(|line| line.split_whitespace().next()?.parse::<u64>().ok());
    Ok(number.with_context(|| format!("{file} says no {name}"))? * 1024)
}

/// What figures depend on.
pub fn describe() -> Result<String> {
    let processors = available_parallelism()?;
    let memory = gib(bytes("/proc/meminfo", "MemTotal")?);
    let kernel =
        fs::read_to_string("/proc/sys/kernel/osrelease").context("the kernel does not say its version")?;
    Ok(format!("{processors} processors, {memory:.1} GiB, Linux {}", kernel.trim()))
}

/// Bytes in GiB.
pub fn gib(bytes: u64) -> f64 {
    bytes as f64 / f64::from(1 << 30)
}

/// Memory that a process has for itself.
pub fn own_memory(pid: u32) -> Result<u64> {
    bytes(&format!("/proc/{pid}/status"), "RssAnon")
}

/// Memory in which the kernel keeps sockets, and all else that it keeps.
pub fn kernel_memory() -> Result<u64> {
    bytes("/proc/meminfo", "Slab")
}

/// Memory that programs can still take.
pub(crate) fn free_memory() -> Result<u64> {
    bytes("/proc/meminfo", "MemAvailable")
}

/// Both ends of a connection, the kernel's part included.
const BYTES_PER_CONNECTION: u64 = 13_000;

/// Says what is too small for so many connections with both ends here, before anything is started.
pub fn check(connections: usize) -> Result<()> {
    let connections = connections as u64;
    let (needed, free) = (connections * BYTES_PER_CONNECTION, free_memory()?);
    let possible = free / BYTES_PER_CONNECTION / 1_000 * 1_000;
    ensure!(
        needed <= free,
        "{connections} connections need about {:.1} GiB of memory, and {:.1} are free: try --sockets {possible}",
        gib(needed),
        gib(free)
    );
    let text = fs::read_to_string("/proc/sys/fs/file-max").context("fs.file-max cannot be read")?;
    let files: u64 = text.trim().parse().context("fs.file-max is no number")?;
    ensure!(
        2 * connections < files,
        "{connections} connections need twice as many open files, and this system allows {files}: raise it by \
         `sysctl fs.file-max={}`, or try --sockets {}",
        connections * 5 / 2,
        files / 5 * 2
    );
    let followed = |name: &str| {
        let text = fs::read_to_string(format!("/proc/sys/net/netfilter/nf_conntrack_{name}")).ok()?;
        text.trim().parse::<u64>().ok()
    };
    // Not every kernel can follow connections.
    followed("count")
        .zip(followed("max"))
        .map_or(Ok(()), |(now, most)| check_followed(connections, now, most))
}

/// A firewall may have the kernel follow `now` connections, and `most` at once: what goes beyond is lost. Those of a server that died
/// still count when its clients come back.
fn check_followed(connections: u64, now: u64, most: u64) -> Result<()> {
    let needed = now + 2 * connections;
    ensure!(
        now == 0 || needed < most,
        "this system follows connections, and {most} at once: raise it by `sysctl net.netfilter.nf_conntrack_max={}`, \
         or try --sockets {}",
        needed * 5 / 4,
        most.saturating_sub(now) / 5 * 2
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn each_address_is_of_this_machine_and_used_for_a_few_thousand() {
        let addresses: BTreeSet<SocketAddrV4> = (4_000_000..4_000_100)
            .flat_map(|pid| [0, 4_999, 5_000, 19_999].map(|at| source(pid, at)))
            .collect();
        assert_eq!(addresses.len(), 300, "of a hundred processes, three each");
        assert!(addresses.iter().all(|address| address.ip().is_loopback() && address.ip().octets()[2] > 0));
    }

    #[test]
    fn what_cannot_be_is_said_with_what_can() {
        assert!(check(1).is_ok());
        let why = check(1_000_000_000).unwrap_err().to_string();
        assert!(why.contains("GiB") && why.contains("--sockets"), "{why}");
    }

    #[test]
    fn where_connections_are_followed_there_is_room_for_those_that_come_back() {
        assert!(check_followed(1_000_000, 0, 262_144).is_ok(), "nobody follows them");
        assert!(check_followed(100_000, 50, 262_144).is_ok());
        let why = check_followed(200_000, 50, 262_144).unwrap_err().to_string();
        assert!(why.contains("nf_conntrack_max=500062") && why.contains("--sockets 104836"), "{why}");
    }

    #[test]
    fn memory_is_measured() {
        assert!(own_memory(std::process::id()).unwrap() > 4096);
        assert!(kernel_memory().unwrap() > 4096);
    }
}
