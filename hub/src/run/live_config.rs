//! The parts of a hub's configuration that follow the cluster's options, each in the form that its wing reads.

use std::sync::Arc;

use loop_hub_chat::{
    accounts::Links,
    settings::{ChatSettings, Mailing},
};
use loop_hub_edge::Offers;
use loop_hub_fleet::{config::FleetConfig, placement::balance::Policy};
use loop_net::{live::Live, secret::Secret};
use loop_realtime::OpenTo;

use crate::{api::RealtimeRule, config::HubConfig, placement::policy};

/// The wings hold clones of these fields, and so see each change.
#[derive(Clone)]
pub(super) struct LiveConfig {
    pub fleet: Live<FleetConfig>,
    pub policy: Live<Policy>,
    pub chat: Live<ChatSettings>,
    pub offers: Live<Offers>,
    pub realtime: Live<RealtimeRule>,
    /// A new hub gets these for its code.
    pub shared_options: Live<Secret>,
}

impl LiveConfig {
    pub fn new(config: &HubConfig) -> Self {
        Self {
            fleet: config.fleet().into(),
            policy: policy(config).into(),
            chat: chat(config, None).into(),
            offers: offers(config).into(),
            realtime: realtime(config).into(),
            shared_options: config.shared_options.clone().into(),
        }
    }

    pub fn set(&self, config: &HubConfig) {
        // This pattern does not compile if it lacks a field.
        let Self { fleet, policy: placement, chat: of_chat, offers: of_edge, realtime: rule, shared_options } =
            self;
        fleet.set(config.fleet());
        placement.set(policy(config));
        of_chat.set(chat(config, of_chat.mail.as_ref()));
        of_edge.set(offers(config));
        rule.set(realtime(config));
        shared_options.set(config.shared_options.clone());
    }
}

fn chat(config: &HubConfig, before: Option<&Mailing>) -> ChatSettings {
    ChatSettings {
        mail: mailing(config, before),
        public_url: config.public_url(),
        base_url: config.public_base_url(),
        assisted_forums: config.assisted_forums(),
        feed_delay: config.scripts.feed_delay,
        webhook_networks: config.scripts.webhook_networks.clone(),
        plugin_peers: config.scripts.plugin_peers.clone(),
    }
}

/// The keys of links take long to derive, so those from `before` are kept if they fit.
fn mailing(config: &HubConfig, before: Option<&Mailing>) -> Option<Mailing> {
    // Mail settings are not valid without this secret.
    let (mail, secret) = config.scripts.mail.clone().zip(config.group_secret.as_ref())?;
    let links = match before.filter(|before| before.config.public_url == mail.public_url) {
        Some(before) => before.links.clone(),
        None => Arc::new(Links::new(mail.public_url.clone(), secret, config.group_secret_old.as_ref())),
    };
    Some(Mailing { config: mail, links })
}

fn offers(config: &HubConfig) -> Offers {
    Offers {
        payment_url: config.scripts.payment_url.clone(),
        plugins: !config.scripts.plugin_peers.is_empty(),
        mails: config.scripts.mail.is_some(),
        is_public: config.is_public(),
        hsts: config.https.hsts,
    }
}

fn realtime(config: &HubConfig) -> RealtimeRule {
    let by_default = if config.realtime.storm || !config.realtime.servers.is_empty() {
        OpenTo::Anybody
    } else if config.is_public() {
        OpenTo::Nobody
    } else {
        OpenTo::ThisMachine
    };
    RealtimeRule { choice: config.realtime_choice(), by_default }
}
