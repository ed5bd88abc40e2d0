//! What operators ask of the chat. A trait, so that a change in the chat does not recompile their wing.

use std::net::IpAddr;

use futures::future::BoxFuture;
use loop_device_proto::core::{Device, DeviceId};
use loop_net::buckets::Held;
use loop_proto::{
    ids::{ForumId, ForumKey},
    v1,
};
use tokio::time::Instant;

use crate::{CallError, SiteError};

type Reply<'a, T> = BoxFuture<'a, Result<T, CallError>>;

/// Implemented by the hub's assembly.
pub trait ChatAdmin: Send + Sync {
    /// A forum's title, if it is found in time.
    fn title(&self, forum: ForumId, deadline: Instant) -> BoxFuture<'_, Option<String>>;
    /// Who reads a forum and writes in it.
    fn audience(&self, forum: ForumId, deadline: Instant) -> Reply<'_, Audience>;
    /// Lets only a forum's owner and subscribers write in it, or everybody again.
    fn set_read_only(&self, forum: ForumId, read_only: bool, deadline: Instant) -> Reply<'_, ()>;
    /// A random password, and its hash.
    fn new_password(&self) -> Reply<'_, (String, String)>;
    /// The hash to store for a password of which another server kept `hash`.
    fn seal<'a>(&'a self, hash: &'a str) -> Reply<'a, String>;
    /// Serves a request about a site, with an operator's rights.
    fn site(
        &self,
        request: v1::SiteRequest,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<v1::SiteReply, SiteError>>;
    /// Changes the settings that the request has, with an operator's rights, and returns all settings of its site.
    fn settings(
        &self,
        request: v1::UpdateSettingsRequest,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<v1::Settings, SiteError>>;
    /// Deletes a user's account, with all that has its address. Their messages stay.
    fn remove_account(&self, user: u32) -> BoxFuture<'_, Result<(), SiteError>>;
    /// Whether this hub has a mail server.
    fn sends_mail(&self) -> bool;

    /// Accepts the invitation for a site's owner with a new account, which gets the password in `asked`.
    fn accept_invitation(
        &self,
        site: String,
        asked: v1::AcceptInvitation,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<v1::SiteReply, SiteError>>;

    /// Hands a test mail to the mail server. An error is a sentence for the operator.
    fn send_test_mail(&self, address: String) -> BoxFuture<'_, Result<(), String>>;

    /// Returns whether the hub's package has brought a peer program for the invitation page.
    fn has_bundled_peer(&self) -> bool;

    /// The public keys that recognise the links in this group's mails.
    fn link_keys(&self) -> Vec<Vec<u8>>;

    /// The address at which people open this service, without a slash at its end.
    fn public_url(&self) -> Option<&str>;

    /// Shows `look` each academic's device that this hub's directories know, and whether it is online.
    fn visit_devices(&self, look: &mut dyn FnMut(DeviceId, &Device, bool));

    /// The clients that are rate-limited now, most often refused first.
    fn held_back(&self) -> Vec<HeldBack>;
}

/// Who reads a forum and writes in it, as far as only its peers know.
#[derive(Clone, Copy, Debug)]
pub struct Audience {
    /// How many subscribe to it.
    pub subscribers: u32,
    /// Whether it came with a password that the hubs do not keep.
    pub has_password: bool,
    /// Whether only its owner and subscribers write.
    pub is_read_only: bool,
}

/// Who pays.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Who {
    /// A session, by its key.
    Session(String),
    /// An address, or the first one of a network of IPv6.
    Address(IpAddr),
    /// A forum, whoever asks.
    Forum(ForumKey),
}

/// Somebody who is held back at the moment.
pub struct HeldBack {
    /// Who, how often and for how long.
    pub held: Held<Who>,
    /// By which limit, as its option is called.
    pub limit: &'static str,
    /// What that is set to.
    pub per_minute: u32,
}
