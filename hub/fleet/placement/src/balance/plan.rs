//! The plan: every rule in its turn.

use std::collections::BTreeMap;

use loop_proto::ids::{ForumId, PeerId};
use loop_raft_store::machine::HubState;

use super::{
    blocked::Blocked,
    load::{Load, Usage},
    planner::Planner,
    policy::Policy,
    step::Step,
    view::View,
};
use crate::space::Reservation;

/// What should be done, and what cannot.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// What is due, most urgent first.
    pub steps: Vec<Step>,
    /// What is due and cannot be done.
    pub blocked: Blocked,
    /// Copies that serve, are live and have not been compared with another's.
    pub unconfirmed: Vec<(ForumId, PeerId)>,
    /// How many copies of forums with a password are with others than trusted owners.
    pub exposed: usize,
}

/// What should be done now, most urgent first. Takes what is under way as done.
pub fn plan(state: &HubState, load: &Load, policy: &Policy) -> Plan {
    plan_within(state, load, policy, &Usage::default())
}

/// The same, and keeps the peers within their disk limits.
pub fn plan_within(state: &HubState, load: &Load, policy: &Policy, usage: &Usage) -> Plan {
    plan_and_reserve(state, load, policy, usage).0
}

/// The same, with the room that anchors keep for forums. Files have to leave that room too.
pub fn plan_and_reserve(
    state: &HubState,
    load: &Load,
    policy: &Policy,
    usage: &Usage,
) -> (Plan, BTreeMap<PeerId, Reservation>) {
    let mut view = View::new(state, load, policy);
    view.count_space(usage);
    view.look_at_concerned();
    let reservations = view.reservations();
    (plan_of(view, policy), reservations)
}

/// The same of the forums that `view` looks at, and of those that peers can be relieved of.
///
/// A rule that moves or removes copies must respect pins, or also run in a forecast.
pub(super) fn plan_of(view: View<'_>, policy: &Policy) -> Plan {
    let (unconfirmed, exposed) = (view.unconfirmed(), view.exposed_copies());
    let mut planner =
        Planner { view, policy: policy.clone(), steps: Vec::new(), blocked: Blocked::default() };
    planner.take_back();
    planner.make_room();
    planner.confine();
    let saving = planner.double_last_copies();
    planner.move_stalled();
    planner.meet_needs();
    planner.let_go_of_replaced();
    planner.evict();
    planner.anchor_forums();
    if !saving {
        planner.relieve_busy();
    }
    planner.remove_excess();
    if !saving {
        planner.withdraw_exposed();
        planner.even_replicas();
        planner.try_newcomers();
    }
    planner.steady_primaries();
    planner.even_primaries();
    Plan { steps: planner.steps, blocked: planner.blocked, unconfirmed, exposed }
}
