//! A mail to an account, and the rules for how often and how long it is tried. Pure.

use std::{collections::VecDeque, time::Duration};

use loop_proto::{
    ids::{EmailKey, ForumId, HubTime},
    v1,
};
use tokio::time::Instant;

use super::letters::About;
use crate::outbox;

/// This outlasts a provider's daily quota and a volunteer's night. A link's lifetime begins only when its mail leaves.
const USEFUL_FOR: Duration = Duration::from_secs(25 * 3600);
/// These are the first and the longest pause between two attempts.
const AGAIN_AFTER: (Duration, Duration) = (Duration::from_secs(60), Duration::from_secs(600));
/// At most so many mails wait for another attempt.
const AGAIN_MAX: usize = 1024;

/// A mail that is due.
pub(super) struct Due {
    pub to: EmailKey,
    pub about: About,
    /// How it is claimed; `None`: this hub has.
    pub claim: Option<v1::ClaimMail>,
    /// It is not sent after that.
    pub until: Instant,
    /// It is not tried before that.
    pub from: Instant,
    /// How often the mail server has wanted it later.
    pub failures: u32,
    /// The mail server has refused it with a visitor's words, so it goes without them.
    pub is_plain: bool,
}

impl Due {
    pub fn new(to: EmailKey, about: About, claim: v1::ClaimMail, now: Instant, until: Instant) -> Self {
        Self { to, about, claim: Some(claim), until, from: now, failures: 0, is_plain: false }
    }

    pub fn forum(&self) -> Option<ForumId> {
        let About::Message(notice) = &self.about else { return None };
        Some(notice.said.forum)
    }

    /// Queues the mail for another attempt. Returns the oldest mail if that has to make room.
    pub fn queue_again(mut self, queue: &mut VecDeque<Self>, now: Instant, random: u8) -> Option<Self> {
        self.failures += 1;
        self.from = now + outbox::backoff(AGAIN_AFTER, self.failures, random);
        queue.push_back(self);
        if queue.len() <= AGAIN_MAX {
            return None;
        }
        let (oldest, _) = queue.iter().enumerate().min_by_key(|(_, due)| due.until)?;
        queue.remove(oldest)
    }
}

/// Returns for how much longer a mail is tried that became due at `since`.
pub(super) fn time_left(since: HubTime, now: HubTime) -> Duration {
    USEFUL_FOR.saturating_sub(Duration::from_millis(now.0.saturating_sub(since.0)))
}

/// Delays the mails about a forum that has not answered, so that they do not wait for it one after another.
pub(super) fn delay_forum(queue: &mut VecDeque<Due>, forum: Option<ForumId>, now: Instant) {
    for due in queue.iter_mut().filter(|due| due.forum() == forum) {
        due.from = due.from.max(now + AGAIN_AFTER.1);
    }
}

#[cfg(test)]
mod tests {
    use loop_atomjump::Words;

    use super::*;

    #[test]
    fn a_mail_outlasts_a_daily_quota_unless_newer_ones_need_its_room() {
        let left_after = |hours: u64| time_left(HubTime(0), HubTime(hours * 3_600_000));
        assert!(left_after(24) > AGAIN_AFTER.1);
        assert!(left_after(26).is_zero());

        let now = Instant::now();
        let mut queue = VecDeque::new();
        let given_up = (0..=AGAIN_MAX as u64).filter_map(|asked| {
            let claim = v1::ClaimMail { asked, ..Default::default() };
            let until = now + left_after(if asked == 5 { 20 } else { 2 });
            let about = About::Password(Words::or_english(""));
            let due = Due::new(EmailKey::of("ann@example.org"), about, claim, now, until);
            Some(due.queue_again(&mut queue, now, 0)?.claim?.asked)
        });
        assert_eq!(given_up.collect::<Vec<_>>(), [5]);
    }
}
