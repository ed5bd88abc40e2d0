//! Removes imported IP addresses from the table of users, once after the upgrade.
//!
//! Users have no fingerprints. So the rows come from a trusted peer, or from several volunteers who agree.

use std::io;

use futures::TryStreamExt;
use loop_atomjump::anonymize;
use loop_peer_store::embedded::read_directory;
use loop_proto::{
    digest::Digester,
    ids::PeerId,
    v1::{self, extension::Command, fact::Kind},
};
use loop_raft_store::machine::HubState;
use prost::Message;

use super::{
    context::{PassContext, Unfinished},
    forum::batch_len,
    survey::with_deadline,
};
use crate::copy_verifier::reader;

/// Peers that are asked at most.
const SOURCES_MAX: usize = 5;
/// The encoded rows that are taken from one copy, some 50,000 users. Another copy is read for the rest.
const BYTES_MAX: usize = 2 << 20;

/// The anonymized rows of the first users that have an address.
#[derive(Default, PartialEq)]
struct Due {
    users: Vec<v1::UserStored>,
    has_more: bool,
}

/// Returns the peers that have all users.
pub(super) fn holders(state: &HubState) -> Vec<PeerId> {
    let peers = state.peers().map(|peer| peer.id);
    peers.filter(|peer| !state.is_removed(*peer) && !state.is_archive_only(*peer)).collect()
}

/// `sources` are the connected holders.
pub(super) async fn rewrite(cx: &PassContext, sources: &[PeerId]) -> Result<(), Unfinished> {
    let mut after = 0;
    loop {
        let Due { mut users, has_more } = agreed(cx, sources, after).await?;
        after = users.iter().map(|user| user.id).max().unwrap_or(after);
        while !users.is_empty() {
            let count = batch_len(&users);
            let batch = v1::RewriteUsers { users: users.drain(..count).collect(), last: false };
            cx.propose(Command::RewriteUsers(batch)).await?;
        }
        if !has_more {
            return Ok(cx.propose(Command::RewriteUsers(v1::RewriteUsers { users, last: true })).await?);
        }
    }
}

async fn agreed(cx: &PassContext, sources: &[PeerId], after: u32) -> Result<Due, Unfinished> {
    let sources = &sources[..sources.len().min(SOURCES_MAX)];
    let at_least = cx.log.read(holders).len().min(2);
    let needed = at_least.max(sources.len() / 2 + 1);

    let mut answers: Vec<Due> = Vec::new();
    for &peer in sources {
        let due = match read(cx, peer, after).await {
            Ok(due) => due,
            Err(why) => {
                tracing::info!(%peer, %why, "a copy of the users cannot be searched for IP addresses");
                continue;
            }
        };
        let votes = 1 + answers.iter().filter(|other| **other == due).count();
        if cx.is_trusted(peer) || votes >= needed {
            return Ok(due);
        }
        answers.push(due);
    }
    Err(Unfinished::TooFewCopies)
}

async fn read(cx: &PassContext, peer: PeerId, after: u32) -> Result<Due, Unfinished> {
    let mut chunks = cx.transfer.keep_from(peer, None).await?;
    let header = chunks.try_next().await?.and_then(|first| first.header).unwrap_or_default();
    let next_user = cx.log.read(|state| state.ids().user);
    let bytes = reader(cx.work, with_deadline(chunks, next_user)).await?;

    let parse = move || -> io::Result<Due> {
        let mut digester = Digester::default();
        let mut due = Due::default();
        let mut due_bytes = 0;
        for row in read_directory(bytes) {
            let row = row?;
            digester.add(row.clone());
            let Kind::UserStored(mut user) = row else { continue };
            if user.id > after && u64::from(user.id) < next_user && anonymize::user(&mut user) {
                due.has_more = due_bytes >= BYTES_MAX;
                due_bytes += user.encoded_len();
                due.users.extend((!due.has_more).then_some(user));
            }
        }
        if digester.finish().sha256[..] != header.digest[..] {
            return Err(io::Error::other("its rows do not have the announced digest"));
        }
        Ok(due)
    };
    Ok(cx.work.run(parse).await??)
}
