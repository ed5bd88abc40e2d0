//! Packs the commands that were added after release 0.3.0 into a released one, and unpacks them.
//!
//! A new variant of [`Body`] would break programs that match on it. So the carrier is a `ChangeSites` whose scope is longer than any
//! real one: 16 zero bytes, followed by the encoded [`v1::Extension`].

use prost::Message;

use crate::v1::{self, command::Body, extension::Command};

const PREFIX: [u8; 16] = [0; 16];

/// Returns whether this command only carries another one.
pub const fn is_carrier(change: &v1::ChangeSites) -> bool {
    change.scope.len() > PREFIX.len()
}

impl Command {
    /// Packs this command for the log.
    pub fn into_body(self) -> Body {
        let mut scope = PREFIX.to_vec();
        self.encode(&mut scope);
        Body::ChangeSites(v1::ChangeSites { scope: scope.into(), ..Default::default() })
    }

    /// Unpacks the command that `body` carries, if it carries one that this version knows.
    pub fn from_body(body: &Body) -> Option<Self> {
        let Body::ChangeSites(change) = body else { return None };
        let encoded = change.scope.strip_prefix(&PREFIX)?;
        v1::Extension::decode(encoded).ok()?.command
    }
}
