//! One request to the volunteer's PHP, and its answer. Owns by which way it goes, how long is waited and how much is read; never knows
//! what is asked.

use std::{error::Error, time::Duration};

use bytes::Bytes;
use http::{
    Request,
    header::{CONTENT_TYPE, HOST},
};
use http_body_util::{BodyExt, Full, Limited};
use loop_net::web_server::WebServer;
use loop_proto::plugins::SAID_BYTES_MAX;
use tokio::{
    net::{TcpStream, UnixStream},
    time::timeout,
};
use tokio_util::either::Either;

use super::{database::Trouble, fastcgi};
use crate::php_place::{Fpm, PhpPlace, PhpUrl};

/// Longest wait for an answer that comes at once from a healthy PHP.
pub const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
/// What a peer sends.
const FORM: &str = "application/x-www-form-urlencoded";

/// What the PHP is asked.
#[derive(Clone, Debug)]
pub struct Question<'a> {
    /// A script, by its path below AtomJump's folder.
    pub script: &'a str,
    /// What stands behind the `?` of its address.
    pub query: &'a str,
    /// What is posted; if that is nothing, it is no POST.
    pub form: Bytes,
}

impl Question<'_> {
    const fn method(&self) -> &'static str {
        if self.form.is_empty() { "GET" } else { "POST" }
    }

    /// Its address below `folder`.
    fn address(&self, folder: &str) -> String {
        let mark = if self.query.is_empty() { "" } else { "?" };
        format!("{folder}/{}{mark}{}", self.script, self.query)
    }
}

/// What the PHP said.
#[derive(Clone, Debug)]
pub struct Answer {
    /// HTTP status.
    pub status: u16,
    /// Body.
    pub body: Bytes,
}

/// Why there is no answer.
#[derive(Debug)]
pub struct Unanswered {
    /// For the volunteer.
    pub trouble: Trouble,
    /// The PHP was asked, and may still be at it.
    pub is_asked: bool,
}

impl From<Unanswered> for Trouble {
    fn from(unanswered: Unanswered) -> Self {
        unanswered.trouble
    }
}

type Exchanged = Result<Answer, Box<dyn Error + Send + Sync>>;

/// Posts a form to one of AtomJump's scripts.
pub async fn post(php: &PhpPlace, script: &str, form: String) -> Result<Answer, Unanswered> {
    ask(php, &Question { script, query: "", form: form.into() }, ANSWER_TIMEOUT).await
}

/// Asks one of AtomJump's scripts. No cookies: without a php.ini they count as parameters, and go before those of the form.
pub async fn ask(php: &PhpPlace, question: &Question<'_>, within: Duration) -> Result<Answer, Unanswered> {
    let mut is_asked = false;
    let exchange = async {
        match php {
            PhpPlace::Web(url) => through_web(url, question, &mut is_asked).await,
            PhpPlace::Fpm(fpm) => by_itself(fpm, question, &mut is_asked).await,
        }
    };
    let answered = timeout(within, exchange).await;
    let trouble = match answered {
        Ok(Ok(answer)) => return Ok(answer),
        Ok(Err(error)) if is_asked => {
            format!(
                "what listens at {php} has not answered as a PHP does ({error}): if it is one, its own log says more"
            )
        }
        Ok(Err(error)) => {
            let look = match php {
                PhpPlace::Web(_) => "does it answer there, where --php-url says?",
                PhpPlace::Fpm(_) => {
                    "does php-fpm listen there, where --php-fpm says, and does its listen.group let this user in?"
                }
            };
            format!("the PHP at {php} cannot be asked ({error}): {look}")
        }
        Err(_) => format!("the PHP at {php} has not answered for {} s", within.as_secs()),
    };
    Err(Unanswered { trouble: Trouble(trouble), is_asked })
}

async fn through_web(php: &PhpUrl, question: &Question<'_>, is_asked: &mut bool) -> Exchanged {
    let mut server = WebServer::connect(&php.address).await?;
    let request = Request::builder()
        .method(question.method())
        .uri(question.address(&php.folder))
        .header(HOST, &php.host)
        .header(CONTENT_TYPE, FORM)
        .body(Full::new(question.form.clone()))?;
    *is_asked = true;
    let response = server.ask(request).await?;
    let status = response.status().as_u16();
    let body = Limited::new(response.into_body(), SAID_BYTES_MAX).collect().await?.to_bytes();
    Ok(Answer { status, body })
}

async fn by_itself(php: &Fpm, question: &Question<'_>, is_asked: &mut bool) -> Exchanged {
    let (form, script) = (&question.form[..], question.script);
    let (file, path) = (format!("{}/{script}", php.folder), format!("/{script}"));
    let (address, length) = (question.address(""), form.len().to_string());
    // What a web server would say of itself, and of a browser on this machine.
    let params = [
        ("GATEWAY_INTERFACE", "CGI/1.1"),
        ("SERVER_PROTOCOL", "HTTP/1.1"),
        ("REQUEST_METHOD", question.method()),
        ("REDIRECT_STATUS", "200"),
        ("SCRIPT_FILENAME", file.as_str()),
        ("SCRIPT_NAME", path.as_str()),
        ("REQUEST_URI", address.as_str()),
        ("DOCUMENT_ROOT", php.folder.as_str()),
        ("QUERY_STRING", question.query),
        ("CONTENT_TYPE", FORM),
        ("CONTENT_LENGTH", length.as_str()),
        ("REMOTE_ADDR", "127.0.0.1"),
        ("SERVER_NAME", "127.0.0.1"),
        ("SERVER_PORT", "80"),
        ("HTTP_HOST", "127.0.0.1"),
    ];
    let stream = match php.socket.starts_with('/') {
        true => Either::Left(UnixStream::connect(&php.socket).await?),
        false => Either::Right(TcpStream::connect(&php.socket).await?),
    };
    *is_asked = true;
    let (status, body) = fastcgi::ask(stream, &params, form, SAID_BYTES_MAX).await?;
    Ok(Answer { status, body })
}
