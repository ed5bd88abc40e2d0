//! What operators ask hubs, and what they order: each question of the contract as a function.

use std::time::Duration;

use bytes::Bytes;
use futures::stream;
use loop_net::io::Io;
use loop_proto::{
    content::{ContentHash, PIECE_BYTES_MAX},
    time::millis,
    v1::{self, upload_content_request},
};
use tonic::Request;

use super::{
    admin::{Admin, Client, ask},
    error::AdminError,
    previous_release::if_known,
};

/// Forums asked for at a time.
const FORUMS_PAGE: u32 = 1000;

/// Accounts asked for at a time: for each page hubs look at all of them.
const ACCOUNTS_PAGE: u32 = 10_000;

/// How long replicas may take to compute their digests: a large forum takes seconds.
const VERIFY_WITHIN: Duration = Duration::from_secs(60);
/// A forum may have millions of messages, on distant peers.
const CHECK_WITHIN: Duration = Duration::from_secs(3600);

/// How long an upload may take: peers may be on slow lines.
const UPLOAD_WITHIN: Duration = Duration::from_secs(300);

/// How long hubs may take for a piece of a server that moves here. Passwords are sealed slowly, on purpose.
const IMPORT_WITHIN: Duration = Duration::from_secs(15);

/// The newest feature level whose entries of sites this client can read.
const SITES_LEVEL: u32 = loop_proto::extension::SAFE_DEFAULTS_LEVEL;

impl Admin {
    /// The group as the first hub that answers sees it.
    pub async fn status(&self) -> Result<v1::StatusReply, AdminError> {
        ask!(self, status, v1::StatusRequest {})
    }

    /// Asks for the three answers with which the status begins.
    pub async fn overview(&self) -> Result<v1::OverviewReply, AdminError> {
        ask!(self, overview, v1::OverviewRequest {})
    }

    /// Makes a link that logs a browser in to the dashboard of the hub that answers.
    pub async fn login_link(&self) -> Result<String, AdminError> {
        Ok(ask!(self, make_login_link, v1::LoginLinkRequest {})?.link)
    }

    /// Takes a hub out of the group. The numbers of those that stay.
    pub async fn remove_hub(&self, node_id: u64) -> Result<Vec<u64>, AdminError> {
        let reply = ask!(self, remove_hub, v1::RemoveHubRequest { node_id })?;
        Ok(reply.members.into_iter().map(|node| node.node_id).collect())
    }

    /// All peers that the hubs know.
    pub async fn peers(&self) -> Result<Vec<v1::PeerInfo>, AdminError> {
        Ok(ask!(self, list_peers, v1::ListPeersRequest {})?.peers)
    }

    /// Up to `limit` forums by id, of one peer or of all; and whether there are more.
    pub async fn forums(
        &self,
        peer: Option<u32>,
        limit: u32,
    ) -> Result<(Vec<v1::ForumInfo>, bool), AdminError> {
        self.forums_that(peer, false, limit).await
    }

    /// The same; `unhealthy`: only those with fewer live copies than wanted, or with a gap.
    pub async fn forums_that(
        &self,
        peer: Option<u32>,
        unhealthy: bool,
        limit: u32,
    ) -> Result<(Vec<v1::ForumInfo>, bool), AdminError> {
        let asked = v1::ListForumsRequest { peer_id: peer.unwrap_or(0), unhealthy, ..Default::default() };
        self.list_forums(asked, limit).await
    }

    /// Up to `limit` forums with the most to do lately, those with the most first.
    pub async fn busiest_forums(&self, limit: u32) -> Result<Vec<v1::ForumInfo>, AdminError> {
        let request = v1::ListForumsRequest { busiest: true, limit, ..Default::default() };
        Ok(ask!(self, list_forums, request)?.forums)
    }

    async fn list_forums(
        &self,
        asked: v1::ListForumsRequest,
        limit: u32,
    ) -> Result<(Vec<v1::ForumInfo>, bool), AdminError> {
        let page = |last: Option<v1::ForumInfo>, left: u32| {
            let after = last.map_or(0, |forum| forum.forum_id);
            let request = v1::ListForumsRequest { after, limit: left.min(FORUMS_PAGE), ..asked };
            async move { ask!(self, list_forums, request).map(|page| (page.forums, page.more)) }
        };
        all_pages(limit, page).await
    }

    /// The titles of up to 1,000 forums, as far as the hub finds them within seconds.
    pub async fn forum_titles(&self, forum_ids: Vec<u32>) -> Result<Vec<v1::ForumTitle>, AdminError> {
        Ok(ask!(self, list_titles, v1::ListTitlesRequest { forum_ids })?.titles)
    }

    /// One forum.
    pub async fn forum(&self, which: v1::show_forum_request::Which) -> Result<v1::ForumInfo, AdminError> {
        self.show_forum(v1::ShowForumRequest { which: Some(which), people: false }).await
    }

    /// The same, with whose it is and who reads it.
    pub async fn forum_and_people(
        &self,
        which: v1::show_forum_request::Which,
    ) -> Result<v1::ForumInfo, AdminError> {
        self.show_forum(v1::ShowForumRequest { which: Some(which), people: true }).await
    }

    async fn show_forum(&self, request: v1::ShowForumRequest) -> Result<v1::ForumInfo, AdminError> {
        ask!(self, show_forum, request)
    }

    /// Up to `limit` open tasks, oldest first, of one forum or of all.
    pub async fn tasks(&self, forum: Option<u32>, limit: u32) -> Result<v1::ListTasksReply, AdminError> {
        let request = v1::ListTasksRequest { forum_id: forum.unwrap_or(0), limit };
        ask!(self, list_tasks, request)
    }

    /// The numbers given next.
    pub async fn ids(&self) -> Result<v1::IdsReply, AdminError> {
        ask!(self, ids, v1::IdsRequest {})
    }

    /// Has peer `to` take the place of peer `from` in a forum, or be one more replica where `from` is 0. The
    /// invitation's number.
    pub async fn move_forum(&self, forum_id: u32, from: u32, to: u32) -> Result<u64, AdminError> {
        let request_id = new_request_id();
        let request = v1::MoveForumRequest { forum_id, from_peer: from, to_peer: to, request_id };
        Ok(ask!(self, move_forum, request)?.invitation_id)
    }

    /// Moves the forum's last completed move back. The invitation's number.
    pub async fn reverse_forum(&self, forum_id: u32) -> Result<u64, AdminError> {
        let request = v1::ReverseForumRequest { forum_id, request_id: new_request_id() };
        Ok(ask!(self, reverse_forum, request)?.invitation_id)
    }

    /// Says how many replicas a forum shall have, where 0 is the hubs' default. Returns what keeps it from getting that many.
    pub async fn change_forum_replicas(
        &self,
        forum_id: u32,
        replicas: u32,
    ) -> Result<v1::ChangeForumReplicasReply, AdminError> {
        ask!(self, change_forum_replicas, v1::ChangeForumReplicasRequest { forum_id, replicas })
    }

    /// Deletes a forum everywhere.
    pub async fn close_forum(&self, forum_id: u32) -> Result<(), AdminError> {
        let request = v1::CloseForumRequest { forum_id };
        ask!(self, close_forum, request).map(drop)
    }

    /// Gives up what a forum's serving copies lack.
    pub async fn accept_forum_loss(&self, forum_id: u32) -> Result<(), AdminError> {
        ask!(self, accept_forum_loss, v1::AcceptForumLossRequest { forum_id }).map(drop)
    }

    /// Says whose a forum is, by an address; empty: nobody's.
    pub async fn set_forum_owner(
        &self,
        forum_id: u32,
        email: &str,
    ) -> Result<v1::ChangeForumOwnerReply, AdminError> {
        let request = v1::ChangeForumOwnerRequest { forum_id, email: email.to_owned() };
        ask!(self, change_forum_owner, request)
    }

    /// Says whether only its owner and subscribers write in a forum.
    pub async fn set_forum_read_only(&self, forum_id: u32, read_only: bool) -> Result<(), AdminError> {
        let request = v1::ChangeForumWritersRequest { forum_id, read_only };
        ask!(self, change_forum_writers, request).map(drop)
    }

    /// Gives an account a new password, and says which.
    pub async fn reset_password(&self, email: &str) -> Result<String, AdminError> {
        let request = v1::ResetPasswordRequest { email: email.to_owned() };
        Ok(ask!(self, reset_password, request)?.password)
    }

    /// Deletes an account.
    pub async fn remove_account(&self, email: &str) -> Result<(), AdminError> {
        let request = v1::RemoveAccountRequest { email: email.to_owned() };
        ask!(self, remove_account, request).map(drop)
    }

    /// A join code for so many machines of `owner`, good for so long.
    pub async fn invite(
        &self,
        owner: &str,
        valid: Duration,
        uses: u32,
    ) -> Result<v1::MakeJoinCodeReply, AdminError> {
        let request = v1::MakeJoinCodeRequest { owner: owner.to_owned(), valid_ms: millis(valid), uses };
        ask!(self, make_join_code, request)
    }

    /// A code that admits one hub, good for so long.
    pub async fn invite_hub(&self, valid: Duration) -> Result<v1::MakeJoinCodeReply, AdminError> {
        ask!(self, make_hub_code, v1::MakeHubCodeRequest { valid_ms: millis(valid) })
    }

    /// The join codes there are, the newest first.
    pub async fn join_codes(&self) -> Result<Vec<v1::JoinCodeInfo>, AdminError> {
        Ok(ask!(self, list_join_codes, v1::ListJoinCodesRequest {})?.codes)
    }

    /// Takes a join code back.
    pub async fn revoke_join_code(&self, number: u32) -> Result<(), AdminError> {
        ask!(self, revoke_join_code, v1::RevokeJoinCodeRequest { number }).map(drop)
    }

    /// Has the hubs take the next piece of a server that moves here, with the `state` that the last reply had.
    pub async fn import(&self, part: Bytes, state: Bytes) -> Result<v1::ImportReply, AdminError> {
        let patient = self.waiting(self.within.saturating_add(IMPORT_WITHIN));
        ask!(patient, import, v1::ImportRequest { part, state })
    }

    /// Hands over messages that a recovery has lost.
    pub async fn reclaim(&self, request: v1::ReclaimRequest) -> Result<v1::ImportReply, AdminError> {
        let patient = self.waiting(self.within.saturating_add(IMPORT_WITHIN));
        ask!(patient, reclaim, request)
    }

    /// Up to `limit` accounts by user, and whether there are more; `full`: with whole addresses.
    pub async fn accounts(&self, limit: u32, full: bool) -> Result<(Vec<v1::AccountInfo>, bool), AdminError> {
        self.list_accounts(v1::ListAccountsRequest { full, ..Default::default() }, limit).await
    }

    async fn list_accounts(
        &self,
        asked: v1::ListAccountsRequest,
        limit: u32,
    ) -> Result<(Vec<v1::AccountInfo>, bool), AdminError> {
        let page = |last: Option<v1::AccountInfo>, left: u32| {
            let (after, limit) = (last.map_or(0, |account| account.user_id), left.min(ACCOUNTS_PAGE));
            let request = v1::ListAccountsRequest { after, limit, ..asked.clone() };
            async move { ask!(self, list_accounts, request).map(|page| (page.accounts, page.more)) }
        };
        all_pages(limit, page).await
    }

    /// A request about a site, with an operator's rights.
    pub async fn site(&self, request: v1::SiteRequest) -> Result<v1::SiteReply, AdminError> {
        ask!(self, manage_site, request)
    }

    /// Returns all pages of one of a site's lists in one reply. `action` asks for a page.
    pub async fn site_list(
        &self,
        site: &str,
        forum: &str,
        action: fn(v1::ListPage) -> v1::site_request::Action,
    ) -> Result<v1::SiteReply, AdminError> {
        let mut all = v1::SiteReply { more: true, ..Default::default() };
        while all.more {
            let lengths = [
                all.sites.len(),
                all.forums.len(),
                all.inbox.len(),
                all.bans.len(),
                all.log.len(),
                all.subscribers.len(),
            ];
            let action = Some(action(v1::ListPage { offset: lengths.iter().sum::<usize>() as u32 }));
            let page =
                self.site(v1::SiteRequest { site: site.to_owned(), forum: forum.to_owned(), action }).await?;
            all.sites.extend(page.sites);
            all.forums.extend(page.forums);
            all.inbox.extend(page.inbox);
            all.bans.extend(page.bans);
            all.log.extend(page.log);
            all.subscribers.extend(page.subscribers);
            all.more = page.more;
        }
        Ok(all)
    }

    /// The table of sites in pieces, for a backup.
    pub async fn site_entries(&self) -> Result<Vec<v1::SiteEntries>, AdminError> {
        let mut pieces: Vec<v1::SiteEntries> = Vec::new();
        loop {
            let after = pieces.last().and_then(|piece| piece.entries.last().cloned());
            match self.site_entries_after(after).await? {
                piece if piece.entries.is_empty() => return Ok(pieces),
                piece => pieces.push(piece),
            }
        }
    }

    /// Returns the piece of that table which follows an entry. It is empty at the end.
    pub async fn site_entries_after(
        &self,
        after: Option<v1::SiteEntry>,
    ) -> Result<v1::SiteEntries, AdminError> {
        let request = v1::ListSiteEntriesRequest { after, knows_confinement: true, level: SITES_LEVEL };
        ask!(self, list_site_entries, request)
    }

    /// All accounts and forums, with what only hubs know of them: whose forums are, and what passwords are compared with.
    pub async fn for_backup(&self) -> Result<(Vec<v1::AccountInfo>, Vec<v1::ForumInfo>), AdminError> {
        let for_backup = true;
        let accounts = v1::ListAccountsRequest { for_backup, ..Default::default() };
        let forums = v1::ListForumsRequest { for_backup, ..Default::default() };
        let (accounts, _) = self.list_accounts(accounts, u32::MAX).await?;
        Ok((accounts, self.list_forums(forums, u32::MAX).await?.0))
    }

    /// One account, by its address or, where that is empty, by its user.
    pub async fn account(
        &self,
        email: &str,
        user_id: u32,
        full: bool,
    ) -> Result<v1::AccountInfo, AdminError> {
        let email = email.to_owned();
        let request = v1::ListAccountsRequest { email, user_id, full, ..Default::default() };
        let found = ask!(self, list_accounts, request)?.accounts.pop();
        found.ok_or_else(|| AdminError::NotFound("there is no such account".into()))
    }

    /// What peers have said that cannot be, as the hub that answers has seen it.
    pub async fn evidence(&self) -> Result<v1::ListEvidenceReply, AdminError> {
        ask!(self, list_evidence, v1::ListEvidenceRequest {})
    }

    /// Whom the hub that answers holds back, at most `limit` of them.
    pub async fn held_back(&self, limit: u32) -> Result<v1::ListHeldBackReply, AdminError> {
        ask!(self, list_held_back, v1::ListHeldBackRequest { limit })
    }

    /// Says what shall become of a peer.
    pub async fn set_peer_state(&self, peer_id: u32, state: v1::PeerState) -> Result<(), AdminError> {
        self.change_peer_state(peer_id, state).await.map(drop)
    }

    /// The same, and returns the forums that cannot leave a draining or removed peer.
    pub async fn change_peer_state(
        &self,
        peer_id: u32,
        state: v1::PeerState,
    ) -> Result<v1::ChangePeerStateReply, AdminError> {
        ask!(self, change_peer_state, v1::ChangePeerStateRequest { peer_id, state: state.into() })
    }

    /// Ends a peer's suspension, and forgets what is held against it. Says whose it is, unless `owner` is empty.
    pub async fn trust_peer(&self, peer_id: u32, owner: &str) -> Result<(), AdminError> {
        ask!(self, trust_peer, v1::TrustPeerRequest { peer_id, owner: owner.to_owned() }).map(drop)
    }

    /// Up to `limit` invitations, newest first; `open_only`: those of which something is still to be done.
    pub async fn invitations(
        &self,
        open_only: bool,
        limit: u32,
    ) -> Result<Vec<v1::InvitationInfo>, AdminError> {
        Ok(self.page_of_invitations(open_only, limit).await?.invitations)
    }

    /// Returns the same, and whether there are more.
    pub async fn page_of_invitations(
        &self,
        open_only: bool,
        limit: u32,
    ) -> Result<v1::ListInvitationsReply, AdminError> {
        ask!(self, list_invitations, v1::ListInvitationsRequest { open_only, limit })
    }

    /// Up to `limit` users of Socket.IO clients by name, on all hubs; and whether there are more.
    pub async fn realtime_users(&self, limit: u32) -> Result<(Vec<v1::RealtimeUserInfo>, bool), AdminError> {
        let page = |last: Option<v1::RealtimeUserInfo>, limit: u32| {
            let after = last.map(|user| user.name).unwrap_or_default();
            let request = v1::ListRealtimeUsersRequest { after, limit };
            async move { ask!(self, list_realtime_users, request).map(|page| (page.users, page.more)) }
        };
        all_pages(limit, page).await
    }

    /// Up to `limit` Socket.IO connections of the hub that answers, oldest first; `more` of the last page.
    pub async fn realtime_connections(
        &self,
        limit: u32,
    ) -> Result<v1::ListRealtimeConnectionsReply, AdminError> {
        let mut all = v1::ListRealtimeConnectionsReply::default();
        loop {
            let after = all.connections.last().map_or(0, |connection| connection.connection_id);
            let left = limit.saturating_sub(u32::try_from(all.connections.len()).unwrap_or(u32::MAX));
            let request = v1::ListRealtimeConnectionsRequest { after, limit: left };
            let page = ask!(self, list_realtime_connections, request)?;
            let same = all.hub_id == 0 || all.hub_id == page.hub_id;
            if !same {
                // That hub fell silent; the numbers of another one mean other connections.
                all = v1::ListRealtimeConnectionsReply::default();
                continue;
            }
            let advanced = !page.connections.is_empty();
            (all.hub_id, all.more) = (page.hub_id, page.more);
            all.connections.extend(page.connections);
            if !all.more || !advanced || all.connections.len() >= limit as usize {
                return Ok(all);
            }
        }
    }

    /// Load tests of Socket.IO clients, as the hub that answers knows.
    pub async fn storm(&self) -> Result<v1::ShowStormReply, AdminError> {
        ask!(self, show_storm, v1::ShowStormRequest {})
    }

    /// What balance would do now, most urgent first.
    pub async fn plan(&self) -> Result<v1::ShowPlanReply, AdminError> {
        ask!(self, show_plan, v1::ShowPlanRequest {})
    }

    /// Has these steps of it done, as far as they are still due. How many those are.
    pub async fn carry_out(&self, steps: Vec<v1::PlannedStep>) -> Result<u32, AdminError> {
        Ok(ask!(self, carry_out_plan, v1::CarryOutPlanRequest { steps })?.taken)
    }

    /// The digests of all serving replicas of a forum at one position of the log. Replicas may take a minute.
    pub async fn verify_forum(&self, forum_id: u32) -> Result<v1::VerifyForumReply, AdminError> {
        self.verify_forum_within(forum_id, VERIFY_WITHIN).await
    }

    /// The same, with the time replicas may take.
    pub async fn verify_forum_within(
        &self,
        forum_id: u32,
        within: Duration,
    ) -> Result<v1::VerifyForumReply, AdminError> {
        let within_ms = u32::try_from(within.as_millis()).unwrap_or(u32::MAX).max(1);
        let request = v1::VerifyForumRequest { forum_id, within_ms };
        let patient = self.waiting(self.within.saturating_add(within));
        ask!(patient, verify_forum, request)
    }

    /// Compares every serving copy of a forum with the hubs' fingerprints, and repairs the bad ones if asked to.
    pub async fn check_forum(&self, forum_id: u32, repair: bool) -> Result<v1::ForumCheck, AdminError> {
        let patient = self.waiting(self.within.saturating_add(CHECK_WITHIN));
        ask!(patient, check_forum, v1::CheckForumRequest { forum_id, repair })
    }

    /// Has each connected peer check its data folder, and reads the archive back. A peer that was not checked has no `found`.
    pub async fn check_peers(&self) -> Result<v1::CheckPeersReply, AdminError> {
        let patient = self.waiting(self.within.saturating_add(CHECK_WITHIN));
        let ask = |mut hub: Client, request| async move { if_known(hub.check_peers(request).await) };
        if let Some(reply) = patient.ask(v1::CheckPeersRequest {}, ask).await? {
            return Ok(reply);
        }

        // A hub of release 1.0.0 checks no peer.
        let connected = self.peers().await?.into_iter().filter(|peer| peer.connected_to.is_some());
        let unchecked = connected.map(|peer| v1::PeerCheck { peer_id: peer.peer_id, ..Default::default() });
        Ok(v1::CheckPeersReply { peers: unchecked.collect() })
    }

    /// Checks and repairs the copies of some images and published files. `after` is empty, or `next` of the previous reply.
    pub async fn check_files(&self, after: String) -> Result<v1::FilesCheck, AdminError> {
        let patient = self.waiting(self.within.saturating_add(CHECK_WITHIN));
        ask!(patient, check_files, v1::CheckFilesRequest { after })
    }

    /// The hubs' time and its jumps. With `confirm`, says first that their clocks are right.
    pub async fn clock(&self, confirm: bool) -> Result<v1::ClockReply, AdminError> {
        ask!(self, clock, v1::ClockRequest { confirm })
    }

    /// Does this with the archive on peers, and shows its copies.
    pub async fn archive(
        &self,
        action: impl Into<Option<v1::archive_request::Action>>,
    ) -> Result<v1::ArchiveReply, AdminError> {
        ask!(self, manage_archive, v1::ArchiveRequest { action: action.into() })
    }

    /// Lists, invites or bans academics' devices, or delists a paper.
    pub async fn devices(&self, request: v1::DevicesRequest) -> Result<v1::DevicesReply, AdminError> {
        ask!(self, manage_devices, request)
    }

    /// How far the rows in MySQL are, of the first hub that answers.
    pub async fn projection(&self) -> Result<v1::ShowProjectionReply, AdminError> {
        ask!(self, show_projection, v1::ShowProjectionRequest {})
    }

    /// Has that hub make its rows anew.
    pub async fn rebuild_projection(
        &self,
        within: Duration,
    ) -> Result<v1::RebuildProjectionReply, AdminError> {
        let patient = self.waiting(within);
        ask!(patient, rebuild_projection, v1::RebuildProjectionRequest {})
    }

    /// Has that hub compare its rows with what it has applied.
    pub async fn verify_projection(&self, within: Duration) -> Result<v1::VerifyProjectionReply, AdminError> {
        let patient = self.waiting(within);
        ask!(patient, verify_projection, v1::VerifyProjectionRequest {})
    }

    /// The bounds that all hubs keep to.
    pub async fn bounds(&self) -> Result<Vec<v1::BoundInfo>, AdminError> {
        Ok(ask!(self, list_bounds, v1::ListBoundsRequest {})?.bounds)
    }

    /// Changes some of them, by name. All of them afterwards.
    pub async fn change_bounds(&self, changes: Vec<(String, u64)>) -> Result<Vec<v1::BoundInfo>, AdminError> {
        let changes = changes.into_iter().map(|(name, value)| v1::BoundChange { name, value }).collect();
        Ok(ask!(self, change_bounds, v1::ChangeBoundsRequest { changes })?.bounds)
    }

    /// What is published at paths that begin so.
    pub async fn content(&self, prefix: &str) -> Result<Vec<v1::ContentInfo>, AdminError> {
        self.list_content(prefix, false).await
    }

    /// The same; `without_majority`: as the hub that answers knows them.
    pub async fn list_content(
        &self,
        prefix: &str,
        without_majority: bool,
    ) -> Result<Vec<v1::ContentInfo>, AdminError> {
        let page = |last: Option<v1::ContentInfo>, _: u32| {
            let after = last.and_then(|info| info.entry).map(|entry| entry.path).unwrap_or_default();
            let request =
                v1::ListContentRequest { after, limit: 0, prefix: prefix.to_owned(), without_majority };
            async move { ask!(self, list_content, request).map(|page| (page.files, page.more)) }
        };
        Ok(all_pages(u32::MAX, page).await?.0)
    }

    /// A page of the shared images: those whose names come after `after`.
    pub async fn images(&self, after: Option<v1::UploadName>) -> Result<v1::ListImagesReply, AdminError> {
        ask!(self, list_images, v1::ListImagesRequest { after })
    }

    /// The bytes of a published file or a shared image.
    pub async fn read_content(&self, path: &str) -> Result<Bytes, AdminError> {
        let patient = self.waiting(self.within.saturating_add(UPLOAD_WITHIN));
        Ok(ask!(patient, read_content, v1::ReadContentRequest { path: path.to_owned() })?.data)
    }

    /// Has peers keep a file that is to be published, or that belongs to an image. Returns which peers do, and in which form.
    pub async fn upload_content(
        &self,
        path: &str,
        hash: ContentHash,
        body: Bytes,
    ) -> Result<v1::UploadFile, AdminError> {
        let (sha256, size) = (hash.to_bytes(), body.len() as u64);
        let head =
            v1::UploadHead { path: path.to_owned(), sha256: sha256.clone(), size, reads_stored_file: true };
        let patient = self.waiting(self.within.saturating_add(UPLOAD_WITHIN));
        let ask = |mut hub: Client, request: Request<(v1::UploadHead, Bytes)>| async move {
            hub.upload_content(request.map(|(head, body)| stream::iter(upload(head, &body)))).await
        };
        let v1::UploadContentReply { holders, stored } = patient.ask((head, body), ask).await?;
        // During an upgrade, a hub of release 1.0.0 names only the holders.
        Ok(stored.unwrap_or(v1::UploadFile { sha256, size, holders, plain_sha256: Bytes::new() }))
    }

    /// Has the hubs serve what was uploaded.
    pub async fn publish_content(&self, entries: Vec<v1::ContentEntry>) -> Result<(), AdminError> {
        ask!(self, publish_content, v1::PublishContentRequest { entries }).map(drop)
    }

    /// Has the hubs serve these paths no more.
    pub async fn remove_content(&self, paths: Vec<String>) -> Result<(), AdminError> {
        ask!(self, remove_content, v1::RemoveContentRequest { paths }).map(drop)
    }
}

/// Up to `limit` entries of a list, and whether there are more. `page` gets the last one so far, and how many may follow.
async fn all_pages<T: Clone, F>(
    limit: u32,
    page: impl Fn(Option<T>, u32) -> F,
) -> Result<(Vec<T>, bool), AdminError>
where
    F: Future<Output = Result<(Vec<T>, bool), AdminError>>,
{
    let mut all: Vec<T> = Vec::new();
    loop {
        let left = limit.saturating_sub(u32::try_from(all.len()).unwrap_or(u32::MAX));
        let (entries, more) = page(all.last().cloned(), left).await?;
        let advanced = !entries.is_empty();
        all.extend(entries);
        if !more || !advanced || all.len() >= limit as usize {
            return Ok((all, more));
        }
    }
}

/// A file as it goes to a hub.
fn upload(head: v1::UploadHead, body: &Bytes) -> Vec<v1::UploadContentRequest> {
    use upload_content_request::Kind;
    let pieces = (0..body.len()).step_by(PIECE_BYTES_MAX);
    let data = pieces.map(|from| body.slice(from..(from + PIECE_BYTES_MAX).min(body.len())));
    let kinds = std::iter::once(Kind::Head(head)).chain(data.map(Kind::Data));
    kinds.map(|kind| v1::UploadContentRequest { kind: Some(kind) }).collect()
}

/// Names one change, for whichever hub is asked for it.
fn new_request_id() -> bytes::Bytes {
    Io::system().random_id().to_vec().into()
}
