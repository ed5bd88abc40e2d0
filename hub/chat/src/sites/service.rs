//! Passes each request to the file that serves it.

use std::sync::Arc;

use futures::future::BoxFuture;
use loop_hub_consensus::log::AgreedLog;
use loop_hub_consensus::raft::HubRaftNode;
use loop_hub_fleet::content::Content;
use loop_hub_gateway::{CallError, SiteCall, SiteError, SiteVisitor};
use loop_proto::{
    bots::BotToken,
    ids::ForumKey,
    session::IdempotencyKey,
    sites::Scope,
    v1::{self, site_request::Action},
};
use loop_raft_store::machine::{
    HubState,
    sites::SiteRole::{Moderator, Owner},
};
use tokio::time::Instant;

use super::{
    bots, confinement,
    context::{Context, Reply},
    conversations, customers, export, forums, inbox, invitations, members, moderation, new_owner,
    notifications, ownership, personal_data, prefixes, push,
    receipts::Once,
    removal, resumed_search, retention, search, settings, sign_on, staff, subscribers, takedown, visitors,
    webhooks, welcome,
};
use crate::{
    access::{Resumed, Way, own_forum, pass_of},
    calls::Calls,
    describe::masked,
    erasure::{duties, users},
    screening,
};

/// The accounts answer these for visitors.
const FOR_VISITORS: SiteError = SiteError::Forbidden("only a visitor can do this");
/// The operators' service answers a scrub itself, for it knows who is connected.
const FOR_OPERATORS: SiteError = SiteError::Forbidden("only an operator can do this");

/// Serves owners, moderators, visitors and operators.
#[derive(Clone)]
pub struct Sites(pub Arc<Calls>);

impl Sites {
    /// Serves a request, at the latest at `deadline`.
    pub fn serve(
        &self,
        call: SiteCall,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<v1::SiteReply, SiteError>> {
        self.serve_once(call, None, deadline)
    }

    /// The same, but a change that comes again with its idempotency key is only answered.
    pub fn serve_once(
        &self,
        mut call: SiteCall,
        key: Option<IdempotencyKey>,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<v1::SiteReply, SiteError>> {
        Box::pin(async move {
            let action = call
                .request
                .action
                .clone()
                .ok_or_else(|| SiteError::Invalid("action is missing".to_owned()))?;
            self.0.log.fresh(deadline).await.map_err(CallError::from)?;
            // At a desk, the routing may change the request's forum between two attempts.
            let keyed = key.map(|key| (key, call.request.clone()));
            let is_only_resumed = matches!(action, Action::ExportData(_) | Action::EraseSelf(_))
                && has_only_resumed_sessions(&self.0.log, &call).await;
            let resumed = self.0.log.read(|state| route(state, &mut call, &action, is_only_resumed))?;
            let mut cx = Context::new(&self.0, &call, deadline);
            if let Some(once) = keyed.and_then(|(key, request)| Once::of(&cx, key, &request)) {
                if let Some(reply) = once.repeat(&mut cx).await {
                    return reply;
                }
                once.begin(&mut cx)?;
                let reply = Box::pin(dispatch(&cx, action)).await;
                return once.end(&mut cx, reply).await;
            }
            let mut reply = dispatch(&cx, action).await?;
            if let Some(status) = &mut reply.status {
                add_for_browser(&cx, status, resumed);
            }
            Ok(reply)
        })
    }

    /// Changes the settings that `change` has in the site that `call` names, and returns all of them. `content` fetches a new logo.
    pub fn settings<'a>(
        &'a self,
        call: SiteCall,
        change: v1::Settings,
        content: &'a Content,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<v1::Settings, SiteError>> {
        Box::pin(async move {
            self.0.log.fresh(deadline).await.map_err(CallError::from)?;
            settings::update(&Context::new(&self.0, &call, deadline), content, change).await
        })
    }

    /// Returns the look of the chat of a forum with this name, or `None` if it has the built-in one.
    pub fn appearance(&self, name: &[u8], with_logo: bool) -> Option<v1::Appearance> {
        let extras = self.0.log.read(|state| {
            let scope = screening::scope_of(state, ForumKey::of_name(name), Some(name))?;
            state.sites().extras().get(scope).cloned()
        })?;
        Some(settings::appearance(&extras, self.0.log.now().seconds(), with_logo))
    }

    /// The right of the bot with this token, whose session exists from then on; `None`: the token is unknown, or revoked.
    pub async fn authenticate(
        &self,
        token: &BotToken,
        deadline: Instant,
    ) -> Result<Option<v1::BotRight>, CallError> {
        bots::authenticate(&self.0, token, deadline).await
    }

    /// Deletes a user's account, with all that has its address. Their messages stay.
    pub fn remove_account(&self, user: u32) -> BoxFuture<'_, Result<(), SiteError>> {
        Box::pin(async move { Ok(users::remove_account(&self.0, user).await?) })
    }

    /// The origins whose pages may frame a forum's chat; empty: all.
    pub fn origins(&self, name: &[u8]) -> Vec<String> {
        let origins = |state: &HubState| {
            let scope = screening::scope_of(state, ForumKey::of_name(name), Some(name))?;
            Some(state.sites().site(scope)?.settings.as_ref()?.origins.clone())
        };
        self.0.log.read(origins).unwrap_or_default()
    }

    /// While this hub leads, finishes the deletions that others have begun, deletes what has expired, and mails new owners.
    pub fn run_duties(self, raft: HubRaftNode) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            tokio::join!(duties::run(&self.0, &raft), welcome::run(&self.0, &raft));
        })
    }
}

/// What a status has that depends on how the browser has come by its session.
fn add_for_browser(cx: &Context<'_>, status: &mut v1::ForumStatus, resumed: Option<Way>) {
    // The team's own page can read a link's token and a pass, and the team is not to see the address.
    if let Some(mail) = status.mail.as_mut().filter(|mail| resumed.is_some() && !mail.email.is_empty()) {
        mail.email = masked(&mail.email);
    }
    if let Some((desk, site)) = status.desk.as_mut().zip(cx.scope) {
        let way = resumed.unwrap_or(Way::Pass);
        desk.pass = cx.read(|state| pass_of(state, site, cx.session_id(), way)).unwrap_or_default();
    }
}

/// Whether the caller's browser has no session of its own, but goes on as a guest in some site.
async fn has_only_resumed_sessions(log: &AgreedLog, call: &SiteCall) -> bool {
    let Some(SiteVisitor { session_id, .. }) = &call.visitor else { return false };
    if log.read(|state| state.session(session_id).is_some()) {
        return false;
    }
    let found = resumed_search::in_all_sites(log, session_id).await;
    log.read(|state| found.iter().any(|(site, _)| Resumed::of(state, *site, session_id).is_some()))
}

/// Changes a visitor's session and forum as [`Calls::route`] does. Returns the way in which the session is a resumed one.
fn route(
    state: &HubState,
    call: &mut SiteCall,
    action: &Action,
    is_only_resumed: bool,
) -> Result<Option<Way>, SiteError> {
    let Some(visitor) = call.visitor.as_mut() else { return Ok(None) };
    let named = Scope::of_prefix(call.request.forum.as_bytes());
    let site = match call.request.site.as_str() {
        "" => named,
        id => {
            Scope::of_site(id.as_bytes()).filter(|site| call.request.forum.is_empty() || named == Some(*site))
        }
    };
    let resumed_in = |site| Resumed::of(state, site, &visitor.session_id);
    let resumed = match (site.and_then(resumed_in), action) {
        // These cover all sites. Served for the browser's own session, they would seem done.
        (resumed, Action::ExportData(_) | Action::EraseSelf(_)) if resumed.is_some() || is_only_resumed => {
            return Err(SiteError::Forbidden(
                "use the device on which you first wrote, or ask the site's team",
            ));
        }
        (
            resumed,
            Action::Status(_)
            | Action::Report(_)
            | Action::Block(_)
            | Action::MarkRead(_)
            | Action::LeaveAddress(_)
            | Action::SetTopics(_),
        ) => resumed,
        _ => None,
    };
    let way = resumed.as_ref().map(|resumed| resumed.way);
    if let Some(resumed) = resumed {
        visitor.session_id = resumed.key;
    }
    let wanted = Some(ForumKey::of_name(call.request.forum.as_bytes()));
    if let Some(own) = named.and_then(|site| own_forum(state, site, &visitor.session_id, wanted)) {
        call.request.forum = own;
    }
    Ok(way)
}

async fn dispatch(cx: &Context<'_>, action: Action) -> Reply {
    match action {
        Action::Status(_) => visitors::status(cx),
        Action::SignIn(asked) => sign_on::sign_in(cx, &asked).await,
        Action::Report(asked) => visitors::report(cx, asked).await,
        Action::Block(asked) => visitors::block(cx, asked).await,
        Action::Create(asked) => ownership::create(cx, asked).await,
        Action::ListSites(page) => ownership::list(cx, page),
        Action::Ban(asked) => moderation::ban(cx, asked).await,
        Action::Unban(asked) => moderation::unban(cx, asked.user_id).await,
        Action::DeleteMessages(asked) => {
            moderation::delete_messages(cx, asked.user_id, &asked.also_user_ids).await
        }
        Action::ListBans(page) => moderation::list_bans(cx, page),
        Action::Pin(asked) => moderation::pin(cx, asked.message_id).await,
        Action::Show(_) => ownership::show(cx),
        Action::ListForums(page) => forums::list(cx, page).await,
        Action::ListInbox(page) => inbox::list(cx, page, true).await,
        Action::Approve(item) => inbox::approve(cx, &item.id).await,
        Action::Dismiss(item) => inbox::dismiss(cx, &item.id).await,
        Action::DismissHeld(_) => inbox::dismiss_held(cx).await,
        Action::Configure(rules) => {
            ownership::change_settings(cx, (Owner, "configure"), |stored| stored.rules = rules.clone()).await
        }
        Action::ChangeSettings(change) => {
            let change = settings::of_change(&change);
            ownership::change_settings(cx, (Owner, "configure"), |stored| stored.merge(change.clone())).await
        }
        Action::AddModerator(account) => staff::add_moderator(cx, &account.email).await,
        Action::RemoveModerator(asked) => staff::remove_moderator(cx, asked.user_id).await,
        Action::AddForum(_) => forums::add(cx).await,
        Action::RemoveForum(_) => forums::remove(cx).await,
        Action::AddPrefix(asked) => prefixes::add(cx, &asked.prefix).await,
        Action::RemovePrefix(asked) => prefixes::remove(cx, &asked.prefix).await,
        Action::RotateKey(_) => ownership::rotate_key(cx).await,
        Action::RetireKey(_) => ownership::retire_key(cx).await,
        Action::ListLog(page) => ownership::list_log(cx, page),
        Action::RemoveSite(_) => removal::remove_site(cx).await,
        Action::RemoveDesk(asked) => removal::remove_desk(cx, asked).await,
        Action::Transfer(account) => new_owner::transfer(cx, &account.email).await,
        Action::SetPolicy(policy) => ownership::set_policy(cx, policy).await,
        Action::EraseMessage(asked) => takedown::erase_message(cx, asked).await,
        Action::EraseImage(asked) => takedown::erase_image(cx, asked).await,
        Action::EraseUser(asked) => takedown::erase_user(cx, asked).await,
        Action::ListErasures(page) => takedown::list(cx, page),
        Action::Scrub(_) => Err(FOR_OPERATORS),
        Action::ShowRetention(_) => retention::show(cx).await,
        Action::SetRetention(asked) => retention::set(cx, asked).await,
        Action::ExportData(from) => personal_data::export(cx, from).await,
        Action::EraseSelf(asked) => personal_data::erase(cx, asked).await,
        Action::SetSlowMode(asked) => {
            let who = (Moderator, "set_slow_mode");
            ownership::change_settings(cx, who, |stored| stored.rules.slow_mode_s = asked.seconds).await
        }
        Action::CreateBot(asked) => bots::create(cx, asked).await,
        Action::RevokeBot(asked) => bots::revoke(cx, asked.user_id).await,
        Action::ShowUser(asked) => moderation::show_user(cx, asked.user_id),
        Action::InviteModerator(_) => staff::invite(cx).await,
        Action::RevokeInvitation(asked) => staff::revoke(cx, &asked.id).await,
        Action::AcceptInvitation(asked) if invitations::address_in(&asked.token).is_some() => {
            new_owner::accept(cx, &asked.token).await
        }
        Action::AcceptInvitation(asked) => staff::accept(cx, &asked.token).await,
        Action::TryText(asked) => ownership::try_text(cx, asked),
        Action::PreviewRetention(asked) => retention::preview(cx, asked).await,
        Action::ShowConfinement(_) => confinement::show(cx).await,
        Action::SetConfinement(asked) => confinement::set(cx, asked).await,
        Action::EntrustPeer(asked) => confinement::entrust(cx, asked).await,
        Action::ListMembers(page) => members::list(cx, page).await,
        Action::RemoveMember(asked) => members::remove(cx, asked).await,
        Action::ExportSite(from) => export::site(cx, from).await,
        action => dispatch_support(cx, action).await,
    }
}

/// The same for conversations, and for mail, webhooks and push.
async fn dispatch_support(cx: &Context<'_>, action: Action) -> Reply {
    match action {
        Action::ListModeration(page) => inbox::list(cx, page, false).await,
        Action::ListConversations(asked) => conversations::list(cx, asked).await,
        Action::SearchConversations(asked) => search::search(cx, asked).await,
        Action::ShowConversation(asked) => conversations::show(cx, asked).await,
        Action::ResolveConversation(asked) => conversations::resolve(cx, asked).await,
        Action::DownloadConversation(asked) => export::conversation(cx, asked).await,
        Action::ExportCustomer(asked) => customers::export(cx, asked).await,
        Action::EraseCustomer(asked) => customers::erase(cx, &asked.id).await,
        Action::SetTopics(topics) => notifications::set_topics(cx, topics).await,
        Action::SetSupport(asked) => {
            ownership::change_settings(cx, (Owner, "set_support"), |stored| stored.support = asked.clone())
                .await
        }
        Action::MarkRead(asked) => notifications::mark_read(cx, asked).await,
        Action::LeaveAddress(asked) => notifications::leave_address(cx, asked).await,
        Action::CreateWebhook(asked) => webhooks::create(cx, asked).await,
        Action::RemoveWebhook(asked) => webhooks::remove(cx, asked.id).await,
        Action::TestWebhook(asked) => webhooks::test(cx, asked.id).await,
        Action::ListDeliveries(asked) => webhooks::list_deliveries(cx, asked.id),
        Action::ResumeWebhook(asked) => webhooks::resume(cx, asked.id).await,
        Action::ResendFailed(asked) => webhooks::resend_failed(cx, asked.id).await,
        Action::DiscardFailed(asked) => webhooks::discard_failed(cx, asked.id).await,
        Action::SetReplyTo(asked) => notifications::set_reply_to(cx, asked).await,
        Action::ListSubscribers(page) => subscribers::list(cx, page),
        Action::AddSubscriber(account) => subscribers::add(cx, &account.email).await,
        Action::RemoveSubscriber(asked) => subscribers::remove(cx, asked.user_id).await,
        Action::ShowPush(asked) => push::show(cx, asked.prepare).await,
        Action::SubscribePush(asked) => push::subscribe(cx, asked).await,
        Action::UnsubscribePush(asked) => push::unsubscribe(cx, asked.id).await,
        Action::TestPush(asked) => push::test(cx, asked.id).await,
        // `change_address`, `resume`, `claim_forum` and `set_forum_password`.
        _ => Err(FOR_VISITORS),
    }
}
