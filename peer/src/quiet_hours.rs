//! The hours of each day in which a volunteer's line is for others. Owns how they are written; never knows what is quiet then.

use std::{fmt, str::FromStr};

use loop_net::typography::{fold, unquote};
use serde::{Deserialize, Deserializer, de};

use crate::zone::Zone;

const MINUTES_OF_DAY: u64 = 24 * 60;

/// From one time of day to another, over midnight if that is an earlier one: `18:00-23:00 Europe/Berlin`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuietHours {
    /// Minutes since midnight.
    from: u64,
    until: u64,
    zone: Zone,
}

/// A text that names no such hours.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "these are no hours; write for example 18:00-23:00 Europe/Berlin, or 18:00-23:00 +02:00: without a time zone they are those of UTC"
)]
pub struct NotQuietHours;

impl QuietHours {
    /// Reads them; the error names a time zone that is unknown.
    pub fn read(text: &str) -> Result<Self, String> {
        let text = fold(unquote(text).unwrap_or(text));
        let (from, rest) = text.split_once('-').ok_or(NotQuietHours.to_string())?;
        let (until, zone) = rest.trim().split_once(char::is_whitespace).unwrap_or((rest.trim(), "UTC"));
        let hours = minutes(from.trim()).ok().zip(minutes(until).ok()).filter(|(from, until)| from != until);
        let (from, until) = hours.ok_or(NotQuietHours.to_string())?;
        let zone = zone.trim();
        match zone.parse() {
            Ok(zone) => Ok(Self { from, until, zone }),
            Err(wrong) => Err(match Zone::nearest(zone) {
                Some(nearest) => format!("unknown time zone `{zone}`: did you mean {nearest}?"),
                None => format!("`{zone}`: {wrong}"),
            }),
        }
    }

    /// Whether this moment, in Unix time, is in them.
    pub fn have(self, unix_s: u64) -> bool {
        let minute = self.zone.shown_s(unix_s) / 60 % MINUTES_OF_DAY;
        match self.from < self.until {
            true => (self.from..self.until).contains(&minute),
            false => minute >= self.from || minute < self.until,
        }
    }
}

impl FromStr for QuietHours {
    type Err = NotQuietHours;

    fn from_str(text: &str) -> Result<Self, NotQuietHours> {
        Self::read(text).map_err(|_| NotQuietHours)
    }
}

/// A time of day, `7:30` or `24:00`, in minutes.
fn minutes(text: &str) -> Result<u64, NotQuietHours> {
    let number = |digits: &str| {
        let is_number = digits.bytes().all(|digit| digit.is_ascii_digit());
        digits.parse::<u8>().ok().filter(|_| is_number).map(u64::from)
    };
    let (hour, minute) = text.split_once(':').ok_or(NotQuietHours)?;
    let (Some(hour), Some(minute)) = (number(hour), number(minute)) else { return Err(NotQuietHours) };
    let all = 60 * hour + minute;
    if minute < 60 && all <= MINUTES_OF_DAY { Ok(all) } else { Err(NotQuietHours) }
}

impl fmt::Display for QuietHours {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { from, until, zone } = self;
        write!(f, "{:02}:{:02}-{:02}:{:02} {zone}", from / 60, from % 60, until / 60, until % 60)
    }
}

impl<'de> Deserialize<'de> for QuietHours {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::read(&String::deserialize(deserializer)?).map_err(de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use loop_atomjump::dates;

    use super::*;

    /// Whether it is quiet at this time of UTC.
    fn is_quiet(hours: &str, utc: &str) -> bool {
        hours.parse::<QuietHours>().unwrap().have(dates::parse_sql(utc).unwrap())
    }

    #[test]
    fn hours_are_those_of_the_volunteers_clocks_in_summer_and_in_winter_and_over_midnight() {
        for (hours, utc, quiet) in [
            ("18:00-23:00 Europe/Berlin", "2026-07-01 16:00:00", true),
            ("18:00-23:00 Europe/Berlin", "2026-07-01 15:59:59", false),
            ("18:00-23:00 Europe/Berlin", "2026-12-01 16:30:00", false),
            ("18:00-23:00 Europe/Berlin", "2026-12-01 21:59:59", true),
            ("18:00-23:00 Europe/Berlin", "2026-12-01 22:00:00", false),
            ("22:30-7:00 -03:00", "2026-12-01 02:00:00", true),
            ("22:30-7:00 -03:00", "2026-12-01 10:00:00", false),
            ("9:00-17:00", "2026-12-01 09:00:00", true),
            ("00:00-24:00", "2026-12-01 23:59:59", true),
        ] {
            assert_eq!(is_quiet(hours, utc), quiet, "{hours} at {utc}");
        }
    }

    #[test]
    fn what_names_no_hours_is_refused_and_hours_are_printed_as_they_are_read() {
        for text in [
            "",
            "18-23",
            "18:00",
            "18:00-18:00",
            "18:60-19:00",
            "25:00-1:00",
            "24:01-3:00",
            "+8:00-9:00",
            "8:00-9:00 Home",
        ] {
            assert_eq!(text.parse::<QuietHours>(), Err(NotQuietHours), "{text}");
        }
        for text in
            ["18:00-23:00 Europe/Berlin", "07:05-24:00 +05:30", "00:00-01:00 -03:00", "09:00-17:00 UTC"]
        {
            assert_eq!(text.parse::<QuietHours>().unwrap().to_string(), text);
        }
    }
}
