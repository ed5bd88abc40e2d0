//! How many connections each port may have where a process may have only so many files open. Pure.
//!
//! Every connection is an open file, so a port that took all of them would leave none to the others, nor to the log.

use super::{ConfigError, error::invalid};

/// What is kept for all that is no connection of a client: the log, snapshots, files to serve, connections to the other hubs and to a
/// database, the runtime's own, and clients that are being told that there is no place.
const OWN_FILES: u64 = 96;
/// Fewer browsers at once than this are no service.
const BROWSERS_MIN: usize = 16;
const BROWSERS_MAX: usize = 16_000;
/// Twice what a stream takes with TLS and the kernel's buffers, so that connections leave half of the memory to everything else.
const MEMORY_FOR_A_BROWSER: u64 = 128 << 10;
const PEERS_MAX: usize = 4_096;
const HUBS_MAX: usize = 64;
const OPERATORS_MAX: usize = 64;

/// Most connections on each port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Connections {
    /// Of browsers, over all their ports.
    pub browsers: usize,
    /// Of peers.
    pub peers: usize,
    /// Of other hubs, where they have a port of their own.
    pub hubs: usize,
    /// Of operators.
    pub operators: usize,
}

impl Connections {
    /// As many as are useful.
    pub const USUAL: Self =
        Self { browsers: BROWSERS_MAX, peers: PEERS_MAX, hubs: HUBS_MAX, operators: OPERATORS_MAX };

    /// The same, but for `browsers`, if an operator wants another number.
    pub(super) fn usual_but(browsers: Option<usize>) -> Self {
        Self { browsers: browsers.unwrap_or(Self::USUAL.browsers), ..Self::USUAL }
    }

    /// How many browsers a process can serve that may take so many bytes.
    pub fn browsers_for(memory: u64) -> usize {
        usize::try_from(memory / MEMORY_FOR_A_BROWSER).unwrap_or(usize::MAX).max(BROWSERS_MIN)
    }

    /// Says how to make room for more browsers. It names the limit that binds, since raising the other one would change nothing.
    pub(crate) fn remedy(self, open_files: Option<u64>) -> String {
        let browsers = self.browsers;
        let binds =
            |files: &u64| Self::within(*files, Some(usize::MAX)).is_ok_and(|most| most.browsers <= browsers);
        match open_files.filter(binds) {
            Some(files) => format!(
                "the limit of {files} open files leaves room for only {browsers} connections; raise it (`ulimit -n`, or LimitNOFILE= in a \
                 unit of systemd), and restart the hub"
            ),
            None => format!(
                "the hub takes {browsers} connections at once; raise --connections-max, whose default follows --memory-mib, or add a hub"
            ),
        }
    }

    /// As many as `open_files` allow. `browsers`: as an operator wants it, if that fits.
    pub fn within(open_files: u64, browsers: Option<usize>) -> Result<Self, ConfigError> {
        let free = usize::try_from(open_files.saturating_sub(OWN_FILES)).unwrap_or(usize::MAX);
        let (peers, few) = ((free / 4).min(PEERS_MAX), free / 16);
        let (hubs, operators) = (few.min(HUBS_MAX), few.min(OPERATORS_MAX));
        let left = free - peers - hubs - operators;
        if left < BROWSERS_MIN {
            return invalid(format!(
                "this process may open {open_files} files, too few for a hub: raise the limit to 1024 or more (`ulimit -n`, or \
                 LimitNOFILE= in a unit of systemd)"
            ));
        }
        Ok(Self { browsers: browsers.unwrap_or(BROWSERS_MAX).min(left), peers, hubs, operators })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_port_has_its_part_and_the_hub_keeps_files_for_itself() {
        for open_files in [128, 256, 1024, 4096, 20_000, 1 << 20, u64::MAX] {
            let parts = Connections::within(open_files, None).unwrap();
            let all = [parts.browsers, parts.peers, parts.hubs, parts.operators];
            assert!(all.iter().sum::<usize>() as u64 + OWN_FILES <= open_files, "{open_files}: {parts:?}");
            assert!(all.iter().all(|part| *part > 0), "{open_files}: {parts:?}");
        }
        assert_eq!(Connections::within(1 << 20, None).unwrap(), Connections::USUAL);
    }

    #[test]
    fn the_remedy_names_the_limit_that_binds() {
        let remedy = |wanted| Connections::within(1024, Some(wanted)).unwrap().remedy(Some(1024));
        assert!(remedy(16_000).contains("1024 open files leaves room for only 580"));
        assert!(remedy(579).contains("--connections-max"));
    }

    #[test]
    fn what_cannot_be_says_how_it_could() {
        assert!(Connections::within(100, None).unwrap_err().to_string().contains("ulimit -n"));
        assert_eq!(
            Connections::within(1024, Some(16_000)).unwrap(),
            Connections::within(1024, None).unwrap()
        );
        assert_eq!(Connections::within(1024, Some(100)).unwrap().browsers, 100);
    }
}
