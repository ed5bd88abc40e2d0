//! Decides what an AtomJump server gets of each row of a forum. Pure.

use std::collections::BTreeSet;

use loop_atomjump::{image_addresses, import::is_shown, post::is_note, unreadable::is_ciphertext};
use loop_peer_store::zone::Zone;
use loop_proto::{
    uploads::UploadName,
    v1::{self, fact::Kind as Row},
};

/// AtomJump derives an address with this beginning from a session's id, which any client may choose. It shows a private message to
/// whoever has the address of its author or its recipient.
const SESSION_ADDRESS: &str = "192.";
/// No session has this address.
const NOBODY: &str = "0.0.0.0";
/// No password has this hash. AtomJump would give an account without one to whoever asks first.
pub const NO_PASSWORD: &str = "-";

/// Hubs and AtomJump begin every link in a message's text like this.
const LINK_START: &str = "<a target=\"_blank\" href=\"";
const PAYMENT_SCRIPT: &str = "/p2p-payment.php?";

/// Filters the rows of one forum, and notes what it has seen.
#[derive(Default)]
pub struct ForumFilter<'a> {
    /// The operator has asked for private messages and closed forums.
    pub with_private: bool,
    /// AtomJump's database has its dates in this zone.
    pub zone: Zone,
    /// A closed forum gets this as the hash of its password.
    pub password_hash: Option<String>,
    /// The hubs have the files of these images. Sorted.
    pub stored_images: &'a [UploadName],
    pub taken: u64,
    pub left_out: u64,
    /// The messages that are taken show these.
    pub images: BTreeSet<UploadName>,
    /// The rows that are taken name these.
    pub users: BTreeSet<u32>,
}

impl ForumFilter<'_> {
    /// Returns the row as the AtomJump server gets it, if it gets it. Users are written apart from their forums.
    pub fn pass(&mut self, row: Row) -> Option<Row> {
        let is_withheld = self.password_hash.is_some() && !self.with_private;
        match row {
            Row::ForumStored(forum) => {
                let password_hash = self.password_hash.clone();
                let forum = match is_withheld {
                    // Its name stays taken, so that nobody writes there in the belief that it is still closed.
                    true => v1::ForumStored {
                        title: String::new(),
                        group_user_id: None,
                        subscribers_limit: None,
                        ..forum
                    },
                    false => v1::ForumStored { title: with_character_references(&forum.title), ..forum },
                };
                self.users.extend(forum.group_user_id);
                let owner_since_s = self.zone.shown_s(forum.owner_since_s);
                let decays_at_s = forum.decays_at_s.map(|at_s| self.zone.shown_s(at_s));
                Some(Row::ForumStored(v1::ForumStored { password_hash, owner_since_s, decays_at_s, ..forum }))
            }
            Row::SubscriptionStored(subscription) if !is_withheld => {
                self.users.insert(subscription.user_id);
                Some(row)
            }
            Row::MessageStored(message) if is_shown(&message) => {
                let is_private = !message.whisper_to_address.is_empty();
                // AtomJump knows no team, so it could not keep a note from the forum's visitor.
                let is_unfit = is_note(&message) || is_ciphertext(&message);
                if is_withheld || is_private && !self.with_private || is_unfit {
                    self.left_out += 1;
                    return None;
                }
                Some(Row::MessageStored(self.take(message)))
            }
            _ => None,
        }
    }

    fn take(&mut self, mut message: v1::MessageStored) -> v1::MessageStored {
        self.taken += 1;
        message.shouted_at_s = self.zone.shown_s(message.shouted_at_s);
        self.users.extend(message.author_id.into_iter().chain(message.whisper_to_id));
        let shown = UploadName::each_in(&message.text).chain(UploadName::each_in(&message.html));
        self.images.extend(shown.map(|(name, _)| name));
        // AtomJump's pages do not show the text. A later `move-in` needs it as it was typed, with the addresses of its images.
        image_addresses::add_to_text(&mut message, self.stored_images);
        message.html = standalone_markup(&message.html, self.stored_images);
        message.author_name = with_character_references(&message.author_name);
        for address in [&mut message.author_address, &mut message.whisper_to_address] {
            if address.starts_with(SESSION_ADDRESS) {
                NOBODY.clone_into(address);
            }
        }
        message
    }
}

/// Returns a message's markup in a form that an AtomJump server shows right, without the hubs.
fn standalone_markup(markup: &str, stored_images: &[UploadName]) -> String {
    with_character_references(&image_addresses::to_relative(&without_payment_links(markup), stored_images))
}

/// Turns the link that "pay 5 dollars" has become back into these words.
///
/// AtomJump has a script of the same name. But that one pays the user in the link, and shows their e-mail address to any visitor.
fn without_payment_links(markup: &str) -> String {
    let mut parts = markup.split(LINK_START);
    let mut out = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (address, rest) = part.split_once("\">").unwrap_or_default();
        let says_pay = rest.get(..4).is_some_and(|word| word.eq_ignore_ascii_case("pay "));
        if says_pay && address.contains(PAYMENT_SCRIPT) {
            out.push_str(&rest.replacen("</a>", "", 1));
        } else {
            out.extend([LINK_START, part]);
        }
    }
    out
}

/// Writes each character beyond U+FFFF as `&#…;`. AtomJump connects to its database in three-byte UTF-8, which turns these into `?`.
fn with_character_references(markup: &str) -> String {
    let mut out = String::with_capacity(markup.len());
    for character in markup.chars() {
        if character > '\u{ffff}' {
            out.push_str(&format!("&#{};", u32::from(character)));
        } else {
            out.push(character);
        }
    }
    out
}

/// Returns the row of a user. Whoever has an account gets it back by "Forgot your password?".
pub fn user(id: u32, account: Option<&v1::AccountInfo>, now_s: u64) -> Row {
    Row::UserStored(v1::UserStored {
        id,
        last_ip: NOBODY.to_owned(),
        email: account.map(|account| account.email.clone()),
        alerts: true,
        balance: "0.000".to_owned(),
        created_at_s: now_s,
        updated_at_s: now_s,
        confirmed: account.is_some_and(|account| account.confirmed),
        password_hash: Some(NO_PASSWORD.to_owned()),
        ..Default::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[rustfmt::skip]
    fn only_what_every_visitor_may_read_is_taken_unless_the_operator_asks() {
        for (is_closed, to, with_private, is_taken) in [
            (false, "",          false, true),
            (false, "192.1.2.3", false, false),
            (false, "1.1.2.1",   false, false),
            (true,  "",          false, false),
            (false, "192.1.2.3", true,  true),
            (true,  "",          true,  true),
            (true,  "0.0.0.2",   true,  false),
        ] {
            let mut filter = ForumFilter { with_private, password_hash: is_closed.then(|| "hash".into()), ..Default::default() };
            let message = v1::MessageStored {
                active: true,
                status: v1::MessageStatus::Final.into(),
                text: "Ann: http://hub/images/im/upl7-1.jpg".into(),
                author_address: "192.4.5.6".into(),
                whisper_to_address: to.into(),
                ..Default::default()
            };
            let passed = filter.pass(Row::MessageStored(message));
            assert_eq!((passed.is_some(), filter.images.len() == 1, filter.left_out == 0), (is_taken, is_taken, is_taken));
            if let Some(Row::MessageStored(row)) = passed {
                assert_eq!(row.whisper_to_address.is_empty(), to.is_empty());
                assert!(!row.author_address.starts_with("192.") && !row.whisper_to_address.starts_with("192."));
            }
        }
    }

    const STORED: [UploadName; 2] = [UploadName::picture(0, 5), UploadName::picture(7, 1)];

    #[test]
    #[rustfmt::skip]
    fn markup_needs_neither_the_hubs_nor_four_byte_characters() {
        for (here, there) in [
            (
                r#"<a target="_blank" href="https://hub/images/im/upl7-1_HI.jpg"><img src="https://hub/images/im/upl7-1.jpg" border="0"></a>"#,
                r#"<a target="_blank" href="images/im/upl7-1_HI.jpg"><img src="images/im/upl7-1.jpg" border="0"></a>"#,
            ),
            ("it's <img src='http://old:81/chat/images/im/upl-5.jpg'  border='0'>", "it's <img src='images/im/upl-5.jpg'  border='0'>"),
            ("<a href='http://hub/images/im/upl7-1.jpg?v=2'>Expand</a>", "<a href='images/im/upl7-1_HI.jpg'>Expand</a>"),
            (
                r#"<a target="_blank" href="http://hub/p2p-payment.php?user_id=7&amount=5">Pay 5 dollars</a> to <a target="_blank" href="http://a.example">a</a>"#,
                r#"Pay 5 dollars to <a target="_blank" href="http://a.example">a</a>"#,
            ),
            (
                r#"<a href='#' onclick='whisper("0.0.0.0:7", "Ann 🌹", true, ""); return false;'>Ann 🌹</a>:&nbsp;𠮷"#,
                r#"<a href='#' onclick='whisper("0.0.0.0:7", "Ann &#127801;", true, ""); return false;'>Ann &#127801;</a>:&nbsp;&#134071;"#,
            ),
            ("hi <em title='Reaction of 7'>👍🏽 1</em>", "hi <em title='Reaction of 7'>&#128077;&#127997; 1</em>"),
            ("\u{ffff}\u{10000}", "\u{ffff}&#65536;"),
        ] {
            assert_eq!(standalone_markup(here, &STORED), there);
            assert_eq!(standalone_markup(there, &STORED), there, "a second move changes nothing");
        }
    }

    #[test]
    fn other_markup_stays_as_it_is() {
        for markup in [
            "",
            "Grüße ❤ &amp;#128077;",
            "<img src='https://other.example/images/im/upl7-2.jpg'>",
            "<img src='https://other.example/tea.jpg?like=/images/im/upl7-1.jpg'>",
            "<i title='http://hub/images/im/upl7-1.jpg'>x</i>",
            r#"<a target="_blank" href="https://other.example/p2p-payment.php?user_id=7">Expand</a>"#,
            r#"<a target="_blank" href="http://cut.example/ima"#,
        ] {
            assert_eq!(standalone_markup(markup, &STORED), markup);
        }
    }

    #[test]
    fn titles_names_and_markup_are_converted_but_texts_are_not() {
        let mut filter = ForumFilter { stored_images: &STORED, ..Default::default() };
        let forum =
            |title: &str| Row::ForumStored(v1::ForumStored { title: title.into(), ..Default::default() });
        assert_eq!(filter.pass(forum("Roses 🌹")), Some(forum("Roses &#127801;")));

        let message = |name: &str, html: &str| {
            Row::MessageStored(v1::MessageStored {
                active: true,
                status: v1::MessageStatus::Final.into(),
                author_name: name.into(),
                text: "🌹: http://hub/images/im/upl7-1.jpg".into(),
                html: html.into(),
                ..Default::default()
            })
        };
        let passed = filter.pass(message("🌹", "🌹: <img src='http://hub/images/im/upl7-1.jpg'>"));
        assert_eq!(passed, Some(message("&#127801;", "&#127801;: <img src='images/im/upl7-1.jpg'>")));
        assert_eq!(filter.images, BTreeSet::from([STORED[1]]), "its file moves out too");
    }

    #[test]
    fn the_dates_of_a_forum_are_local_too() {
        let forum = |at_s| {
            Row::ForumStored(v1::ForumStored {
                owner_since_s: at_s,
                decays_at_s: Some(at_s),
                ..Default::default()
            })
        };
        let mut filter = ForumFilter { zone: "+02:00".parse().unwrap(), ..Default::default() };
        assert_eq!(filter.pass(forum(1_000_000)), Some(forum(1_007_200)));
    }

    #[test]
    fn a_picture_that_is_only_in_the_markup_can_move_in_again() {
        let html = "Ann:&nbsp;<img src='http://old/images/im/upl-5.jpg'> <em title='Reaction of 7'>❤ 1</em>";
        for text in ["Ann: ", "Ann: look"] {
            let message = v1::MessageStored { text: text.into(), html: html.into(), ..Default::default() };
            let moved = ForumFilter { stored_images: &STORED, ..Default::default() }.take(message);
            assert!(moved.html.contains("<img src='images/im/upl-5.jpg'>"), "{}", moved.html);

            let back = v1::MessageStored { html: image_addresses::to_absolute(&moved), ..moved };
            assert_eq!(loop_atomjump::import::sanitized(back).unwrap().html, html);
        }
    }
}
