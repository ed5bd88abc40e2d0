//! A site's settings. `table` declares each of them, and every request that changes one goes through [`edit`].

pub(super) mod checks;
mod closed_dates;
pub(super) mod hours;
pub(super) mod logo;
mod store;
mod table;

use loop_hub_fleet::content::Content;
use loop_hub_gateway::SiteError;
use loop_proto::v1;
use loop_raft_store::machine::sites::SiteRole;
use prost::Message;

pub(super) use self::{store::edit, table::Stored};
use super::context::Context;

/// Changes the settings that `change` has, and returns all of them. An empty change only reads.
pub(super) async fn update(
    cx: &Context<'_>,
    content: &Content,
    mut change: v1::Settings,
) -> Result<v1::Settings, SiteError> {
    let logo = logo::prepare(cx, content, change.logo.take()).await?;
    let apply = |stored: &mut Stored| {
        stored.merge(change.clone());
        if let Some(logo) = &logo {
            logo.put_into(&mut stored.extras);
        }
    };
    if logo.is_some() || change != v1::Settings::default() {
        edit(cx, (SiteRole::Moderator, "configure"), apply).await?;
    }
    Ok(store::load(cx, SiteRole::Moderator)?.2.shown())
}

/// Returns the same change as [`v1::Settings`]. Both messages give their fields the same numbers.
pub(super) fn of_change(change: &v1::SettingsChange) -> v1::Settings {
    v1::Settings::decode(&*change.encode_to_vec()).expect("`Settings` has all fields of `SettingsChange`")
}

/// Returns what every visitor may know of a site's settings.
pub(super) fn appearance(extras: &v1::SiteExtras, now_s: u64, with_logo: bool) -> v1::Appearance {
    let closed = hours::closed(extras, now_s).unwrap_or_default();
    v1::Appearance {
        color: extras.color.clone(),
        theme: extras.theme.clone(),
        position: extras.position.clone(),
        button_text: extras.button_text.clone(),
        logo: if with_logo { extras.logo.clone() } else { String::new() },
        opens_at_s: closed.opens_at_s,
        closed_notice: closed.notice,
    }
}
