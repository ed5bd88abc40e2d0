//! Both ends of a connection: hubs, those who know them, and those who don't.

use std::{future::pending, io, net::SocketAddr, sync::Arc};

use futures::future::BoxFuture;
use parking_lot::Mutex;
use rustls::sign::CertifiedKey;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};

use super::{provider::provider, *};
use crate::io::{Acceptor, BoxedConnection, Greeted, Io};

const ELSEWHERE: &str = "192.0.2.1:5";
/// What is said first where there is no TLS.
const SETTINGS: [u8; 9] = [0, 0, 0, 4, 0, 0, 0, 0, 0];

/// A socket at which nobody comes by himself.
struct Quiet;

impl Acceptor for Quiet {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(BoxedConnection, SocketAddr)>> {
        Box::pin(pending())
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

fn group(secret: &str) -> Authority {
    Authority::of(&secret.to_owned().into())
}

/// Has `client` come to a hub from `from`. What the hub has of it, and what the client has.
async fn meet<F: Future>(
    hub: &HubTls,
    from: &str,
    client: impl FnOnce(DuplexStream) -> F,
) -> (Option<Greeted>, F::Output) {
    let (ours, theirs) = duplex(64 << 10);
    let handshake = hub.on_grpc(Box::new(Quiet)).handshake().expect("it speaks TLS");
    tokio::join!(handshake.greet(Box::new(theirs), from.parse().unwrap()), client(ours))
}

/// Has `hub` dial whoever listens there. What that one has of it, and what `hub` has.
async fn dial(hub: &HubTls, at: Box<dyn Acceptor>) -> (Option<Greeted>, io::Result<BoxedConnection>) {
    let (ours, theirs) = duplex(64 << 10);
    let ours = Mutex::new(Some(ours));
    let hub = hub.around(Io::system().with_dial(Arc::new(move |_: String| {
        let ours = ours.lock().take().map(|ours| Box::new(ours) as BoxedConnection);
        let dialled: BoxFuture<'static, io::Result<BoxedConnection>> =
            Box::pin(async move { ours.ok_or_else(|| io::Error::from(io::ErrorKind::ConnectionRefused)) });
        dialled
    })));
    let handshake = at.handshake().expect("it speaks TLS");
    let from = ELSEWHERE.parse().unwrap();
    tokio::join!(handshake.greet(Box::new(theirs), from), hub.dial("127.0.0.1:9080".into()))
}

#[tokio::test]
async fn hubs_know_one_another_by_certificates_that_nobody_else_can_make() {
    let here = group("the secret of this group");
    let [one, other] = [(); 2].map(|()| HubTls::new(&here, None, PlainText::Anywhere).unwrap());
    let (greeted, dialled) = dial(&one, other.on_grpc(Box::new(Quiet))).await;
    assert!(dialled.is_ok() && greeted.is_some_and(|greeted| greeted.is_secure && greeted.is_hub));
    let (greeted, _open) = dial(&one, other.on_http(Box::new(Quiet))).await;
    assert!(greeted.is_some_and(|greeted| !greeted.is_hub), "browsers would ask their users for one");

    // Everybody who was given a join code knows the group's key.
    let peer = Client::new(here.key(), PlainText::Never);
    let (greeted, _open) = meet(&one, ELSEWHERE, |io| peer.secure(io)).await;
    assert!(greeted.is_some_and(|greeted| greeted.is_secure && !greeted.is_hub));
    let (chain, key) = group("the secret of another group").issue(None).unwrap();
    let forged = CertifiedKey::from_der(chain, key, &provider()).unwrap();
    let liar = Client::of_hub(here.key(), None, Arc::new(forged.into()));
    assert!(meet(&one, ELSEWHERE, |io| liar.secure(io)).await.0.is_none());
}

#[tokio::test]
async fn a_group_gets_another_secret_hub_by_hub() {
    let (old, new) = (group("the secret of yesterday"), group("the secret of today"));
    let hub = |now: &Authority, before| HubTls::new(now, before, PlainText::Never).unwrap();
    let [before, meanwhile, after] = [hub(&old, None), hub(&new, Some(&old)), hub(&new, None)];
    for (calls, called) in
        [(&before, &meanwhile), (&meanwhile, &before), (&meanwhile, &after), (&after, &meanwhile)]
    {
        let (greeted, dialled) = dial(calls, called.on_grpc(Box::new(Quiet))).await;
        assert!(dialled.is_ok() && greeted.is_some_and(|greeted| greeted.is_hub));
    }
    let (greeted, dialled) = dial(&before, after.on_grpc(Box::new(Quiet))).await;
    assert!(dialled.is_err() && greeted.is_none());
}

#[tokio::test]
async fn a_hub_says_nothing_to_whoever_answers_in_plain_text_where_another_one_is_to_be() {
    let hub = HubTls::new(&group("the secret of this group"), None, PlainText::Anywhere).unwrap();
    let (plain, dials) = without_tls();
    let error = hub.around(plain).dial("127.0.0.1:9080".into()).await.err().expect("it is no hub");
    assert_eq!((Insecure::within(&error), *dials.lock()), (Some(Insecure::NoTls), 1), "{error}");
}

#[tokio::test]
async fn a_hub_is_spoken_to_by_whoever_knows_its_group_and_told_nothing_by_others() {
    let here = group("the secret of this group");
    let hub = HubTls::new(&here, None, PlainText::OnThisMachine).unwrap();
    let knows = Client::new(here.key(), PlainText::Never);
    let (greeted, secure) = meet(&hub, ELSEWHERE, |io| knows.secure(io)).await;
    let (mut greeted, mut secure) = (greeted.unwrap(), secure.unwrap());
    secure.write_all(b"hello").await.unwrap();
    secure.flush().await.unwrap();
    let mut heard = [0; 5];
    greeted.io.read_exact(&mut heard).await.unwrap();
    assert_eq!((&heard, greeted.is_secure), (b"hello", true));

    let other = Client::new(group("the secret of another group").key(), PlainText::Anywhere);
    let (greeted, refused) = meet(&hub, ELSEWHERE, |io| other.secure(io)).await;
    let error = refused.unwrap_err();
    assert_eq!(Insecure::within(&error), Some(Insecure::Stranger), "{error}");
    assert!(error.to_string().contains("--group-secret") && greeted.is_none(), "{error}");
}

#[tokio::test]
async fn whoever_takes_the_port_for_browsers_for_that_of_hubs_is_told_so() {
    let folder = tempfile::tempdir().unwrap();
    let [certificate, key] = ["fullchain.pem", "privkey.pem"].map(|name| folder.path().join(name));
    let files = CertificateFiles { certificate, key };
    files.make_sure("chat.example").unwrap();
    let handshake = Https::open(files, Vec::new(), Io::system())
        .unwrap()
        .on(Box::new(Quiet))
        .handshake()
        .expect("it speaks TLS");
    let (ours, theirs) = duplex(64 << 10);
    let peer = Client::new(group("the secret of this group").key(), PlainText::Never);
    let (from, theirs) = (ELSEWHERE.parse().unwrap(), Box::new(theirs));
    let (greeted, refused) = tokio::join!(handshake.greet(theirs, from), peer.secure(ours));
    let error = refused.unwrap_err();
    assert_eq!(Insecure::within(&error), Some(Insecure::Website), "{error}");
    assert!(error.to_string().contains("port for browsers") && greeted.is_none(), "{error}");
}

#[tokio::test]
async fn plain_text_is_for_this_machine_and_others_are_told_what_to_do() {
    const ASK: &[u8] = b"GET / HTTP/1.1\r\nHost: hub\r\nConnection: close\r\n\r\n";
    let hub = HubTls::new(&group("the secret of this group"), None, PlainText::OnThisMachine).unwrap();
    let ask = |mut io: DuplexStream| async move {
        io.write_all(ASK).await.unwrap();
        io
    };
    let (greeted, _open) = meet(&hub, "127.0.0.1:5", ask).await;
    let (mut greeted, mut heard) = (greeted.unwrap(), vec![0; ASK.len()]);
    greeted.io.read_exact(&mut heard).await.unwrap();
    assert!(heard == ASK && !greeted.is_secure, "not a byte is missing");

    let (greeted, said) = meet(&hub, ELSEWHERE, |mut io: DuplexStream| async move {
        io.write_all(ASK).await.unwrap();
        let mut said = String::new();
        io.read_to_string(&mut said).await.unwrap();
        said
    })
    .await;
    assert!(said.starts_with("HTTP/1.1 400") && said.contains("join string"), "{said}");
    assert!(greeted.is_none());
}

/// Whoever answers there speaks HTTP/2 in plain text. Also how often it was dialled.
fn without_tls() -> (Io, Arc<Mutex<u32>>) {
    let dials = Arc::new(Mutex::new(0));
    let counted = dials.clone();
    let io = Io::system().with_dial(Arc::new(move |_: String| {
        *counted.lock() += 1;
        let dialled: BoxFuture<'static, io::Result<BoxedConnection>> = Box::pin(async {
            let (ours, mut theirs) = duplex(64 << 10);
            theirs.write_all(&SETTINGS).await?;
            tokio::spawn(async move { theirs.read_to_end(&mut Vec::new()).await });
            Ok(Box::new(ours) as BoxedConnection)
        });
        dialled
    }));
    (io, dials)
}

#[tokio::test]
async fn a_hub_without_tls_is_gone_on_with_where_plain_text_will_do() {
    let (plain, dials) = without_tls();
    let hubs = Client::new(group("a secret").key(), PlainText::OnThisMachine).around(plain);
    let mut plain = hubs.dial("127.0.0.1:9080".into()).await.unwrap();
    let mut first = [0; 9];
    plain.read_exact(&mut first).await.unwrap();
    assert_eq!((first, *dials.lock()), (SETTINGS, 2));
    let error = hubs.dial("192.0.2.1:9080".into()).await.err().expect("others could read that");
    assert_eq!((Insecure::within(&error), *dials.lock()), (Some(Insecure::NoTls), 3), "{error}");
}

#[tokio::test]
async fn whoever_knows_a_group_by_its_old_key_learns_the_new_one_and_forgets_the_old_with_the_hubs() {
    let (old, new) = (group("the secret of yesterday"), group("the secret of today"));
    let learnt = Arc::new(Mutex::new(None));
    let told = learnt.clone();
    let client = Client::new(old.key(), PlainText::Never).following(move |key| *told.lock() = Some(key));
    let hub = |now: &Authority, before| HubTls::new(now, before, PlainText::Never).unwrap();
    let [yesterday, today, tomorrow] = [hub(&old, None), hub(&new, Some(&old)), hub(&new, None)];
    let thief = hub(&group("the secret of whoever has stolen the old one"), Some(&old));
    for met in [&today, &yesterday, &thief, &today, &yesterday, &tomorrow] {
        meet(met, ELSEWHERE, |io| client.secure(io)).await.1.unwrap();
        assert_eq!(*learnt.lock(), Some(new.key()));
    }
    for gone in [&yesterday, &thief] {
        let error = meet(gone, ELSEWHERE, |io| client.secure(io)).await.1.unwrap_err();
        assert_eq!(Insecure::within(&error), Some(Insecure::Stranger), "{error}");
    }
}
