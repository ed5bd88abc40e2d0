//! The bounds of a backup. A restore raises them before the data that needs them.

use std::collections::BTreeMap;

use loop_admin::{Admin, AdminError};
use loop_proto::v1;

use crate::import::patiently;

/// A bound's name, and its new value.
pub type Change = (String, u64);

/// The bounds to raise, and those to lower. One that an operator has set here is never lowered.
pub fn changes(saved: &BTreeMap<String, u64>, here: Vec<v1::BoundInfo>) -> (Vec<Change>, Vec<Change>) {
    let (mut higher, mut lower) = (Vec::new(), Vec::new());
    for v1::BoundInfo { name, value, at_first, .. } in here {
        match saved.get(&name).copied() {
            Some(saved) if saved > value => higher.push((name, saved)),
            Some(saved) if saved < value && value == at_first => lower.push((name, saved)),
            _ => {}
        }
    }
    (higher, lower)
}

/// Makes the changes one by one. Returns a sentence for each that the hubs refuse.
pub async fn set(admin: &Admin, changes: Vec<Change>) -> Result<Vec<String>, AdminError> {
    let mut refused = Vec::new();
    for change in changes {
        match patiently(true, || admin.change_bounds(vec![change.clone()])).await {
            Err(AdminError::Refused { message, .. }) => {
                refused.push(format!("the bound {}: {message}", change.0))
            }
            set => drop(set?),
        }
    }
    Ok(refused)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_bound_that_nobody_has_set_here_is_lowered() {
        let changed = |saved: u64, value: u64| {
            let here = v1::BoundInfo { name: "images".into(), value, at_first: 100, ..Default::default() };
            let (higher, lower) = changes(&BTreeMap::from([("images".into(), saved)]), vec![here]);
            (higher.first().map(|change| change.1), lower.first().map(|change| change.1))
        };
        assert_eq!([changed(200, 100), changed(200, 150)], [(Some(200), None); 2]);
        assert_eq!(changed(50, 100), (None, Some(50)));
        assert_eq!([changed(200, 300), changed(50, 300), changed(200, 200)], [(None, None); 3]);
    }
}
