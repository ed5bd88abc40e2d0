//! One conversation with a mail server, and what its answers mean for a mail. Its words are repeated only without addresses and links.

use std::{io, time::Duration};

use data_encoding::BASE64;
use lettre::{
    Address, Message,
    address::Envelope,
    transport::smtp::{
        commands::{Data, Ehlo, Mail, Quit, Rcpt, Starttls},
        extension::{ClientId, MailBodyParameter, MailParameter},
    },
};
use loop_net::{
    io::BoxedConnection,
    tls::{Web, is_this_machine},
};
use tokio::{net::TcpStream, task::spawn_blocking, time::timeout};

use super::connection::{Connection, Error};
use crate::{
    config::{Encryption, MailServer},
    outbox::{Cause, MailStep, Outcome},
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
pub struct Conversation {
    connection: Connection,
    /// These are the server's extensions in upper case, each with its parameters.
    extensions: Vec<String>,
}

impl Conversation {
    /// Begins one as the machine called `name`. An error: why there is none.
    pub async fn begin(server: &MailServer, name: &str) -> Result<Self, String> {
        let connected = timeout(ANSWERED_WITHIN, connect(server, name)).await.map_err(|_| SILENT)?;
        connected.map_err(|error| {
            let login = server.login.iter().flat_map(|(user, password)| [user.as_str(), password.expose()]);
            reason(&error, &login.collect::<Vec<_>>())
        })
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
        let (step, error) = match timeout(ANSWERED_WITHIN, self.announce(envelope, parameters)).await {
            Err(_) => return Some(Answer { outcome: later, why: SILENT.to_owned() }),
            Ok(Err(failure)) => failure,
            Ok(Ok(())) => match timeout(ANSWERED_WITHIN, self.connection.text(&text)).await.ok()? {
                Ok(_) => return Some(Answer { outcome: Outcome::Delivered, why: String::new() }),
                Err(error @ Error::Negative(_)) => (MailStep::Text, error),
                Err(_) => return None,
            },
        };
        self.quit().await;

        let outcome = match &error {
            Error::Negative(reply) => Outcome::of_mail(step, reply.code, &reply.text),
            _ => later,
        };
        // Some servers name a mailbox without its domain.
        let mailboxes: Vec<&str> = envelope.to().iter().map(Address::user).collect();
        let mut why = reason(&error, &mailboxes);
        // Otherwise a full mailbox would count as the recipient's, and the operator would not be told.
        if step == MailStep::Sender && outcome == Outcome::NotNow(Cause::Unclear) {
            why.push_str(", about the sender");
        }
        Some(Answer { outcome, why })
    }

    /// Returns the extensions that a mail needs (RFC 6531, RFC 6152), or its outcome if the server lacks one.
    fn parameters(&self, envelope: &Envelope, text: &[u8]) -> Result<Vec<MailParameter>, Outcome> {
        let is_international = |address: &Address| !address.to_string().is_ascii();
        let is_recipients = envelope.to().iter().any(is_international);
        let mut needed = Vec::new();
        if is_recipients || envelope.from().is_some_and(is_international) {
            needed.push(("SMTPUTF8", MailParameter::SmtpUtfEight));
        }
        if !text.is_ascii() {
            needed.push(("8BITMIME", MailParameter::Body(MailBodyParameter::EightBitMime)));
        }
        if needed.iter().any(|(extension, _)| !self.offers(extension)) {
            return Err(if is_recipients { Outcome::Gone } else { Outcome::Refused });
        }
        Ok(needed.into_iter().map(|(_, parameter)| parameter).collect())
    }

    /// Sends the commands that precede a mail's text. An error comes with the step at which it has occurred.
    async fn announce(
        &mut self,
        envelope: &Envelope,
        parameters: Vec<MailParameter>,
    ) -> Result<(), (MailStep, Error)> {
        let sender = Mail::new(envelope.from().cloned(), parameters);
        self.connection.command(sender).await.map_err(|error| (MailStep::Sender, error))?;
        for to in envelope.to() {
            let recipient = Rcpt::new(to.clone(), Vec::new());
            self.connection.command(recipient).await.map_err(|error| (MailStep::Recipient, error))?;
        }
        self.connection.command(Data).await.map(drop).map_err(|error| (MailStep::Text, error))
    }

    /// Returns whether the server would take a mail from this address. The conversation can only be ended afterwards.
    pub async fn accepts_sender(&mut self, from: &Address) -> bool {
        self.connection.command(Mail::new(Some(from.clone()), Vec::new())).await.is_ok()
    }

    /// Takes leave.
    pub async fn end(mut self) {
        self.quit().await;
    }

    async fn quit(&mut self) {
        // The connection is dropped anyway if the server does not answer.
        let _ = timeout(CONNECTED_WITHIN, self.connection.command(Quit)).await;
    }

    /// Reads the greeting on a new connection, and introduces this hub.
    async fn open(stream: BoxedConnection, name: &str) -> Result<Self, Error> {
        let mut connection = Connection::new(stream);
        connection.reply().await?;
        Self::introduce(connection, name).await
    }

    async fn introduce(mut connection: Connection, name: &str) -> Result<Self, Error> {
        let reply = connection.command(Ehlo::new(ClientId::Domain(name.to_owned()))).await?;
        Ok(Self { connection, extensions: reply.text.lines().map(str::to_uppercase).collect() })
    }

    fn offers(&self, extension: &str) -> bool {
        self.extensions.iter().any(|line| line == extension)
    }

    /// Changes over to TLS (RFC 3207).
    async fn start_tls(mut self, tls: &Web, host: &str, name: &str) -> Result<Self, Error> {
        if !self.offers("STARTTLS") {
            return Err(io::Error::other("it does not offer STARTTLS").into());
        }
        self.connection.command(Starttls).await?;
        let stream = tls.encrypt(host, self.connection.into_stream()).await?;
        Self::introduce(Connection::new(stream), name).await
    }

    /// Logs in by RFC 4954.
    async fn log_in(&mut self, user: &str, password: &str) -> Result<(), Error> {
        let mechanisms = self.extensions.iter().filter_map(|line| line.strip_prefix("AUTH"));
        let mechanisms: Vec<&str> = mechanisms.flat_map(|line| line.split([' ', '='])).collect();
        let encoded = |text: &str| BASE64.encode(text.as_bytes());
        let lines = if mechanisms.contains(&"PLAIN") {
            vec![format!("AUTH PLAIN {}", encoded(&format!("\0{user}\0{password}")))]
        } else if mechanisms.contains(&"LOGIN") {
            vec!["AUTH LOGIN".to_owned(), encoded(user), encoded(password)]
        } else {
            return Err(io::Error::other("it offers no login with a password").into());
        };
        for line in lines {
            // Only the code 334 asks for more.
            if self.connection.command(format!("{line}\r\n")).await?.code != 334 {
                return Ok(());
            }
        }
        Err(io::Error::other("it wants more than a user and a password for the login").into())
    }
}

async fn connect(server: &MailServer, name: &str) -> Result<Conversation, Error> {
    let mut conversation = match server.encryption {
        Encryption::FromTheStart => {
            let stream = trusted().await?.encrypt(&server.host, dial(server).await?).await?;
            Conversation::open(stream, name).await?
        }
        Encryption::StartTls => {
            let plain = Conversation::open(dial(server).await?, name).await?;
            plain.start_tls(&trusted().await?, &server.host, name).await?
        }
        Encryption::None => connect_with_optional_tls(server, name).await?,
    };
    if let Some((user, password)) = &server.login {
        conversation.log_in(user, password.expose()).await?;
    }
    Ok(conversation)
}

async fn connect_with_optional_tls(server: &MailServer, name: &str) -> Result<Conversation, Error> {
    let mut plain = Conversation::open(dial(server).await?, name).await?;
    if plain.offers("STARTTLS") {
        // Local servers mostly have self-signed certificates, and plain text would be accepted anyway.
        match plain.start_tls(&Web::trusting_anybody(), &server.host, name).await {
            Ok(encrypted) => return Ok(encrypted),
            Err(error) => {
                tracing::warn!(why = reason(&error, &[]), "STARTTLS has failed, so mail is sent unencrypted");
                plain = Conversation::open(dial(server).await?, name).await?;
            }
        }
    }
    if !is_this_machine(&format!("{}:{}", server.host.to_lowercase(), server.port)) {
        tracing::warn!("mail with password links goes to another machine unencrypted (--insecure-plaintext)");
    }
    Ok(plain)
}

/// Tries each address of the server in turn, so that one that is silent leaves time for the others.
async fn dial(server: &MailServer) -> io::Result<BoxedConnection> {
    let mut failure = io::Error::other("its name has no address");
    for address in tokio::net::lookup_host((server.host.as_str(), server.port)).await? {
        failure = match timeout(CONNECTED_WITHIN, TcpStream::connect(address)).await {
            Ok(Ok(stream)) => return Ok(Box::new(stream)),
            Ok(Err(error)) => error,
            Err(_) => io::Error::other(SILENT),
        };
    }
    Err(failure)
}

/// A mail server's certificate is judged as that of a webhook is.
async fn trusted() -> io::Result<Web> {
    Ok(spawn_blocking(|| Web::trusting(rustls_native_certs::load_native_certs().certs)).await?)
}

fn reason(error: &Error, secrets: &[&str]) -> String {
    match error {
        Error::Negative(reply) => {
            format!("it says {}", redacted(&reply.code.to_string(), &reply.text, secrets))
        }
        other => other.to_string(),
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

    /// Hands a mail to a server that gives these answers and then hangs up. Returns the outcome, and the commands that the server has got.
    async fn converse(answers: &[&str], login: Option<(&str, &str)>) -> (Option<Outcome>, String) {
        use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};

        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = async {
            let mut stream = BufReader::new(listener.accept().await.unwrap().0);
            let mut received = String::new();
            for answer in answers {
                stream.write_all(format!("{answer}\r\n").as_bytes()).await.unwrap();
                let end = if answer.starts_with("354") { "\r\n.\r\n" } else { "\r\n" };
                while stream.read_line(&mut received).await.unwrap() > 0 && !received.ends_with(end) {}
            }
            received
        };
        let client = async {
            let settings = MailServer {
                host: "127.0.0.1".to_owned(),
                port: listener.local_addr().unwrap().port(),
                encryption: Encryption::None,
                login: login.map(|(user, password)| (user.to_owned(), password.to_owned().into())),
            };
            let letter = Message::builder().from("a@example.org".parse().unwrap());
            let letter = letter.to("b@example.org".parse().unwrap()).body("hello".to_owned()).unwrap();
            let answer = Conversation::begin(&settings, "hub").await.unwrap().hand_over(&letter).await;
            answer.map(|answer| answer.outcome)
        };
        tokio::join!(client, server)
    }

    #[tokio::test]
    #[rustfmt::skip]
    async fn a_reply_is_judged_by_the_step_that_got_it() {
        const UNKNOWN: &str = "550 Request failed; Mailbox unavailable";
        // The steps are the greeting, EHLO, MAIL, RCPT, DATA and the text.
        for (answers, expected) in [
            (&["220", "250", "250", "250", "354", "250"][..], Some(Outcome::Delivered)),
            (&["220", "250", UNKNOWN],                        Some(Outcome::Refused)),
            (&["220", "250", "250", UNKNOWN],                 Some(Outcome::Gone)),
            (&["220", "250", "250", "250", UNKNOWN],          Some(Outcome::Refused)),
            (&["220", "250", "250", "250", "354", UNKNOWN],   Some(Outcome::Refused)),
            (&["220", "250", "250", "250", "354", "451"],     Some(Outcome::NotNow(Cause::Unclear))),
            // A broken connection is retried, unless the server may have the text.
            (&["220", "250", "250"],                          Some(Outcome::NotNow(Cause::Receiver))),
            (&["220", "250", "250", "250", "354"],            None),
        ] {
            assert_eq!(converse(answers, None).await.0, expected, "{answers:?}");
        }
    }

    #[tokio::test]
    async fn a_login_uses_a_mechanism_that_the_server_offers() {
        for (answers, expected) in [
            (&["220", "250-here\r\n250 AUTH LOGIN PLAIN", "235"][..], "AUTH PLAIN AGFubgBwdw==\r\nMAIL"),
            (
                &["220", "250-here\r\n250 auth=login", "334", "334", "235"],
                "AUTH LOGIN\r\nYW5u\r\ncHc=\r\nMAIL",
            ),
        ] {
            let (_, received) = converse(answers, Some(("ann", "pw"))).await;
            assert!(received.contains(expected), "{received}");
        }
    }
}
