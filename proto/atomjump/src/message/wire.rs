//! A message as JSON and gRPC carry it.

use loop_proto::v1;

use super::{Audience, Message, mentions::People};

impl Message<'_> {
    /// As the API has it, without what only the hubs know: roles and images.
    pub fn to_wire(&self, people: &People) -> v1::ChatMessage {
        v1::ChatMessage {
            id: self.id,
            at: self.at_s,
            author: Some(self.author.to_wire()),
            text: self.text.to_owned(),
            private: self.is_private(),
            to: if let Audience::User(user) = self.audience { Some(user) } else { None },
            reply_to: self.reply_to(),
            edited: self.is_edited,
            reactions: self.reactions.clone(),
            mentions: people.mentioned_in(self.text).cloned().collect(),
            images: Vec::new(),
        }
    }
}
