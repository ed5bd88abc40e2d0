//! Adopts the subscribers of a forum that is older than the hubs' own lists.

use loop_proto::{
    ids::ForumId,
    v1::{self, RejectionCode},
};
use prost::Message;

use super::{
    super::{
        evolve::Change,
        state::HubState,
        subscribers::{LISTED_MAX, update_subscribers},
    },
    decision::{Decided, Decision, known_forum, rejection},
};

/// No honest copy has a longer domain, not even from an import.
const DOMAIN_BYTES_MAX: usize = 1024;

pub(super) fn adopt(state: &HubState, command: v1::AdoptSubscribers) -> Decided {
    let malformed = || rejection(RejectionCode::Malformed, 0, 0);
    let forum = known_forum(state, ForumId::new(command.forum_id).ok_or_else(malformed)?)?;
    let mut list = command.subscribers.filter(is_valid).ok_or_else(malformed)?;
    if forum.subscribers().is_some() {
        return Ok(Decision::done(Vec::new()));
    }

    // Somebody may have subscribed or left while the copies were read.
    if forum.newest_facts > command.read_at {
        if state.trimmed_through() > command.read_at {
            return Err(rejection(RejectionCode::NotCaughtUp, command.read_at, forum.newest_facts));
        }
        let since = state.records_after(command.read_at).filter(|record| record.forum == Some(forum.id));
        for body in since.filter_map(|record| record.facts()) {
            let facts = v1::Facts::decode(body.facts.clone()).unwrap_or_default();
            for row in facts.facts.iter().filter_map(|fact| fact.kind.as_ref()) {
                update_subscribers(&mut list, row);
            }
        }
    }
    Ok(Decision::done(vec![Change::SubscribersAdopted { forum: forum.id, list }]))
}

fn is_valid(list: &v1::ForumSubscribers) -> bool {
    list.user_ids.len() <= LISTED_MAX
        && list.user_ids.is_sorted_by(|one, next| one < next)
        && list.domain.len() <= DOMAIN_BYTES_MAX
}
