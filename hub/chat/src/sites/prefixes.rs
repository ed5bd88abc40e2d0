//! A *prefix* gives a site all future forums whose names begin with it, such as one for each page of a website.
//!
//! Only the operator grants one, because it takes those names away from everybody else.

use loop_hub_gateway::{CallError, SiteError};
use loop_proto::{sites::check_prefix, v1};
use loop_raft_store::machine::{
    HubState, level,
    sites::{Entry, SiteRole, Value},
};

use super::{
    context::{Context, Reply},
    ownership::shown,
};

const PER_SITE_MAX: usize = 16;

pub(super) async fn add(cx: &Context<'_>, prefix: &str) -> Reply {
    let (scope, site) = cx.require_site(SiteRole::Operator)?;
    check_prefix(prefix).map_err(|why| SiteError::Invalid(why.to_owned()))?;
    if site.desk {
        return Err(SiteError::Conflict("a support desk has only its visitors' own forums".to_owned()));
    }
    if cx.read(HubState::level) < level::RELEASE_2_0 {
        return Err(CallError::Upgrading.into());
    }

    let overlap = cx.read(|state| {
        let (other, holder) = state.sites().extras().overlap(prefix.as_bytes())?;
        Some((String::from_utf8_lossy(other).into_owned(), holder))
    });
    match overlap {
        Some((other, holder)) if holder == scope && other == prefix => shown(cx, scope, cx.role),
        Some((other, holder)) => Err(SiteError::Conflict(format!(
            "this prefix overlaps {other}, which the site {} holds",
            holder.site_id()
        ))),
        None => edit(cx, site, ("add_prefix", prefix), |held| held.push(prefix.to_owned())).await,
    }
}

pub(super) async fn remove(cx: &Context<'_>, prefix: &str) -> Reply {
    let (scope, site) = cx.require_site(SiteRole::Operator)?;
    let own = Some((prefix.as_bytes(), scope));
    if !cx.read(|state| state.sites().extras().prefix_of(prefix.as_bytes()) == own) {
        return Err(SiteError::NotFound("the site does not hold this prefix"));
    }
    edit(cx, site, ("remove_prefix", prefix), |held| held.retain(|other| other != prefix)).await
}

/// Changes the prefixes of a site, unless its record has changed since the caller has read it.
async fn edit(
    cx: &Context<'_>,
    mut site: v1::SiteRecord,
    (action, prefix): (&str, &str),
    change: impl FnOnce(&mut Vec<String>),
) -> Reply {
    let scope = cx.require(SiteRole::Operator)?;
    let stored = cx.read(|state| state.sites().extras().get(scope).cloned());
    let mut extras = stored.as_deref().cloned().unwrap_or_default();
    change(&mut extras.prefixes);
    if extras.prefixes.len() > PER_SITE_MAX {
        return Err(SiteError::Conflict(format!("a site holds at most {PER_SITE_MAX} prefixes")));
    }

    let version = std::mem::replace(&mut site.version, cx.new_version());
    let record = Entry::of(scope, Value::Site(Box::new(site)));
    let entries = [record].into_iter().chain(cx.event(scope, action, prefix));
    cx.change_with_extras(scope, version, entries, Vec::new(), Some(extras)).await?;
    shown(cx, scope, cx.role)
}
