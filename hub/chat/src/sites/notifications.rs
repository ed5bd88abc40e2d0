//! What people decide about a site's mail: whether it is sent, about what, to which address, and what they have seen already.

use std::collections::BTreeSet;

use loop_atomjump::{Words, normalize};
use loop_hub_consensus::log::PROPOSE_WITHIN;
use loop_hub_gateway::{CallError, SiteError};
use loop_proto::{
    ids::EmailKey,
    sites::{Denial, Scope},
    v1::{self, command::Body},
};
use loop_raft_store::machine::{
    HubState, Mailbox,
    command::SITE_BATCH_MAX,
    sites::{Destination, Entry, Queue, SiteRole, Value},
};

use super::{
    context::{Context, Reply},
    ownership, visitors,
};
use crate::{calls::not_changed, inbox_items::item_key, outbox};

/// How long an address is kept that nobody confirms.
const UNCONFIRMED_S: u64 = 7 * 86_400;

pub(super) async fn set_topics(cx: &Context<'_>, topics: v1::Topics) -> Reply {
    let (site, _) = cx.require_site(SiteRole::Moderator)?;
    let user_id = cx.user().filter(|user| cx.read(|state| state.accounts().of_user(*user).is_some()));
    let user_id = user_id.ok_or(SiteError::Forbidden("only people with an account are mailed"))?;
    let contact = v1::Contact { user_id, topics: Some(topics), ..Default::default() };
    cx.change(site, 0, [Entry::of(site, Value::Contact(contact))], Vec::new()).await?;
    ownership::shown(cx, site, cx.role)
}

/// Most calls find nothing to remove, and then nothing goes into the log.
pub(super) async fn mark_read(cx: &Context<'_>, asked: v1::MarkRead) -> Reply {
    let site = cx.require(SiteRole::Visitor)?;
    if asked.message_ids.len().max(asked.items.len()) > SITE_BATCH_MAX {
        return Err(SiteError::Invalid(format!(
            "at most {SITE_BATCH_MAX} messages and items are marked at once"
        )));
    }
    let messages: BTreeSet<u32> = asked.message_ids.into_iter().collect();
    let items: BTreeSet<_> = asked.items.iter().filter_map(|id| item_key(site, id)).collect();
    let is_seen = |entry: &Entry| {
        let Value::Notification(one) = &entry.value else { return false };
        // Whoever has read a message has not seen its report.
        outbox::item_of(site, one)
            .map_or(one.message_id != 0 && messages.contains(&one.message_id), |key| items.contains(&key))
    };
    let Some(user) = cx.user() else { return Ok(v1::SiteReply::default()) };
    let seen: Vec<_> = cx.read(|state| {
        let devices = state.sites().subscriptions(site).filter(|one| one.user_id == user);
        let mailboxes = state.sites().with_guests(user).map(Destination::Mail);
        let own = devices.map(|one| Destination::Push(one.id)).chain(mailboxes);
        let queued = own.flat_map(|to| state.sites().queued(Queue { site, to }));
        queued.filter(|entry| is_seen(entry)).map(|entry| entry.to_wire()).collect()
    });
    if !seen.is_empty() {
        cx.change(site, 0, [], seen).await?;
    }
    Ok(v1::SiteReply::default())
}

pub(super) async fn leave_address(cx: &Context<'_>, asked: v1::LeaveAddress) -> Reply {
    let (site, _) = cx.require_site(SiteRole::Visitor)?;
    let user_id = cx.user().filter(|user| *user != 0).ok_or(SiteError::Forbidden("write a message first"))?;
    let language = Words::or_english(&asked.language).code().to_owned();
    let (account, before) = cx.read(|state| {
        (state.accounts().of_user(user_id).cloned(), state.sites().contact(site, user_id).cloned())
    });
    let mut remove = confirmations(cx, site, user_id);
    let entry = |contact| Entry::of(site, Value::Contact(contact));
    if account.is_none() && asked.email.trim().is_empty() {
        // A site's next token would bring its address again, so that one stays, and gets no mail.
        let of_token = before.clone().filter(|contact| contact.source() == v1::ContactSource::Token);
        let silenced = of_token.map(|contact| v1::Contact { topics: Some(v1::Topics::default()), ..contact });
        remove.extend(before.filter(|_| silenced.is_none()).map(|contact| entry(contact).to_wire()));
        cx.change(site, 0, silenced.map(entry), remove).await?;
        return Ok(v1::SiteReply::default());
    }
    cx.read(|state| check_asker(cx, state, site, user_id))?;
    if let Some(account) = account {
        if cx.role == SiteRole::Visitor {
            remove.extend(before.map(|contact| entry(contact).to_wire()));
            cx.change(site, 0, [], remove).await?;
        } else if let Some(before) = before.filter(|before| before.refused != 0) {
            cx.change(site, 0, [entry(v1::Contact { refused: 0, ..before })], Vec::new()).await?;
        }
        if !account.is_confirmed {
            let (account, kind) =
                (EmailKey::of(&account.email).0.to_vec().into(), v1::MailKind::Address.into());
            let ask = Body::AskMail(v1::AskMail { account, kind, language });
            cx.calls.log.propose(ask, PROPOSE_WITHIN).await.map_err(|error| not_changed(&error))?;
        }
        return Ok(v1::SiteReply { pending: !account.is_confirmed, ..Default::default() });
    }
    let email = address(&asked.email)?;
    if let Some(before) = before.filter(|before| before.is_confirmed && before.email == email) {
        let is_shown = asked.show || before.source() == v1::ContactSource::Token;
        cx.change(site, 0, [entry(v1::Contact { is_shown, topics: None, refused: 0, ..before })], Vec::new())
            .await?;
        return Ok(v1::SiteReply::default());
    }
    let contact = v1::Contact { user_id, email, language, is_shown: asked.show, ..Default::default() };
    ask_to_confirm(cx, site, contact, None).await?;
    Ok(v1::SiteReply { pending: true, ..Default::default() })
}

pub(super) async fn set_reply_to(cx: &Context<'_>, asked: v1::ReplyAddress) -> Reply {
    let ((site, _), user_id) = (cx.require_site(SiteRole::Owner)?, Mailbox::OF_SITE);
    let before = cx.read(|state| state.sites().contact(site, user_id).cloned());
    let event = cx.event(site, "set_reply_to", "");
    if asked.email.trim().is_empty() {
        if let Some(before) = before {
            let mut remove = confirmations(cx, site, user_id);
            remove.push(Entry::of(site, Value::Contact(before)).to_wire());
            cx.change(site, 0, event, remove).await?;
        }
        return ownership::shown(cx, site, cx.role);
    }

    let email = address(&asked.email)?;
    if !cx.calls.sends_mail() {
        return Err(SiteError::Conflict("this server sends no mail".to_owned()));
    }
    let pending = !before.is_some_and(|before| before.is_confirmed && before.email == email);
    if pending {
        let language = Words::or_english(&asked.language).code().to_owned();
        ask_to_confirm(cx, site, v1::Contact { user_id, email, language, ..Default::default() }, event)
            .await?;
    }
    Ok(v1::SiteReply { pending, ..ownership::shown(cx, site, cx.role)? })
}

fn address(typed: &str) -> Result<String, SiteError> {
    let email = normalize::address(typed).filter(|email| email.parse::<lettre::Address>().is_ok());
    email.ok_or_else(|| SiteError::Invalid("this is no e-mail address".to_owned()))
}

/// The mails that wait to have a user's address confirmed. They go with that address.
fn confirmations(cx: &Context<'_>, site: Scope, user: u32) -> Vec<v1::SiteEntry> {
    let queue = Queue { site, to: Destination::Confirmation(user) };
    cx.read(|state| state.sites().queued(queue).map(|entry| entry.to_wire()).collect())
}

/// Stores a new address, and has a link sent to it. `event` is for the site's log.
async fn ask_to_confirm(
    cx: &Context<'_>,
    site: Scope,
    contact: v1::Contact,
    event: Option<Entry>,
) -> Result<(), SiteError> {
    let queue = Queue { site, to: Destination::Confirmation(contact.user_id) };
    let (mail, earlier) = (
        cx.read(|state| state.next_in(queue, cx.now, Default::default())),
        confirmations(cx, site, contact.user_id),
    );
    let unconfirmed = Entry::of(site, Value::Contact(contact)).until(cx.now.seconds() + UNCONFIRMED_S);
    cx.change(site, 0, [unconfirmed, mail].into_iter().chain(event), earlier).await
}

/// A first message costs a newcomer more than a session does, so only those who have written can have a mail sent.
fn check_asker(cx: &Context<'_>, state: &HubState, site: Scope, user: u32) -> Result<(), SiteError> {
    if !cx.calls.sends_mail() || cx.role == SiteRole::Visitor && state.mail_topics(site, user).is_none() {
        return Err(SiteError::Conflict("this site sends no mail".to_owned()));
    }
    if let Err(denial @ (Denial::Banned(_) | Denial::OtherSite)) = visitors::standing(cx, state, site, true) {
        return Err(CallError::from(denial).into());
    }
    let has_written = state.sites().member(site, user).is_some()
        || state.sites().conversations_of(site, user).next().is_some();
    match has_written || cx.role > SiteRole::Visitor {
        true => Ok(()),
        false => Err(SiteError::Forbidden("write a message first")),
    }
}
