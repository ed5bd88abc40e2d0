//! The one list of a site's settings: where each is stored, who may change it, and how it is checked.
//!
//! A new setting needs a field in `Settings` and in `SiteExtras`, and a row here. The compiler asks for the row.

use std::collections::{BTreeMap, BTreeSet};

use loop_hub_gateway::SiteError;
use loop_proto::{sites, v1};
use loop_raft_store::machine::sites::SiteRole;
use serde::Serialize;

use super::{checks, closed_dates, hours};

/// Every stored logo begins with this.
pub const LOGO_PREFIX: &str = "data:image/jpeg;base64,";
/// The log has a list in full up to so many bytes of JSON.
const LOGGED_BYTES_MAX: usize = 200;

/// All settings of a site, in the three messages that store them.
#[derive(Clone, Default, PartialEq)]
pub struct Stored {
    pub rules: v1::SiteSettings,
    pub support: v1::SupportSettings,
    pub extras: v1::SiteExtras,
    pub is_desk: bool,
}

macro_rules! settings {
    ($($name:ident in $place:ident by $role:ident: $check:expr,)*) => {
        impl Stored {
            /// Returns the settings as a reply has them.
            pub fn shown(&self) -> v1::Settings {
                v1::Settings { $($name: Field::of(&self.$place.$name),)* }
            }

            /// Takes over the fields that `change` has, as they were typed.
            pub fn merge(&mut self, change: v1::Settings) {
                $(change.$name.merge_into(&mut self.$place.$name);)*
            }

            /// Returns the settings as they are stored, or says which of them does not fit.
            pub fn checked(mut self) -> Result<Self, SiteError> {
                $(self.$place.$name = $check(self.$place.$name).map_err(SiteError::Invalid)?;)*
                self.check_together()?;
                Ok(self)
            }

            /// Describes for the log what has changed, so that the owner can undo it. It fails if `role` may not change that.
            pub fn differences(&self, before: &Self, role: SiteRole) -> Result<String, SiteError> {
                let mut described = Vec::new();
                $(if self.$place.$name != before.$place.$name {
                    if role < SiteRole::$role {
                        return Err(SiteError::Forbidden("only the site's owner can do this"));
                    }
                    let change = Logged::change(&before.$place.$name, &self.$place.$name);
                    described.push(format!("{}: {change}", stringify!($name)));
                })*
                Ok(described.join("; "))
            }
        }
    };
}

settings! {
    name          in rules   by Owner:     checks::name,
    origins       in rules   by Owner:     checks::origins,
    slow_mode_s   in rules   by Moderator: checks::slow_mode,
    accounts_only in rules   by Owner:     Ok,
    hold_first    in rules   by Owner:     Ok,
    hold_links    in rules   by Owner:     Ok,
    hold_words    in rules   by Owner:     checks::words,
    allow_floods  in rules   by Owner:     Ok,
    privacy_url   in rules   by Owner:     checks::privacy_url,
    mail          in support by Owner:     Ok,
    mail_delay_s  in support by Owner:     checks::mail_delay,
    greeting      in support by Owner:     checks::notice,
    away_notice   in support by Owner:     checks::notice,
    color         in extras  by Owner:     checks::color,
    theme         in extras  by Owner:     checks::theme,
    position      in extras  by Owner:     checks::position,
    button_text   in extras  by Owner:     checks::button_text,
    logo          in extras  by Owner:     Ok,
    time_zone     in extras  by Owner:     hours::check_zone,
    hours         in extras  by Owner:     hours::check,
    closed_dates  in extras  by Owner:     closed_dates::check,
    saved_replies in extras  by Moderator: checks::saved_replies,
    only_team_opens_forums in extras by Owner: Ok,
}

impl Stored {
    /// Names the choices that a site without extras has.
    pub fn with_defaults(mut self) -> Self {
        self.extras.theme = checks::or_first(&self.extras.theme, &sites::THEMES);
        self.extras.position = checks::or_first(&self.extras.position, &sites::POSITIONS);
        self
    }

    fn check_together(&self) -> Result<(), SiteError> {
        let has_hours = !self.extras.hours.is_empty() || !self.extras.closed_dates.is_empty();
        if has_hours && !self.is_desk {
            return Err(SiteError::Invalid(
                "only a support desk has opening hours and closed dates".to_owned(),
            ));
        }
        if self.is_desk && self.extras.only_team_opens_forums {
            return Err(SiteError::Invalid(
                "at a support desk, each visitor opens their own forum".to_owned(),
            ));
        }
        if has_hours && self.extras.time_zone.is_empty() {
            return Err(SiteError::Invalid(
                "opening hours and closed dates need a time zone, such as Europe/Berlin".to_owned(),
            ));
        }
        Ok(())
    }
}

/// A field of `Settings` whose stored form is `T`.
trait Field<T> {
    fn of(stored: &T) -> Self;
    fn merge_into(self, stored: &mut T);
}

impl<T: Clone> Field<T> for Option<T> {
    fn of(stored: &T) -> Self {
        Some(stored.clone())
    }

    fn merge_into(self, stored: &mut T) {
        if let Some(value) = self {
            *stored = value;
        }
    }
}

impl Field<Vec<String>> for Option<v1::TextList> {
    fn of(stored: &Vec<String>) -> Self {
        Some(v1::TextList { values: stored.clone() })
    }

    fn merge_into(self, stored: &mut Vec<String>) {
        if let Some(list) = self {
            *stored = list.values;
        }
    }
}

/// Colleagues edit saved replies side by side, so a change replaces only those that it names.
impl Field<Self> for Vec<v1::SavedReply> {
    fn of(stored: &Self) -> Self {
        stored.clone()
    }

    fn merge_into(self, stored: &mut Self) {
        let all = stored.drain(..).chain(self);
        let texts: BTreeMap<_, _> =
            all.map(|reply| (checks::shortcut(&reply.shortcut), reply.text)).collect();
        let kept = texts.into_iter().filter(|(_, text)| !text.trim().is_empty());
        stored.extend(kept.map(|(shortcut, text)| v1::SavedReply { shortcut, text }));
    }
}

/// A stored value whose changes the log describes.
trait Logged: Serialize + Sized {
    fn change(old: &Self, new: &Self) -> String {
        format!("{} → {}", logged(old), logged(new))
    }
}

impl Logged for bool {}
impl Logged for u32 {}
impl Logged for String {}
impl Logged for Vec<String> {}

/// The texts would fill the log, so it names only the replies that were added, changed or removed.
impl Logged for Vec<v1::SavedReply> {
    fn change(old: &Self, new: &Self) -> String {
        let differing = old.iter().chain(new).filter(|reply| old.contains(reply) != new.contains(reply));
        logged(&differing.map(|reply| &reply.shortcut).collect::<BTreeSet<_>>())
    }
}

/// Long lists are only counted, and an image is only mentioned.
fn logged(value: &impl Serialize) -> String {
    let value = serde_json::to_value(value).unwrap_or_default();
    match &value {
        serde_json::Value::Array(list) if value.to_string().len() > LOGGED_BYTES_MAX => {
            format!("{} entries", list.len())
        }
        serde_json::Value::String(text) if text.starts_with(LOGO_PREFIX) => "an image".to_owned(),
        _ => value.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn desk() -> Stored {
        let rules = v1::SiteSettings { name: "Tea".to_owned(), ..Default::default() };
        Stored { rules, is_desk: true, ..Default::default() }.with_defaults()
    }

    fn changed(mut stored: Stored, change: Value) -> Result<Stored, SiteError> {
        stored.merge(serde_json::from_value(change).unwrap());
        stored.checked()
    }

    #[test]
    fn a_change_leaves_all_that_it_does_not_name() {
        let replies = json!([{"shortcut": "/Hi", "text": "Hello!"}, {"shortcut": "bye", "text": "Bye"}]);
        let first =
            changed(desk(), json!({"color": "FC0", "greeting": "Hi", "saved_replies": replies})).unwrap();
        let replies = json!([{"shortcut": "bye", "text": ""}, {"shortcut": "ship", "text": "We do."}]);
        let shown = changed(first, json!({"hold_links": true, "saved_replies": replies})).unwrap().shown();

        assert_eq!((shown.color(), shown.greeting(), shown.hold_links()), ("#ffcc00", "Hi", true));
        assert_eq!(Vec::from_iter(shown.saved_replies.iter().map(|reply| &reply.shortcut)), ["hi", "ship"]);
    }

    #[test]
    fn what_does_not_fit_is_refused_with_the_reason() {
        let reply = |shortcut: &str, text: String| json!({"shortcut": shortcut, "text": text});
        let many =
            |count, length| Vec::from_iter((0..count).map(|at| reply(&format!("r{at}"), "x".repeat(length))));
        for (change, reason) in [
            (json!({"color": "yellow"}), "#ffcc00"),
            (json!({"color": "#ffcc00;x"}), "#ffcc00"),
            (json!({"theme": "blue"}), "light"),
            (json!({"position": "middle"}), "bottom-left"),
            (json!({"button_text": "x".repeat(31)}), "30 characters"),
            (json!({"button_text": "two\nlines"}), "one line"),
            (json!({"hours": {"values": ["mon 09:00-17:00"]}}), "need a time zone"),
            (json!({"time_zone": "Mars/Olympus"}), "no time zone"),
            (json!({"saved_replies": [reply("two words", "x".to_owned())]}), "one word"),
            (json!({"saved_replies": many(1, 4001)}), "4000 characters"),
            (json!({"saved_replies": many(101, 1)}), "100 saved replies"),
            (json!({"saved_replies": many(20, 4000)}), "64 KiB"),
        ] {
            let refusal = changed(desk(), change).err().expect(reason).to_string();
            assert!(refusal.contains(reason), "{refusal}");
        }
    }

    #[test]
    fn a_moderator_changes_only_slow_mode_and_saved_replies() {
        let by_moderator =
            |change| changed(desk(), change).unwrap().differences(&desk(), SiteRole::Moderator);
        assert_eq!(by_moderator(json!({"slow_mode_s": 3, "name": "Tea"})).unwrap(), "slow_mode_s: 0 → 3");
        let reply = json!({"saved_replies": [{"shortcut": "a", "text": "b"}]});
        assert_eq!(by_moderator(reply).unwrap(), r#"saved_replies: ["a"]"#);
        assert!(by_moderator(json!({"slow_mode_s": 3, "color": "#000"})).is_err());
    }
}
