//! `hubctl site set` and `hubctl site show`. A change has only the settings that were named.

use std::io::{Read, Write};

use loop_admin::AdminError;
use loop_net::settings::decode;
use loop_proto::v1::{self, NoArguments, site_request::Action};

use super::environment::Run;
use crate::{args::site::SetSite, view::SiteView};

impl<I: Read, O: Write, E: Write> Run<I, O, E> {
    pub(super) async fn show_site(&mut self, id: &str) -> Result<(), AdminError> {
        let site = self.site_info(id).await?;
        let all_settings = self.admin.settings(id, v1::Settings::default()).await?;
        self.print(&SiteView::Site {
            site: Box::new(site),
            all_settings: Some(Box::new(all_settings)),
            invitation: None,
        })
    }

    pub(super) async fn set_site(&mut self, set: SetSite) -> Result<(), AdminError> {
        let id = set.site.clone();
        self.admin.settings(&id, change_of(set)).await?;
        self.show_site(&id).await
    }

    async fn site_info(&self, id: &str) -> Result<v1::SiteInfo, AdminError> {
        Ok(self.ask_site(id, "", Action::Show(NoArguments {})).await?.sites.pop().unwrap_or_default())
    }
}

fn change_of(set: SetSite) -> v1::Settings {
    let list = |values| v1::TextList { values };
    v1::Settings {
        name: set.name,
        origins: set.origins.map(list),
        slow_mode_s: set.slow_mode,
        accounts_only: set.accounts_only,
        hold_first: set.hold_first,
        hold_links: set.hold_links,
        hold_words: set.hold_words.as_deref().map(words_of).map(list),
        allow_floods: set.allow_floods,
        only_team_opens_forums: set.only_team_opens_forums,
        privacy_url: set.privacy_url,
        mail: set.mail,
        mail_delay_s: set.mail_delay,
        greeting: set.greeting,
        away_notice: set.away_notice,
        color: set.color,
        theme: set.theme,
        position: set.position,
        button_text: set.button_text,
        logo: set.logo,
        time_zone: set.time_zone,
        hours: set.hours.map(list),
        closed_dates: set.closed_dates.map(list),
        saved_replies: set.saved_replies,
    }
}

/// People paste lists with a word on each line, or with the commas and semicolons of their own script.
fn words_of(between_commas: &[String]) -> Vec<String> {
    let pasted = between_commas.join("\n");
    // The shell may have taken the list from a file, so it is decoded like one.
    let list = decode(pasted.as_bytes()).unwrap_or(pasted);
    let words = list.split(|c| "\n\r;，；、､،؛".contains(c)).map(str::trim);
    words.filter(|word| !word.is_empty()).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn word_lists_are_taken_as_people_save_them() {
        for list in ["a b\nc", "\u{feff}a b\r\nc\r\n", "a b; c", "a b，c", "a b، c"] {
            assert_eq!(words_of(&[list.to_owned()]), ["a b", "c"], "{list}");
        }
    }
}
