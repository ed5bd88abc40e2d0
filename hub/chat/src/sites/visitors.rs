//! What any visitor asks of a site: their status, reports and blocks.

use std::net::IpAddr;

use loop_atomjump::{Viewer, fake_ip};
use loop_hub_gateway::{CallError, SiteCall, SiteError, SiteVisitor};
use loop_proto::{
    ids::ForumKey,
    sites::{Denial, Scope},
    v1,
};
use loop_raft_store::machine::{
    Exclusion, HubState, Principal, Readers,
    sites::{Entry, Key, Kind, SiteRole, Value},
};
use tokio::time::Instant;

use super::{
    confinement,
    context::{Context, NO_MESSAGE, Reply},
    inbox,
    ownership::staff,
    settings::hours,
};
use crate::{
    access::{Grant, named_site},
    calls::Calls,
    describe::staff_name,
    screening::{FORUM_NAME_BYTES_MAX, address_hash},
    watchers::key_of_site,
};

const REASON_CHARS_MAX: usize = 200;
const BLOCKS_MAX: usize = 200;

pub(super) fn address(cx: &Context<'_>, state: &HubState, scope: Scope) -> u64 {
    let name = cx.call.request.forum.as_bytes();
    cx.call.visitor.as_ref().map_or(0, |visitor| address_hash(state, scope, Some(name), visitor.from))
}

/// `to_staff`: it is something that a muted person may do.
pub(super) fn standing(
    cx: &Context<'_>,
    state: &HubState,
    scope: Scope,
    to_staff: bool,
) -> Result<(), Denial> {
    if state.is_of_other_site(cx.session_id(), Some(scope)) {
        return Err(Denial::OtherSite);
    }
    let sender = v1::Sender {
        scope: scope.to_bytes(),
        address: address(cx, state, scope),
        to_staff,
        ..Default::default()
    };
    state.check_standing(cx.session_id(), &sender, cx.now)
}

/// The site of a forum, and a reader's status there.
pub(crate) fn status_of(
    calls: &Calls,
    forum: &str,
    session_id: &str,
    from: IpAddr,
) -> (Option<Scope>, v1::ForumStatus) {
    let visitor = Some(SiteVisitor {
        session_id: session_id.to_owned(),
        next_session_id: String::new(),
        from,
        is_local: false,
    });
    let call = SiteCall {
        request: v1::SiteRequest { forum: forum.to_owned(), ..Default::default() },
        visitor,
        base_url: String::new(),
    };
    let cx = Context::new(calls, &call, Instant::now());
    (cx.scope, status(&cx).ok().and_then(|reply| reply.status).unwrap_or_default())
}

pub(super) fn status(cx: &Context<'_>) -> Reply {
    let key = cx.forum()?;
    let mut status = v1::ForumStatus { role: cx.role.name().to_owned(), ..Default::default() };
    cx.read(|state| {
        let (session, site) = (state.session(cx.session_id()), cx.scope.and_then(|scope| state.sites().site(scope)));
        let of_site = site.and_then(|site| site.settings.as_ref()).map(|settings| &settings.privacy_url);
        let mut urls = of_site.into_iter().chain(state.sites().policy().map(|policy| &policy.privacy_url));
        status.privacy_url = urls.find(|url| !url.is_empty()).cloned().unwrap_or_default();
        status.volunteers_can_read = confinement::is_readable_by_volunteers(state, key, cx.scope);
        status.members_only = state.confinement_of(key, cx.scope).members_only;
        let named = named_site(state, cx.call.request.forum.as_bytes());
        let access = state.access(Principal::Session(session.as_deref()), key, named, cx.now);
        match access {
            Err(Exclusion::Closed) => return "CLOSED".clone_into(&mut status.refusal),
            Err(Exclusion::MembersOnly) => return "MEMBERS_ONLY".clone_into(&mut status.refusal),
            _ => {}
        }
        let Some(scope) = cx.scope else { return };
        let (sites, user) = (state.sites(), state.session(cx.session_id()).map(|session| session.user_id));
        if let Err(denial) = standing(cx, state, scope, false) {
            denial.reason().clone_into(&mut status.refusal);
            status.until_s = denial.retry_after_s().map_or(0, |seconds| cx.now.seconds() + seconds);
        }
        if let Some(settings) = sites.site(scope).and_then(|site| site.settings.as_ref()) {
            (status.site, status.slow_mode_s) = (scope.site_id(), settings.slow_mode_s);
            status.has_origins = !settings.origins.is_empty();
            status.mail = Some(cx.mail_status(state, scope, user));
            let mut selves = user.into_iter().flat_map(|user| sites.with_guests(user));
            status.has_conversation = selves.any(|user| sites.conversation(scope, user, key).is_some());
            status.desk = site.filter(|site| site.desk).map(|site| desk_status(cx, state, (scope, site), key));
        }
        if access.is_ok() {
            status.staff = staff(state, scope, SiteRole::Visitor);
            status.pinned_message_id = sites.forum(scope, key).map_or(0, |forum| forum.pinned_message_id);
        }
        if cx.role >= SiteRole::Moderator {
            status.inbox = inbox::count(state, scope);
        }
        let Some(user) = user else { return };
        // The page shows staff the name under which their messages appear.
        if let Some(own) = status.staff.iter_mut().find(|member| member.user_id == user) {
            own.name = staff_name(state, scope, user).cloned().unwrap_or_default();
        }
        status.blocked = sites.blocks_of(scope, user).map(|block| block.blocked).collect();
        status.signed_in = sites.of_identity(user) == Some(scope);
        let is_own = |entry: &&std::sync::Arc<Entry>| matches!(&entry.value, Value::Held(held) if sites.person(held.user_id) == sites.person(user) && held.forum == cx.call.request.forum);
        status.held = sites.at_address(scope, Kind::Held, address(cx, state, scope)).filter(is_own).count() as u32;
    });
    Ok(v1::SiteReply { status: Some(status), ..Default::default() })
}

fn desk_status(
    cx: &Context<'_>,
    state: &HubState,
    (scope, site): (Scope, &v1::SiteRecord),
    key: ForumKey,
) -> v1::DeskStatus {
    let v1::SupportSettings { greeting, away_notice, .. } = site.support.clone().unwrap_or_default();
    let (sites, user) = (state.sites(), state.user_of(cx.session_id()).filter(|user| *user != 0));
    let other = |conversation: &v1::Conversation| {
        let other = ForumKey::from_bytes(&conversation.forum_key).filter(|other| *other != key)?;
        Some(v1::OtherConversation {
            forum: sites.forum(scope, other)?.name.clone(),
            at_s: conversation.at_s,
        })
    };
    let is_closed =
        sites.extras().get(scope).and_then(|extras| hours::closed(extras, cx.now.seconds())).is_some();
    v1::DeskStatus {
        forum: cx.call.request.forum.clone(),
        greeting,
        away_notice,
        away: is_closed || cx.calls.company.total(key_of_site(scope)) == 0,
        guest_id: sites.forum(scope, key).filter(|own| Some(own.heir) == user).map_or(0, |own| own.visitor),
        others: user
            .into_iter()
            .flat_map(|user| sites.conversations_of(scope, user))
            .filter_map(other)
            .collect(),
        pass: String::new(),
    }
}

pub(super) async fn report(cx: &Context<'_>, asked: v1::ReportMessage) -> Reply {
    let ((scope, _), key) = (cx.require_site(SiteRole::Visitor)?, cx.forum()?);
    if asked.reason.chars().count() > REASON_CHARS_MAX {
        return Err(SiteError::Invalid(format!("a reason has at most {REASON_CHARS_MAX} characters")));
    }
    let (standing, (visitor, grant)) = cx.read(|state| {
        let forum = state.sites().forum(scope, key).and(state.forum_by_key(key));
        (standing(cx, state, scope, true), Grant::of_session(state, cx.session_id(), forum, cx.now))
    });
    if let Err(denial @ (Denial::Banned(_) | Denial::OtherSite)) = standing {
        return Err(CallError::from(denial).into());
    }
    // Moderators read what is reported, so it must be a message that the caller can read.
    let row = cx.calls.windows.row(grant.ok_or(NO_MESSAGE)?, asked.message_id, cx.deadline).await?;
    let address = fake_ip(cx.session_id().as_bytes());
    let viewer = Viewer { guests: visitor.guests, ..Viewer::new(cx.user(), &address) };
    let row = row
        .filter(|row| row.active && row.status() == v1::MessageStatus::Final && viewer.sees(row))
        .ok_or(NO_MESSAGE)?;
    // The inbox links to the message by its forum's name, which a forum that has joined by its id lacks.
    let name = cx.call.request.forum.as_bytes();
    let lacks_name = cx.read(|state| state.sites().forum(scope, key).is_some_and(|own| own.name.is_empty()));
    if lacks_name && ForumKey::of_name(name) == key && name.len() <= FORUM_NAME_BYTES_MAX {
        cx.calls.enter_in_site(scope, name, cx.deadline).await?;
    }
    // The first report stays, so that its reason cannot be overwritten.
    if cx.read(|state| state.sites().get(&Key::new(scope, Kind::Report, row.id.into())).is_none()) {
        let report = v1::MessageReference {
            forum_key: key.0.to_vec().into(),
            message_id: row.id,
            user_id: row.author_id.unwrap_or(0),
            at_s: cx.now.seconds(),
            recipient: 0,
            reporter: if asked.reason.is_empty() { 0 } else { reporter(cx).await? },
            reason: asked.reason,
        };
        let v1::MessageReference { forum_key, message_id, user_id: author, .. } = report.clone();
        let told = v1::Notification {
            topic: v1::Topic::Report.into(),
            forum_key,
            message_id,
            author,
            ..Default::default()
        };
        // Here and not in the log, where a restore stores reports in the same way.
        let (notifications, counted) = cx.read(|state| {
            let (store, remove) = state.notify(scope, &told, Readers::Team(&[]));
            (store, remove.iter().filter_map(|key| Some(state.sites().get(key)?.to_wire())).collect())
        });
        let store = [Entry::of(scope, Value::Report(Box::new(report)))].into_iter().chain(notifications);
        cx.change(scope, 0, store, counted).await?;
    }
    Ok(v1::SiteReply::default())
}

/// The user by whom a reporter's words are exported and erased. Somebody who has only read gets one now.
async fn reporter(cx: &Context<'_>) -> Result<u32, SiteError> {
    if cx.call.visitor.is_none() {
        return Ok(0);
    }
    if cx.user().is_none() {
        let next_session_id = cx.session_id().to_owned();
        cx.sign_in(v1::SignInUser { next_session_id, is_anonymous: true, ..Default::default() }).await?;
    }
    Ok(cx.user().unwrap_or(0))
}

pub(super) async fn block(cx: &Context<'_>, asked: v1::BlockUser) -> Reply {
    let (scope, site) = cx.require_site(SiteRole::Visitor)?;
    let blocker =
        cx.user().ok_or(SiteError::Forbidden("nobody can write to you privately before you have written"))?;
    let entry = Entry::of(scope, Value::Block(v1::SiteBlock { blocker, blocked: asked.user_id }));
    if asked.remove {
        // The caller may have made the block as a guest.
        let remove = cx.read(|state| {
            let own = state.sites().blocks_of(scope, blocker).filter(|block| block.blocked == asked.user_id);
            own.map(|block| Entry::of(scope, Value::Block(block)).to_wire()).collect()
        });
        cx.change(scope, 0, [], remove).await?;
    } else if SiteRole::of(&site, asked.user_id) > SiteRole::Visitor {
        return Err(SiteError::Forbidden("owners and moderators cannot be blocked"));
    } else if cx.read(|state| state.sites().blocks_of(scope, blocker).count()) >= BLOCKS_MAX {
        return Err(SiteError::Conflict(format!("you can block at most {BLOCKS_MAX} people")));
    } else {
        cx.read(|state| check_blocker(cx, state, scope, blocker))?;
        cx.change(scope, 0, [entry], Vec::new()).await?;
    }
    Ok(v1::SiteReply::default())
}

/// Sessions cost nothing, so the second half of a site's blocks is kept for those who have written in it.
fn check_blocker(cx: &Context<'_>, state: &HubState, scope: Scope, blocker: u32) -> Result<(), SiteError> {
    if let Err(denial @ (Denial::Banned(_) | Denial::OtherSite)) = standing(cx, state, scope, true) {
        return Err(CallError::from(denial).into());
    }
    let is_half_full = state.sites().usage(scope, Kind::Block).0 >= Kind::Block.limits().0 / 2;
    match is_half_full && state.sites().member(scope, blocker).is_none() {
        true => Err(SiteError::Forbidden("write a message in this site first")),
        false => Ok(()),
    }
}
