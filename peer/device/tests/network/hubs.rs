//! Hubs as devices find them: in groups, by HTTPS, and with ears of their own.

use std::{
    io::Write,
    sync::{Arc, Mutex},
    time::Duration,
};

use reqwest::Method;
use rustls::{ServerConfig, crypto::ring, pki_types::PrivateKeyDer};
use serde_json::{Value, json};
use tempfile::NamedTempFile;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, copy, copy_bidirectional},
    net::{TcpListener, TcpStream},
};
use tokio_rustls::TlsAcceptor;

use crate::support::{Device, Directory, serve_with, until};

#[tokio::test(flavor = "multi_thread")]
async fn who_knows_one_hub_of_a_group_finds_everybody_and_stays_when_it_falls() {
    let [first, second] = Directory::of_two_hubs().await;
    let (of_first, of_second) = ([&first], [&second]);
    let (ann, bob) =
        tokio::join!(Device::start("Ann", &of_first, &[]), Device::start("Bob", &of_second, &[]));
    let are_connected = async |device: &Device| {
        let hubs = device.state().await["hubs"].take();
        let connected = hubs.as_array()?.iter().filter(|hub| hub["trouble"].is_null()).count();
        (connected == 2).then_some(())
    };
    for device in [&ann, &bob] {
        until("both hubs", async || are_connected(device).await).await;
    }
    first.fall();
    let mud = ann.uploads("mud.txt", b"Where mud goes.".to_vec()).await;
    bob.finds(&mud, true, 1).await;
}

/// HTTPS in front of a directory, for devices that trust this certificate and call it `localhost`.
#[expect(deprecated, reason = "as in what is tested")]
async fn by_https(hub: &Directory, certificate: &mut NamedTempFile) -> Directory {
    let made = rcgen::generate_simple_self_signed(vec!["localhost".to_owned()]).unwrap();
    certificate.write_all(made.cert.pem().as_bytes()).unwrap();
    let key = PrivateKeyDer::try_from(made.signing_key.serialize_der()).unwrap();
    let config = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![made.cert.der().clone()], key)
        .unwrap();
    let (acceptor, behind) = (TlsAcceptor::from(Arc::new(config)), hub.address);
    let front = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = front.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((plain, _)) = front.accept().await {
            let acceptor = acceptor.clone();
            tokio::spawn(async move {
                let Ok(mut near) = acceptor.accept(plain).await else { return };
                let mut far = TcpStream::connect(behind).await.unwrap();
                let _ = copy_bidirectional(&mut near, &mut far).await;
            });
        }
    });
    let mut secure = Directory::served_elsewhere(address);
    secure.name = format!("https://localhost:{}", address.port());
    secure.certificate = Some(certificate.path().to_owned());
    secure
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hub_that_speaks_https_is_believed_if_it_proves_its_name() {
    let (hub, mut certificate) = (Directory::start().await, NamedTempFile::new().unwrap());
    let secure = by_https(&hub, &mut certificate).await;
    let (by_name, plainly, other) = ([&secure], [&hub], format!("https://{}", secure.address));
    let also = ["--hub", &other];
    let (ann, bob) = tokio::join!(Device::start("Ann", &by_name, &[]), Device::start("Bob", &plainly, &also));
    for device in [&ann, &bob] {
        until("the other one", async || (device.sees().await == 1).then_some(())).await;
    }
    until("his doubts", async || {
        let state = bob.state().await;
        let hub = state["hubs"].as_array()?.iter().find(|hub| hub["address"] == other.as_str())?;
        hub["trouble"].as_str()?.contains("certificate").then_some(())
    })
    .await;
}

/// Stands between a hub and devices, and notes all that the hub tells them.
async fn overheard(hub: &Directory) -> (Directory, Arc<Mutex<Vec<u8>>>) {
    let (front, behind) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), hub.address);
    let (address, heard) = (front.local_addr().unwrap(), Arc::<Mutex<Vec<u8>>>::default());
    let notes = heard.clone();
    tokio::spawn(async move {
        while let Ok((near, _)) = front.accept().await {
            let (mut from_device, mut to_device) = near.into_split();
            let (mut from_hub, mut to_hub) = TcpStream::connect(behind).await.unwrap().into_split();
            tokio::spawn(async move { copy(&mut from_device, &mut to_hub).await });
            let notes = notes.clone();
            tokio::spawn(async move {
                let mut part = vec![0; 1 << 16];
                while let Ok(read @ 1..) = from_hub.read(&mut part).await {
                    notes.lock().unwrap().extend_from_slice(&part[..read]);
                    if to_device.write_all(&part[..read]).await.is_err() {
                        return;
                    }
                }
            });
        }
    });
    (Directory::served_elsewhere(address), heard)
}

// Shows p2p-academics 42.
#[tokio::test(flavor = "multi_thread")]
async fn a_hub_that_passes_on_what_two_tell_one_another_reads_nothing_of_it() {
    let hub = Directory::start().await;
    let (between, heard) = overheard(&hub).await;
    let hubs = [&between];
    // Nobody can dial either of them.
    let hidden = ["--advertise", "127.0.0.1:1"];
    let (ann, bob) = tokio::join!(Device::start("Ann", &hubs, &hidden), Device::start("Bob", &hubs, &hidden));
    let mud = ann.uploads("mud.txt", b"It goes down to the estuary.".to_vec()).await;
    bob.finds(&mud, true, 1).await;
    assert_eq!(bob.fetches(&mud).await, b"It goes down to the estuary.");
    let contact = bob.does(Method::GET, &format!("people/{}", ann.id), Value::Null).await;
    assert_eq!(contact["email"], "Ann@example.org");
    let chat = ann.does(Method::PUT, &format!("chats/{}", bob.id), Value::Null).await;
    let chat = chat["id"].as_str().unwrap();
    ann.says(chat, "the sand moves").await;
    assert_eq!(bob.hears(chat, 1).await, ["the sand moves"]);

    let heard = heard.lock().unwrap();
    let is_heard = |text: &str| heard.windows(text.len()).any(|part| part == text.as_bytes());
    assert!(is_heard("mud.txt") && is_heard(&ann.id), "who is there and has what is for everybody");
    for secret in ["estuary", "Ann@example.org", "the sand moves"] {
        assert!(!is_heard(secret), "{secret}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_paper_for_which_the_hub_has_no_room_is_marked_and_listed_later() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let hub = Directory::served_elsewhere(listener.local_addr().unwrap());
    serve_with(listener, |settings| {
        settings.limits.papers_of_one_max = 1;
        settings.ping_every = Duration::from_millis(200);
    });
    let hubs = [&hub];
    let (ann, bob) = tokio::join!(Device::start("Ann", &hubs, &[]), Device::start("Bob", &hubs, &[]));
    let mud = ann.uploads("mud.txt", b"Mud".to_vec()).await;
    bob.finds(&mud, true, 1).await;

    let sand = ann.uploads("sand.txt", b"Sand".to_vec()).await;
    until("the mark", async || (ann.state().await["unlisted"] == json!([sand])).then_some(())).await;
    ann.does(Method::DELETE, &format!("papers/{mud}"), Value::Null).await;
    bob.finds(&sand, true, 1).await;
    until("no mark", async || (ann.state().await["unlisted"] == json!([])).then_some(())).await;
}
