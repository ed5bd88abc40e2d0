//! Works out what volunteers can read besides public messages, for the notices that people are shown.

use loop_proto::exposure::Exposure;

use super::state::HubState;

impl HubState {
    /// Returns the private content that a volunteer can read, or could read after joining now.
    #[doc(hidden)]
    pub fn exposure(&self) -> Exposure {
        let lacks_key = self.message_key().is_none();
        Exposure {
            new_messages: lacks_key,
            old_messages: lacks_key || self.has_old_plaintext(),
            images: !self.needs_trusted_peer(None),
        }
    }
}
