//! Gives a site, or a forum outside sites, to another owner: at the operator's word, and when the owner accepts their invitation.

use data_encoding::HEXLOWER;
use loop_hub_gateway::{SiteCall, SiteError};
use loop_proto::{
    ids::{ForumId, ForumKey},
    sites::Scope,
    v1::{self, command::Body},
};
use loop_raft_store::machine::{
    HubState,
    sites::{Entry, Kind, SiteRole, Value},
};
use tokio::time::Instant;

use super::{
    context::{Context, NO_SITE, Reply},
    invitations::{self, NO_INVITATION, NewOwner},
    ownership::{log_in_first, needs_welcome, shown},
    staff::end_role,
};
use crate::{
    calls::{Calls, not_changed},
    erasure::rows,
};

/// Serves `transfer`. The former owner's role ends at once, also if the new owner has still to accept.
pub(super) async fn transfer(cx: &Context<'_>, email: &str) -> Reply {
    if let Some(forum) = named_forum(cx).filter(|_| cx.role == SiteRole::Operator) {
        return transfer_forum(cx, forum, email).await;
    }
    let (scope, before) = cx.require_site(SiteRole::Operator)?;
    let owner = NewOwner::named(cx, email).await?;
    if owner.user == before.owner {
        return shown(cx, scope, cx.role);
    }
    end_role(cx, scope, before.owner).await?;

    let (_, before) = cx.require_site(SiteRole::Operator)?;
    // The webhooks would go on sending private messages to whomever the former owner has chosen.
    let mut site = v1::SiteRecord { webhooks: Vec::new(), ..before.clone() };
    cx.read(|state| state.dismiss(&mut site, before.owner, cx.now));
    let store = with_owner(cx, scope, site, owner.user).chain(owner.invitation(cx, scope));
    cx.change(scope, before.version, store, Vec::new()).await?;
    Ok(owner.tell(cx, &scope.site_id(), shown(cx, scope, cx.role)?))
}

/// Returns the site's record with its new owner, and the entry for its log.
fn with_owner(
    cx: &Context<'_>,
    scope: Scope,
    mut site: v1::SiteRecord,
    user: u32,
) -> impl Iterator<Item = Entry> + use<> {
    site.version = cx.new_version();
    site.owner = user;
    site.moderators.retain(|moderator| *moderator != user);
    let address = cx.read(|state| state.accounts().of_user(user).map(|account| account.email.clone()));
    let event = cx.event(scope, "transfer", address.unwrap_or_default());
    [Entry::of(scope, Value::Site(Box::new(site)))].into_iter().chain(event)
}

/// Returns the forum outside sites whose key stands in place of a site's id. Hubs do not know the name of such a forum.
fn named_forum(cx: &Context<'_>) -> Option<(ForumId, ForumKey)> {
    let key = ForumKey::from_bytes(&HEXLOWER.decode(cx.call.request.site.trim().as_bytes()).ok()?)?;
    let id = cx.read(|state| state.forum_by_key(key).filter(|_| state.sites().of_forum(key).is_none()))?;
    Some((id, key))
}

async fn transfer_forum(cx: &Context<'_>, (id, key): (ForumId, ForumKey), email: &str) -> Reply {
    let scope = Scope::of_forum(key);
    let owner = NewOwner::named(cx, email).await?;
    let earlier: Vec<_> = cx
        .read(|state| state.sites().of_kind(scope, Kind::Invitation).map(|entry| entry.to_wire()).collect());
    let invitation = owner.invitation(cx, scope);
    if invitation.is_some() || !earlier.is_empty() {
        cx.change(scope, 0, invitation, earlier).await?;
    }
    if cx.read(|state| state.owner_of(scope)) != Some(owner.user) {
        for user in cx.read(|state| state.subscribers_by_owner(id)) {
            rows::unsubscribe(cx.calls, id, user).await.map_err(|error| not_changed(&error))?;
        }
    }
    set_forum_owner(cx, id, owner.user).await?;
    Ok(owner.tell(cx, &key.to_hex(), v1::SiteReply::default()))
}

async fn set_forum_owner(cx: &Context<'_>, forum: ForumId, user: u32) -> Result<(), SiteError> {
    let change = v1::ChangeForum { forum_id: forum.get(), owner: Some(user), ..Default::default() };
    let within = cx.deadline.saturating_duration_since(Instant::now());
    cx.calls.log.propose(Body::ChangeForum(change), within).await.map_err(|error| not_changed(&error))?;
    cx.catch_up().await
}

/// Serves `accept_invitation` for an owner who is logged in.
pub(super) async fn accept(cx: &Context<'_>, token: &str) -> Reply {
    let user = cx.read(|state| Some(state.accounts().get(&state.session(cx.session_id())?.email)?.user));
    let user = user.ok_or_else(log_in_first)?;
    Offer::find(cx, token)?.give(cx, user).await
}

/// Returns the address that the operator has named, if this is an open invitation for an owner.
pub(crate) fn invited_address(
    calls: &Calls,
    call: &SiteCall,
    token: &str,
    deadline: Instant,
) -> Result<String, SiteError> {
    let address = invitations::address_in(token).ok_or_else(|| {
        SiteError::Invalid("only the invitation for an owner takes a password: log in first".to_owned())
    })?;
    Offer::find(&Context::new(calls, call, deadline), token)?;
    Ok(address)
}

/// Accepts an owner's invitation for an account that its holder has just made.
pub(crate) async fn accept_as(
    calls: &Calls,
    call: &SiteCall,
    token: &str,
    user: u32,
    deadline: Instant,
) -> Reply {
    let cx = Context::new(calls, call, deadline);
    Offer::find(&cx, token)?.give(&cx, user).await
}

/// An open invitation for an owner, with what it gives.
enum Offer {
    Site(Entry, Box<v1::SiteRecord>),
    Forum(Entry, ForumId),
}

impl Offer {
    fn find(cx: &Context<'_>, token: &str) -> Result<Self, SiteError> {
        let of_stand_in = |state: &HubState, scope: Scope, owner: u32| {
            let entry = invitations::find(state, scope, invitations::id_of(token), cx.now.seconds()).ok()?;
            (entry.value == Value::Invitation(v1::StaffInvitation { user_id: owner })).then_some(entry)
        };
        let forum = named_forum(cx);
        let offer = cx.read(|state| {
            if let Some((id, key)) = forum {
                let entry = of_stand_in(state, Scope::of_forum(key), state.forum(id)?.access.owner?)?;
                return Some(Self::Forum(entry, id));
            }
            let site = state.sites().site(cx.scope?)?;
            Some(Self::Site(of_stand_in(state, cx.scope?, site.owner)?, Box::new(site.clone())))
        });
        offer.ok_or(NO_INVITATION)
    }

    async fn give(self, cx: &Context<'_>, user: u32) -> Reply {
        match self {
            Self::Forum(invitation, forum) => {
                set_forum_owner(cx, forum, user).await?;
                forget(cx, &invitation).await;
                Ok(v1::SiteReply::default())
            }
            Self::Site(invitation, site) => {
                let scope = cx.scope.ok_or(NO_SITE)?;
                let version = site.version;
                let extras = cx.read(|state| {
                    let extras = state.sites().extras().get(scope).map(|extras| (**extras).clone());
                    needs_welcome(state, user)
                        .then(|| v1::SiteExtras { awaits_welcome: true, ..extras.unwrap_or_default() })
                });
                // The version lets only one of two people through who follow the link at once.
                let store = with_owner(cx, scope, *site, user);
                cx.change_with_extras(scope, version, store, Vec::new(), extras).await?;
                forget(cx, &invitation).await;
                shown(cx, scope, SiteRole::Owner)
            }
        }
    }
}

/// Removes an invitation that was used. It is void already, because its stand-in is no longer the owner, so a failure does no harm.
async fn forget(cx: &Context<'_>, invitation: &Entry) {
    let _ = cx.change(invitation.key.scope, 0, [], vec![invitation.to_wire()]).await;
}
