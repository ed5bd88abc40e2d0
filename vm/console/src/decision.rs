//! What is done only after the volunteer has read a question and typed a word. Owns the questions and the words. Pure.

use super::{frame::Seen, join::Join, status::Status};

/// What the volunteer is asked about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// Whether to hand everything over to other peers.
    Leave,
    /// Whether to delete the forums and join as a new peer.
    Reset,
    /// The same with this code, or whether to try it as the peer that this machine is.
    Rejoin(Join),
}

/// What the volunteer has decided.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Hand everything over.
    Leave,
    /// Delete the forums and join as a new peer, with this code or the one it has.
    Reset(Option<Join>),
    /// Go on as the same peer, with this code's addresses and key.
    Keep(Join),
}

impl Decision {
    /// The question, in paragraphs.
    pub fn question(&self, seen: &Seen, status: &Status) -> Vec<String> {
        let kept = format!("This machine keeps {}.", status.kept(seen.forums));
        let delete = "Type `delete` to DELETE its forums for good, and join as a new volunteer. If the hubs have lost their data, \
                      these may be the last copies: ask their operator first.";
        let paragraphs = match self {
            Self::Leave => vec![
                &kept,
                "Type `exit` to leave: it hands everything over to other volunteers, and says when you can delete it. Let it run \
                 until then. Only the hubs' operator can undo this.",
            ],
            Self::Reset => vec![&kept, delete],
            Self::Rejoin(_) => vec![
                &kept,
                "The code may be for other hubs than those that know it.",
                "Type `keep` if they are the same hubs, for example with a new key. Nothing is deleted.",
                delete,
            ],
        };
        paragraphs.into_iter().map(str::to_owned).collect()
    }

    /// What a typed word decides. The letters of these words are in the same places on all layouts.
    pub fn answer(&self, word: &str) -> Option<Action> {
        match (self, word.trim().to_lowercase().as_str()) {
            (Self::Leave, "exit") => Some(Action::Leave),
            (Self::Reset, "delete") => Some(Action::Reset(None)),
            (Self::Rejoin(join), "delete") => Some(Action::Reset(Some(join.clone()))),
            (Self::Rejoin(join), "keep") => Some(Action::Keep(join.clone())),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_whole_word_deletes_and_the_question_says_what_goes() {
        let join: Join = "a:1/t".parse().unwrap();
        let rejoin = Decision::Rejoin(join.clone());
        for (decision, word, action) in [
            (&Decision::Reset, " DELETE ", Some(Action::Reset(None))),
            (&rejoin, "delete", Some(Action::Reset(Some(join.clone())))),
            (&rejoin, "keep", Some(Action::Keep(join.clone()))),
            (&Decision::Leave, "exit", Some(Action::Leave)),
            (&Decision::Leave, "delete", None),
            (&Decision::Reset, "n", None),
            (&Decision::Reset, "yes", None),
            (&rejoin, "do not delete", None),
        ] {
            assert_eq!(decision.answer(word), action, "{word}");
        }
        let seen = Seen { forums: Some(12), ..Seen::default() };
        for decision in [Decision::Reset, rejoin] {
            let question = decision.question(&seen, &Status::default()).concat();
            assert!(question.contains("12 forums") && question.contains("DELETE"), "{question}");
        }
    }
}
