//! Gathers a request's fields from its path, query, headers and body. Nothing that was sent is ignored or altered.

use http::request::Parts;
use loop_proto::php_params;
use percent_encoding::percent_decode_str;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use tonic::Status;

use super::{
    operations::{Action, Found, Operation},
    schema::{Field, Kind, SCHEMA},
};

/// The fields of one request, as JSON.
pub struct Arguments(Map<String, Value>);

impl Arguments {
    pub fn of(found: &Found<'_>, parts: &Parts, body: &[u8]) -> Result<Self, Status> {
        let operation = found.operation;
        let mut arguments = Self(match body {
            [] | b"null" => Map::new(),
            json => serde_json::from_slice(json)
                .map_err(|error| invalid(format!("the body must be a JSON object: {error}")))?,
        });
        tidy(&mut arguments.0, operation.fields());
        for (name, value) in &found.fields {
            arguments.add(operation, name, percent_decode_str(value).collect())?;
        }
        for pair in parts.uri.query().unwrap_or_default().split('&').filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            let name = php_params::text(&php_params::decode(name.as_bytes()));
            if ["ses", "session", "sessionId"].contains(&name.as_str()) {
                return Err(invalid("send the session in the header loop-session, never in a URL"));
            }
            // URLs are logged, and a password or a text must not be.
            if operation.has_json_body() && name != "forum" {
                return Err(invalid(format!(
                    "`{name}` is no parameter of this route: send its fields as a JSON object in the body"
                )));
            }
            arguments.add(operation, &name, php_params::decode(value.as_bytes()))?;
        }
        let header = |name| parts.headers.get(name).map(|value| value.as_bytes().to_vec());
        match (operation.action, header("idempotency-key"), header("last-event-id")) {
            (Action::SendMessage, Some(key), _) => arguments.add(operation, "idempotency_key", key)?,
            (Action::FollowEvents | Action::PollEvents, _, Some(cursor)) if !cursor.is_empty() => {
                // A browser comes back to the URL with which it began.
                arguments.0.remove("cursor");
                arguments.add(operation, "cursor", cursor)?;
            }
            _ => {}
        }
        // In gRPC a missing id is 0, which stands for all robots.
        let action = arguments.0.get("action");
        if ["ban", "delete_messages"]
            .iter()
            .filter_map(|name| action?.get(name))
            .any(|action| action.get("user_id").is_none())
        {
            return Err(invalid("`user_id` is missing"));
        }
        match operation.required.iter().find(|name| !arguments.0.contains_key(**name)) {
            Some(name) => Err(invalid(format!("`{name}` is missing"))),
            None => Ok(arguments),
        }
    }

    /// Adds a field that came as text.
    fn add(&mut self, operation: &Operation, name: &str, text: Vec<u8>) -> Result<(), Status> {
        let field = operation.fields().iter().find(|field| field.name == name && !operation.is_implied(name));
        let field = field.ok_or_else(|| invalid(format!("`{name}` is no parameter of this route")))?;
        let value = value_of(field, text)?;
        match self.0.get_mut(name) {
            None => drop(
                self.0.insert(name.to_owned(), if field.is_list { Value::Array(vec![value]) } else { value }),
            ),
            Some(Value::Array(values)) if field.is_list => values.push(value),
            Some(given) if *given == value => {}
            Some(_) => return Err(invalid(format!("`{name}` is given twice"))),
        }
        Ok(())
    }

    /// Returns the forum that the request is about, if it names exactly one.
    pub fn forum(&self) -> Option<&str> {
        self.0.get("forum")?.as_str().filter(|forum| !forum.is_empty())
    }

    /// The request of a handler.
    pub fn typed<T: DeserializeOwned>(self) -> Result<T, Status> {
        serde_path_to_error::deserialize(Value::Object(self.0)).map_err(|error| invalid(error.to_string()))
    }
}

/// Takes what generated clients send: `null` for a field that is not set, and a number as a string, as protobuf's JSON allows.
fn tidy(object: &mut Map<String, Value>, fields: &[Field]) {
    for field in fields {
        let holder = match &field.oneof {
            Some(oneof) => object.get_mut(oneof).and_then(Value::as_object_mut),
            None => Some(&mut *object),
        };
        let Some(holder) = holder else { continue };
        match (holder.get_mut(&field.name), &field.kind) {
            (Some(Value::Null), _) => drop(holder.remove(&field.name)),
            (Some(Value::Object(inner)), Kind::Message(name)) => tidy(inner, &SCHEMA.messages[name].fields),
            (Some(value), Kind::Number(_)) => {
                if let Some(number) = value.as_str().and_then(|text| text.parse::<u64>().ok()) {
                    *value = number.into();
                }
            }
            _ => {}
        }
    }
}

fn value_of(field: &Field, text: Vec<u8>) -> Result<Value, Status> {
    let wrong = |expected: &str| invalid(format!("`{}` must be {expected}", field.name));
    let text = String::from_utf8(text).map_err(|_| wrong("UTF-8"))?;
    match field.kind {
        Kind::Number(max) => text
            .parse::<u64>()
            .ok()
            .filter(|number| *number <= max)
            .map(Value::from)
            .ok_or_else(|| wrong(&format!("a number from 0 to {max}"))),
        Kind::Flag => text.parse::<bool>().map(Value::from).map_err(|_| wrong("true or false")),
        Kind::Text | Kind::Message(_) => Ok(Value::from(text)),
    }
}

fn invalid(why: impl Into<String>) -> Status {
    Status::invalid_argument(why)
}
