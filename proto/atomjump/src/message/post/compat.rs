//! Released functions that change a form after it was encoded. Hubs change a [`Post`] instead, and encode it afterwards.

use loop_proto::{php_params, v1};

use super::{Post, Recipient, TEAM};

impl Post {
    /// Gives it another recipient, also in its request.
    pub fn readdress(&mut self, request: &mut v1::ClientRequest, recipient: Recipient) {
        self.address_to(recipient);
        remove_recipient(request);
        for (name, value) in self.to_form().into_iter().filter(|(name, _)| name.starts_with("whisper_")) {
            add_field(request, name, &String::from_utf8_lossy(&value));
        }
    }
}

/// Makes a request private to one user.
pub fn set_recipient(request: &mut v1::ClientRequest, user: u32) {
    remove_recipient(request);
    add_field(request, "whisper_to", &format!(":{user}"));
}

/// Makes a request private to a site's owner, on behalf of the team.
pub fn set_team_as_recipient(request: &mut v1::ClientRequest, owner: u32) {
    remove_recipient(request);
    add_field(request, "whisper_to", &format!("{TEAM}:{owner}"));
}

/// Makes a request public in its forum.
pub fn remove_recipient(request: &mut v1::ClientRequest) {
    remove_fields(request, &[b"whisper_to", b"whisper_site"]);
}

/// Makes a request name another forum.
pub fn set_forum(request: &mut v1::ClientRequest, name: &str) {
    remove_fields(request, &[b"passcode", b"uniqueFeedbackId"]);
    add_field(request, "passcode", name);
}

/// Says whom a request answers.
pub fn set_reply_name(request: &mut v1::ClientRequest, name: &str) {
    remove_fields(request, &[b"reply_name"]);
    add_field(request, "reply_name", name);
}

/// Makes a request show the name of its session.
pub fn remove_name(request: &mut v1::ClientRequest) {
    remove_fields(request, &[b"your_name"]);
}

/// Makes a request write a message of its own.
pub fn remove_typing_id(request: &mut v1::ClientRequest) {
    remove_fields(request, &[b"shout_id"]);
}

fn add_field(request: &mut v1::ClientRequest, name: &str, value: &str) {
    request.form =
        [&request.form[..], b"&", php_params::form([(name, value.as_bytes())]).as_bytes()].concat().into();
}

fn remove_fields(request: &mut v1::ClientRequest, names: &[&[u8]]) {
    for fields in [&mut request.query, &mut request.form] {
        *fields = php_params::without(fields, |name, _| names.contains(&name)).into();
    }
}
