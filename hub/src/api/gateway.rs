//! The hub as its HTTP server sees it.

use std::{net::IpAddr, sync::Arc, time::Duration};

use bytes::Bytes;
use futures::future::BoxFuture;
use loop_hub_chat::{
    accounts::Accounts,
    calls::{Calls, Plugins, limits::Limits},
    sites::Sites,
    uploads::Uploads,
};
use loop_hub_consensus::log::AgreedLog;
use loop_hub_edge::gateway::{
    Attachment, CallError, Files, Gateway, Hosting, Invitation, InvitationCode, Published, UploadError,
};
use loop_hub_fleet::{
    content::{Content, file_at},
    mesh::Mesh,
};
use loop_hub_ops::{
    admin::{DeviceRegistry, hubs_in_join_code},
    health::Health,
};
use loop_hub_projection::{Live, Wants};
use loop_net::io::Io;
use loop_proto::{
    exposure::Exposure,
    ids::ForumKey,
    peer_downloads::{FOLDER, PeerDownload},
    session::IdempotencyKey,
    uploads::UploadName,
    v1,
};
use loop_raft_store::machine::HubState;
use tokio::time::{Instant, timeout};

use super::BundledPackage;

/// The hub's own gateway.
pub struct HubGateway {
    /// Serves reads and writes.
    pub calls: Arc<Calls>,
    /// How much anybody may ask.
    pub limits: Arc<Limits>,
    /// Who somebody is.
    pub accounts: Arc<Accounts>,
    /// What is agreed.
    pub log: AgreedLog,
    /// Published files on their way.
    pub content: Arc<Content>,
    /// Pictures that people share.
    pub uploads: Uploads,
    /// Scripts that volunteers' own servers have.
    pub plugins: Plugins,
    /// Who is there.
    pub mesh: Mesh,
    /// How well all this serves.
    pub health: Arc<Health>,
    /// Where reads and files are noted, if there is a database to show them in.
    pub live: Option<Arc<Live>>,
    /// The packages that this hub's package has brought.
    pub bundled: Vec<BundledPackage>,
    /// The outside.
    pub io: Io,
}

impl HubGateway {
    /// Describes the join code with this hash.
    fn peer_invitation(&self, hash: &[u8; 32]) -> Invitation {
        let now = self.log.now();
        let mut invitation = Invitation {
            volunteers_read: self.exposure().notice(),
            hubs: hubs_in_join_code(&self.mesh),
            ..Invitation::default()
        };
        self.log.read(|state| {
            if let Some((number, code)) = state.join_codes().of_hash(hash) {
                invitation.state = code.state(now);
                invitation.owner.clone_from(&code.owner);
                invitation.expires_at_ms = code.expires_at.0;
                invitation.is_archive_only = state.archive().only_codes.contains(&number);
            }
        });
        invitation
    }

    /// Takes the cost of trying every site for the sessions that a browser has resumed, or refuses that.
    pub(super) fn charge_site_search(&self, from: IpAddr) -> Result<(), CallError> {
        self.limits.charge_sites(from, self.log.read(|state| state.sites().all().len()))
    }

    /// Serves what somebody wants to see, and has the database show that.
    pub(super) async fn shown<T>(
        &self,
        wants: Wants,
        forum: Option<ForumKey>,
        served: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, CallError> {
        let begun = self.live.as_ref().and_then(|live| live.begin(wants, forum, || self.io.now_ms()));
        let answer = served.await;
        if let Some(begun) = begun.filter(|_| !matches!(answer, Err(CallError::Timeout))) {
            begun.responded();
        }
        answer
    }
}

impl Files for HubGateway {
    fn is_restricted(&self, name: UploadName) -> bool {
        name.is_document || self.log.read(|state| state.is_restricted_name(name))
    }

    fn is_private(&self, name: UploadName) -> bool {
        name.is_document
            || self.log.read(|state| {
                state.uploads().upload(name).is_none_or(|image| {
                    let mut forums = image.forums.iter().chain(image.messages.values());
                    state.is_restricted(image) || forums.all(|forum| state.is_shut_out(None, *forum))
                })
            })
    }

    fn published(&self, path: &str) -> Option<Published> {
        let found =
            self.log.read(|state| published(state, path).zip(file_at(state, path).map(|file| file.hash)));
        found
            .inspect(|(_, stored_hash)| self.content.note_read(*stored_hash))
            .map(|(file, _)| file)
            .or_else(|| self.bundled.iter().find_map(|package| package.at(path)))
    }

    fn uploaded<'a>(
        &'a self,
        path: &'a str,
        within: Duration,
    ) -> BoxFuture<'a, Result<Option<Published>, CallError>> {
        Box::pin(async move {
            let found = self.log.find(Instant::now() + within, |state| published(state, path)).await;
            found.map_err(CallError::from)
        })
    }

    fn content<'a>(
        &'a self,
        file: &'a Published,
        within: Duration,
    ) -> BoxFuture<'a, Result<Bytes, CallError>> {
        if let Some(bundled) = self.bundled.iter().find(|package| package.download.sha256 == file.hash) {
            return Box::pin(bundled.read());
        }
        let served = async move {
            let known = self.log.read(|state| file_at(state, &file.path).cloned());
            // Another file may have taken its place in this moment; the browser asks again.
            let known = known.filter(|known| known.served_hash() == file.hash).ok_or(CallError::NoPeer)?;
            let fetched = self.content.fetch_plain(&file.path, &known);
            timeout(within, fetched).await.unwrap_or(Err(CallError::Timeout))
        };
        Box::pin(self.shown(Wants::File, None, served))
    }

    fn upload<'a>(
        &'a self,
        session: &'a str,
        sent: Attachment,
        key: Option<IdempotencyKey>,
        within: Duration,
    ) -> BoxFuture<'a, Result<String, UploadError>> {
        Box::pin(self.uploads.store(session, sent, key, Instant::now() + within))
    }

    fn has_image(&self, path: &str) -> bool {
        self.log.read(|state| file_at(state, path).is_some())
    }
}

impl Gateway for HubGateway {
    fn link_back(&self, token: &str) -> Option<String> {
        self.accounts.link_back(token)
    }

    fn health(&self) -> v1::HealthReport {
        self.health.recent_report()
    }

    fn diagnose(&self) -> (v1::HealthReport, v1::Diagnosis) {
        let report = self.health.recent_diagnosis();
        (report.health, report.diagnosis)
    }

    fn framing_origins(&self, name: &[u8]) -> Vec<String> {
        Sites(self.calls.clone()).origins(name)
    }

    fn awaits_restore(&self) -> bool {
        self.health.awaits_restore()
    }

    fn is_recovered(&self) -> bool {
        self.log.read(|state| state.archive_epoch() > 0)
    }

    fn hosting(&self, is_local: bool) -> Hosting {
        self.log.read(|state| Hosting {
            has_sites: state.sites().policy().is_some_and(|policy| policy.enabled),
            is_sites_only: self.calls.policy_for(state, is_local).sites_only,
        })
    }

    fn exposure(&self) -> Exposure {
        self.log.read(HubState::exposure)
    }

    fn invitation(
        &self,
        code: InvitationCode,
        within: Duration,
    ) -> BoxFuture<'_, Result<Invitation, CallError>> {
        Box::pin(async move {
            // The code may have been made, used or revoked through another hub a moment ago.
            self.log.fresh(Instant::now() + within).await?;
            let (invitation, is_offered): (_, fn(&PeerDownload) -> bool) = match code {
                InvitationCode::Peer(hash) => (self.peer_invitation(&hash), PeerDownload::has_peer),
                InvitationCode::Device(code) => {
                    (DeviceRegistry::new(self.log.clone()).invitation(&code), PeerDownload::has_device)
                }
            };
            let downloads = self.log.read(|state| downloads(state, &self.bundled, is_offered));
            Ok(Invitation { downloads, ..invitation })
        })
    }

    fn hub_http_addrs(&self) -> Vec<String> {
        self.mesh.group.all().into_iter().map(|node| node.http_addr).collect()
    }
}

/// The files that an invitation page offers. Published ones come first.
fn downloads(
    state: &HubState,
    bundled: &[BundledPackage],
    is_wanted: fn(&PeerDownload) -> bool,
) -> Vec<PeerDownload> {
    let paths = state.manifest().after(FOLDER).map(|(path, _)| path);
    let paths = paths.take_while(|path| path.starts_with(FOLDER));
    let published = paths.filter_map(|path| PeerDownload::published_at(path));
    published.chain(bundled.iter().map(|package| package.download.clone())).filter(is_wanted).collect()
}

fn published(state: &HubState, path: &str) -> Option<Published> {
    let file = file_at(state, path)?;
    Some(Published {
        path: path.to_owned(),
        hash: file.served_hash(),
        size: file.served_size(),
        kind: file.kind,
    })
}
