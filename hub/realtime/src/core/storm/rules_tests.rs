//! Storms of made-up clients, who answer, leave or say nothing.

use std::{collections::BTreeMap, time::Duration};

use proptest::{collection::vec, prelude::*};
use serde_json::{Value, json};

use super::{
    clients::{Chance, ClientId},
    messages::{Poke, PokeBack},
    operation::OUT_MAX,
    order::Pairs,
    rules::{ANSWER_WITHIN, Bounds, Storm},
};

const MONITOR: ClientId = ClientId(1 << 40);

#[derive(Default)]
struct World {
    storm: Storm,
    now: Duration,
    chance: Chance,
    /// Sent and not answered, in order.
    out: Vec<Poke>,
    /// All that were sent.
    sent: usize,
    told: Vec<Value>,
}

impl World {
    fn of(clients: u64) -> Self {
        let mut world = Self::default();
        (0..clients).for_each(|client| world.storm.enter(ClientId(client)));
        world.storm.enter(MONITOR);
        world
    }

    fn initiate(&mut self, order: Value) {
        let chance = &mut self.chance;
        self.storm.initiate(MONITOR, Some(&order.to_string()), &mut |below| chance.below(below));
        self.go_on();
    }

    /// Takes what the storm wants to be sent.
    fn go_on(&mut self) {
        let chance = &mut self.chance;
        while let Some(poke) = self.storm.next_poke(self.now, &mut |below| chance.below(below)) {
            assert_ne!(poke.client, MONITOR, "a monitor is no target");
            self.out.push(poke);
            self.sent += 1;
        }
        while let Some((to, status)) = self.storm.next_status() {
            assert_eq!(to, MONITOR);
            self.told.push(serde_json::from_str(&status).expect("a status is JSON"));
        }
    }

    fn answer(&mut self, place: usize) -> Poke {
        let poke = self.out.remove(place);
        let back = PokeBack { id: poke.id, delay_ms: Some(-3.0) };
        self.storm.answer(poke.client, back, Duration::from_micros(1_500));
        self.go_on();
        poke
    }

    fn answer_all(&mut self) {
        while !self.out.is_empty() {
            self.answer(0);
        }
    }

    fn leave(&mut self, client: ClientId) {
        self.storm.leave(client);
        self.out.retain(|poke| poke.client != client);
        self.go_on();
    }

    fn status(&mut self, request: Value) -> Value {
        self.storm.request_status(MONITOR, Pairs::read(Some(&request.to_string())));
        self.go_on();
        self.told.pop().expect("an answer")
    }
}

#[test]
fn one_client_is_poked_and_its_answer_told() {
    let mut world = World::of(3);
    world.initiate(json!({"type": "unicast", "destId": ClientId(2).to_string()}));
    assert_eq!(world.answer(0).client, ClientId(2));
    let unicast = json!({"clientId": "0000000000000002", "pingDelay": -3.0, "rtt": 1.5});
    assert_eq!(world.told[0]["unicast"]["clientId"], unicast["clientId"]);
    assert_eq!(world.told[0]["unicast"]["pingDelay"].as_f64(), unicast["pingDelay"].as_f64());
    assert_eq!(world.told[0]["unicast"]["rtt"], unicast["rtt"]);
    world.initiate(json!({"type": "unicast"}));
    world.answer(0);
    assert_eq!(world.told.len(), 2);
    let later = world.status(json!({}));
    assert!(later.get("unicast").is_none() && later["ops"] == json!([]), "{later}");
}

#[test]
fn a_unicast_to_a_leaver_or_to_nobody_is_told_as_such() {
    let mut world = World::of(1);
    world.initiate(json!({"type": "unicast"}));
    world.leave(ClientId(0));
    assert_eq!(world.told[0]["unicast"]["error"]["code"], "client_left");
    world.initiate(json!({"type": "unicast"}));
    assert_eq!(world.told[1]["error"]["code"], "no_clients");
    world.initiate(json!({"type": "unicast", "destId": MONITOR.to_string()}));
    assert_eq!(world.told[2]["unicast"]["error"]["code"], "unknown_client");
    assert_eq!(world.told[2]["unicast"]["clientId"], MONITOR.to_string());
    world.initiate(json!({"type": "tree", "treeLeaves": 2}));
    assert_eq!(world.told[3]["error"]["code"], "no_clients");
    world.initiate(json!({"type": "broadcast"}));
    assert_eq!(world.told[4]["broadcast"], json!([]), "nobody is everybody");
    assert_eq!(world.sent, 1);
}

#[test]
fn a_broadcast_shows_how_far_it_is_and_tells_its_end_once() {
    let mut world = World::of(5);
    assert!(world.status(json!({})).get("broadcast").is_none());
    world.initiate(json!({"type": "broadcast"}));
    assert_eq!(world.out.len(), 5);
    world.answer(1);
    world.answer(1);
    let status = world.status(json!({"pairs": 1}));
    assert_eq!(status["broadcast"], json!([[-3, 1.5], [-3, 1.5]]));
    assert_eq!((&status["clients"], &status["ops"][0]["expected"]), (&json!(5), &json!(5)));
    assert!(world.status(json!({"pairs": "none"})).get("broadcast").is_none());
    let leaver = world.out[0].client;
    world.leave(leaver);
    assert!(world.told.is_empty());
    world.answer_all();
    assert_eq!(world.told.len(), 1);
    assert_eq!(world.told[0]["broadcast"].as_array().map(Vec::len), Some(4));
    assert_eq!(
        (&world.told[0]["ops"][0]["missing"], &world.told[0]["ops"][0]["done"]),
        (&json!(1), &json!(true))
    );
    assert_eq!(world.status(json!({}))["broadcast"].as_array().map(Vec::len), Some(4), "later too");
}

#[test]
fn very_many_answers_are_summed_up_unless_all_are_asked_for() {
    let mut world = World::of(10_001);
    world.initiate(json!({"type": "broadcast"}));
    world.answer_all();
    let told = world.told.pop().unwrap();
    assert!(told.get("broadcast").is_none());
    assert_eq!((&told["ops"][0]["answered"], &told["ops"][0]["missing"]), (&json!(10_001), &json!(0)));
    assert_eq!(told["ops"][0]["pingDelay"], json!({"min": -3, "max": -3}));
    let all = world.status(json!({"pairs": "all"}));
    assert_eq!(all["broadcast"].as_array().map(Vec::len), Some(10_001));
}

#[test]
fn a_broadcast_to_very_many_goes_on_as_they_answer() {
    let mut world = World::of(OUT_MAX as u64 + 2);
    world.initiate(json!({"type": "broadcast"}));
    assert_eq!(world.out.len(), OUT_MAX);
    world.answer(0);
    assert_eq!(world.sent, OUT_MAX + 1);
    let leaver = world.out[0].client;
    world.leave(leaver);
    assert_eq!(world.sent, OUT_MAX + 2, "who leaves keeps nobody waiting");
    let told = world.status(json!({"pairs": "none"}));
    assert_eq!(told["ops"][0]["expected"], OUT_MAX + 1);
}

#[test]
fn only_the_first_answer_of_whom_it_was_sent_to_counts() {
    let mut world = World::of(2);
    world.initiate(json!({"type": "broadcast"}));
    let [one, two] = [world.out[0], world.out[1]];
    let back = PokeBack { id: one.id, delay_ms: None };
    let at = Duration::from_millis(1);
    assert!(!world.storm.answer(two.client, back, at), "of another client");
    assert!(world.storm.answer(one.client, back, at));
    assert!(!world.storm.answer(one.client, back, at), "again");
    world.go_on();
    assert!(world.told.is_empty());
}

#[test]
fn who_is_silent_for_too_long_is_left_out_until_the_next_operation() {
    let mut world = World::of(3);
    world.initiate(json!({"type": "tree", "treeLeaves": 2}));
    let silent = world.out.remove(0).client;
    world.now = ANSWER_WITHIN - Duration::from_millis(1);
    world.storm.expire(world.now);
    world.go_on();
    assert!(world.out.is_empty(), "there is time left");
    world.now = ANSWER_WITHIN;
    world.storm.expire(world.now);
    world.go_on();
    assert_ne!(world.out[0].client, silent, "another one takes its place");
    world.answer_all();
    assert_eq!(world.told[0]["tree"].as_array().map(Vec::len), Some(3));
    assert_eq!(world.status(json!({}))["clients"], 2);
    world.initiate(json!({"type": "broadcast"}));
    assert_eq!(world.out.len(), 3);
}

#[test]
fn a_tree_that_nobody_is_left_for_ends_with_an_error() {
    let mut world = World::of(2);
    world.initiate(json!({"type": "tree", "treeLeaves": 4}));
    world.answer(0);
    world.leave(ClientId(0));
    world.leave(ClientId(1));
    assert_eq!(world.told.len(), 1);
    assert_eq!(world.told[0]["error"]["code"], "no_clients");
    assert_eq!(world.told[0]["tree"].as_array().map(Vec::len), Some(1));
}

#[test]
fn a_server_may_allow_less_and_counts_from_where_it_is_told() {
    let bounds = Bounds { leaves_max: 2, listed_max: 2 };
    let mut world = World { storm: Storm::new(1 << 40, bounds), ..World::default() };
    (0..3).for_each(|client| world.storm.enter(ClientId(client)));
    world.initiate(json!({"type": "tree", "treeLeaves": 4}));
    assert_eq!(world.told.pop().unwrap()["error"]["code"], "bad_tree_leaves");
    world.initiate(json!({"type": "tree", "treeLeaves": 2, "pairs": "all"}));
    let branch = world.out[0].branch.unwrap();
    assert_eq!((world.out[0].id.0, branch.tree.0), ((1 << 40) + 1, (1 << 40) + 1));
    world.answer_all();
    let told = world.told.pop().unwrap();
    assert!(told.get("tree").is_none() && told["ops"][0]["answered"] == 3, "{told}");
}

#[test]
fn no_more_than_a_few_operations_run_at_once() {
    let mut world = World::of(1);
    (0..9).for_each(|_| world.initiate(json!({"type": "broadcast"})));
    assert_eq!(world.told.len(), 1);
    assert_eq!(world.told[0]["error"]["code"], "busy");
    world.answer_all();
    assert_eq!(world.told.len(), 9);
}

#[test]
fn unicasts_have_a_limit_of_their_own() {
    let mut world = World::of(1);
    (0..128).for_each(|_| world.initiate(json!({"type": "unicast"})));
    (0..8).for_each(|_| world.initiate(json!({"type": "broadcast"})));
    (0..128).for_each(|_| world.initiate(json!({"type": "unicast"})));
    assert_eq!((world.sent, world.told.len()), (264, 0));
    world.initiate(json!({"type": "unicast"}));
    let message = world.told[0]["error"]["message"].as_str().unwrap();
    assert!(message.starts_with("the limit is 8 broadcasts and trees, and 256 unicasts"), "{message}");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, ..ProptestConfig::default() })]

    #[test]
    fn a_tree_of_so_many_leaves_is_twice_as_many_pokes_but_one(power in 0_u32..8, clients in 1_u64..300, chance: u64) {
        let leaves = 1_usize << power;
        let mut world = World { chance: Chance(chance), ..World::of(clients) };
        world.initiate(json!({"type": "tree", "treeLeaves": leaves}));
        let (mut answered, mut by_leaves) = (BTreeMap::<ClientId, usize>::new(), BTreeMap::<u32, usize>::new());
        while !world.out.is_empty() {
            let place = world.chance.below(world.out.len());
            let poke = world.answer(place);
            let branch = poke.branch.expect("a place in the tree");
            prop_assert!(branch.parent.is_none_or(|parent| answered.contains_key(&parent)), "parents first");
            *answered.entry(poke.client).or_default() += 1;
            *by_leaves.entry(branch.leaves).or_default() += 1;
        }
        prop_assert_eq!(world.sent, 2 * leaves - 1);
        let levels: BTreeMap<u32, usize> = (0..=power).map(|level| (1 << level, leaves >> level)).collect();
        prop_assert_eq!(by_leaves, levels);
        prop_assert_eq!(answered.len(), (2 * leaves - 1).min(clients as usize), "nobody twice while others wait");
        let tree = world.told[0]["tree"].as_array().expect("all answers");
        prop_assert_eq!((world.told.len(), tree.len()), (1, 2 * leaves - 1));
        prop_assert_eq!(tree.iter().filter(|node| node["parent"] == -1).count(), 1);
    }

    /// Whatever happens, each operation ends, and what it tells adds up.
    #[test]
    fn nobody_who_leaves_or_is_silent_hangs_an_operation(
        clients in 0_u64..12,
        events in vec((0_u8..8, any::<usize>()), 0..80),
        chance: u64,
    ) {
        let mut world = World { chance: Chance(chance), ..World::of(clients) };
        let (mut started, mut next_client) = (0, clients);
        for (event, which) in events {
            match event {
                0 => {
                    let orders = [
                        json!({"type": "unicast"}),
                        json!({"type": "broadcast"}),
                        json!({"type": "tree", "treeLeaves": 1 << (which % 5)}),
                    ];
                    world.initiate(orders[which % 3].clone());
                    started += 1;
                }
                1 => world.leave(ClientId(which as u64 % next_client.max(1))),
                2 => {
                    world.storm.enter(ClientId(next_client));
                    next_client += 1;
                    world.go_on();
                }
                3 => {
                    world.now += ANSWER_WITHIN / 3;
                    world.storm.expire(world.now);
                    world.go_on();
                }
                _ if !world.out.is_empty() => {
                    let place = which % world.out.len();
                    let _poke = if event == 4 { world.out.remove(place) } else { world.answer(place) };
                }
                _ => {}
            }
        }
        // From now on nobody says anything.
        for _ in 0..=next_client {
            world.now += ANSWER_WITHIN;
            world.storm.expire(world.now);
            world.go_on();
        }
        prop_assert_eq!(world.told.len(), started);
        for told in &world.told {
            let Some(sum) = told.get("ops").map(|ops| &ops[0]) else { continue };
            prop_assert_eq!(&sum["done"], true);
            if told.get("error").is_none() {
                prop_assert_eq!(&sum["answered"], &sum["expected"]);
            }
        }
    }
}
