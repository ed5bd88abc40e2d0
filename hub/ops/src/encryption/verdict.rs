//! Decides, from what a forum's copies say about one message, which row goes into the log. Pure.

use loop_atomjump::restored;
use loop_proto::v1;

/// What one copy has of a message.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Found {
    /// A row that the fingerprints do not refute, decrypted and anonymized.
    Row(Box<v1::MessageStored>),
    /// The copy does not show the message.
    Nothing,
    /// A row that cannot be right.
    Wrong,
}

#[derive(Clone)]
pub(super) struct Statement {
    pub is_trusted: bool,
    pub found: Found,
}

/// Returns the row to store, or [`Found::Nothing`] if the message's hidden row is to go. `None` means that more of the `serving` copies
/// must be asked.
pub(super) fn decide(statements: &[Statement], has_fingerprint: bool, serving: usize) -> Option<Found> {
    let votes = |found: &Found| statements.iter().filter(|other| other.found == *found).count();
    let majority = serving / 2 + 1;
    // A fingerprint proves all but the location and the sentiment, for which a second copy is enough.
    let needed = if has_fingerprint { majority.min(2) } else { majority };

    let mut rows = statements.iter().filter(|one| matches!(one.found, Found::Row(_)));
    let trusted = rows.clone().find(|one| one.is_trusted);
    if let Some(agreed) = trusted.or_else(|| rows.clone().find(|one| votes(&one.found) >= needed)) {
        return Some(agreed.found.clone());
    }

    if !has_fingerprint {
        // Not even a trusted copy is enough for this, because it may be damaged.
        return (votes(&Found::Nothing) >= majority).then_some(Found::Nothing);
    }
    // No two copies agree on the location, so it is given up, as in a repair.
    let Found::Row(row) = rows.next()?.found.clone() else { return None };
    (statements.len() >= serving).then(|| Found::Row(Box::new(restored(*row))))
}

#[cfg(test)]
mod tests {
    use super::{
        Found::{Nothing, Wrong},
        *,
    };

    #[test]
    fn one_volunteer_can_neither_change_nor_remove_a_message() {
        let at = |latitude: &str| {
            Found::Row(Box::new(v1::MessageStored { latitude: latitude.into(), ..Default::default() }))
        };
        let real = at("48.1000000");
        let forged = at("1.0000000");
        let unplaced = Found::Row(Box::new(restored(v1::MessageStored::default())));
        let volunteer = |found: &Found| Statement { is_trusted: false, found: found.clone() };
        let anchor = |found: &Found| Statement { is_trusted: true, found: found.clone() };

        for (case, statements, has_fingerprint, expected) in [
            ("a liar alone", vec![volunteer(&forged)], false, None),
            ("a location alone", vec![volunteer(&forged)], true, None),
            ("outvoted", [&forged, &real, &real].map(volunteer).to_vec(), false, Some(&real)),
            ("an anchor", vec![volunteer(&forged), volunteer(&forged), anchor(&real)], false, Some(&real)),
            ("withheld", [&Nothing, &real].map(volunteer).to_vec(), false, None),
            ("lost by the anchor", vec![anchor(&Nothing)], false, None),
            ("hidden", [&forged, &Nothing, &Nothing].map(volunteer).to_vec(), false, Some(&Nothing)),
            ("undecryptable", [&Wrong; 3].map(volunteer).to_vec(), false, None),
            ("withheld by all", [&Nothing; 3].map(volunteer).to_vec(), true, None),
            ("one right copy", [&Wrong, &Nothing, &real].map(volunteer).to_vec(), true, Some(&unplaced)),
        ] {
            assert_eq!(decide(&statements, has_fingerprint, 3).as_ref(), expected, "{case}");
        }
    }
}
