//! How the dates are written on which a desk is closed.

use std::{fmt, ops::RangeInclusive};

use jiff::civil::Date;

const CLOSURES_MAX: usize = 50;
const NOTICE_CHARS_MAX: usize = 200;
/// Later dates are typing errors, and the calendar ends soon after the year 9999.
const YEAR_MAX: i16 = 2999;

/// A desk is closed on these days, by its own clocks.
#[derive(PartialEq, Eq)]
pub struct Closure<'a> {
    pub dates: RangeInclusive<Date>,
    /// Visitors see this in place of the away notice, unless it is empty.
    pub notice: &'a str,
}

impl<'a> Closure<'a> {
    /// Reads a line such as `2027-05-01` or `2027-12-24..2028-01-02 We are on holiday`.
    pub fn parse(line: &'a str) -> Option<Self> {
        let (first, rest) = leading_date(line)?;
        let (last, notice) = match rest.strip_prefix("..") {
            Some(rest) => leading_date(rest)?,
            None => (first, rest),
        };
        // A second date that is joined in any other way must not become a notice.
        let has_further_date = notice
            .split_whitespace()
            .take(2)
            .any(|word| leading_date(word.trim_start_matches(['-', '–', ','])).is_some());
        (first <= last && !has_further_date).then_some(Self { dates: first..=last, notice })
    }
}

/// Returns the date with which a text begins, and the rest of that text.
fn leading_date(text: &str) -> Option<(Date, &str)> {
    let (date, rest) = text.trim().split_at_checked("2027-05-01".len())?;
    let date = date.parse::<Date>().ok().filter(|date| date.year() <= YEAR_MAX)?;
    let is_whole = rest.is_empty() || rest.starts_with([' ', '.']);
    is_whole.then_some((date, rest.trim_start()))
}

impl fmt::Display for Closure<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.dates.start())?;
        if self.dates.end() != self.dates.start() {
            write!(f, "..{}", self.dates.end())?;
        }
        if self.notice.is_empty() { Ok(()) } else { write!(f, " {}", self.notice) }
    }
}

/// Returns the lines as they are stored, in the order of their dates.
pub fn check(typed: Vec<String>) -> Result<Vec<String>, String> {
    let mut lines = Vec::new();
    for line in typed.into_iter().filter(|line| !line.trim().is_empty()) {
        let closure = Closure::parse(&line).ok_or_else(|| {
            format!("{line:?} are no closed dates: write 2027-05-01, or 2027-12-24..2028-01-02 with the earlier date first")
        })?;
        if closure.notice.chars().count() > NOTICE_CHARS_MAX || closure.notice.contains(char::is_control) {
            return Err(format!(
                "the notice of a closed date has at most {NOTICE_CHARS_MAX} characters, on one line"
            ));
        }
        lines.push(closure.to_string());
    }
    lines.sort();
    lines.dedup();
    if lines.len() > CLOSURES_MAX {
        return Err(format!(
            "a desk has at most {CLOSURES_MAX} closed dates or ranges: remove those that are past"
        ));
    }
    Ok(lines)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checked(line: &str) -> Result<Vec<String>, String> {
        check(vec![line.to_owned()])
    }

    #[test]
    fn closed_dates_are_stored_in_one_form_or_refused() {
        for (typed, stored) in [
            (" 2027-05-01 ", "2027-05-01"),
            ("2027-05-01..2027-05-01  <b>May</b>, 1st", "2027-05-01 <b>May</b>, 1st"),
            ("2027-12-24 .. 2028-01-02 Holiday", "2027-12-24..2028-01-02 Holiday"),
        ] {
            assert_eq!(checked(typed).unwrap(), [stored]);
        }
        let long = format!("2027-05-01 {}", "x".repeat(201));
        for typed in [
            "1.5.2027",
            "2027-02-30",
            "2027-05-011",
            "2027-05-02..2027-05-01",
            "2027-05-01 - 2027-05-03",
            "2027-05-01 to 2027-05-03",
            "2027-05-01..9999-12-31",
            "2027-05-01 two\nlines",
            &long,
        ] {
            assert!(checked(typed).is_err(), "{typed}");
        }
    }
}
