//! Owners add, test and remove a site's webhooks, read the log of their deliveries, and deal with failed events.

use std::sync::Arc;

use data_encoding::BASE64;
use loop_hub_gateway::SiteError;
use loop_proto::{sites::Scope, v1};
use loop_raft_store::machine::{
    command::SITE_BATCH_MAX,
    sites::{Destination, Entry, Queue, SiteRole, Value},
};

use super::{
    context::{Context, Reply},
    ownership::{shown, update},
};
use crate::webhooks::{self, SECRET_PREFIX};

const WEBHOOKS_MAX: usize = 10;
const NO_WEBHOOK: SiteError = SiteError::NotFound("the site has no such webhook");

pub(super) async fn create(cx: &Context<'_>, asked: v1::CreateWebhook) -> Reply {
    let edit = |site: &mut v1::SiteRecord| {
        let url = webhooks::check_url(&asked.url, &cx.calls.settings.webhook_networks);
        let url = url.map_err(|why| SiteError::Invalid(why.to_string()))?;
        let topics = v1::Topics { replies: false, ..asked.topics.unwrap_or(v1::Topics::DEFAULT) };
        if topics == v1::Topics::default() {
            return Err(SiteError::Invalid("a webhook needs at least one topic".to_owned()));
        }
        if !["", "json", "text"].contains(&asked.format.as_str()) {
            return Err(SiteError::Invalid("format is \"json\" or \"text\"".to_owned()));
        }
        if site.webhooks.len() >= WEBHOOKS_MAX {
            return Err(SiteError::Conflict(format!("a site has at most {WEBHOOKS_MAX} webhooks")));
        }
        let id = u128::from_be_bytes(cx.random()) as u32 | 1;
        let secret = format!("{SECRET_PREFIX}{}", BASE64.encode(&[cx.random(), cx.random()].concat()));
        let is_text = asked.format == "text";
        site.webhooks.push(v1::Webhook {
            id,
            url: url.to_string(),
            secret,
            topics: Some(topics),
            is_text,
            is_off: false,
        });
        // The path of a Slack address is its password.
        Ok(url.host_str().unwrap_or_default().to_owned())
    };
    update(cx, (SiteRole::Owner, "create_webhook"), edit).await
}

/// The leader discards what still waits for it.
pub(super) async fn remove(cx: &Context<'_>, id: u32) -> Reply {
    let edit = |site: &mut v1::SiteRecord| {
        site.webhooks.remove(site.webhooks.iter().position(|hook| hook.id == id).ok_or(NO_WEBHOOK)?);
        Ok(id.to_string())
    };
    let reply = update(cx, (SiteRole::Owner, "remove_webhook"), edit).await?;
    let site = cx.require(SiteRole::Owner)?;
    let mut left = failed(cx, site, id);
    cx.read(|state| left.extend(webhooks::log_of(state.sites(), site, id).cloned()));
    cx.change(site, 0, [], to_wire(&left)).await?;
    Ok(reply)
}

pub(super) async fn resume(cx: &Context<'_>, id: u32) -> Reply {
    let edit = |site: &mut v1::SiteRecord| {
        site.webhooks.iter_mut().find(|hook| hook.id == id).ok_or(NO_WEBHOOK)?.is_off = false;
        Ok(id.to_string())
    };
    update(cx, (SiteRole::Owner, "resume_webhook"), edit).await
}

fn failed(cx: &Context<'_>, site: Scope, id: u32) -> Vec<Arc<Entry>> {
    cx.read(|state| state.sites().queued(Queue { site, to: Destination::Failed(id) }).cloned().collect())
}

fn to_wire(entries: &[Arc<Entry>]) -> Vec<v1::SiteEntry> {
    entries.iter().map(|entry| entry.to_wire()).collect()
}

/// Each command moves some events, so a request that breaks off loses none.
pub(super) async fn resend_failed(cx: &Context<'_>, id: u32) -> Reply {
    let (site, hook) = site_with(cx, id)?;
    if hook.is_off {
        return Err(SiteError::Conflict("this webhook is switched off: switch it on first".to_owned()));
    }
    let again = |entry: &Arc<Entry>| {
        let Value::Notification(one) = &entry.value else { return None };
        let one = v1::Notification { resent_at_s: cx.now.seconds(), ..(**one).clone() };
        Some(cx.read(|state| state.moved_to(Destination::Webhook(id), entry.key, one)))
    };
    let events = failed(cx, site, id);
    let mut logged = cx.event(site, "resend_failed", id.to_string());
    for batch in events.chunks(SITE_BATCH_MAX - 1) {
        let store: Vec<_> = batch.iter().filter_map(again).chain(logged.take()).collect();
        cx.change(site, 0, store, to_wire(batch)).await?;
    }
    shown(cx, site, cx.role)
}

pub(super) async fn discard_failed(cx: &Context<'_>, id: u32) -> Reply {
    let (site, _) = site_with(cx, id)?;
    let events = failed(cx, site, id);
    if !events.is_empty() {
        cx.change(site, 0, cx.event(site, "discard_failed", id.to_string()), to_wire(&events)).await?;
    }
    shown(cx, site, cx.role)
}

fn site_with(cx: &Context<'_>, id: u32) -> Result<(Scope, v1::Webhook), SiteError> {
    let (site, record) = cx.require_site(SiteRole::Owner)?;
    Ok((site, record.webhooks.into_iter().find(|hook| hook.id == id).ok_or(NO_WEBHOOK)?))
}

pub(super) async fn test(cx: &Context<'_>, id: u32) -> Reply {
    let queue = Queue { site: site_with(cx, id)?.0, to: Destination::Test(id) };
    let test = cx.read(|state| {
        (state.sites().queue_length(queue) == 0).then(|| state.next_in(queue, cx.now, Default::default()))
    });
    cx.change(queue.site, 0, test, Vec::new()).await?;
    Ok(v1::SiteReply { pending: true, ..Default::default() })
}

pub(super) fn list_deliveries(cx: &Context<'_>, id: u32) -> Reply {
    let (site, _) = site_with(cx, id)?;
    let deliveries = cx.read(|state| {
        let log = webhooks::log_of(state.sites(), site, id).rev();
        log.filter_map(|entry| if let Value::Delivery(one) = &entry.value { Some(one.clone()) } else { None })
            .collect()
    });
    Ok(v1::SiteReply { deliveries, ..Default::default() })
}
