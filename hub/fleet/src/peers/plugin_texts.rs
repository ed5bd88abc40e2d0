//! Lets the plugins of a peer change the text of a new message. The hub makes the markup itself, as for a typed text.

use bytes::Bytes;
use loop_proto::{
    ids::PeerId,
    v1::{self, fact::Kind},
};
use loop_raft_store::machine::{Record, changed_by_plugins};
use prost::Message;

use super::context::PeersContext;

/// Returns the facts to propose in place of those of a checked answer, if it has a text that counts.
pub(super) fn changed(cx: &PeersContext, peer: PeerId, open: &Record, answer: &v1::Answer) -> Option<Bytes> {
    let is_allowed = cx.config.plugin_peers.contains(&peer)
        && cx.log.read(|state| state.plugins_change_texts() && state.is_trusted(peer));
    let receipt = answer.receipt.clone().filter(|_| is_allowed)?;
    let text = Some(v1::PluginText::decode(receipt).ok()?.text).filter(|text| !text.is_empty())?;

    let mut facts = v1::Facts::decode(answer.facts.clone()).ok()?;
    let [v1::Fact { kind: Some(Kind::MessageStored(message)) }] = &mut facts.facts[..] else { return None };
    let Some(changed) = changed_by_plugins(open, message, &text) else {
        tracing::info!(%peer, "a message stays as it was typed, because a plugin has made it invisible or too long");
        return None;
    };
    *message = changed;
    Some(facts.encode_to_vec().into())
}
