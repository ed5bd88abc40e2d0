//! Derives a site's conversations from rows that a restore or a recovery brings into it. Nobody is notified of these.

use std::collections::BTreeMap;

use loop_atomjump::{Audience, Message, State, post::is_to_team};
use loop_proto::{ids::ForumKey, v1};

use super::{
    level,
    sites::{Entry, Kind, SiteRole, Value},
    state::HubState,
};

/// What a row is to a site's inbox.
#[derive(Debug, PartialEq, Eq)]
enum Turn {
    /// Its author asks the whole team.
    Question,
    /// The team answers this visitor.
    Answer(u32),
    /// Only this one of the staff may read it.
    Personal(u32),
    Unrelated,
}

/// `at_desk` is the visitor whose forum it is, or 0 before their first message.
fn turn(row: &v1::MessageStored, at_desk: Option<u32>, is_of_team: impl Fn(u32) -> bool) -> Turn {
    let message = Message::from_row(row);
    let Some(author) = message.author.id.filter(|_| message.state == State::Published) else {
        return Turn::Unrelated;
    };
    match (at_desk, message.audience) {
        (Some(0), Audience::Everybody) if !is_of_team(author) => Turn::Question,
        (Some(visitor), Audience::Everybody) if visitor == author => Turn::Question,
        (Some(visitor), Audience::Everybody) => Turn::Answer(visitor),
        // Only the mark says that a row was shared. Its author may have joined the team since.
        (None, Audience::User(to)) if is_to_team(row) && is_of_team(author) && !is_of_team(to) => {
            Turn::Answer(to)
        }
        (None, Audience::User(_)) if is_to_team(row) => Turn::Question,
        // Rows of earlier releases do not say whether they were for all of the team, so only their recipient gets them.
        (None, Audience::User(staff)) if is_of_team(staff) && !is_of_team(author) => Turn::Personal(staff),
        _ => Turn::Unrelated,
    }
}

impl HubState {
    /// The entries to store so that the inbox of a forum's site has these rows, which are in the order of their ids.
    pub fn derive_conversations(&self, forum: ForumKey, rows: &[v1::MessageStored]) -> Vec<Entry> {
        let home = self.sites.of_forum(forum).filter(|_| self.level >= level::RELEASE_0_2);
        let Some((site, entry)) = home.and_then(|site| Some((site, self.sites.forum(site, forum)?))) else {
            return Vec::new();
        };
        let mut at_desk = self.sites.is_desk(site).then_some(entry.visitor);
        if at_desk.is_some() && !entry.name.contains("/~") {
            // It is the team's own.
            return Vec::new();
        }
        let is_of_team = |user| {
            self.user_role(site, user) > SiteRole::Visitor || self.bots(site).any(|(bot, _)| bot == user)
        };

        let (mut changed, mut items) = (BTreeMap::<u32, v1::Conversation>::new(), Vec::new());
        for row in rows {
            let (author, at_s, forum_key) =
                (row.author_id.unwrap_or(0), row.shouted_at_s, forum.0.to_vec().into());
            let item = v1::MessageReference {
                forum_key,
                message_id: row.id,
                user_id: author,
                at_s,
                ..Default::default()
            };
            let is_heir = entry.heir != 0 && author == entry.heir;
            let (user_id, question_id) =
                match turn(row, at_desk.map(|first| if is_heir { author } else { first }), is_of_team) {
                    Turn::Question => (self.sites.first_visitor(site, author, forum), row.id),
                    Turn::Answer(visitor) => (visitor, 0),
                    Turn::Personal(recipient) => {
                        items.push(v1::MessageReference { recipient, ..item });
                        continue;
                    }
                    Turn::Unrelated => continue,
                };
            let (forum_key, message_ids) = (item.forum_key.clone(), vec![row.id]);
            let added =
                v1::Conversation { user_id, forum_key, message_ids, question_id, at_s, ..Default::default() };
            let conversation =
                match changed.get(&user_id).or_else(|| self.sites.conversation(site, user_id, forum)) {
                    Some(known) if known.message_ids.contains(&row.id) => continue,
                    Some(known) => known.clone().merged(added),
                    None if question_id == 0 => continue,
                    None => added,
                };
            changed.insert(user_id, conversation);
            at_desk = at_desk.and(Some(user_id));
            items.extend((at_desk.is_none() && question_id != 0).then_some(item));
        }

        // Old items must not push newer ones out of a full inbox.
        let room = Kind::Private.limits().0.saturating_sub(self.sites.usage(site, Kind::Private).0);
        let items = items.into_iter().rev().take(room as usize).map(|item| Value::Private(Box::new(item)));
        let conversations = changed.into_values().map(|one| Value::Conversation(Box::new(one)));
        let claimed =
            at_desk.map(|visitor| Value::Forum(Box::new(v1::SiteForum { visitor, ..entry.clone() })));
        let entries = claimed
            .into_iter()
            .chain(conversations)
            .chain(items)
            .map(|value| Entry::new(site, forum.0, value));
        entries.filter(|entry| self.sites.get(&entry.key).is_none_or(|known| **known != *entry)).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use loop_proto::sites::Scope;

    use super::{super::bounds::Bounds, *};

    const OWNER: u32 = 1;
    const ANN: u32 = 7;
    const BEN: u32 = 8;

    fn row(id: u32, author: u32, address: &str, to: u32) -> v1::MessageStored {
        v1::MessageStored {
            id,
            active: true,
            status: v1::MessageStatus::Final.into(),
            author_id: Some(author),
            whisper_to_address: address.to_owned(),
            whisper_to_id: Some(to),
            ..Default::default()
        }
    }

    #[test]
    fn the_team_shares_only_what_was_written_to_all_of_it() {
        let cases = [
            (Some(0), row(1, ANN, "", 0), Turn::Question),
            (Some(ANN), row(1, ANN, "", 0), Turn::Question),
            (Some(ANN), row(1, OWNER, "", 0), Turn::Answer(ANN)),
            (Some(ANN), row(1, BEN, "", 0), Turn::Answer(ANN)),
            (Some(ANN), row(1, OWNER, "0.0.0.0", BEN), Turn::Unrelated),
            (Some(ANN), v1::MessageStored { active: false, ..row(1, ANN, "", 0) }, Turn::Unrelated),
            (None, row(1, ANN, "", 0), Turn::Unrelated),
            (None, row(1, ANN, "0.0.0.1", OWNER), Turn::Question),
            (None, row(1, 0, "0.0.0.1", OWNER), Turn::Unrelated),
            (None, row(1, ANN, "0.0.0.0", OWNER), Turn::Personal(OWNER)),
            (None, row(1, ANN, "0.0.0.0", BEN), Turn::Unrelated),
            (None, row(1, OWNER, "0.0.0.1", ANN), Turn::Answer(ANN)),
            (None, row(1, OWNER, "0.0.0.0", ANN), Turn::Unrelated),
        ];
        for (at, (at_desk, row, expected)) in cases.into_iter().enumerate() {
            assert_eq!(turn(&row, at_desk, |user| user == OWNER), expected, "case {at}");
        }
    }

    #[test]
    fn a_question_claims_its_forum_and_only_a_new_one_reopens_its_conversation() {
        let (mut state, site, forum) =
            (HubState::new(Bounds::default()), Scope([b'1'; 16]), ForumKey([2; 16]));
        state.level = level::RELEASE_0_2;
        let desk = v1::SiteRecord { owner: OWNER, desk: true, ..Default::default() };
        let own = v1::SiteForum { name: "1111111111111111/~a".into(), ..Default::default() };
        for value in [Value::Site(Box::new(desk)), Value::Forum(Box::new(own))] {
            state.sites.store(Arc::new(Entry::new(site, forum.0, value)));
        }
        let rows = [row(1, ANN, "", 0), row(2, OWNER, "", 0), row(3, ANN, "", 0)];
        for (count, is_done) in [(1, false), (2, true), (3, false), (3, true)] {
            for entry in state.derive_conversations(forum, &rows[..count]) {
                state.sites.store(Arc::new(entry));
            }
            let found = state.sites.conversation(site, ANN, forum).unwrap().clone();
            assert_eq!((&found.message_ids[..], found.is_done), (&[1, 2, 3][..count], is_done));
            let done = Value::Conversation(Box::new(v1::Conversation { is_done: true, ..found }));
            state.sites.store(Arc::new(Entry::of(site, done)));
        }
        assert_eq!(state.sites.forum(site, forum).unwrap().visitor, ANN);
        assert!(state.derive_conversations(forum, &rows).is_empty());
    }
}
