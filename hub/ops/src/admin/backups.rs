//! What a backup asks of the hubs beside copies and accounts: sessions, tombstones, details, and a note that it was made.

use loop_proto::sites::Scope;
use loop_proto::v1::{self, backup_step::Step};
use loop_raft_store::machine::{Account, Claim, Forum, Hosting, HubState, sessions::PORTIONS};
use tokio::task::yield_now;
use tonic::Status;

use super::{changes::fresh, context::AdminContext, rotation};
use crate::agreement::TRIED_FOR;

/// A page ends with the portion that brings it to this many sessions.
const PAGE_SESSIONS: usize = 10_000;
/// A page must fit into one piece of an import.
const PAGE_TOMBSTONES: usize = 2500;
/// A page of details looks at so many forums or accounts, while the state is locked.
const PAGE_DETAILS: usize = 4096;
/// A site's extras take up to 100 KiB, and a reply must stay below gRPC's 4 MiB.
const PAGE_SITES: usize = 16;

/// Positions and the passwords of forums that a session has given stay out: a backup needs neither.
pub(super) async fn sessions(cx: &AdminContext, first: u32) -> v1::ListSessionsReply {
    let listed = |session: &v1::SessionRecord| v1::SessionRecord {
        id: session.id.clone(),
        user_id: session.user_id,
        created_at_s: session.created_at_s,
        name: session.name.clone(),
        email: session.email.clone(),
        ends_at_s: session.ends_at_s,
        ..Default::default()
    };
    if first == 0 {
        rotation::note_backup_begun(cx);
    }
    let mut sessions = Vec::new();
    for portion in first..PORTIONS as u32 {
        if sessions.len() >= PAGE_SESSIONS {
            return v1::ListSessionsReply { sessions, next_portion: portion };
        }
        cx.log.read(|state| {
            sessions.extend(state.live_sessions(portion as usize).map(|session| listed(&session)))
        });
        yield_now().await;
    }
    v1::ListSessionsReply { sessions, next_portion: 0 }
}

pub(super) fn tombstones(cx: &AdminContext, after: Option<v1::Tombstone>) -> v1::TombstonePage {
    let tombstones = cx.log.read(|state| state.tombstones().after(after).take(PAGE_TOMBSTONES).collect());
    v1::TombstonePage { tombstones }
}

pub(super) fn details(cx: &AdminContext, page: v1::ListDetailsRequest) -> v1::ListDetailsReply {
    cx.log.read(|state| {
        let forums: Vec<_> = state.forums_after(page.after_forum).take(PAGE_DETAILS).collect();
        let accounts: Vec<_> =
            state.accounts().after(page.after_user).take(PAGE_DETAILS - forums.len()).collect();
        let after_site = Scope::from_bytes(&page.after_site);
        let sites: Vec<_> = state.sites().extras().to_wire(after_site).take(PAGE_SITES).collect();
        let is_full = forums.len() + accounts.len() == PAGE_DETAILS || sites.len() == PAGE_SITES;
        let next = is_full.then(|| v1::ListDetailsRequest {
            after_site: sites.last().map_or(page.after_site, |last| last.site.clone()),
            after_forum: forums.last().map_or(page.after_forum, |forum| forum.id.get()),
            after_user: accounts.last().map_or(page.after_user, |account| account.user),
        });
        let details = v1::Details {
            forums: forums.into_iter().filter_map(|forum| forum_details(state, forum)).collect(),
            accounts: accounts.into_iter().filter_map(account_details).collect(),
            sites,
            plugins_change_texts: state.plugins_change_texts(),
            is_open_by_choice: state.hosting() == Hosting::Anybody,
            pass_key: state.secrets().pass_key.clone(),
        };
        v1::ListDetailsReply { details: Some(details), next }
    })
}

fn forum_details(state: &HubState, forum: &Forum) -> Option<v1::ForumDetails> {
    let details = v1::ForumDetails {
        key: Default::default(),
        guest_owner: 0,
        is_claimed: forum.access.claim == Claim::Made,
        is_assisted: forum.access.is_assisted,
        is_moved_in: forum.access.is_moved_in,
        replicas_wanted: forum.replicas_wanted.unwrap_or(0),
        is_closed: !state.is_open_to_all(forum),
    };
    (details != Default::default()).then(|| v1::ForumDetails { key: forum.key.0.to_vec().into(), ..details })
}

fn account_details(account: &Account) -> Option<v1::AccountDetails> {
    let has_language = !account.language.is_empty();
    has_language.then(|| v1::AccountDetails { user_id: account.user, language: account.language.clone() })
}

pub(super) async fn note(cx: &AdminContext) -> Result<v1::NoteBackupReply, Status> {
    let noted = cx.log.propose(Step::Verified(v1::NoteBackupRequest {}), TRIED_FOR).await;
    noted.map_err(|error| Status::unavailable(error.to_string()))?;
    // The next status of this hub must show it.
    fresh(cx).await?;
    Ok(v1::NoteBackupReply {})
}
