//! A message as JSON and gRPC carry it.

use loop_proto::v1;

use super::{Audience, Message, mentions::People};
use crate::plugin_markup;

impl Message<'_> {
    /// As the API has it, without what only the hubs know: roles, images and the name of its recipient.
    pub fn to_wire(&self, people: &People) -> v1::ChatMessage {
        v1::ChatMessage {
            id: self.id,
            at: self.at_s,
            author: Some(self.author.to_wire()),
            text: self.text_or_pictures(),
            private: self.is_private(),
            to: self.recipient(),
            recipient: None,
            to_staff: (self.audience == Audience::Subscribers).then_some(true),
            reply_to: self.reply_to(),
            edited: self.is_edited,
            reactions: self.reactions.clone(),
            mentions: people.mentioned_in(self.text).cloned().collect(),
            images: Vec::new(),
            note: None,
        }
    }

    /// AtomJump stores no text for a message that is only a picture. Such a message gets the addresses in its markup.
    fn text_or_pictures(&self) -> String {
        if !self.text.trim().is_empty() {
            return self.text.to_owned();
        }
        let pictures: Vec<_> = plugin_markup::pictures_in(self.markup).collect();
        if pictures.is_empty() { self.text.to_owned() } else { pictures.join(" ") }
    }
}
