//! What a hub has of TLS: a certificate of its group, which it shows to those who come and to those it dials, and the group's key, by
//! which it knows other hubs either way.

use std::{io, sync::Arc};

use rustls::{
    RootCertStore, ServerConfig,
    pki_types::UnixTime,
    server::WebPkiClientVerifier,
    sign::{CertifiedKey, SingleCertAndKey},
    time_provider::TimeProvider,
    version::TLS13,
};

use super::{
    authority::{ALWAYS, Authority},
    client::Client,
    group_key::GroupKey,
    plain_text::PlainText,
    provider::{HTTP1, HTTP2, provider},
    server::Server,
};
use crate::io::{Acceptor, Io};

/// What is said to whoever must speak TLS and does not.
const REFUSAL: &str = "this hub speaks TLS with other machines: a peer needs a join code, or a join string that ends with `.tls.` and \
                       the hubs' key, hubctl that end behind its admin token (the file `join-string` in this hub's data folder has \
                       it), another hub the same --group-secret";

/// One hub's. Cheap to clone.
#[derive(Clone)]
pub struct HubTls {
    client: Client,
    /// For whoever may be another hub.
    for_hubs: ServerConfig,
    /// For whoever is none. Browsers would ask their users for a certificate.
    for_others: ServerConfig,
    plain_text: PlainText,
    key: GroupKey,
}

/// The clock by which certificates of hubs are looked at.
#[derive(Debug)]
struct Stopped;

impl TimeProvider for Stopped {
    fn current_time(&self) -> Option<UnixTime> {
        Some(ALWAYS)
    }
}

impl HubTls {
    /// With a new certificate of `authority`; `before`: what the authority was before the group's secret was changed.
    /// `plain_text`: for whom who comes it will do as well.
    pub fn new(authority: &Authority, before: Option<&Authority>, plain_text: PlainText) -> io::Result<Self> {
        Self::succeeding(authority, before, &[], plain_text)
    }

    /// Does the same, and lets peers connect that know only one of the `revoked` authorities. No hub is accepted by those.
    pub fn succeeding(
        authority: &Authority,
        before: Option<&Authority>,
        revoked: &[Authority],
        plain_text: PlainText,
    ) -> io::Result<Self> {
        let (mut chain, key) = authority.issue(before).map_err(io::Error::other)?;
        for revoked in revoked.iter().filter(|revoked| revoked.key() != authority.key()) {
            chain.extend(authority.succession(revoked).map_err(io::Error::other)?);
        }
        let own = CertifiedKey::from_der(chain, key, &provider()).map_err(io::Error::other)?;
        let own = Arc::new(SingleCertAndKey::from(own));
        let mut hubs = RootCertStore::empty();
        for authority in [Some(authority), before].into_iter().flatten() {
            hubs.add(authority.certificate().clone()).map_err(io::Error::other)?;
        }
        let hubs = WebPkiClientVerifier::builder_with_provider(Arc::new(hubs), provider());
        // Peers have none.
        let hubs = hubs.allow_unauthenticated().build().map_err(io::Error::other)?;
        let serving = |who_comes| {
            let config = ServerConfig::builder_with_details(provider(), Arc::new(Stopped))
                .with_protocol_versions(&[&TLS13])
                .map_err(io::Error::other)?;
            let mut config = config.with_client_cert_verifier(who_comes).with_cert_resolver(own.clone());
            // Hubs and peers stay connected, and look at the certificates each time.
            config.send_tls13_tickets = 0;
            Ok::<_, io::Error>(config)
        };
        let (for_hubs, for_others) = (serving(hubs)?, serving(WebPkiClientVerifier::no_client_auth())?);
        let key = authority.key();
        let client = Client::of_hub(key, before.map(Authority::key), own);
        Ok(Self { client, for_hubs, for_others, plain_text, key })
    }

    /// By what others know the group.
    pub const fn key(&self) -> GroupKey {
        self.key
    }

    /// The same outside, where other hubs are spoken to by TLS.
    pub fn around(&self, io: Io) -> Io {
        self.client.clone().around(io)
    }

    /// `acceptor`, on which gRPC is spoken by TLS.
    pub fn on_grpc(&self, acceptor: Box<dyn Acceptor>) -> Box<dyn Acceptor> {
        self.on(acceptor, &self.for_hubs, &[HTTP2])
    }

    /// The same where no hub comes, and programs of other kinds ask, too.
    pub fn on_http(&self, acceptor: Box<dyn Acceptor>) -> Box<dyn Acceptor> {
        self.on(acceptor, &self.for_others, &[HTTP2, HTTP1])
    }

    fn on(&self, acceptor: Box<dyn Acceptor>, config: &ServerConfig, spoken: &[&[u8]]) -> Box<dyn Acceptor> {
        let mut config = config.clone();
        config.alpn_protocols = spoken.iter().map(|protocol| protocol.to_vec()).collect();
        Server::new(config, self.plain_text, REFUSAL).on(acceptor)
    }
}
