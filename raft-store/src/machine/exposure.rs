//! Works out what volunteers can read besides public messages, for the notices that people are shown.

use loop_proto::exposure::Exposure;

use super::state::HubState;

impl HubState {
    /// Returns the private content that a volunteer can read, or could read after joining now.
    pub fn exposure(&self) -> Exposure {
        let lacks_key = self.message_key().is_none();
        let hides_images = self.needs_trusted_peer(None) || self.needs_image_encryption(None);
        Exposure {
            new_messages: lacks_key || !hides_images,
            old_messages: lacks_key || self.has_old_plaintext(),
        }
    }
}
