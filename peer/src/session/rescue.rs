//! A work stream to a server that is being recovered. It reads this peer's copy of the archive, and can change nothing.

use loop_proto::v1::{self, archive_call::Kind, hub_to_peer, rows_request};

use super::{link::WorkStream, rows::Reader};

/// Answers until the stream ends. The connection's own pings notice a server that has vanished.
pub async fn serve(reader: &Reader, mut stream: WorkStream) {
    tracing::warn!("the server is being recovered, and reads this peer's copy of its archive");
    while let Ok(Some(message)) = stream.inbound.message().await {
        if let Some(hub_to_peer::Kind::Rows(v1::RowsRequest { id, kind, .. })) = message.kind
            && let Some(rows_request::Kind::Archive(call)) = kind
            && let Some(Kind::Head(_) | Kind::Piece(_)) = call.kind
        {
            reader.answer_archive(id, call, &stream.outbox).await;
        }
    }
}
