//! What a server's volunteers can read besides public messages. All notices about volunteers follow from this one value.

/// The kinds of private content that volunteers can read. On an upgraded server, there is none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Exposure {
    /// New private messages, or their images, are not encrypted, because some hub has not been upgraded.
    pub new_messages: bool,
    /// Volunteers may have earlier private messages in plaintext.
    pub old_messages: bool,
}

impl Exposure {
    /// This must be assumed of a server that does not answer.
    pub const UNKNOWN: Self = Self { new_messages: true, old_messages: true };

    /// Returns the notice in English. It has no character that HTML would need escaped.
    pub fn notice(self) -> String {
        if self.new_messages {
            return "Volunteers can read the forums that they store, private messages too, until this server is fully upgraded."
                .to_owned();
        }
        let mut sentences = vec![
            "Volunteers can read the public messages that they store.",
            "Private ones are encrypted, but volunteers see who wrote to whom, when, and roughly how much.",
        ];
        if self.old_messages {
            sentences.push("For now, they may still read private messages from before the encryption began.");
        }
        sentences.join(" ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_notice_names_each_exception_only_where_it_applies() {
        let none = Exposure { new_messages: false, old_messages: false };
        for (exposure, expected) in [
            (none, [true, false, false]),
            (Exposure::UNKNOWN, [false, true, false]),
            (Exposure { old_messages: true, ..none }, [true, false, true]),
        ] {
            let notice = exposure.notice();
            let phrases = ["are encrypted", "private messages too", "from before"];
            assert_eq!(phrases.map(|phrase| notice.contains(phrase)), expected, "{notice}");
        }
    }
}
