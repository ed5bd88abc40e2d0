//! What a volunteer may change at the screen: the questions, one after another, and what was answered. Never knows a terminal or a file.

use loop_peer::{limits::Size, quiet_hours::QuietHours};

/// A setting of the peer, what is asked for it, the answer that leaves it to the machine, and what is wrong with another one.
struct Question {
    key: &'static str,
    text: &'static str,
    nothing: &'static str,
    wrong: fn(&str) -> Option<String>,
}

const QUESTIONS: [Question; 4] = [
    Question {
        key: "max-disk",
        text: "How much of this machine's disk may forums take? For example 10G, or `usual`: all but a small reserve.",
        nothing: "usual",
        wrong: |text| text.parse::<Size>().err().map(|wrong| wrong.to_string()),
    },
    Question {
        key: "max-bandwidth",
        text: "How much of your line may copies of forums take in a second? For example 500K, or `usual`: 1M, a megabyte.",
        nothing: "usual",
        wrong: |text| text.parse::<Size>().err().map(|wrong| wrong.to_string()),
    },
    Question {
        key: "quiet-hours",
        text: "In which hours is the line for you, so that copies take next to nothing of it? For example 18:00-23:00 Europe/Berlin, or \
               `none`.",
        nothing: "none",
        wrong: |text| QuietHours::read(text).err(),
    },
    Question {
        key: "max-traffic",
        text: "How much may it send and receive in a month? At this limit it pauses until the next month. For example 50G, or `none`.",
        nothing: "none",
        wrong: |text| text.parse::<Size>().err().map(|wrong| wrong.to_string()),
    },
];

/// Somebody who is being asked.
pub struct Questions {
    /// As they are typed, in the order of the questions.
    answers: [String; QUESTIONS.len()],
    /// Which one is asked now.
    at: usize,
}

impl Questions {
    /// Begins. `said` tells of a setting, by its key, what the peer was told so far.
    pub fn new(said: impl Fn(&str) -> Option<String>) -> Self {
        let answers =
            QUESTIONS.map(|question| said(question.key).unwrap_or_else(|| question.nothing.to_owned()));
        Self { answers, at: 0 }
    }

    /// What is asked now.
    pub fn text(&self) -> &'static str {
        QUESTIONS[self.at].text
    }

    /// What was answered to it so far: to be taken with Enter, or changed.
    pub fn answer(&self) -> &str {
        &self.answers[self.at]
    }

    /// Takes an answer and goes on; whether it was the last one, after which they begin again. Fails with what is wrong with it.
    pub fn take(&mut self, answer: &str) -> Result<bool, String> {
        let Question { nothing, wrong, .. } = &QUESTIONS[self.at];
        answer.trim().clone_into(&mut self.answers[self.at]);
        if self.answer() != *nothing
            && let Some(wrong) = wrong(self.answer())
        {
            return Err(wrong);
        }
        self.at = (self.at + 1) % QUESTIONS.len();
        Ok(self.at == 0)
    }

    /// The settings, by their keys, and what the peer is to be told; `None`: nothing.
    pub fn settings(&self) -> Vec<(&'static str, Option<&str>)> {
        QUESTIONS
            .iter()
            .zip(&self.answers)
            .map(|(question, answer)| {
                (question.key, Some(answer.as_str()).filter(|answer| *answer != question.nothing))
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn enter_leaves_all_as_it_was_and_a_wrong_answer_is_asked_for_again() {
        let said = |key: &str| (key == "max-disk").then(|| "10G".to_owned());
        let mut questions = Questions::new(said);
        let as_it_was = [
            ("max-disk", Some("10G")),
            ("max-bandwidth", None),
            ("quiet-hours", None),
            ("max-traffic", None),
        ];
        for is_last in [false, false, false, true] {
            let answer = questions.answer().to_owned();
            assert_eq!(questions.take(&answer), Ok(is_last));
        }
        assert_eq!(questions.settings(), as_it_was);

        assert_eq!(questions.take("usual"), Ok(false));
        let wrong = questions.take("fast").unwrap_err();
        assert!(wrong.contains("`fast` is not a size") && questions.answer() == "fast", "{wrong}");
        assert_eq!(questions.take(" 500K "), Ok(false));
        assert!(questions.take("in the evening").unwrap_err().contains("18:00-23:00"));
        assert_eq!(questions.take("18:00-23:00 Europe/Berlin"), Ok(false));
        assert_eq!(questions.take("50G"), Ok(true));
        let changed = [
            ("max-disk", None),
            ("max-bandwidth", Some("500K")),
            ("quiet-hours", Some("18:00-23:00 Europe/Berlin")),
            ("max-traffic", Some("50G")),
        ];
        assert_eq!(questions.settings(), changed);
    }
}
