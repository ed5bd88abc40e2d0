//! Owners add, test and remove a site's webhooks, and read the log of their deliveries.

use data_encoding::BASE64;
use loop_hub_gateway::SiteError;
use loop_proto::{sites::Scope, v1};
use loop_raft_store::machine::sites::{Destination, Queue, SiteRole, Value};

use super::{
    context::{Context, Reply},
    ownership::update,
};
use crate::webhooks::{self, SECRET_PREFIX};

const WEBHOOKS_MAX: usize = 10;
const NO_WEBHOOK: SiteError = SiteError::NotFound("the site has no such webhook");

pub(super) async fn create(cx: &Context<'_>, asked: v1::CreateWebhook) -> Reply {
    let edit = |site: &mut v1::SiteRecord| {
        let url = webhooks::check_url(&asked.url, &cx.calls.webhook_networks);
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
        site.webhooks.push(v1::Webhook { id, url: url.to_string(), secret, topics: Some(topics), is_text });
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
    let log =
        cx.read(|state| webhooks::log_of(state.sites(), site, id).map(|entry| entry.to_wire()).collect());
    cx.change(site, 0, [], log).await?;
    Ok(reply)
}

fn site_with(cx: &Context<'_>, id: u32) -> Result<Scope, SiteError> {
    let (site, record) = cx.require_site(SiteRole::Owner)?;
    record.webhooks.iter().any(|hook| hook.id == id).then_some(site).ok_or(NO_WEBHOOK)
}

pub(super) async fn test(cx: &Context<'_>, id: u32) -> Reply {
    let queue = Queue { site: site_with(cx, id)?, to: Destination::Test(id) };
    let test = cx.read(|state| {
        (state.sites().queue_length(queue) == 0).then(|| state.next_in(queue, cx.now, Default::default()))
    });
    cx.change(queue.site, 0, test, Vec::new()).await?;
    Ok(v1::SiteReply { pending: true, ..Default::default() })
}

pub(super) fn list_deliveries(cx: &Context<'_>, id: u32) -> Reply {
    let site = site_with(cx, id)?;
    let deliveries = cx.read(|state| {
        let log = webhooks::log_of(state.sites(), site, id).rev();
        log.filter_map(|entry| if let Value::Delivery(one) = &entry.value { Some(one.clone()) } else { None })
            .collect()
    });
    Ok(v1::SiteReply { deliveries, ..Default::default() })
}
