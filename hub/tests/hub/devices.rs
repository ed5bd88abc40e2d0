//! Academics' devices at a hub as it ships.

use futures::StreamExt;
use loop_devices::wire::{FromHub, PATH};
use loop_hub::{config::Options, environment::Environment};
use loop_net::io::Io;
use serde_json::Value;
use tokio_tungstenite::connect_async;

use crate::lone_hub::LoneHub;

#[tokio::test(flavor = "multi_thread")]
async fn a_hub_that_introduces_devices_says_who_is_there_and_tells_them_of_its_group() {
    let folder = tempfile::tempdir().unwrap();
    let options = Options { devices: Some(true), ..Options::default() };
    let hub = LoneHub::start_with(options, folder.path(), Environment::new(Io::system())).await;
    let (status, list) = hub.get(PATH).await;
    let list: Value = serde_json::from_str(&list).unwrap();
    assert_eq!((status, list["onlineUsers"].as_u64()), (200, Some(0)));

    let (mut device, _) = connect_async(format!("ws://{}{PATH}", hub.http)).await.unwrap();
    let first = device.next().await.unwrap().unwrap();
    let Ok(FromHub::Hello { hubs, .. }) = serde_json::from_str(first.to_text().unwrap()) else {
        panic!("a hub greets first, and says {first}")
    };
    assert_eq!(hubs, [hub.http.to_string()]);
    hub.stop().await;
}
