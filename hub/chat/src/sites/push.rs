//! People of a site's team subscribe their browsers to Web Push, and list, test and remove them.

use data_encoding::HEXLOWER;
use loop_atomjump::Words;
use loop_hub_gateway::SiteError;
use loop_proto::{sites::Scope, v1};
use loop_raft_store::machine::{
    HubState,
    sites::{DEVICES_MAX, Destination, Entry, Queue, SiteRole, Value},
};
use ring::rand::SystemRandom;
use sha2::{Digest, Sha256};

use super::{
    context::{Context, Reply},
    ownership,
};
use crate::{
    push,
    webhooks::{self, UrlError},
};

const NAME_CHARS_MAX: usize = 100;

/// Somebody of a site's team, and the site's subscriptions.
struct Caller {
    site: Scope,
    record: v1::SiteRecord,
    user: u32,
    of_team: Vec<v1::PushSubscription>,
}

impl Caller {
    fn of(cx: &Context<'_>) -> Result<Self, SiteError> {
        let (site, record) = cx.require_site(SiteRole::Moderator)?;
        let user = cx.user().filter(|user| cx.read(|state| state.accounts().of_user(*user).is_some()));
        let user = user.ok_or(SiteError::Forbidden("only people with an account get push notifications"))?;
        let of_team = cx.read(|state| state.sites().subscriptions(site).cloned().collect());
        Ok(Self { site, record, user, of_team })
    }

    fn devices(&self) -> impl Iterator<Item = &v1::PushSubscription> {
        self.of_team.iter().filter(|one| one.user_id == self.user)
    }

    fn device(&self, id: u32) -> Result<&v1::PushSubscription, SiteError> {
        self.devices()
            .find(|one| one.id == id)
            .ok_or(SiteError::NotFound("you have no such device in this site"))
    }

    fn entry(&self, subscription: &v1::PushSubscription) -> Entry {
        Entry::of(self.site, Value::Push(subscription.clone().into()))
    }

    /// A request that is repeated, even at the same moment, makes one subscription. The site's secret keeps anybody from choosing a
    /// colleague's id. Webhooks have the odd ones.
    fn id_for(&self, endpoint: &str) -> u32 {
        let hash =
            Sha256::digest([&self.record.secret[..], &self.user.to_be_bytes(), endpoint.as_bytes()].concat());
        (u32::from_be_bytes([hash[0], hash[1], hash[2], hash[3]]) & !1).max(2)
    }
}

pub(super) async fn show(cx: &Context<'_>, prepare: bool) -> Reply {
    if prepare && Caller::of(cx)?.record.push_key.is_empty() {
        let edit = |site: &mut v1::SiteRecord| {
            if site.push_key.is_empty() {
                site.push_key =
                    push::new_key(&SystemRandom::new()).expect("the system has randomness").into();
            }
            Ok(push::public_https(&cx.call.base_url).unwrap_or_default())
        };
        ownership::update(cx, (SiteRole::Moderator, push::PREPARE_EVENT), edit).await?;
    }
    shown(cx)
}

fn shown(cx: &Context<'_>) -> Reply {
    let caller = Caller::of(cx)?;
    let device = |one: &v1::PushSubscription| v1::PushDevice {
        id: one.id,
        name: one.name.clone(),
        since_s: one.since_s,
        topics: one.topics,
        // No browser must take a retired subscription for one that works.
        endpoint_sha256: if one.retired_key.is_empty() {
            HEXLOWER.encode(&Sha256::digest(&one.endpoint))
        } else {
            String::new()
        },
        current: one.session == cx.session_id(),
        last: cx.read(|state| {
            if !one.retired_key.is_empty() {
                return Some(retirement(state));
            }
            let newest = webhooks::log_of(state.sites(), caller.site, one.id).next_back()?;
            if let Value::Delivery(attempt) = &newest.value { Some(attempt.clone()) } else { None }
        }),
    };
    let key = push::public_key(&caller.record.push_key, &SystemRandom::new()).unwrap_or_default();
    let push = Some(v1::PushInfo { key, devices: caller.devices().map(device).collect() });
    Ok(v1::SiteReply { push, ..Default::default() })
}

/// Returns what the list of devices shows of one whose key a rotation has replaced.
fn retirement(state: &HubState) -> v1::WebhookDelivery {
    v1::WebhookDelivery {
        at_s: state.secrets().rotated_at_ms / 1000,
        r#type: "unsubscribe".to_owned(),
        outcome: "the site has a new key: open /sites on this device to subscribe again".to_owned(),
        ..Default::default()
    }
}

/// Subscribing the same endpoint again changes its settings, and binds it to the caller's session.
pub(super) async fn subscribe(cx: &Context<'_>, asked: v1::SubscribePush) -> Reply {
    let caller = Caller::of(cx)?;
    let invalid = |why: &str| SiteError::Invalid(why.to_owned());
    webhooks::check_url(&asked.endpoint, &cx.calls.settings.webhook_networks).map_err(|why| match why {
        UrlError::NotPublic => invalid(
            "pushes go only to public addresses, unless the operator allows others with --webhook-networks",
        ),
        _ => invalid("endpoint begins with https://, has no user name, and has at most 2048 characters"),
    })?;
    let (p256dh, auth) = push::decode_keys(&asked.p256dh, &asked.auth)
        .map_err(|_| invalid("p256dh is a public key of P-256, and auth has 16 bytes, both in base64url"))?;
    if asked.name.chars().count() > NAME_CHARS_MAX {
        return Err(invalid(&format!("a device's name has at most {NAME_CHARS_MAX} characters")));
    }
    if caller.record.push_key.is_empty() {
        return Err(SiteError::Conflict("the site has no key yet: call show_push with prepare".to_owned()));
    }

    let endpoint = asked.endpoint.trim();
    if caller.of_team.iter().any(|one| !one.retired_key.is_empty() && one.p256dh == p256dh) {
        return Err(invalid(
            "this subscription is under a key that was replaced: unsubscribe, and subscribe with the key of show_push",
        ));
    }
    let before = caller.devices().find(|one| one.endpoint == endpoint);
    if before.is_none() && caller.devices().count() >= DEVICES_MAX {
        return Err(SiteError::Conflict(format!(
            "you have {DEVICES_MAX} devices in this site: remove one first"
        )));
    }
    let subscription = v1::PushSubscription {
        id: before.map_or_else(|| caller.id_for(endpoint), |before| before.id),
        user_id: caller.user,
        session: cx.session_id().to_owned(),
        endpoint: endpoint.to_owned(),
        p256dh: p256dh.into(),
        auth: auth.into(),
        topics: asked.topics.or_else(|| before?.topics).or(Some(v1::Topics::DEFAULT)),
        language: Words::or_english(&asked.language).code().to_owned(),
        name: asked.name,
        since_s: before.map_or(cx.now.seconds(), |before| before.since_s),
        retired_key: Default::default(),
    };
    // A colleague has used this browser before, and it must not show what is written to them.
    let replaced = caller.of_team.iter().filter(|one| one.endpoint == endpoint && one.id != subscription.id);
    let replaced = replaced.map(|one| caller.entry(one).to_wire()).collect();
    // The site's log may have lost the hub's address, or an earlier release may have made the key.
    let lacks_contact = cx.read(|state| push::contact(state.sites(), caller.site, "").is_none());
    let address = push::public_https(&cx.call.base_url).filter(|_| lacks_contact);
    let event = address.and_then(|address| cx.event(caller.site, push::PREPARE_EVENT, address));
    let store: Vec<_> = std::iter::once(caller.entry(&subscription)).chain(event).collect();
    // With a version, the state machine checks the session and the number of devices once more.
    cx.change(caller.site, caller.record.version, store, replaced).await?;
    shown(cx)
}

/// The leader discards what still waits for it.
pub(super) async fn unsubscribe(cx: &Context<'_>, id: u32) -> Reply {
    let caller = Caller::of(cx)?;
    let mut remove = vec![caller.entry(caller.device(id)?).to_wire()];
    cx.read(|state| {
        remove.extend(webhooks::log_of(state.sites(), caller.site, id).map(|entry| entry.to_wire()))
    });
    cx.change(caller.site, 0, [], remove).await?;
    shown(cx)
}

pub(super) async fn test(cx: &Context<'_>, id: u32) -> Reply {
    let caller = Caller::of(cx)?;
    let queue = Queue { site: caller.site, to: Destination::Push(caller.device(id)?.id) };
    let test = cx.read(|state| {
        let is_test = |value: &Value| matches!(value, Value::Notification(one) if one.topic() == v1::Topic::Unspecified);
        let has_test = state.sites().queued(queue).any(|entry| is_test(&entry.value));
        (!has_test).then(|| state.next_in(queue, cx.now, Default::default()))
    });
    cx.change(caller.site, 0, test, Vec::new()).await?;
    Ok(v1::SiteReply { pending: true, ..shown(cx)? })
}
