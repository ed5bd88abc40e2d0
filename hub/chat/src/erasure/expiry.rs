//! The leader deletes the messages that have reached the age which their site or forum allows.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use loop_hub_consensus::{duties::Failure, log::PROPOSE_WITHIN};
use loop_proto::{
    ids::{ForumId, ForumKey},
    sites::Scope,
    v1::{self, command::Body},
};
use loop_raft_store::machine::{
    HubState,
    sites::{Kind, Sites},
};
use tokio::{task::yield_now, time::Instant};

use super::{
    inventory::Removal,
    rows::{self, DeletionError},
    sweep::{self, PORTION},
};
use crate::{access::Grant, calls::Calls, windows::Walk};

/// A log whose time is further behind is not waiting for a tick.
const TICK_S_MAX: u64 = 60;
/// How often the peers of a forum are asked for old messages of which the hubs have no fingerprints.
const ASK_PEERS_EVERY: Duration = Duration::from_secs(600);
/// On average, the leader looks at so many of a large site's forums in a second.
const FORUMS_PER_S: u64 = 100;
/// For that, a message may stay longer by one part in so many of its retention.
const LATENESS_PARTS: u32 = 1000;

/// The time before which messages have expired; 0: none have. `seen_ago_s` gives the time since which the hubs have seen an age pass, and
/// `confirmed_s` is a date that has surely come.
fn cutoff_s(retention: v1::Retention, seen_ago_s: impl Fn(u32) -> u64, confirmed_s: u64) -> u64 {
    let by_age = if retention.seconds == 0 { 0 } else { seen_ago_s(retention.seconds) };
    by_age.max(if retention.decays_at_s <= confirmed_s { retention.decays_at_s } else { 0 })
}

pub(crate) fn expired_before_s(state: &HubState, retention: v1::Retention) -> u64 {
    expired_soon_before_s(state, retention, 0)
}

/// The same once the log's time has gone on by so many seconds.
fn expired_soon_before_s(state: &HubState, retention: v1::Retention, ahead_s: u64) -> u64 {
    let seen_ago_s = |age_s| state.seen_ago(u64::from(age_s) * 1000).seconds() + ahead_s;
    cutoff_s(retention, seen_ago_s, state.confirmed_time().seconds() + ahead_s)
}

/// Moves the log's time on if a message waits for that: without commands it only does so with the leader's next tick.
async fn hasten(calls: &Calls, sites: &Sites, due: &[Scope]) {
    let now_s = calls.log.now().seconds();
    let ahead_s = calls.log.read(|state| now_s.saturating_sub(state.seen_ago(0).seconds()));
    if !(1..=TICK_S_MAX).contains(&ahead_s) {
        return;
    }
    for &scope in due {
        let (retention, forums) = (sites.retention(scope), forums_of(sites, scope));
        for portion in forums.chunks(PORTION) {
            let is_waiting = calls.log.read(|state| {
                let [from, to] =
                    [0, ahead_s].map(|ahead_s| (expired_soon_before_s(state, retention, ahead_s), 0));
                let mut known =
                    portion.iter().filter_map(|key| state.known_messages(state.forum_by_key(*key)?));
                from < to && known.any(|known| known.between(from, Some(to)).next().is_some())
            });
            if is_waiting {
                let tick = Body::NotePresence(v1::NotePresence::default());
                _ = calls.log.propose(tick, PROPOSE_WITHIN).await;
                return;
            }
            tokio::task::coop::consume_budget().await;
        }
    }
}

/// A site's forums, or the forum whose own scope it is.
pub(crate) fn forums_of(sites: &Sites, scope: Scope) -> Vec<ForumKey> {
    let own = sites.site(scope).is_none().then_some(scope.0);
    sites.of_kind(scope, Kind::Forum).map(|entry| entry.key.id).chain(own).map(ForumKey).collect()
}

/// What a leader remembers between two passes.
#[derive(Default)]
pub(super) struct Expiry {
    /// When the peers of a forum last had no expired message.
    asked_at: BTreeMap<ForumId, Instant>,
    /// Large sites are skipped until this time, unless their retention changes.
    pauses: BTreeMap<Scope, (v1::Retention, Instant)>,
    /// The last turn of each of these sites has failed. A pass that skips the site is no success.
    failures: BTreeMap<Scope, Failure>,
}

impl Expiry {
    /// Returns whether this pass goes through a site with so many forums. If so, the site's next pause begins.
    fn take_turn(&mut self, site: Scope, retention: v1::Retention, forums: u64, now: Instant) -> bool {
        if self.pauses.get(&site).is_some_and(|(known, until)| *known == retention && now < *until) {
            return false;
        }
        let pause_s = (forums / FORUMS_PER_S).min(u64::from(retention.seconds / LATENESS_PARTS));
        if pause_s > 0 && retention.decays_at_s == 0 {
            self.pauses.insert(site, (retention, now + Duration::from_secs(pause_s)));
        }
        true
    }

    /// Deletes the messages that have expired. Fingerprints say which these are, so mostly no peer is needed.
    pub async fn enforce(&mut self, calls: &Calls) -> Result<(), Failure> {
        let mut outcome = Ok(());
        self.asked_at.retain(|_, at| at.elapsed() < ASK_PEERS_EVERY);
        let sites = calls.log.read(|state| state.sites().clone());
        let now = Instant::now();
        self.pauses.retain(|_, (_, until)| now < *until);
        let mut due: Vec<Scope> = sites.retaining().collect();
        due.retain(|site| {
            self.take_turn(*site, sites.retention(*site), sites.usage(*site, Kind::Forum).0, now)
        });
        self.failures.retain(|site, _| self.pauses.contains_key(site));

        hasten(calls, &sites, &due).await;
        let (mut looked_at, mut inboxes) = (0_usize, BTreeSet::new());
        for scope in due {
            self.failures.remove(&scope);
            let before_s = calls.log.read(|state| expired_before_s(state, sites.retention(scope)));
            if before_s == 0 {
                continue;
            }
            inboxes.insert(sites.of_forum(ForumKey(scope.0)).unwrap_or(scope));
            for key in forums_of(&sites, scope) {
                if let Err(error) = self.expire(calls, key, before_s).await {
                    self.failures.insert(scope, Failure::retry(error));
                }
                looked_at += 1;
                if looked_at.is_multiple_of(PORTION) {
                    yield_now().await;
                }
            }
        }
        for site in inboxes {
            let before_s = |state: &HubState, forum: ForumKey| {
                let of = |scope| expired_before_s(state, state.sites().retention(scope));
                of(site).max(of(Scope::of_forum(forum)))
            };
            if let Err(error) =
                sweep::entries(&calls.log, Removal::Expired { site, before_s: &before_s }).await
            {
                outcome = Err(Failure::retry(error));
            }
        }
        self.failures.values().next().cloned().map_or(outcome, Err)
    }

    async fn expire(&mut self, calls: &Calls, key: ForumKey, before_s: u64) -> Result<(), DeletionError> {
        let look =
            |state: &HubState| state.forum_by_key(key).map(|forum| (forum, state.known_messages(forum)));
        let Some((forum, known)) = calls.log.read(look) else { return Ok(()) };
        let expired = known.iter().flat_map(|known| known.between((0, 0), Some((before_s, 0))));
        let expired: Vec<u32> = expired.map(|message| message.id).collect();
        let is_complete = known.is_some_and(|known| known.is_complete());
        rows::remove(calls, forum, expired, before_s).await?;
        if is_complete || self.asked_at.contains_key(&forum) || calls.placement.is_deserted(forum) {
            return Ok(());
        }
        let mut walk = Walk::down(&calls.windows, Grant::of_hub(forum), (before_s, 0));
        while let Some(expired) = walk.next().await? {
            rows::remove_rows(calls, forum, expired, before_s).await?;
        }
        self.asked_at.insert(forum, Instant::now());
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_decay_date_counts_once_it_has_come() {
        let cutoff = |seconds, decays_at_s| {
            cutoff_s(v1::Retention { seconds, decays_at_s }, |age_s| 1000 - u64::from(age_s), 1000)
        };
        assert_eq!(
            [cutoff(0, 0), cutoff(60, 0), cutoff(0, 1001), cutoff(0, 990), cutoff(60, 990), cutoff(60, 500)],
            [0, 940, 0, 990, 990, 940]
        );
    }

    #[test]
    fn a_site_with_ten_times_the_forums_has_a_tenth_of_the_passes() {
        const MONTH_S: u32 = 30 * 86_400;
        let site = Scope([b'1'; 16]);
        let start = Instant::now();
        let keeping = |seconds| v1::Retention { seconds, decays_at_s: 0 };
        for (forums, seconds, expected) in
            [(10, MONTH_S, 1000), (1000, MONTH_S, 100), (10_000, MONTH_S, 10), (10_000, 2000, 500)]
        {
            let mut expiry = Expiry::default();
            let times = (0..1000).map(|second| start + Duration::from_secs(second));
            let passes = times.filter(|now| expiry.take_turn(site, keeping(seconds), forums, *now)).count();
            assert_eq!(passes, expected);
            assert!(expiry.take_turn(site, keeping(60), forums, start), "a new retention applies at once");
        }
    }
}
