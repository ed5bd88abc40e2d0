//! The values and limits of fields. The `.proto` files have them only in comments, with which a test compares these tables.

use loop_proto::sites;
use serde_json::{Value, json};

const RIGHTS: &[&str] = &["read", "write", "moderate"];

/// The values of text fields, by message and field.
#[rustfmt::skip]
const ENUMS: &[(&str, &str, &[&str])] = &[
    ("ForumEvent",    "type",     &["added", "changed", "removed", "reset", "typing", "people", "status", "heartbeat",
                                    "held", "reported", "private", "settled", "conversation", "unanswered"]),
    ("MessageAuthor", "role",     &["owner", "moderator", "bot"]),
    ("WhoAmIReply",   "right",    RIGHTS),
    ("CreateBot",     "right",    RIGHTS),
    ("BotInfo",       "right",    RIGHTS),
    ("SiteMessage",   "role",     &["", "owner", "moderator", "bot"]),
    ("SiteInfo",      "role",     &["owner", "moderator", "operator"]),
    ("StaffMember",   "role",     &["owner", "moderator"]),
    ("ForumStatus",   "role",     &["", "owner", "moderator", "visitor"]),
    ("ForumStatus",   "refusal",  &["", "BANNED", "MUTED", "ACCOUNTS_ONLY", "MEMBERS_ONLY", "OTHER_SITE", "CLOSED"]),
    ("InboxItem",     "kind",     &["held", "report", "private"]),
    ("InboxItem",     "state",    &["", "deleted", "unavailable"]),
    ("TextVerdict",   "reason",   &["", "link", "word"]),
    ("SitePolicy",    "creators", &["accounts", "confirmed", "operator"]),
    ("Settings",      "theme",    &sites::THEMES),
    ("Settings",      "position", &sites::POSITIONS),
    ("CreateWebhook", "format",   &["json", "text"]),
    ("WebhookInfo",   "format",   &["json", "text"]),
];

/// The greatest value of a number, or the most characters or items.
#[rustfmt::skip]
const LIMITS: &[(&str, &str, u32)] = &[
    ("SendMessageRequest",    "text",            4000),
    ("SendMessageRequest",    "name",            100),
    ("SendMessageRequest",    "idempotency_key", 64),
    ("EditRequest",           "text",            4000),
    ("SetTypingRequest",      "name",            100),
    ("ListMessagesRequest",   "limit",           500),
    ("SearchMessagesRequest", "q",               100),
    ("SearchMessagesRequest", "page",            50),
    ("CountMessagesRequest",  "forum",           100),
    ("ReportMessage",         "reason",          200),
    ("CreateBot",             "name",            100),
    ("SiteSettings",          "name",            100),
    ("SiteSettings",          "origins",         50),
    ("SiteSettings",          "slow_mode_s",     86_400),
    ("SiteSettings",          "hold_words",      500),
    ("SupportSettings",       "mail_delay_s",    3600),
    ("SupportSettings",       "greeting",        500),
    ("SupportSettings",       "away_notice",     500),
    ("Settings",              "button_text",     30),
    ("Settings",              "saved_replies",   100),
    ("SavedReply",            "text",            4000),
];

/// Adds what the tables say of a field to its schema.
pub fn add(schema: &mut Value, message: &str, field: &str) {
    if let Some((.., values)) = ENUMS.iter().find(|row| (row.0, row.1) == (message, field)) {
        schema["enum"] = json!(values);
    }
    // A change of single settings has the fields of two messages.
    let is_own = |of: &str| {
        of == message || ["SettingsChange", "Settings"].contains(&message) && of.ends_with("Settings")
    };
    let keyword = match schema["type"].as_str() {
        Some("string") => "maxLength",
        Some("array") => "maxItems",
        Some("integer") => "maximum",
        _ => return,
    };
    if let Some((.., most)) = LIMITS.iter().find(|row| is_own(row.0) && row.1 == field) {
        schema[keyword] = json!(most);
    }
}

#[cfg(test)]
mod tests {
    use super::{super::schema::SCHEMA, *};

    #[test]
    fn the_tables_say_what_the_comments_say() {
        let comment = |message: &str, name: &str| {
            let field = SCHEMA.messages[message].fields.iter().find(|field| field.name == name);
            field.unwrap_or_else(|| panic!("{message}.{name}")).comment.replace(',', "")
        };
        for (message, field, values) in ENUMS {
            for value in values.iter().filter(|value| !value.is_empty()) {
                assert!(
                    comment(message, field).contains(&format!("\"{value}\"")),
                    "{message}.{field}: {value}"
                );
            }
        }
        for quoted in comment("ForumEvent", "type").split('"').skip(1).step_by(2) {
            assert!(ENUMS[0].2.contains(&quoted), "{quoted}");
        }
        for (message, field, most) in LIMITS {
            let most = most.to_string();
            let says_it =
                comment(message, field).split(|c: char| !c.is_ascii_digit()).any(|number| number == most);
            assert!(says_it, "{message}.{field}");
        }
    }
}
