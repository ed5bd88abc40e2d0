//! A cluster whose hubs have different mail settings is upgraded from the feature level of release 1.0.0.

use loop_hub::config::{HubConfig, Options};
use loop_raft_store::machine::level;
use tokio::{net::TcpListener, sync::mpsc};

use crate::{
    folders::{Hub, new_addrs, options},
    lone_hub::{admin_at, eventually},
    mail::take_mail,
};

#[tokio::test(flavor = "multi_thread")]
async fn an_upgraded_cluster_takes_the_mail_settings_that_work_and_says_so() {
    let folder = tempfile::tempdir().unwrap();
    let addrs = new_addrs().await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let server = listener.local_addr().unwrap();
    let (sent, mut mails) = mpsc::unbounded_channel();
    tokio::spawn(take_mail(listener, sent));

    // This mail server accepts no login, so the first hub's settings fail.
    let working = format!("smtp://{server}");
    let urls = [Some(format!("smtp://ann:outdated@{server}")), Some(working.clone()), None];
    let start = async |id: u64, known_level| {
        let smtp_url = urls[id as usize - 1].clone();
        let options = Options {
            group_secret: Some("only-hubs-know-this".into()),
            mail_from: smtp_url.as_ref().map(|_| format!("h{id}@example.org")),
            public_url: smtp_url.as_ref().map(|_| "https://chat.example".into()),
            smtp_url,
            ..options(id, folder.path().join(id.to_string()), &addrs)
        };
        Hub::start_with(HubConfig { known_level, ..HubConfig::try_from(options).unwrap() }).await
    };
    let mut hubs = Vec::new();
    for id in 1..=3 {
        hubs.push(start(id, level::RELEASE_1_0).await);
    }
    eventually(|| async {
        let status = admin_at(addrs[&1].ops).status().await.map_err(|error| error.to_string())?;
        (status.level == level::RELEASE_1_0).then_some(()).ok_or(format!("the level is {}", status.level))
    })
    .await;

    for id in 1..=3 {
        hubs.remove(0).stop().await;
        hubs.push(start(id, level::KNOWN).await);
    }
    for at in addrs.values() {
        eventually(|| async {
            let options = admin_at(at.ops).configure(Vec::new()).await.map_err(|error| error.to_string())?;
            let taken =
                (options[0].value.as_ref(), options[0].source.as_str(), &options[0].overruled_hubs[..]);
            (taken == (Some(&working), "h2", &[1][..])).then_some(()).ok_or(format!("{options:?}"))
        })
        .await;
        admin_at(at.ops).send_test_mail("olga@example.org".into()).await.unwrap();
        assert!(mails.recv().await.unwrap().contains("From: h2@example.org"));
    }
    for hub in hubs {
        hub.stop().await;
    }
}
