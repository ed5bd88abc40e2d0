//! Sets the log's time back, or confirms it.
//!
//! What was dated while the clocks were ahead moves back with the time, or a slow mode or a ban would last for as long as they were ahead.

use std::sync::Arc;

use loop_proto::{ids::HubTime, v1};

use super::{
    super::{
        clock::ClockChange,
        evolve::Change,
        invitations::Invitation,
        join_codes::CodeStep,
        peers::Peer,
        sites::{Entry, Value},
        state::HubState,
    },
    decision::Decision,
};

pub(super) fn set_clock(state: &HubState, v1::SetClock { now_ms, confirmed }: v1::SetClock) -> Decision {
    // The elapsed time never falls, and is counted from the same zero.
    let to = HubTime(now_ms).max(state.elapsed_time());
    let mut changes = Vec::new();
    if state.can_set_back_to(to) || confirmed && state.is_ahead_of(to) {
        changes.push(Change::Clock(ClockChange::SetBack(to)));
        changes.extend(StepBack { to, by_ms: state.now.0 - to.0 }.changes(state));
    }
    changes.extend(confirmed.then_some(Change::Clock(ClockChange::Confirmed)));
    Decision::done(changes)
}

#[derive(Clone, Copy)]
struct StepBack {
    to: HubTime,
    by_ms: u64,
}

impl StepBack {
    fn changes(self, state: &HubState) -> impl Iterator<Item = Change> {
        let clamp = move |at: HubTime| at.min(self.to);
        let invitations =
            state.invitations_newest_first().filter(move |one| one.changed_at > self.to).map(move |one| {
                Change::InvitationStored(Invitation {
                    invited_at: clamp(one.invited_at),
                    changed_at: self.to,
                    ..*one
                })
            });
        let peers = state
            .peers()
            .filter(move |peer| peer.renewed_at.unwrap_or(peer.registered_at) > self.to)
            .map(move |peer| {
                let (registered_at, renewed_at) = (clamp(peer.registered_at), peer.renewed_at.map(clamp));
                Change::PeerRegistered(Peer { registered_at, renewed_at, ..peer.clone() })
            });
        let codes = state.join_codes.iter().filter(move |(_, code)| code.made_at > self.to);
        let codes = codes.map(move |(number, _)| Change::JoinCodeStepped(CodeStep::Redated(number, self.to)));
        let entries = state.sites.after(None).filter_map(move |entry| self.entry(entry));
        invitations
            .chain(peers)
            .chain(codes)
            .chain(entries.map(|entry| Change::SiteEntryStored(Arc::new(entry))))
    }

    /// The entry with its dates moved back; `None` if it has none in the future.
    fn entry(self, entry: &Entry) -> Option<Entry> {
        let (to_ms, to_s) = (self.to.0, self.to.seconds());
        let mut moved = entry.clone();
        let date = match &mut moved.value {
            Value::Member(member) => {
                member.first_at_s = member.first_at_s.min(to_s);
                member.last_at_ms = (member.last_at_ms > to_ms).then_some(to_ms)?;
                None
            }
            Value::DeletedFile(file) => {
                file.at_ms = (file.at_ms > to_ms).then_some(to_ms)?;
                None
            }
            Value::Backups(backups) => {
                backups.verified_at_ms = (backups.verified_at_ms > to_ms)
                    .then(|| backups.verified_at_ms.saturating_sub(self.by_ms).min(to_ms))?;
                None
            }
            Value::Budget(budget) => {
                *budget = v1::NewcomerBudget::default();
                None
            }
            Value::Ban(ban) => Some(&mut ban.at_s),
            Value::Held(held) => Some(&mut held.at_s),
            Value::Report(item) | Value::Private(item) => Some(&mut item.at_s),
            Value::Conversation(conversation) => Some(&mut conversation.at_s),
            Value::Notification(notification) => Some(&mut notification.at_s),
            Value::Event(event) => Some(&mut event.at_s),
            Value::Purge(purge) => Some(&mut purge.at_s),
            Value::Erasure(erasure) => Some(&mut erasure.at_s),
            _ => return None,
        };
        if let Some(at_s) = date {
            *at_s = (*at_s > to_s).then(|| at_s.saturating_sub(self.by_ms / 1000).min(to_s))?;
        }
        if moved.expires_at_s != 0 {
            moved.expires_at_s = moved.expires_at_s.saturating_sub(self.by_ms / 1000).max(1);
        }
        Some(moved)
    }
}
