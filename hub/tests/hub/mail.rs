//! Somebody has forgotten a password, and the mail server is away, and the hub restarts; and somebody confirms an address.

use std::{net::SocketAddr, path::Path};

use loop_hub::{config::Options, environment::Environment};
use loop_net::io::Io;
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::TcpListener,
    sync::mpsc,
    time::timeout,
};

use crate::{
    health::ctl,
    lone_hub::{LoneHub, Volunteer, WITHIN, eventually, exchange, free_port, get},
};

/// Where links in mails begin.
const PUBLIC: &str = "https://chat.example";

/// A hub that knows of a mail server, or of none.
pub async fn start(dir: &Path, smtp: Option<SocketAddr>) -> LoneHub {
    let options = Options {
        group_secret: Some("only-hubs-know-this".into()),
        smtp_url: smtp.map(|smtp| format!("smtp://{smtp}")),
        mail_from: smtp.map(|_| "My site <chat@example.org>".into()),
        public_url: smtp.map(|_| PUBLIC.into()),
        ..Options::default()
    };
    LoneHub::start_with(options, dir, Environment::new(Io::system())).await
}

/// Logs Ann in, or makes her account.
pub async fn log_in(hub: &LoneHub, password: &str, outcome: &str) {
    let path = "/confirm.php?callback=cb&ses=session0000000000000000001&email-opt=ann%40example.org";
    told(hub.http, &format!("{path}&pd={password}"), outcome).await;
}

/// Presses the button on the page of a link.
async fn press(hub: &LoneHub, path: &str, form: &str) -> String {
    let request = format!(
        "POST {path} HTTP/1.1\r\nHost: {}\r\nConnection: close\r\nContent-Length: {}\r\n\
         Content-Type: application/x-www-form-urlencoded\r\n\r\n{form}",
        hub.http,
        form.len(),
    );
    exchange(hub.http, &request).await.unwrap()
}

/// What a hub answers to a browser, once there is this in it.
pub async fn told(http: SocketAddr, path: &str, part: &str) -> String {
    eventually(|| async {
        let (status, answer) = get(http, path).await.map_err(|error| error.to_string())?;
        if answer.contains(part) { Ok(answer) } else { Err(format!("{status} {answer}")) }
    })
    .await
}

/// A mail server that takes everything.
pub async fn take_mail(listener: TcpListener, mails: mpsc::UnboundedSender<String>) {
    while let Ok((stream, _)) = listener.accept().await {
        let (mut stream, mut mail) = (BufReader::new(stream), None::<String>);
        stream.write_all(b"220 here\r\n").await.unwrap();
        let mut line = String::new();
        while stream.read_line(&mut line).await.is_ok_and(|read| read > 0) {
            let said = std::mem::take(&mut line);
            let answer = match (mail.take(), said.as_str()) {
                (Some(text), ".\r\n") => {
                    mails.send(text).unwrap();
                    "250 taken\r\n"
                }
                (Some(text), more) => {
                    mail = Some(text + more);
                    continue;
                }
                (None, "DATA\r\n") => {
                    mail = Some(String::new());
                    "354 go on\r\n"
                }
                (None, "QUIT\r\n") => break,
                (None, _) => "250 fine\r\n",
            };
            stream.write_all(answer.as_bytes()).await.unwrap();
        }
    }
}

/// The path of the link in a mail.
fn link(mail: &str) -> String {
    let text = mail.replace("\r\n..", "\r\n.").replace("=\r\n", "").replace("=3D", "=");
    let at = text.find(PUBLIC).unwrap() + PUBLIC.len();
    text[at..].split_whitespace().next().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn operators_are_told_for_as_long_as_the_mail_server_is_away() {
    let (folder, smtp) = (tempfile::tempdir().unwrap(), free_port().await);
    let hub = start(folder.path(), Some(smtp)).await;
    log_in(&hub, "forgotten", "NEW_USER").await;
    assert!(!hub.told(503).await.contains("mail"), "nobody was to get any yet");
    told(hub.http, "/clear-pass.php?email=ann%40example.org", "Check your email").await;
    told(hub.ops, "/readyz", "it cannot reach the mail server").await;

    let (tx, _mails) = mpsc::unbounded_channel();
    let server = tokio::spawn(take_mail(TcpListener::bind(smtp).await.unwrap(), tx));
    eventually(|| async {
        let (_, said) = hub.ask("/readyz").await;
        if said.contains("mail") || said.is_empty() { Err(said) } else { Ok(()) }
    })
    .await;
    hub.stop().await;
    server.abort();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forgotten_password_is_mailed_once_even_if_server_and_hub_are_away_meanwhile() {
    const FORGOTTEN: &str = "/clear-pass.php?email=ann%40example.org";
    let folder = tempfile::tempdir().unwrap();
    let hub = start(folder.path(), None).await;
    log_in(&hub, "forgotten", "NEW_USER").await;
    told(hub.http, FORGOTTEN, "sends no mail").await;
    assert_eq!(get(hub.http, "/link.php").await.unwrap().0, 501);
    hub.stop().await;

    let smtp = free_port().await;
    let hub = start(folder.path(), Some(smtp)).await;
    let hers = told(hub.http, FORGOTTEN, "Check your email").await;
    assert_eq!(told(hub.http, "/clear-pass.php?email=nobody%40example.org", "Check").await, hers);
    // In AtomJump's words, and its envelope.
    let for_script = "/clear-pass-phone.php?callback=cb";
    told(hub.http, for_script, "cb(\"Please enter your email above. Then click here.\")").await;
    let known = format!("{for_script}&email=ann%40example.org");
    told(hub.http, &known, "cb(\"Check your email and click the link provided there.\")").await;
    // What is proposed later is agreed on later.
    log_in(&hub, "forgotten", "LOGGED_IN").await;
    hub.stop().await;

    let (tx, mut mails) = mpsc::unbounded_channel();
    let server = tokio::spawn(take_mail(TcpListener::bind(smtp).await.unwrap(), tx));
    let hub = start(folder.path(), Some(smtp)).await;
    let mail = timeout(WITHIN, mails.recv()).await.unwrap().unwrap();
    assert!(
        mail.contains("To: ann@example.org\r\n") && mail.contains("Subject: A new password\r\n"),
        "{mail}"
    );
    let link = link(&mail);
    told(hub.http, &link, "type=\"password\"").await;
    assert!(press(&hub, &link, "password=short").await.contains("too short"));
    assert!(press(&hub, &link, "password=remembered").await.contains("You have a new password"));
    assert!(press(&hub, &link, "password=somebody-else").await.starts_with("HTTP/1.1 404"));
    log_in(&hub, "remembered", "LOGGED_IN").await;
    assert!(mails.try_recv().is_err(), "it came twice");
    hub.stop().await;
    server.abort();
}

/// Makes an account for an address, and gives the session that its owner has from then on.
async fn newcomer(hub: &LoneHub, name: &str, domain: &str) -> String {
    let form = format!("callback=cb&ses={name}&email-opt={name}%40{domain}&pd=long-enough");
    eventually(|| async {
        let answer = press(hub, "/confirm.php", &form).await;
        if !answer.contains("LOGGED_IN") {
            return Err(answer);
        }
        let next = answer.split("loop-session: ").nth(1).and_then(|rest| rest.split("\r\n").next());
        Ok(next.unwrap_or(name).to_owned())
    })
    .await
}

/// A hub with a public address hosts only its operator's sites until they open it.
async fn open_to_anybody(hub: &LoneHub) {
    let (code, said) = ctl(hub, "site policy --enabled true --creators accounts --sites-only false").await;
    assert_eq!(code, 0, "{said}");
}

/// The next mail to this address.
async fn mail_to(address: &str, mails: &mut mpsc::UnboundedReceiver<String>) -> String {
    loop {
        let mail = timeout(WITHIN, mails.recv()).await.unwrap().unwrap();
        if mail.contains(&format!("To: {address}\r\n")) {
            return mail;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_confirms_an_address_at_the_domain_that_the_owner_has_named_may_subscribe() {
    let (folder, smtp) = (tempfile::tempdir().unwrap(), free_port().await);
    let (tx, mut mails) = mpsc::unbounded_channel();
    let server = tokio::spawn(take_mail(TcpListener::bind(smtp).await.unwrap(), tx));
    let hub = start(folder.path(), Some(smtp)).await;
    let _volunteer = Volunteer::join(&hub, "team").await;
    hub.told(200).await;

    let ann = newcomer(&hub, "ann", "example.org").await;
    open_to_anybody(&hub).await;
    let claimed = ask_site(&hub, &ann, r#"{"forum": "team", "action": {"claim_forum": {}}}"#).await;
    assert!(claimed.starts_with("HTTP/1.1 200"), "{claimed}");
    let form = format!("/confirm.php?passcode=team&ses={ann}&email-opt=ann%40example.org");
    told(hub.http, &format!("{form}&subscriberlimit=corp.example"), "LOGGED_IN").await;

    // Bob does not find the mail that came with his account, and gets another one.
    let bob = newcomer(&hub, "bob", "corp.example").await;
    mail_to("bob@corp.example", &mut mails).await;
    let standing = format!("/session?passcode=team&ses={bob}");
    told(hub.http, &standing, "\"may_subscribe\":false,\"must_confirm\":true").await;
    let subscribe = format!("/confirm.php?callback=cb&uid=1&sub=team&ses={bob}");
    told(hub.http, &subscribe, "cb(\"FAILURE\")").await;
    let link = link(&mail_to("bob@corp.example", &mut mails).await);
    // Somebody who reads this mail, and has not made the account, must not confirm it for a stranger.
    told(hub.http, &link, "autocomplete=\"current-password\" required").await;
    for form in ["password=not-the-accounts", ""] {
        assert!(press(&hub, &link, form).await.starts_with("HTTP/1.1 403"), "{form}");
    }
    told(hub.http, &standing, "\"may_subscribe\":false").await;
    assert!(press(&hub, &link, "password=long-enough").await.contains("Your address is confirmed"));
    told(hub.http, &standing, "\"may_subscribe\":true,\"must_confirm\":false").await;

    // Ann takes the only place that the quota has.
    assert_eq!(ctl(&hub, "bounds set subscribers=1").await.0, 0);
    told(hub.http, &format!("/confirm.php?callback=cb&uid=1&sub=team&ses={ann}"), "cb(\"192.").await;
    told(hub.http, &subscribe, "cb(\"FAILURE\")").await;
    assert!(ctl(&hub, "status").await.1.contains("nobody can subscribe"));
    assert_eq!(ctl(&hub, "bounds set subscribers=2").await.0, 0);
    told(hub.http, &subscribe, "cb(\"192.").await;
    hub.stop().await;
    server.abort();
}

/// The answer to a request of `sites.proto`.
async fn ask_site(hub: &LoneHub, session: &str, request: &str) -> String {
    let head =
        format!("POST /site HTTP/1.1\r\nHost: {}\r\nConnection: close\r\nloop-session: {session}", hub.http);
    exchange(hub.http, &format!("{head}\r\nContent-Length: {}\r\n\r\n{request}", request.len()))
        .await
        .unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_role_and_a_new_address_need_the_mail_of_that_address() {
    let (folder, smtp) = (tempfile::tempdir().unwrap(), free_port().await);
    let (tx, mut mails) = mpsc::unbounded_channel();
    let server = tokio::spawn(take_mail(TcpListener::bind(smtp).await.unwrap(), tx));
    let hub = start(folder.path(), Some(smtp)).await;
    let ann = newcomer(&hub, "ann", "example.org").await;
    open_to_anybody(&hub).await;
    let made = eventually(|| async {
        let made =
            ask_site(&hub, &ann, r#"{"action": {"create": {"name": "Tea", "origins": ["example.org"]}}}"#)
                .await;
        if made.contains("https://www.example.org") { Ok(made) } else { Err(made) }
    })
    .await;
    let site = &made.split(r#""id":""#).nth(1).unwrap()[..16];
    let add =
        |email| format!(r#"{{"site": "{site}", "action": {{"add_moderator": {{"email": "{email}"}}}}}}"#);
    let bob = newcomer(&hub, "bob", "old.example").await;
    assert!(ask_site(&hub, &ann, &add("bob@old.example")).await.contains("has not confirmed its address"));

    let change = r#"{"action": {"change_address": {"email": "bob@new.example", "password": "long-enough"}}}"#;
    assert!(ask_site(&hub, &bob, change).await.contains(r#""pending":true"#));
    assert!(ask_site(&hub, &ann, &add("bob@new.example")).await.starts_with("HTTP/1.1 404"));
    let link = link(&mail_to("bob@new.example", &mut mails).await);
    assert!(press(&hub, &link, "password=not-the-accounts").await.starts_with("HTTP/1.1 403"));
    assert!(press(&hub, &link, "password=long-enough").await.contains("Your address is confirmed"));
    assert!(press(&hub, &link, "").await.starts_with("HTTP/1.1 404"));
    assert!(
        ask_site(&hub, &ann, &add("bob@new.example"))
            .await
            .contains(r#""email":"bob@new.example","unconfirmed":false"#)
    );

    // The operator gives a confirmed account a site without a link.
    let (code, made) = ctl(&hub, "site create Coffee --owner bob@new.example").await;
    assert!(code == 0 && made.contains("bob@new.example") && !made.contains("#join="), "{made}");
    hub.stop().await;
    server.abort();
}
