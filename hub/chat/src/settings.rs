//! What the cluster's configuration decides for the chat. It can change while the hub runs.

use std::{sync::Arc, time::Duration};

use ipnetwork::IpNetwork;
use loop_proto::ids::PeerId;

use crate::{
    config::{AssistedForums, MailConfig},
    links::Links,
};

/// The values that are in force.
#[derive(Clone, PartialEq)]
pub struct ChatSettings {
    /// This is `None` if no mail is sent.
    pub mail: Option<Mailing>,
    /// Links that leave this hub begin with this address.
    pub public_url: String,
    /// This is the hub's address for browsers, where no request tells it.
    pub base_url: String,
    /// Browsers are introduced to one another in these forums.
    pub assisted_forums: AssistedForums,
    /// A message must be this old before it can be downloaded.
    pub feed_delay: Duration,
    /// Webhooks may lead here, beside public addresses.
    pub webhook_networks: Vec<IpNetwork>,
    /// These peers may run plugins. They are named by their ids, because a peer could claim any owner.
    pub plugin_peers: Vec<PeerId>,
}

/// What sending mail needs.
#[derive(Clone)]
pub struct Mailing {
    /// This names the server and the sender.
    pub config: MailConfig,
    /// This makes the links in mails, and recognises them.
    pub links: Arc<Links>,
}

impl PartialEq for Mailing {
    /// The links follow from the settings, and from a secret that changes only with a restart.
    fn eq(&self, other: &Self) -> bool {
        self.config == other.config
    }
}
