//! `/openapi.json`, made of the table of routes and the `.proto` files, so that it cannot differ from what is served.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::LazyLock,
};

use bytes::Bytes;
use serde_json::{Map, Value, json};

use super::{
    constraints,
    operations::{Action, OPERATIONS, Operation},
    problem,
    schema::{Field, Kind, Message, SCHEMA},
};
use crate::route::API_ROOT;

const ABOUT: &str = "Messages, events and sites. Send a session in the header loop-session, or a bot's token as a bearer token. \
    With a site's id in the header loop-site, a call is refused unless its forum is in that site. \
    Without either, a call reads what everybody may see, and a post begins a session. Cookies do not count. Times are seconds of Unix time. \
    Replies and events may gain fields, and their enums may gain values.";

const WEBHOOK_TYPES: [&str; 6] =
    ["message.private", "message.held", "message.reported", "message.public", "events.dropped", "test"];

pub fn document() -> Bytes {
    static DOCUMENT: LazyLock<Bytes> = LazyLock::new(|| describe().to_string().into());
    DOCUMENT.clone()
}

fn describe() -> Value {
    let (mut paths, mut schemas) = (BTreeMap::<String, Map<String, Value>>::new(), Schemas::default());
    for operation in &OPERATIONS {
        let described = schemas.operation(operation);
        paths
            .entry(format!("{API_ROOT}{}", operation.path))
            .or_default()
            .insert(operation.method.as_str().to_lowercase(), described);
    }
    let (text, number) = (json!({ "type": "string" }), json!({ "type": "integer" }));
    let properties = json!({ "title": text, "status": number, "code": text, "detail": text });
    schemas.0.insert("Problem".to_owned(), json!({ "type": "object", "properties": properties, "required": ["title", "status", "code", "detail"] }));
    let refusal = |(status, meaning): (http::StatusCode, &str)| {
        let mut refusal = response(meaning, problem::MEDIA_TYPE, &reference("Problem"));
        match status.as_u16() {
            403 | 429 | 503 | 504 => {
                refusal["headers"] = json!({ "Retry-After": { "description": "Seconds.", "schema": number } })
            }
            428 => refusal["headers"] = json!({ "loop-challenge": { "schema": text } }),
            _ => {}
        }
        (status.as_str().to_owned(), refusal)
    };
    let webhooks = json!({ "event": { "post": schemas.webhook() } });
    json!({
        "openapi": "3.1.0",
        "info": { "title": "loop-server-p2p", "version": "1", "description": ABOUT },
        // Relative, so that it is right behind a proxy's folder.
        "servers": [{ "url": "." }],
        "security": [{}, { "session": [] }, { "bot": [] }],
        "paths": paths,
        "webhooks": webhooks,
        "components": {
            "schemas": schemas.0,
            "responses": problem::STATUSES.into_iter().map(refusal).collect::<Map<_, _>>(),
            "securitySchemes": {
                "session": { "type": "apiKey", "in": "header", "name": "loop-session" },
                "bot": { "type": "http", "scheme": "bearer" },
            },
        },
    })
}

fn reference(name: &str) -> Value {
    json!({ "$ref": format!("#/components/schemas/{name}") })
}

fn response(description: &str, media_type: &str, schema: &Value) -> Value {
    json!({ "description": description, "content": { media_type: { "schema": schema } } })
}

fn header(name: &str, description: &str) -> Value {
    json!({ "name": name, "in": "header", "description": description, "schema": { "type": "string" } })
}

/// The request headers of an operation, beside its credentials.
fn headers(operation: &Operation) -> Vec<Value> {
    let mut headers = match operation.action {
        Action::SendMessage => vec![
            header("Idempotency-Key", "The same as the field idempotency_key."),
            header(
                "loop-proof",
                "The solution of loop-challenge. Send any value to be given a challenge in a flood.",
            ),
        ],
        Action::ManageSite => {
            vec![header("Idempotency-Key", "A change that comes again within 15 minutes is done once.")]
        }
        Action::UploadImage | Action::UploadDocument => {
            vec![header("Idempotency-Key", "The same key and file get the same URL.")]
        }
        Action::FollowEvents | Action::PollEvents => {
            vec![header("Last-Event-ID", "Replaces the parameter cursor.")]
        }
        _ => Vec::new(),
    };
    let names_forum = operation.fields().iter().any(|field| field.name == "forum");
    if names_forum && !matches!(operation.action, Action::ManageSite | Action::LogIn) {
        headers
            .push(header("loop-site", "A site's id. The call is refused unless its forum is in that site."));
    }
    headers.push(header(
        "loop-user",
        "A user's id. The call is refused with SESSION_ENDED unless the session is that user's.",
    ));
    headers
}

/// The messages that a request can have in it.
static IN_REQUESTS: LazyLock<BTreeSet<&str>> = LazyLock::new(|| {
    let (mut found, mut next) =
        (BTreeSet::new(), Vec::from_iter(SCHEMA.rpcs.values().map(|rpc| rpc.request.as_str())));
    while let Some(name) = next.pop() {
        if found.insert(name) {
            let kinds = SCHEMA.messages[name].fields.iter().map(|field| &field.kind);
            next.extend(kinds.filter_map(|kind| {
                if let Kind::Message(inner) = kind { Some(inner.as_str()) } else { None }
            }));
        }
    }
    found
});

/// The messages that the operations have named so far.
#[derive(Default)]
struct Schemas(BTreeMap<String, Value>);

impl Schemas {
    fn operation(&mut self, operation: &Operation) -> Value {
        let fields = operation.fields().iter().filter(|field| !operation.is_implied(&field.name));
        // A path names a message, and the forum belongs to that name.
        let is_in_url = |field: &&Field| {
            !operation.has_json_body()
                || operation.is_in_path(&field.name)
                || field.name == "forum" && operation.is_in_path("id")
        };
        let (in_url, in_body): (Vec<_>, Vec<_>) = fields.partition(is_in_url);
        let mut parameters: Vec<Value> =
            in_url.iter().map(|field| self.parameter(operation, field)).collect();
        parameters.extend(headers(operation));
        let mut described = json!({
            "operationId": format!("{:?}", operation.action),
            "description": match operation.action {
                Action::UploadImage => "Stores an image. A message shows it if its text has the URL.",
                Action::UploadDocument => "Stores a PDF file for a support desk. A message offers it if its text has the URL.",
                Action::ManageSite => "Does one action in a site or a forum, as the caller's role there allows.",
                _ => operation.rpc.map_or("", |rpc| SCHEMA.rpcs[rpc].comment.as_str()),
            },
            "parameters": parameters,
            "responses": self.responses(operation),
        });
        if operation.is_upload() {
            let bytes = json!({ "type": "string", "format": "binary" });
            let form = json!({ "type": "object", "properties": { "file": bytes }, "required": ["file"] });
            let content = json!({ "application/octet-stream": { "schema": bytes }, "multipart/form-data": { "schema": form } });
            described["requestBody"] = json!({ "required": true, "content": content });
        } else if !in_body.is_empty() {
            let mut schema = self.object(operation.request(), &in_body, false);
            let required =
                operation.required.iter().filter(|name| !in_url.iter().any(|field| field.name == **name));
            (schema["required"], schema["additionalProperties"]) =
                (required.copied().collect(), false.into());
            described["requestBody"] =
                json!({ "required": true, "content": { "application/json": { "schema": schema } } });
        }
        described
    }

    fn parameter(&mut self, operation: &Operation, field: &Field) -> Value {
        let is_in_path = operation.is_in_path(&field.name);
        json!({
            "name": field.name,
            "in": if is_in_path { "path" } else { "query" },
            "required": is_in_path || operation.required.contains(&field.name.as_str()),
            "schema": self.field(operation.request(), field, false),
        })
    }

    fn responses(&mut self, operation: &Operation) -> Map<String, Value> {
        let reply = match operation.rpc {
            Some(rpc) => self.message(&SCHEMA.rpcs[rpc].reply),
            None => {
                json!({ "type": "object", "properties": { "url": { "type": "string" } }, "required": ["url"] })
            }
        };
        let json = |description| response(description, "application/json", &reply);
        let successes = match operation.action {
            Action::SendMessage => {
                vec![("201", json("It is written.")), ("202", json("It waits for a moderator."))]
            }
            Action::OpenSession | Action::UploadImage | Action::UploadDocument => {
                vec![("201", json("It is made."))]
            }
            Action::FollowEvents => {
                let events =
                    "Server-sent events. The schema is that of each one's data, and its id is the cursor.";
                vec![("200", response(events, "text/event-stream", &reply))]
            }
            _ => vec![("200", json("It is done."))],
        };
        let refusals = problem::STATUSES.iter().map(|(status, _)| {
            (status.as_str(), json!({ "$ref": format!("#/components/responses/{}", status.as_str()) }))
        });
        successes
            .into_iter()
            .chain(refusals)
            .map(|(status, response)| (status.to_owned(), response))
            .collect()
    }

    /// What a site's webhook gets in the format "json".
    fn webhook(&mut self) -> Value {
        let (text, types) = (json!({ "type": "string" }), WEBHOOK_TYPES);
        let visitor = json!({ "signed_on": { "type": "boolean" }, "sub": text, "email": text });
        let data = json!({
            "site": text, "site_name": text, "link": text, "forum": text, "item": text, "conversation": text, "page": text, "reason": text,
            "message": { "anyOf": [self.message("ChatMessage"), { "type": "null" }] },
            "visitor": { "type": "object", "properties": visitor, "required": ["signed_on", "sub", "email"] },
            "count": { "type": "integer" },
        });
        let properties = json!({
            "type": { "type": "string", "enum": types },
            "timestamp": { "type": "string", "format": "date-time" },
            "data": { "type": "object", "properties": data, "required": ["site", "site_name", "link"] },
        });
        let event =
            json!({ "type": "object", "properties": properties, "required": ["type", "timestamp", "data"] });
        self.0.insert("WebhookEvent".to_owned(), event);
        json!({
            "operationId": "ReceiveEvent",
            "description": "An event of a site, signed as Standard Webhooks describes.",
            "security": [],
            "parameters": [
                header("webhook-id", "The same in each attempt."),
                header("webhook-timestamp", "Unix time of this attempt."),
                header("webhook-signature", "HMAC-SHA256 of the id, the timestamp and the body, by the webhook's secret."),
            ],
            "requestBody": { "required": true, "content": { "application/json": { "schema": reference("WebhookEvent") } } },
            "responses": { "2XX": { "description": "It is delivered." }, "410": { "description": "The webhook is switched off." } },
        })
    }

    /// A reference to a message, which is described from then on.
    fn message(&mut self, name: &str) -> Value {
        if !self.0.contains_key(name) {
            let Message { fields, has_nulls, comment } = &SCHEMA.messages[name];
            let mut schema = self.object(name, &Vec::from_iter(fields), *has_nulls);
            schema["description"] = comment.as_str().into();
            // Requests may leave out any field. Events leave out empty lists.
            if !IN_REQUESTS.contains(name) {
                let is_present = |field: &&Field| {
                    *has_nulls || !(field.is_optional || field.is_list && name == "ForumEvent")
                };
                schema["required"] =
                    fields.iter().filter(is_present).map(|field| field.name.as_str()).collect();
            }
            self.0.insert(name.to_owned(), schema);
        }
        reference(name)
    }

    /// A oneof is an object with exactly one member.
    fn object(&mut self, message: &str, fields: &[&Field], has_nulls: bool) -> Value {
        let mut properties = Map::new();
        for field in fields {
            let schema = self.field(message, field, has_nulls && field.oneof.is_none());
            match &field.oneof {
                None => drop(properties.insert(field.name.clone(), schema)),
                Some(oneof) => {
                    let one_of = json!({ "type": "object", "minProperties": 1, "maxProperties": 1, "additionalProperties": false });
                    properties.entry(oneof).or_insert(one_of)["properties"][&field.name] = schema;
                }
            }
        }
        json!({ "type": "object", "properties": properties })
    }

    fn field(&mut self, message: &str, field: &Field, has_nulls: bool) -> Value {
        let one = match &field.kind {
            Kind::Text => json!({ "type": "string" }),
            Kind::Flag => json!({ "type": "boolean" }),
            // Generators take an integer without a format for 32 bits with a sign, and cannot write the maximum of 64 bits.
            Kind::Number(u64::MAX) => json!({ "type": "integer", "format": "int64", "minimum": 0 }),
            Kind::Number(max) => {
                json!({ "type": "integer", "format": "int64", "minimum": 0, "maximum": max })
            }
            Kind::Message(name) => self.message(name),
        };
        let mut schema = if field.is_list { json!({ "type": "array", "items": one }) } else { one };
        constraints::add(&mut schema, message, &field.name);
        if field.is_optional && has_nulls {
            schema = json!({ "anyOf": [schema, { "type": "null" }] });
        }
        if !field.comment.is_empty() {
            schema["description"] = field.comment.as_str().into();
        }
        schema
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_description_has_every_route_and_every_action_of_a_site() {
        let described = describe();
        for route @ Operation { method, path, required, .. } in &OPERATIONS {
            let operation = &described["paths"][format!("{API_ROOT}{path}")][method.as_str().to_lowercase()];
            assert!(
                operation["description"].as_str().is_some_and(|text| text.ends_with('.')),
                "{method} {path}"
            );
            let is_field = |name: &&str| {
                route.fields().iter().any(|field| field.oneof.as_ref().unwrap_or(&field.name) == name)
            };
            assert!(required.iter().all(is_field), "{method} {path}");
        }
        let site = &described["paths"]["/api/v1/site"]["post"]["requestBody"]["content"]["application/json"]
            ["schema"];
        assert_eq!(
            site["properties"]["action"]["properties"]["create_bot"]["$ref"],
            "#/components/schemas/CreateBot"
        );
        let (schemas, events) =
            (&described["components"]["schemas"], &described["paths"]["/api/v1/events"]["get"]);
        assert_eq!(schemas["CreateBot"]["properties"]["name"]["maxLength"], 100);
        assert_eq!(schemas["ForumEvent"]["properties"]["type"]["enum"][0], "added");
        assert_eq!(
            events["responses"]["200"]["content"]["text/event-stream"]["schema"],
            reference("ForumEvent")
        );
    }
}
