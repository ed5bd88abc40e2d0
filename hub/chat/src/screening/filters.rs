//! What a site looks for in texts and names.

use loop_atomjump::{has_link, look_of_name};
use loop_proto::v1;

use super::words;

/// What a badge says, in the chat's languages.
const BADGES: [&str; 19] = [
    "owner",
    "moderator",
    "mod",
    "admin",
    "inhaber",
    "propietario",
    "moderador",
    "propriétaire",
    "modérateur",
    "proprietário",
    "dono",
    "مالك",
    "المالك",
    "مشرف",
    "オーナー",
    "モデレーター",
    "所有者",
    "版主",
    "管理员",
];

/// What a site's settings hold.
pub struct Found<'a> {
    /// As the inbox names it.
    pub reason: &'static str,
    /// The entry of the word list; empty for a link.
    pub word: &'a str,
}

/// Looks through the parts of a message, such as its name and its text.
pub fn find<'a>(settings: &'a v1::SiteSettings, parts: &[&str]) -> Option<Found<'a>> {
    if settings.hold_links && parts.iter().copied().any(has_link) {
        return Some(Found { reason: "link", word: "" });
    }
    // No phrase is found across two parts.
    words::find(&parts.join(" \u{fffd} "), &settings.hold_words).map(|word| Found { reason: "word", word })
}

/// Whether a name has what front ends without badges would show as one, such as `Ann (owner)` or `Owner`.
pub fn imitates_badge(name: &str) -> bool {
    let look = look_of_name(name);
    let is_bracket = |c: char| "()[]{}<>〈〉《》「」【】〔〕".contains(c);
    let is_badge = |part: &str| BADGES.iter().any(|badge| part == look_of_name(badge));
    is_badge(look.trim_matches(|c: char| !c.is_alphanumeric()))
        || look.split(is_bracket).skip(1).any(|inside| is_badge(inside.trim()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listed_words_are_found_whole_and_in_disguise() {
        let settings = v1::SiteSettings {
            hold_words: vec!["casino".into(), "free money".into(), "赌场".into()],
            ..Default::default()
        };
        let holds = |text: &str| find(&settings, &["Ann", text]).is_some();
        for text in
            ["CASINO!", "a **cas**ino", "саsinо", "ca\u{200b}sino", "Free\r\n money", "去赌场吧", "cas1n0"]
        {
            assert!(holds(text), "{text}");
        }
        for text in ["occasinot", "casinos", "free of money"] {
            assert!(!holds(text), "{text}");
        }
        assert_eq!(find(&settings, &["Best Casino", "hello"]).map(|found| found.word), Some("casino"));
    }

    #[test]
    fn links_are_what_readers_would_see_as_links() {
        let settings = v1::SiteSettings { hold_links: true, ..Default::default() };
        for (text, is_link) in
            [("see https://a.example/x", true), ("www.example.com", true), ("it is 3.5 times", false)]
        {
            assert_eq!(find(&settings, &["Ann", text]).is_some(), is_link, "{text}");
        }
    }

    #[test]
    fn names_cannot_carry_a_badge() {
        for name in
            ["Ann (owner)", "[MOD] Ben", "Ann ( 0wner )", "Ann （ｏｗｎｅｒ）", "Ann (оwner", "Owner ✓"]
        {
            assert!(imitates_badge(name), "{name}");
        }
        for name in ["Ann (dog owner)", "Dog owner", "Modest Ben", "Ann (Berlin)"] {
            assert!(!imitates_badge(name), "{name}");
        }
    }
}
