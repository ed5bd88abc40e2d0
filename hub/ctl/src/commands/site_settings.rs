//! `hubctl site set` and `hubctl site show`. A change has only the settings that were named.

use std::io::{Read, Write};

use loop_admin::AdminError;
use loop_proto::v1::{self, NoArguments, site_request::Action};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::environment::Run;
use crate::{args::site::SetSite, view::SiteView};

/// Release 0.3.0 has this feature level.
const SINGLE_CHANGES_LEVEL: u32 = 29;

impl<I: Read, O: Write, E: Write> Run<I, O, E> {
    pub(super) async fn show_site(&mut self, id: &str) -> Result<(), AdminError> {
        let site = self.site_info(id).await?;
        let all_settings = self.admin.settings(id, v1::Settings::default()).await?;
        self.print(&SiteView::Site {
            site: Box::new(site),
            all_settings: all_settings.map(Box::new),
            invitation: None,
        })
    }

    pub(super) async fn set_site(&mut self, set: SetSite) -> Result<(), AdminError> {
        let id = set.site.clone();
        let change = change_of(set);
        if self.admin.settings(&id, change.clone()).await?.is_none() {
            let action = self.action_for_older_hub(&id, &change).await?;
            self.ask_site(&id, "", action).await?;
        }
        self.show_site(&id).await
    }

    /// Hubs up to release 0.4.0 know fewer settings, and those up to 0.2.0 take only all of a site's rules at once.
    async fn action_for_older_hub(&self, id: &str, change: &v1::Settings) -> Result<Action, AdminError> {
        if self.admin.status().await?.level >= SINGLE_CHANGES_LEVEL {
            return Ok(Action::ChangeSettings(converted(Value::Object(named(change).collect()))?));
        }
        let before = self.site_info(id).await?.settings.unwrap_or_default();
        Ok(Action::Configure(all_rules(&before, change)?))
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
        saved_replies: set.saved_replies,
    }
}

/// Returns the fields that a change has.
fn named(change: &v1::Settings) -> impl Iterator<Item = (String, Value)> {
    let fields = json!(change).as_object().cloned().unwrap_or_default();
    fields.into_iter().filter(|(_, value)| *value != Value::Null && *value != json!([]))
}

fn all_rules(before: &v1::SiteSettings, change: &v1::Settings) -> Result<v1::SiteSettings, AdminError> {
    let mut rules = json!(before);
    for (name, value) in named(change) {
        rules[name] = value.get("values").unwrap_or(&value).clone();
    }
    converted(rules)
}

/// The older messages refuse a field that they do not have, so no setting is dropped.
fn converted<T: DeserializeOwned>(fields: Value) -> Result<T, AdminError> {
    serde_json::from_value(fields)
        .map_err(|_| AdminError::Usage("upgrade all hubs before you change this setting".to_owned()))
}

/// People paste lists with a word on each line, or with the commas and semicolons of their own script.
fn words_of(between_commas: &[String]) -> Vec<String> {
    let words = between_commas.iter().flat_map(|part| part.split(|c| "\n\r;，；、､،؛".contains(c)));
    let words = words.map(|word| word.trim_start_matches('\u{feff}').trim());
    words.filter(|word| !word.is_empty()).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_older_hub_gets_its_rules_whole_and_no_setting_is_dropped() {
        let before = v1::SiteSettings { name: "Tea".to_owned(), hold_links: true, ..Default::default() };
        let words = vec!["casino".to_owned()];
        let change =
            v1::Settings { hold_words: Some(v1::TextList { values: words.clone() }), ..Default::default() };
        assert_eq!(
            all_rules(&before, &change).unwrap(),
            v1::SiteSettings { hold_words: words, ..before.clone() }
        );
        assert!(all_rules(&before, &v1::Settings { color: Some("#fc0".to_owned()), ..change }).is_err());
    }

    #[test]
    fn word_lists_are_taken_as_people_save_them() {
        for list in ["a b\nc", "\u{feff}a b\r\nc\r\n", "a b; c", "a b，c", "a b، c"] {
            assert_eq!(words_of(&[list.to_owned()]), ["a b", "c"], "{list}");
        }
    }
}
