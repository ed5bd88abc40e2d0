//! `confirm.php`, AtomJump's options form: what it asks for, and the words in which it is answered.
//!
//! Owns both; whoever answers compares the passwords. Changes nothing.

use std::collections::BTreeSet;

use loop_proto::{ids::ForumKey, php_params::Params};

use super::{Answer, HTML, JSON, shout::clean_name};
use crate::{json, new_rows, text, text::with_harmless_brackets};

/// What is asked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Asked {
    /// Who one is, and who subscribes.
    Usercode,
    /// To subscribe, with the forum's password if it has one.
    Subscribe(String),
    /// To subscribe no more.
    Unsubscribe,
    /// What the form holds.
    Options(Box<Options>),
}

/// The form. Empty: not filled in.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Options {
    /// The address, as it was typed.
    pub email: String,
    /// The account's password.
    pub password: String,
    /// What whoever has the account is called.
    pub name: String,
    /// Another one for it, from here on. Not AtomJump's, where one asks for a mail instead.
    pub new_password: String,
    /// An address was typed in anew: without a password it is to get the forum's messages by mail.
    pub subscribes_email: bool,
    /// The forum's password, of whoever wants to read it.
    pub forum_password: String,
    /// Another password for the forum.
    pub new_forum_password: Option<ForumPassword>,
    /// What the forum is to be called.
    pub title: Option<String>,
    /// The only domain whose addresses may subscribe; empty: any.
    pub subscribers_limit: Option<String>,
    /// Who is to subscribe, and nobody else.
    pub subscribers: Option<BTreeSet<u32>>,
    /// Whether browsers that show the forum are to be introduced to one another. Not AtomJump's.
    pub assisted: Option<bool>,
    /// Whether only its owner and subscribers are to write in the forum. AtomJump has that only in its database.
    pub read_only: Option<bool>,
    /// The sender wants to become the forum's owner, even if they change nothing else. Not AtomJump's.
    pub claims: bool,
    /// AtomJump's own script has sent the form. It sends the forum's title for every visitor, and reads only answers with status 200.
    pub is_jsonp: bool,
}

impl Options {
    /// Returns whether the sender means to act as the forum's owner. They claim the forum by that, if they may.
    pub const fn acts_as_owner(&self) -> bool {
        let changes_more = self.title.is_some()
            || self.subscribers_limit.is_some()
            || self.assisted.is_some()
            || self.read_only.is_some();
        self.claims || self.new_forum_password.is_some() || changes_more && !self.is_jsonp
    }

    /// Returns whether the form is refused unless its sender owns the forum. AtomJump's script expects such fields to be ignored.
    pub const fn needs_owner(&self) -> bool {
        self.acts_as_owner() && !self.is_jsonp
    }
}

/// What its owner wants of a forum's password.
#[derive(Clone, PartialEq, Eq)]
pub enum ForumPassword {
    /// Everybody may read.
    None,
    /// Whoever knows this one.
    Some(String),
}

/// Prints no password.
impl std::fmt::Debug for Options {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("options …")
    }
}

impl Asked {
    /// Reads the parameters.
    pub fn read(params: &Params) -> Self {
        let text = |name: &str| params.text(name).unwrap_or_default();
        if params.non_empty("usercode").is_some() {
            return Self::Usercode;
        }
        if params.non_empty("unsub").is_some() {
            return Self::Unsubscribe;
        }
        if params.non_empty("sub").is_some() {
            return Self::Subscribe(text("fp"));
        }
        let (email, password) = (text("email-opt"), text("pd"));
        let modified = params.text("email_modified").filter(|modified| modified != "false");
        // AtomJump's page shows those words in the field until somebody has given a name.
        let name = clean_name(&with_harmless_brackets(&text("your-name-opt")));
        let is_name = text::is_visible(&name) && name != "Your Name";
        let wish = |name: &str| params.non_empty(name).map(|wish| wish == b"on");
        let title = Some(new_rows::clean_title(&with_harmless_brackets(&text("setforumtitle"))))
            .filter(|title| !title.is_empty());
        Self::Options(Box::new(Options {
            subscribes_email: modified.is_some() && !email.is_empty() && password.is_empty(),
            email,
            password,
            name: if is_name { name } else { String::new() },
            new_password: text("newpd"),
            forum_password: text("forumpasscheck"),
            new_forum_password: match text("setforumpassword") {
                none if none.is_empty() => None,
                removed if removed == "-" => Some(ForumPassword::None),
                new => Some(ForumPassword::Some(new)),
            },
            title,
            subscribers_limit: match text("subscriberlimit") {
                // AtomJump's form has the field for everybody, without what is set.
                none if none.is_empty() => None,
                removed if removed == "-" => Some(String::new()),
                new => domain(&new),
            },
            subscribers: Some(users(&text("users"))).filter(|users| !users.is_empty()),
            assisted: wish("setforumassist"),
            read_only: wish("setforumreadonly"),
            claims: wish("claimforum") == Some(true),
            is_jsonp: params.has("callback"),
        }))
    }
}

/// A domain as it is compared; empty: any. `None`: it is none, and a slip lets nobody in.
fn domain(text: &str) -> Option<String> {
    let domain = text.trim().trim_start_matches('@');
    let domain = crate::normalize::domain(domain)?;
    let is_domain = domain.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.'));
    (is_domain && domain.len() <= 253).then_some(domain)
}

/// Who is in a list such as `192.1.2.3:428,192.4.5.6:431:sms`. Addresses of mail are nobody here: whoever could name people by them would
/// learn who has written what. The list is read whole: who is not in it subscribes no more.
fn users(list: &str) -> BTreeSet<u32> {
    let user = |named: &str| named.split(':').nth(1)?.trim().parse::<u32>().ok();
    list.split(',').filter_map(user).filter(|user| *user != 0).collect()
}

/// Whether the password is the one that a forum's row came with from AtomJump.
pub fn is_imported_password(password: &str, row: &str) -> bool {
    atomjumps_hashes(password).contains(&row.to_ascii_lowercase())
}

/// Returns each hash that AtomJump may have kept of this password. Some of its scripts escape a password for SQL before they hash it.
pub fn atomjumps_hashes(password: &str) -> Vec<String> {
    let escaped = |form: &str| form.replace('\\', "\\\\").replace('\'', "\\'").replace('"', "\\\"");
    let forms = crate::normalize::password_forms(password);
    let mut hashes: Vec<_> =
        forms.iter().flat_map(|form| [atomjumps_hash(form), atomjumps_hash(&escaped(form))]).collect();
    hashes.dedup();
    hashes
}

/// What AtomJump keeps of a password.
pub fn atomjumps_hash(password: &str) -> String {
    ForumKey::of_name(text::plain(password).as_bytes()).to_hex()
}

/// What became of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// There was nothing to do, or a new account was made; whose the session is, if anybody's.
    NewUser(Option<u32>),
    /// The session is that user's.
    LoggedIn {
        /// Who it is.
        user: u32,
        /// The page is to be loaded anew.
        reload: bool,
    },
    /// Not the account's password, or no address.
    IncorrectPassword,
    /// The address gets no mail of this forum.
    SubscriptionDenied,
    /// The session may read the forum from here on.
    ForumOpened,
    /// The forum's password was not the right one, or is missing.
    ForumIncorrectPassword {
        /// The page is to be loaded anew: it asks for the password.
        reload: bool,
    },
    /// The visitor was not subscribed, or may not change the forum.
    Failure,
}

impl Outcome {
    /// Returns the answer to a form. A change of the forum that was not made gets status 403, so that no program overlooks it.
    pub fn answer_to(self, options: &Options) -> Answer {
        let is_done = matches!(self, Self::LoggedIn { .. } | Self::NewUser(_));
        let answer = self.answer();
        if options.needs_owner() && !is_done { Answer { status: 403, ..answer } } else { answer }
    }

    /// The answer, in the words that AtomJump's script knows.
    pub fn answer(self) -> Answer {
        let word = match self {
            Self::NewUser(None) => "NEW_USER".to_owned(),
            Self::NewUser(Some(user)) => format!("NEW_USER,{user}"),
            Self::LoggedIn { user, reload: false } => format!("LOGGED_IN,{user}"),
            Self::LoggedIn { user, reload: true } => format!("LOGGED_IN,RELOAD,{user}"),
            Self::IncorrectPassword => "INCORRECT_PASS".to_owned(),
            Self::SubscriptionDenied => "SUBSCRIPTION_DENIED".to_owned(),
            Self::ForumOpened => "FORUM_LOGGED_IN,RELOAD".to_owned(),
            Self::ForumIncorrectPassword { reload: false } => "FORUM_INCORRECT_PASS".to_owned(),
            Self::ForumIncorrectPassword { reload: true } => "FORUM_INCORRECT_PASS,RELOAD".to_owned(),
            Self::Failure => "FAILURE".to_owned(),
        };
        say(&word)
    }
}

/// One string for a callback.
pub fn say(text: &str) -> Answer {
    let mut out = Vec::with_capacity(text.len() + 2);
    json::php_string(&mut out, text);
    Answer::jsonp(HTML, out)
}

/// Who a session is to others, `address:user`.
pub fn machine_user(address: &str, user: Option<u32>) -> String {
    format!("{address}:{}", user.map_or(String::new(), |user| user.to_string()))
}

/// The answer to [`Asked::Usercode`]. Only subscribers are told of one another.
pub fn usercode(this_user: &str, subscribers: &[String]) -> Answer {
    let count = if subscribers.is_empty() { "[NA]".to_owned() } else { subscribers.len().to_string() };
    let mut out = Vec::with_capacity(128);
    for (name, value) in [
        ("{\"thisUser\":", this_user),
        (",\"layerUsers\":", &subscribers.join(",")),
        (",\"layerUserCount\":", &count),
    ] {
        out.extend_from_slice(name.as_bytes());
        json::php_string(&mut out, value);
    }
    out.push(b'}');
    Answer::jsonp(HTML, out)
}

/// Who somebody is here, and what they may do in a forum.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Standing {
    /// The session's user, if it has one.
    pub user: Option<u32>,
    /// The address of the account it is logged in to; empty: none.
    pub email: String,
    /// The display name given last.
    pub name: String,
    /// Whether one may change the forum's settings.
    pub is_owner: bool,
    /// Whether one would become its owner by changing them.
    pub may_claim: bool,
    /// Whether the forum has a password.
    pub is_protected: bool,
    /// Whether one may read it.
    pub may_read: bool,
    /// Whether one subscribes to it.
    pub is_subscriber: bool,
    /// Whether one may.
    pub may_subscribe: bool,
    /// Whether one may as soon as one has confirmed one's address, by a mail that hubs send.
    pub must_confirm: bool,
    /// The domain whose people may subscribe; told to the owner only.
    pub subscribers_limit: String,
    /// Whether browsers that show the forum are introduced to one another.
    pub is_assisted: bool,
    /// Whether one decides that.
    pub may_assist: bool,
    /// Whether only its owner and subscribers write in the forum.
    pub is_read_only: bool,
    /// The guests whose messages in the forum the user has inherited.
    pub guests: Vec<u32>,
    /// Whether the session is known to have ended by a logout, a new password or an erasure.
    pub has_ended: bool,
    /// This ends the session, and allows nothing else. It is empty if the session is not stored.
    pub logout_key: String,
}

impl Standing {
    /// The same as JSON, for pages of this very server.
    pub fn answer(&self) -> Answer {
        let mut out = Vec::with_capacity(160);
        let user = self.user.map_or("null".to_owned(), |user| user.to_string());
        out.extend_from_slice(format!("{{\"user\":{user},\"email\":").as_bytes());
        json::plain_string(&mut out, &self.email);
        out.extend_from_slice(b",\"name\":");
        json::plain_string(&mut out, &self.name);
        let rest = format!(
            ",\"owner\":{},\"protected\":{},\"granted\":{},\"subscribed\":{},\"may_subscribe\":{},\
             \"must_confirm\":{},\"assisted\":{},\"may_assist\":{},\"read_only\":{},\"may_claim\":{},\"domain\":",
            self.is_owner,
            self.is_protected,
            self.may_read,
            self.is_subscriber,
            self.may_subscribe,
            self.must_confirm,
            self.is_assisted,
            self.may_assist,
            self.is_read_only,
            self.may_claim
        );
        out.extend_from_slice(rest.as_bytes());
        json::plain_string(&mut out, &self.subscribers_limit);
        let guests = Vec::from_iter(self.guests.iter().map(u32::to_string)).join(",");
        let identity = format!(",\"guests\":[{guests}],\"ended\":{},\"logout_key\":", self.has_ended);
        out.extend_from_slice(identity.as_bytes());
        json::plain_string(&mut out, &self.logout_key);
        out.push(b'}');
        Answer { status: 200, content_type: JSON, body: out, ..Answer::default() }
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::php_params::Limits;

    use super::*;

    fn read(query: &str) -> Asked {
        Asked::read(&Params::parse(query.as_bytes(), b"", Limits::default()).unwrap())
    }

    fn options(query: &str) -> Options {
        match read(query) {
            Asked::Options(options) => *options,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn what_the_form_asks_for() {
        assert_eq!(read("usercode=true&passcode=f"), Asked::Usercode);
        assert_eq!(read("uid=1&sub=ajps_x&fp=open"), Asked::Subscribe("open".into()));
        assert_eq!(read("uid=1&unsub=ajps_x"), Asked::Unsubscribe);
        let blank = options("email_modified=false&email-opt=&pd=&setforumpassword=&setforumtitle=");
        assert!(blank == Options::default());
        let by_mail = options("email_modified=true&email-opt=a%40b.c&pd=");
        assert!(
            by_mail.subscribes_email
                && !options("email_modified=true&email-opt=a%40b.c&pd=x").subscribes_email
        );
        let owner =
            options("setforumpassword=-&setforumtitle=%3Cb%3EMy%20room&subscriberlimit=%40Corp.Example");
        assert!(owner.new_forum_password == Some(ForumPassword::None));
        assert_eq!(owner.title.as_deref(), Some("＜b>My room"));
        assert_eq!(owner.subscribers_limit.as_deref(), Some("corp.example"));
        for none in ["-", "%40"] {
            let limit = options(&format!("subscriberlimit={none}")).subscribers_limit;
            assert_eq!(limit.as_deref(), Some(""), "any may");
        }
        let unicode = options("subscriberlimit=b%C3%BCcher.example").subscribers_limit;
        assert_eq!(unicode.as_deref(), Some("xn--bcher-kva.example"));
        let wished = ["on", "off", ""].map(|wish| {
            let Options { assisted, read_only, .. } =
                options(&format!("setforumassist={wish}&setforumreadonly={wish}"));
            (assisted, read_only)
        });
        assert_eq!(wished, [Some(true), Some(false), None].map(|wish| (wish, wish)));
        let team =
            options("users=192.1.2.3%3A428%2C%20192.4.5.6%3A431%3Asms%2Ckate%40example.com%2C1.1.1.1%3A0");
        assert_eq!(team.subscribers, Some(BTreeSet::from([428, 431])));
        assert_eq!(options("users=kate%40example.com").subscribers, None, "nobody is left out by that");
        let all: BTreeSet<u32> = (1..=1000).collect();
        let list: Vec<String> = all.iter().map(|user| format!("192.0.0.0:{user}")).collect();
        let named = options(&format!("users={}", list.join(","))).subscribers;
        assert_eq!(named, Some(all), "nor for being named late");
    }

    #[test]
    fn whoever_logs_in_by_atomjumps_own_form_changes_nothing_of_their_forum() {
        let form = "passcode=f&general=&date-owner-start=2026-11-21+03%3A44%3A58&email_modified=true&your-name-opt=Ann\
                    &email-opt=ann%40x.org&pd=secret&ph=&users=&setforumpassword=&forumpasscheck=&subscriberlimit=";
        let log_in = Options {
            email: "ann@x.org".into(),
            password: "secret".into(),
            name: "Ann".into(),
            ..Options::default()
        };
        assert!(options(form) == log_in);
        for nobody in ["", "Your+Name", "%E2%80%8B"] {
            assert_eq!(options(&format!("your-name-opt={nobody}")).name, "");
        }
    }

    #[test]
    fn answers_are_atomjumps() {
        let text = |answer: Answer| String::from_utf8(answer.body).unwrap();
        assert_eq!(text(Outcome::LoggedIn { user: 428, reload: true }.answer()), "\"LOGGED_IN,RELOAD,428\"");
        assert_eq!(text(Outcome::NewUser(Some(434)).answer()), "\"NEW_USER,434\"");
        let me = machine_user("192.104.111.116", Some(428));
        assert_eq!(
            text(usercode(&me, std::slice::from_ref(&me))),
            r#"{"thisUser":"192.104.111.116:428","layerUsers":"192.104.111.116:428","layerUserCount":"1"}"#
        );
        assert!(text(usercode(&me, &[])).ends_with(r#""layerUsers":"","layerUserCount":"[NA]"}"#));
        let ann = Standing {
            user: Some(414),
            email: "ann@x.org".into(),
            is_owner: true,
            guests: vec![7, 9],
            ..Default::default()
        };
        assert_eq!(
            text(ann.answer()),
            r#"{"user":414,"email":"ann@x.org","name":"","owner":true,"protected":false,"granted":false,"subscribed":false,"may_subscribe":false,"must_confirm":false,"assisted":false,"may_assist":false,"read_only":false,"may_claim":false,"domain":"","guests":[7,9],"ended":false,"logout_key":""}"#
        );
    }

    #[test]
    fn a_password_that_came_with_a_dump_is_still_the_forums() {
        assert!(is_imported_password("sesame", "c8dae1c50e092f3d877192fc555b1dcf"));
        assert!(!is_imported_password("Sesame", "c8dae1c50e092f3d877192fc555b1dcf"));
    }
}
