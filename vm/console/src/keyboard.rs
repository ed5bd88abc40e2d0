//! The keyboard layouts that a volunteer can choose, and on which of them a join code was typed before anybody chose. Pure.

use super::join::Join;

/// A keyboard layout.
#[derive(Debug, PartialEq, Eq)]
pub struct Layout {
    /// As the screen names it.
    pub name: &'static str,
    /// Its name in Debian's `console-data`, for `loadkeys`.
    pub keymap: &'static str,
    /// What arrives under the US layout from the keys that have the characters of `meant`, at the same index.
    arrives: &'static str,
    meant: &'static str,
}

/// The first is the kernel's own. Where several fit a code, the earlier one is taken.
pub static LAYOUTS: [Layout; 10] = [
    layout("English (US)", "us", "", ""),
    layout("German", "de-latin1-nodeadkeys", "yzYZ/&>?\\", "zyZY-/:_#"),
    layout("French", "fr-latin9", "qawz;QAWZ:m.<>!@#$%^&*()68", "aqzwmAQZWM,:./1234567890-_"),
    layout("English (UK)", "uk", "\\", "#"),
    layout("Spanish", "es", "/&>?", "-/:_"),
    layout("Italian", "it", "/&>?", "-/:_"),
    layout("Portuguese", "pt-latin1", "/&>?", "-/:_"),
    layout("Nordic", "se-latin1", "/&>?", "-/:_"),
    layout("Swiss", "sg-latin1", "yzYZ/&>?", "zyZY-/:_"),
    layout("Belgian", "be-latin1", "qawz;QAWZ:m.<>!@#$%^&*()=+", "aqzwmAQZWM,:./1234567890-_"),
];

const fn layout(
    name: &'static str,
    keymap: &'static str,
    arrives: &'static str,
    meant: &'static str,
) -> Layout {
    Layout { name, keymap, arrives, meant }
}

impl Layout {
    /// The layout of this keymap, or else the kernel's own.
    pub fn of_keymap(keymap: &str) -> &'static Self {
        LAYOUTS.iter().find(|layout| layout.keymap == keymap).unwrap_or(&LAYOUTS[0])
    }

    /// The one that is so many places further in the list.
    pub fn after(&self, steps: usize) -> &'static Self {
        let at = LAYOUTS.iter().position(|layout| layout == self).unwrap_or(0);
        &LAYOUTS[(at + steps) % LAYOUTS.len()]
    }

    /// What was typed on this keyboard, if `text` arrived under the US layout.
    fn reread(&self, text: &str) -> String {
        let meant = |c| self.arrives.find(c).map_or(c, |at| char::from(self.meant.as_bytes()[at]));
        let text: String = text.chars().map(meant).collect();
        // Many keyboards make the `#` of an invitation link with AltGr, of which nothing arrives.
        if text.contains('#') { text } else { text.replacen("/join", "/join#", 1) }
    }
}

/// A join code as it was typed on another keyboard.
pub struct Guess {
    /// The first layout that fits.
    pub layout: &'static Layout,
    /// What was typed on it.
    pub text: String,
    /// All layouts that fit give the same addresses and code. No checksum covers the addresses.
    pub is_certain: bool,
}

/// The keyboard on which `text`, which arrived under the US layout, is a join code. `None`: the US one, or none.
pub fn guess(text: &str) -> Option<Guess> {
    let read = |text: &str| text.parse::<Join>().ok().filter(|join| join.key().is_some());
    // A dash in a host name arrives as a slash from many keyboards, and their slash as `&`. The rest then looks like a token.
    if read(text).is_some() && !text.contains('&') {
        return None;
    }
    let mut fitting = LAYOUTS[1..].iter().filter_map(|layout| {
        let meant = layout.reread(text);
        read(&meant).filter(|_| meant != text).map(|join| (layout, meant, join))
    });
    let (layout, text, join) = fitting.next()?;
    Some(Guess { layout, text, is_certain: fitting.all(|(.., other)| other == join) })
}

#[cfg(test)]
mod tests {
    use loop_net::{join_code::JoinCode, tls::GroupKey};

    use super::*;

    /// A join code in which `y` and `z` occur, or neither does.
    fn code(has_y_and_z: bool) -> String {
        let codes = (0..=u16::MAX).map(|seed| JoinCode::new([7; 9], GroupKey::of(&seed.to_le_bytes())));
        let fits = |code: &String| [code.contains('Y'), code.contains('Z')] == [has_y_and_z; 2];
        codes.map(|code| code.to_string()).find(fits).unwrap()
    }

    /// What arrives from this keyboard under the US layout.
    fn typed(name: &str, text: &str) -> String {
        let layout = LAYOUTS.iter().find(|layout| layout.name == name).unwrap();
        let arrives = |c| layout.meant.find(c).map(|at| char::from(layout.arrives.as_bytes()[at]));
        text.chars().filter_map(|c| arrives(c).or((c != '#').then_some(c))).collect()
    }

    #[test]
    fn keys_are_read_as_they_are_printed() {
        assert_eq!(LAYOUTS[1].reread("mz/yoo.org>9080&7KZ"), "my-zoo.org:9080/7KY");
        assert_eq!(LAYOUTS[2].reread(";y6woo<org.()*)>&KA#:"), "my-zoo.org:9080/7KQ3M");
    }

    #[test]
    fn a_code_or_join_string_is_taken_from_every_keyboard() {
        let string = GroupKey::of(b"a public key").behind("0a1b2c");
        let lines = [code(true), code(true).to_lowercase()]
            .map(|code| format!("my-zoo.example:9080,10.0.2.6/{code}"))
            .into_iter()
            .chain([format!("my-hub.example/{string}")]);
        for line in lines {
            for layout in &LAYOUTS {
                let arrived = typed(layout.name, &line);
                let guess = guess(&arrived);
                let is_certain = guess.as_ref().is_none_or(|guess| guess.is_certain);
                // A join string has no checksum that could tell where `y` is.
                assert!(is_certain || line.ends_with(&string), "{}: {arrived}", layout.name);
                let taken = guess.map_or(arrived, |guess| guess.text);
                assert!(!is_certain || taken == line, "{}: {taken}", layout.name);
            }
        }
    }

    #[test]
    fn an_invitation_link_is_taken_from_every_keyboard() {
        let line = format!("my-zoo.example/{}", code(true));
        for layout in &LAYOUTS[1..] {
            let guess = guess(&typed(layout.name, &format!("https://chat.example/join#{line}"))).unwrap();
            assert_eq!(
                (guess.text.parse::<Join>(), guess.is_certain),
                (line.parse(), true),
                "{}",
                layout.name
            );
        }
    }

    #[test]
    fn a_host_name_that_could_be_two_is_not_taken_unseen() {
        for (host, is_certain) in [("zoo.example", false), ("hub.example", true)] {
            let guess = guess(&typed("Spanish", &format!("{host}/{}", code(false)))).unwrap();
            assert_eq!(guess.is_certain, is_certain, "{host}");
        }
    }

    #[test]
    fn a_mistyped_code_fits_no_keyboard() {
        let line = format!("hub.example/{}", code(true).replacen('Y', "X", 1));
        for text in [typed("German", &line), typed("French", &line), line, "hub.example".to_owned()] {
            assert!(guess(&text).is_none(), "{text}");
        }
    }
}
