//! Ten devices, each in a network of its own: as many people, who talk while one after the other is gone.

use std::time::Instant;

use futures::future::join_all;
use reqwest::Method;
use serde_json::{Value, json};

use crate::{
    networks::Network,
    papers::talk,
    support::{Device, Directory, until},
};

const NAMES: [&str; 10] = ["Ann", "Bob", "Carol", "Dave", "Erin", "Frank", "Grace", "Heidi", "Ivan", "Judy"];

/// Where each of them listens.
const PORT: u16 = 7070;

/// All know of one another. How soon that is so is printed.
async fn are_there(devices: &[Device]) {
    let began = Instant::now();
    for device in devices {
        until("all others", async || (device.sees().await == NAMES.len() - 1).then_some(())).await;
    }
    println!("ten devices know of one another {:?} after the last has come", began.elapsed());
}

/// A paper is had while Ann is away, who has contributed it, and though Bob has lost his copy without knowing it.
async fn outlives_its_contributor(hash: &str, devices: &mut [Device]) {
    devices[0].kill();
    let (bob, carol, dave, judy) = (&devices[1], &devices[2], &devices[3], &devices[9]);
    carol.finds(hash, true, 2).await;
    bob.loses_its_papers();
    assert!(carol.fetches(hash).await == talk());
    let mut left = [&carol.id, &judy.id];
    left.sort_unstable();
    until("that Bob is struck off", async || {
        (dave.finds(hash, true, 2).await["holders"] == json!(left)).then_some(())
    })
    .await;
    devices[0].begin().await;
}

async fn says(device: &Device, room: &str, round: u32) {
    device.says(room, &format!("{} {round}", device.name)).await;
}

// Shows p2p-academics 01, 03, 17, 30, 33, 38, 39.
#[tokio::test(flavor = "multi_thread")]
async fn ten_devices_lose_nothing_though_they_are_killed_and_a_firewall_hides_one_of_them() {
    let networks = Network::several(1 + NAMES.len() as u8);
    if networks.is_none() {
        crate::networks::skip(
            "the firewall needs root and network namespaces, so all devices share one network",
        );
    }
    let mut networks = networks.into_iter().flatten();
    let of_hub = networks.next();
    let hub = match &of_hub {
        Some(network) => network.run(Directory::at(network.address)).await,
        None => Directory::start().await,
    };
    let hubs = [&hub];
    let starting = NAMES.map(|name| {
        let (network, hubs) = (networks.next(), &hubs);
        async move {
            let listen = network.as_ref().map(|network| format!("--listen={}:{PORT}", network.address));
            if let Some(network) = network.as_ref().filter(|_| name == "Judy") {
                network.drops(PORT);
            }
            let more: Vec<&str> = listen.iter().map(String::as_str).collect();
            Device::start_in(network, name, hubs, &more).await
        }
    });
    let mut devices = join_all(starting).await;
    are_there(&devices).await;

    let (ann, bob, judy) = (&devices[0], &devices[1], &devices[9]);
    let hash = ann.uploads("rivers.mp4", talk()).await;
    judy.finds(&hash, true, 1).await;
    assert!(judy.fetches(&hash).await == talk());
    bob.finds(&hash, true, 2).await;
    assert!(bob.fetches(&hash).await == talk(), "from Ann, and from Judy through the hub");

    let members: Vec<&str> = devices[1..].iter().map(|device| device.id.as_str()).collect();
    let room = ann.does(Method::POST, "rooms", json!({ "name": "Rivers", "members": members })).await;
    let room = room["id"].as_str().unwrap().to_owned();
    for device in &devices {
        until("the room", async || device.room(&room).await).await;
    }
    for round in 0..2 {
        if round == 1 {
            devices[0].kill();
        }
        let room = &room;
        let speak = |device| says(device, room, round);
        join_all(devices[1..].iter().map(speak)).await;
    }
    devices[1].kill();
    for device in &mut devices[..2] {
        device.begin().await;
    }
    for device in &devices {
        let heard = device.hears(&room, 18).await;
        assert_eq!(heard.len(), 18, "{} hears each once", device.name);
        for name in &NAMES[1..] {
            let of_one: Vec<&String> = heard.iter().filter(|text| text.starts_with(name)).collect();
            let said = [0, 1].map(|round| format!("{name} {round}"));
            assert_eq!(of_one, said.each_ref(), "{}", device.name);
        }
    }

    outlives_its_contributor(&hash, &mut devices).await;
    devices[9].kill();
    devices[0].does(Method::DELETE, &format!("rooms/{room}"), Value::Null).await;
    devices[9].begin().await;
    let judy = &devices[9];
    until("the end", async || judy.room(&room).await.filter(|room| room["deleted"] == true)).await;
    assert_eq!(judy.heard(&room).await.len(), 19, "what was said stays");
}
