//! A hub has an authority give it the certificate for browsers: here Pebble, with which Let's Encrypt has such programs tested.

use std::{fs, net::SocketAddr, path::Path, process::Stdio};

use data_encoding::{BASE64URL_NOPAD, HEXUPPER};
use loop_net::tls::CertificateFiles;
use serde_json::{Value, json};
use tokio::{
    net::TcpStream,
    process::{Child, Command},
};

use crate::lone_hub::{TOKEN, eventually, free_port};

/// A program that is killed when this is dropped; what it says is in `log`.
fn start(program: &mut Command, log: &Path) -> Child {
    let log = fs::File::create(log).unwrap();
    program
        .stdin(Stdio::null())
        .stdout(log.try_clone().unwrap())
        .stderr(log)
        .kill_on_drop(true)
        .spawn()
        .unwrap()
}

/// The certificate that browsers are shown there, as text.
async fn shown(at: &str) -> String {
    let mut look = Command::new("openssl");
    look.args(["s_client", "-connect", at, "-servername", "hub.example"]).stdin(Stdio::null());
    String::from_utf8_lossy(&look.output().await.unwrap().stdout).into_owned()
}

/// Starts Pebble, which validates names at `http`, and the name server that leads it to this machine.
async fn start_authority(folder: &Path, api: SocketAddr, http: SocketAddr) -> [Child; 2] {
    let at = |name: &str| folder.join(name);
    let [told, names, unused] = [free_port().await, free_port().await, free_port().await];
    let its_own = CertificateFiles { certificate: at("authority.pem"), key: at("authority.key") };
    its_own.make_sure("localhost").unwrap();
    let config = json!({ "pebble": {
        "listenAddress": api.to_string(),
        "managementListenAddress": told.to_string(),
        "certificate": its_own.certificate,
        "privateKey": its_own.key,
        "httpPort": unused.port(),
        "tlsPort": http.port(),
    }});
    fs::write(at("pebble.json"), config.to_string()).unwrap();
    let (names, unused) = (names.to_string(), unused.to_string());
    let name_server = start(
        Command::new("pebble-challtestsrv")
            .args(["-dns01", &names, "-management", &unused, "-defaultIPv6", ""])
            .args(["-http01", "", "-https01", "", "-tlsalpn01", ""]),
        &at("names.log"),
    );
    let authority = start(
        Command::new("pebble")
            .arg("-config")
            .arg(at("pebble.json"))
            .args(["-dnsserver", &names])
            // It waits, and refuses some of what is right, to see whether programs bear that. The hub would wait for a minute.
            .env("PEBBLE_VA_NOSLEEP", "1")
            .env("PEBBLE_WFE_NONCEREJECT", "0")
            .env("PEBBLE_AUTHZREUSE", "100"),
        &at("authority.log"),
    );
    for listens in [api.to_string(), names] {
        eventually(|| async {
            TcpStream::connect(&listens).await.map(drop).map_err(|error| error.to_string())
        })
        .await;
    }
    [name_server, authority]
}

/// Starts a hub that gets its certificate from `directory`.
async fn start_hub(folder: &Path, http: SocketAddr, directory: &str) -> Child {
    let [grpc, ops] = [free_port().await, free_port().await];
    start(
        Command::new(env!("CARGO_BIN_EXE_loop-hub"))
            .args(["--node-id", "1", "--bootstrap", "--join-token", TOKEN, "--data-dir"])
            .arg(folder.join("data"))
            .args(["--http-listen", &http.to_string(), "--grpc-listen", &grpc.to_string()])
            .args(["--ops-listen", &ops.to_string(), "--cluster", &format!("1={grpc}/hub.example:443")])
            .args(["--acme", "--acme-directory", directory])
            .env("SSL_CERT_FILE", folder.join("authority.pem")),
        &folder.join("hub.log"),
    )
}

/// Waits until the hub has stored a certificate from the authority other than `former`, and returns it.
async fn stored(folder: &Path, former: &str) -> String {
    let [certificate, key] =
        ["fullchain.pem", "privkey.pem"].map(|name| folder.join("data/certificate").join(name));
    let given = CertificateFiles { certificate, key };
    eventually(|| async {
        match (given.is_self_made(), fs::read_to_string(&given.certificate)) {
            (Ok(false), Ok(current)) if current != former => Ok(current),
            (other, _) => Err(format!("{other:?}\n{}", fs::read_to_string(folder.join("hub.log")).unwrap())),
        }
    })
    .await
}

async fn output(folder: &Path, command: &str) -> String {
    let output = Command::new("sh").args(["-c", command]).current_dir(folder).output().await.unwrap();
    assert!(output.status.success(), "{command}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// The name of the stored certificate in ARI, from what openssl reads in it.
async fn ari_identifier(folder: &Path) -> String {
    let mut parts = Vec::new();
    for field in ["-ext authorityKeyIdentifier", "-serial"] {
        let text =
            output(folder, &format!("openssl x509 -noout -in data/certificate/fullchain.pem {field}")).await;
        let digits = text.trim().rsplit([' ', '=']).next().unwrap().replace(':', "");
        let sign = if field == "-serial" && digits.as_str() >= "8" { "00" } else { "" };
        parts.push(BASE64URL_NOPAD.encode(&HEXUPPER.decode([sign, &digits].concat().as_bytes()).unwrap()));
    }
    parts.join(".")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hub_has_an_authority_give_it_a_certificate_for_its_name() {
    let folder = tempfile::tempdir().unwrap();
    let [api, http] = [free_port().await, free_port().await];
    let _authority = start_authority(folder.path(), api, http).await;
    let directory = format!("https://localhost:{}/dir", api.port());
    let mut hub = start_hub(folder.path(), http, &format!("{directory}?staging")).await;
    // It is there when the hub starts again.
    let first = stored(folder.path(), "").await;
    eventually(|| async {
        let shown = shown(&http.to_string()).await;
        if shown.contains("Pebble Intermediate CA") { Ok(()) } else { Err(shown) }
    })
    .await;

    // The certificate is still valid, but of another directory.
    hub.kill().await.unwrap();
    let _hub = start_hub(folder.path(), http, &directory).await;
    stored(folder.path(), &first).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hub_renews_early_when_ari_says_so_and_keeps_its_account() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let [api, http, files] = [free_port().await, free_port().await, free_port().await];
    let _authority = start_authority(folder, api, http).await;
    let pebble = format!("https://localhost:{}/dir", api.port());
    let mut hub = start_hub(folder, http, &pebble).await;
    let first = stored(folder, "").await;
    hub.kill().await.unwrap();

    // Debian's Pebble has no ARI, so a file server adds it to the directory.
    let directory =
        output(folder, &format!("curl --silent --fail --noproxy '*' --cacert authority.pem {pebble}")).await;
    let mut directory: Value = serde_json::from_str(&directory).unwrap();
    let base = format!("https://localhost:{}", files.port());
    directory["renewalInfo"] = format!("{base}/ari").into();
    fs::write(folder.join("dir"), directory.to_string()).unwrap();
    let past = json!({"suggestedWindow": {"start": "2020-01-01T00:00:00Z", "end": "2020-01-02T00:00:00Z"}});
    fs::create_dir(folder.join("ari")).unwrap();
    fs::write(folder.join("ari").join(ari_identifier(folder).await), past.to_string()).unwrap();
    let _files = start(
        Command::new("openssl")
            .args(["s_server", "-WWW", "-cert", "authority.pem", "-key", "authority.key"])
            .args(["-accept", &files.to_string()])
            .current_dir(folder),
        &folder.join("files.log"),
    );
    eventually(|| async { TcpStream::connect(files).await.map(drop).map_err(|error| error.to_string()) })
        .await;

    // A change of the directory would cause a renewal by itself.
    fs::write(folder.join("data/certificate/issued-by"), format!("{base}/dir")).unwrap();
    let _hub = start_hub(folder, http, &format!("{base}/dir")).await;
    stored(folder, &first).await;
    let log = fs::read_to_string(folder.join("authority.log")).unwrap();
    assert_eq!(log.matches("accounts in memory").count(), 1, "{log}");
}
