//! The owner of a site, who gives a forum a password after a guest has written there.

use std::sync::Arc;

use serde_json::json;
use tokio::sync::Notify;

use crate::world::{World, leaks::MARKER};

/// The guest writes so many messages before the forum has a password.
const MESSAGES: u32 = 20;

impl World {
    /// Adds that owner and the guest. The owner sets the password when the returned signal is notified.
    pub fn add_host(&mut self) -> Arc<Notify> {
        let mut client = self.site_client(340);
        let forums = Arc::clone(&self.private_forums);
        let signal = Arc::new(Notify::new());
        let password_is_due = Arc::clone(&signal);
        self.sim.client("host", async move {
            let (owner, site) = client.open_site().await?;
            let forum = format!("{site}/chat");
            forums.lock().push(forum.clone());

            for number in 0..MESSAGES {
                let key = format!("host{number}");
                let post = json!({"forum": forum, "text": format!("{MARKER} {key}"), "idempotency_key": key});
                client
                    .call("guest", ("POST", "messages"), &post.to_string())
                    .await
                    .ok_or("a post is refused")?;
            }

            password_is_due.notified().await;
            let action = json!({"set_forum_password": {"password": "open sesame"}});
            client.site(&owner, json!({"forum": forum, "action": action})).await;
            Ok(())
        });
        signal
    }
}
