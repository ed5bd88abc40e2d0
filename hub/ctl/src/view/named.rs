//! Below a table of ids: what owners called those peers, and the titles of those forums.

use std::collections::BTreeMap;

use serde::Serialize;

use super::View;
use crate::{names::Names, table::Width};

/// Names shown below one table.
const NAMES_SHOWN: usize = 40;

/// Titles by forum id, safe to print.
pub type Titles = BTreeMap<u32, String>;

/// A view, and the names of the peers in it.
#[derive(Debug, Serialize)]
pub struct Named<V> {
    #[serde(flatten)]
    view: V,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    peer_names: BTreeMap<u32, String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    forum_titles: Titles,
}

impl<V> Named<V> {
    pub fn new(view: V, peers: impl IntoIterator<Item = u32>, names: &Names) -> Self {
        let named = |peer: u32| Some((peer, names.name(peer)?.to_owned()));
        Self { view, peer_names: peers.into_iter().filter_map(named).collect(), forum_titles: Titles::new() }
    }

    pub fn with_titles(self, forum_titles: Titles) -> Self {
        Self { forum_titles, ..self }
    }
}

/// `noun` is the command that lists them all, and its first letter is that of their ids.
fn legend(noun: &str, names: &BTreeMap<u32, String>, width: Width) -> String {
    if names.is_empty() {
        return String::new();
    }
    let shown = names.iter().take(NAMES_SHOWN).map(|(id, name)| format!("{}{id} {name}", &noun[..1]));
    let mut text = format!("{noun}: {}", shown.collect::<Vec<_>>().join(", "));
    if names.len() > NAMES_SHOWN {
        text += &format!(", … (`hubctl {noun}` lists them)");
    }
    width.wrap(&text, noun.len() + 2)
}

impl<V: View> View for Named<V> {
    fn text_within(&self, now_ms: u64, width: Width) -> String {
        let legends = legend("forums", &self.forum_titles, width) + &legend("peers", &self.peer_names, width);
        self.view.text_within(now_ms, width) + &legends
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::v1;

    use super::*;

    #[derive(Serialize)]
    struct Table {
        rows: u32,
    }

    impl View for Table {
        fn text_within(&self, _now_ms: u64, _width: Width) -> String {
            "a table\n".to_owned()
        }
    }

    #[test]
    fn names_stand_below_the_ids_and_beside_the_answer() {
        let peer = |peer_id, name: &str| v1::PeerInfo { peer_id, name: name.into(), ..Default::default() };
        let names = Names::new(vec![peer(1, "attic"), peer(2, "cellar"), peer(3, "loft")]);
        let view = Named::new(Table { rows: 7 }, [2, 1, 2, 9], &names);
        assert_eq!(view.text(0), "a table\npeers: p1 attic, p2 cellar\n");
        let json = serde_json::to_string(&view).unwrap();
        assert_eq!(json, r#"{"rows":7,"peer_names":{"1":"attic","2":"cellar"}}"#);
        assert_eq!(Named::new(Table { rows: 7 }, [], &names).text(0), "a table\n");
        let many = (1..100).map(|id| peer(id, "a-peer-with-a-long-name")).collect();
        let text = Named::new(Table { rows: 7 }, 1..100, &Names::new(many)).text(0);
        assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
        assert!(text.contains("p40 ") && !text.contains("p41 ") && text.contains("hubctl peers"), "{text}");
    }
}
