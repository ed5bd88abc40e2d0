//! A server on the open internet is its operator's own, and works in containers and behind proxies.

use std::{os::unix::net::UnixDatagram, process::Command};

use anyhow::{Context, Result, ensure};
use loop_local::free_ports;
use loop_proto::v1::{self, forum_service_client::ForumServiceClient};
use loop_sim_tests::{
    client::client,
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::{PASSWORD, Person},
    source::repository,
    system::binary,
};
use serde_json::{Value, json};
use tonic::{Code, transport::Channel};
use tonic_health::pb::{
    HealthCheckRequest, health_check_response::ServingStatus, health_client::HealthClient,
};

use crate::{access::texts, desks::conversations, restores::back_up};

pub async fn start(flags: &str) -> Result<Installation> {
    let mut hub = Installation::hub()?;
    hub.start(&format!("--standalone {flags}"))?;
    hub.ready().await;
    Ok(hub)
}

/// Sends an order as the dashboard does.
pub async fn order(hub: &Installation, path: &str, body: Value) -> Result<reqwest::Response> {
    let token = std::fs::read_to_string(hub.data_dir().join("admin-token"))?;
    let url = format!("http://{}/api/{path}", hub.flag("--ops-listen").context("no port")?);
    Ok(client(PATIENCE).post(url).bearer_auth(token.trim()).json(&body).send().await?)
}

/// Returns whether a stranger can create a site, open a forum, connect to Socket.IO, and see an invitation on the front page.
pub async fn open_to(stranger: &Person, forum: &str) -> Result<[bool; 4]> {
    let handshake = stranger.get("socket.io/", &[("EIO", "4"), ("transport", "polling")]).await?;
    Ok([
        stranger.ask("", "", &json!({"create": {"name": "Mine"}})).await?.status == 200,
        stranger.api("POST messages", json!({"forum": forum, "text": "hello"})).await?.status == 201,
        handshake.status == 200 && is_admitted(stranger, &handshake.body).await?,
        stranger.get("", &[]).await?.body.contains("embed.js"),
    ])
}

/// A server with sites takes the handshake, and then asks for a token.
async fn is_admitted(stranger: &Person, handshake: &str) -> Result<bool> {
    let opened: Value = serde_json::from_str(&handshake[1..])?;
    let url = format!(
        "{}/socket.io/?EIO=4&transport=polling&sid={}",
        stranger.hub,
        opened["sid"].as_str().context("no id")?
    );
    client(PATIENCE).post(&url).body("40").send().await?;
    loop {
        // Pings can come first. Socket.IO's own packets begin with 4, and 40 says "connected".
        let packets = client(PATIENCE).get(&url).send().await?.error_for_status()?.text().await?;
        if let Some(answer) = packets.split('\u{1e}').find(|packet| packet.starts_with('4')) {
            return Ok(answer.starts_with("40"));
        }
    }
}

async fn wait_until_the_option_gives_way(hub: &Installation) {
    eventually("the warning", PATIENCE, || async {
        ensure!(hub.log().contains("--serve has no effect, because"));
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_for_own_sites_gives_strangers_nothing_until_the_operator_opens_it() -> Result<()> {
    let mut hub = start("--serve own-sites").await?;
    assert!(!hub.log().contains("my-site") && hub.log().contains("Socket.IO  closed"), "{}", hub.log());
    let eve = Person::with_account(&hub.url, "Eve", 1).await?;
    assert_eq!(open_to(&eve, "first").await?, [false; 4]);

    let olga = Person::with_account(&hub.url, "Olga", 2).await?;
    let mut sites = Vec::new();
    for desk in [false, true] {
        let made = order(&hub, "site", json!({"name": "Shop", "owner": olga.email(), "desk": desk})).await?;
        let made: Value = made.json().await?;
        let site = made["site"]["id"].as_str().context("no site")?.to_owned();
        // Anybody could have made Olga's account, so it gets the site only by the link.
        assert_eq!(olga.ask(&site, "", &json!({"show": {}})).await?.status, 404);
        olga.accept(&made).await?;
        eve.write(&format!("{site}/chat"), "do you ship?").await?;
        sites.push(site);
    }
    assert_eq!(texts(&olga, &format!("{}/chat", sites[0])).await?, ["do you ship?"]);
    assert_eq!(conversations(&olga, &sites[1]).await?.as_array().map(Vec::len), Some(1));
    assert_eq!(open_to(&eve, "second").await?, [false; 4]);

    // The option must not undo the dashboard's choice at the next start.
    order(&hub, "hosting", json!({"serve": "anybody"})).await?.error_for_status()?;
    hub.kill().await?;
    hub.start("")?;
    hub.ready().await;
    wait_until_the_option_gives_way(&hub).await;
    assert_eq!(open_to(&eve, "third").await?, [true; 4]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_option_does_not_close_a_server_whose_operator_has_lifted_its_restrictions() -> Result<()> {
    let hub = start("--serve own-sites").await?;
    hub.done("site policy --creators accounts --sites-only false").await?;
    wait_until_the_option_gives_way(&hub).await;

    let eve = Person::with_account(&hub.url, "Eve", 1).await?;
    assert_eq!(open_to(&eve, "first").await?, [true; 4]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_public_server_is_closed_until_its_operator_opens_it_and_a_backup_keeps_that_choice() -> Result<()>
{
    let public = "--public-url https://chat.example.org";
    let hub = start(public).await?;
    let eve = Person::with_account(&hub.url, "Eve", 1).await?;
    assert_eq!(open_to(&eve, "first").await?, [false; 4]);
    hub.done("site policy --privacy-url https://example.org/privacy").await?;
    assert_eq!(open_to(&eve, "first").await?, [false; 4], "another setting opens nothing");

    // Socket.IO's open mode would let anybody take any name, so it needs an option of its own.
    let hosts_chats = [true, true, false, true];
    order(&hub, "hosting", json!({"serve": "anybody"})).await?.error_for_status()?;
    assert_eq!(open_to(&eve, "second").await?, hosts_chats);
    let page = eve.get("", &[]).await?.body;
    let front =
        page.split("data-forum=\"").nth(1).and_then(|rest| rest.split('"').next()).context("no chat")?;
    for (forum, status) in [(front, 403), ("elsewhere", 200)] {
        eve.write(forum, "first").await?;
        assert_eq!(eve.ask("", forum, &json!({"claim_forum": {}})).await?.status, status, "{forum}");
    }

    let folder = tempfile::tempdir()?;
    let backup = back_up(&hub, folder.path(), "backup").await?;
    for (flags, expected) in [(public, hosts_chats), ("--serve own-sites", [false; 4])] {
        let new = start(flags).await?;
        new.done(&format!("restore {backup}")).await?;
        let sam = Person::with_account(&new.url, "Sam", 2).await?;
        assert_eq!(open_to(&sam, "new").await?, expected, "{flags}");
        let to_team = json!({"forum": "elsewhere", "text": "my order", "to_staff": true});
        assert_eq!(sam.api("POST messages", to_team).await?.json()["code"], "NOT_THE_TEAM");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_without_options_is_open_to_its_own_machine_but_not_through_a_proxy() -> Result<()> {
    let hub = start("").await?;
    let ann = Person::with_account(&hub.url, "Ann", 1).await?;
    assert_eq!(open_to(&ann, "first").await?, [true; 4]);
    for header in
        [("x-forwarded-for", "203.0.113.9"), ("x-forwarded-for", "127.0.0.1"), ("host", "chat.example.org")]
    {
        assert_eq!(open_to(&ann.sending(&[header])?, "second").await?, [false; 4], "{header:?}");
    }

    hub.done("site policy --creators confirmed").await?;
    assert_eq!(open_to(&ann, "third").await?, [false; 4], "one rule leaves the others at their defaults");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn no_route_lets_a_cache_keep_an_answer_unless_it_is_the_same_for_all() -> Result<()> {
    let hub = start("").await?;
    let ann = Person::with_account(&hub.url, "Ann", 1).await?;
    let id = ann.write("tea", "hello").await?;

    // The routes come from the router's source and from the API's description, so a new one is tried too.
    let router = std::fs::read_to_string(repository().join("hub/edge/src/route.rs"))?;
    let arms = router
        .lines()
        .filter(|line| line.contains("=> Route::"))
        .filter_map(|line| line.trim().strip_prefix('"'));
    let mut paths: Vec<String> =
        arms.filter_map(|arm| Some(arm.split('"').next()?.trim_start_matches('/').to_owned())).collect();
    let described = ann.get("openapi.json", &[]).await?.json();
    let operations = described["paths"].as_object().context("no paths")?.keys();
    paths.extend(operations.map(|path| format!("api/v1{}", path.replace("{id}", &id.to_string()))));
    paths.extend(
        ["join", "socket.io/", "metrics", "devices", "plugins/a/b.php", "nowhere"].map(str::to_owned),
    );
    assert!(paths.len() > 50, "{paths:?}");

    let operators = format!("http://{}", hub.flag("--ops-listen").context("no port")?);
    let of_operators = ["", "login", "readyz", "metrics", "api/summary", "api/sites"]
        .map(|path| format!("{operators}/{path}"));
    let query = format!("passcode=tea&uniqueFeedbackId=tea&forum=tea&records=25&ses={}", ann.session);
    let with_query = |path: &String| {
        format!("{}/{path}?{}", hub.url, if path.starts_with("api/v1") { "forum=tea" } else { &query })
    };
    let own_pages = ["", "embed", "sites", "realtime.html", "multi.html", "chat-privacy"]
        .map(|path| with_query(&path.to_owned()));
    for url in paths.iter().filter(|path| !path.contains("logout")).map(with_query).chain(of_operators) {
        for method in [reqwest::Method::GET, reqwest::Method::POST] {
            let answer = client(PATIENCE)
                .request(method.clone(), &url)
                .header("loop-session", &ann.session)
                .send()
                .await?;
            let rule = answer.headers().get("cache-control").context(url.clone())?.to_str()?;
            assert!(
                rule.contains("no-store") || own_pages.contains(&url) && rule == "no-cache",
                "{method} {url}: {rule}"
            );
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn programs_are_told_of_health_of_too_many_streams_and_of_missed_events() -> Result<()> {
    let hub = start("").await?;
    let ann = Person::new(&hub.url, "Ann", 1)?;
    ann.write("tea", "hello").await?;
    for port in ["--http-listen", "--grpc-listen", "--ops-listen"] {
        let channel =
            Channel::from_shared(format!("http://{}", hub.flag(port).context("no port")?))?.connect().await?;
        eventually("serving", PATIENCE, || async {
            let answer = HealthClient::new(channel.clone()).check(HealthCheckRequest::default()).await?;
            ensure!(answer.get_ref().status() == ServingStatus::Serving, "{port}");
            Ok(())
        })
        .await;
    }

    let grpc = ForumServiceClient::connect(hub.url.clone()).await?;
    let watch =
        async || grpc.clone().watch(v1::WatchRequest { forum: "tea".into(), ..Default::default() }).await;
    let mut streams = Vec::new();
    for _ in 0..256 {
        streams.push(watch().await?);
    }
    assert_eq!(watch().await.err().map(|status| status.code()), Some(Code::ResourceExhausted));
    streams.pop();
    eventually("room for a stream", PATIENCE, || async { watch().await }).await;

    let cursor = ann.call("GET messages?forum=tea", "").await?["cursor"].take();
    ann.write("tea", "meanwhile").await?;
    let poll = format!("GET events/poll?forum=tea&cursor={}", cursor.as_str().context("no cursor")?);
    assert!(ann.api_with(&poll, &[("last-event-id", "")], "").await?.body.contains("meanwhile"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_dashboard_resets_passwords_and_only_raises_quotas() -> Result<()> {
    let hub = start("").await?;
    let ann = Person::with_account(&hub.url, "Ann", 1).await?;
    let reset: Value = order(&hub, "password", json!({"email": ann.email()})).await?.json().await?;
    for (password, works) in [(&json!(PASSWORD), false), (&reset["password"], true)] {
        let login = Person::new(&hub.url, "Ann", 2)?
            .api("POST login", json!({"email": ann.email(), "password": password}))
            .await?;
        assert_eq!(login.status == 200, works, "{login:?}");
    }
    hub.done("bounds set sites=5").await?;
    for (value, status) in [(4, 400), (6, 200), (6, 400)] {
        assert_eq!(
            order(&hub, "quota", json!({"name": "sites", "value": value})).await?.status(),
            status,
            "{value}"
        );
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_counts_only_when_the_browser_has_all_of_it() -> Result<()> {
    let hub = start("").await?;
    for (path, counts) in [("backup/received", false), ("backup", false), ("backup/received", true)] {
        order(&hub, path, json!({})).await?.error_for_status()?.bytes().await?;
        assert_eq!(hub.hubctl("status").await?.out.contains("last verified"), counts, "{path}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn systemd_is_told_nothing_by_a_hub_whose_port_is_taken() -> Result<()> {
    let hub = Installation::hub()?;
    let folder = tempfile::tempdir()?;
    let socket = folder.path().join("notify");
    let systemd = UnixDatagram::bind(&socket)?;
    systemd.set_nonblocking(true)?;
    let mut command = hub.command("--standalone")?;
    command.env("NOTIFY_SOCKET", &socket).kill_on_drop(true);

    let other = tokio::net::TcpListener::bind(hub.flag("--ops-listen").context("no port")?).await?;
    assert!(!command.output().await?.status.success() && systemd.recv(&mut [0; 64]).is_err());
    drop(other);
    let _hub = command.spawn()?;
    eventually("READY=1", PATIENCE, || async { systemd.recv(&mut [0; 64]) }).await;
    tokio::net::TcpStream::connect(hub.flag("--ops-listen").context("no port")?).await?;
    Ok(())
}

#[test]
fn certificates_proxies_images_and_the_binary_log_work_as_deployed() -> Result<()> {
    let script = repository().join("sim-tests/e2e/tests/deployed.py");
    let ports = free_ports(7, &[])?;
    let mut python = Command::new("python3");
    ensure!(
        python
            .arg(script)
            .arg(binary("loop-hub").with_file_name(""))
            .args(ports.iter().map(u16::to_string))
            .status()?
            .success()
    );
    Ok(())
}
