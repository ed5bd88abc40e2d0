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
    HubState,
    command::SITE_BATCH_MAX,
    sites::{Destination, Entry, Queue, SiteRole, Value},
};

use super::{
    context::{Context, Reply},
    ownership, visitors,
};
use crate::{calls::not_changed, inbox_items::item_key, outbox};

const DELAY_S_MAX: u32 = 3600;
const NOTICE_CHARS_MAX: usize = 500;
/// How long an address is kept that nobody confirms.
const UNCONFIRMED_S: u64 = 7 * 86_400;

pub(super) async fn set_support(cx: &Context<'_>, asked: v1::SupportSettings) -> Reply {
    let [greeting, away_notice] = [&asked.greeting, &asked.away_notice].map(|text| text.trim().to_owned());
    let edit = |site: &mut v1::SiteRecord| {
        if asked.mail_delay_s > DELAY_S_MAX {
            return Err(SiteError::Invalid(format!("mail waits at most {DELAY_S_MAX} seconds")));
        }
        if [&greeting, &away_notice].iter().any(|text| text.chars().count() > NOTICE_CHARS_MAX) {
            return Err(SiteError::Invalid(format!(
                "a greeting or a notice has at most {NOTICE_CHARS_MAX} characters"
            )));
        }
        site.support = Some(v1::SupportSettings { greeting, away_notice, ..asked });
        Ok(format!("mail: {}; mail_delay_s: {}", asked.mail, asked.mail_delay_s))
    };
    ownership::update(cx, (SiteRole::Owner, "set_support"), edit).await
}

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
    let queue = cx.user().map(|user| Queue { site, to: Destination::Mail(user) });
    let seen: Vec<_> = cx.read(|state| {
        let queued = queue.into_iter().flat_map(|queue| state.sites().queued(queue));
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
    let confirmations = Queue { site, to: Destination::Confirmation(user_id) };
    // What waits was meant for the address before.
    let mut remove: Vec<_> =
        cx.read(|state| state.sites().queued(confirmations).map(|entry| entry.to_wire()).collect());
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
        }
        if !account.is_confirmed {
            let (account, kind) =
                (EmailKey::of(&account.email).0.to_vec().into(), v1::MailKind::Address.into());
            let ask = Body::AskMail(v1::AskMail { account, kind, language });
            cx.calls.log.propose(ask, PROPOSE_WITHIN).await.map_err(|error| not_changed(&error))?;
        }
        return Ok(v1::SiteReply { pending: !account.is_confirmed, ..Default::default() });
    }
    let email = normalize::address(&asked.email).filter(|email| email.parse::<lettre::Address>().is_ok());
    let email = email.ok_or_else(|| SiteError::Invalid("this is no e-mail address".to_owned()))?;
    if let Some(before) = before.filter(|before| before.is_confirmed && before.email == email) {
        let is_shown = asked.show || before.source() == v1::ContactSource::Token;
        cx.change(site, 0, [entry(v1::Contact { is_shown, topics: None, ..before })], Vec::new()).await?;
        return Ok(v1::SiteReply::default());
    }
    let contact = v1::Contact { user_id, email, language, is_shown: asked.show, ..Default::default() };
    let confirmation = cx.read(|state| state.next_in(confirmations, cx.now, v1::Notification::default()));
    cx.change(site, 0, [entry(contact).until(cx.now.seconds() + UNCONFIRMED_S), confirmation], remove)
        .await?;
    Ok(v1::SiteReply { pending: true, ..Default::default() })
}

/// A first message costs a newcomer more than a session does, so only those who have written can have a mail sent.
fn check_asker(cx: &Context<'_>, state: &HubState, site: Scope, user: u32) -> Result<(), SiteError> {
    if !cx.calls.sends_mail || cx.role == SiteRole::Visitor && state.mail_topics(site, user).is_none() {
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
