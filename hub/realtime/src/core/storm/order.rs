//! What monitors ask for, and why they may not get it.

use serde::Deserialize;
use serde_json::Value;

use super::clients::ClientId;

/// Most leaves of a tree.
pub const TREE_LEAVES_MAX: u32 = 1 << 20;

/// Most broadcasts and trees at once.
pub(super) const OPERATIONS_MAX: usize = 8;

/// Most unicasts at once. A status lists each of them, and must fit into one answer to a client that polls.
pub(super) const UNICASTS_MAX: usize = 256;

/// Longest part of an unknown client's name that is told back, characters.
const NAME_SHOWN: usize = 64;

/// Who is to be poked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// This client, or any.
    Unicast(Option<ClientId>),
    /// Everybody.
    Broadcast,
    /// One, then two more after each answer, until there are so many leaves.
    Tree(u32),
}

/// How many answers a status lists one by one. Not in the original protocol: there it is always all, which are 20 MB for a million.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Pairs {
    /// None: counts are enough.
    None,
    /// All, unless they are more than 10,000.
    #[default]
    Few,
    /// All, however many.
    All,
}

impl Pairs {
    /// Whether so many are listed.
    pub fn lists(self, count: usize) -> bool {
        match self {
            Self::None => false,
            Self::Few => count <= 10_000,
            Self::All => true,
        }
    }

    /// What `pairs` says in a monitor's message, if anything.
    pub fn read(json: Option<&str>) -> Self {
        Wish::read(json).pairs()
    }
}

/// Why nothing was started.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refused {
    /// There is no such type.
    BadType,
    /// No power of two, or too many.
    BadTreeLeaves,
    /// More than this server allows, which is so many.
    LargeTree(u32),
    /// No client is called so; a monitor is none.
    UnknownClient(String),
    /// There is nobody to poke.
    NoClients,
    /// Too much is going on.
    Busy,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Wish {
    r#type: Value,
    dest_id: Value,
    tree_leaves: Value,
    pairs: Value,
}

impl Wish {
    fn read(json: Option<&str>) -> Self {
        json.and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
    }

    fn pairs(&self) -> Pairs {
        match self.pairs.as_str() {
            Some("none") => Pairs::None,
            Some("all") => Pairs::All,
            _ => Pairs::Few,
        }
    }
}

impl Order {
    /// Reads the argument of `initiatePoke`.
    pub fn read(json: Option<&str>) -> Result<(Self, Pairs), Refused> {
        let wish = Wish::read(json);
        let order = match wish.r#type.as_str() {
            Some("unicast") => Self::Unicast(destination(&wish.dest_id)?),
            Some("broadcast") => Self::Broadcast,
            Some("tree") => {
                let leaves = wish.tree_leaves.as_u64().and_then(|leaves| u32::try_from(leaves).ok());
                let is_right = |leaves: &u32| leaves.is_power_of_two() && *leaves <= TREE_LEAVES_MAX;
                Self::Tree(leaves.filter(is_right).ok_or(Refused::BadTreeLeaves)?)
            }
            _ => return Err(Refused::BadType),
        };
        Ok((order, wish.pairs()))
    }
}

fn destination(name: &Value) -> Result<Option<ClientId>, Refused> {
    let name = match name {
        Value::Null => return Ok(None),
        Value::String(name) => name.clone(),
        other => other.to_string(),
    };
    let unknown = || Refused::UnknownClient(name.chars().take(NAME_SHOWN).collect());
    ClientId::read(&name).ok_or_else(unknown).map(Some)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(json: &str) -> Result<Order, Refused> {
        Order::read(Some(json)).map(|(order, _)| order)
    }

    #[test]
    fn orders_are_read() {
        assert_eq!(read(r#"{"type":"unicast"}"#), Ok(Order::Unicast(None)));
        assert_eq!(read(r#"{"type":"unicast","destId":null}"#), Ok(Order::Unicast(None)));
        let to = r#"{"type":"unicast","destId":"000000000000000a"}"#;
        assert_eq!(read(to), Ok(Order::Unicast(Some(ClientId(10)))));
        assert_eq!(read(r#"{"type":"broadcast","treeLeaves":3}"#), Ok(Order::Broadcast));
        assert_eq!(read(r#"{"type":"tree","treeLeaves":1}"#), Ok(Order::Tree(1)));
        let all = Order::read(Some(r#"{"type":"tree","treeLeaves":1048576,"pairs":"all"}"#));
        assert_eq!(all, Ok((Order::Tree(TREE_LEAVES_MAX), Pairs::All)));
    }

    #[test]
    fn what_makes_no_sense_is_refused() {
        for other in ["{}", "[]", "no", r#"{"type":"flood"}"#, r#"{"type":7}"#] {
            assert_eq!(read(other), Err(Refused::BadType), "{other}");
        }
        assert_eq!(Order::read(None), Err(Refused::BadType));
        for leaves in ["null", "0", "3", "-2", "2.5", "\"4\"", "2097152", "1e300"] {
            let tree = format!(r#"{{"type":"tree","treeLeaves":{leaves}}}"#);
            assert_eq!(read(&tree), Err(Refused::BadTreeLeaves), "{leaves}");
        }
        let long = format!(r#"{{"type":"unicast","destId":"{}"}}"#, "é".repeat(1_000));
        assert_eq!(read(&long), Err(Refused::UnknownClient("é".repeat(NAME_SHOWN))));
        assert_eq!(read(r#"{"type":"unicast","destId":7}"#), Err(Refused::UnknownClient("7".into())));
    }
}
