//! Where hubs are, and what lets a machine join them: as an operator writes both. Owns the file that keeps the addresses, because they came
//! with a join code that no later start needs, and the one by which another code is recognised. Never dials.

use std::{fmt, fs, path::Path};

use data_encoding::HEXLOWER;
use loop_net::{
    join_code::JoinCode,
    private_file,
    tls::{MARK, is_this_machine},
    typography::fold,
};
use sha2::{Digest, Sha256};

use crate::identity::IdentityError;

const FILE: &str = "hubs";
/// This begins the lines of that file whose address a hub has named.
const LEARNT: &str = "learnt ";
const TOKEN_FILE: &str = "joined-by";
/// Where hubs serve peers if nobody says otherwise.
const PORT: u16 = 9080;
/// Addresses an operator may name.
pub const HUBS_MAX: usize = 32;
/// Longest join token, bytes.
pub const TOKEN_BYTES_MAX: usize = 1024;

/// A `host:port`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct HubAddr(String);

impl HubAddr {
    /// `None` unless `host:port` with a port above 0 and a host of at most 253 harmless characters.
    pub fn parse(text: &str) -> Option<Self> {
        let (host, port) = text.rsplit_once(':')?;
        let port: u16 = port.parse().ok()?;
        let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
        let fine = match bare {
            Some(v6) => v6.parse::<std::net::Ipv6Addr>().is_ok(),
            None => {
                let char_fine = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
                !host.is_empty() && host.len() <= 253 && host.chars().all(char_fine)
            }
        };
        (fine && port > 0).then(|| Self(text.to_owned()))
    }

    /// The same where people type it, who may leave out the usual port.
    pub fn typed(text: &str) -> Option<Self> {
        Self::parse(text).or_else(|| Self::parse(&format!("{text}:{PORT}")))
    }

    /// As it was given.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether it can only be this machine.
    pub fn is_loopback(&self) -> bool {
        is_this_machine(&self.0)
    }
}

impl fmt::Display for HubAddr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Lets a machine join; never printed.
#[derive(Clone, PartialEq, Eq)]
pub struct JoinToken(String);

impl JoinToken {
    /// Any text is a token to a peer; only the hubs know which are good.
    pub fn new(token: impl Into<String>) -> Self {
        Self(token.into())
    }

    /// The token, for the hub only.
    pub fn expose(&self) -> &str {
        &self.0
    }

    /// Notes in the data folder `dir` that its peer has joined by this one; on disk when this returns.
    pub fn keep(&self, dir: &Path) -> Result<(), IdentityError> {
        let path = dir.join(TOKEN_FILE);
        private_file::replace(&path, self.hash().as_bytes()).map_err(IdentityError::at(&path))
    }

    /// Whether the peer in `dir` has joined by another one.
    pub fn is_news(&self, dir: &Path) -> bool {
        let kept = private_file::read(&dir.join(TOKEN_FILE)).ok().flatten();
        kept.is_some_and(|kept| kept != self.hash())
    }

    fn hash(&self) -> String {
        HEXLOWER.encode(&Sha256::digest(&self.0))
    }
}

impl fmt::Debug for JoinToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JoinToken(…)")
    }
}

/// The hubs of a join code or string, and what stands behind them; `None`: it is a token alone.
pub fn taken_apart(handed_out: &str) -> Option<(Vec<String>, &str)> {
    // No address has a slash; a token may.
    let (hubs, token) = handed_out.split_once('/').filter(|(hubs, _)| !hubs.trim().is_empty())?;
    let mut hubs: Vec<String> = hubs.split(',').map(|hub| hub.trim().to_owned()).collect();
    if token.contains(MARK) || !matches!(JoinCode::read(token), Ok(None)) {
        // Then addresses are what stands before it, even if they are mistyped.
        for hub in &mut hubs {
            if let Some(typed) = HubAddr::typed(hub) {
                *hub = typed.0;
            }
        }
        return Some((hubs, token.trim()));
    }
    hubs.iter().all(|hub| HubAddr::parse(hub).is_some()).then_some((hubs, token.trim()))
}

/// The host name with which a text begins that is neither a join code nor a join string.
pub fn named_host(handed_out: &str) -> Option<String> {
    let text = fold(handed_out);
    let (before, _) = text.split_once("://").map_or(text.as_str(), |(_, rest)| rest).split_once('/')?;
    let mut words = before.split(|c: char| !c.is_ascii_alphanumeric() && !".-_".contains(c));
    words.find(|word| word.trim_matches('.').contains('.')).map(str::to_owned)
}

/// The addresses that a peer keeps in its data folder.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct KeptHubs {
    /// The volunteer or the join code has named these.
    pub configured: Vec<HubAddr>,
    /// A hub has last named these as the whole cluster.
    pub learnt: Vec<HubAddr>,
}

impl KeptHubs {
    /// Reads the file in the data folder `dir`, and skips its damaged lines.
    pub fn load(dir: &Path) -> Self {
        let bytes = fs::read(dir.join(FILE)).unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes);
        Self {
            configured: text.lines().filter_map(HubAddr::parse).collect(),
            learnt: text.lines().filter_map(|line| HubAddr::parse(line.strip_prefix(LEARNT)?)).collect(),
        }
    }

    /// Writes the file, unless it has exactly this content. It is on disk when this returns.
    pub fn store(&self, dir: &Path) -> Result<(), IdentityError> {
        let configured = self.configured.iter().map(HubAddr::to_string);
        let learnt = self.learnt.iter().map(|hub| format!("{LEARNT}{hub}"));
        let text = Vec::from_iter(configured.chain(learnt)).join("\n");
        let path = dir.join(FILE);
        if private_file::read(&path).is_ok_and(|kept| kept.as_ref() == Some(&text)) {
            return Ok(());
        }
        private_file::replace(&path, text.as_bytes()).map_err(IdentityError::at(&path))
    }
}

/// Returns the hubs for a start that names none.
pub fn kept_hubs(dir: &Path) -> Vec<String> {
    let KeptHubs { configured, learnt } = KeptHubs::load(dir);
    let hubs = if configured.is_empty() { learnt } else { configured };
    hubs.iter().map(HubAddr::to_string).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_that_are_none_are_refused() {
        for text in
            ["", "host", "host:", "host:0", "host:65536", ":1", "a b:1", "http://h:1", "[::g]:1", "::1:1"]
        {
            assert_eq!(HubAddr::parse(text), None, "{text}");
        }
    }
}
