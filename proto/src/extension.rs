//! Packs the commands that were added after release 0.3.0 into a released one, and unpacks them.
//!
//! A new variant of [`Body`] would break programs that match on it. So the carrier is a `ChangeSites` whose scope is longer than any
//! real one: 16 zero bytes, followed by the encoded [`v1::Extension`].

use prost::Message;

use crate::v1::{self, command::Body, extension::Command};

const PREFIX: [u8; 16] = [0; 16];

/// The feature level that [`Command::Remind`] needs.
pub const REMINDERS_LEVEL: u32 = 31;
/// The feature level that the commands of `moves.proto` and `secrets.proto`, and the extras of sites, need.
pub const MOVES_LEVEL: u32 = 32;
/// The feature level that a forum's claim and a site's rules for new forums need.
pub const SAFE_DEFAULTS_LEVEL: u32 = 33;
/// One command restores the details of at most so many forums, and of as many accounts.
pub const DETAILS_MAX: usize = 500;
/// One command adopts at most so many images, and names at most so many messages for each.
pub const ADOPTED_MAX: usize = 64;

/// Returns whether this command only carries another one.
pub const fn is_carrier(change: &v1::ChangeSites) -> bool {
    change.scope.len() > PREFIX.len()
}

fn has_rules_for_new_forums(extras: Option<&v1::SiteExtras>) -> bool {
    extras.is_some_and(|extras| extras.only_team_opens_forums || !extras.prefixes.is_empty())
}

/// Returns whether details have a field that hubs read only from [`SAFE_DEFAULTS_LEVEL`] on.
fn has_safe_defaults(details: &v1::Details) -> bool {
    details.forums.iter().any(|forum| forum.is_claimed || forum.is_moved_in)
        || details.sites.iter().any(|site| has_rules_for_new_forums(site.extras.as_ref()))
}

impl Command {
    /// Packs this command for the log.
    pub fn into_body(self) -> Body {
        // `needed_level` does not decode the scope. So the command that carries this one states the level.
        let expected_version = match &self {
            Self::RestoreDetails(details) if has_safe_defaults(details) => SAFE_DEFAULTS_LEVEL.into(),
            Self::ChangeSiteWithExtras(change) if has_rules_for_new_forums(change.extras.as_ref()) => {
                SAFE_DEFAULTS_LEVEL.into()
            }
            Self::NotePeers(_) | Self::Configure(_) => SAFE_DEFAULTS_LEVEL.into(),
            Self::Remind(remind) if remind.is_moving_in.is_some() => SAFE_DEFAULTS_LEVEL.into(),
            Self::Remind(_) => REMINDERS_LEVEL.into(),
            Self::RestoreDetails(_)
            | Self::AdoptImages(_)
            | Self::AllowPluginTexts(_)
            | Self::OpenByChoice(_)
            | Self::RotateSecrets(_)
            | Self::AddFormerKeys(_)
            | Self::EndLogin(_)
            | Self::BeginRotation(_)
            | Self::ChangeSiteWithExtras(_)
            | Self::Disclose(_) => MOVES_LEVEL.into(),
            _ => 0,
        };
        let mut scope = PREFIX.to_vec();
        self.encode(&mut scope);
        Body::ChangeSites(v1::ChangeSites { scope: scope.into(), expected_version, ..Default::default() })
    }

    /// Unpacks the command that `body` carries, if it carries one that this version knows.
    pub fn from_body(body: &Body) -> Option<Self> {
        let Body::ChangeSites(change) = body else { return None };
        let encoded = change.scope.strip_prefix(&PREFIX)?;
        v1::Extension::decode(encoded).ok()?.command
    }
}
