//! What an operator decides about people: a forgotten password, the end of an account, whose a forum is, and who writes in it.

use std::time::Duration;

use loop_proto::v1::{self, command};
use tokio::time::Instant;
use tonic::Status;

use super::{
    changes::{forum_id, fresh, known, propose},
    context::AdminContext,
    refusal::Asked,
    sites,
};

/// How long a change may take that a peer executes: a query for rows, two commits, a round trip to the peer and a lost packet.
const EXECUTED_WITHIN: Duration = Duration::from_secs(8);

pub(super) async fn forum_owner(
    cx: &AdminContext,
    request: v1::ChangeForumOwnerRequest,
) -> Result<v1::ChangeForumOwnerReply, Status> {
    let forum = forum_id(request.forum_id)?;
    fresh(cx).await?;
    if cx.log.read(|state| state.sites().of_forum(state.forum(forum)?.key)).is_some() {
        return Err(Status::failed_precondition(
            "this forum belongs to its site's owner: see `hubctl site transfer`",
        ));
    }
    if request.email.is_empty() {
        for user_id in cx.log.read(|state| state.subscribers_by_owner(forum)) {
            let end = v1::Subscribe { forum_id: forum.get(), user_id, active: false, ..Default::default() };
            propose(cx, cx.log.new_request(), command::Body::Subscribe(end), Asked::Account, Some(forum))
                .await?;
        }
        let change = v1::ChangeForum { forum_id: forum.get(), owner: Some(0), ..Default::default() };
        propose(cx, cx.log.new_request(), command::Body::ChangeForum(change), Asked::Account, Some(forum))
            .await?;
        tracing::info!(%forum, "an operator has removed a forum's owner");
        return Ok(v1::ChangeForumOwnerReply::default());
    }

    known(cx, forum)?;
    let site = cx.log.read(|state| state.forum(forum).map(|forum| forum.key.to_hex())).unwrap_or_default();
    let action = Some(v1::site_request::Action::Transfer(v1::AccountAddress { email: request.email }));
    let reply = sites::manage(cx, v1::SiteRequest { site, action, ..Default::default() }).await?;
    tracing::info!(%forum, "an operator has named a forum's owner");
    Ok(v1::ChangeForumOwnerReply { link: reply.link, token: reply.token })
}

pub(super) async fn forum_writers(
    cx: &AdminContext,
    request: v1::ChangeForumWritersRequest,
) -> Result<v1::ChangeForumWritersReply, Status> {
    let (forum, read_only) = (forum_id(request.forum_id)?, request.read_only);
    fresh(cx).await?;
    known(cx, forum)?;
    let set = cx.chat.set_read_only(forum, read_only, Instant::now() + EXECUTED_WITHIN).await;
    set.map_err(|error| Status::unavailable(error.to_string()))?;
    tracing::info!(%forum, read_only, "an operator has said who writes in a forum");
    Ok(v1::ChangeForumWritersReply {})
}

pub(super) async fn reset_password(
    cx: &AdminContext,
    request: v1::ResetPasswordRequest,
) -> Result<v1::ResetPasswordReply, Status> {
    fresh(cx).await?;
    let user = user(cx, &request.email)?;
    let (password, hash) =
        cx.chat.new_password().await.map_err(|error| Status::unavailable(error.to_string()))?;
    let email = loop_atomjump::normalize::address(&request.email).unwrap_or_default();
    // Nothing was compared: an operator needs no old password.
    let change = v1::SetPassword { email, password: hash, compared: String::new() };
    propose(cx, cx.log.new_request(), command::Body::SetPassword(change), Asked::Account, None).await?;
    tracing::info!(user, "an operator has given an account a new password");
    Ok(v1::ResetPasswordReply { password })
}

/// Refuses the owner of a site, which nobody could look after any more.
pub(super) async fn remove_account(
    cx: &AdminContext,
    request: v1::RemoveAccountRequest,
) -> Result<v1::RemoveAccountReply, Status> {
    fresh(cx).await?;
    let user = user(cx, &request.email)?;
    if let Some(site) = cx.log.read(|state| state.sites_owned_by(user).next()) {
        let id = site.site_id();
        return Err(Status::failed_precondition(format!(
            "this account owns the site {id}: first run `hubctl site transfer {id} EMAIL`, or `hubctl site remove {id}`"
        )));
    }
    remove(cx, user).await?;
    Ok(v1::RemoveAccountReply {})
}

/// Deletes a user's account, with all that has its address. If that breaks off, it can be asked for again.
pub(super) async fn remove(cx: &AdminContext, user: u32) -> Result<(), Status> {
    cx.chat.remove_account(user).await.map_err(|error| Status::new(error.code(), error.to_string()))?;
    tracing::info!(user, "an operator has deleted an account");
    Ok(())
}

/// An address as accounts are known by it.
pub(super) fn address(email: &str) -> Result<String, Status> {
    loop_atomjump::normalize::address(email)
        .ok_or_else(|| Status::invalid_argument("that is no e-mail address an account could have"))
}

/// Whose account it is.
fn user(cx: &AdminContext, email: &str) -> Result<u32, Status> {
    let address = address(email)?;
    let user = cx.log.read(|state| state.accounts().get(&address).map(|account| account.user));
    user.ok_or_else(|| Status::not_found(format!("there is no account of {address}")))
}
