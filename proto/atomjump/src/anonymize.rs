//! Rounds locations and removes real IP addresses, so that volunteers get neither.
//!
//! AtomJump stores both with each message. No reader is shown a location, and no session has a real address, so the same people
//! see the same messages afterwards. A second call of any function here changes nothing.

use loop_proto::{
    ids::is_session_id,
    php_params::{self, Limits, Params},
    v1,
};

use crate::{encryption::is_encrypted, endpoints::shout::DEFAULT_PLACE, peano};

/// Locations keep a tenth of a degree, which is about 11 km of latitude.
const STEPS_PER_DEGREE: f64 = 10.0;
/// A larger number is no location.
const FULL_CIRCLE: f64 = 360.0;
/// The fields of a form that have the sender's location.
const LOCATION_FIELDS: [&str; 2] = ["lat", "lon"];
/// Replaces a real address. It is not empty, because an empty recipient would make a message public.
const NO_ADDRESS: &str = "0.0.0.0";

/// What stands before the author's address and number in a message's markup.
pub(crate) const BEFORE_AUTHOR: &str = "<a href='#' onclick='whisper(\"";

/// Returns whether [`message`] would change a row. An encrypted row is left alone, because it would no longer decrypt.
pub fn would_change(row: &v1::MessageStored) -> bool {
    if is_encrypted(row) {
        return false;
    }
    rounded(&row.latitude).is_some()
        || rounded(&row.longitude).is_some()
        || is_real_address(&row.author_address)
        || is_real_address(&row.whisper_to_address)
        || after_real_link(&row.html).is_some()
}

/// Anonymizes a message, and returns whether it has changed.
pub fn message(row: &mut v1::MessageStored) -> bool {
    if !would_change(row) {
        return false;
    }
    round_location(row);
    remove_address(&mut row.author_address);
    remove_address(&mut row.whisper_to_address);
    remove_address_from_link(row);
    true
}

/// Removes a user's real address, and returns whether there was one.
pub fn user(row: &mut v1::UserStored) -> bool {
    remove_address(&mut row.last_ip)
}

/// Returns the session with a rounded location, or `None` if it needs no change.
pub fn session(record: &v1::SessionRecord) -> Option<v1::SessionRecord> {
    let latitude = rounded(&record.latitude);
    let longitude = rounded(&record.longitude);
    latitude.or(longitude)?;
    Some(v1::SessionRecord {
        latitude: latitude.map_or_else(|| record.latitude.clone(), |degrees| degrees.to_string()),
        longitude: longitude.map_or_else(|| record.longitude.clone(), |degrees| degrees.to_string()),
        ..record.clone()
    })
}

/// Returns the value of a form's field, rounded if it is a location.
pub fn field(name: &str, value: &[u8]) -> Vec<u8> {
    let location = str::from_utf8(value).ok().filter(|_| LOCATION_FIELDS.contains(&name));
    location.and_then(rounded).map_or_else(|| value.to_vec(), |degrees| degrees.to_string().into_bytes())
}

/// Returns a URL-encoded query or form with a rounded location. The other fields stay as they were sent.
pub fn form(encoded: &[u8]) -> Vec<u8> {
    let params = Params::parse(encoded, b"", Limits::default()).unwrap_or_default();
    let mut form = encoded.to_vec();
    for name in LOCATION_FIELDS {
        let Some(degrees) = params.text(name).and_then(|text| rounded(&text)) else { continue };
        form = php_params::without(&form, |other, _| other == name.as_bytes());
        form.extend_from_slice(format!("&{name}={degrees}").as_bytes());
    }
    form
}

/// Returns the rounded degrees, or `None` if the text is round already or is no location.
fn rounded(text: &str) -> Option<f64> {
    // A client may write the decimal comma of its language.
    let exact: f64 = text.trim().replace(',', ".").parse().ok()?;
    // Adding zero turns -0 into 0, as a PHP peer's database would.
    let degrees = (exact * STEPS_PER_DEGREE).round() / STEPS_PER_DEGREE + 0.0;
    (exact.abs() <= FULL_CIRCLE && (degrees - exact).abs() > 0.0).then_some(degrees)
}

fn round_location(row: &mut v1::MessageStored) {
    let latitude = rounded(&row.latitude);
    let longitude = rounded(&row.longitude);
    if latitude.is_none() && longitude.is_none() {
        return;
    }
    let latitude = latitude.unwrap_or_else(|| row.latitude.parse().unwrap_or(DEFAULT_PLACE.0));
    let longitude = longitude.unwrap_or_else(|| row.longitude.parse().unwrap_or(DEFAULT_PLACE.1));
    // The Peano codes are computed again, because they give the location to within 600 metres.
    *row = peano::placed(std::mem::take(row), (latitude, longitude));
}

fn remove_address(address: &mut String) -> bool {
    let is_real = is_real_address(address);
    if is_real {
        NO_ADDRESS.clone_into(address);
    }
    is_real
}

/// The author's name links to `ADDRESS:USER`, for private replies. The user's number alone decides who gets them.
fn remove_address_from_link(row: &mut v1::MessageStored) {
    let Some(rest) = after_real_link(&row.html) else { return };
    // The number comes from the row, because the end of an IPv6 address can look like one.
    let author = row.author_id.filter(|id| *id > 0).map(|id| id.to_string()).unwrap_or_default();
    row.html = format!("{BEFORE_AUTHOR}{NO_ADDRESS}:{author}\"{rest}");
}

/// Returns the markup after the target of the author's link, if that target has a real address.
fn after_real_link(html: &str) -> Option<&str> {
    let (target, rest) = html.strip_prefix(BEFORE_AUTHOR)?.split_once('"')?;
    let address = target.rsplit_once(':').map_or(target, |(address, _)| address);
    is_real_address(address).then_some(rest)
}

/// Whether the text may be a machine's address. The addresses that the chat makes up decide who reads a message, so they must stay.
fn is_real_address(text: &str) -> bool {
    let octets: Result<Vec<u8>, _> = text.split('.').map(str::parse).collect();
    match octets.as_deref() {
        // These stand for nobody, for a site's team, and for a forum's subscribers.
        Ok([0, 0, 0, _] | [1, 1, 1 | 2, 1]) => false,
        // A session's address has the codes of its id's first three characters.
        Ok([192, codes @ ..]) => !codes.iter().all(|code| *code == 0 || is_session_id(&[*code])),
        // This covers IPv6, and a proxy's list of addresses.
        _ => text.contains(['.', ':']),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::fake_ip;

    #[test]
    fn one_revealing_column_is_enough_for_a_change() {
        let blank = v1::MessageStored::default;
        for mut row in [
            v1::MessageStored { latitude: "51.123".into(), ..blank() },
            v1::MessageStored { longitude: "7.123".into(), ..blank() },
            v1::MessageStored { author_address: "203.0.113.9".into(), ..blank() },
            v1::MessageStored { whisper_to_address: "203.0.113.9".into(), ..blank() },
            v1::MessageStored { html: format!("{BEFORE_AUTHOR}203.0.113.9:4\""), ..blank() },
        ] {
            assert!(message(&mut row), "{row:?}");
            assert!(!would_change(&row), "{row:?}");
        }
    }

    fn private_row(address: &str, location: (f64, f64)) -> v1::MessageStored {
        let row = v1::MessageStored {
            html: format!(
                "{BEFORE_AUTHOR}{address}:414\", \"Ann\", true, \"\"); return false;'>Ann</a>: ping 10.0.0.1"
            ),
            author_address: address.to_owned(),
            author_id: Some(414),
            whisper_to_address: address.to_owned(),
            whisper_to_id: Some(415),
            sentiment: Some(0.5),
            ..Default::default()
        };
        peano::placed(row, location)
    }

    #[test]
    fn a_message_loses_real_addresses_and_keeps_everything_else() {
        for address in
            ["203.0.113.7", "192.168.1.5", "2001:db8::7", "::ffff:203.0.113.7", "203.0.113.7, 10.0.0.1"]
        {
            let mut row = private_row(address, DEFAULT_PLACE);
            assert!(message(&mut row), "{address}");
            assert_eq!(row, private_row(NO_ADDRESS, DEFAULT_PLACE));
        }
    }

    #[test]
    fn addresses_that_decide_who_reads_a_message_stay() {
        let sessions = ["", "a", "Z9,", "-0z"].map(|id| fake_ip(id.as_bytes()));
        let markers = ["", NO_ADDRESS, "0.0.0.1", "1.1.1.1", "1.1.2.1"];
        for address in sessions.iter().map(String::as_str).chain(markers) {
            assert!(!message(&mut private_row(address, DEFAULT_PLACE)), "{address}");
        }
        assert!(!message(&mut v1::MessageStored::default()));
    }

    #[test]
    fn a_location_is_rounded_once_with_its_codes() {
        for (exact, expected) in [
            ((48.858_37, 2.294_481), (48.9, 2.3)),
            ((51.5, -0.001_5), (51.5, 0.0)),
            ((-89.99, 179.99), (-90.0, 180.0)),
        ] {
            let mut row = private_row("", exact);
            assert!(message(&mut row));
            assert_eq!(row, private_row("", expected));
            assert!(!message(&mut row));
        }
    }

    #[test]
    fn a_form_changes_only_in_its_exact_location() {
        for (sent, expected) in [
            ("lat=48.85837&price=1.2345&l%6Fn=+2%2C294481", "price=1.2345&lat=48.9&lon=2.3"),
            ("lat=51.5&lon=&a=%20", "lat=51.5&lon=&a=%20"),
            ("lat=NaN&lon=1e308", "lat=NaN&lon=1e308"),
        ] {
            assert_eq!(String::from_utf8(form(sent.as_bytes())).unwrap(), expected);
        }
    }
}
