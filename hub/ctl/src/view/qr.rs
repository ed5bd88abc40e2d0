//! A join code as a picture for a phone's camera: characters that each show two squares, one above the other. Pure.

use qrcode::{EcLevel, QrCode, render::unicode::Dense1x2};

/// Columns of a usual terminal.
const COLUMNS: usize = 80;
/// Light squares on either side. Without them no camera finds it.
const MARGINS: usize = 2 * 4;
/// Black on white, whatever the terminal's own colours are.
const INK: &str = "\x1b[38;5;16;48;5;231m";
const NO_INK: &str = "\x1b[0m";

/// The code with the hubs before it, or its link; with fewer of them where there is no room for all, since one is enough.
pub fn qr(join_code: &str) -> Option<String> {
    let (hubs, code) = join_code.rsplit_once('/')?;
    let hubs: Vec<&str> = hubs.split(',').collect();
    let drawn = (1..=hubs.len()).rev().find_map(|count| {
        let text = format!("{}/{code}", hubs[..count].join(","));
        let drawn = QrCode::with_error_correction_level(text, EcLevel::L).ok()?;
        (drawn.width() + MARGINS <= COLUMNS).then_some(drawn)
    })?;
    let picture = drawn.render::<Dense1x2>().build();
    Some(picture.lines().map(|line| format!("{INK}{line}{NO_INK}\n")).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Characters in a line and lines, without what sets colours.
    fn size(picture: &str) -> (usize, usize) {
        let bare = picture.replace(INK, "").replace(NO_INK, "");
        let widths: Vec<usize> = bare.lines().map(|line| line.chars().count()).collect();
        assert!(widths.iter().all(|width| *width == widths[0]), "{widths:?}");
        (widths[0], widths.len())
    }

    #[test]
    fn a_picture_fits_a_usual_terminal_however_many_hubs_there_are() {
        let code = "7KQ3M-".repeat(10);
        let one = qr(&format!("hub1.example:9080/{code}")).unwrap();
        let three = qr(&format!("hub1.example:9080,hub2.example:9080,hub3.example:9080/{code}")).unwrap();
        assert!(one.contains(&format!("{INK}    █▀▀▀▀▀█")), "{one}");
        let ((few, _), (more, lines)) = (size(&one), size(&three));
        assert!(few < more && more <= COLUMNS && lines == more.div_ceil(2), "{few} {more} {lines}");
        let long = format!("{}.example:9080", "hub".repeat(70));
        assert_eq!(qr(&format!("{}/{code}", [long.as_str(); 16].join(","))), qr(&format!("{long}/{code}")));
        assert_eq!(qr(&format!("{}/{code}", "hub".repeat(200))), None);
    }
}
