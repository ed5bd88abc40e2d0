//! A site's bots: the owner makes and revokes their tokens, and each call with a token is checked here.
//!
//! A bot is a user of the site's single sign-on whose session belongs to its token. So it keeps its name, writes in no other site, and is no
//! newcomer.

use loop_atomjump::post::Post;
use loop_hub_gateway::{CallError, SiteError};
use loop_proto::{
    bots::{self, BotToken},
    sites::Scope,
    v1::{self, BotRight, command::Body},
};
use loop_raft_store::machine::sites::{Entry, SiteRole, Value};
use tokio::time::Instant;

use super::{
    context::{Context, Reply},
    ownership::update,
};
use crate::calls::{Calls, not_agreed, not_changed};

const BOTS_MAX: usize = 50;

pub(super) async fn create(cx: &Context<'_>, asked: v1::CreateBot) -> Reply {
    let (scope, _) = cx.require_site(SiteRole::Owner)?;
    let right = BotRight::named(&asked.right)
        .ok_or_else(|| SiteError::Invalid("right must be read, write or moderate".to_owned()))?;
    let name = asked.name.trim();
    if name.is_empty() {
        return Err(SiteError::Invalid("a bot needs a name".to_owned()));
    }
    Post::new(name, name).check().map_err(|error| SiteError::Invalid(error.to_string()))?;
    let token = BotToken::new(scope, cx.token_secret());
    let bot = v1::SiteBot {
        name: name.to_owned(),
        right: right.into(),
        session_id: token.session_key(),
        created_at_s: cx.now.seconds(),
    };
    // The user comes first, so that no bot is listed without one.
    cx.sign_in(sign_in(scope, &bot)).await?;
    let add = |site: &mut v1::SiteRecord| {
        if site.bots.len() >= BOTS_MAX {
            return Err(SiteError::Conflict(format!("a site has at most {BOTS_MAX} bots")));
        }
        site.bots.push(bot);
        Ok(format!("{name}, which may {}", right.name()))
    };
    Ok(v1::SiteReply {
        token: token.expose().to_owned(),
        ..update(cx, (SiteRole::Owner, "create_bot"), add).await?
    })
}

pub(super) async fn revoke(cx: &Context<'_>, user: u32) -> Reply {
    let (scope, _) = cx.require_site(SiteRole::Owner)?;
    let bot = cx.read(|state| state.bots(scope).find(|(its, _)| *its == user).map(|(_, bot)| bot.clone()));
    let bot = bot.ok_or(SiteError::NotFound("this user is no bot of the site"))?;
    let remove = |site: &mut v1::SiteRecord| {
        site.bots.retain(|other| *other != bot);
        Ok(bot.name.clone())
    };
    // An open stream would go on showing the bot's private messages. If this fails, the owner can repeat the request. Until the record
    // is changed, a call of the bot begins its session again, so it is ended once more.
    log_out(cx, &bot).await?;
    mark_revoked(cx, scope, user, &bot).await?;
    let reply = update(cx, (SiteRole::Owner, "revoke_bot"), remove).await?;
    log_out(cx, &bot).await?;
    Ok(reply)
}

/// Notes in the bot's identity that it was a bot. This bypasses `cx.change`, which would store the request's receipt too early.
async fn mark_revoked(
    cx: &Context<'_>,
    site: Scope,
    user_id: u32,
    bot: &v1::SiteBot,
) -> Result<(), SiteError> {
    // A bot whose identity was erased has no user.
    if user_id == 0 {
        return Ok(());
    }
    let identity = v1::SiteIdentity { user_id, sub: bots::REVOKED_SUB.to_owned() };
    let entry = Entry::new(site, bots::subject(&bot.session_id), Value::Identity(identity));
    cx.calls.store_entry(entry, cx.deadline).await.map_err(|error| not_changed(&error))
}

async fn log_out(cx: &Context<'_>, bot: &v1::SiteBot) -> Result<(), SiteError> {
    let command = Body::LogOut(v1::LogOut { session_id: bot.session_id.clone() });
    let done = cx.calls.log.propose(command, cx.deadline.saturating_duration_since(Instant::now())).await;
    done.map(drop).map_err(|error| not_changed(&error))
}

/// `None`: the token is unknown, or revoked.
pub(super) async fn authenticate(
    calls: &Calls,
    token: &BotToken,
    deadline: Instant,
) -> Result<Option<BotRight>, CallError> {
    let (Some(site), key) = (token.site(), token.session_key()) else { return Ok(None) };
    // It may have been revoked through another hub a moment ago.
    calls.log.fresh(deadline).await?;
    let found = calls.log.read(|state| Some((state.bot(site, &key)?.clone(), state.session(&key).is_some())));
    let Some((bot, has_session)) = found else { return Ok(None) };
    // Sessions lapse, and a token does not.
    if !has_session {
        let begun =
            calls.log.propose(sign_in(site, &bot), deadline.saturating_duration_since(Instant::now())).await;
        begun.map_err(|error| not_agreed(&error, |_| CallError::Overloaded))?;
        calls.log.fresh(deadline).await?;
    }
    Ok(Some(bot.right()))
}

fn sign_in(site: Scope, bot: &v1::SiteBot) -> v1::SignInUser {
    v1::SignInUser {
        scope: site.to_bytes(),
        subject: bots::subject(&bot.session_id).to_vec().into(),
        name: bot.name.clone(),
        session_id: bot.session_id.clone(),
        next_session_id: bot.session_id.clone(),
        ..Default::default()
    }
}
