//! Sites and forums that keep messages for a set time only: the setting, and its enforcement by the leader.

use std::{collections::BTreeMap, time::Duration};

use loop_hub_consensus::log::{PROPOSE_WITHIN, ProposeError};
use loop_hub_gateway::SiteError;
use loop_proto::{
    ids::{ForumId, ForumKey},
    sites::Scope,
    v1::{self, command::Body},
};
use loop_raft_store::machine::{
    HubState,
    command::SITE_BATCH_MAX,
    sites::{Entry, Kind, SiteRole, Sites, Value},
};
use tokio::{task::yield_now, time::Instant};

use super::{
    context::{Context, NO_SITE, Reply},
    purge::{CLIENT, PORTION},
    rows,
    takedown::by_id,
    walk::PAGE_WITHIN,
};
use crate::calls::Calls;

const SECONDS_MIN: u32 = 60;
/// How often the peers of a forum are asked for old messages of which the hubs have no fingerprints.
const ASK_PEERS_EVERY: Duration = Duration::from_secs(600);

/// The scope that has the setting, and the forum if the request names one.
fn target(cx: &Context<'_>) -> Result<(Scope, Option<ForumId>), SiteError> {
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

pub(super) async fn set(cx: &Context<'_>, retention: v1::Retention) -> Reply {
    let (scope, forum) = target(cx)?;
    if (1..SECONDS_MIN).contains(&retention.seconds) {
        return Err(SiteError::Invalid(format!("messages are kept for at least {SECONDS_MIN} seconds")));
    }
    if retention.decays_at_s != 0 && forum.is_none() {
        return Err(SiteError::Invalid("only a forum has a decay date".to_owned()));
    }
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

/// Removes the held messages and reports of a site, or of one of its forums, that came before a time.
async fn expire_inbox(calls: &Calls, sites: &Sites, scope: Scope, before_s: u64) -> Result<(), ProposeError> {
    let site = sites.of_forum(ForumKey(scope.0)).unwrap_or(scope);
    let is_expired = |entry: &&std::sync::Arc<Entry>| {
        let (at_s, forum) = match &entry.value {
            Value::Held(held) => (held.at_s, Some(ForumKey::of_name(held.forum.as_bytes()))),
            Value::Report(item) | Value::Private(item) => (item.at_s, ForumKey::from_bytes(&item.forum_key)),
            _ => return false,
        };
        at_s < before_s && (site == scope || forum == Some(ForumKey(scope.0)))
    };
    let items =
        [Kind::Held, Kind::Report, Kind::Private].into_iter().flat_map(|kind| sites.of_kind(site, kind));
    let expired: Vec<_> = items.filter(is_expired).map(|entry| entry.to_wire()).collect();
    for remove in expired.chunks(SITE_BATCH_MAX).map(<[_]>::to_vec) {
        let change = v1::ChangeSites { scope: site.to_bytes(), remove, ..Default::default() };
        calls.log.propose(Body::ChangeSites(change), PROPOSE_WITHIN).await?;
    }
    Ok(())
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
        let mut looked_at = 0_usize;
        for scope in sites.retaining() {
            let before_s = calls.log.read(|state| {
                let seen_ago_s = |age_s| state.seen_ago(u64::from(age_s) * 1000).seconds();
                cutoff_s(sites.retention(scope), seen_ago_s, state.confirmed_time().seconds())
            });
            if let Err(error) = expire_inbox(calls, &sites, scope, before_s).await {
                tracing::debug!(%error, "expired items stay in an inbox until the next pass");
            }
            let own = sites.site(scope).is_none().then_some(scope.0);
            for key in sites
                .of_kind(scope, Kind::Forum)
                .map(|entry| entry.key.id)
                .chain(own)
                .filter(|_| before_s != 0)
            {
                self.expire(calls, ForumKey(key), before_s).await;
                looked_at += 1;
                if looked_at.is_multiple_of(PORTION) {
                    yield_now().await;
                }
            }
        }
    }

    async fn expire(&mut self, calls: &Calls, key: ForumKey, before_s: u64) -> Option<()> {
        let look =
            |state: &HubState| state.forum_by_key(key).map(|forum| (forum, state.known_messages(forum)));
        let (forum, known) = calls.log.read(look)?;
        let expired = known.iter().flat_map(|known| known.between((0, 0), Some((before_s, 0))));
        let expired: Vec<u32> = expired.map(|message| message.id).collect();
        let is_complete = known.is_some_and(|known| known.is_complete());
        rows::remove(calls, forum, expired, before_s).await.ok()?;
        if is_complete || self.asked_at.contains_key(&forum) || calls.placement.is_deserted(forum) {
            return Some(());
        }
        let mut below = (before_s, 0);
        loop {
            let page = calls
                .windows
                .messages_below(CLIENT, forum, below, Instant::now() + PAGE_WITHIN)
                .await
                .ok()
                .filter(|page| !page.is_refuted)?;
            rows::remove(calls, forum, page.messages.iter().map(|row| row.id).collect(), before_s)
                .await
                .ok()?;
            match page.messages.last().filter(|_| !page.is_complete) {
                Some(last) => below = (last.shouted_at_s, last.id),
                None => break,
            }
        }
        self.asked_at.insert(forum, Instant::now());
        Some(())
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
