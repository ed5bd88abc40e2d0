//! By which server mail goes out, from whom it is, and where its links lead. Owns what is valid; never connects.

use lettre::message::Mailbox;
use loop_hub_chat::config::{Encryption, MailConfig, MailServer};
use loop_net::secret::Secret;
use percent_encoding::percent_decode_str;
use url::Url;

use super::{
    error::{ConfigError, invalid},
    options::Options,
    urls::{MASK, is_here, masked},
};

/// Longest address of ourselves in links, bytes.
const PUBLIC_URL_BYTES_MAX: usize = 256;

/// What the options say; none: no mail is sent.
pub(super) fn read(options: &Options) -> Result<Option<MailConfig>, ConfigError> {
    if options.smtp_url.is_none() && options.mail_from.is_none() {
        return Ok(None);
    }
    let (Some(url), Some(typed), Some(public_url)) =
        (&options.smtp_url, &options.mail_from, &options.public_url)
    else {
        return invalid(what_is_missing(options));
    };
    let server = server(url, options.insecure_plaintext.unwrap_or(false))?;
    let Some(from) = mailbox(typed) else {
        return invalid(format!(
            "--mail-from {typed:?} is no address such as \"My site <chat@example.org>\""
        ));
    };
    let public_url = public_url.trim_end_matches('/');
    if !is_origin(public_url) {
        return invalid(
            "--smtp-url needs --public-url, where links in mails lead: this server as browsers know it, such as \
             https://chat.example.org",
        );
    }
    if options.group_secret.is_none() {
        return invalid(
            "--smtp-url needs --group-secret, the same on all hubs: by it they know the links in their mails",
        );
    }
    Ok(Some(MailConfig { server, url_masked: masked(url), from, public_url: public_url.to_owned() }))
}

/// Names all options that mail still needs, because they can only be set together.
fn what_is_missing(options: &Options) -> String {
    let needed = [
        (&options.smtp_url, "--smtp-url with the mail server (smtp://user:password@host:587)"),
        (&options.mail_from, "--mail-from with the sender's address (\"My site <chat@example.org>\")"),
        (&options.public_url, "--public-url with the address for links (https://chat.example.org)"),
    ];
    let missing = needed.into_iter().filter(|(value, _)| value.is_none()).map(|(_, what)| what);
    format!("mail also needs {}", Vec::from_iter(missing).join(" and "))
}

/// The standard wants quotes around a name with a comma, which nobody types.
fn mailbox(typed: &str) -> Option<Mailbox> {
    typed.parse().ok().or_else(|| {
        let (name, address) = typed.trim().strip_suffix('>')?.split_once('<')?;
        let name = Some(name.trim()).filter(|name| !name.contains(char::is_control))?;
        Some(Mailbox::new(Some(name.to_owned()), address.trim().parse().ok()?))
    })
}

/// `--public-url` of a hub that sends no mail. With mail, it is a part of that configuration.
pub(super) fn public_url_without_mail(options: &Options) -> Result<Option<String>, ConfigError> {
    let url = options.public_url.as_deref().filter(|_| options.smtp_url.is_none());
    match url.map(|url| url.trim_end_matches('/')) {
        Some(url) if !is_origin(url) => invalid(
            "--public-url is not an address such as https://chat.example.org or https://example.org/chat",
        ),
        url => Ok(url.map(str::to_owned)),
    }
}

/// An error never says what was given: there is a password in it.
fn server(url: &str, insecure: bool) -> Result<MailServer, ConfigError> {
    const FORM: &str = "--smtp-url is not smtp://user:password@host:587, nor the same with smtps://; special characters in user and \
                        password are written as %40 and the like";
    let parsed = Url::parse(url)
        .ok()
        .filter(|url| matches!(url.path(), "" | "/") && url.query().is_none() && url.fragment().is_none());
    let Some((url, host)) = parsed.as_ref().and_then(|url| Some((url, url.host_str()?))) else {
        return invalid(FORM);
    };
    let (encryption, port) = match url.scheme() {
        "smtps" => (Encryption::FromTheStart, 465),
        "smtp" if is_here(host) => (Encryption::None, 25),
        "smtp" if insecure && url.username().is_empty() => (Encryption::None, 25),
        // No flag lets a password leave this machine unencrypted.
        "smtp" if insecure => (Encryption::StartTls, 25),
        "smtp" => (Encryption::StartTls, 587),
        _ => return invalid(FORM),
    };
    let decoded = |text: &str| percent_decode_str(text).decode_utf8().map(|text| text.into_owned());
    let login = match (decoded(url.username()), decoded(url.password().unwrap_or_default())) {
        (Ok(user), _) if user.is_empty() => None,
        (Ok(_), Ok(password)) if password == MASK => {
            return invalid("--smtp-url has *** for a password, as it is printed: give the password itself");
        }
        (Ok(user), Ok(password)) => Some((user, Secret::from(password))),
        _ => return invalid(FORM),
    };
    let host = host.trim_matches(['[', ']']).to_owned();
    Ok(MailServer { host, port: url.port().unwrap_or(port), encryption, login })
}

/// Whether links can begin with it.
fn is_origin(url: &str) -> bool {
    let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"));
    let is_plain = |b: u8| b.is_ascii_alphanumeric() || b"-._~:/[]".contains(&b);
    url.len() <= PUBLIC_URL_BYTES_MAX
        && rest.is_some_and(|rest| !rest.is_empty() && rest.bytes().all(is_plain))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_of_the_sender_needs_no_quotes() {
        for name in ["Tea, Inc.", "Tea (UK): shop", "Müller & Söhne"] {
            let from = mailbox(&format!("{name} <a@example.org>")).unwrap();
            assert_eq!((from.name.as_deref(), from.email.as_ref()), (Some(name), "a@example.org"));
        }
        assert_eq!(
            [mailbox("A <a@example.org>, B <b@example.org>"), mailbox("A,\nB <a@example.org>")],
            [None, None]
        );
    }

    fn options(url: &str) -> Options {
        Options {
            smtp_url: Some(url.into()),
            mail_from: Some("My site <chat@example.org>".into()),
            public_url: Some("https://chat.example.org/".into()),
            group_secret: Some("0123456789-of-hubs".into()),
            ..Options::default()
        }
    }

    fn refused(options: Options) -> String {
        super::read(&options).unwrap_err().to_string()
    }

    #[test]
    fn no_mail_is_sent_unless_somebody_says_by_whom() {
        assert!(super::read(&Options::default()).unwrap().is_none());
        let from = Options { mail_from: Some("chat@example.org".into()), ..Options::default() };
        assert!(refused(from).contains("--smtp-url"));
    }

    #[test]
    fn a_password_goes_to_another_machine_encrypted_only_and_does_not_print() {
        let read = |options| super::read(&options).unwrap().unwrap();
        let config = read(options("smtp://hub:s%40cret@mail.example.org"));
        let MailServer { host, port, encryption, login } = config.server.clone();
        assert_eq!((host.as_str(), port, encryption), ("mail.example.org", 587, Encryption::StartTls));
        assert_eq!(login, Some(("hub".into(), Secret::from("s@cret".to_owned()))));
        assert_eq!(config.public_url, "https://chat.example.org");
        assert!(!format!("{config:?}").contains("cret"));
        assert!(refused(options(&config.url_masked)).contains("***"));
        let here = read(options("smtp://[::1]:2525")).server;
        assert_eq!((here.host.as_str(), here.port, here.encryption), ("::1", 2525, Encryption::None));
        let wrapped = read(options("smtps://hub:secret@127.0.0.1")).server;
        assert_eq!((wrapped.port, wrapped.encryption), (465, Encryption::FromTheStart));
    }

    #[test]
    fn what_cannot_work_says_what_is_missing_and_never_what_was_given() {
        let usual = || options("smtps://hub:secret@mail.example.org");
        for (options, told) in [
            (options("https://hub:secret@mail.example.org"), "smtp://"),
            (options("hub:secret@mail.example.org"), "smtp://"),
            (options("smtps://hub:secret@mail.example.org/secret"), "smtp://"),
            (Options { mail_from: Some("nobody".into()), ..usual() }, "--mail-from"),
            (Options { public_url: None, ..usual() }, "--public-url"),
            (Options { public_url: Some("https://a.example/?x=<secret>".into()), ..usual() }, "--public-url"),
            (Options { group_secret: None, ..usual() }, "--group-secret"),
        ] {
            let error = refused(options);
            assert!(
                error.contains(told) && !error.contains("secret@") && !error.contains("<secret>"),
                "{error}"
            );
        }
    }

    #[test]
    fn one_error_names_all_missing_options() {
        let error =
            refused(Options { mail_from: None, public_url: None, ..options("smtp://mail.example.org") });
        assert!(error.contains("--mail-from") && error.contains("--public-url"), "{error}");
    }

    #[test]
    fn insecure_plaintext_waives_tls_only_for_a_relay_without_login() {
        let read = |url| server(url, true).map(|server| (server.encryption, server.port)).unwrap();
        assert_eq!(read("smtp://hub:secret@mail.example.org"), (Encryption::StartTls, 25));
        assert_eq!(read("smtp://mail.example.org"), (Encryption::None, 25));
        assert_eq!(server("smtp://mail.example.org", false).unwrap().encryption, Encryption::StartTls);
    }
}
