//! One conversation with a mail server, and what its answers mean for a mail. Its words are repeated only without addresses and links.

use std::{error::Error as _, io, time::Duration};

use lettre::{
    Address, Message,
    address::Envelope,
    transport::smtp::{
        Error,
        authentication::{Credentials, DEFAULT_MECHANISMS},
        client::{AsyncSmtpConnection, TlsParameters},
        commands::{Data, Mail, Rcpt},
        extension::{ClientId, Extension, MailBodyParameter, MailParameter},
    },
};
use loop_net::tls::{Web, is_this_machine};
use tokio::{task::spawn_blocking, time::timeout};

use crate::{
    config::{Encryption, MailServer},
    outbox::{Cause, Outcome},
};

/// Longest wait for a connection.
const CONNECTED_WITHIN: Duration = Duration::from_secs(10);
/// Longest wait for a greeting with all that belongs to it, and for a mail to be taken. Servers look at what they take.
const ANSWERED_WITHIN: Duration = Duration::from_secs(60);
/// Most characters of an answer that are repeated. Large providers explain a refusal in several lines.
const ANSWER_CHARS_MAX: usize = 400;
/// A shorter secret is hidden only as a whole word, because it is part of many ordinary words.
const DISTINCT_BYTES_MIN: usize = 5;
const SILENT: &str = "it does not answer in time";

/// What has become of a mail.
pub(super) struct Answer {
    pub outcome: Outcome,
    /// The server's words for operators, if it has not taken the mail.
    pub why: String,
}

/// A conversation. It ends with the first mail that is not taken.
pub struct Conversation(AsyncSmtpConnection);

impl Conversation {
    /// Begins one as the machine called `name`. An error: why there is none.
    pub async fn begin(server: &MailServer, name: &str) -> Result<Self, String> {
        match timeout(ANSWERED_WITHIN, connect(server, name)).await {
            Ok(Ok(connection)) => Ok(Self(connection)),
            Ok(Err(Unconnected::Untrusted(why))) => Err(why.to_string()),
            Ok(Err(Unconnected::Smtp(error))) => {
                let login =
                    server.login.iter().flat_map(|(user, password)| [user.as_str(), password.expose()]);
                Err(reason(&error, &login.collect::<Vec<_>>()))
            }
            Err(_) => Err(SILENT.to_owned()),
        }
    }

    /// Hands over a mail. Returns `None` if it is not known whether the server has it.
    pub(super) async fn hand_over(&mut self, letter: &Message) -> Option<Answer> {
        let text = letter.formatted();
        let envelope = letter.envelope();
        let parameters = match self.parameters(envelope, &text) {
            Ok(parameters) => parameters,
            Err(outcome) => {
                return Some(Answer { outcome, why: "it takes only addresses in ASCII".to_owned() });
            }
        };

        // The server cannot have a mail whose text was not sent yet, so a failure up to there is safe to retry.
        let later = Outcome::NotNow(Cause::Receiver);
        let error = match timeout(ANSWERED_WITHIN, self.announce(envelope, parameters)).await {
            Err(_) => return Some(Answer { outcome: later, why: SILENT.to_owned() }),
            Ok(Err(error)) => error,
            Ok(Ok(())) => match timeout(ANSWERED_WITHIN, self.0.message(&text)).await.ok()? {
                Ok(_) => return Some(Answer { outcome: Outcome::Delivered, why: String::new() }),
                Err(error) if error.status().is_some() => error,
                Err(_) => return None,
            },
        };
        // The connection is dropped anyway if the server does not answer.
        let _ = timeout(CONNECTED_WITHIN, self.0.abort()).await;

        let said = error.source().map(ToString::to_string).unwrap_or_default();
        let outcome = error.status().map_or(later, |code| Outcome::of_mail(code.into(), &said));
        // Some servers name a mailbox without its domain.
        let mailboxes: Vec<&str> = envelope.to().iter().map(Address::user).collect();
        Some(Answer { outcome, why: reason(&error, &mailboxes) })
    }

    /// Returns the extensions that a mail needs (RFC 6531, RFC 6152), or its outcome if the server lacks one.
    fn parameters(&self, envelope: &Envelope, text: &[u8]) -> Result<Vec<MailParameter>, Outcome> {
        let is_international = |address: &Address| !address.to_string().is_ascii();
        let is_recipients = envelope.to().iter().any(is_international);
        let mut needed = Vec::new();
        if is_recipients || envelope.from().is_some_and(is_international) {
            needed.push((Extension::SmtpUtfEight, MailParameter::SmtpUtfEight));
        }
        if !text.is_ascii() {
            needed.push((Extension::EightBitMime, MailParameter::Body(MailBodyParameter::EightBitMime)));
        }
        if needed.iter().any(|(extension, _)| !self.0.server_info().supports_feature(*extension)) {
            return Err(if is_recipients { Outcome::Gone } else { Outcome::Refused });
        }
        Ok(needed.into_iter().map(|(_, parameter)| parameter).collect())
    }

    /// Sends the commands that precede a mail's text. The library's `send` would not tell at which step it has failed.
    async fn announce(&mut self, envelope: &Envelope, parameters: Vec<MailParameter>) -> Result<(), Error> {
        self.0.command(Mail::new(envelope.from().cloned(), parameters)).await?;
        for to in envelope.to() {
            self.0.command(Rcpt::new(to.clone(), Vec::new())).await?;
        }
        self.0.command(Data).await.map(drop)
    }

    /// Takes leave.
    pub async fn end(mut self) {
        // The server finds out by itself.
        let _ = timeout(CONNECTED_WITHIN, self.0.quit()).await;
    }
}

/// Why there is no conversation.
#[derive(Debug, thiserror::Error)]
enum Unconnected {
    #[error(transparent)]
    Smtp(#[from] Error),
    #[error(transparent)]
    Untrusted(#[from] io::Error),
}

async fn connect(server: &MailServer, name: &str) -> Result<AsyncSmtpConnection, Unconnected> {
    let hello = ClientId::Domain(name.to_owned());
    // The library still checks that the server has the key of its certificate. `check_certificate` does the rest.
    let unchecked = || {
        TlsParameters::builder(server.host.clone())
            .dangerous_accept_invalid_certs(true)
            .dangerous_accept_invalid_hostnames(true)
            .build()
    };
    let address = (server.host.as_str(), server.port);
    let open = |tls| AsyncSmtpConnection::connect_tokio1(address, Some(CONNECTED_WITHIN), &hello, tls, None);
    let from_the_start =
        if server.encryption == Encryption::FromTheStart { Some(unchecked()?) } else { None };
    let mut connection = open(from_the_start).await?;
    match server.encryption {
        Encryption::FromTheStart => check_certificate(&server.host, connection.certificate_chain()?).await?,
        Encryption::StartTls => {
            connection.starttls(unchecked()?, &hello).await?;
            check_certificate(&server.host, connection.certificate_chain()?).await?;
        }
        Encryption::None if connection.can_starttls() => {
            // Local servers mostly have self-signed certificates, and plain text would be accepted anyway.
            if let Err(error) = connection.starttls(unchecked()?, &hello).await {
                tracing::warn!(why = reason(&error, &[]), "STARTTLS has failed, so mail is sent unencrypted");
                connection = open(None).await?;
            }
        }
        Encryption::None => {}
    }
    if !connection.is_encrypted()
        && !is_this_machine(&format!("{}:{}", server.host.to_lowercase(), server.port))
    {
        tracing::warn!("mail with password links goes to another machine unencrypted (--insecure-plaintext)");
    }
    if let Some((user, password)) = &server.login {
        let login = Credentials::new(user.clone(), password.expose().to_owned());
        connection.auth(DEFAULT_MECHANISMS, &login).await?;
    }
    Ok(connection)
}

/// Judges a mail server's certificate as that of a webhook is judged. Nothing but a greeting has been sent before.
async fn check_certificate(host: &str, chain: Vec<Vec<u8>>) -> io::Result<()> {
    let trusted = spawn_blocking(rustls_native_certs::load_native_certs).await?;
    Web::trusting(trusted.certs).check(host, chain)
}

fn reason(error: &Error, secrets: &[&str]) -> String {
    match error.status() {
        Some(code) => {
            let text = error.source().map(ToString::to_string).unwrap_or_default();
            format!("it says {}", redacted(&code.to_string(), &text, secrets))
        }
        None if error.is_response() => "what it says is no SMTP".to_owned(),
        None => error.to_string(),
    }
}

/// An answer as one line for operators, without addresses, `secrets` and links. A spam filter may quote a password link.
fn redacted(code: &str, text: &str, secrets: &[&str]) -> String {
    // A syntax error may quote the command, and that of a login has the password in Base64.
    if code.starts_with("50") {
        return code.to_owned();
    }
    let bare = |word: &str| word.trim_matches(|c: char| !c.is_alphanumeric()).to_lowercase();
    let secrets: Vec<String> =
        secrets.iter().flat_map(|secret| secret.split_whitespace()).map(bare).collect();
    let is_private = |word: &str| {
        let letters = bare(word);
        let has = |secret: &String| {
            letters == *secret || (secret.len() >= DISTINCT_BYTES_MIN && letters.contains(secret.as_str()))
        };
        word.contains(['@', '%']) || word.contains("://") || letters.contains('?') || secrets.iter().any(has)
    };
    let mut words = vec![code];
    words.extend(text.split_whitespace().map(|word| if is_private(word) { "…" } else { word }));
    words.join(" ").chars().filter(|c| !c.is_control()).take(ANSWER_CHARS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_keeps_its_reason_and_loses_what_is_private() {
        for (code, text, shown) in [
            ("550", "5.7.26 Authenticate with\r\nSPF or DKIM", "550 5.7.26 Authenticate with SPF or DKIM"),
            ("550", "5.1.1 <bob@example.org>: unknown", "550 5.1.1 … unknown"),
            ("550", "Ann... cannot be found", "550 … cannot be found"),
            ("554", "spam: https://chat.example/link?code=1", "554 spam: …"),
            ("535", "wrong password=hunter2", "535 wrong …"),
            ("500", "AUTH PLAIN AGEAYg== is unknown", "500"),
            ("554", "", "554"),
        ] {
            assert_eq!(redacted(code, text, &["ann", "hunter2"]), shown);
        }
        assert_eq!(redacted("550", &"é".repeat(1000), &[]).chars().count(), ANSWER_CHARS_MAX);
    }

    #[tokio::test]
    async fn a_broken_connection_is_retried_unless_the_server_may_have_the_text() {
        use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};

        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let letter =
            Message::builder().from("a@example.org".parse().unwrap()).to("b@example.org".parse().unwrap());
        let letter = letter.body("hello".to_owned()).unwrap();
        let answers = ["220 here\r\n", "250 hello\r\n", "250 from\r\n", "250 to\r\n", "354 go on\r\n"];
        for (answered, expected) in [(3, Some(Outcome::NotNow(Cause::Receiver))), (5, None)] {
            let server = async {
                let mut stream = BufReader::new(listener.accept().await.unwrap().0);
                for answer in &answers[..answered] {
                    stream.write_all(answer.as_bytes()).await.unwrap();
                    stream.read_line(&mut String::new()).await.unwrap();
                }
            };
            let client = async {
                let hello = ClientId::Domain("hub".to_owned());
                let address = listener.local_addr().unwrap();
                let connection = AsyncSmtpConnection::connect_tokio1(address, None, &hello, None, None).await;
                Conversation(connection.unwrap()).hand_over(&letter).await
            };
            let ((), answer) = tokio::join!(server, client);
            assert_eq!(answer.map(|answer| answer.outcome), expected);
        }
    }
}
