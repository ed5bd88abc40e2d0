//! How far the leader is with encrypting old private messages and listing subscribers, and volunteers with scrubbing their files.

use std::fmt::Display;

use loop_proto::words::counted;

use super::seen::Health;

/// Most forums or peers that a note names.
const NAMED_MAX: usize = 5;

impl Health {
    /// Returns how many forums needed encryption when they were last looked at.
    pub(crate) fn forums_to_encrypt(&self) -> u64 {
        self.walked().map_or(0, |walked| walked.census.unencrypted.count)
    }

    /// Returns how many forums lacked the hubs' list of subscribers when they were last looked at.
    pub(crate) fn forums_without_subscriber_list(&self) -> u64 {
        self.walked().map_or(0, |walked| walked.census.without_subscriber_list.count)
    }

    /// Returns a note that names those forums, if there are any.
    pub(super) fn missing_subscriber_lists(&self) -> Option<String> {
        let walked = self.walked()?;
        let forums = &walked.census.without_subscriber_list;
        (forums.count > 0).then(|| {
            format!(
                "subscribers: the hubs have no list of their own yet for {} ({}), and rely on peers. A forum waits while it has a gap, \
                 or most of its copies are away or differ; the leader keeps trying",
                counted(forums.count, "older forum"),
                first_of(&forums.forums, forums.count),
            )
        })
    }

    /// Returns whether this hub's anchor may have lost subscriptions.
    pub(crate) fn has_anchor_problem(&self) -> bool {
        self.anchor_problem.lock().is_some()
    }

    /// Returns a sentence for each kind of work that is left.
    pub(crate) fn encryption_progress(&self) -> Vec<String> {
        let left = self.log.read(|state| state.old_plaintext().clone());
        let mut sentences = Vec::new();
        if let Some(walked) = self.walked().filter(|walked| walked.census.unencrypted.count > 0) {
            let forums = &walked.census.unencrypted;
            sentences.push(format!(
                "older private messages are still being encrypted in {} of {} ({}). A forum waits while it has a gap or most of its \
                 peers are away",
                forums.count,
                counted(walked.census.forums(), "forum"),
                first_of(&forums.forums, forums.count),
            ));
        }
        if left.has_old_users {
            sentences.push(
                "imported IP addresses are still being removed from the peers' table of users".to_owned(),
            );
        }
        if !left.peers.is_empty() {
            sentences.push(format!(
                "the files of {} ({}) may still have older private messages in plaintext. Connected peers purge them soon after the \
                 last forum is encrypted; `hubctl erase wait` does it now, and says what is in the way",
                counted(left.peers.len(), "volunteer"),
                first_of(&left.peers, left.peers.len() as u64),
            ));
        }
        sentences
    }
}

/// Lists the first of `count` names.
pub(super) fn first_of(names: impl IntoIterator<Item = impl Display>, count: u64) -> String {
    let mut named: Vec<String> = names.into_iter().take(NAMED_MAX).map(|name| name.to_string()).collect();
    if count > named.len() as u64 {
        named.push("…".to_owned());
    }
    named.join(", ")
}
