//! What an archive-only peer may be sent. Every message to such a peer passes here, whichever part of the hub has made it.

use loop_proto::v1::{self, hub_to_peer::Kind, rows_request};

/// What is left of a message; `None`: nothing. A new kind of message stays out until it is listed.
pub(super) fn filter(message: Kind) -> Option<Kind> {
    match message {
        // Its cursor still moves, which keeps it from a server that was replaced.
        Kind::Records(batch) => Some(Kind::Records(v1::RecordBatch { records: Vec::new(), ..batch })),
        // It needs no records, so none are gone for it.
        Kind::Welcome(welcome) => Some(Kind::Welcome(v1::Welcome { trimmed_through: 0, ..welcome })),
        Kind::Rows(v1::RowsRequest {
            kind: Some(rows_request::Kind::Archive(_) | rows_request::Kind::FolderCheck(_)),
            ..
        })
        | Kind::Heartbeat(_)
        | Kind::Review(_)
        | Kind::GoAway(_)
        | Kind::Scrub(_) => Some(message),
        _ => None,
    }
}
