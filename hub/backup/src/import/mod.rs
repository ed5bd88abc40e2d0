//! `hubctl import`: hands a file of `loop-peer export --for-hubs` to the hubs, piece by piece, and goes on where it broke off.
//!
//! Only the hubs know what a piece means. How far it is, and what the next piece is sent with, is on disk before that piece is sent: a forum
//! in which there are messages already would be taken for another one's.

pub mod batch;
mod importer;
pub mod place;
pub mod report;
pub mod state;

use std::{
    fs::File,
    io::{self, BufReader},
    path::Path,
    time::Duration,
};

use bytes::Bytes;
use loop_admin::{Admin, AdminError};
use loop_proto::{import_file::ImportReader, v1};
use sha2::{Digest, Sha256};
use tokio::time::{Instant, sleep};

pub use self::report::REMARKS_MAX;
use self::{importer::Importer, place::Place, report::ImportReport};
use crate::{folder, progress::Progress};

/// How long a piece is tried that the hubs cannot take now, and how often.
const TRIED_FOR: Duration = Duration::from_secs(600);
const TRIED_EVERY: Duration = Duration::from_millis(500);
/// How long a group may take until it has its id and a peer is connected, if one has ever joined.
const SERVES_WITHIN: Duration = Duration::from_secs(20);
/// A file with fewer pieces takes only seconds without batches, and its forums then get their ids in its order.
const BATCHED_PARTS_MIN: u64 = 256;

/// Hands over what the hubs do not have yet.
pub async fn import(admin: &Admin, file: &Path, progress: Progress) -> Result<ImportReport, AdminError> {
    import_from(admin, file, Bytes::new(), progress).await
}

/// Returns how far a file has been handed over, and how many pieces the file has.
pub fn place_of(file: &Path) -> Result<(Place, u64), AdminError> {
    // Nothing is sent of a file that is cut off.
    let (sha256, parts) = look_through(file).map_err(|error| folder::unreadable(file, &error))?;
    let known = Place::load(file, sha256).map_err(|error| {
        AdminError::Usage(format!(
            "cannot read {}.progress, which says how much of the file the hubs have: {error}. Make it readable, or delete it if no part \
             of the file was imported yet",
            file.display()
        ))
    })?;
    Ok((known, parts))
}

/// Does what [`import`] does, and sends the first piece with this state.
pub async fn import_from(
    admin: &Admin,
    file: &Path,
    first_state: Bytes,
    progress: Progress,
) -> Result<ImportReport, AdminError> {
    let unreadable = |error: io::Error| folder::unreadable(file, &error);
    let (known, parts) = place_of(file)?;
    let mut place = known.in_group(group(admin).await?);
    if place.parts == 0 {
        place.state = first_state;
    }
    if place.parts >= parts {
        return Ok(ImportReport::was_taken(place.path));
    }
    let done = progress("importing", parts);
    let mut reader = open(file).map_err(unreadable)?;
    for _ in 0..place.parts {
        reader.next_part().map_err(unreadable)?;
    }
    done.add(place.parts);
    let pieces = std::iter::from_fn(|| reader.next_part().map_err(unreadable).transpose());

    let send = |part, state: Bytes| {
        let has_begun = !state.is_empty();
        hand_over(admin, part, state, has_begun)
    };
    let importer =
        Importer { send, place, uses_batches: parts >= BATCHED_PARTS_MIN, report: ImportReport::default() };
    importer.run(pieces, done).await
}

/// Which group this is: how far a file was handed over to another one says nothing here. An error if nobody could keep what is in
/// a file: hubs would wait for a peer, and say nothing.
pub async fn group(admin: &Admin) -> Result<u64, AdminError> {
    let until = Instant::now() + SERVES_WITHIN;
    loop {
        let status = admin.status().await?;
        match status.group() {
            Some(group) if status.connected_peers > 0 => return Ok(group),
            Some(_) if status.peers == 0 => {
                let why = "no peer has joined yet, and only peers keep forums: `hubctl invite --owner NAME` makes a join code for one";
                return Err(AdminError::Impossible(why.to_owned()));
            }
            _ if Instant::now() < until => sleep(TRIED_EVERY).await,
            Some(_) => {
                let why = "no peer is connected, and only peers keep forums: start one (`hubctl peers`), and try again";
                return Err(AdminError::Impossible(why.to_owned()));
            }
            None => {
                let why = "the hubs have not agreed on who they are yet: see `hubctl status`, and try again";
                return Err(AdminError::Unfinished(why.to_owned()));
            }
        }
    }
}

/// A piece may come again: hubs take it once more, and nothing is changed by it.
pub async fn hand_over(
    admin: &Admin,
    part: Bytes,
    state: Bytes,
    has_begun: bool,
) -> Result<v1::ImportReply, AdminError> {
    patiently(has_begun, || admin.import(part.clone(), state.clone())).await
}

/// Asks again while the hubs are busy or, once it `has_begun`, out of reach.
pub async fn patiently<T, F: Future<Output = Result<T, AdminError>>>(
    has_begun: bool,
    ask: impl Fn() -> F,
) -> Result<T, AdminError> {
    let until = Instant::now() + TRIED_FOR;
    loop {
        match ask().await {
            Err(error) if will_pass(&error, has_begun) && Instant::now() < until => sleep(TRIED_EVERY).await,
            done => return done,
        }
    }
}

/// Whether it may be otherwise soon. Who has reached a hub before does so again.
fn will_pass(error: &AdminError, has_begun: bool) -> bool {
    match error {
        AdminError::Unreachable { .. } => has_begun,
        AdminError::Refused { code, .. } => code == "ResourceExhausted",
        _ => false,
    }
}

/// The pieces of a file.
pub fn open(file: &Path) -> io::Result<ImportReader<BufReader<File>>> {
    ImportReader::new(BufReader::new(File::open(file)?))
}

/// The hash of all pieces, and how many there are.
fn look_through(file: &Path) -> io::Result<([u8; 32], u64)> {
    let (mut reader, mut sha, mut parts) = (open(file)?, Sha256::new(), 0);
    while let Some(part) = reader.next_part()? {
        sha.update(&part);
        parts += 1;
    }
    Ok((sha.finalize().into(), parts))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use loop_proto::import_file::ImportWriter;

    use super::*;

    fn write(file: &Path, users: std::ops::Range<u32>) {
        let mut writer = ImportWriter::new(File::create(file).unwrap()).unwrap();
        for user_first in users {
            let head = v1::ImportHead { user_first, ..Default::default() };
            writer.part(&v1::ImportPart { kind: Some(v1::import_part::Kind::Head(head)) }).unwrap();
        }
        writer.end().unwrap();
    }

    #[test]
    fn it_is_known_how_far_a_file_was_taken_and_another_one_begins_anew() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("moving.loop");
        write(&file, 1..4);
        let (sha256, parts) = look_through(&file).unwrap();
        assert_eq!(parts, 3);
        let mut place = Place::load(&file, sha256).unwrap().in_group(7);
        assert_eq!((place.parts, &place.state[..]), (0, &[][..]));
        place.parts = 2;
        place.opened = vec![178, 0];
        place.state = Bytes::from_static(b"state");
        place.save().unwrap();
        assert_eq!(Place::load(&file, sha256).unwrap().in_group(7), place);
        assert_eq!(place.in_group(8).parts, 0, "another group has nothing of it");
        write(&file, 1..5);
        assert_eq!(Place::load(&file, look_through(&file).unwrap().0).unwrap().parts, 0);
    }

    #[test]
    fn what_hubs_cannot_take_now_is_tried_again_and_a_wrong_address_is_not() {
        let nobody = AdminError::Unreachable { tried: Vec::new() };
        assert!(will_pass(&nobody, true) && !will_pass(&nobody, false));
        let refused = |code: &str| {
            let (hub, message) = (String::new(), String::new());
            AdminError::Refused { hub, code: code.into(), message }
        };
        assert!(will_pass(&refused("ResourceExhausted"), false));
        assert!(!will_pass(&refused("InvalidArgument"), true));
    }

    #[tokio::test]
    async fn of_a_file_that_is_cut_off_nothing_is_sent() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("moving.loop");
        write(&file, 1..4);
        let whole = fs::read(&file).unwrap();
        fs::write(&file, &whole[..whole.len() - 1]).unwrap();
        let admin = Admin::new(&["127.0.0.1:1".to_owned()], Duration::from_secs(1)).unwrap();
        let refused = import(&admin, &file, crate::log_progress).await.unwrap_err();
        assert_eq!(refused.exit_code(), 2);
        assert!(refused.to_string().contains("cut off"), "{refused}");
    }

    #[tokio::test]
    async fn where_nobody_can_read_how_far_a_file_was_taken_it_does_not_begin_anew() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("moving.loop");
        write(&file, 1..4);
        let admin = Admin::new(&["127.0.0.1:1".to_owned()], Duration::from_secs(1)).unwrap();
        let progress = folder.path().join("moving.loop.progress");
        let is_refused = async || {
            let refused = import(&admin, &file, crate::log_progress).await.unwrap_err();
            assert_eq!(refused.exit_code(), 2, "{refused}");
            assert!(refused.to_string().contains("moving.loop.progress"), "{refused}");
        };
        fs::write(&progress, "half of it").unwrap();
        is_refused().await;
        fs::remove_file(&progress).unwrap();
        fs::create_dir(&progress).unwrap();
        is_refused().await;
    }
}
