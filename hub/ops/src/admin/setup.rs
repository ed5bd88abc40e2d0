//! The steps of the dashboard's checklist. Each is made of the functions that answer `hubctl`.

use std::time::Duration;

use futures::future::BoxFuture;
use loop_archive::RecoveryKey;
use loop_hub_gateway::setup::{LinkError, Login, NewSite, Reply, SecretUses, Setup};
use loop_proto::{
    cluster_changes::Snapshot,
    v1::{self, archive_request, show_forum_request::Which, site_request},
};
use loop_raft_store::machine::HubState;
use tokio::time::Instant;
use tonic::{Request, Status};

use super::{
    accounts, archive, backups, bounds,
    changes::{caught_up, fresh},
    configuration,
    context::AdminContext,
    diagnosis, hosting, invitations, join_codes, lists, logins, members, rotation, sites,
};

const ACCOUNT_CREATED_WITHIN: Duration = Duration::from_secs(8);
/// A snapshot has the newest moves. The dashboard shows fewer events than this.
const MOVES_MAX: u32 = 100;

impl Setup for AdminContext {
    fn redeem_login_link(&self, code: &str) -> Result<(), LinkError> {
        self.guard.login_links().redeem(code, logins::round(self))
    }

    fn begin_login(&self) -> Login {
        logins::begin(self)
    }

    fn has_login_ended(&self, login: Login) -> bool {
        logins::has_ended(self, login)
    }

    fn end_login(&self, login: Login, until_s: u64) -> BoxFuture<'_, ()> {
        Box::pin(logins::end(self, login, until_s))
    }

    fn uses_of_secrets(&self) -> SecretUses {
        self.log.read(|state| {
            let v1::Disclosures { backups, recovery_keys } = state.secrets().disclosures.unwrap_or_default();
            SecretUses { backups, recovery_keys, rotations: state.secrets().rotations }
        })
    }

    fn diagnose(&self) -> BoxFuture<'_, v1::DiagnoseReply> {
        Box::pin(diagnosis::diagnose(self))
    }

    fn wait_until_current(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.health.wait_until_current())
    }

    fn wait_out_stall(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.health.wait_out_stall())
    }

    fn preview_peer_state(&self, peer: u32, state: v1::PeerState) -> BoxFuture<'_, Vec<v1::RefusedRequest>> {
        Box::pin(diagnosis::preview_peer_state(self, peer, state))
    }

    fn snapshot(&self) -> Snapshot {
        let moves =
            invitations::list(self, v1::ListInvitationsRequest { open_only: false, limit: MOVES_MAX });
        let status = members::status_with(self, self.health.report());
        Snapshot::new(status, lists::peers_without_figures(self), moves.invitations)
    }

    fn archive_copies(&self) -> Option<Vec<v1::ArchiveCopy>> {
        self.log.read(HubState::has_archive).then(|| self.health.archive_copies())
    }

    fn forum_by_id(&self, id: u32) -> Result<v1::ForumInfo, Status> {
        lists::forum(self, v1::ShowForumRequest { which: Some(Which::ForumId(id)), people: false })
    }

    fn create_site(&self, site: v1::CreateSite) -> Reply<'_, NewSite> {
        Box::pin(create_site_and_owner(self, site))
    }

    fn recovery_key(&self) -> Reply<'_, String> {
        Box::pin(async {
            // The key opens all data for good, so a browser that was left logged in must not give it away later.
            fresh(self).await?;
            if self.log.read(HubState::has_archive) {
                return Err(Status::failed_precondition(
                    "the archive is already on: `hubctl archive on` shows its recovery key again",
                ));
            }
            let key = archive::recovery_key(self)?;
            rotation::note_recovery_key_shown(self);
            Ok(key.expose())
        })
    }

    fn enable_archive(&self, typed_key: String) -> Reply<'_, ()> {
        Box::pin(async move {
            let typed = typed_key
                .parse::<RecoveryKey>()
                .map_err(|error| Status::invalid_argument(error.to_string()))?;
            if typed.id() != archive::recovery_key(self)?.id() {
                return Err(Status::invalid_argument("this is the recovery key of another server"));
            }
            change_archive(self, archive_request::Action::Enable(true)).await
        })
    }

    fn invite(
        &self,
        request: v1::MakeJoinCodeRequest,
        is_archive_only: bool,
    ) -> Reply<'_, v1::MakeJoinCodeReply> {
        Box::pin(async move {
            let made = join_codes::make(self, request).await?;
            // Nobody learns the code unless its restriction is committed.
            if let Some(info) = made.info.as_ref().filter(|_| is_archive_only) {
                change_archive(self, archive_request::Action::OnlyCode(info.number)).await?;
            }
            Ok(made)
        })
    }

    fn invitations(&self) -> BoxFuture<'_, Vec<v1::JoinCodeInfo>> {
        Box::pin(async { join_codes::list(caught_up(self).await).codes })
    }

    fn revoke_invitation(&self, number: u32) -> Reply<'_, ()> {
        Box::pin(
            async move { join_codes::revoke(self, v1::RevokeJoinCodeRequest { number }).await.map(drop) },
        )
    }

    fn hosting(&self) -> &'static str {
        self.log.read(HubState::hosting).label()
    }

    fn choose_hosting(&self, is_open: bool) -> Reply<'_, ()> {
        Box::pin(hosting::choose(self, is_open))
    }

    fn reset_password(&self, email: String) -> Reply<'_, String> {
        Box::pin(async {
            Ok(accounts::reset_password(self, v1::ResetPasswordRequest { email }).await?.password)
        })
    }

    fn quotas(&self) -> Vec<v1::BoundInfo> {
        bounds::list(self).bounds
    }

    fn raise_quota(&self, name: String, value: u64) -> Reply<'_, ()> {
        Box::pin(async move {
            fresh(self).await?;
            if self.quotas().iter().any(|quota| quota.name == name && quota.value >= value) {
                return Err(Status::invalid_argument(
                    "the new value must be higher: only `hubctl bounds set` lowers a quota",
                ));
            }
            let changes = vec![v1::BoundChange { name, value }];
            bounds::change(self, v1::ChangeBoundsRequest { changes }).await.map(drop)
        })
    }

    fn note_backup(&self) -> Reply<'_, ()> {
        Box::pin(async { backups::note(self).await.map(drop) })
    }

    fn send_test_mail(&self, to: String) -> Reply<'_, ()> {
        Box::pin(async move { configuration::send_test_mail(self, &to).await.map(drop) })
    }

    fn configure(&self, changes: Vec<v1::OptionChange>) -> Reply<'_, v1::ConfigureReply> {
        Box::pin(async move { configuration::configure(self, &changes).await })
    }
}

async fn change_archive(cx: &AdminContext, action: archive_request::Action) -> Result<(), Status> {
    archive::manage(cx, &Request::new(v1::ArchiveRequest { action: Some(action) })).await.map(drop)
}

async fn create_site_and_owner(cx: &AdminContext, site: v1::CreateSite) -> Result<NewSite, Status> {
    let owner = accounts::address(&site.owner_email)?;
    let request = v1::SiteRequest { action: Some(site_request::Action::Create(site)), ..Default::default() };
    let mut made = sites::manage(cx, request).await?;
    let site = made.sites.pop().ok_or_else(|| Status::internal("the reply lacks the new site"))?;

    // If the account cannot be created now, the link still lets the owner in.
    if cx.log.read(|state| state.accounts().get(&owner).is_none())
        && let Some(taken) = create_owner(cx, site.id.clone(), made.token).await
    {
        return Ok(taken);
    }
    Ok(NewSite { site, password: None, link: Some(made.link).filter(|link| !link.is_empty()) })
}

/// Accepts the owner's invitation for them, with a new account that has a random password.
async fn create_owner(cx: &AdminContext, site: String, token: String) -> Option<NewSite> {
    let (password, _) = cx.chat.new_password().await.ok()?;
    let asked = v1::AcceptInvitation { token, password: password.clone(), replace_account: false };
    let accepted = cx.chat.accept_invitation(site, asked, Instant::now() + ACCOUNT_CREATED_WITHIN).await;
    Some(NewSite { site: accepted.ok()?.sites.pop()?, password: Some(password), link: None })
}
