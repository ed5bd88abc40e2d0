//! Copies of forums for backups.

use std::{
    io::{self, Read, Seek, Write},
    path::Path,
};

use futures::{StreamExt, stream};
use loop_atomjump::encryption::MessageKey;
use loop_hub_fleet::transfer::CopyStream;
use loop_peer_store::embedded::decrypt_checkpoint;
use loop_proto::{
    import_file::{CORRECT_HEADER, DECRYPTS_HEADER, VERIFIED_HEADER, WITH_FORMER_KEYS},
    v1,
};
use loop_raft_store::machine::{EncryptedRows, Forum};
use tokio::{runtime::Handle, task::spawn_blocking};
use tonic::{Code, Request, Response, Status, metadata::MetadataValue};

use super::{
    changes::{forum_id, fresh, known},
    context::AdminContext,
};
use crate::{forum_copy::OpenCopy, private_rows::PrivateRows};

const CHUNK_BYTES: u64 = 64 << 10;

/// A forum's copy, with everything in it that was acknowledged before. Where most hubs are lost, nobody knows whether this one has
/// applied all of that.
pub(super) async fn copy(
    cx: &AdminContext,
    request: Request<v1::CopyForumRequest>,
) -> Result<Response<CopyStream>, Status> {
    let knows_former_keys = request.metadata().get(DECRYPTS_HEADER).map(|value| value == WITH_FORMER_KEYS);
    let wants_correction = request.metadata().contains_key(CORRECT_HEADER);
    let request = request.into_inner();
    let forum = forum_id(request.forum_id)?;
    if !request.without_majority {
        fresh(cx).await.map_err(|status| {
            Status::unavailable(format!(
                "{}; if most hubs are lost for good, `hubctl backup --without-majority` takes what this one has",
                status.message()
            ))
        })?;
    }
    known(cx, forum)?;
    let OpenCopy { expected, chunks, accuser } =
        OpenCopy::of(&cx.log, &cx.mesh, &cx.transfer, forum, request.without_majority).await?;
    let is_verified = expected.known.as_ref().is_some_and(|(_, now)| now.is_complete());
    let may_have_ciphertext = cx.log.read(|state| {
        let has = |forum: &Forum| {
            state.rows_ever_encrypted(forum) != EncryptedRows::None || state.needs_encryption(forum)
        };
        // Without a majority, the peer may be ahead of this hub.
        request.without_majority || state.forum(forum).is_some_and(has)
    });
    let check = expected.private_rows.clone();
    let may_change = may_have_ciphertext || wants_correction;
    let client_decrypts =
        |key: &MessageKey| knows_former_keys.is_some_and(|knows| knows || key.former().is_empty());
    let key = expected.message_key.clone().filter(|key| may_change && !client_decrypts(key));
    let header = expected.header.clone();

    let mut chunks = expected.guard(chunks, key.is_some(), move |why| accuser.accuse(&why));
    if let Some(key) = key {
        let dir = cx.config.data_dir.clone();
        let decrypting = spawn_blocking(move || decrypted(chunks, header, key, check.as_deref(), &dir));
        chunks = decrypting.await.map_err(io::Error::other).flatten().map_err(|error| {
            Status::unavailable(format!("cannot decrypt {forum} for this client: {error}. The hubctl of the hubs' version does that itself"))
        })?;
    }
    let mut response = Response::new(chunks);
    if is_verified {
        response.metadata_mut().insert(VERIFIED_HEADER, MetadataValue::from_static("true"));
    }
    tracing::info!(%forum, "an operator is given a forum's copy");
    Ok(response)
}

/// Decrypts and corrects a copy. The header must have the hash of the result, so the copy waits in files without a name.
fn decrypted(
    mut chunks: CopyStream,
    mut header: v1::CheckpointHeader,
    key: MessageKey,
    check: Option<&PrivateRows>,
    dir: &Path,
) -> io::Result<CopyStream> {
    // Several copies are made at once, and the Raft log is on the same disk.
    let room = loop_net::disk::free(dir)? / 16;
    let mut stored = tempfile::tempfile_in(dir)?;
    let mut damage = None;
    while let Some(chunk) = Handle::current().block_on(chunks.next()) {
        match chunk {
            Ok(_) if stored.stream_position()? > room => return Err(io::ErrorKind::StorageFull.into()),
            Ok(chunk) => stored.write_all(&chunk.data)?,
            Err(status) if status.code() == Code::DataLoss => damage = Some(Err(status)),
            Err(status) => return Err(io::Error::other(status.message())),
        }
    }
    stored.rewind()?;

    let mut plain = tempfile::tempfile_in(dir)?;
    let mut awaited = check.map(PrivateRows::required_subscribers).unwrap_or_default();
    let mut correct = |row: Option<v1::fact::Kind>| {
        let Some(check) = check else { return Vec::from_iter(row) };
        let mut rows = check.missing_before(row.as_ref(), &mut awaited);
        rows.extend(row.and_then(|row| check.for_backup(row)));
        rows
    };
    decrypt_checkpoint(&mut stored, plain.try_clone()?, &mut header, &[key], &mut correct)?;
    plain.rewind()?;

    let data = (0..header.bytes).step_by(CHUNK_BYTES as usize).map(move |offset| {
        let mut data = Vec::new();
        (&plain).take(CHUNK_BYTES).read_to_end(&mut data)?;
        Ok::<_, Status>(v1::CheckpointChunk { header: None, offset, data: data.into() })
    });
    let first = v1::CheckpointChunk { header: Some(header), ..Default::default() };
    Ok(stream::iter([Ok(first)].into_iter().chain(data).chain(damage)).boxed())
}
