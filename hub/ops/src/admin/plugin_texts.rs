//! The switch that lets AtomJump's plugins change the texts of messages.

use loop_proto::v1::{self, extension::Command};
use tonic::Status;

use super::{
    changes::{fresh, fresh_once_founded, propose},
    context::AdminContext,
    refusal::Asked,
};

pub(super) async fn switch(cx: &AdminContext, allow: Option<bool>) -> Result<v1::PluginTextsReply, Status> {
    if allow == Some(true) && cx.fleet.plugin_peers.is_empty() {
        return Err(Status::failed_precondition(
            "no peer may run plugins, so none could change a text: first list one in the hubs' --plugin-peers",
        ));
    }
    if let Some(allow) = allow {
        fresh_once_founded(cx).await?;
        propose(cx, cx.log.new_request(), Command::AllowPluginTexts(allow), Asked::Bounds, None).await?;
        tracing::info!(allow, "an operator has decided whether plugins may change texts");
    }
    fresh(cx).await?;
    let listed = &cx.fleet.plugin_peers;
    Ok(cx.log.read(|state| v1::PluginTextsReply {
        is_allowed: state.plugins_change_texts(),
        listed_peers: listed.iter().map(|peer| peer.get()).collect(),
        trusted_peers: listed.iter().filter(|peer| state.is_trusted(**peer)).map(|peer| peer.get()).collect(),
    }))
}
