//! Checks what no fingerprint covers in a forum's copy: its subscribers, and the texts of old private messages.
//!
//! People write while a peer makes its copy. So a row is accepted if it was right at any time between the request and the answer.

use std::collections::BTreeSet;

use loop_atomjump::{
    encryption::{MessageKey, decrypt, is_encrypted},
    import::is_shown,
    is_edited,
};
use loop_hub_fleet::integrity::{RowDecryptor, RowForm};
use loop_proto::v1::{self, fact::Kind};
use loop_raft_store::machine::{
    EditedTexts, Forum, HubState, KnownMessages, overrule_forum_row, update_subscribers,
};
use prost::Message;

/// What the state says about a forum at one position of the log.
pub(super) struct Moment {
    record: u64,
    subscribers: Option<v1::ForumSubscribers>,
    edited: EditedTexts,
    decryptor: RowDecryptor,
    known: Option<KnownMessages>,
}

impl Moment {
    pub fn of(state: &HubState, forum: &Forum) -> Self {
        Self {
            record: state.newest(),
            subscribers: forum.subscribers().cloned(),
            edited: EditedTexts::of(state, forum),
            decryptor: RowDecryptor::new(state, forum),
            known: state.known_messages(forum.id),
        }
    }

    /// Returns whether a row is plaintext that no hub has given out, and that no fingerprint can confirm.
    fn is_made_up(&self, row: &v1::MessageStored) -> bool {
        !is_encrypted(row)
            && !self.known.as_ref().is_some_and(|known| known.reaches((row.shouted_at_s, row.id)))
            && self.decryptor.decrypt(&mut row.clone()) == RowForm::UnexpectedPlain
    }
}

/// Who has subscribed to a forum during some time.
struct Subscribers {
    always: BTreeSet<u32>,
    ever: BTreeSet<u32>,
    /// Each version of the rules on who may subscribe, with the newest last. These lists have no users.
    rules: Vec<v1::ForumSubscribers>,
}

impl Subscribers {
    fn between(before: &v1::ForumSubscribers, changes: &[Kind], now: &v1::ForumSubscribers) -> Self {
        let first: BTreeSet<u32> = before.user_ids.iter().copied().collect();
        let last: BTreeSet<u32> = now.user_ids.iter().copied().collect();
        let mut always = &first & &last;
        let mut ever = &first | &last;

        let mut current = v1::ForumSubscribers { user_ids: Vec::new(), ..before.clone() };
        let mut rules = vec![current.clone()];
        for change in changes {
            match change {
                Kind::SubscriptionStored(row) if row.active => _ = ever.insert(row.user_id),
                Kind::SubscriptionStored(row) => _ = always.remove(&row.user_id),
                Kind::ForumStored(_) | Kind::ForumChanged(_) => {
                    update_subscribers(&mut current, change);
                    rules.push(current.clone());
                }
                _ => {}
            }
        }
        rules.push(v1::ForumSubscribers { user_ids: Vec::new(), ..now.clone() });
        Self { always, ever, rules }
    }
}

/// The check of one copy.
pub(super) struct PrivateRows {
    forum_id: u32,
    moments: [Moment; 2],
    key: Option<MessageKey>,
    /// This is `None` if the forum has no list, or if the peer is trusted.
    subscribers: Option<Subscribers>,
    /// The ids and texts of the edits between the two moments.
    edits: BTreeSet<(u32, String)>,
    pub is_from_volunteer: bool,
    /// Whether the log still had all changes between the two moments. If not, an honest copy may fail the check.
    pub is_certain: bool,
}

impl PrivateRows {
    /// `before` is from before the copy was requested, and `state` has all that is in the copy.
    pub fn since(before: Moment, state: &HubState, forum: &Forum, is_from_volunteer: bool) -> Self {
        let changes: Vec<Kind> = state
            .records_after(before.record.max(state.trimmed_through()))
            .filter(|record| record.forum == Some(forum.id))
            .filter_map(|record| record.facts())
            .flat_map(|body| v1::Facts::decode(body.facts.clone()).unwrap_or_default().facts)
            .filter_map(|fact| fact.kind)
            .filter(|row| !matches!(row, Kind::MessageStored(row) if !is_edited(row)))
            .collect();
        let lists = before.subscribers.as_ref().zip(forum.subscribers()).filter(|_| is_from_volunteer);
        let mut subscribers = lists.map(|(before, now)| Subscribers::between(before, &changes, now));
        if let Some(subscribers) = &mut subscribers {
            // A recovery leaves out the subscriptions of erased users.
            subscribers.always.retain(|user| state.tombstones().of_user(*user).is_none());
        }
        let edits = changes.into_iter().filter_map(|row| match row {
            Kind::MessageStored(row) => Some((row.id, row.text)),
            _ => None,
        });
        Self {
            is_certain: state.trimmed_through().min(forum.newest_facts) <= before.record,
            forum_id: forum.id.get(),
            moments: [before, Moment::of(state, forum)],
            key: state.message_key().cloned(),
            subscribers,
            edits: edits.collect(),
            is_from_volunteer,
        }
    }

    /// Returns the users whose subscriptions the copy must have.
    pub fn required_subscribers(&self) -> BTreeSet<u32> {
        self.subscribers.as_ref().map(|subscribers| subscribers.always.clone()).unwrap_or_default()
    }

    /// Returns the subscriptions that a copy should have had before its `next` row, or before its end.
    ///
    /// `awaited` has the required subscribers who have not come yet. A copy has them after the forum's row, in the order of their ids.
    pub fn missing_before(&self, next: Option<&Kind>, awaited: &mut BTreeSet<u32>) -> Vec<Kind> {
        let later = match next {
            Some(Kind::ForumStored(_)) => return Vec::new(),
            Some(Kind::SubscriptionStored(row)) => {
                awaited.remove(&row.user_id);
                awaited.split_off(&row.user_id)
            }
            _ => BTreeSet::new(),
        };
        let row =
            |user_id| v1::SubscriptionStored { forum_id: self.forum_id, user_id, active: true, sms: false };
        std::mem::replace(awaited, later).into_iter().map(row).map(Kind::SubscriptionStored).collect()
    }

    /// Returns the right form of a subscription or of the forum's row, if this one is false.
    pub fn correction(&self, row: &Kind) -> Option<Kind> {
        let Subscribers { always, ever, rules } = self.subscribers.as_ref()?;
        match row {
            Kind::SubscriptionStored(row) => {
                let is_false =
                    if row.active { !ever.contains(&row.user_id) } else { always.contains(&row.user_id) };
                is_false.then_some(Kind::SubscriptionStored(v1::SubscriptionStored {
                    active: !row.active,
                    ..*row
                }))
            }
            Kind::ForumStored(row) if rules.iter().all(|list| overrule_forum_row(&mut row.clone(), list)) => {
                let mut row = row.clone();
                overrule_forum_row(&mut row, rules.last()?);
                Some(Kind::ForumStored(row))
            }
            _ => None,
        }
    }

    /// Returns whether a message has a text that an edit has replaced, or that a volunteer has made up.
    pub fn has_false_text(&self, sent: &v1::MessageStored, plain: &v1::MessageStored) -> bool {
        let is_superseded = self.moments.iter().all(|moment| moment.edited.is_superseded(plain))
            && !self.edits.contains(&(plain.id, plain.text.clone()));
        let is_made_up = self.is_from_volunteer && self.moments.iter().all(|moment| moment.is_made_up(sent));
        is_shown(plain) && (is_superseded || is_made_up)
    }

    /// Returns a row as a backup may have it. A false text is left out, because a restored server could not recognize it.
    pub fn for_backup(&self, row: Kind) -> Option<Kind> {
        if let Kind::MessageStored(sent) = &row {
            let mut plain = sent.clone();
            if decrypt(self.key.as_ref(), &mut plain).is_ok() && self.has_false_text(sent, &plain) {
                return None;
            }
        }
        Some(self.correction(&row).unwrap_or(row))
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::v1::{command::Body, outcome};
    use loop_raft_store::machine::{Bounds, apply_at_any_level, level};

    use super::*;

    const FORUM: u32 = 178;
    const BEFORE_FINGERPRINTS: u32 = level::FIRST;

    fn store(row: Kind) -> Body {
        let rows = vec![v1::Fact { kind: Some(row) }];
        Body::StoreRows(v1::StoreRows { forum_id: FORUM, rows, newest_record: 0 })
    }

    /// The check of a volunteer's copy that is requested after `earlier`, and arrives after `meanwhile`.
    fn check(level: u32, earlier: Vec<Body>, meanwhile: Vec<Body>) -> PrivateRows {
        let mut number = 0;
        let mut apply = |state: &mut HubState, bodies: Vec<Body>| {
            for body in bodies {
                number += 1;
                let command = v1::Command { request_id: vec![number; 16].into(), at_ms: 1, body: Some(body) };
                let kind = apply_at_any_level(state, command).outcome.kind;
                assert!(!matches!(kind, Some(outcome::Kind::Rejection(_))), "{kind:?}");
            }
        };
        let first = vec![
            Body::RaiseLevel(v1::RaiseLevel { level }),
            Body::RegisterPeer(v1::RegisterPeer { secret_hash: vec![1; 32].into(), ..Default::default() }),
            Body::OpenForum(v1::OpenForum {
                key: vec![7; 16].into(),
                replicas: vec![1],
                ..Default::default()
            }),
        ];
        let mut state = HubState::new(Bounds::STANDARD);
        apply(&mut state, first);
        apply(&mut state, earlier);
        let before = Moment::of(&state, state.forums().next().unwrap());
        apply(&mut state, meanwhile);
        let forum = state.forums().next().unwrap();
        PrivateRows::since(before, &state, forum, true)
    }

    #[test]
    fn a_subscription_or_rule_is_corrected_unless_it_was_right_while_the_copy_was_made() {
        let user = |user_id, active| {
            Kind::SubscriptionStored(v1::SubscriptionStored { forum_id: FORUM, user_id, active, sms: false })
        };
        let group = |user| {
            Kind::ForumStored(v1::ForumStored { id: FORUM, group_user_id: Some(user), ..Default::default() })
        };
        let earlier = [group(7), user(1, true), user(2, true)];
        let meanwhile = [user(2, false), user(3, true), group(8), user(3, false), user(4, true), group(9)];
        let check =
            check(level::KNOWN, earlier.clone().map(store).into(), meanwhile.clone().map(store).into());

        for honest in earlier.iter().chain(&meanwhile) {
            assert_eq!(check.correction(honest), None, "{honest:?}");
        }
        assert_eq!(check.for_backup(user(6, true)), Some(user(6, false)));
        assert_eq!(check.for_backup(user(1, false)), Some(user(1, true)));
        assert_eq!(check.for_backup(group(6)), Some(group(9)));
        for (next, is_missing) in
            [(Some(group(9)), false), (Some(user(1, true)), false), (Some(user(2, true)), true), (None, true)]
        {
            let missing = check.missing_before(next.as_ref(), &mut check.required_subscribers());
            assert_eq!(missing, Vec::from_iter(is_missing.then(|| user(1, true))), "{next:?}");
        }
    }

    #[test]
    fn a_text_is_left_out_unless_it_was_right_while_the_copy_was_made() {
        let version = |text: &str| v1::MessageStored {
            id: 5,
            forum_id: FORUM,
            active: true,
            text: text.into(),
            html: format!("{text} <em title='Edited'>(edited)</em>"),
            status: v1::MessageStatus::Final.into(),
            whisper_to_id: Some(2),
            whisper_to_address: "192.97.98.99".into(),
            ..Default::default()
        };
        let edit = |text| store(Kind::MessageStored(version(text)));
        // The forum has a message from before there were fingerprints, so none of this age gets one.
        let upgrade = Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN });
        let earlier = vec![edit("zero"), upgrade, edit("one"), edit("two")];
        let mut check = check(BEFORE_FINGERPRINTS, earlier, vec![edit("three"), edit("four")]);

        for (text, is_kept) in [("one", false), ("two", true), ("three", true), ("four", true)] {
            let mut row = version(text);
            check.key.as_ref().unwrap().encrypt(&mut row);
            assert_eq!(check.for_backup(Kind::MessageStored(row)).is_some(), is_kept, "{text}");
        }

        let plain = Kind::MessageStored(v1::MessageStored { id: 4, ..version("plain") });
        assert!(check.for_backup(plain.clone()).is_some(), "this forum still awaits its encryption");
        check = self::check(level::KNOWN, Vec::new(), Vec::new());
        for moment in &mut check.moments {
            moment.known = None;
        }
        assert_eq!(check.for_backup(plain), None);
    }
}
