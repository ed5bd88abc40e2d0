//! Time zones: a server's database has dates as the clocks beside it show them, and its dump does not say where that is. A volunteer's day
//! has its hours by the clocks at home.

use std::{fmt, str::FromStr};

use chrono::{DateTime, NaiveDateTime, Offset, TimeZone};
use chrono_tz::{TZ_VARIANTS, Tz};

/// The furthest from UTC that any clock has been, seconds.
const AHEAD_MAX_S: i64 = 16 * 3600;

/// Where a server's clocks are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Zone {
    /// Always so many seconds ahead of UTC.
    Fixed(i64),
    /// With its summer times.
    Named(Tz),
}

/// A text that names no time zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "this is no time zone; write its name, for example Europe/Berlin, or how far it is ahead of UTC, for example \
     +02:00"
)]
pub struct NotAZone;

impl Default for Zone {
    fn default() -> Self {
        Self::Fixed(0)
    }
}

impl FromStr for Zone {
    type Err = NotAZone;

    fn from_str(text: &str) -> Result<Self, NotAZone> {
        if let Some(zone) = TZ_VARIANTS.into_iter().find(|zone| zone.name().eq_ignore_ascii_case(text)) {
            return Ok(Self::Named(zone));
        }
        let (sign, ahead) = match text.split_at_checked(1) {
            Some(("+", ahead)) => (1, ahead),
            Some(("-", ahead)) => (-1, ahead),
            _ => return Err(NotAZone),
        };
        let (hours, minutes) = ahead.split_once(':').ok_or(NotAZone)?;
        let number = |digits: &str| {
            let is_number = digits.len() == 2 && digits.bytes().all(|digit| digit.is_ascii_digit());
            digits.parse::<i64>().ok().filter(|_| is_number).ok_or(NotAZone)
        };
        let (hours, minutes) = (number(hours)?, number(minutes)?);
        let ahead_s = 3600 * hours + 60 * minutes;
        match minutes < 60 && ahead_s <= AHEAD_MAX_S {
            true => Ok(Self::Fixed(sign * ahead_s)),
            false => Err(NotAZone),
        }
    }
}

impl Zone {
    /// The zone whose name, or whose city, is at most two letters away from `text`.
    pub fn nearest(text: &str) -> Option<Self> {
        let text = text.to_ascii_lowercase();
        let distance = |zone: &Tz| {
            let name = zone.name().to_ascii_lowercase();
            let is_city = name.rsplit('/').next() == Some(&text);
            if is_city { 0 } else { strsim::damerau_levenshtein(&name, &text) }
        };
        // Abbreviations such as CET and EET are all near one another.
        let places = TZ_VARIANTS
            .into_iter()
            .filter(|zone| zone.name().contains('/') && !zone.name().starts_with("Etc/"));
        places.min_by_key(distance).filter(|zone| distance(zone) <= 2).map(Self::Named)
    }

    /// The Unix time at which its clocks showed what UTC's show at `shown_s`. Of an hour that comes twice it is the first, and what is
    /// before 1970 is 1970.
    pub fn unix_s(self, shown_s: u64) -> u64 {
        let ahead_s = match self {
            Self::Fixed(ahead_s) => ahead_s,
            Self::Named(zone) => ahead_s(zone, shown_s),
        };
        shown_s.saturating_add_signed(-ahead_s)
    }

    /// What its clocks show at this Unix time, as the time at which those of UTC do.
    pub fn shown_s(self, unix_s: u64) -> u64 {
        let ahead_s = match self {
            Self::Fixed(ahead_s) => ahead_s,
            Self::Named(zone) => calendar(unix_s)
                .map_or(0, |utc| zone.offset_from_utc_datetime(&utc).fix().local_minus_utc().into()),
        };
        unix_s.saturating_add_signed(ahead_s)
    }
}

impl fmt::Display for Zone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Named(zone) => f.write_str(zone.name()),
            Self::Fixed(ahead_s) => {
                let (sign, minutes) = (if *ahead_s < 0 { '-' } else { '+' }, ahead_s.abs() / 60);
                write!(f, "{sign}{:02}:{:02}", minutes / 60, minutes % 60)
            }
        }
    }
}

/// `None`: later than any calendar goes.
fn calendar(at_s: u64) -> Option<NaiveDateTime> {
    DateTime::from_timestamp(i64::try_from(at_s).ok()?, 0).map(|at| at.naive_utc())
}

fn ahead_s(zone: Tz, shown_s: u64) -> i64 {
    let Some(shown) = calendar(shown_s) else { return 0 };
    let offset = zone.offset_from_local_datetime(&shown).earliest();
    // No clock has shown the hour that is left out in spring.
    let offset = offset.unwrap_or_else(|| zone.offset_from_utc_datetime(&shown));
    offset.fix().local_minus_utc().into()
}

#[cfg(test)]
mod tests {
    use loop_atomjump::dates;

    use super::*;

    fn read(zone: &str, shown: &str) -> String {
        let zone: Zone = zone.parse().unwrap();
        dates::sql(zone.unix_s(dates::parse_sql(shown).unwrap()))
    }

    #[test]
    fn dates_are_read_as_the_servers_clocks_showed_them_in_summer_and_in_winter() {
        for (zone, shown, utc) in [
            ("Europe/Berlin", "2024-07-01 12:00:00", "2024-07-01 10:00:00"),
            ("Europe/Berlin", "2024-12-01 12:00:00", "2024-12-01 11:00:00"),
            // It comes twice, and never.
            ("Europe/Berlin", "2024-10-27 02:30:00", "2024-10-27 00:30:00"),
            ("Europe/Berlin", "2024-03-31 02:30:00", "2024-03-31 00:30:00"),
            ("Pacific/Auckland", "2024-01-01 00:00:00", "2023-12-31 11:00:00"),
            ("UTC", "2024-07-01 12:00:00", "2024-07-01 12:00:00"),
            ("+05:30", "2024-07-01 12:00:00", "2024-07-01 06:30:00"),
            ("-03:00", "2024-07-01 22:00:00", "2024-07-02 01:00:00"),
            ("+02:00", "1970-01-01 00:00:00", "1970-01-01 00:00:00"),
        ] {
            assert_eq!(read(zone, shown), utc, "{zone}");
        }
        assert_eq!(Zone::Named(Tz::Europe__Berlin).unix_s(u64::MAX), u64::MAX);
    }

    #[test]
    fn what_is_no_zone_is_refused() {
        for text in ["", "+", "Berlin", "+2", "+02", "02:00", "+02:60", "+17:00", "+-1:00", "+2:000", "é2:00"]
        {
            assert_eq!(text.parse::<Zone>(), Err(NotAZone), "{text}");
        }
    }
}
