//! A list of messages that was made for one reader, as it can be shown to the next one.
//!
//! Owns what it depends on beside rows and reader, and keeps its "3 hours ago" true. Where it is kept, and whether others are shown the
//! same, is the business of whoever has the rows.

use std::ops::Range;

use bytes::Bytes;

use crate::{json, language::Language, text::ago};

/// After so long at most the ages in a list are looked at again, seconds.
const LASTS_S: u64 = 60;

/// From this age on a message's time is told in minutes, or in what is longer, seconds.
const MINUTE_S: u64 = 60;

/// Who formats the list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    /// PHP.
    Php,
    /// loop-server-fast.
    Fast,
    /// The chat page's: as PHP's, with each message's time, and without annotations in its markup.
    Dated,
}

/// What a list is made by, beside its rows, its reader and the time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListForm {
    /// Most messages.
    pub(crate) limit: usize,
    /// How it is written.
    pub(crate) dialect: Dialect,
    /// In which language times are told.
    pub(crate) language: Language,
}

impl ListForm {
    /// What is said of a message that was written so many seconds ago.
    fn ago(self, passed_s: u64) -> (u64, &'static str, &'static str) {
        match self.dialect {
            Dialect::Php | Dialect::Dated => ago::php(passed_s, self.language),
            Dialect::Fast => ago::fast(passed_s, self.language),
        }
    }

    /// Writes the age of a message, such as `3 hours ago`, into a JSON string that is open.
    pub(crate) fn write_age(self, out: &mut Vec<u8>, shouted_at_s: u64, now_s: u64) -> Age {
        let (count, unit, ago) = self.ago(now_s.saturating_sub(shouted_at_s));
        let (start, before) = (out.len(), self.language.before());
        out.extend_from_slice(before.as_bytes());
        json::number(out, count);
        out.push(b' ');
        self.write_word(out, unit);
        if before.is_empty() {
            out.push(b' ');
            self.write_word(out, ago);
        }
        Age { text: start..out.len(), shouted_at_s }
    }

    /// A word of our own, inside a JSON string that is open.
    fn write_word(self, out: &mut Vec<u8>, word: &str) {
        if word.is_ascii() || self.dialect == Dialect::Fast {
            out.extend_from_slice(word.as_bytes());
            return;
        }
        let mut quoted = Vec::with_capacity(word.len() * 3);
        json::php_string(&mut quoted, word);
        out.extend_from_slice(&quoted[1..quoted.len() - 1]);
    }

    /// For how many seconds more the same is said, at most `most_s`, which is [`LASTS_S`] or less. From a minute on nothing is said twice
    /// within that time, so that its end is found by halves.
    fn lasts(self, passed_s: u64, most_s: u64) -> u64 {
        if passed_s < MINUTE_S {
            return 0;
        }
        let said = self.ago(passed_s);
        let is_said = |later_s: u64| self.ago(passed_s.saturating_add(later_s)) == said;
        if is_said(most_s) {
            return most_s;
        }
        let (mut lasts_s, mut ends_s) = (0_u64, most_s);
        while ends_s - lasts_s > 1 {
            let between_s = lasts_s.midpoint(ends_s);
            if is_said(between_s) {
                lasts_s = between_s;
            } else {
                ends_s = between_s;
            }
        }
        lasts_s
    }
}

/// Where a list tells the age of one of its messages.
#[derive(Clone, Debug)]
pub(crate) struct Age {
    text: Range<usize>,
    shouted_at_s: u64,
}

/// The messages of a forum as JSON, the same for everybody who may read it.
#[derive(Clone, Debug)]
pub struct KeptList {
    form: ListForm,
    json: Bytes,
    /// In their order in `json`.
    ages: Vec<Age>,
    /// The seconds in which they are true.
    from_s: u64,
    through_s: u64,
}

impl KeptList {
    /// What was made at `now_s`, with the places of its ages.
    pub(crate) fn new(form: ListForm, now_s: u64, json: Vec<u8>, ages: Vec<Age>) -> Self {
        let lasts = |most_s, age: &Age| form.lasts(now_s.saturating_sub(age.shouted_at_s), most_s);
        let through_s = now_s.saturating_add(ages.iter().fold(LASTS_S, lasts));
        // Without spare room, which would be kept and not counted.
        Self { form, json: json.into_boxed_slice().into(), ages, from_s: now_s, through_s }
    }

    /// The list as it would be made now, if it has this form.
    pub fn at(&mut self, form: ListForm, now_s: u64) -> Option<Bytes> {
        if self.form != form {
            return None;
        }
        if !(self.from_s..=self.through_s).contains(&now_s) {
            self.write_ages(now_s);
        }
        Some(self.json.clone())
    }

    /// Only the ages change with time, those of a lively forum every second. The rest is copied, which costs a fraction of going through
    /// the rows again.
    fn write_ages(&mut self, now_s: u64) {
        let mut ages = std::mem::take(&mut self.ages);
        let (mut json, mut copied) = (Vec::with_capacity(self.json.len()), 0);
        for age in &mut ages {
            json.extend_from_slice(&self.json[copied..age.text.start]);
            copied = age.text.end;
            *age = self.form.write_age(&mut json, age.shouted_at_s, now_s);
        }
        json.extend_from_slice(&self.json[copied..]);
        *self = Self::new(self.form, now_s, json, ages);
    }

    /// What it costs in memory, bytes.
    pub fn bytes(&self) -> usize {
        size_of::<Self>() + self.json.len() + self.ages.capacity() * size_of::<Age>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A list of messages of these times, each with something before and behind its age.
    fn made(form: ListForm, shouted: &[u64], now_s: u64) -> (Vec<u8>, Vec<Age>) {
        let mut json = Vec::new();
        let write = |at_s: &u64| {
            json.extend_from_slice(format!("<{at_s} ").as_bytes());
            let age = form.write_age(&mut json, *at_s, now_s);
            json.push(b'>');
            age
        };
        let ages = shouted.iter().map(write).collect();
        (json, ages)
    }

    proptest::proptest! {
        #[test]
        fn a_list_lasts_for_as_long_as_the_same_is_said(
            age_s in proptest::prop_oneof![0_u64..10_000, 0_u64..2_000_000_000],
            most_s in 0..=LASTS_S,
        ) {
            for dialect in [Dialect::Php, Dialect::Fast] {
                for language in [Language::English, Language::German, Language::Unknown] {
                    let form = ListForm { limit: 1, dialect, language };
                    let is_same = |later_s: &u64| form.ago(age_s + later_s) == form.ago(age_s);
                    let same = (1..=most_s).take_while(is_same).count() as u64;
                    proptest::prop_assert_eq!(form.lasts(age_s, most_s), same);
                }
            }
        }

        #[test]
        fn a_kept_list_tells_the_ages_of_any_other_time(
            shouted in proptest::collection::vec(0_u64..200_000, 0..5),
            times in proptest::collection::vec(0_u64..200_000, 1..5),
            step_s in 0_u64..70,
        ) {
            for dialect in [Dialect::Php, Dialect::Fast] {
                for language in [Language::English, Language::Spanish, Language::French] {
                    let form = ListForm { limit: 5, dialect, language };
                    let (json, ages) = made(form, &shouted, 0);
                    let mut kept = KeptList::new(form, 0, json, ages);
                    for now_s in times.iter().flat_map(|time| [*time, time + step_s]) {
                        proptest::prop_assert_eq!(kept.at(form, now_s), Some(made(form, &shouted, now_s).0.into()));
                    }
                }
            }
        }
    }
}
