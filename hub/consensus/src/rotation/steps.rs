//! Decides the next step of a hub whose secrets are being rotated. It is pure.

use loop_proto::v1::HubSecrets;

/// What a hub does next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// It waits for this hub, which is away or has the turn.
    WaitFor(u64),
    /// It offers its secrets to this hub.
    Offer(u64),
    /// It stops accepting the former group secret.
    Finish,
}

/// `others` are ordered by id. Hubs take turns in that order, and only while all answer, so one restarts at a time.
pub(super) fn next(own: &HubSecrets, others: &[HubSecrets]) -> Step {
    if let Some(away) = others.iter().find(|hub| hub.key.is_empty()) {
        return Step::WaitFor(away.hub_id);
    }
    let has_turn = |hub: &&HubSecrets| hub.hub_id < own.hub_id && hub.key == own.key && hub.is_rotating;
    if let Some(earlier) = others.iter().find(has_turn) {
        return Step::WaitFor(earlier.hub_id);
    }
    others.iter().find(|hub| hub.key != own.key).map_or(Step::Finish, |behind| Step::Offer(behind.hub_id))
}

/// Returns whether a hub takes the secret with the key `offered`, which replaces the one with the key `replaces`.
///
/// If two operators have begun rotations at different hubs, the one with the higher key wins everywhere.
pub(super) fn takes(own: &str, own_former: Option<&str>, offered: &str, replaces: &str) -> bool {
    own_former.map_or(own == replaces, |former| former == replaces && offered > own)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each word has a hub's key, and a `~` if that hub is rotating. A `-` is a hub that is away.
    fn hubs(words: &str) -> Vec<HubSecrets> {
        let hub = |(hub_id, word): (u64, &str)| HubSecrets {
            hub_id,
            key: word.trim_matches(['~', '-']).to_owned(),
            is_rotating: word.ends_with('~'),
            ..Default::default()
        };
        (1..).zip(words.split(' ')).map(hub).collect()
    }

    #[test]
    fn hubs_take_turns_and_none_finishes_before_all_have_the_secret() {
        for (cluster, step) in [
            ("old new~ old", Step::Offer(1)),
            ("old new~ -", Step::WaitFor(3)),
            ("new~ new~ old", Step::WaitFor(1)),
            ("new~ new~ new~", Step::WaitFor(1)),
            ("new new~ new~", Step::Finish),
            ("new new~ -", Step::WaitFor(3)),
            ("other~ new~ new~", Step::Offer(1)),
        ] {
            let mut others = hubs(cluster);
            assert_eq!(next(&others.remove(1), &others), step, "{cluster}");
        }
    }

    #[test]
    fn of_two_rotations_one_wins_and_a_late_offer_undoes_nothing() {
        assert!(takes("old", None, "a", "old"));
        assert!(takes("a", Some("old"), "b", "old"));
        assert!(!takes("b", Some("old"), "a", "old"));
        assert!(!takes("a", Some("old"), "a", "old"));
        assert!(!takes("a", None, "b", "old"));
    }
}
