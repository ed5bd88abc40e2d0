//! Where the ids of imported messages and users go, so that none is somebody else's. Pure.

/// Numbers left free in a group that has given some out already: people go on writing until it is agreed which are set apart.
pub(super) const SPARE: u32 = 10_000;

/// By how much numbers from `first` on have to be higher where `next` is the next one; `None`: there are not as many.
pub(super) fn raised(next: u64, first: u32) -> Option<u32> {
    if first == 0 || next <= u64::from(first) {
        return Some(0);
    }
    u32::try_from(next - u64::from(first)).ok()?.checked_add(SPARE)
}

/// By how much numbers of users have to be higher, and below which one; 0: all. The first users of a server are below those of any group.
/// The others keep their numbers where they can: pages in which its forums are name people by them.
pub(super) fn users_raised(next: u64, (first, last): (u32, u32), spare: u32) -> Option<(u32, u32)> {
    let by = raised(next, first)?;
    let below = u32::try_from(next).ok().and_then(|next| next.checked_add(spare));
    let below = below.filter(|below| by > 0 && *below <= last);
    // The low ones go behind all the others.
    Some(below.map_or((by, 0), |below| (last - first + 1, below)))
}

/// The lowest run of `wanted` that is in none of `covered`. Both ends count, and `(0, 0)` is none.
pub(super) fn first_uncovered(wanted: (u32, u32), covered: impl Iterator<Item = (u32, u32)>) -> (u32, u32) {
    let (mut first, last) = wanted;
    let mut covered: Vec<_> = covered.collect();
    covered.sort_unstable();
    for (from, through) in covered {
        if from > first {
            return if first == 0 { (0, 0) } else { (first, last.min(from - 1)) };
        }
        if through >= last {
            return (0, 0);
        }
        first = first.max(through + 1);
    }
    if first == 0 { (0, 0) } else { (first, last) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ids_without_a_place_need_one() {
        let uncovered = |wanted, covered: &[(u32, u32)]| first_uncovered(wanted, covered.iter().copied());
        assert_eq!(uncovered((5, 20), &[]), (5, 20));
        assert_eq!(uncovered((5, 20), &[(0, 0), (5, 9)]), (10, 20), "a later backup");
        assert_eq!(uncovered((5, 20), &[(8, 30)]), (5, 7), "an earlier one");
        assert_eq!(uncovered((5, 20), &[(15, 30), (1, 9)]), (10, 14));
        assert_eq!(uncovered((5, 20), &[(30, 40), (1, 2)]), (5, 20));
        assert_eq!(uncovered((5, 20), &[(10, u32::MAX), (5, 9)]), (0, 0));
        assert_eq!([uncovered((0, 0), &[]), uncovered((0, 0), &[(5, 9)])], [(0, 0); 2]);
    }

    #[test]
    fn numbers_stay_as_they_are_until_one_of_them_was_given_out() {
        assert_eq!(raised(2867, 0), Some(0));
        assert_eq!(raised(2867, 2867), Some(0));
        assert_eq!(raised(2868, 2867), Some(1 + SPARE));
        assert_eq!(raised(1 << 32, 1), None);

        assert_eq!(users_raised(414, (414, 500), 0), Some((0, 0)));
        assert_eq!(users_raised(414, (1, 500), 0), Some((500, 414)), "1 becomes 501, and 414 stays");
        assert_eq!(users_raised(414, (1, 413), 0), Some((413 + SPARE, 0)), "none can stay");
        assert_eq!(users_raised(414, (1, 500), SPARE), Some((413 + SPARE, 0)), "people come meanwhile");
        assert_eq!(users_raised(414, (0, 0), 0), Some((0, 0)), "there are none");
    }
}
