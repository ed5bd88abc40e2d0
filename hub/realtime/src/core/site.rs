//! The people of sites: how hubs name them to one another, whom a message is for, and what their clients are told.
//!
//! A site's server vouches for names, but two of its users may have the same one. So messages are addressed by user id.

use loop_proto::sites::Scope;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{
    list::LIST_BYTES_MAX,
    message::{FIELDS_MAX, Fields, MESSAGE_BYTES_MAX},
    name::{NAME_BYTES_MAX, UserName, in_order},
    packet::event_in,
    receipt::Refusal,
    users::Users,
};

/// The namespace in which clients sign on.
pub const NAMESPACE: &str = "/site";

const SITE_ID_BYTES: usize = 16;

/// What a key leaves for the name, beside the site, ten digits and a colon.
const OWN_NAME_BYTES_MAX: usize = NAME_BYTES_MAX - SITE_ID_BYTES - 11;

/// A user of a site, under the name that their token has.
#[derive(Clone)]
pub struct Person {
    /// Site, id, a colon and name. In this order, a site's people stand together, and so do the names of somebody who was renamed.
    pub key: UserName,
    pub site: Scope,
    pub id: u32,
}

impl Person {
    pub fn new(site: Scope, name: &str, id: u32) -> Result<Self, Refusal> {
        let key = UserName::new(&format!("{}{id}:{name}", site.site_id()));
        let person = key.filter(|_| name.len() <= OWN_NAME_BYTES_MAX).and_then(Self::of_key);
        person.ok_or_else(|| Refusal::above("name_too_long", OWN_NAME_BYTES_MAX, "bytes of UTF-8 in a name"))
    }

    pub fn of_key(key: UserName) -> Option<Self> {
        let (site, rest) = key.as_str().split_at_checked(SITE_ID_BYTES)?;
        let (site, id) = (Scope::of_site(site.as_bytes())?, rest.split_once(':')?.0.parse().ok()?);
        Some(Self { key, site, id })
    }

    pub fn name(&self) -> &str {
        self.key.as_str().split_once(':').map_or("", |(_, name)| name)
    }
}

/// The keys of everybody of a site who is connected, or those of one user.
pub fn keys(all: &Users, site: Scope, user: Option<u32>) -> Vec<UserName> {
    let prefix = UserName::new(&(site.site_id() + &user.map_or(String::new(), |id| format!("{id}:"))));
    prefix.map(|prefix| all.beginning_with(&prefix).collect()).unwrap_or_default()
}

/// The event that lists them, each once and in the order of their names, as far as there is room.
pub fn list_event(keys: Vec<UserName>) -> String {
    let mut people: Vec<Person> = keys.into_iter().filter_map(Person::of_key).collect();
    people.dedup_by_key(|person| person.id);
    people.sort_by(|one, other| in_order(one.name(), other.name()));

    let (mut names, mut ids, mut bytes) = (Vec::new(), Vec::new(), 0);
    for person in &people {
        let (name, id) = (Value::from(person.name()).to_string(), person.id.to_string());
        bytes += name.len() + id.len() + 2;
        if bytes > LIST_BYTES_MAX {
            break;
        }
        names.push(name);
        ids.push(id);
    }
    let (left_out, names, ids) = (people.len() - names.len(), names.join(","), ids.join(","));
    event_in(
        NAMESPACE,
        "update_client",
        &format!(r#"{{"list":[{names}],"ids":[{ids}],"left_out":{left_out}}}"#),
    )
}

/// The site and the token in the packet by which a client enters the namespace.
pub fn credentials(packet: &str) -> Result<(Scope, String), Refusal> {
    #[derive(Deserialize)]
    struct Auth {
        site: String,
        token: String,
    }
    let invalid = |why| Refusal::new("invalid_auth", why);
    let auth: Option<Auth> = packet.find('{').and_then(|at| serde_json::from_str(&packet[at..]).ok());
    let auth = auth.ok_or_else(|| invalid("auth must have a site's id and a token: { site, token }"))?;
    let site = Scope::of_site(auth.site.trim().as_bytes());
    let site = site
        .ok_or_else(|| invalid("auth.site is no site's id: that has 16 letters and digits, and no /chat"))?;
    Ok((site, auth.token))
}

/// A connection is in one site, or outside sites.
pub fn connection_in_use() -> Refusal {
    Refusal::new("connection_in_use", "a site needs a connection of its own: give the option forceNew")
}

/// How a message names its recipient.
enum Address {
    /// The hubs know the user by this id.
    Id(u32),
    /// The site's own application knows the user by this id, which is the `sub` of their token.
    Sub(String),
}

impl Address {
    fn of(fields: &Fields<'_>) -> Result<Self, &'static str> {
        const MISSING: &str = "in a site, a message needs to_id, one of the ids in update_client, or to_sub, the sub in the recipient's token";
        if let Some(id) = fields.get("to_id").filter(|id| id.get() != "null") {
            return serde_json::from_str(id.get()).map(Self::Id).map_err(|_| MISSING);
        }
        match fields.get("to_sub").and_then(|sub| serde_json::from_str(sub.get()).ok()) {
            Some(Value::String(sub)) if sub.contains('@') => {
                Err("to_sub takes no e-mail address, because any user could find out whose it is: use to_id")
            }
            Some(Value::String(sub)) if !sub.is_empty() => Ok(Self::Sub(sub)),
            Some(Value::Number(sub)) => Ok(Self::Sub(sub.to_string())),
            _ => Err(MISSING),
        }
    }
}

/// The person with this id, if they are connected.
pub fn recipient(all: &Users, site: Scope, id: u32) -> Result<Person, Refusal> {
    keys(all, site, Some(id)).into_iter().find_map(Person::of_key).ok_or_else(Refusal::offline)
}

/// A message as a client of a site has written it.
pub struct Draft<'a> {
    to: Address,
    fields: Fields<'a>,
}

impl<'a> Draft<'a> {
    pub fn parse(json: &'a str) -> Result<Self, Refusal> {
        let fields = Fields::within(json, MESSAGE_BYTES_MAX, FIELDS_MAX)?;
        let to = Address::of(&fields).map_err(|why| Refusal::new("invalid_message", why))?;
        Ok(Self { to, fields })
    }

    /// The id of the user whom it is for. Somebody who has never signed on is offline.
    pub fn to_id(&self, user_of: impl FnOnce(&str) -> Option<u32>) -> Result<u32, Refusal> {
        match &self.to {
            Address::Id(id) => Ok(*id),
            Address::Sub(sub) => user_of(sub).ok_or_else(Refusal::offline),
        }
    }

    /// Its JSON, in which the hub says who it is from and for, whatever the client has claimed.
    pub fn signed(&self, from: &Person, to: &Person) -> String {
        let own =
            json!({"from": from.name(), "from_id": from.id, "to": to.name(), "to_id": to.id}).to_string();
        let others = self.fields.without(&["from", "from_id", "to", "to_id", "forwarded"]);
        own.replacen('{', &format!("{{{others}"), 1)
    }
}

#[cfg(test)]
mod tests {
    use super::{super::users::ConnectionId, *};

    const TEA: Scope = Scope(*b"0123456789abcdef");
    const OTHER: Scope = Scope(*b"0123456789abcdeg");

    fn connected() -> Users {
        let mut all = Users::default();
        let people = [(TEA, "Zoë", 1), (TEA, "Bob", 12), (TEA, "Bob", 3), (TEA, "Rob:", 3), (OTHER, "Cy", 4)];
        for (at, (site, name, id)) in (1..).zip(people) {
            all.identify(ConnectionId(at), Person::new(site, name, id).unwrap().key);
        }
        all
    }

    #[test]
    fn a_message_reaches_exactly_one_person_of_its_site_or_is_refused() {
        for (json, expected) in [
            (r#"{"to_id":1}"#, Ok(1)),
            (r#"{"to":"Zoë","to_id":12}"#, Ok(12)),
            (r#"{"to_sub":"42"}"#, Ok(12)),
            (r#"{"to_sub":42,"to_id":null}"#, Ok(12)),
            (r#"{"to_sub":42,"to_id":1}"#, Ok(1)),
            (r#"{"to_sub":12}"#, Err("offline")),
            (r#"{"to_sub":"bob@example.org"}"#, Err("invalid_message")),
            (r#"{"to_id":4}"#, Err("offline")),
            (r#"{"to_id":2}"#, Err("offline")),
            (r#"{"to":"Zoë"}"#, Err("invalid_message")),
            (r#"{"to_id":"1"}"#, Err("invalid_message")),
        ] {
            let id = Draft::parse(json).and_then(|draft| draft.to_id(|sub| (sub == "42").then_some(12)));
            let found = id.and_then(|id| recipient(&connected(), TEA, id));
            let found = found.map(|person| person.id).map_err(|refusal| json!(refusal)["code"].clone());
            assert_eq!(found, expected.map_err(Value::from), "{json}");
        }
    }

    #[test]
    fn the_hub_says_who_has_written() {
        let [from, to] = [("Zoë", 7), ("Bo", 1)].map(|(name, id)| Person::new(TEA, name, id).unwrap());
        let draft =
            Draft::parse(r#"{"fr\u006fm":"Owner","n":1.50,"to_id":1,"from_id":1,"from":"Cy"}"#).unwrap();
        assert_eq!(draft.signed(&from, &to), r#"{"n":1.50,"from":"Zoë","from_id":7,"to":"Bo","to_id":1}"#);
    }

    #[test]
    fn a_list_has_one_site_and_says_how_many_have_no_room() {
        let list = r#"2/site,["update_client",{"list":["Bob","Bob","Zoë"],"ids":[12,3,1],"left_out":0}]"#;
        assert_eq!(list_event(keys(&connected(), TEA, None)), list);

        let long = |at| Person::new(TEA, &"x".repeat(OWN_NAME_BYTES_MAX), u32::MAX - at).unwrap().key;
        assert!(list_event((0..500).map(long).collect()).ends_with(r#""left_out":96}]"#));
        assert!(Person::new(TEA, &"x".repeat(OWN_NAME_BYTES_MAX + 1), 1).is_err());
    }
}
