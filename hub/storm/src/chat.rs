//! Who is there, and messages between them. The rules are those of hubs, to which all workers together are one server.

use std::time::Duration;

use loop_realtime::core::{
    list::whole_list,
    message::Message,
    name::UserName,
    pace::interval,
    packet::{DEFAULT, event_in},
    storm::clients::ClientId,
    users::{Change, ConnectionId, Users},
};

/// Everybody who has said a name.
#[derive(Debug, Default)]
pub struct Chat {
    users: Users,
    /// Somebody has come or gone since the last list.
    is_changed: bool,
    /// When the next list can be afforded.
    next_at: Duration,
}

impl Chat {
    /// A client says who it is.
    pub fn identify(&mut self, client: ClientId, name: &str) {
        let id = ConnectionId(client.0);
        let Some(name) = UserName::new(name) else { return };
        if !self.users.is_crowded(id, &name) {
            self.users.identify(id, name);
            self.is_changed = true;
        }
    }

    /// A client is gone. It need not have had a name.
    pub fn leave(&mut self, client: ClientId) {
        self.is_changed |= self.users.leave(ConnectionId(client.0)) != Change::Nothing;
    }

    /// Who gets a message, and the packet. `None`: it is none.
    pub fn route(&self, json: &str) -> Option<(Vec<ClientId>, String)> {
        let message = Message::parse(json).ok()?;
        let to = self.users.route(&message).here.into_iter().map(|id| ClientId(id.0)).collect();
        Some((to, message.event()))
    }

    /// The packet with all who are there, if everybody is to be told by now.
    pub fn list(&mut self, now: Duration) -> Option<String> {
        if !self.is_changed || now < self.next_at {
            return None;
        }
        self.is_changed = false;
        let (list, _) = whole_list(&self.users.list());
        self.next_at = now + interval(self.users.count(), list.len(), self.users.identified().count());
        Some(event_in(DEFAULT, "update_client", &list))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_finds_both_and_the_last_list_is_always_told() {
        let (mut chat, now) = (Chat::default(), Duration::from_secs(1));
        assert_eq!(chat.list(now), None);
        let [one, two, three] = [1 << 32, 2 << 32, 3].map(ClientId);
        chat.identify(one, "Anna");
        assert_eq!(chat.list(now).unwrap(), r#"2["update_client",{"list":["Anna"]}]"#);
        chat.identify(two, "Billy");
        chat.identify(three, "");
        assert_eq!(chat.list(now), None, "not at once again");
        let later = now + Duration::from_secs(1);
        assert_eq!(chat.list(later).unwrap(), r#"2["update_client",{"list":["Anna","Billy"]}]"#);
        let message = r#"{"from":"Anna","to":"Billy","text":"hi"}"#;
        let packet = format!("2[\"im\",{message}]");
        assert_eq!(chat.route(message), Some((vec![two, one], packet)));
        assert_eq!(chat.route("7"), None);
        chat.leave(two);
        chat.leave(three);
        assert_eq!(chat.list(later * 2).unwrap(), r#"2["update_client",{"list":["Anna"]}]"#);
        assert_eq!(chat.list(later * 3), None);
    }
}
