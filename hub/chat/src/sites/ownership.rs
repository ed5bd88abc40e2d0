//! What owners and operators decide: sites, their settings and keys.

use data_encoding::HEXLOWER;
use loop_atomjump::{escape::attr, post::Post};
use loop_hub_gateway::SiteError;
use loop_proto::{sites::Scope, v1};
use loop_raft_store::machine::{
    Account, HubState, Mailbox,
    sites::{Destination, Entry, Kind, Queue, SiteRole, Value},
};

use super::{
    confinement,
    context::{Context, NO_SITE, Reply, page},
    conversations, inbox,
    invitations::NewOwner,
    settings::{self, Stored, checks},
};
use crate::screening::{filters, origins};

/// Sites that one account makes for itself.
const SITES_PER_OWNER_MAX: usize = 20;
/// The entries that are stored with a new site, such as its owner's invitation, take less than this together.
const COMPANIONS_BYTES_MAX: u64 = 2048;
const CREATORS: [&str; 3] = ["accounts", "confirmed", "operator"];

pub(super) fn log_in_first() -> SiteError {
    SiteError::Unauthenticated("this needs an account: log in first".to_owned())
}

/// Returns the policy that holds for the caller. The operator is shown the one for strangers.
fn policy(cx: &Context<'_>, state: &HubState) -> v1::SitePolicy {
    cx.calls.policy_for(state, cx.call.visitor.as_ref().is_some_and(|visitor| visitor.is_local))
}

/// The caller's own user, if the operator lets them make a site.
fn creator(cx: &Context<'_>, state: &HubState) -> Result<u32, SiteError> {
    let account = state
        .session(cx.session_id())
        .and_then(|session| state.accounts().get(&session.email))
        .ok_or_else(log_in_first)?;
    let policy = policy(cx, state);
    if !policy.enabled || policy.creators == "operator" {
        return Err(SiteError::Forbidden("only the operator of this server makes sites: ask them for one"));
    }
    if policy.creators == "confirmed" && !account.is_confirmed {
        return Err(SiteError::Forbidden(
            "confirm your address first, by the link in the mail that was sent to it",
        ));
    }
    if state.sites_owned_by(account.user).count() >= SITES_PER_OWNER_MAX {
        return Err(SiteError::Conflict(format!(
            "an account makes at most {SITES_PER_OWNER_MAX} sites: ask the operator for more"
        )));
    }
    Ok(account.user)
}

fn new_key(cx: &Context<'_>) -> String {
    HEXLOWER.encode(&[cx.random(), cx.random()].concat())
}

pub(super) async fn create(cx: &Context<'_>, asked: v1::CreateSite) -> Reply {
    let rules = v1::SiteSettings { name: asked.name, origins: asked.origins, ..Default::default() };
    let settings = Stored { rules, ..Default::default() }.checked().map(|stored| stored.rules);
    let creator = match cx.role {
        SiteRole::Operator => None,
        _ if !asked.owner_email.is_empty() => {
            return Err(SiteError::Forbidden("only an operator makes sites for others"));
        }
        _ => Some(cx.read(|state| creator(cx, state))?),
    };
    let mut settings = settings?;
    // Where the twins would be too many, the typed ones stay alone.
    settings.origins =
        checks::origins(origins::with_www(settings.origins.clone())).unwrap_or(settings.origins);
    let mut site = v1::SiteRecord {
        version: cx.new_version(),
        moderators: Vec::new(),
        settings: Some(settings),
        keys: vec![new_key(cx)],
        secret: [cx.random(), cx.random()].concat().into(),
        desk: asked.desk,
        support: Some(v1::SupportSettings { mail: true, ..Default::default() }),
        ..Default::default()
    };
    let scope = Scope::new_site(cx.random());
    let record =
        asked.confinement.map(|asked| cx.read(|state| confinement::record(state, asked))).transpose()?;
    let confined = v1::Confinement { confined: true, members_only: false };
    let record =
        record.or_else(|| cx.read(|state| confinement::record(state, confined)).ok().filter(|_| asked.desk));

    // The owner is named last, so that a refusal leaves no stand-in behind.
    let (owner, role) = if let Some(user) = creator {
        (NewOwner::known(user), SiteRole::Owner)
    } else {
        cx.read(|state| check_room(state, scope, &site))?;
        (NewOwner::named(cx, &asked.owner_email).await?, SiteRole::Operator)
    };
    site.owner = owner.user;
    let values = [Value::Site(Box::new(site))].into_iter().chain(record.map(Value::Confinement));
    let entries = values.map(|value| Entry::of(scope, value)).chain(owner.invitation(cx, scope));
    cx.change_with_extras(scope, 0, entries, Vec::new(), Some(first_extras(cx, owner.user))).await?;
    Ok(owner.tell(cx, &scope.site_id(), shown(cx, scope, role)?))
}

/// Tells the operator which quota has no room for a new site.
fn check_room(state: &HubState, scope: Scope, site: &v1::SiteRecord) -> Result<(), SiteError> {
    let bytes = Entry::of(scope, Value::Site(Box::new(site.clone()))).bytes() + COMPANIONS_BYTES_MAX;
    let quota = if state.sites().all().len() as u64 >= state.bounds().sites_max {
        "sites"
    } else if !state.has_room_in(scope, Kind::Site, bytes) {
        "sites-bytes"
    } else {
        return Ok(());
    };
    Err(SiteError::Conflict(format!(
        "the quota {quota} is used up: remove a site, or raise the quota with `hubctl bounds set {quota}=…`"
    )))
}

/// Returns the extras of a new site.
fn first_extras(cx: &Context<'_>, owner: u32) -> v1::SiteExtras {
    // Whoever has signed up at a hub with a mail server has got the link already.
    let awaits_welcome = !cx.calls.sends_mail() && cx.read(|state| needs_welcome(state, owner));
    v1::SiteExtras { theme: "page".to_owned(), awaits_welcome, ..Default::default() }
}

/// Returns whether a user who gets a site is to be asked by mail to confirm their address. One such mail is enough for all their sites.
pub(super) fn needs_welcome(state: &HubState, owner: u32) -> bool {
    let is_unconfirmed = state.accounts().of_user(owner).is_some_and(|account| !account.is_confirmed);
    is_unconfirmed && state.sites_owned_by(owner).next().is_none()
}

pub(super) fn list(cx: &Context<'_>, asked: v1::ListPage) -> Reply {
    cx.read(|state| {
        let account = state.session(cx.session_id()).filter(|session| !session.email.is_empty());
        let (scopes, more) = match account {
            _ if cx.role == SiteRole::Operator => page(state.sites().all(), asked),
            Some(session) => page(state.sites().of_staff(session.user_id), asked),
            None => (Vec::new(), false),
        };
        let role = |scope| {
            if cx.role == SiteRole::Operator { cx.role } else { state.site_role(scope, cx.session_id()) }
        };
        let listed = |scope| {
            Some(v1::SiteInfo {
                keys: Vec::new(),
                webhooks: Vec::new(),
                ..info(cx, state, scope, role(scope))?
            })
        };
        let sites = scopes.into_iter().filter_map(listed).collect();
        Ok(v1::SiteReply {
            sites,
            more,
            policy: Some(policy(cx, state)),
            sends_mail: cx.calls.sends_mail(),
            ..Default::default()
        })
    })
}

pub(super) fn show(cx: &Context<'_>) -> Reply {
    shown(cx, cx.require(SiteRole::Moderator)?, cx.role)
}

pub(super) fn shown(cx: &Context<'_>, scope: Scope, role: SiteRole) -> Reply {
    let site = cx.read(|state| info(cx, state, scope, role)).ok_or(NO_SITE)?;
    Ok(v1::SiteReply { sites: vec![site], ..Default::default() })
}

fn info(cx: &Context<'_>, state: &HubState, scope: Scope, role: SiteRole) -> Option<v1::SiteInfo> {
    let (site, id) = (state.sites().site(scope)?, scope.site_id());
    let count = |kind| u32::try_from(state.sites().usage(scope, kind).0).unwrap_or(u32::MAX);
    let (hub, title) = (attr(&cx.call.base_url), attr(&site.settings.as_ref()?.name));
    Some(v1::SiteInfo {
        embed: format!(
            r#"<script src="{hub}/embed.js" data-forum="{id}/chat" data-title="{title}" data-site="{id}" async></script>"#
        ),
        id,
        role: role.name().to_owned(),
        settings: site.settings.clone(),
        staff: staff(state, scope, role),
        keys: if role >= SiteRole::Owner { site.keys.clone() } else { Vec::new() },
        forums: count(Kind::Forum),
        inbox: inbox::count(state, scope),
        counts: Some(conversations::counts(state.sites(), scope, state.user_of(cx.session_id()))),
        bots: list_bots(state, scope),
        prefixes: state.sites().extras().get(scope).map(|extras| extras.prefixes.clone()).unwrap_or_default(),
        desk: site.desk,
        support: Some(site.support.clone().unwrap_or_default()),
        mail: Some(cx.mail_status(state, scope, state.session(cx.session_id()).map(|one| one.user_id))),
        webhooks: if role >= SiteRole::Owner { list_webhooks(state, scope, site) } else { Vec::new() },
        reply_to: state.mailbox(scope, Mailbox::OF_SITE).filter(|_| role >= SiteRole::Owner).map(|to| {
            v1::ReplyAddressInfo {
                email: to.email.to_owned(),
                confirmed: to.is_confirmed,
                refused: to.is_refused,
            }
        }),
        confinement: Some(state.sites().confinement(scope).unwrap_or_default().into()),
        invitations: state
            .sites()
            .of_kind(scope, Kind::Invitation)
            .filter(|entry| role >= SiteRole::Owner && entry.expires_at_s > cx.now.seconds())
            .map(|entry| v1::StaffInvitationInfo {
                id: HEXLOWER.encode(&entry.key.id),
                until_s: entry.expires_at_s,
            })
            .collect(),
    })
}

fn list_webhooks(state: &HubState, site: Scope, record: &v1::SiteRecord) -> Vec<v1::WebhookInfo> {
    let info = |hook: &v1::Webhook| v1::WebhookInfo {
        id: hook.id,
        url: hook.url.clone(),
        topics: hook.topics,
        format: if hook.is_text { "text" } else { "json" }.to_owned(),
        secret: hook.secret.clone(),
        waiting: state.sites().queue_length(Queue { site, to: Destination::Webhook(hook.id) }),
        failed: state.sites().queue_length(Queue { site, to: Destination::Failed(hook.id) }),
        off: hook.is_off,
    };
    record.webhooks.iter().map(info).collect()
}

fn list_bots(state: &HubState, site: Scope) -> Vec<v1::BotInfo> {
    let info = |(user_id, bot): (u32, &v1::SiteBot)| v1::BotInfo {
        user_id,
        name: bot.name.clone(),
        right: bot.right().name().to_owned(),
        created_at_s: bot.created_at_s,
    };
    state.bots(site).map(info).collect()
}

/// A scope's owner and moderators, as somebody with this role sees them.
pub(super) fn staff(state: &HubState, scope: Scope, role: SiteRole) -> Vec<v1::StaffMember> {
    let moderators = state.sites().site(scope).into_iter().flat_map(|site| site.moderators.iter().copied());
    let accounts =
        state.owner_of(scope).into_iter().chain(moderators).filter_map(|user| state.accounts().of_user(user));
    let member = |account: &Account| v1::StaffMember {
        user_id: account.user,
        role: state.user_role(scope, account.user).name().to_owned(),
        name: if role > SiteRole::Visitor {
            loop_atomjump::display_name(&account.name, Some(account.user))
        } else {
            String::new()
        },
        email: if role >= SiteRole::Owner { account.email.clone() } else { String::new() },
        unconfirmed: role >= SiteRole::Owner && !account.is_confirmed,
    };
    accounts.map(member).collect()
}

/// Changes a site's record, unless somebody else has meanwhile. `edit` returns the detail for the log.
pub(super) async fn update(
    cx: &Context<'_>,
    (role, action): (SiteRole, &str),
    edit: impl FnOnce(&mut v1::SiteRecord) -> Result<String, SiteError>,
) -> Reply {
    let (scope, before) = cx.require_site(role)?;
    let mut site = before.clone();
    let detail = edit(&mut site)?;
    if site != before {
        site.version = cx.new_version();
        let store = [Entry::of(scope, Value::Site(Box::new(site)))]
            .into_iter()
            .chain(cx.event(scope, action, detail));
        cx.change(scope, before.version, store, Vec::new()).await?;
    }
    shown(cx, scope, cx.role)
}

/// Serves the actions that change settings, which answer with the site.
pub(super) async fn change_settings(
    cx: &Context<'_>,
    who: (SiteRole, &str),
    apply: impl Fn(&mut Stored),
) -> Reply {
    settings::edit(cx, who, apply).await?;
    show(cx)
}

pub(super) fn try_text(cx: &Context<'_>, asked: v1::TryText) -> Reply {
    let (_, site) = cx.require_site(SiteRole::Owner)?;
    // A name is not needed for this.
    let named = asked.settings.map(|typed| v1::SiteSettings { name: "-".to_owned(), ..typed });
    let typed = named.map(|rules| Stored { rules, ..Default::default() }.checked()).transpose()?;
    let settings = typed.map(|typed| typed.rules).or(site.settings).unwrap_or_default();
    Post::new("", &asked.text).check().map_err(|error| SiteError::Invalid(error.to_string()))?;
    let found = filters::find(&settings, &[&asked.text]);
    let verdict =
        found.map(|found| v1::TextVerdict { reason: found.reason.to_owned(), word: found.word.to_owned() });
    Ok(v1::SiteReply { verdict: Some(verdict.unwrap_or_default()), ..Default::default() })
}

pub(super) async fn rotate_key(cx: &Context<'_>) -> Reply {
    let edit = |site: &mut v1::SiteRecord| {
        // Dropping the older one could lock out a server that still signs with it.
        if site.keys.len() > 1 {
            return Err(SiteError::Conflict("the site has two keys: retire the older one first".to_owned()));
        }
        site.keys.insert(0, new_key(cx));
        Ok(String::new())
    };
    update(cx, (SiteRole::Owner, "rotate_key"), edit).await
}

pub(super) async fn retire_key(cx: &Context<'_>) -> Reply {
    let edit = |site: &mut v1::SiteRecord| {
        site.keys.truncate(1);
        Ok(String::new())
    };
    update(cx, (SiteRole::Owner, "retire_key"), edit).await
}

pub(super) fn list_log(cx: &Context<'_>, asked: v1::ListPage) -> Reply {
    let (scope, _) = cx.require_site(SiteRole::Owner)?;
    let event = |entry: &std::sync::Arc<Entry>| {
        if let Value::Event(event) = &entry.value { Some((**event).clone()) } else { None }
    };
    let (log, more) =
        cx.read(|state| page(state.sites().of_kind(scope, Kind::Event).rev().filter_map(event), asked));
    Ok(v1::SiteReply { log, more, ..Default::default() })
}

pub(super) async fn set_policy(cx: &Context<'_>, policy: v1::SitePolicy) -> Reply {
    if cx.role != SiteRole::Operator {
        return Err(SiteError::Forbidden("only an operator can do this"));
    }
    if !CREATORS.contains(&policy.creators.as_str()) {
        return Err(SiteError::Invalid(format!("creators is one of {}", CREATORS.join(", "))));
    }
    let before = cx.read(HubState::stored_policy);
    let privacy_url = checks::privacy_url(policy.privacy_url.clone()).map_err(SiteError::Invalid)?;
    let stored = if policy.is_default {
        v1::SitePolicy { enabled: policy.enabled, privacy_url, ..before }
    } else {
        let closes_realtime = closes_realtime(&before, &policy);
        v1::SitePolicy { privacy_url, closes_realtime, ..policy }
    };
    cx.change(Scope::GROUP, 0, [Entry::of(Scope::GROUP, Value::Policy(stored))], Vec::new()).await?;
    Ok(v1::SiteReply { policy: Some(cx.read(|state| self::policy(cx, state))), ..Default::default() })
}

/// Only the switch to sites-only closes Socket.IO, so a server that was sites-only under an earlier release keeps its clients.
const fn closes_realtime(before: &v1::SitePolicy, asked: &v1::SitePolicy) -> bool {
    asked.sites_only && (!before.sites_only || before.closes_realtime)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_switch_to_sites_only_closes_socket_io() {
        let open = v1::SitePolicy::default();
        let sites_only = v1::SitePolicy { sites_only: true, ..open.clone() };
        let closed = v1::SitePolicy { closes_realtime: true, ..sites_only.clone() };
        let reopened = v1::SitePolicy { sites_only: false, ..closed.clone() };
        for (case, before, asked, expected) in [
            ("the switch", &open, &sites_only, true),
            ("another change after an upgrade", &sites_only, &sites_only, false),
            ("another change that omits the flag", &closed, &sites_only, true),
            ("the switch back", &closed, &reopened, false),
        ] {
            assert_eq!(closes_realtime(before, asked), expected, "{case}");
        }
    }
}
