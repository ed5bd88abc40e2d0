//! The routes of the API. Requests are dispatched by this table, and `/openapi.json` is made of it.

use http::Method;

use super::schema::{Field, SCHEMA};
use crate::route::below_api_root;

/// What a route does. Its name is the operation's id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    OpenSession,
    LogIn,
    LogOut,
    WhoAmI,
    RequestPasswordReset,
    SendMessage,
    ListMessages,
    GetMessage,
    EditMessage,
    DeleteMessage,
    AddReaction,
    RemoveReaction,
    SearchMessages,
    CountMessages,
    SetTyping,
    FollowEvents,
    PollEvents,
    UploadImage,
    UploadDocument,
    ManageSite,
    GetSettings,
    UpdateSettings,
    GetAppearance,
}

/// One route.
pub struct Operation {
    pub action: Action,
    pub method: Method,
    /// Below the root. A segment in braces is a field of the request.
    pub path: &'static str,
    /// The gRPC method whose messages and description it has.
    pub rpc: Option<&'static str>,
    /// The fields without which it is refused.
    pub required: &'static [&'static str],
}

const fn operation(
    action: Action,
    method: Method,
    path: &'static str,
    rpc: &'static str,
    required: &'static [&'static str],
) -> Operation {
    Operation { action, method, path, rpc: Some(rpc), required }
}

#[rustfmt::skip]
pub static OPERATIONS: [Operation; 23] = [
    operation(Action::SendMessage,    Method::POST,   "/messages",                        "SendMessage",    &["forum", "text"]),
    operation(Action::ListMessages,   Method::GET,    "/messages",                        "ListMessages",   &["forum"]),
    operation(Action::GetMessage,     Method::GET,    "/messages/{id}",                   "GetMessage",     &["forum"]),
    operation(Action::EditMessage,    Method::PATCH,  "/messages/{id}",                   "Edit",           &["forum", "text"]),
    operation(Action::DeleteMessage,  Method::DELETE, "/messages/{id}",                   "DeleteMessage",  &["forum"]),
    operation(Action::AddReaction,    Method::PUT,    "/messages/{id}/reactions/{emoji}", "React",          &["forum"]),
    operation(Action::RemoveReaction, Method::DELETE, "/messages/{id}/reactions/{emoji}", "React",          &["forum"]),
    operation(Action::FollowEvents,   Method::GET,    "/events",                          "Follow",         &[]),
    operation(Action::PollEvents,     Method::GET,    "/events/poll",                     "Poll",           &[]),
    operation(Action::SearchMessages, Method::GET,    "/search",                          "SearchMessages", &["forum", "q"]),
    operation(Action::CountMessages,  Method::GET,    "/counts",                          "CountMessages",  &["forum"]),
    operation(Action::SetTyping,      Method::POST,   "/typing",                          "SetTyping",      &["forum"]),
    operation(Action::OpenSession,    Method::POST,   "/sessions",                        "OpenSession",    &[]),
    operation(Action::LogIn,          Method::POST,   "/login",                           "LogIn",          &[]),
    operation(Action::LogOut,         Method::POST,   "/logout",                          "LogOut",         &[]),
    operation(Action::WhoAmI,         Method::GET,    "/me",                              "WhoAmI",         &[]),
    operation(Action::RequestPasswordReset, Method::POST, "/password-reset",        "RequestPasswordReset", &["email"]),
    operation(Action::ManageSite,     Method::POST,   "/site",                            "Call",           &["action"]),
    operation(Action::GetSettings,    Method::GET,    "/settings",                        "GetSettings",    &["site"]),
    operation(Action::UpdateSettings, Method::PATCH,  "/settings",                        "UpdateSettings", &["site", "settings"]),
    operation(Action::GetAppearance,  Method::GET,    "/appearance",                      "GetAppearance",  &["site"]),
    Operation { action: Action::UploadImage, method: Method::POST, path: "/images", rpc: None, required: &[] },
    Operation { action: Action::UploadDocument, method: Method::POST, path: "/documents", rpc: None, required: &["forum"] },
];

impl Operation {
    /// Whether its body is a file.
    pub const fn is_upload(&self) -> bool {
        self.rpc.is_none()
    }

    /// Whether its fields come in the body. Otherwise they come in the query.
    pub fn has_json_body(&self) -> bool {
        self.rpc.is_some() && matches!(self.method, Method::POST | Method::PATCH)
    }

    /// The name of its request's message; empty if it has none.
    pub fn request(&self) -> &'static str {
        match self.rpc {
            Some(rpc) => &SCHEMA.rpcs[rpc].request,
            None if self.action == Action::UploadDocument => "DocumentUpload",
            None => "",
        }
    }

    /// The fields of that message.
    pub fn fields(&self) -> &'static [Field] {
        SCHEMA.messages.get(self.request()).map_or(&[], |message| &message.fields)
    }

    /// Whether its path has this field.
    pub fn is_in_path(&self, field: &str) -> bool {
        self.path.split('/').any(|segment| placeholder(segment) == Some(field))
    }

    /// Whether a field of the gRPC request is said by the method instead.
    pub fn is_implied(&self, field: &str) -> bool {
        self.rpc == Some("React") && field == "remove"
    }

    /// The fields of a path that is this route's, still encoded.
    fn fields_of<'a>(&self, path: &'a str) -> Option<Vec<(&'static str, &'a str)>> {
        let (mut given, mut fields) = (path.split('/'), Vec::new());
        for segment in self.path.split('/') {
            match (placeholder(segment), given.next()?) {
                (Some(name), value) if !value.is_empty() => fields.push((name, value)),
                (None, value) if value == segment => {}
                _ => return None,
            }
        }
        given.next().is_none().then_some(fields)
    }
}

fn placeholder(segment: &str) -> Option<&str> {
    segment.strip_prefix('{')?.strip_suffix('}')
}

/// The route of a request.
pub struct Found<'a> {
    pub operation: &'static Operation,
    /// The fields in its path, still encoded.
    pub fields: Vec<(&'static str, &'a str)>,
}

/// The error has the methods that the path allows, if any.
pub fn find<'a>(method: &Method, path: &'a str) -> Result<Found<'a>, Vec<&'static Method>> {
    let (path, mut allowed) = (below_api_root(path).unwrap_or_default(), Vec::new());
    for operation in &OPERATIONS {
        match operation.fields_of(path) {
            Some(fields)
                if operation.method == method
                    || (operation.method == Method::GET && method == Method::HEAD) =>
            {
                return Ok(Found { operation, fields });
            }
            Some(_) => allowed.push(&operation.method),
            None => {}
        }
    }
    Err(allowed)
}
