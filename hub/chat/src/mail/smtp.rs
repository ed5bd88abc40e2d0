//! One conversation with a mail server, and what its answers mean for a mail. What it says is never repeated: addresses are in it.

use std::time::Duration;

use lettre::{
    Message,
    transport::smtp::{
        Error,
        authentication::{Credentials, DEFAULT_MECHANISMS},
        client::{AsyncSmtpConnection, TlsParameters},
        extension::ClientId,
    },
};
use loop_net::tls::is_this_machine;
use tokio::time::timeout;

use crate::config::{Encryption, MailServer};

/// Longest wait for a connection.
const CONNECTED_WITHIN: Duration = Duration::from_secs(10);
/// Longest wait for a greeting with all that belongs to it, and for a mail to be taken. Servers look at what they take.
const ANSWERED_WITHIN: Duration = Duration::from_secs(60);

/// What has become of a mail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The server has it.
    Sent,
    /// The server has said by this code that it wants it later.
    Later(String),
    /// The server has said by this code that it will never take it.
    Refused(String),
    /// Whether the server has it is not known.
    Unknown,
}

/// A conversation. It ends with the first mail that is not taken.
pub struct Conversation(AsyncSmtpConnection);

impl Conversation {
    /// Begins one as the machine called `name`. An error: why there is none.
    pub async fn begin(server: &MailServer, name: &str) -> Result<Self, String> {
        match timeout(ANSWERED_WITHIN, connect(server, name)).await {
            Ok(Ok(connection)) => Ok(Self(connection)),
            Ok(Err(error)) => Err(reason(&error)),
            Err(_) => Err("it does not answer in time".to_owned()),
        }
    }

    /// Hands over a mail.
    pub async fn hand_over(&mut self, letter: &Message) -> Outcome {
        let text = letter.formatted();
        match timeout(ANSWERED_WITHIN, self.0.send(letter.envelope(), &text)).await {
            Ok(Ok(_)) => Outcome::Sent,
            Ok(Err(error)) if error.is_transient() => Outcome::Later(reason(&error)),
            Ok(Err(error)) if error.is_permanent() || error.is_client() => Outcome::Refused(reason(&error)),
            Ok(Err(_)) | Err(_) => Outcome::Unknown,
        }
    }

    /// Takes leave.
    pub async fn end(mut self) {
        // The server finds out by itself.
        let _ = timeout(CONNECTED_WITHIN, self.0.quit()).await;
    }
}

async fn connect(server: &MailServer, name: &str) -> Result<AsyncSmtpConnection, Error> {
    let hello = ClientId::Domain(name.to_owned());
    let verified = || TlsParameters::new(server.host.clone());
    let address = (server.host.as_str(), server.port);
    let open = |tls| AsyncSmtpConnection::connect_tokio1(address, Some(CONNECTED_WITHIN), &hello, tls, None);
    let from_the_start = if server.encryption == Encryption::FromTheStart { Some(verified()?) } else { None };
    let mut connection = open(from_the_start).await?;
    match server.encryption {
        Encryption::StartTls => connection.starttls(verified()?, &hello).await?,
        Encryption::None if connection.can_starttls() => {
            // Local servers mostly have self-signed certificates, and plain text would be accepted anyway.
            let any = TlsParameters::builder(server.host.clone())
                .dangerous_accept_invalid_certs(true)
                .dangerous_accept_invalid_hostnames(true)
                .build()?;
            if let Err(error) = connection.starttls(any, &hello).await {
                tracing::warn!(why = reason(&error), "STARTTLS has failed, so mail is sent unencrypted");
                connection = open(None).await?;
            }
        }
        Encryption::None | Encryption::FromTheStart => {}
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

fn reason(error: &Error) -> String {
    match error.status() {
        Some(code) => format!("it says {code}"),
        None if error.is_response() => "what it says is no SMTP".to_owned(),
        None => error.to_string(),
    }
}
