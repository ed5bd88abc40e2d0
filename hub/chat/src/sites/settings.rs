//! Checks a site's settings as owners type them, and says what has changed.

use loop_hub_gateway::SiteError;
use loop_net::typography::with_lowercase_scheme;
use loop_proto::v1;

use crate::screening::origins;

const NAME_CHARS_MAX: usize = 100;
const ORIGINS_MAX: usize = 50;
const WORDS_MAX: usize = 500;
const WORD_CHARS_MAX: usize = 50;
const URL_BYTES_MAX: usize = 500;
const SLOW_MODE_S_MAX: u32 = 86_400;
const DELAY_S_MAX: u32 = 3600;
const NOTICE_CHARS_MAX: usize = 500;

/// The settings as they are stored. Empty lines and repetitions go; anything else that does not fit is an error.
pub(super) fn normalize(typed: v1::SiteSettings) -> Result<v1::SiteSettings, SiteError> {
    let invalid = |why: String| Err(SiteError::Invalid(why));
    let name = typed.name.trim().to_owned();
    if !(1..=NAME_CHARS_MAX).contains(&name.chars().count()) || name.contains(char::is_control) {
        return invalid(format!("a site's name has 1 to {NAME_CHARS_MAX} characters, on one line"));
    }
    let mut allowed = Vec::new();
    for origin in distinct(&typed.origins) {
        match origins::normalize(&origin) {
            Some(origin) => allowed.push(origin),
            None => {
                return invalid(format!(
                    "{origin:?} is no origin: write it as https://example.org, or https://*.example.org"
                ));
            }
        }
    }
    let (origins, hold_words) = (distinct(&allowed), distinct(&typed.hold_words));
    if origins.len() > ORIGINS_MAX {
        return invalid(format!("a site has at most {ORIGINS_MAX} origins"));
    }
    if hold_words.len() > WORDS_MAX || hold_words.iter().any(|word| word.chars().count() > WORD_CHARS_MAX) {
        return invalid(format!(
            "a site lists at most {WORDS_MAX} words, of at most {WORD_CHARS_MAX} characters"
        ));
    }
    if typed.slow_mode_s > SLOW_MODE_S_MAX {
        return invalid(format!("slow mode is at most {SLOW_MODE_S_MAX} seconds"));
    }
    Ok(v1::SiteSettings { name, origins, hold_words, privacy_url: privacy_url(&typed.privacy_url)?, ..typed })
}

/// The same for the settings of support.
pub(super) fn normalize_support(typed: v1::SupportSettings) -> Result<v1::SupportSettings, SiteError> {
    let [greeting, away_notice] = [&typed.greeting, &typed.away_notice].map(|text| text.trim().to_owned());
    if typed.mail_delay_s > DELAY_S_MAX {
        return Err(SiteError::Invalid(format!("mail waits at most {DELAY_S_MAX} seconds")));
    }
    if [&greeting, &away_notice].iter().any(|text| text.chars().count() > NOTICE_CHARS_MAX) {
        return Err(SiteError::Invalid(format!(
            "a greeting or a notice has at most {NOTICE_CHARS_MAX} characters"
        )));
    }
    Ok(v1::SupportSettings { greeting, away_notice, ..typed })
}

/// Changes the settings that `change` has. Returns the detail for the log.
pub(super) fn apply(change: &v1::SettingsChange, site: &mut v1::SiteRecord) -> Result<String, SiteError> {
    let (change, before) = (change.clone(), site.clone());
    let (settings, support) = (before.settings.unwrap_or_default(), before.support.unwrap_or_default());
    let (old, old_support) = (settings.clone(), support.clone());
    let new = normalize(v1::SiteSettings {
        name: change.name.unwrap_or(old.name),
        origins: change.origins.map_or(old.origins, |list| list.values),
        slow_mode_s: change.slow_mode_s.unwrap_or(old.slow_mode_s),
        accounts_only: change.accounts_only.unwrap_or(old.accounts_only),
        hold_first: change.hold_first.unwrap_or(old.hold_first),
        hold_links: change.hold_links.unwrap_or(old.hold_links),
        hold_words: change.hold_words.map_or(old.hold_words, |list| list.values),
        allow_floods: change.allow_floods.unwrap_or(old.allow_floods),
        privacy_url: change.privacy_url.unwrap_or(old.privacy_url),
    })?;
    let new_support = normalize_support(v1::SupportSettings {
        mail: change.mail.unwrap_or(old_support.mail),
        mail_delay_s: change.mail_delay_s.unwrap_or(old_support.mail_delay_s),
        greeting: change.greeting.unwrap_or(old_support.greeting),
        away_notice: change.away_notice.unwrap_or(old_support.away_notice),
    })?;

    let details = [changes(&settings, &new), changes(&support, &new_support)];
    site.settings = Some(new);
    if new_support != support {
        site.support = Some(new_support);
    }
    Ok(Vec::from_iter(details.into_iter().filter(|detail| !detail.is_empty())).join("; "))
}

/// Visitors get it as a link, so it must be no script.
pub(super) fn privacy_url(typed: &str) -> Result<String, SiteError> {
    let url = with_lowercase_scheme(typed.trim());
    let host = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"));
    let is_address = host.is_some_and(|host| !host.is_empty())
        && !url.contains(|c: char| c.is_whitespace() || c.is_control());
    match url.is_empty() || is_address && url.len() <= URL_BYTES_MAX {
        true => Ok(url),
        false => Err(SiteError::Invalid(format!(
            "the address of a privacy notice begins with https://, and has no blank and at most {URL_BYTES_MAX} characters"
        ))),
    }
}

fn distinct(lines: &[String]) -> Vec<String> {
    let mut seen = std::collections::BTreeSet::new();
    lines
        .iter()
        .map(|line| line.trim())
        .filter(|line| !line.is_empty() && seen.insert(*line))
        .map(str::to_owned)
        .collect()
}

/// For the log: each changed setting with its value before and after, so that the owner can undo it. Long lists are only counted.
pub(super) fn changes<T: serde::Serialize>(before: &T, after: &T) -> String {
    let [before, after] = [before, after].map(|settings| serde_json::to_value(settings).unwrap_or_default());
    let shown = |value: &serde_json::Value| match value.as_array() {
        Some(list) if value.to_string().len() > 200 => format!("{} entries", list.len()),
        _ => value.to_string(),
    };
    let changed = after.as_object().into_iter().flatten().filter(|(name, value)| before[name] != **value);
    changed
        .map(|(name, value)| format!("{name}: {} → {}", shown(&before[name]), shown(value)))
        .collect::<Vec<_>>()
        .join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_taken_as_phones_type_it() {
        assert_eq!(privacy_url("Https://example.org/P").unwrap(), "https://example.org/P");
    }
}
