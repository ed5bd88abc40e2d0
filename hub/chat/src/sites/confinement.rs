//! Owners and operators confine sites and forums to trusted peers, and see how far that has come.

use loop_hub_consensus::log::PROPOSE_WITHIN;
use loop_hub_gateway::SiteError;
use loop_proto::{
    ids::{ForumKey, PeerId},
    sites::Scope,
    v1::{self, command::Body},
};
use loop_raft_store::machine::{
    Forum, HubState,
    sites::{Entry, SiteRole, Value},
};
use tokio::task::yield_now;

use super::{
    context::{Context, Reply},
    retention,
};
use crate::{
    calls::not_changed,
    erasure::{expiry::forums_of, sweep::PORTION},
};

/// What a request is about.
#[derive(Clone, Copy, PartialEq)]
enum Target {
    Site(Scope),
    Forum(ForumKey),
    Passwords,
}

impl Target {
    fn of(cx: &Context<'_>) -> Result<Self, SiteError> {
        let v1::SiteRequest { site, forum, .. } = &cx.call.request;
        let is_operator = cx.role == SiteRole::Operator;
        match retention::target(cx) {
            _ if is_operator && site.is_empty() && forum.is_empty() => Ok(Self::Passwords),
            Ok((scope, None)) => Ok(Self::Site(scope)),
            Ok((scope, Some(_))) => Ok(Self::Forum(ForumKey(scope.0))),
            // Confined before its first message, it is never on a volunteer's machine.
            Err(_) if is_operator && !forum.is_empty() && !is_id(forum) => cx.forum().map(Self::Forum),
            Err(error) => Err(error),
        }
    }

    const fn scope(self) -> Scope {
        match self {
            Self::Site(scope) => scope,
            Self::Forum(key) => Scope::of_forum(key),
            Self::Passwords => Scope::GROUP,
        }
    }
}

fn is_id(name: &str) -> bool {
    name.strip_prefix('f').is_some_and(|number| number.parse::<u32>().is_ok())
}

/// What is stored for a setting, if the group can keep its promise.
pub(super) fn record(state: &HubState, asked: v1::Confinement) -> Result<v1::ConfinementRecord, SiteError> {
    let confined = asked.confined || asked.members_only;
    if confined && !state.trusted_peers().any(|peer| peer.stays()) {
        return Err(SiteError::Conflict(
            "nothing can be confined, because this server has no trusted machine: its operator can start a hub with --anchor, or run \
             `hubctl confine allow PEER`"
                .to_owned(),
        ));
    }
    Ok(v1::ConfinementRecord { confined, members_only: asked.members_only, by_operator: false })
}

pub(super) async fn set(cx: &Context<'_>, asked: v1::Confinement) -> Reply {
    let target = Target::of(cx)?;
    let (scope, is_operator) = (target.scope(), cx.role == SiteRole::Operator);
    let (record, before) =
        cx.read(|state| (record(state, asked), state.sites().confinement(scope).unwrap_or_default()));
    if asked.members_only && !matches!(target, Target::Site(_)) {
        return Err(SiteError::Invalid("only a site has members".to_owned()));
    }
    if before.by_operator && before.confined && !is_operator {
        return Err(SiteError::Forbidden("the operator has confined this forum"));
    }
    let record = v1::ConfinementRecord {
        by_operator: is_operator && matches!(target, Target::Forum(_)),
        // Confining a forum again must not open it to everybody.
        members_only: asked.members_only
            || asked.confined && before.members_only && !matches!(target, Target::Site(_)),
        ..record?
    };
    // Also one that confines nothing is stored, so that no restore puts an older one in its place.
    cx.change(scope, 0, [Entry::of(scope, Value::Confinement(record))], Vec::new()).await?;
    let detail = format!(
        "{} confined: {}; members_only: {}",
        cx.call.request.forum, record.confined, record.members_only
    );
    if let Some((site, event)) =
        cx.scope.and_then(|site| Some((site, cx.event(site, "set_confinement", detail.trim())?)))
    {
        cx.change(site, 0, [event], Vec::new()).await?;
    }
    show(cx).await
}

pub(super) async fn entrust(cx: &Context<'_>, asked: v1::EntrustPeer) -> Reply {
    if cx.role != SiteRole::Operator {
        return Err(SiteError::Forbidden("only an operator can do this"));
    }
    let is_anchor = cx.read(|state| Some(state.peer(PeerId::new(asked.peer_id)?)?.anchor_of.is_some()));
    if is_anchor.ok_or(SiteError::NotFound("there is no such peer"))? {
        return Err(SiteError::Conflict("an anchor runs in a hub, and is always trusted".to_owned()));
    }
    let is_last = |state: &HubState| {
        let is_needed = state.sites().has_confined() || state.passwords_confine();
        is_needed && state.trusted_peers().map(|peer| peer.id.get()).eq([asked.peer_id])
    };
    if asked.remove && cx.read(is_last) {
        return Err(SiteError::Conflict(
            "no other peer may hold what is confined: allow another one first".to_owned(),
        ));
    }
    let entrust =
        v1::TrustPeer { peer_id: asked.peer_id, entrusted: Some(!asked.remove), ..Default::default() };
    cx.calls
        .log
        .propose(Body::TrustPeer(entrust), PROPOSE_WITHIN)
        .await
        .map_err(|error| not_changed(&error))?;
    cx.catch_up().await?;
    show(cx).await
}

pub(super) async fn show(cx: &Context<'_>) -> Reply {
    let target = Target::of(cx)?;
    let (mut info, state) = cx.read(|state| (setting(state, target, cx.role), state.holders_only()));
    let keys = match target {
        Target::Site(site) => forums_of(state.sites(), site),
        Target::Forum(key) => vec![key],
        Target::Passwords => {
            state.forums().filter(|forum| forum.is_private()).map(|forum| forum.key).collect()
        }
    };
    for portion in keys.chunks(PORTION) {
        cx.read(|state| {
            let forums = portion.iter().filter_map(|key| state.forum(state.forum_by_key(*key)?));
            for forum in forums.filter(|forum: &&Forum| state.is_confined(forum)) {
                info.exposed_forums += u32::from(state.is_exposed(forum));
                info.exposed_images += state.exposed_images(forum.id) as u32;
            }
        });
        yield_now().await;
    }
    Ok(v1::SiteReply { confinement: Some(info), ..Default::default() })
}

fn setting(state: &HubState, target: Target, role: SiteRole) -> v1::ConfinementInfo {
    let mut own = state.sites().confinement(target.scope()).unwrap_or_default();
    own.confined |= target == Target::Passwords && state.passwords_confine();
    let is_confined = |key| {
        let forum = state.forum_by_key(key).and_then(|id| state.forum(id));
        forum.is_some_and(|forum| state.is_confined(forum))
    };
    let entrusted =
        state.trusted_peers().filter(|peer| role == SiteRole::Operator && peer.anchor_of.is_none());
    v1::ConfinementInfo {
        confinement: Some(own.into()),
        inherited: !own.confined && matches!(target, Target::Forum(key) if is_confined(key)),
        trusted_peers: state.trusted_peers().filter(|peer| peer.stays()).count() as u32,
        has_volunteers: state.has_volunteers(),
        entrusted: entrusted.map(|peer| peer.id.get()).collect(),
        ..Default::default()
    }
}

/// Gives forums that leave a site its confinement: visitors have written there under that promise. Those of a desk stay closed.
pub(super) async fn hand_down(cx: &Context<'_>, forums: &[ForumKey], is_desk: bool) -> Result<(), SiteError> {
    for key in forums {
        let scope = Scope::of_forum(*key);
        let (mut record, own) =
            cx.read(|state| (state.confinement_of(*key, None), state.sites().confinement(scope)));
        record.members_only |= is_desk;
        // A large site takes several requests, and each goes on where the last one has stopped.
        if (record.confined || record.members_only) && own != Some(record) {
            cx.change(scope, 0, [Entry::of(scope, Value::Confinement(record))], Vec::new()).await?;
        }
    }
    Ok(())
}

/// Whether an untrusted peer may get a new private message of a forum, or its images, unencrypted. `site` is the one that the forum
/// is in, or would join.
pub(super) fn is_readable_by_volunteers(state: &HubState, key: ForumKey, site: Option<Scope>) -> bool {
    if !state.exposure().new_messages {
        return false;
    }
    match state.forum_by_key(key).and_then(|id| state.forum(id)) {
        Some(forum) if state.is_confined(forum) => state.is_exposed(forum),
        _ => !state.confinement_of(key, site).confined && state.has_volunteers(),
    }
}
