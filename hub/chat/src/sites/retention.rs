//! Sites and forums that keep messages for a set time only: the setting, and its enforcement by the leader.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use loop_hub_consensus::log::PROPOSE_WITHIN;
use loop_hub_gateway::SiteError;
use loop_proto::{
    ids::{ForumId, ForumKey},
    sites::Scope,
    v1::{self, command::Body},
};
use loop_raft_store::machine::{
    HubState,
    sites::{Entry, Kind, SiteRole, Sites, Value},
};
use tokio::{task::yield_now, time::Instant};

use super::{
    context::{Context, NO_SITE, Reply},
    inventory::{Fate, Removal, fate},
    purge::{CLIENT, PORTION},
    rows::{self, DeletionError},
    sweep,
    takedown::by_id,
    walk::PAGE_WITHIN,
};
use crate::calls::Calls;

const SECONDS_MIN: u32 = 60;
/// A log whose time is further behind is not waiting for a tick.
const TICK_S_MAX: u64 = 60;
/// How often the peers of a forum are asked for old messages of which the hubs have no fingerprints.
const ASK_PEERS_EVERY: Duration = Duration::from_secs(600);

/// The scope that has the setting, and the forum if the request names one.
pub(super) fn target(cx: &Context<'_>) -> Result<(Scope, Option<ForumId>), SiteError> {
    if cx.call.request.forum.is_empty() {
        return Ok((cx.require_site(SiteRole::Owner)?.0, None));
    }
    let key = cx
        .read(|state| by_id(state, &cx.call.request.forum))
        .filter(|_| cx.role == SiteRole::Operator)
        .unwrap_or(cx.forum()?);
    let (forum, scope) = cx.read(|state| (state.forum_by_key(key), state.scope_of(key)));
    if cx.role != SiteRole::Operator && Some(cx.require(SiteRole::Owner)?) != scope {
        return Err(NO_SITE);
    }
    Ok((Scope::of_forum(key), Some(forum.ok_or(SiteError::NotFound("there is no forum of this name"))?)))
}

pub(super) async fn show(cx: &Context<'_>) -> Reply {
    let (scope, forum) = target(cx)?;
    let row = match forum {
        Some(forum) if !cx.calls.placement.is_deserted(forum) => {
            cx.calls.windows.head(forum, cx.deadline).await?.0
        }
        _ => None,
    };
    let (retention, site_seconds) = cx.read(|state| {
        let site = forum.and_then(|_| state.sites().of_forum(ForumKey(scope.0)));
        (Some(state.sites().retention(scope)), site.map_or(0, |site| state.sites().retention(site).seconds))
    });
    let proposed_decay_s = row.and_then(|row| row.decays_at_s).unwrap_or(0);
    Ok(v1::SiteReply {
        retention: Some(v1::RetentionInfo { retention, proposed_decay_s, site_seconds }),
        ..Default::default()
    })
}

/// The scope of a setting that can hold there.
fn check(cx: &Context<'_>, retention: v1::Retention) -> Result<Scope, SiteError> {
    let (scope, forum) = target(cx)?;
    if (1..SECONDS_MIN).contains(&retention.seconds) {
        return Err(SiteError::Invalid(format!("messages are kept for at least {SECONDS_MIN} seconds")));
    }
    if retention.decays_at_s != 0 && forum.is_none() {
        return Err(SiteError::Invalid("only a forum has a decay date".to_owned()));
    }
    Ok(scope)
}

/// Counts what a setting would erase now.
pub(super) async fn preview(cx: &Context<'_>, retention: v1::Retention) -> Reply {
    let scope = check(cx, retention)?;
    let (sites, before_s) = cx.read(|state| (state.sites().clone(), expired_before_s(state, retention)));
    let (forums, mut erased) = (forums_of(&sites, scope), v1::ErasureReport::default());
    for key in forums.iter().filter(|_| before_s != 0) {
        let Some(known) = cx.read(|state| Some(state.known_messages(state.forum_by_key(*key)?))) else {
            continue;
        };
        let count = known.iter().flat_map(|known| known.between((0, 0), Some((before_s, 0)))).count() as u32;
        erased.messages += count;
        erased.forums += u32::from(count > 0);
        erased.at_least |= !known.is_some_and(|known| known.is_complete());
        tokio::task::coop::consume_budget().await;
    }
    let site = sites.of_forum(ForumKey(scope.0)).unwrap_or(scope);
    let before_s =
        |_: &HubState, forum: ForumKey| if site == scope || forum.0 == scope.0 { before_s } else { 0 };
    let removal = Removal::Expired { site, before_s: &before_s };
    let (first, last) = removal.keys();
    erased.inbox_items = cx.read(|state| {
        // A conversation in a public chat has its messages among the items.
        let items = sites
            .between(first, last)
            .filter(|entry| entry.key.kind != Kind::Conversation || sites.is_desk(site));
        items.filter(|entry| fate(state, entry, removal) == Fate::Remove).count()
    }) as u32;
    Ok(v1::SiteReply { erased: Some(erased), ..Default::default() })
}

pub(super) async fn set(cx: &Context<'_>, retention: v1::Retention) -> Reply {
    let scope = check(cx, retention)?;
    // Also one that keeps messages for good is stored, so that no restore puts an older one in its place.
    cx.change(scope, 0, [Entry::of(scope, Value::Retention(retention))], Vec::new()).await?;
    let v1::Retention { seconds, decays_at_s } = retention;
    let detail = format!("{} seconds: {seconds}; decays_at_s: {decays_at_s}", cx.call.request.forum);
    if let Some((site, event)) =
        cx.scope.and_then(|site| Some((site, cx.event(site, "set_retention", detail.trim())?)))
    {
        cx.change(site, 0, [event], Vec::new()).await?;
    }
    show(cx).await
}

/// The time before which messages have expired; 0: none have. `seen_ago_s` gives the time since which the hubs have seen an age pass, and
/// `confirmed_s` is a date that has surely come.
fn cutoff_s(retention: v1::Retention, seen_ago_s: impl Fn(u32) -> u64, confirmed_s: u64) -> u64 {
    let by_age = if retention.seconds == 0 { 0 } else { seen_ago_s(retention.seconds) };
    by_age.max(if retention.decays_at_s <= confirmed_s { retention.decays_at_s } else { 0 })
}

fn expired_before_s(state: &HubState, retention: v1::Retention) -> u64 {
    expired_soon_before_s(state, retention, 0)
}

/// The same once the log's time has gone on by so many seconds.
fn expired_soon_before_s(state: &HubState, retention: v1::Retention, ahead_s: u64) -> u64 {
    let seen_ago_s = |age_s| state.seen_ago(u64::from(age_s) * 1000).seconds() + ahead_s;
    cutoff_s(retention, seen_ago_s, state.confirmed_time().seconds() + ahead_s)
}

/// Moves the log's time on if a message waits for that: without commands it only does so with the leader's next tick.
async fn hasten(calls: &Calls, sites: &Sites) {
    let now_s = calls.log.now().seconds();
    let ahead_s = calls.log.read(|state| now_s.saturating_sub(state.seen_ago(0).seconds()));
    for scope in sites.retaining().take_while(|_| (1..=TICK_S_MAX).contains(&ahead_s)) {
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
pub(super) fn forums_of(sites: &Sites, scope: Scope) -> Vec<ForumKey> {
    let own = sites.site(scope).is_none().then_some(scope.0);
    sites.of_kind(scope, Kind::Forum).map(|entry| entry.key.id).chain(own).map(ForumKey).collect()
}

/// Gives forums that leave a site its retention, unless their own is shorter: visitors have written there under that promise.
pub(super) async fn hand_down(cx: &Context<'_>, site: Scope, forums: Vec<ForumKey>) -> Result<(), SiteError> {
    let seconds = cx.read(|state| state.sites().retention(site).seconds);
    for scope in forums.into_iter().map(Scope::of_forum) {
        let own = cx.read(|state| state.sites().retention(scope));
        if seconds != 0 && !(1..=seconds).contains(&own.seconds) {
            let entry = Entry::of(scope, Value::Retention(v1::Retention { seconds, ..own }));
            cx.change(scope, 0, [entry], Vec::new()).await?;
        }
    }
    Ok(())
}

/// What a leader remembers between two passes.
#[derive(Default)]
pub(super) struct Expiry {
    /// When the peers of a forum last had no expired message.
    asked_at: BTreeMap<ForumId, Instant>,
}

impl Expiry {
    /// Deletes the messages that have expired. Fingerprints say which these are, so mostly no peer is needed.
    pub async fn enforce(&mut self, calls: &Calls) {
        self.asked_at.retain(|_, at| at.elapsed() < ASK_PEERS_EVERY);
        let sites = calls.log.read(|state| state.sites().clone());
        hasten(calls, &sites).await;
        let (mut looked_at, mut inboxes) = (0_usize, BTreeSet::new());
        for scope in sites.retaining() {
            let before_s = calls.log.read(|state| expired_before_s(state, sites.retention(scope)));
            if before_s == 0 {
                continue;
            }
            inboxes.insert(sites.of_forum(ForumKey(scope.0)).unwrap_or(scope));
            for key in forums_of(&sites, scope) {
                if let Err(error) = self.expire(calls, key, before_s).await {
                    tracing::debug!(%error, "expired messages stay until the next pass");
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
                tracing::debug!(%error, "expired items stay in an inbox until the next pass");
            }
        }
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
        let mut below = (before_s, 0);
        loop {
            let page =
                calls.windows.messages_below(CLIENT, forum, below, Instant::now() + PAGE_WITHIN).await?;
            if page.is_refuted {
                return Err(DeletionError::Incomplete(forum));
            }
            rows::remove(calls, forum, page.messages.iter().map(|row| row.id).collect(), before_s).await?;
            match page.messages.last().filter(|_| !page.is_complete) {
                Some(last) => below = (last.shouted_at_s, last.id),
                None => break,
            }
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
}
