//! Requests for scripts of AtomJump's plugins: passed to the own AtomJump server of a volunteer whom the operator trusts. Owns who is
//! asked, and that a script is asked once; never knows what it says.

use std::time::Duration;

use bytes::Bytes;
use loop_atomjump::{Role, anonymize, names_recipient};
use loop_hub_consensus::log::AgreedLog;
use loop_hub_fleet::mesh::{
    Mesh,
    presence::{PeerLocation, Presence},
};
use loop_hub_gateway::{AccessRefusal, Asker, CallError, Script};
use loop_net::live::Live;
use loop_proto::{
    ids::{ForumKey, PeerId},
    plugins::SAID_BYTES_MAX,
    sites::Scope,
    v1::{self, rows_request::Kind},
};
use loop_raft_store::machine::HubState;
use tokio::time::{Instant, timeout_at};

use crate::{access::named_site, settings::ChatSettings};

/// Peers that one request may go to: the second one where the first has not asked its script.
const PEERS_MAX: usize = 2;
/// Longest wait for one of them, a little longer than it waits for its script.
const PEER_TIMEOUT: Duration = Duration::from_secs(4);

const NOT_TRUSTED: CallError = CallError::NotNow(
    "this request is about a private message or a private chat, and the operator trusts no machine with plugins to see those",
);

/// Where plugins are.
pub struct Plugins {
    /// This has the peers that the operator has named.
    pub settings: Live<ChatSettings>,
    /// Whose requests they are.
    pub log: AgreedLog,
    /// The way to peers.
    pub mesh: Mesh,
}

type Found = (PeerId, PeerLocation);

impl Plugins {
    /// Returns what the script at `path` says, at the latest at `deadline`.
    pub async fn ask(
        &self,
        asker: Asker,
        path: String,
        script: Script,
        deadline: Instant,
    ) -> Result<Bytes, CallError> {
        let site = self.log.read(|state| named_site(state, asker.forum_name()?));
        let key = asker.forum_key();
        // What another site's page, or a message, has made a browser send is nobody's.
        let session_id = if asker.client.is_foreign { String::new() } else { asker.client.session_id };
        let user = |state: &HubState| state.session(&session_id).map(|session| session.user_id);
        let user_id = if session_id.is_empty() { None } else { self.log.find(deadline, user).await? };
        // A script reads the forum's tables by itself.
        let is_shut_out = |state: &HubState| {
            state.visitor(&session_id, key.and_then(|key| state.forum_by_key(key))).role == Role::ShutOut
        };
        if self.log.find(deadline, |state| (!is_shut_out(state)).then_some(())).await?.is_none() {
            return Err(AccessRefusal::Closed.into());
        }
        let holders = self.log.read(|state| {
            let forum = state.forum(state.forum_by_key(key?)?)?;
            Some(forum.serving().collect::<Vec<_>>())
        });
        // The forum may have been closed to the public a moment ago, through another hub.
        if key.is_some() {
            self.log.fresh(deadline).await?;
        }
        let allowed: Vec<PeerId> = self.log.read(|state| {
            let is_public =
                !names_recipient(&script.params) && key.is_none_or(|key| is_for_volunteers(state, key, site));
            self.settings
                .plugin_peers
                .iter()
                .copied()
                .filter(|peer| is_public || state.is_trusted(*peer))
                .collect()
        });
        if allowed.is_empty() && !self.settings.plugin_peers.is_empty() {
            return Err(NOT_TRUSTED);
        }
        let peers = able(&self.mesh.presence, &allowed, &holders.unwrap_or_default());
        let asked = v1::PluginCall {
            script: path,
            query: anonymize::form(&script.query).into(),
            form: anonymize::form(&script.form).into(),
            session_id,
            user_id: user_id.unwrap_or(0),
        };
        first_answer(&self.mesh, peers, &asked, deadline).await
    }
}

/// Returns whether volunteers may read a forum. One that does not exist yet is judged by the `site` that it would join.
fn is_for_volunteers(state: &HubState, key: ForumKey, site: Option<Scope>) -> bool {
    let confinement = state.confinement_of(key, site);
    let is_at_desk = site.is_some_and(|site| state.sites().is_desk(site));
    let forum = state.forum_by_key(key).and_then(|id| state.forum(id));
    !confinement.confined
        && !confinement.members_only
        && !is_at_desk
        && forum.is_none_or(|forum| state.is_open_to_all(forum))
}

/// Those of `named` that can answer: first who has the forum that it is about, else as they are named. Plugins keep what they know where
/// they run, so the same one is asked each time.
fn able(presence: &Presence, named: &[PeerId], holders: &[PeerId]) -> Vec<Found> {
    let mut found = presence.find_all(named.iter().copied());
    found.retain(|(_, at)| at.status().is_some_and(|status| status.plugins));
    found.sort_by_key(|(peer, _)| !holders.contains(peer));
    found
}

/// What a script does, it does once: another peer is asked only where one says that it has not begun.
async fn first_answer(
    mesh: &Mesh,
    peers: Vec<Found>,
    asked: &v1::PluginCall,
    deadline: Instant,
) -> Result<Bytes, CallError> {
    for (peer, at) in peers.into_iter().take(PEERS_MAX) {
        let kind = Some(Kind::Plugin(asked.clone()));
        let request = v1::RowsRequest { kind, ..Default::default() };
        let until = deadline.min(Instant::now() + PEER_TIMEOUT);
        match timeout_at(until, mesh.ask_rows(peer, &at, request)).await {
            Ok(Some(reply)) if reply.refused => {
                tracing::debug!(%peer, "a peer cannot ask a plugin's script now, or has none of that name");
            }
            Ok(Some(v1::RowsReply { said: Some(said), .. })) if said.len() <= SAID_BYTES_MAX => {
                return Ok(said);
            }
            _ => return Err(CallError::Timeout),
        }
    }
    Err(CallError::NotNow("no machine that has this plugin can be asked at the moment"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use loop_hub_fleet::mesh::test_util::{connect, lone_mesh};

    fn id(peer: u32) -> PeerId {
        PeerId::new(peer).unwrap()
    }

    #[test]
    fn only_peers_that_the_operator_has_named_are_asked_and_those_first_that_have_the_forum() {
        let presence = Presence::default();
        let peer = |peer_id: u32| {
            let status = Some(v1::PeerStatus { plugins: peer_id != 4, ..Default::default() });
            v1::PresentPeer { peer_id, status, ..Default::default() }
        };
        presence
            .merge_remote(2, v1::PeerPresence { peers: (1..=5).map(peer).collect(), ..Default::default() });
        let asked = |named: &[u32], holders: &[u32]| -> Vec<u32> {
            let ids = |peers: &[u32]| peers.iter().map(|peer| id(*peer)).collect::<Vec<_>>();
            let found = able(&presence, &ids(named), &ids(holders));
            found.into_iter().map(|(peer, _)| peer.get()).collect()
        };
        assert_eq!(asked(&[5, 4, 1, 9], &[]), [5, 1], "but for who has no plugins, or is away");
        assert_eq!(asked(&[5, 1], &[3, 1]), [1, 5]);
        assert!(asked(&[], &[1]).is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn a_script_that_was_asked_is_not_asked_again_elsewhere() {
        let mesh = lone_mesh();
        let said = |said: &'static str| v1::RowsReply { said: Some(said.into()), ..Default::default() };
        let refused = v1::RowsReply { refused: true, ..Default::default() };
        for (first, second, comes_to) in [
            (said("one"), said("two"), Ok("one")),
            (refused, said("two"), Ok("two")),
            (v1::RowsReply::default(), said("two"), Err(CallError::Timeout)),
        ] {
            let first = connect(&mesh, 1, move |_| Some(first.clone()));
            let second = connect(&mesh, 2, move |_| Some(second.clone()));
            let peers = mesh.presence.find_all([first, second]);
            let deadline = Instant::now() + Duration::from_secs(60);
            let answer = first_answer(&mesh, peers, &v1::PluginCall::default(), deadline).await;
            assert_eq!(answer, comes_to.map(Bytes::from));
        }
    }
}
