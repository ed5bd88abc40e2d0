//! The questions of `moves.proto` and about settings, which hubs up to release 0.4.0 do not know.

use std::time::Duration;

use bytes::Bytes;
use loop_proto::v1;

use super::{
    admin::{Admin, Client},
    backups::{if_known, known},
    error::AdminError,
};

/// A hub may have to ask several peers for a page of a forum.
const FOUND_WITHIN: Duration = Duration::from_secs(90);

impl Admin {
    /// Returns the details of all forums, accounts and sites, or `None` if the hub is of a release that lists none.
    pub async fn details(&self) -> Result<Option<v1::Details>, AdminError> {
        let mut all = v1::Details::default();
        let mut next = Some(v1::ListDetailsRequest::default());
        while let Some(request) = next {
            let ask = |mut hub: Client, request| async move { if_known(hub.list_details(request).await) };
            let Some(page) = self.ask(request, ask).await? else { return Ok(None) };
            let details = page.details.unwrap_or_default();
            all.forums.extend(details.forums);
            all.accounts.extend(details.accounts);
            all.sites.extend(details.sites);
            all.plugins_change_texts = details.plugins_change_texts;
            all.is_open_by_choice = details.is_open_by_choice;
            all.pass_key = details.pass_key;
            next = page.next;
        }
        Ok(Some(all))
    }

    /// Hands over some details of a backup. `state` is that of its restore.
    pub async fn restore_details(&self, details: v1::Details, state: Bytes) -> Result<(), AdminError> {
        let ask = |mut hub: Client, request| async move { if_known(hub.restore_details(request).await) };
        known(self.ask(v1::RestoreDetailsRequest { details: Some(details), state }, ask).await?).map(drop)
    }

    /// Returns the images that some messages of a forum show, and that the hubs do not have.
    pub async fn find_images(&self, forum_id: u32, after: u32) -> Result<v1::FindImagesReply, AdminError> {
        let patient = self.waiting(self.within.saturating_add(FOUND_WITHIN));
        let ask = |mut hub: Client, request| async move { if_known(hub.find_images(request).await) };
        known(patient.ask(v1::FindImagesRequest { forum_id, after }, ask).await?)
    }

    /// Makes uploaded files the images of those messages. Returns the images that the hubs have skipped.
    pub async fn adopt_images(
        &self,
        images: Vec<v1::AdoptedImage>,
    ) -> Result<Vec<v1::UploadName>, AdminError> {
        let ask = |mut hub: Client, request| async move { if_known(hub.adopt_found_images(request).await) };
        Ok(known(self.ask(v1::AdoptImages { images }, ask).await?)?.skipped)
    }

    /// Changes the settings that `change` has, and returns all settings of the site, or `None` if the hub does not know this request.
    pub async fn settings(
        &self,
        site: &str,
        change: v1::Settings,
    ) -> Result<Option<v1::Settings>, AdminError> {
        let ask = |mut hub: Client, request| async move { if_known(hub.manage_settings(request).await) };
        self.ask(v1::UpdateSettingsRequest { site: site.to_owned(), settings: Some(change) }, ask).await
    }

    /// Says whether plugins may change texts. With `allow`, it changes that first.
    pub async fn plugin_texts(&self, allow: Option<bool>) -> Result<v1::PluginTextsReply, AdminError> {
        let ask = |mut hub: Client, request| async move { if_known(hub.switch_plugin_texts(request).await) };
        known(self.ask(v1::PluginTextsRequest { allow }, ask).await?)
    }
}
