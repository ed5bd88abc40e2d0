//! Judges what the hubs say about their secrets, in the same way for hubs and for `hubctl`.

use crate::v1::HubSecrets;

impl HubSecrets {
    /// Returns why these hubs cannot begin to replace their secrets.
    pub fn obstacle_among(hubs: &[Self]) -> Option<String> {
        let lasting = hubs.iter().find(|hub| !hub.obstacle.is_empty());
        let lasting =
            lasting.map(|hub| format!("h{} cannot replace its secrets: {}", hub.hub_id, hub.obstacle));
        lasting.or_else(|| Self::unsettled_among(hubs))
    }

    /// Returns why it is not certain that all hubs have one group secret, and accept no other.
    pub fn unsettled_among(hubs: &[Self]) -> Option<String> {
        if let Some(Self { hub_id, .. }) = hubs.iter().find(|hub| hub.key.is_empty()) {
            return Some(format!(
                "h{hub_id} does not answer: start it, or remove it with `hubctl hub remove {hub_id}`"
            ));
        }
        if let Some(Self { hub_id, .. }) = hubs.iter().find(|hub| hub.is_rotating) {
            return Some(format!(
                "h{hub_id} is still replacing its secrets, and `hubctl duties` says what it waits for"
            ));
        }
        let [first, second] = hubs.array_windows().find(|[first, second]| first.key != second.key)?;
        Some(format!("h{} and h{} have different group secrets", first.hub_id, second.hub_id))
    }
}
