//! What the PHP is asked for a task: a form of its own, made from the task's result.
//!
//! AtomJump puts several parameters into its SQL as they come (`shout_id`, `mid`, `whisper_to`, `lat`), posts to social networks by
//! `short_code`, and mails whoever a message names as `email:…`. So nothing a stranger has sent reaches it but the message and the
//! page it was written on; all else is said again from typed rows. Pure; never knows how it gets there.

use std::fmt::Display;

use loop_atomjump::{CHECKSUM, Message, fake_ip};
use loop_proto::{
    ids::{ForumKey, SESSION_ID_MAX, TaskId},
    php_params::{Limits, Params},
    v1::{self, MessageStatus, fact::Kind},
};
use percent_encoding::{NON_ALPHANUMERIC, percent_encode};

use super::{
    super::{Work, embedded::Draft},
    texts::Typed,
};

/// Half the width of AtomJump's column for names, bytes: where each character of a name needs a backslash, it has room for so many.
const ESCAPED_NAME_BYTES_MAX: usize = 25;
/// Longest address of a page that goes into mails, bytes.
const PAGE_BYTES_MAX: usize = 1024;

/// One task for the PHP.
#[derive(Clone, Debug)]
pub struct Order {
    /// Which.
    pub task: u64,
    /// The row of its forum.
    pub forum: v1::ForumStored,
    /// The message it is about.
    pub message: u32,
    /// That message as it was before; `None`: it is new.
    pub before: Option<v1::MessageStored>,
    /// The user whose task it is.
    pub author: u32,
    /// The task's time, seconds of Unix time.
    pub at_s: u64,
    /// Under which id the PHP finds the session.
    pub session: String,
    /// The session as PHP keeps it.
    pub session_data: String,
    /// Which of AtomJump's scripts.
    pub script: &'static str,
    /// What it is sent.
    pub form: String,
    /// The text that plugins may change; `None`: the task finishes no message.
    pub typed: Option<Typed>,
}

impl Order {
    /// `None` for what the PHP has no part in: a task that changes nothing, or only says again what was just said, and one of a
    /// robot, which has no user.
    pub fn of(task: TaskId, work: &Work, draft: &Draft) -> Option<Self> {
        let request = work.request.as_ref()?;
        let author = work.session.as_ref().map(|session| session.user_id).filter(|user| *user != 0)?;
        let params = Params::parse(&request.query, &request.form, Limits::default()).ok()?;
        let forum = draft.forum.clone()?;
        let name = params.get("passcode")?;
        // It would open another forum.
        if ForumKey::of_name(name).to_hex() != forum.passcode {
            return None;
        }
        let fact = draft.executed.facts.first()?.kind.as_ref()?;
        let typed = match fact {
            Kind::MessageStored(row) if row.status() == MessageStatus::Final => Some(Typed {
                text: Message::from_row(row).text.to_owned(),
                base_url: request.base_url.clone(),
            }),
            _ => None,
        };
        let (message, script, mut pairs) = match fact {
            Kind::MessageStored(row) => {
                (row.id, "index.php", shout(row, forum.group_user_id, draft.before.is_some(), &params))
            }
            Kind::MessageHidden(hidden) if !hidden.finished => {
                (hidden.id, "de.php", removal(hidden.id, true))
            }
            Kind::MessageRemoved(removed) => (removed.id, "de.php", removal(removed.id, false)),
            _ => return None,
        };
        let session = session_id(&request.session_id, task.get());
        pairs.extend([("passcode", name.to_owned()), ("ses", session.clone().into_bytes())]);
        Some(Self {
            task: task.get(),
            message,
            before: draft.before.clone(),
            author,
            at_s: work.now.seconds(),
            session,
            session_data: session_data(author, &fake_ip(request.session_id.as_bytes()), true),
            script,
            form: encoded(&pairs),
            forum,
            typed,
        })
    }
}

type Pairs = Vec<(&'static str, Vec<u8>)>;

fn shout(row: &v1::MessageStored, group: Option<u32>, goes_on: bool, params: &Params) -> Pairs {
    let message = unaddressed(&params.text("message").unwrap_or_default());
    let typing = if row.status() == MessageStatus::Typing { "on" } else { "off" };
    let whisper = whisper(row);
    // To AtomJump a message to the site's owner is one to the group, where there is one.
    let is_for_group = group.is_some() && row.whisper_to_id == group;
    let page = params.text("clientremoteurl").filter(|page| is_page(page)).unwrap_or_default();
    vec![
        ("action", "ssshout".into()),
        ("cs", CHECKSUM.to_vec()),
        ("typing", typing.into()),
        ("shout_id", if goes_on { row.id.to_string().into() } else { Vec::new() }),
        ("message", message.into()),
        // Decoded twice.
        ("your_name", percent_encode(name(&row.author_name).as_bytes(), NON_ALPHANUMERIC).to_string().into()),
        ("whisper_site", if is_for_group { whisper.clone().into() } else { Vec::new() }),
        ("whisper_to", whisper.into()),
        ("lat", row.latitude.clone().into()),
        ("lon", row.longitude.clone().into()),
        ("clientremoteurl", page.into()),
    ]
}

fn removal(message: u32, only_typed: bool) -> Pairs {
    let only_typed = only_typed.then(|| ("just_typing", b"1".to_vec()));
    [("mid", message.to_string().into())].into_iter().chain(only_typed).collect()
}

/// Text that nobody is mailed for.
fn unaddressed(text: &str) -> String {
    text.replace("email:", "email: ")
}

/// AtomJump cuts a name after it has escaped it: half an escape would break its statement.
fn name(name: &str) -> String {
    let is_escaped = name.contains(['\'', '"', '\\']);
    let end = if is_escaped { name.floor_char_boundary(ESCAPED_NAME_BYTES_MAX) } else { name.len() };
    unaddressed(&name[..end])
}

/// Whom the message is for, as AtomJump writes it; empty: everybody.
fn whisper(row: &v1::MessageStored) -> String {
    let address = row.whisper_to_address.as_str();
    let is_address = address.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    let id = row.whisper_to_id.map(|id| id.to_string()).unwrap_or_default();
    match address {
        "" => String::new(),
        // Nobody has such an address, and it would go into a statement as it is.
        _ if !is_address => format!("0.0.0.0:{id}"),
        _ => format!("{address}:{id}"),
    }
}

/// Whether it is the address of a page and can be nothing else in a mail.
fn is_page(text: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~:/?#=&;,@!".contains(&byte);
    (text.starts_with("http://") || text.starts_with("https://"))
        && text.len() <= PAGE_BYTES_MAX
        && text.bytes().all(is_plain)
}

fn encoded(pairs: &[(&str, Vec<u8>)]) -> String {
    let pairs =
        pairs.iter().map(|(name, value)| format!("{name}={}", percent_encode(value, NON_ALPHANUMERIC)));
    pairs.collect::<Vec<_>>().join("&")
}

/// Under which id the PHP finds a session: one for each request, so that two of one session do not end each other's. AtomJump makes addresses
/// of its first three characters. The end nobody knows who could ask the same PHP past the hubs. What runs before the PHP's scripts
/// (`configure.rs`) reads there which task its mails are about.
pub fn session_id(key: &str, request: impl Display) -> String {
    let shown: String = key.chars().take(3).collect();
    let id = format!("{shown}-{request}-{}", &key[shown.len()..]);
    id.chars().take(SESSION_ID_MAX).collect()
}

/// Who writes, as PHP keeps it. Name and place come with the form. `may_read`: what the session has a right to here, the hubs have looked at;
/// else it reads forums without a password.
pub fn session_data(user: u32, ip: &str, may_read: bool) -> String {
    let empty = |key: &str| format!("{key}|s:0:\"\";");
    let rest =
        ["logged-email", "temp-user-name", "lat", "lon", "logged-group-user", "layer-group-user"].map(empty);
    let granted = if may_read { "s:4:\"true\"" } else { "s:0:\"\"" };
    format!(
        "logged-user|i:{user};user-ip|s:{}:\"{ip}\";view-count|i:1;access-layer-granted|{granted};{}",
        ip.len(),
        rest.concat()
    )
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use loop_atomjump::{Executed, Given};
    use loop_proto::ids::{ForumId, HubTime, MessageId};

    use super::*;

    fn order(query: &str, row: v1::MessageStored) -> Option<Order> {
        let work = Work {
            id: None,
            forum: ForumId::new(178).unwrap(),
            request: Some(v1::ClientRequest {
                query: Bytes::copy_from_slice(query.as_bytes()),
                session_id: "e9kabc".into(),
                ..Default::default()
            }),
            session: Some(v1::SessionRecord { user_id: 414, ..Default::default() }),
            given: Given { message_id: MessageId::new(row.id), open_message: None },
            now: HubTime(5000),
        };
        let forum = v1::ForumStored { passcode: ForumKey::of_name(b"room").to_hex(), ..Default::default() };
        let facts = vec![v1::Fact { kind: Some(Kind::MessageStored(row)) }];
        let executed = Executed { facts, ..Default::default() };
        Order::of(TaskId::new(7).unwrap(), &work, &Draft { executed, forum: Some(forum), before: None })
    }

    #[test]
    fn nothing_a_stranger_sends_gets_into_a_statement() {
        let row = v1::MessageStored {
            id: 2867,
            author_name: "O'Brien".into(),
            whisper_to_address: "x', 1) -- ".into(),
            whisper_to_id: Some(9),
            latitude: "51.0000000".into(),
            ..Default::default()
        };
        let query = "passcode=room&shout_id=0+OR+1%3D1&lat=1'&short_code=twt&phone='&clientremoteurl=http://a/%22%3E\
                     &message=email:bob@example.org";
        let order = order(query, row).unwrap();
        let sent = Params::parse(b"", order.form.as_bytes(), Limits::default()).unwrap();
        let said = |name| sent.text(name).unwrap_or_default();
        assert_eq!((said("shout_id"), said("lat")), (String::new(), "51.0000000".into()));
        assert_eq!((said("whisper_to").as_str(), said("your_name").as_str()), ("0.0.0.0:9", "O%27Brien"));
        assert_eq!(
            (said("message").as_str(), said("clientremoteurl")),
            ("email: bob@example.org", String::new())
        );
        assert!(!sent.has("short_code") && !sent.has("phone"));
        assert_eq!((said("ses"), order.session.as_str()), ("e9k-7-abc".into(), "e9k-7-abc"));
        assert!(order.session_data.starts_with("logged-user|i:414;user-ip|s:14:\"192.101.57.107\";"));
    }

    #[test]
    fn a_name_that_would_be_cut_within_an_escape_is_cut_before() {
        let quoted = "'".repeat(50);
        assert_eq!((name(&quoted).len(), name("Ann Smith").as_str()), (25, "Ann Smith"));
    }

    #[test]
    fn a_request_that_would_open_another_forum_is_not_sent() {
        let row = v1::MessageStored { id: 2867, ..Default::default() };
        assert!(order("passcode=room", row.clone()).is_some());
        assert!(order("passcode=other", row).is_none());
    }
}
