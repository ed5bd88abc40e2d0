//! The questions of `moves.proto` and about settings.

use std::time::Duration;

use bytes::Bytes;
use loop_proto::v1;

use super::{
    admin::{Admin, ask},
    error::AdminError,
};

/// A hub may have to ask several peers for a page of a forum.
const FOUND_WITHIN: Duration = Duration::from_secs(90);

impl Admin {
    /// Returns the details of all forums, accounts and sites.
    pub async fn details(&self) -> Result<v1::Details, AdminError> {
        let mut all = v1::Details::default();
        let mut next = Some(v1::ListDetailsRequest::default());
        while let Some(request) = next {
            let page = ask!(self, list_details, request)?;
            let details = page.details.unwrap_or_default();
            all.forums.extend(details.forums);
            all.accounts.extend(details.accounts);
            all.sites.extend(details.sites);
            all.plugins_change_texts = details.plugins_change_texts;
            all.is_open_by_choice = details.is_open_by_choice;
            all.pass_key = details.pass_key;
            next = page.next;
        }
        Ok(all)
    }

    /// Hands over some details of a backup. `state` is that of its restore.
    pub async fn restore_details(&self, details: v1::Details, state: Bytes) -> Result<(), AdminError> {
        ask!(self, restore_details, v1::RestoreDetailsRequest { details: Some(details), state }).map(drop)
    }

    /// Returns the images that some messages of a forum show, and that the hubs do not have.
    pub async fn find_images(&self, forum_id: u32, after: u32) -> Result<v1::FindImagesReply, AdminError> {
        let patient = self.waiting(self.within.saturating_add(FOUND_WITHIN));
        ask!(patient, find_images, v1::FindImagesRequest { forum_id, after })
    }

    /// Makes uploaded files the images of those messages. Returns the images that the hubs have skipped.
    pub async fn adopt_images(
        &self,
        images: Vec<v1::AdoptedImage>,
    ) -> Result<Vec<v1::UploadName>, AdminError> {
        Ok(ask!(self, adopt_found_images, v1::AdoptImages { images })?.skipped)
    }

    /// Changes the settings that `change` has, and returns all settings of the site.
    pub async fn settings(&self, site: &str, change: v1::Settings) -> Result<v1::Settings, AdminError> {
        let request = v1::UpdateSettingsRequest { site: site.to_owned(), settings: Some(change) };
        ask!(self, manage_settings, request)
    }

    /// Says whether plugins may change texts. With `allow`, it changes that first.
    pub async fn plugin_texts(&self, allow: Option<bool>) -> Result<v1::PluginTextsReply, AdminError> {
        ask!(self, switch_plugin_texts, v1::PluginTextsRequest { allow })
    }
}
