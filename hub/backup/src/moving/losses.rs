//! The people and forums that lose something in a move, so that the operator can tell them.

use std::collections::BTreeSet;

use loop_peer_store::embedded::LeftOut;
use loop_proto::{v1, words::counted};
use serde::{Deserialize, Serialize};

/// One thing that does not come over or stops applying.
#[derive(Debug, Serialize, Deserialize)]
pub struct Loss {
    /// This says what is lost, and why. The report's `left_out` has the same text.
    pub what: String,
    /// These are the people and forums that lose it, with the ids that they had on the old server.
    pub names: Vec<String>,
}

impl Loss {
    /// A report prints so many names of one loss.
    const PRINTED_MAX: usize = 20;

    /// Returns `None` if the rows are nobody's in particular.
    pub(super) fn of(left: &LeftOut) -> Option<Self> {
        (!left.names.is_empty()).then(|| Self { what: left.describe(), names: left.names.clone() })
    }

    /// Returns which `imported` accounts lose their password, because the hubs merge them with a confirmed account `here`.
    pub(super) fn of_merged_accounts(
        imported: &[v1::ImportAccount],
        here: &[v1::AccountInfo],
    ) -> Option<Self> {
        let confirmed: BTreeSet<_> =
            here.iter().filter(|account| account.confirmed).map(|account| &account.email).collect();
        let merged = imported.iter().filter(|account| confirmed.contains(&account.email));
        let names: Vec<_> =
            merged.map(|account| format!("{} (user {})", account.email, account.user_id)).collect();
        let what = format!(
            "{} of tbl_user: only the old passwords of these accounts. Each is merged with the one that has its address \
             here, whose password applies",
            counted(names.len(), "row")
        );
        (!names.is_empty()).then_some(Self { what, names })
    }

    /// Returns the names that a report prints, and how many more there are.
    pub fn printed_names(&self) -> (&[String], usize) {
        let (printed, rest) = self.names.split_at(self.names.len().min(Self::PRINTED_MAX));
        (printed, rest.len())
    }
}

/// Returns a text with all losses and one name on each line, unless a report prints all of them.
pub fn full_list(losses: &[Loss]) -> Option<String> {
    let section = |loss: &Loss| format!("{}\n  {}\n\n", loss.what, loss.names.join("\n  "));
    let is_long = losses.iter().any(|loss| loss.names.len() > Loss::PRINTED_MAX);
    is_long.then(|| losses.iter().map(section).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn loss(what: &str, people: usize) -> Loss {
        Loss { what: what.to_owned(), names: (1..=people).map(|id| format!("user {id}")).collect() }
    }

    #[test]
    fn an_account_that_is_merged_with_a_confirmed_one_is_named() {
        let imported = [(1, "ann@x.org"), (2, "bob@x.org"), (3, "cy@x.org")].map(|(user_id, email)| {
            v1::ImportAccount { user_id, email: email.to_owned(), ..Default::default() }
        });
        let here = [("ann@x.org", true), ("bob@x.org", false)].map(|(email, confirmed)| v1::AccountInfo {
            email: email.to_owned(),
            confirmed,
            ..Default::default()
        });
        assert_eq!(Loss::of_merged_accounts(&imported, &here).unwrap().names, ["ann@x.org (user 1)"]);
        assert!(Loss::of_merged_accounts(&imported, &[]).is_none());
    }

    #[test]
    fn a_list_that_is_too_long_to_print_is_written_whole() {
        assert_eq!(full_list(&[loss("phones", 20)]), None);

        let losses = [loss("balances", 1), loss("phones", 21)];
        let (printed, more) = losses[1].printed_names();
        assert_eq!((printed.len(), more), (20, 1));
        let text = full_list(&losses).unwrap();
        assert!(text.starts_with("balances\n  user 1\n\nphones\n  user 1\n  user 2\n"), "{text}");
        assert!(text.ends_with("  user 21\n\n"), "{text}");
    }
}
