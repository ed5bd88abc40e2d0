//! Tells from a forum's name to which site it belongs, or was meant to belong.

use loop_proto::{
    ids::ForumKey,
    sites::{FRONT_PAGE_FORUM, Scope},
};
use loop_raft_store::machine::{Forum, HubState};

const ID_LEN: usize = 16;

/// Returns the site whose id or prefix begins a forum's name. A site that is named by its id need not exist.
///
/// A prefix covers only future names: it takes no forum away from those who have written in it, own it, or have given it a password.
pub(crate) fn named_site(state: &HubState, name: &[u8]) -> Option<Scope> {
    Scope::of_prefix(name).or_else(|| {
        let (_, site) = state.sites().extras().prefix_of(name)?;
        let key = ForumKey::of_name(name);
        let is_covered = match state.sites().of_forum(key) {
            Some(home) => home == site,
            None => state.forum_by_key(key).and_then(|id| state.forum(id)).is_none_or(Forum::is_unused),
        };
        (is_covered && name != FRONT_PAGE_FORUM.as_bytes()).then_some(site)
    })
}

/// After a slip of the hand, the name of a private site's forum would open a public forum.
///
/// Returns whether a name is outside all sites, and nearly begins with the id of a desk, of a site for members, or of such a site that is gone.
pub(crate) fn is_mistyped_site(state: &HubState, name: &[u8]) -> bool {
    let sites = state.sites();
    let is_private =
        |site| sites.is_desk(site) || sites.confinement(site).is_some_and(|set| set.members_only);
    let is_exact = Scope::of_prefix(name).is_some_and(|site| sites.site(site).is_some());
    (sites.has_desks() || sites.has_confined()) && !is_exact && ids_near(name).into_iter().any(is_private)
}

/// The ids that the first word of a name begins with, in any case, or that differ from that word by one slip.
fn ids_near(name: &[u8]) -> Vec<Scope> {
    let word = name.split(|byte| !byte.is_ascii_alphanumeric()).find(|word| !word.is_empty());
    let word = word.unwrap_or_default().to_ascii_lowercase();
    let mut ids = Vec::from_iter(word.get(..ID_LEN).and_then(Scope::of_site));
    if word.len().abs_diff(ID_LEN) > 1 {
        return ids;
    }
    for (head, tail) in (0..=word.len()).map(|at| word.split_at(at)) {
        let mut replace = |count: usize, by: &[u8]| {
            ids.extend(tail.get(count..).and_then(|rest| Scope::of_site(&[head, by, rest].concat())));
        };
        replace(1, &[]);
        if let [first, second, ..] = *tail {
            replace(2, &[second, first]);
        }
        for letter in (b'0'..=b'9').chain(b'a'..=b'z') {
            replace(usize::from(word.len() == ID_LEN), &[letter]);
        }
    }
    ids
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_slip_still_means_the_site() {
        for (name, is_near) in [
            ("0123456789abcdef", true),
            ("0123456789ABCDEF/chat", true),
            (" \u{feff}“0123456789abcdef/chat", true),
            ("0123456789abcdefchat", true),
            ("O123456789abcdef/chat", true),
            ("1023456789abcdef/chat", true),
            ("0123456789abcde/chat", true),
            ("01234566789abcdef/chat", true),
            ("0123456789abcd00/chat", false),
            ("chat", false),
            ("", false),
        ] {
            assert_eq!(ids_near(name.as_bytes()).contains(&Scope(*b"0123456789abcdef")), is_near, "{name}");
        }
    }
}
