//! Tells people apart whose names look alike. Outside a circle anybody can take any name, but not its owner's key.

use std::collections::BTreeMap;

use loop_device_proto::core::{DeviceId, fold};
use unicode_security::skeleton;

/// Of a key. Eight could be matched by trying.
const DIGITS: usize = 16;

/// Two names look alike if either of these is the same: a capital I resembles an l, and a small one does not.
fn looks(name: &str) -> [(bool, String); 2] {
    let look = |name: &str| {
        fold(&String::from_iter(skeleton(name))).chars().filter(|c| c.is_alphanumeric()).collect()
    };
    [(false, look(name)), (true, look(&fold(name)))]
}

/// What the page calls each device, given its name and whether it is admitted. `own` is the name of this device's owner.
pub fn labels<'a>(
    people: impl Iterator<Item = (DeviceId, &'a str, bool)>,
    own: &str,
) -> BTreeMap<DeviceId, String> {
    let named = |(id, name, is_admitted): (DeviceId, &str, bool)| {
        let name = if is_admitted { name.to_owned() } else { format!("{name} (no access)") };
        (id, looks(&name), name)
    };
    let (people, own): (Vec<_>, _) = (people.map(named).collect(), looks(own));
    let mut counts = BTreeMap::<_, usize>::new();
    for look in people.iter().flat_map(|(_, looks, _)| looks).chain(&own) {
        *counts.entry(look).or_default() += 1;
    }

    let label = |(id, looks, name): &(DeviceId, [(bool, String); 2], String)| {
        // A name with so many digits may imitate somebody else's label.
        let is_doubtful =
            looks.iter().any(|look| counts[look] > 1) || name.chars().filter(|c| c.is_numeric()).count() > 2;
        (*id, if is_doubtful { format!("{name} · {}", &id.to_string()[..DIGITS]) } else { name.clone() })
    };
    people.iter().map(label).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_look_alike_get_their_keys() {
        let of = |second: &str, is_admitted| {
            let people = [(DeviceId([1; 32]), "Ann Lilly", true), (DeviceId([2; 32]), second, is_admitted)];
            Vec::from_iter(labels(people.into_iter(), "Owner").into_values())
        };
        for twin in ["Ann Lilly", "ANN  LILLY", "\u{410}nn Lilly", "Ann LiIIy", "Änn Lil\u{200b}ly"] {
            assert_eq!(
                of(twin, true),
                ["Ann Lilly · 0101010101010101".to_owned(), format!("{twin} · 0202020202020202")]
            );
        }
        assert_eq!(of("Bob", true), ["Ann Lilly", "Bob"]);
        assert_eq!(of("Ann Lilly", false), ["Ann Lilly", "Ann Lilly (no access)"]);
        for doubtful in ["Owner", "Ann Lilly · 0101010101010101"] {
            assert_eq!(of(doubtful, true)[1], format!("{doubtful} · 0202020202020202"));
        }
    }
}
