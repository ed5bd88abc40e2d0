//! Reads a site's settings from the state, and commits changes of them.

use loop_hub_gateway::{CallError, SiteError};
use loop_proto::{sites::Scope, v1};
use loop_raft_store::machine::{
    HubState, level,
    sites::{Entry, SiteRole, Value},
};

use super::{
    super::context::{Context, NO_SITE},
    table::Stored,
};

/// Changes a site's settings, if the caller has this role, and logs that as this action.
///
/// What somebody else changes in the same moment stays: `apply` then runs again, on top of their change.
pub(in super::super) async fn edit(
    cx: &Context<'_>,
    (role, action): (SiteRole, &str),
    apply: impl Fn(&mut Stored),
) -> Result<(), SiteError> {
    loop {
        let (scope, mut site, before) = load(cx, role)?;
        let mut typed = before.clone();
        apply(&mut typed);
        let after = typed.checked()?;
        let differences = after.differences(&before, cx.role)?;
        if after == before {
            return Ok(());
        }

        let extras = (after.extras != before.extras).then_some(after.extras);
        let is_new_in_2_0 =
            |extras: &v1::SiteExtras| extras.only_team_opens_forums || !extras.closed_dates.is_empty();
        if extras.as_ref().is_some_and(is_new_in_2_0) && cx.read(HubState::level) < level::RELEASE_2_0 {
            return Err(CallError::Upgrading.into());
        }
        let version = std::mem::replace(&mut site.version, cx.new_version());
        site.settings = Some(after.rules);
        if after.support != before.support {
            site.support = Some(after.support);
        }
        let event = cx.event(scope, action, &differences).filter(|_| !differences.is_empty());
        let entries = [Entry::of(scope, Value::Site(Box::new(site)))].into_iter().chain(event);

        let outcome = cx.change_with_extras(scope, version, entries, Vec::new(), extras).await;
        if !matches!(outcome, Err(SiteError::Conflict(_))) {
            return outcome;
        }
        // The request's deadline ends this loop.
        cx.catch_up().await?;
        if cx.require_site(role)?.1.version == version {
            return outcome;
        }
    }
}

/// Returns the request's site with its record and its settings, both from one state.
pub(super) fn load(cx: &Context<'_>, role: SiteRole) -> Result<(Scope, v1::SiteRecord, Stored), SiteError> {
    let scope = cx.require(role)?;
    cx.read(|state| {
        let site = state.sites().site(scope).ok_or(NO_SITE)?;
        let stored = Stored {
            rules: site.settings.clone().unwrap_or_default(),
            support: site.support.clone().unwrap_or_default(),
            extras: state.sites().extras().get(scope).map(|extras| (**extras).clone()).unwrap_or_default(),
            is_desk: site.desk,
        };
        Ok((scope, site.clone(), stored.with_defaults()))
    })
}
