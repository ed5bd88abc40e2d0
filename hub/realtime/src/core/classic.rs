//! Servers of node-multi-server-chat as members of the mesh: what they say to one another, and under which numbers they stand among hubs.

use loop_proto::v1;
use serde::Deserialize;
use serde_json::{Value, json, value::RawValue};

use super::{name::UserName, packet::event_for_client, receipt::Refusal};

/// Most of them.
pub const SERVERS_MAX: usize = 16;

/// The number of the first; no hub has one as high.
const FIRST: u64 = u64::MAX - SERVERS_MAX as u64;

/// The number of one of them.
pub const fn number(at: usize) -> u64 {
    FIRST + at as u64
}

/// Which of them a number is, if it is no hub's.
pub fn place(number: u64) -> Option<usize> {
    usize::try_from(number.checked_sub(FIRST)?).ok()
}

/// What such a server says of its users (`update_peer`).
#[derive(Debug, PartialEq)]
pub struct Update {
    /// What it is called.
    pub server: String,
    /// Whether these are all.
    pub whole: bool,
    /// Users with their connections; 0: it has left.
    pub users: Vec<v1::RealtimeUser>,
}

impl Update {
    /// Reads one.
    pub fn read(json: &str) -> Option<Self> {
        #[derive(Deserialize)]
        struct Said<'a> {
            #[serde(rename = "peerId")]
            server: String,
            #[serde(borrow)]
            list: Option<Vec<User<'a>>>,
            #[serde(borrow)]
            user: Option<User<'a>>,
        }
        #[derive(Deserialize)]
        struct User<'a> {
            #[serde(borrow)]
            id: &'a RawValue,
            connections: u32,
        }
        let Said { server, list, user } = serde_json::from_str(json).ok()?;
        let whole = list.is_some();
        let known = |User { id, connections }: User<'_>| {
            Some(v1::RealtimeUser { name: UserName::of_json(id)?.as_str().to_owned(), connections })
        };
        let users = list.into_iter().flatten().chain(user).filter_map(known).collect();
        Some(Self { server, whole, users })
    }
}

/// The events by which such a server learns of a gateway's users. `own`: what it calls this gateway.
pub fn told(own: &str, news: &[v1::RealtimeUsers]) -> Vec<String> {
    let user = |user: &v1::RealtimeUser| json!({ "id": user.name, "connections": user.connections });
    let event = |update: Value| event_for_client("update_peer", &update.to_string());
    let users = news.iter().flat_map(|part| &part.users).map(user);
    match news.first().is_some_and(|part| part.whole) {
        true => vec![event(json!({ "peerId": own, "list": users.collect::<Vec<_>>() }))],
        false => users.map(|user| event(json!({ "peerId": own, "user": user }))).collect(),
    }
}

/// The fields that say who a message is between, and whether it is a bounce. They can be read of a message above the limits, too.
#[derive(Deserialize)]
pub(crate) struct Envelope<'a> {
    #[serde(borrow)]
    pub from: &'a RawValue,
    #[serde(borrow)]
    pub to: &'a RawValue,
    #[serde(borrow)]
    pub error: Option<&'a RawValue>,
}

/// Tells a user of such a server that their message has failed. These servers pass on nothing but messages, so it is one from `own`.
pub(crate) fn bounce(own: &str, [from, to]: [&UserName; 2], refusal: &Refusal) -> String {
    let error = refusal.about(to);
    let text =
        format!("A message to {} has failed: {}", to.as_str(), error["message"].as_str().unwrap_or_default());
    let message = json!({"from": own, "to": from.as_str(), "text": text, "error": error, "forwarded": true});
    event_for_client("im", &message.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn users(whole: bool, users: &[(&str, u32)]) -> v1::RealtimeUsers {
        let user = |(name, connections): &(&str, u32)| v1::RealtimeUser {
            name: (*name).to_owned(),
            connections: *connections,
        };
        v1::RealtimeUsers { whole, users: users.iter().map(user).collect(), ..Default::default() }
    }

    #[test]
    fn what_is_told_is_what_such_a_server_reads_and_says_itself() {
        let told = |news: &[v1::RealtimeUsers]| {
            let events = told("server-1", news).into_iter();
            let updates = events.map(|event| {
                let (name, update): (String, Value) = serde_json::from_str(&event[1..]).unwrap();
                assert!(event.starts_with('2') && name == "update_peer", "{event}");
                update
            });
            updates.collect::<Vec<_>>()
        };
        let all = [users(true, &[("Anna", 2)]), users(false, &[("Zoë", 1)])];
        let list = json!([{ "id": "Anna", "connections": 2 }, { "id": "Zoë", "connections": 1 }]);
        assert_eq!(told(&all), [json!({ "peerId": "server-1", "list": list })]);
        let gone = json!({ "id": "Anna", "connections": 0 });
        let changes = users(false, &[("Anna", 0)]);
        assert_eq!(told(&[changes]), [json!({ "peerId": "server-1", "user": gone })]);
        assert!(told(&[users(false, &[])]).is_empty());

        let read = |json| Update::read(json).unwrap();
        let update = read(r#"{"list":[{"id":42,"connections":1},{"id":null,"connections":1}],"peerId":"a"}"#);
        assert_eq!(
            update,
            Update { server: "a".into(), whole: true, users: users(true, &[("42", 1)]).users }
        );
        let update = read(r#"{"peerId":"a","user":{"id":"Anna","connections":0}}"#);
        assert_eq!((update.whole, update.users), (false, users(false, &[("Anna", 0)]).users));
        for json in ["null", "{}", r#"{"peerId":1}"#, r#"{"peerId":"a","list":[7]}"#] {
            assert_eq!(Update::read(json), None, "{json}");
        }
    }

    #[test]
    fn they_have_numbers_of_their_own() {
        assert_eq!((place(number(0)), place(number(SERVERS_MAX - 1))), (Some(0), Some(SERVERS_MAX - 1)));
        assert_eq!(place(1 << 53), None);
    }
}
