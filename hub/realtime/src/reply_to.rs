//! Who is told what has become of a direct message.

use loop_proto::v1;
use tokio::sync::mpsc;

use crate::core::{name::UserName, receipt::Asker, users::ConnectionId};

/// Takes the receipts for the hub at the other end of one link. That hub's ledger bounds their number.
pub type Receipts = mpsc::UnboundedSender<v1::RealtimeReceipt>;

/// Where a message has come from.
#[derive(Clone)]
pub enum ReplyTo {
    /// A client of this hub has written to the user `to`.
    Client { asker: Asker, to: UserName },
    /// Another hub wants a receipt with this id.
    Hub(Receipts, u64),
    /// A server of node-multi-server-chat has passed on a message of its user `from`.
    Server { connection: ConnectionId, from: UserName, to: UserName },
    /// Nobody asks what becomes of the message.
    Nobody,
}

impl ReplyTo {
    /// A hub that wants no receipt gives the id 0.
    pub fn hub(receipts: &Receipts, receipt_id: u64) -> Self {
        if receipt_id == 0 { Self::Nobody } else { Self::Hub(receipts.clone(), receipt_id) }
    }

    /// The connection of this gateway on which the message has come.
    pub fn connection(&self) -> Option<ConnectionId> {
        match self {
            Self::Client { asker, .. } => Some(asker.id),
            Self::Server { connection, .. } => Some(*connection),
            Self::Hub(..) | Self::Nobody => None,
        }
    }

    pub fn has_callback(&self) -> bool {
        matches!(self, Self::Client { asker, .. } if asker.callback.is_some())
    }
}
