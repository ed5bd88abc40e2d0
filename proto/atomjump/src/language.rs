//! The languages in which people are spoken to, and what is said in them: a catalogue of texts each, in `words/`.
//!
//! Owns how a language is chosen. Never knows where a text stands: none has a character by which that could end.

use std::{collections::BTreeMap, sync::LazyLock};

/// A language in which lists tell the age of messages. Pages and mails have more: see [`Words`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Language {
    /// `en`
    English,
    /// `de`
    German,
    /// `es`
    Spanish,
    /// `fr`
    French,
    /// Any other. Where AtomJump tells times it has numbers and no words for it; everything else is said in English.
    Unknown,
}

/// Most languages of a browser that are looked at.
const ACCEPTED_MAX: usize = 16;

impl Language {
    /// The language of a code such as a `lang` cookie; English if there is none.
    pub fn of(code: Option<&str>) -> Self {
        match code {
            None | Some("" | "en") => Self::English,
            Some("de") => Self::German,
            Some("es") => Self::Spanish,
            Some("fr") => Self::French,
            Some(_) => Self::Unknown,
        }
    }

    /// The one of a page: what its address says, else the `lang` cookie, else what the browser asks for (`Accept-Language`).
    pub fn chosen(parameter: Option<&str>, cookie: Option<&str>, accepted: Option<&str>) -> Self {
        match Self::of(Some(Words::chosen(parameter, cookie, accepted).code())) {
            Self::Unknown => Self::English,
            known => known,
        }
    }

    /// What is said in it.
    pub fn words(self) -> &'static Words {
        Words::or_english(match self {
            Self::English | Self::Unknown => "en",
            Self::German => "de",
            Self::Spanish => "es",
            Self::French => "fr",
        })
    }
}

/// Texts by their names.
pub struct Words(BTreeMap<&'static str, &'static str>);

static CATALOGUES: LazyLock<Vec<Words>> = LazyLock::new(|| {
    include!(concat!(env!("OUT_DIR"), "/catalogues.rs")).into_iter().map(Words::read).collect()
});

impl Words {
    /// The catalogues of all languages.
    pub fn all() -> &'static [Self] {
        &CATALOGUES
    }

    /// The catalogue for a language tag such as `pt-BR`.
    pub fn of(tag: &str) -> Option<&'static Self> {
        let code = tag.trim().split(['-', '_']).next().unwrap_or_default();
        Self::all().iter().find(|words| words.code().eq_ignore_ascii_case(code))
    }

    /// The same, or the English one.
    pub fn or_english(tag: &str) -> &'static Self {
        Self::of(tag).or_else(|| Self::of("en")).expect("there is an English catalogue")
    }

    /// That of a page: what its address says, else the `lang` cookie, else what the browser asks for (`Accept-Language`).
    pub fn chosen(parameter: Option<&str>, cookie: Option<&str>, accepted: Option<&str>) -> &'static Self {
        let named = [parameter, cookie].into_iter().flatten().find_map(Self::of);
        named.or_else(|| Self::accepted(accepted?)).unwrap_or_else(|| Self::or_english(""))
    }

    /// The one of ours that the browser likes best; of several the first.
    fn accepted(header: &str) -> Option<&'static Self> {
        let mut best = None;
        for range in header.split(',').take(ACCEPTED_MAX) {
            let (tag, weight) = range.split_once(';').unwrap_or((range, ""));
            let weight = weight.trim().strip_prefix("q=").map_or(Ok(1.0), str::parse::<f32>).unwrap_or(0.0);
            if let Some(words) = Self::of(tag).filter(|_| weight > best.map_or(0.0, |(weight, _)| weight)) {
                best = Some((weight, words));
            }
        }
        best.map(|(_, words)| words)
    }

    /// The code of its language.
    pub fn code(&self) -> &'static str {
        self.say("code")
    }

    /// The texts whose names are `wanted`, as a JSON object. No text has a character that would need escaping.
    pub fn json(&self, wanted: impl Fn(&str) -> bool) -> String {
        let texts = self.0.iter().filter(|(name, _)| wanted(name));
        format!(
            "{{{}}}",
            texts.map(|(name, text)| format!(r#""{name}":"{text}""#)).collect::<Vec<_>>().join(",")
        )
    }

    /// Each line is a name and a text; comments and empty lines apart.
    fn read(file: &'static str) -> Self {
        let lines = file.lines().filter(|line| !line.starts_with('#'));
        Self(lines.filter_map(|line| line.split_once(" = ")).collect())
    }

    /// The text of that name.
    pub fn say(&self, name: &'static str) -> &'static str {
        self.0.get(name).copied().unwrap_or(name)
    }

    /// The same about something.
    pub fn say_of(&self, name: &'static str, value: &str) -> String {
        self.say(name).replacen("{}", value, 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_language_says_all_that_english_says() {
        let english = Language::English.words();
        assert!(english.0.len() > 100);
        assert!(Words::all().len() >= 8);
        for words in Words::all() {
            let language = words.code();
            assert!(words.0.keys().eq(english.0.keys()), "{language}");
            assert!(std::ptr::eq(Words::or_english(language), words), "{language}");
            assert!(["ltr", "rtl"].contains(&words.say("direction")), "{language}");
            for (name, text) in &words.0 {
                let gaps = |text: &str| text.matches("{}").count();
                assert_eq!(gaps(text), gaps(english.say(name)), "{language}: {name}");
                assert!(!text.contains(['<', '>', '"', '\'', '&', '\\', '\t']), "{language}: {name}");
            }
        }
        assert_eq!(Language::Unknown.words().say_of("many-new", "3"), "3 new messages");
    }

    #[test]
    fn an_address_beats_a_cookie_and_that_what_the_browser_asks_for() {
        let browser = Some("xx-BR, fr-CH;q=0.5, de;q=0.7, es;q=0, en;q=0.1");
        assert_eq!(Language::chosen(Some("es"), Some("fr"), browser), Language::Spanish);
        assert_eq!(Language::chosen(Some(""), Some("fr"), browser), Language::French);
        assert_eq!(Language::chosen(Some("xx"), None, browser), Language::German);
        assert_eq!(Language::chosen(None, None, Some("en-US,en;q=0.9,de;q=0.9")), Language::English);
        assert_eq!(Words::chosen(Some("PT_br"), None, browser).code(), "pt");
        assert_eq!(Words::chosen(None, None, Some("zh-Hans-CN,en;q=0.5")).code(), "zh");
        for nonsense in [None, Some(""), Some(",;q=,-"), Some("es;q=x"), Some("*")] {
            assert_eq!(Language::chosen(None, None, nonsense), Language::English, "{nonsense:?}");
        }
    }
}
