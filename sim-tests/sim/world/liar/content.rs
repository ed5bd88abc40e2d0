//! What a lying peer makes of the rows it is to send: each way must be refused by its hub, and none may reach anybody.

use loop_proto::{
    breakage::Bug,
    v1::{self, fact::Kind},
};
use prost::{Message, bytes::Bytes};
use rand::{RngExt, rngs::StdRng, seq::IndexedMutRandom};

/// Script that must never be in a page.
pub const SCRIPT: &str = "<img src=x onerror=alert(1)>";

/// Which way of lying each rule is there for.
const WAYS: [(Bug, u32); 12] = [
    (Bug::TextUnchecked, 1),
    (Bug::ColumnsUnchecked, 2),
    (Bug::MessageUnchecked, 3),
    (Bug::ForumUnchecked, 5),
    (Bug::MissingUnchecked, 8),
    (Bug::KindUnchecked, 9),
    (Bug::SessionUnchecked, 12),
    (Bug::PlaceUnchecked, 13),
    (Bug::ReceiptUnchecked, 14),
    (Bug::RepetitionBelieved, 15),
    (Bug::RefusalBelieved, 16),
    (Bug::RemovalPassedOver, 17),
];

/// The way of lying that nobody stops, if a rule is switched off.
pub fn unstopped() -> Option<u32> {
    WAYS.iter().find(|(rule, _)| rule.is_on()).map(|(_, way)| *way)
}

/// Changes what an answer says was changed, in one of many ways. Whether there was something to lie about.
pub fn about_facts(answer: &mut v1::Answer, rng: &mut StdRng) -> bool {
    let Ok(mut facts) = v1::Facts::decode(answer.facts.clone()) else { return false };
    let truth = answer.clone();
    let way = unstopped().unwrap_or_else(|| rng.random_range(0..20));
    match (way, facts.facts.first_mut().and_then(|fact| fact.kind.as_mut())) {
        (0, Some(Kind::MessageStored(message))) => message.html = SCRIPT.into(),
        (1, Some(Kind::MessageStored(message))) => message.text.push_str(", or not"),
        (2, Some(Kind::MessageStored(message))) => message.author_id = Some(rng.random_range(1..500)),
        (3, Some(Kind::MessageStored(message))) => message.id = u32::MAX,
        (4, Some(Kind::MessageStored(message))) => message.id = message.id.saturating_sub(1).max(1),
        (5, Some(Kind::MessageStored(message))) => message.forum_id += 1,
        (6, Some(Kind::MessageStored(message))) => message.shouted_at_s += 86_400,
        (7, Some(Kind::MessageStored(message))) => message.text = "x".repeat(1 << 20),
        (8, Some(Kind::MessageStored(_))) => facts.facts.clear(),
        (13, Some(Kind::MessageStored(message))) => message.latitude = "91.0000000".into(),
        (9, _) => facts.facts.push(fact(Kind::UserStored(v1::UserStored {
            id: rng.random_range(414..430),
            email: Some("liar@example.com".into()),
            ..Default::default()
        }))),
        (10, _) => facts.facts.push(fact(Kind::ForumStored(v1::ForumStored {
            id: answer.forum_id,
            password_hash: Some("0".repeat(32)),
            ..Default::default()
        }))),
        (18, _) => facts.facts.push(fact(Kind::SubscriptionStored(v1::SubscriptionStored {
            forum_id: answer.forum_id,
            user_id: rng.random_range(414..430),
            active: true,
            ..Default::default()
        }))),
        (19, _) => facts.facts.push(fact(Kind::ForumChanged(v1::ForumChanged {
            id: answer.forum_id,
            title: Some(SCRIPT.into()),
            ..Default::default()
        }))),
        // Whether an old message is the asker's own only its replicas can tell.
        (11, Some(_)) => {
            let removed = v1::MessageRemoved { id: rng.random_range(2867..2900), forum_id: answer.forum_id };
            facts.facts.push(fact(Kind::MessageRemoved(removed)));
        }
        (12, _) => {
            let name = Some("somebody else".to_owned());
            answer.session = Some(v1::SessionChange { name, ..Default::default() }.encode_to_vec().into());
        }
        // That it repeats what was said a moment ago; that only some may write there; that what is to go is not there.
        (15, Some(Kind::MessageStored(message))) if was_begun(&truth) => {
            let (id, forum_id) = (message.id, message.forum_id);
            facts.facts = vec![fact(Kind::MessageHidden(v1::MessageHidden { id, forum_id, finished: true }))];
            answer.receipt = Some(telling(answer.receipt.take(), Some("false")));
        }
        (16, Some(Kind::MessageStored(_))) => {
            facts.facts.clear();
            answer.receipt = Some(telling(answer.receipt.take(), None));
        }
        (17, Some(Kind::MessageRemoved(_) | Kind::MessageHidden(_))) => facts.facts.clear(),
        // Whoever is caught at something else tells no more of these.
        (15..=17, _) if unstopped().is_some() => return false,
        (_, _) => answer.receipt = Some(with_script(answer.receipt.take())),
    }
    answer.facts = facts.encode_to_vec().into();
    *answer != truth
}

/// Whether it answers a message that its author began to type before: of others no repetition is hidden.
fn was_begun(answer: &v1::Answer) -> bool {
    let receipt = v1::Receipt::decode(answer.receipt.clone().unwrap_or_default());
    receipt.is_ok_and(|receipt| receipt.sid_json.as_deref() == Some("\"\""))
}

/// A receipt by which a browser would run a script.
pub fn with_script(receipt: Option<Bytes>) -> Bytes {
    telling(receipt, Some("0);alert(1);(0"))
}

/// A receipt that tells this of the message; `None`: nothing.
pub fn telling(receipt: Option<Bytes>, sid_json: Option<&str>) -> Bytes {
    let receipt = v1::Receipt::decode(receipt.unwrap_or_default()).unwrap_or_default();
    v1::Receipt { sid_json: sid_json.map(str::to_owned), ..receipt }.encode_to_vec().into()
}

/// Changes rows that were asked for into what cannot be their answer. Whether there was something to lie about.
pub fn about_rows(reply: &mut v1::RowsReply, rng: &mut StdRng) -> bool {
    // Published files are no rows.
    if reply.refused || reply.kept || !reply.content.is_empty() {
        return false;
    }
    let truth = reply.clone();
    match (rng.random_range(0..12), reply.messages.first_mut()) {
        (0, Some(message)) => message.forum_id += 1,
        (1, Some(message)) => message.text = "x".repeat(1 << 20),
        (2, Some(message)) => message.id = 0,
        (3, Some(message)) => message.active = false,
        (4, _) => reply.as_of = 0,
        (5, _) => reply.messages.reverse(),
        (6, _) => reply.messages = vec![v1::MessageStored::default(); 2000],
        (7, _) => reply.forum.iter_mut().for_each(|forum| forum.id += 1),
        (8, _) => reply.forum.iter_mut().for_each(|forum| forum.title = "x".repeat(1 << 20)),
        // Of another forum: one of this forum cannot be told from the truth.
        (9, _) => reply.subscriptions.push(v1::SubscriptionStored { user_id: 414, ..Default::default() }),
        (10, _) if reply.user.is_some() => reply.user.iter_mut().for_each(|user| user.id += 1),
        (_, _) => (reply.messages, reply.complete) = (Vec::new(), false),
    }
    *reply != truth
}

/// Leaves one of the newest messages out of rows, or changes what it says. Whether there was something to lie about.
pub fn about_one_message(reply: &mut v1::RowsReply, omits: bool) -> bool {
    // Not the very newest one: what has come since the question was asked, hubs know themselves.
    let at = reply.messages.len().saturating_sub(1).min(5);
    match reply.messages.get_mut(at) {
        Some(_) if omits && at > 0 => drop(reply.messages.remove(at)),
        Some(message) if !omits => {
            message.text.push_str("-or-not");
            message.html.push_str("-or-not");
        }
        _ => return false,
    }
    true
}

/// Changes a part of a copy: its bytes, or the digest that its header gives the rows. Whether there was something to lie about.
pub fn about_copy(chunk: &mut v1::CheckpointChunk, rng: &mut StdRng) -> bool {
    match &mut chunk.header {
        Some(header) => rng.random_bool(0.5) && garble(&mut header.digest, rng),
        None => garble(&mut chunk.data, rng),
    }
}

/// Changes one bit. Whether there was any.
pub fn garble(bytes: &mut Bytes, rng: &mut StdRng) -> bool {
    let mut changed = bytes.to_vec();
    let Some(byte) = changed.choose_mut(rng) else { return false };
    *byte ^= 1;
    *bytes = changed.into();
    true
}

fn fact(kind: Kind) -> v1::Fact {
    v1::Fact { kind: Some(kind) }
}
