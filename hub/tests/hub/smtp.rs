//! The hub with a mail server that offers STARTTLS, and with one that refuses mail.

use std::sync::Arc;

use loop_net::tls::CertificateFiles;
use rustls::{
    ServerConfig,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
};
use tokio::{
    io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader},
    net::TcpListener,
};
use tokio_rustls::TlsAcceptor;

use crate::{
    lone_hub::{WITHIN, metrics},
    mail::{log_in, start, told},
};

/// Answers commands, and returns the last one: `STARTTLS` with this answer, or `MAIL`, which it refuses.
async fn converse(stream: &mut (impl AsyncRead + AsyncWrite + Unpin), starttls: &str) -> String {
    let mut stream = BufReader::new(stream);
    loop {
        let mut line = String::new();
        stream.read_line(&mut line).await.unwrap();
        let command = line.split_whitespace().next().unwrap().to_owned();
        let answer = match command.as_str() {
            "EHLO" => "250-here\r\n250 STARTTLS\r\n",
            "STARTTLS" => starttls,
            _ => "554 relay access denied\r\n",
        };
        stream.write_all(answer.as_bytes()).await.unwrap();
        if command != "EHLO" {
            return command;
        }
    }
}

#[expect(deprecated, reason = "the project uses `ring` everywhere")]
fn self_signed(folder: &std::path::Path) -> TlsAcceptor {
    let files = CertificateFiles { certificate: folder.join("smtp.pem"), key: folder.join("smtp.key") };
    files.make_sure("another-name.example").unwrap();
    let chain = vec![CertificateDer::from_pem_file(&files.certificate).unwrap()];
    let config = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    Arc::new(config.with_single_cert(chain, PrivateKeyDer::from_pem_file(&files.key).unwrap()).unwrap())
        .into()
}

async fn greet(listener: &TcpListener) -> tokio::net::TcpStream {
    let (mut stream, _) = tokio::time::timeout(WITHIN, listener.accept()).await.unwrap().unwrap();
    stream.write_all(b"220 here\r\n").await.unwrap();
    stream
}

#[tokio::test(flavor = "multi_thread")]
async fn starttls_is_used_on_this_machine_and_a_refused_mail_shows_in_status() {
    let (folder, listener) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").await.unwrap());
    let hub = start(&folder.path().join("hub"), Some(listener.local_addr().unwrap())).await;
    log_in(&hub, "long-enough", "NEW_USER").await;
    told(hub.http, "/clear-pass.php?email=ann%40example.org", "Check your email").await;

    let mut plain = greet(&listener).await;
    assert_eq!(converse(&mut plain, "220 go on\r\n").await, "STARTTLS");
    let mut encrypted = self_signed(folder.path()).accept(plain).await.unwrap();
    assert_eq!(converse(&mut encrypted, "").await, "MAIL");
    drop(encrypted);
    told(hub.ops, "/readyz", "has refused the latest mail (it says 554 relay access denied)").await;
    hub.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_local_server_with_broken_starttls_still_gets_mail() {
    let (folder, listener) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").await.unwrap());
    let hub = start(folder.path(), Some(listener.local_addr().unwrap())).await;
    log_in(&hub, "long-enough", "NEW_USER").await;
    told(hub.http, "/clear-pass.php?email=ann%40example.org", "Check your email").await;
    assert_eq!(converse(&mut greet(&listener).await, "454 TLS not available\r\n").await, "STARTTLS");
    assert_eq!(converse(&mut greet(&listener).await, "").await, "MAIL");
    hub.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn counters_of_alerts_exist_before_anything_is_counted() {
    let (folder, listener) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").await.unwrap());
    let hub = start(folder.path(), Some(listener.local_addr().unwrap())).await;
    told(hub.http, "/healthz", "alive").await;
    let rendered = metrics().render();
    for series in [
        r#"loop_mails_total{kind="message",outcome="refused"} 0"#,
        r#"loop_http_requests_total{endpoint="plugin",status="5xx"} 0"#,
        "\nloop_peer_breaches_total ",
    ] {
        assert!(rendered.contains(series), "{series} is missing");
    }
    hub.stop().await;
}
