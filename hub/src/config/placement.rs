//! How many copies forums have, and how long the hubs wait for peers.

use std::time::Duration;

use super::{
    error::{ConfigError, invalid},
    options::{Options, listed},
};

const SECOND: Duration = Duration::from_secs(1);
/// Longest time that can be set: times are added to, and must not overflow.
const SECONDS_MAX: Duration = Duration::from_secs(365 * 24 * 3600);

/// The operator's choices for the placement of forums.
#[derive(Clone, Debug)]
pub struct PlacementConfig {
    /// Replicas of a new forum.
    pub replicas: usize,
    /// Replicas of a busy one.
    pub replicas_max: usize,
    /// Forums find their peers by themselves.
    pub balance: bool,
    /// A peer that is away longer counts as lost, if nothing is known of its habits.
    pub peer_grace: Duration,
    /// How long a new peer must have been there before its copies count.
    pub peer_probation: Duration,
    /// How long a new copy must have been live before it is compared; how long a replaced one is kept after that.
    pub copy_grace: Duration,
    /// Owners who are trusted with forums that have a password.
    pub private_forums: Vec<String>,
    /// Silence that ends an unanswered invitation; an accepted one may stand still twice as long.
    pub invitation_timeout: Duration,
}

impl PlacementConfig {
    pub(super) fn read(options: &Options) -> Result<Self, ConfigError> {
        let config = Self {
            replicas: options.replicas.unwrap_or(3) as usize,
            replicas_max: options.replicas_max.unwrap_or(4) as usize,
            balance: options.balance.unwrap_or(true),
            peer_grace: Duration::from_secs(options.peer_grace_s.unwrap_or(600)),
            peer_probation: Duration::from_secs(options.peer_probation_s.unwrap_or(12 * 3600)),
            copy_grace: Duration::from_secs(options.copy_grace_s.unwrap_or(600)),
            private_forums: names(options.private_forums.as_deref()),
            invitation_timeout: Duration::from_secs(options.invitation_timeout_s.unwrap_or(30)),
        };
        config.validate()
    }

    fn validate(self) -> Result<Self, ConfigError> {
        if !(1..=4).contains(&self.replicas) {
            return invalid(format!("--replicas {} is not between 1 and 4", self.replicas));
        }
        if !(self.replicas..=4).contains(&self.replicas_max) {
            return invalid(format!(
                "--replicas-max {} is not between --replicas ({}) and 4",
                self.replicas_max, self.replicas
            ));
        }
        if self.peer_grace < SECOND || self.invitation_timeout < SECOND {
            return invalid("--peer-grace-s and --invitation-timeout-s are at least 1");
        }
        let longest = [self.peer_grace, self.peer_probation, self.copy_grace, self.invitation_timeout];
        if longest.into_iter().any(|time| time > SECONDS_MAX) {
            return invalid(
                "--peer-grace-s, --peer-probation-s, --copy-grace-s and --invitation-timeout-s are at most 31536000, a year",
            );
        }
        Ok(self)
    }

    pub(super) fn to_options(&self) -> Options {
        Options {
            replicas: u32::try_from(self.replicas).ok(),
            replicas_max: u32::try_from(self.replicas_max).ok(),
            balance: Some(self.balance),
            peer_grace_s: Some(self.peer_grace.as_secs()),
            peer_probation_s: Some(self.peer_probation.as_secs()),
            copy_grace_s: Some(self.copy_grace.as_secs()),
            private_forums: listed(&self.private_forums),
            invitation_timeout_s: Some(self.invitation_timeout.as_secs()),
            ..Options::default()
        }
    }
}

fn names(listed: Option<&str>) -> Vec<String> {
    let names = listed.unwrap_or_default().split(',').map(str::trim);
    names.filter(|name| !name.is_empty()).map(ToOwned::to_owned).collect()
}
