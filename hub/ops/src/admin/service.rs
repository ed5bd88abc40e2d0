//! The gRPC service operators call: each question to the file that answers it.

use futures::{future::BoxFuture, join};
use loop_hub_fleet::transfer::CopyStream;
use loop_proto::v1::{
    self,
    admin_service_server::{AdminService, AdminServiceServer},
};
use tonic::{Request, Response, Status, Streaming, service::Routes};

use super::{
    accounts, adoption, archive, backups, bounds,
    changes::{self, caught_up},
    checks, clock, configuration, content,
    context::AdminContext,
    copies, devices, diagnosis, evidence, hub_files, import, invitations, join_codes, limits, lists, members,
    message_key, people, plan, plugin_texts, projection, realtime, reminders, rotation, sites, verify,
};

/// Serves operators.
pub struct AdminGrpc {
    cx: AdminContext,
}

type Answer<T> = Result<Response<T>, Status>;

/// Implements the service: a method for each row of the table, and the methods in braces as they are.
///
/// Each row's future is made in an inner function without lifetime bounds. Under the bounds of `async_trait`, the compiler caches no
/// proof that a future is `Send`, and would go through all types of the hub's state again for each method.
macro_rules! dispatch {
    (|$cx:ident, $call:ident| $($method:ident($asked:ident) -> $reply:ident = $answer:expr;)* { $($others:tt)* }) => {
        #[tonic::async_trait]
        impl AdminService for AdminGrpc {
            $(fn $method<'life0, 'async_trait>(
                &'life0 self,
                request: Request<v1::$asked>,
            ) -> BoxFuture<'async_trait, Answer<v1::$reply>>
            where
                'life0: 'async_trait,
                Self: 'async_trait,
            {
                #[allow(unused_variables, reason = "some requests are empty")]
                fn answer($cx: &AdminContext, $call: Request<v1::$asked>) -> BoxFuture<'_, Answer<v1::$reply>> {
                    Box::pin(async move { Ok(Response::new($answer)) })
                }
                answer(&self.cx, request)
            })*
            $($others)*
        }
    };
}

dispatch! { |cx, call|
    status(StatusRequest) -> StatusReply = members::status(cx).await;
    overview(OverviewRequest) -> OverviewReply = diagnosis::diagnose(cx).await.overview.unwrap_or_default();
    diagnose(DiagnoseRequest) -> DiagnoseReply =
        diagnosis::diagnose(if call.get_ref().catch_up { caught_up(cx).await } else { cx }).await;
    accept_problem(AcceptProblemRequest) -> AcceptProblemReply = reminders::accept(cx, &call.get_ref().kind).await?;
    check_hubs(CheckHubsRequest) -> CheckHubsReply = hub_files::check(cx).await;
    make_login_link(LoginLinkRequest) -> LoginLinkReply = caught_up(cx).await.make_login_link();
    list_peers(ListPeersRequest) -> ListPeersReply =
        v1::ListPeersReply { peers: lists::peers(caught_up(cx).await).await };
    list_tasks(ListTasksRequest) -> ListTasksReply =
        lists::tasks(caught_up(cx).await, call.into_inner());
    ids(IdsRequest) -> IdsReply = lists::ids(caught_up(cx).await);
    add_hub(AddHubRequest) -> AddHubReply = members::add_hub(cx, call).await?;
    remove_hub(RemoveHubRequest) -> RemoveHubReply = members::remove_hub(cx, &call).await?;
    move_forum(MoveForumRequest) -> MoveForumReply = changes::move_forum(cx, call.into_inner()).await?;
    reverse_forum(ReverseForumRequest) -> MoveForumReply =
        changes::reverse_forum(cx, call.into_inner()).await?;
    change_forum_replicas(ChangeForumReplicasRequest) -> ChangeForumReplicasReply =
        changes::forum_replicas(cx, call.into_inner()).await?;
    close_forum(CloseForumRequest) -> CloseForumReply = changes::close_forum(cx, call.into_inner()).await?;
    accept_forum_loss(AcceptForumLossRequest) -> AcceptForumLossReply =
        changes::accept_loss(cx, call.into_inner()).await?;
    change_forum_owner(ChangeForumOwnerRequest) -> ChangeForumOwnerReply =
        accounts::forum_owner(cx, call.into_inner()).await?;
    change_forum_writers(ChangeForumWritersRequest) -> ChangeForumWritersReply =
        accounts::forum_writers(cx, call.into_inner()).await?;
    reset_password(ResetPasswordRequest) -> ResetPasswordReply =
        accounts::reset_password(cx, call.into_inner()).await?;
    remove_account(RemoveAccountRequest) -> RemoveAccountReply =
        accounts::remove_account(cx, call.into_inner()).await?;
    import(ImportRequest) -> ImportReply = import::import(cx, call.into_inner()).await?;
    select_images(ImportRequest) -> RestoreUploads = import::select_images(cx, call.into_inner()).await?;
    reclaim(ReclaimRequest) -> ImportReply = import::reclaim(cx, call.into_inner()).await?;
    list_accounts(ListAccountsRequest) -> ListAccountsReply =
        people::list(for_page(cx, call.get_ref().after == 0).await, call.into_inner()).await?;
    manage_site(SiteRequest) -> SiteReply = sites::manage(cx, call.into_inner()).await?;
    manage_settings(UpdateSettingsRequest) -> Settings = sites::settings(cx, call.into_inner()).await?;
    list_site_entries(ListSiteEntriesRequest) -> SiteEntries =
        sites::entries(for_page(cx, call.get_ref().after.is_none()).await, call.into_inner())?;
    list_sessions(ListSessionsRequest) -> ListSessionsReply =
        backups::sessions(for_page(cx, call.get_ref().portion == 0).await, call.get_ref().portion).await;
    list_tombstones(ListTombstonesRequest) -> TombstonePage =
        backups::tombstones(for_page(cx, call.get_ref().after.is_none()).await, call.get_ref().after);
    note_backup(NoteBackupRequest) -> NoteBackupReply = backups::note(cx).await?;
    exchange_message_key(MessageKeyRequest) -> MessageKeyReply =
        message_key::exchange(cx, call.into_inner()).await?;
    decrypt_messages(DecryptRequest) -> DecryptReply = message_key::decrypt(cx, call.into_inner()).await?;
    list_details(ListDetailsRequest) -> ListDetailsReply =
        backups::details(for_page(cx, *call.get_ref() == Default::default()).await, call.into_inner());
    restore_details(RestoreDetailsRequest) -> RestoreDetailsReply = import::details(cx, call.into_inner()).await?;
    find_images(FindImagesRequest) -> FindImagesReply = adoption::find(cx, call.into_inner()).await?;
    adopt_found_images(AdoptImages) -> AdoptImagesReply = adoption::adopt(cx, call.into_inner()).await?;
    switch_plugin_texts(PluginTextsRequest) -> PluginTextsReply = plugin_texts::switch(cx, call.get_ref().allow).await?;
    configure(ConfigureRequest) -> ConfigureReply = configuration::configure(cx, &call.get_ref().changes).await?;
    send_test_mail(TestMailRequest) -> TestMailReply = configuration::send_test_mail(cx, &call.get_ref().to).await?;
    rotate(RotateRequest) -> RotateReply = rotation::rotate(cx, call.into_inner()).await?;
    replace_hub_secrets(ReplaceHubSecretsRequest) -> ReplaceHubSecretsReply =
        rotation::replace_hub_secrets(cx, call.into_inner()).await?;
    manage_archive(ArchiveRequest) -> ArchiveReply = archive::manage(cx, &call).await?;
    manage_devices(DevicesRequest) -> DevicesReply = devices::manage(cx, call.into_inner()).await?;
    list_held_back(ListHeldBackRequest) -> ListHeldBackReply = limits::list(cx, call.get_ref());
    list_evidence(ListEvidenceRequest) -> ListEvidenceReply = evidence::list(cx);
    change_peer_state(ChangePeerStateRequest) -> ChangePeerStateReply =
        changes::peer_state(cx, call.into_inner()).await?;
    trust_peer(TrustPeerRequest) -> TrustPeerReply = changes::trust_peer(cx, call.into_inner()).await?;
    make_join_code(MakeJoinCodeRequest) -> MakeJoinCodeReply =
        join_codes::make(cx, call.into_inner()).await?;
    make_hub_code(MakeHubCodeRequest) -> MakeJoinCodeReply =
        join_codes::make_for_hub(cx, call.into_inner().valid_ms).await?;
    list_join_codes(ListJoinCodesRequest) -> ListJoinCodesReply = join_codes::list(caught_up(cx).await);
    revoke_join_code(RevokeJoinCodeRequest) -> RevokeJoinCodeReply =
        join_codes::revoke(cx, call.into_inner()).await?;
    list_invitations(ListInvitationsRequest) -> ListInvitationsReply =
        invitations::list(caught_up(cx).await, call.into_inner());
    show_plan(ShowPlanRequest) -> ShowPlanReply = plan::show(cx, &call).await?;
    carry_out_plan(CarryOutPlanRequest) -> CarryOutPlanReply = plan::carry_out(cx, &call).await?;
    verify_forum(VerifyForumRequest) -> VerifyForumReply = verify::verify(cx, call.into_inner()).await?;
    check_forum(CheckForumRequest) -> ForumCheck =
        checks::forum(cx, changes::forum_id(call.get_ref().forum_id)?, call.get_ref().repair).await?;
    check_files(CheckFilesRequest) -> FilesCheck = checks::files(cx, &call.get_ref().after).await?;
    check_peers(CheckPeersRequest) -> CheckPeersReply = super::peer_folders::check(cx, &call).await?;
    clock(ClockRequest) -> ClockReply = clock::serve(cx, call.into_inner()).await?;
    list_bounds(ListBoundsRequest) -> ListBoundsReply = bounds::list(caught_up(cx).await);
    change_bounds(ChangeBoundsRequest) -> ListBoundsReply = bounds::change(cx, call.into_inner()).await?;
    list_content(ListContentRequest) -> ListContentReply = content::list(cx, call.into_inner()).await?;
    list_images(ListImagesRequest) -> ListImagesReply =
        content::images(for_page(cx, call.get_ref().after.is_none()).await, call.into_inner());
    read_content(ReadContentRequest) -> ReadContentReply = content::read(cx, &call.into_inner().path).await?;
    publish_content(PublishContentRequest) -> PublishContentReply =
        content::publish(cx, call.into_inner()).await?;
    remove_content(RemoveContentRequest) -> RemoveContentReply =
        content::remove(cx, call.into_inner()).await?;
    list_realtime_users(ListRealtimeUsersRequest) -> ListRealtimeUsersReply =
        realtime::users(cx, call.get_ref());
    list_realtime_connections(ListRealtimeConnectionsRequest) -> ListRealtimeConnectionsReply =
        realtime::connections(cx, call.get_ref());
    show_storm(ShowStormRequest) -> ShowStormReply = realtime::storm(cx)?;
    show_projection(ShowProjectionRequest) -> ShowProjectionReply = projection::show(cx);
    rebuild_projection(RebuildProjectionRequest) -> RebuildProjectionReply = projection::rebuild(cx).await?;
    verify_projection(VerifyProjectionRequest) -> VerifyProjectionReply = projection::verify(cx).await?;
    list_forums(ListForumsRequest) -> ListForumsReply = list_forums(cx, call.into_inner()).await;
    show_forum(ShowForumRequest) -> ForumInfo = show_forum(cx, &call).await?;
    list_titles(ListTitlesRequest) -> ListTitlesReply =
        v1::ListTitlesReply { titles: lists::titles(cx, call.into_inner().forum_ids).await };
{
    type CopyForumStream = CopyStream;

    async fn copy_forum(&self, request: Request<v1::CopyForumRequest>) -> Answer<CopyStream> {
        copies::copy(&self.cx, request).await
    }

    async fn upload_content(
        &self,
        request: Request<Streaming<v1::UploadContentRequest>>,
    ) -> Answer<v1::UploadContentReply> {
        content::upload(&self.cx, request.into_inner()).await.map(Response::new)
    }
}}

async fn list_forums(cx: &AdminContext, request: v1::ListForumsRequest) -> v1::ListForumsReply {
    let mut reply = lists::forums(for_page(cx, request.after == 0).await, request).await;
    if request.for_backup {
        // A forum that has just been closed must not look like one without a password.
        reply.forums.retain_mut(|forum| {
            forum.people = people::with_password(cx, forum.forum_id);
            forum.people.is_some()
        });
    }
    reply
}

async fn show_forum(
    cx: &AdminContext,
    request: &Request<v1::ShowForumRequest>,
) -> Result<v1::ForumInfo, Status> {
    let mut info = lists::forum(caught_up(cx).await, request.get_ref().clone())?;
    let id = info.forum_id;
    let with_people = request.get_ref().people;
    let people = async { if with_people { people::of_forum(cx, id).await } else { None } };
    (info.blocked, info.people) = join!(plan::blocked(cx, request, id), people);
    Ok(info)
}

/// Only the first page of a list catches up: a backup has hundreds of pages, and each would cost a round trip between hubs.
async fn for_page(cx: &AdminContext, is_first: bool) -> &AdminContext {
    if is_first { caught_up(cx).await } else { cx }
}

/// Adds the operators' service, behind the guard of `cx`.
pub fn mount(routes: Routes, cx: AdminContext) -> Routes {
    let guard = cx.guard.clone();
    routes.add_service(AdminServiceServer::with_interceptor(AdminGrpc { cx }, guard))
}
