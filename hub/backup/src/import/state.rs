//! The state that hubs return with each piece of an import, and need for the next one.

use bytes::Bytes;
use loop_admin::AdminError;
use loop_proto::v1;
use prost::Message;

/// Changes are appended to its bytes, which protobuf merges, so fields of newer hubs survive.
#[derive(Clone, Default)]
pub struct State {
    pub bytes: Bytes,
    pub read: v1::ImportState,
}

/// The field of [`v1::ImportState`], in a form that is also written if it is 0.
#[derive(Message)]
struct CurrentForum {
    #[prost(uint32, optional, tag = "3")]
    forum_id: Option<u32>,
}

impl State {
    pub fn of(bytes: Bytes) -> Result<Self, AdminError> {
        let read = v1::ImportState::decode(bytes.clone())
            .map_err(|error| AdminError::Unfinished(format!("a hub's answer cannot be read: {error}")))?;
        Ok(Self { bytes, read })
    }

    /// Fields that are 0 in `change` stay as they are, and lists get longer.
    pub fn with(&self, change: &v1::ImportState) -> Result<Self, AdminError> {
        self.append(change)
    }

    /// Returns the state in which rows go to this forum. With 0, hubs skip them.
    pub fn in_forum(&self, forum_id: u32) -> Result<Self, AdminError> {
        self.append(&CurrentForum { forum_id: Some(forum_id) })
    }

    pub fn totals(&self) -> v1::ImportTotals {
        self.read.totals.unwrap_or_default()
    }

    fn append(&self, change: &impl Message) -> Result<Self, AdminError> {
        Self::of([&self.bytes[..], &change.encode_to_vec()].concat().into())
    }
}

/// Adds to `totals` what was counted between `before` and `after`.
pub fn add_difference(totals: &mut v1::ImportTotals, before: &v1::ImportTotals, after: &v1::ImportTotals) {
    macro_rules! add {
        ($($count:ident)+) => { $(totals.$count += after.$count.saturating_sub(before.$count);)+ };
    }
    add!(forums messages users accounts sessions forums_left_out accounts_left_out messages_left_out);
    add!(sites conversations);
}
