//! What operators erase: a message, an image, or a user. The log of it has numbers only.

use std::{collections::BTreeSet, time::Duration};

use loop_atomjump::{Message, normalize};
use loop_hub_consensus::log::PROPOSE_WITHIN;
use loop_hub_gateway::SiteError;
use loop_proto::{
    ids::ForumKey,
    php_params::{Limits, Params},
    sites::Scope,
    uploads::UploadName,
    v1::{self, command::Body},
};
use loop_raft_store::machine::{
    HubState, Mailbox, Upload,
    sites::{Entry, Key, Kind, SiteRole, Value},
};
use percent_encoding::percent_decode_str;
use tokio::{
    task::yield_now,
    time::{Instant, timeout_at},
};

use super::context::{Context, NO_MESSAGE, Reply, by_id, page};
use crate::{
    access::Grant,
    calls::not_changed,
    erasure::{
        inventory::Removal,
        rows,
        sweep::{self, PORTION},
        users,
    },
};

/// For how long a user's messages are counted.
const COUNTED_WITHIN: Duration = Duration::from_secs(3);
const EXCERPT_CHARS: usize = 200;

fn require_operator(cx: &Context<'_>) -> Result<(), SiteError> {
    if cx.role != SiteRole::Operator {
        return Err(SiteError::Forbidden("only an operator can do this"));
    }
    Ok(())
}

/// Refuses an erasure that a backup could undo.
pub(super) fn check_room(state: &HubState) -> Result<(), SiteError> {
    match state.tombstones().len() as u64 >= state.bounds().tombstones_max {
        true => Err(SiteError::Conflict(
            "the limit of tombstones is reached: raise it with `hubctl bounds set tombstones=…`".to_owned(),
        )),
        false => Ok(()),
    }
}

fn event(cx: &Context<'_>, action: &str, detail: String) -> Entry {
    let random = cx.calls.log.new_request();
    cx.read(|state| {
        state.sites().next_event(Scope::GROUP, cx.now, random, "operator".to_owned(), action, detail)
    })
}

fn report(erased: v1::ErasureReport) -> Reply {
    Ok(v1::SiteReply { erased: Some(erased), ..Default::default() })
}

/// The query of a link to the chat, also where a mail filter or a search engine has made that link a parameter of its own.
fn query_of(text: &str) -> Option<String> {
    let query = match text.to_ascii_lowercase().find(".php%3f") {
        Some(at)
            if !["uniqueFeedbackId=", "passcode=", "mid="].iter().any(|own| text[..at].contains(own)) =>
        {
            percent_decode_str(text[at..].split('&').next()?).decode_utf8_lossy()
        }
        _ => text.into(),
    };
    // Mail programs put links into brackets, and escape them as HTML.
    Some(
        query
            .split_once("#loop-chat?")
            .or_else(|| query.split_once(".php?"))?
            .1
            .split(['#', '>', ' '])
            .next()?
            .replace("&amp;", "&"),
    )
}

/// The forum and the message that a name or a link, and an id or a link, say.
fn locate(forum: &str, message: &str) -> Result<(ForumKey, u32), SiteError> {
    let parameter = |text: &str, names: &[&str]| {
        let params = Params::parse(query_of(text)?.as_bytes(), b"", Limits::default()).ok()?;
        names.iter().find_map(|name| params.non_empty(name)).map(<[u8]>::to_vec)
    };
    let name =
        [message, forum].into_iter().find_map(|text| parameter(text, &["uniqueFeedbackId", "passcode"]));
    let name = name.unwrap_or_else(|| forum.as_bytes().to_vec());
    let id = [message, forum].into_iter().find_map(|text| String::from_utf8(parameter(text, &["mid"])?).ok());
    let id = id
        .as_deref()
        .unwrap_or(message)
        .trim()
        .trim_end_matches(['.', ',', ')'])
        .trim_start_matches(['m', '#'])
        .parse()
        .ok();
    match id {
        Some(id) if id != 0 && !name.is_empty() => Ok((ForumKey::of_name(&name), id)),
        _ => Err(SiteError::Invalid(
            "name the message by its link, which has `mid=` in it, or by its id together with its forum's name or link".to_owned(),
        )),
    }
}

pub(super) async fn erase_message(cx: &Context<'_>, asked: v1::EraseMessage) -> Reply {
    require_operator(cx)?;
    let (key, id) = locate(&cx.call.request.forum, &asked.message)?;
    let (key, forum, is_known) = cx.read(|state| {
        let is_named = key == ForumKey::of_name(cx.call.request.forum.as_bytes());
        let key = by_id(state, &cx.call.request.forum).filter(|_| is_named).unwrap_or(key);
        check_room(state)?;
        if state.tombstones().has_message(key, id) {
            return Err(SiteError::NotFound("this message has been deleted already"));
        }
        let forum = state.forum_by_key(key).ok_or(SiteError::NotFound("there is no forum of this name"))?;
        Ok((
            key,
            forum,
            state.known_messages(forum).is_some_and(|known| known.with_ids(id..=id).next().is_some()),
        ))
    })?;
    // The hubs' own knowledge is enough while the forum's peers are away.
    let row = match cx
        .calls
        .windows
        .row(Grant::of_hub(forum), id, cx.deadline.min(Instant::now() + COUNTED_WITHIN))
        .await
    {
        Ok(Some(row)) => row,
        _ if is_known => v1::MessageStored::default(),
        Ok(None) => return Err(NO_MESSAGE),
        Err(error) => return Err(error.into()),
    };
    let excerpt = Message::from_row(&row).text.chars().take(EXCERPT_CHARS).collect();
    // An image that another message shows stays.
    let images = cx.read(|state| {
        let uploads =
            UploadName::all_in(&row.text).into_iter().filter_map(|name| state.uploads().upload(name));
        let is_last = |upload: &&Upload| {
            upload.forums.is_empty()
                && !upload.is_pinned
                && upload.messages.keys().map(|other| other.get()).eq([id])
        };
        uploads.filter(is_last).count() as u32
    });
    if !asked.dry_run {
        let removal =
            v1::RemoveMessages { forum_id: forum.get(), message_ids: vec![id], expired_before_s: 0 };
        cx.calls
            .log
            .propose(Body::RemoveMessages(removal), PROPOSE_WITHIN)
            .await
            .map_err(|error| not_changed(&error))?;
        cx.catch_up().await?;
        if let Some(scope) = cx.read(|state| state.scope_of(key)) {
            let removal = Removal::Message { scope, forum: key, id };
            sweep::entries(&cx.calls.log, removal).await.map_err(|error| not_changed(&error))?;
        }
        cx.change(
            Scope::GROUP,
            0,
            [event(cx, "erase_message", format!("message {id} in {forum}"))],
            Vec::new(),
        )
        .await?;
    }
    let user_id = row.author_id.unwrap_or(0);
    report(v1::ErasureReport { user_id, forums: 1, messages: 1, images, excerpt, ..Default::default() })
}

pub(super) async fn erase_image(cx: &Context<'_>, asked: v1::EraseImage) -> Reply {
    require_operator(cx)?;
    // A link from a mail or a search engine may have the address as a parameter.
    let text = percent_decode_str(&asked.url).decode_utf8_lossy();
    let (name, _) = UploadName::each_in(&text).next().ok_or_else(|| {
        SiteError::Invalid(
            "this is no address of a shared image or document: those end like /images/im/upl414-123.jpg"
                .to_owned(),
        )
    })?;
    let uploads = cx.read(|state| state.uploads().clone());
    let image = uploads
        .upload(name)
        .ok_or(SiteError::NotFound("there is no such image; it may have been deleted already"))?;
    let hashes = image.files().map(|file| file.served_hash());
    let mut names = Vec::new();
    for (count, (other, upload)) in (1_usize..).zip(uploads.after(None)) {
        names.extend(upload.files().iter().any(|file| hashes.contains(&file.served_hash())).then_some(other));
        if count.is_multiple_of(PORTION) {
            yield_now().await;
        }
    }
    if !asked.dry_run {
        super::settings::logo::erase(cx, &hashes).await?;
        users::erase_images(cx.calls, &names, true).await.map_err(|error| not_changed(&error))?;
        let detail = format!("an image of user {}; uploads of it: {}", name.user, names.len());
        cx.change(Scope::GROUP, 0, [event(cx, "erase_image", detail)], Vec::new()).await?;
    }
    report(v1::ErasureReport { user_id: name.user, images: names.len() as u32, ..Default::default() })
}

/// Returns the users who have an address: its account first, and then the visitors who have left it in a site.
///
/// Anybody can type any address, so those who have confirmed it come before the others.
fn users_with(state: &HubState, email: &str) -> Vec<u32> {
    let sites = state.sites();
    let contacts = sites.all().flat_map(|site| sites.of_kind(site, Kind::Contact));
    let visitors = contacts.filter_map(|entry| match &entry.value {
        Value::Contact(contact)
            if contact.user_id != Mailbox::OF_SITE && contact.email.eq_ignore_ascii_case(email) =>
        {
            Some((!contact.is_confirmed, contact.user_id))
        }
        _ => None,
    });
    let mut users = Vec::from_iter(state.accounts().get(email).map(|account| account.user));
    for (_, user) in BTreeSet::from_iter(visitors) {
        if !users.contains(&user) {
            users.push(user);
        }
    }
    users
}

/// Returns the user whom an operator has named, and any others with the same address.
fn find_user(state: &HubState, typed: &str) -> Result<(u32, Vec<u32>), SiteError> {
    // Mail programs copy an address as `Ann <ann@example.org>`.
    let typed = typed.rsplit('<').next().unwrap_or(typed).trim().trim_end_matches('>');
    if typed.contains('@') {
        let users = normalize::address(typed).map(|email| users_with(state, &email)).unwrap_or_default();
        let (first, others) = users.split_first().ok_or(SiteError::NotFound(
            "there is no account with that address, and no visitor has left it",
        ))?;
        return Ok((*first, others.to_vec()));
    }
    match typed.trim_start_matches('u').parse::<u32>() {
        Ok(user) if (1..state.ids().user).contains(&user.into()) => Ok((user, Vec::new())),
        Ok(_) => Err(SiteError::NotFound("there is no such user")),
        Err(_) => {
            Err(SiteError::Invalid("name the user by their id, such as u420, or by their address".to_owned()))
        }
    }
}

pub(super) async fn erase_user(cx: &Context<'_>, asked: v1::EraseUser) -> Reply {
    require_operator(cx)?;
    let group = cx.calls.log.group_id();
    let mut erased = cx.read(|state| {
        let (user_id, other_user_ids) = find_user(state, &asked.user)?;
        users::check(state, user_id).and_then(|()| check_room(state))?;
        let account =
            state.accounts().of_user(user_id).map(|account| account.email.clone()).unwrap_or_default();
        let images = users::images_of(state, group, user_id).len() as u32;
        Ok::<_, SiteError>(v1::ErasureReport {
            user_id,
            account,
            images,
            other_user_ids,
            ..Default::default()
        })
    })?;
    let user = erased.user_id;
    erased.sessions = sweep::sessions_of(&cx.calls.log, user).len() as u32;
    let counted =
        timeout_at(Instant::now() + COUNTED_WITHIN, users::count_messages(cx.calls, &mut erased)).await;
    erased.at_least = counted != Ok(true);
    if asked.dry_run {
        return report(erased);
    }
    let reply = begin_erasure(cx, user, false, Some(event(cx, "erase_user", format!("user {user}")))).await?;
    Ok(v1::SiteReply { erased: Some(erased), ..reply })
}

/// Stores the erasure of a user, with an entry for the log, and works on it for a while.
pub(super) async fn begin_erasure(
    cx: &Context<'_>,
    user_id: u32,
    keep_messages: bool,
    event: Option<Entry>,
) -> Reply {
    let (through_record, under_way) = cx.read(|state| {
        users::check(state, user_id)?;
        let job = state.sites().get(&Key::new(Scope::GROUP, Kind::Erasure, user_id.into()));
        Ok::<_, SiteError>((state.newest(), job.map(|entry| entry.value.clone())))
    })?;
    if matches!(under_way, Some(Value::Erasure(job)) if job.keep_messages != keep_messages) {
        return Err(SiteError::Conflict(
            "another erasure of this user is under way: try again when it is finished".to_owned(),
        ));
    }
    let job = v1::UserErasure { user_id, keep_messages, through_record, at_s: cx.now.seconds() };
    cx.change(
        Scope::GROUP,
        0,
        [Entry::of(Scope::GROUP, Value::Erasure(job))].into_iter().chain(event),
        Vec::new(),
    )
    .await?;
    Ok(rows::attempt(cx.deadline, users::run(cx.calls, &job, &mut BTreeSet::new())).await)
}

pub(super) fn list(cx: &Context<'_>, asked: v1::ListPage) -> Reply {
    require_operator(cx)?;
    let (log, more) = cx.read(|state| {
        let events =
            state.sites().of_kind(Scope::GROUP, Kind::Event).rev().filter_map(|entry| match &entry.value {
                Value::Event(event) => Some((**event).clone()),
                _ => None,
            });
        page(events, asked)
    });
    Ok(v1::SiteReply { log, more, ..Default::default() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_found_by_what_a_complaint_has() {
        let link = "https://chat.example.org/search-secure.php?uniqueFeedbackId=ab%2Fchat";
        let wrapped = "https://filter.example/?url=https%3A%2F%2Fchat.example.org%2Fsearch-secure.php\
                       %3FuniqueFeedbackId%3Dab%252Fchat%26mid%3D2870&data=05%7C02&mid=1";
        let found = [
            ("", wrapped.to_owned()),
            ("ab/chat", "search-secure.php?mid=2870&clientremoteurl=index.php%3Fmid%3D1".to_owned()),
            ("", format!("{link}&mid=2870&clientremoteurl=https%3A%2F%2Fshop.example%2Findex.php%3Fmid%3D1")),
            ("ab/chat", "2870".to_owned()),
            (link, " m2870 ".to_owned()),
            ("", format!("{link}&mid=2870")),
            ("", "https://shop.example/a.php#loop-chat?uniqueFeedbackId=ab%2Fchat&mid=2870".to_owned()),
            ("", format!("see <{link}&amp;mid=2870>.")),
            ("", format!("{link}&mid=2870.")),
        ];
        for (forum, message) in found {
            assert_eq!(
                locate(forum, &message),
                Ok((ForumKey::of_name(b"ab/chat"), 2870)),
                "{forum} {message}"
            );
        }
        for (forum, message) in [("", "2870"), ("", link), ("ab/chat", "0"), ("ab/chat", "the rude one")] {
            assert!(matches!(locate(forum, message), Err(SiteError::Invalid(_))), "{forum} {message}");
        }
    }
}
