//! How much this peer keeps in memory for others, against what it may. Every bound is held where the thing is kept.

use loop_net::sizes::ResourceUsage;

use super::{
    audits::{AUDITS_MAX, REPORTS_MAX},
    outbox::Outbox,
    peer::Peer,
    rows::Reads,
};

/// Tells whoever wants to know.
pub fn tell(peer: &Peer, outbox: &Outbox, reads: &Reads) {
    let audits = (peer.audits.0.max_capacity() - peer.audits.0.capacity(), AUDITS_MAX);
    let reported = (peer.reported.len(), REPORTS_MAX);
    let single = [
        ("audits", audits),
        ("audits_reported", reported),
        ("copies_kept", peer.giving.held()),
        ("forum_filters", peer.reader.filters.held()),
        ("forums_warming", peer.driver.warming().held()),
    ];
    let all = peer.driver.replica().held().into_iter();
    let all = all.chain(outbox.held()).chain(reads.held()).chain(single).chain(peer.driver.traces().held());
    (peer.transfer.io.sizes)(&all.map(|(what, held)| ResourceUsage::new(what, held)).collect::<Vec<_>>());
}
