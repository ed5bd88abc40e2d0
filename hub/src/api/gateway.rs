//! The hub as its HTTP server sees it.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use futures::{
    StreamExt,
    future::{BoxFuture, ready},
    stream::BoxStream,
};
use loop_atomjump::Answer;
use loop_hub_chat::{
    accounts::Accounts,
    calls::{Calls, Plugins, limits::Limits},
    sites::Sites,
    uploads::Uploads,
};
use loop_hub_consensus::log::AgreedLog;
use loop_hub_edge::gateway::{
    CallError, Change, ClientCall, Downloaded, FollowedLink, Gateway, Identified, Invitation, LinkOutcome,
    Published, UploadError, write::Write,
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
    v1::{self, Endpoint},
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
    /// Leads a visitor of a support desk to their own forum. Returns the call's deadline.
    pub(super) async fn route(&self, call: &mut ClientCall, within: Duration) -> Result<Instant, CallError> {
        let deadline = Instant::now() + within;
        self.calls.route(call, deadline).await?;
        Ok(deadline)
    }

    /// Returns what ends a stream at its first item after a rotation, because it may have been opened with a pass that has ended.
    ///
    /// Call this before the request is routed. Clients open the stream again, and miss nothing.
    pub(super) fn until_rotation<T: Send + 'static>(
        &self,
    ) -> impl FnOnce(BoxStream<'static, T>) -> BoxStream<'static, T> + use<T> {
        let log = self.log.clone();
        let rotations = move || log.read(|state| state.secrets().rotations);
        let before = rotations();
        move |stream| stream.take_while(move |_| ready(rotations() == before)).boxed()
    }

    /// Serves what somebody wants to see, and has the database show that.
    async fn shown<T>(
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

impl Gateway for HubGateway {
    fn submit_and_show(
        &self,
        write: Write,
        call: ClientCall,
        within: Duration,
    ) -> BoxFuture<'_, Result<Answer, CallError>> {
        Box::pin(async move {
            self.limits.charge(&write)?;
            self.calls.submit_and_show(write, call, Instant::now() + within).await
        })
    }

    // The released trait requires this method, but the edge calls `submit_and_show`.
    fn write(&self, mut call: ClientCall, within: Duration) -> BoxFuture<'_, Result<Answer, CallError>> {
        Box::pin(async move {
            self.limits.write(&call)?;
            let deadline = self.route(&mut call, within).await?;
            self.calls.write(call, deadline).await
        })
    }

    fn read(&self, mut call: ClientCall, within: Duration) -> BoxFuture<'_, Result<Answer, CallError>> {
        Box::pin(async move {
            self.limits.read(&call)?;
            let deadline = self.route(&mut call, within).await?;
            let forum = call.forum;
            self.shown(Wants::Messages, forum, self.calls.read(call, deadline)).await
        })
    }

    fn account(&self, mut call: ClientCall, next: String, within: Duration) -> BoxFuture<'_, Identified> {
        Box::pin(async move {
            let endpoint = call.request.endpoint();
            let has_forgotten = matches!(endpoint, Endpoint::ClearPass | Endpoint::ClearPassPhone);
            if has_forgotten && !self.accounts.sends_mail() {
                // There is nothing to do but to say so.
                return Identified::as_before(self.read(call, within).await);
            }
            let admitted = match endpoint {
                Endpoint::Session => self.limits.read(&call),
                _ => self.limits.write(&call),
            };
            let own = call.request.session_id.clone();
            let routed = async { admitted.map(|()| self.route(&mut call, within))?.await };
            match routed.await {
                Err(error) => Identified::as_before(Err(error)),
                Ok(deadline) if has_forgotten => {
                    Identified::as_before(self.accounts.forgotten(&call, deadline).await)
                }
                Ok(deadline) => self.accounts.answer(call, own, next, deadline).await,
            }
        })
    }

    fn follow(&self, link: FollowedLink, within: Duration) -> BoxFuture<'_, Result<LinkOutcome, CallError>> {
        self.accounts.follow(link, Instant::now() + within)
    }

    fn link_back(&self, token: &str) -> Option<String> {
        self.accounts.link_back(token)
    }

    fn watch(
        &self,
        mut call: ClientCall,
        through: Option<u64>,
        within: Duration,
    ) -> BoxFuture<'_, Result<BoxStream<'static, Change>, CallError>> {
        Box::pin(async move {
            self.limits.read(&call)?;
            let until_rotation = self.until_rotation();
            let deadline = self.route(&mut call, within).await?;
            self.calls.clone().watch(call, through, deadline).await.map(until_rotation)
        })
    }

    fn download(
        &self,
        mut call: ClientCall,
        within: Duration,
    ) -> BoxFuture<'_, Result<Downloaded, CallError>> {
        Box::pin(async move {
            self.limits.read_of_peers(&call)?;
            let deadline = self.route(&mut call, within).await?;
            let forum = call.forum;
            let download = self.calls.clone().download(call, self.limits.clone(), within, deadline);
            self.shown(Wants::Messages, forum, download).await
        })
    }

    fn search(&self, mut call: ClientCall, within: Duration) -> BoxFuture<'_, Result<Answer, CallError>> {
        Box::pin(async move {
            self.limits.read_of_peers(&call)?;
            let deadline = self.route(&mut call, within).await?;
            let forum = call.forum;
            self.shown(Wants::Messages, forum, self.calls.search(call, deadline)).await
        })
    }

    fn plugin<'a>(
        &'a self,
        script: &'a str,
        mut call: ClientCall,
        within: Duration,
    ) -> BoxFuture<'a, Result<Bytes, CallError>> {
        Box::pin(async move {
            self.limits.read_of_peers(&call)?;
            let deadline = self.route(&mut call, within).await?;
            self.plugins.ask(script, call, deadline).await
        })
    }

    fn is_restricted(&self, name: UploadName) -> bool {
        self.log.read(|state| state.is_restricted_name(name))
    }

    fn is_private(&self, name: UploadName) -> bool {
        self.log.read(|state| {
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
        sent: Bytes,
        within: Duration,
    ) -> BoxFuture<'a, Result<String, UploadError>> {
        Box::pin(self.uploads.store(session, sent, Instant::now() + within))
    }

    fn upload_once<'a>(
        &'a self,
        session: &'a str,
        sent: Bytes,
        key: IdempotencyKey,
        within: Duration,
    ) -> BoxFuture<'a, Result<String, UploadError>> {
        Box::pin(self.uploads.store_once(session, sent, key, Instant::now() + within))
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

    fn has_image(&self, path: &str) -> bool {
        self.log.read(|state| file_at(state, path).is_some())
    }

    fn has_sites(&self) -> bool {
        self.log.read(|state| state.sites().policy().is_some_and(|policy| policy.enabled))
    }

    fn is_sites_only(&self, is_local: bool) -> bool {
        self.log.read(|state| self.calls.policy_for(state, is_local).sites_only)
    }

    fn exposure(&self) -> Exposure {
        self.log.read(HubState::exposure)
    }

    fn invitation(&self, code: [u8; 32], within: Duration) -> BoxFuture<'_, Result<Invitation, CallError>> {
        Box::pin(async move {
            // The code may have been made, used or revoked through another hub a moment ago.
            self.log.fresh(Instant::now() + within).await?;
            let now = self.log.now();
            let mut invitation = Invitation::default();
            invitation.volunteers_read = self.exposure().notice();
            invitation.hubs = hubs_in_join_code(&self.mesh);
            self.log.read(|state| {
                if let Some((number, code)) = state.join_codes().of_hash(&code) {
                    invitation.state = code.state(now);
                    invitation.owner.clone_from(&code.owner);
                    invitation.expires_at_ms = code.expires_at.0;
                    invitation.is_archive_only = state.archive().only_codes.contains(&number);
                }
                invitation.downloads = downloads(state, &self.bundled, PeerDownload::has_peer);
            });
            Ok(invitation)
        })
    }

    fn device_invitation(
        &self,
        code: String,
        within: Duration,
    ) -> BoxFuture<'_, Result<Invitation, CallError>> {
        Box::pin(async move {
            self.log.fresh(Instant::now() + within).await?;
            let mut invitation = DeviceRegistry::new(self.log.clone()).invitation(&code);
            invitation.downloads =
                self.log.read(|state| downloads(state, &self.bundled, PeerDownload::has_device));
            Ok(invitation)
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
