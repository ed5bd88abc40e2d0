//! What a peer or a program shows with each of its calls, in the call's metadata: a hub knows who speaks before it reads a body.
//!
//! Never says whether it is right.

use bytes::Bytes;
use tonic::{
    Request,
    metadata::{BinaryMetadataValue, MetadataMap},
};

/// The header of the volunteers' token.
const JOIN_TOKEN: &str = "loop-join-token-bin";
/// The header of a peer's id and secret.
const PEER: &str = "loop-peer-bin";

/// The header in which a peer says its version if it wants to be told the hub's, in the same header.
pub const VERSION: &str = "loop-version";

/// The header in which a program says whose session it speaks for, and in which a browser's page is told its next one.
pub const SESSION: &str = "loop-session";

/// The header in which a client of the JSON API states whose session it believes to have.
pub const USER: &str = "loop-user";

/// The header of a proof of work that a site asks for, and the one in which a program asks for it or gives its solution.
pub const CHALLENGE: &str = "loop-challenge";
/// See [`CHALLENGE`].
pub const PROOF: &str = "loop-proof";

/// The id of the site in which a call means its forum to be. It is also a parameter of AtomJump's requests.
pub const SITE: &str = "loop-site";

/// The header of a work stream that identifies the peer's machine, as a decimal number.
pub const MACHINE: &str = "loop-machine";

/// A peer that has lost its database opens a work stream with this header, only to say so.
pub const NO_DATABASE: &str = "loop-no-database";

/// The header in which an operator addresses a forum by its key, in place of its name. Only the operators' port reads it.
pub const FORUM_KEY: &str = "loop-forum-key-bin";

/// A request to join, with the volunteers' token.
pub fn with_join_token<T>(message: T, token: &str) -> Request<T> {
    with(message, JOIN_TOKEN, token.as_bytes())
}

/// A call of the peer that has this id and secret.
pub fn with_peer<T>(message: T, peer_id: u32, secret: &[u8]) -> Request<T> {
    with(message, PEER, &[&peer_id.to_be_bytes(), secret].concat())
}

fn with<T>(message: T, header: &'static str, shown: &[u8]) -> Request<T> {
    let mut request = Request::new(message);
    let mut value = BinaryMetadataValue::from_bytes(shown);
    value.set_sensitive(true);
    request.metadata_mut().insert_bin(header, value);
    request
}

/// The token shown by whoever wants to join.
pub fn join_token(shown: &MetadataMap) -> Option<Bytes> {
    shown.get_bin(JOIN_TOKEN)?.to_bytes().ok()
}

/// The id and the secret shown by a peer.
pub fn peer(shown: &MetadataMap) -> Option<(u32, Bytes)> {
    let shown = shown.get_bin(PEER)?.to_bytes().ok()?;
    let id = shown.first_chunk().copied().map(u32::from_be_bytes)?;
    Some((id, shown.slice(size_of::<u32>()..)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_shown_is_what_was_given_and_is_not_printed() {
        let joins = with_join_token((), "tokens may have ümlauts");
        assert_eq!(join_token(joins.metadata()).unwrap(), "tokens may have ümlauts");
        assert_eq!(peer(joins.metadata()), None);
        let calls = with_peer((), 70_000, &[7; 32]);
        assert_eq!(peer(calls.metadata()), Some((70_000, Bytes::from_static(&[7; 32]))));
        assert!(format!("{calls:?}{joins:?}").matches("Sensitive").count() == 2, "{calls:?}");
    }

    #[test]
    fn a_value_that_is_cut_short_is_nobody() {
        let calls = with((), PEER, &[1, 2, 3]);
        assert_eq!(peer(calls.metadata()), None);
        assert_eq!(join_token(calls.metadata()), None);
    }
}
