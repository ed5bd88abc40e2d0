//! Single sign-on: a session for the user whom a token names, and what the hubs keep of that token.

use loop_atomjump::Words;
use loop_hub_gateway::SiteError;
use loop_proto::{
    ids::HubTime,
    sites::Scope,
    v1::{self, ContactSource},
};
use loop_raft_store::machine::{
    HubState, level,
    sign_on::SIGN_ON_LASTS_S,
    sites::{Entry, Key, Kind, SiteRole, Value},
};

use super::{
    context::{Context, Reply},
    succession::{self, Guest, Heir},
    token,
};
use crate::erasure::users::is_absorbed;

/// A token renews a session only if the last renewal is older than this, so that few loads of a page write to the log.
const RENEWED_AFTER_S: u64 = 3600;

const fn is_renewal_due(session: &v1::SessionRecord, now: HubTime) -> bool {
    session.ends_at_s + RENEWED_AFTER_S < now.seconds() + SIGN_ON_LASTS_S
}

pub(super) async fn sign_in(cx: &Context<'_>, asked: &v1::SignIn) -> Reply {
    let (scope, site) = cx.require_site(SiteRole::Visitor)?;
    let visitor = cx.call.visitor.as_ref().ok_or(SiteError::Forbidden("operators do not sign in"))?;
    let identity = token::verify(asked.token.trim(), &site.keys, &scope.site_id(), cx.now.seconds());
    let identity =
        identity.map_err(|why| SiteError::Unauthenticated(format!("the token is refused: {why}")))?;
    let key = Key { scope, kind: Kind::Identity, id: identity.subject };
    let is_signed_in = |state: &HubState| {
        state.session(&visitor.session_id).is_some_and(|session| {
            let known = state.sites().get(&key).map(|entry| &entry.value);
            matches!(known, Some(Value::Identity(known)) if known.user_id == session.user_id)
                && session.name == identity.name
                && (state.level() < level::RELEASE_2_0 || !is_renewal_due(&session, cx.now))
        })
    };
    // Each load of a page signs in, and most change nothing.
    if !cx.read(is_signed_in) {
        let sign_in = v1::SignInUser {
            scope: scope.to_bytes(),
            subject: identity.subject.to_vec().into(),
            name: identity.name.clone(),
            session_id: visitor.session_id.clone(),
            next_session_id: visitor.next_session_id.clone(),
            ..Default::default()
        };
        cx.sign_in(sign_in).await?;
    }

    let is_new = cx.read(|state| state.session(&visitor.next_session_id).is_some());
    let session = if is_new { &visitor.next_session_id } else { &visitor.session_id };
    // If the key was retired meanwhile, that may have come too early to end this session.
    if cx.read(|state| {
        state.sites().site(scope).is_some_and(|now| site.keys.iter().any(|key| !now.keys.contains(key)))
    }) {
        succession::log_out(&cx.calls.log, session).await?;
        return Err(SiteError::Unauthenticated(
            "the site's keys have just changed: sign in again".to_owned(),
        ));
    }
    if let Some(user) = cx.read(|state| state.user_of(session)) {
        keep_claims(cx, (key, user), &identity, &asked.language).await?;
        take_along(cx, scope, session).await?;
    }
    Ok(v1::SiteReply { session: session.clone(), ..Default::default() })
}

/// Stores the token's id and address, where these have changed.
async fn keep_claims(
    cx: &Context<'_>,
    (key, user_id): (Key, u32),
    identity: &token::Identity,
    language: &str,
) -> Result<(), SiteError> {
    let (site, mut store, mut remove) = (key.scope, Vec::new(), Vec::new());
    let (is_known, before) = cx.read(|state| {
        let sites = state.sites();
        (sites.sub(site, user_id) == Some(&identity.sub), sites.contact(site, user_id).cloned())
    });
    if !is_known {
        let known = v1::SiteIdentity { user_id, sub: identity.sub.clone() };
        store.push(Entry::new(site, key.id, Value::Identity(known)));
    }

    let verified = identity.email.clone().map(|email| v1::Contact {
        user_id,
        email,
        is_confirmed: true,
        is_shown: true,
        language: Words::or_english(language).code().to_owned(),
        source: ContactSource::Token.into(),
        ..Default::default()
    });
    let entry = |contact| Entry::of(site, Value::Contact(contact));
    // A full table must keep nobody from signing on.
    let has_room = before.is_some() || cx.read(|state| state.has_room_in(site, Kind::Contact, 1024));
    match contact_after(before.clone(), verified) {
        after if after == before || !has_room => {}
        Some(after) => store.push(entry(after)),
        None => remove.extend(before.map(|before| entry(before).to_wire())),
    }
    if store.is_empty() && remove.is_empty() { Ok(()) } else { cx.change(site, 0, store, remove).await }
}

/// How a user is mailed after a token with this address, or without one. Their own choices stand: of an address, and of no mail.
fn contact_after(before: Option<v1::Contact>, verified: Option<v1::Contact>) -> Option<v1::Contact> {
    match (before, verified) {
        (Some(own), _) if own.source() != ContactSource::Token && own.is_confirmed => Some(own),
        (Some(before), Some(verified)) => {
            Some(v1::Contact { topics: before.topics, refused: before.refused, ..verified })
        }
        (Some(own), None) if own.source() != ContactSource::Token => Some(own),
        (Some(before), None) => before.topics.is_some().then(|| v1::Contact {
            email: String::new(),
            is_confirmed: false,
            ..before
        }),
        (None, verified) => verified,
    }
}

/// Gives the user of `session` the conversations that the caller has had as a guest.
async fn take_along(cx: &Context<'_>, site: Scope, session: &str) -> Result<(), SiteError> {
    let (guests, heir): (Vec<Guest>, _) = cx.read(|state| {
        (succession::guests_at(state, site, cx.session_id()).collect(), Heir::of(state, session))
    });
    let Some(heir) = heir else { return Ok(()) };
    for guest in &guests {
        succession::hand_over(&cx.calls.log, *guest, &heir, cx.deadline).await?;
    }
    // Whoever uses this browser next must not be the author of these messages.
    let is_over =
        |guest: &Guest| guest.way.is_none() && cx.read(|state| is_absorbed(state, guest.user, heir.user));
    if guests.iter().any(is_over) {
        succession::log_out(&cx.calls.log, cx.session_id()).await?;
        cx.catch_up().await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_renews_a_session_at_most_once_an_hour() {
        let session = v1::SessionRecord { ends_at_s: SIGN_ON_LASTS_S, ..Default::default() };
        let is_due_after = |minutes: u64| is_renewal_due(&session, HubTime(minutes * 60_000));
        assert_eq!([0, 59, 61, 23 * 60].map(is_due_after), [false, false, true, true]);
    }

    #[test]
    #[rustfmt::skip]
    fn a_tokens_address_yields_to_its_users_own_choices() {
        let contact = |email: &str, source: ContactSource, is_confirmed| v1::Contact {
            email: email.to_owned(), source: source.into(), is_confirmed, ..Default::default()
        };
        let token = |email| Some(contact(email, ContactSource::Token, !email.is_empty()));
        let own = |is_confirmed| Some(contact("own", ContactSource::Unspecified, is_confirmed));
        let silent = |email| token(email).map(|one| v1::Contact { topics: Some(v1::Topics::default()), ..one });
        for (before, verified, after) in [
            (None,          token("new"), token("new")),
            (token("old"),  token("new"), token("new")),
            (token("old"),  None,         None),
            (own(true),     token("new"), own(true)),
            (own(false),    token("new"), token("new")),
            (own(false),    None,         own(false)),
            (silent("old"), token("new"), silent("new")),
            (silent("old"), None,         silent("")),
            (silent(""),    token("new"), silent("new")),
        ] {
            assert_eq!(contact_after(before.clone(), verified.clone()), after, "{before:?} {verified:?}");
        }
    }
}
