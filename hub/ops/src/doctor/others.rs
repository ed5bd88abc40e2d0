//! The way to each of the other hubs, dialled and greeted as the hub itself would.

use std::{net::SocketAddr, time::Duration};

use futures::future::join_all;
use loop_hub_consensus::{config::ConsensusConfig, group::Greet, membership::Identity};
use loop_net::{
    admin_token::authorized,
    channel,
    doctor::{Line, Step, clock, reach, time_of},
    group_secret::AttachSecret,
    io::Io,
    tls::{Authority, HubTls, Insecure, PlainText},
};
use loop_proto::v1::{
    self, admin_service_client::AdminServiceClient, raft_service_client::RaftServiceClient,
};
use tokio::time::timeout;
use tonic::{Code, Request, Status, metadata::MetadataMap, service::interceptor::InterceptedService};

/// How long an answer may take.
const ANSWERS_WITHIN: Duration = Duration::from_secs(4);
/// The most that is shown of what another hub says, characters.
const SAID_MAX: usize = 600;

/// This hub, as the others would see it.
struct Caller<'a> {
    own: v1::HubNode,
    secret: AttachSecret,
    plain: &'a Io,
    /// By TLS, if the settings have what that is made of.
    secure: Option<Io>,
}

/// What was found at each, with its address. `whose`: whose this hub's data folder is, if it has one.
pub async fn look(
    config: &ConsensusConfig,
    ops_listen: SocketAddr,
    plain: &Io,
    whose: Option<Identity>,
) -> Vec<(String, Line)> {
    let own = config.own_node();
    let own = match whose {
        Some(Identity { folder, group, .. }) => v1::HubNode { folder_id: folder, group_id: group, ..own },
        None => own,
    };
    let secure = with_tls(config, plain);
    let caller = Caller { own, secret: AttachSecret::new(config.group_secret.as_ref()), plain, secure };
    let hubs = caller.others(config, ops_listen).await;
    let found = join_all(hubs.iter().map(|(at, id)| caller.look(at, *id))).await;
    hubs.iter()
        .zip(found)
        .flat_map(|((at, _), lines)| lines.into_iter().map(move |line| (at.clone(), line)))
        .collect()
}

/// Asks the hub with these settings for the cluster's options. It returns none if that hub does not run.
pub async fn cluster_options(
    config: &ConsensusConfig,
    ops_listen: SocketAddr,
    plain: &Io,
) -> Vec<v1::OptionInForce> {
    let secure = with_tls(config, plain);
    let Ok(channel) = channel::connect_lazy(secure.as_ref().unwrap_or(plain), &ops_listen.to_string()) else {
        return Vec::new();
    };
    let request = authorized(Request::new(v1::ConfigureRequest::default()), Some(&config.admin_token));
    let mut hub = AdminServiceClient::new(channel);
    let answer = timeout(ANSWERS_WITHIN, hub.configure(request)).await;
    answer.ok().and_then(Result::ok).map(|reply| reply.into_inner().options).unwrap_or_default()
}

/// Returns a way to dial by the group's TLS, if the settings have the secret for it.
fn with_tls(config: &ConsensusConfig, plain: &Io) -> Option<Io> {
    config.group_secret.as_ref().map(|secret| {
        let before = config.group_secret_old.as_ref().map(Authority::of);
        let tls = HubTls::new(&Authority::of(secret), before.as_ref(), PlainText::Never);
        tls.expect("a certificate needs nothing but the secret").around(plain.clone())
    })
}

impl Caller<'_> {
    /// Where the other hubs are, and which is to be there; `None`: any of the group. The settings name the hubs of the first
    /// day, so this hub is asked who is in the group now, if it runs.
    async fn others(&self, config: &ConsensusConfig, ops_listen: SocketAddr) -> Vec<(String, Option<u64>)> {
        let members = self.members(config, ops_listen).await;
        let join = config.join.clone().filter(|_| members.is_none());
        let first = || config.cluster.iter().map(|(id, at)| (*id, at.hubs.clone())).collect();
        let mut others: Vec<(String, Option<u64>)> = members
            .unwrap_or_else(first)
            .into_iter()
            .filter(|(id, _)| *id != config.hub_id.get())
            .map(|(id, at)| (at, Some(id)))
            .collect();
        let join = join.filter(|member| others.iter().all(|(at, _)| at != member));
        others.extend(join.map(|member| (member, None)));
        others
    }

    /// Who is in the group by what this hub says, and where; `None`: it does not run, or is in none.
    async fn members(&self, config: &ConsensusConfig, ops_listen: SocketAddr) -> Option<Vec<(u64, String)>> {
        let at = ops_listen.to_string();
        let channel = channel::connect_lazy(self.secure.as_ref().unwrap_or(self.plain), &at).ok()?;
        let request = authorized(Request::new(v1::StatusRequest {}), Some(&config.admin_token));
        let mut hub = AdminServiceClient::new(channel);
        let status = timeout(ANSWERS_WITHIN, hub.status(request)).await.ok()?.ok()?.into_inner();
        let nodes = status.hubs.into_iter().filter_map(|hub| hub.node);
        let members: Vec<(u64, String)> = nodes.map(|node| (node.node_id, node.hub_addr)).collect();
        (!members.is_empty()).then_some(members)
    }

    /// What was found at `at`, where the hub `id` is to be; `None`: any of the group.
    async fn look(&self, at: &str, id: Option<u64>) -> Vec<Line> {
        let (steps, is_there) = reach(self.plain, self.secure.as_ref(), at).await;
        let mut lines: Vec<Line> = steps.iter().map(line).collect();
        if let Some(id) = id.filter(|_| is_there) {
            let (served, beside) = self.greet(at, id).await;
            lines.push(service(&served));
            let now_ms = i64::try_from(self.plain.now_ms()).unwrap_or(i64::MAX);
            let ahead_ms = time_of(&beside).map(|theirs_ms| now_ms.saturating_sub(theirs_ms));
            lines.extend(ahead_ms.map(|ahead_ms| {
                clock(ahead_ms, "that harms nothing as long as the clocks of most hubs are right")
            }));
        }
        lines
    }

    /// Asks something that every hub answers another one, and that changes nothing. Also what stands beside the answer.
    async fn greet(&self, at: &str, id: u64) -> (Result<(), Status>, MetadataMap) {
        let channel = match channel::connect_lazy(self.secure.as_ref().unwrap_or(self.plain), at) {
            Ok(channel) => channel,
            Err(error) => return (Err(Status::unknown(error.to_string())), MetadataMap::new()),
        };
        let greet = Greet::to_look(self.own.clone(), self.secret.clone(), id);
        let mut client = RaftServiceClient::new(InterceptedService::new(channel, greet));
        match timeout(ANSWERS_WITHIN, client.snapshot_progress(v1::SnapshotMeta::default())).await {
            Ok(Ok(answer)) => (Ok(()), answer.metadata().clone()),
            Ok(Err(status)) => {
                let beside = status.metadata().clone();
                (Err(status), beside)
            }
            Err(_) => (Err(Status::deadline_exceeded("it does not answer")), MetadataMap::new()),
        }
    }
}

fn line(step: &Step) -> Line {
    match step {
        Step::Encryption(Some(Err(Insecure::Stranger))) => Line::wrong(
            "encryption",
            "whoever answers there has another --group-secret than this hub",
            "give all hubs the same; if that is so, the address is another group's",
        ),
        _ => step.line(),
    }
}

/// What is said of how a hub answers this one.
fn service(served: &Result<(), Status>) -> Line {
    const WHAT: &str = "service";
    let Err(status) = served else {
        return Line::fine(WHAT, "it works with this hub");
    };
    let said: String = status.message().chars().filter(|c| !c.is_control()).take(SAID_MAX).collect();
    match status.code() {
        // These say what to do.
        Code::Unauthenticated | Code::PermissionDenied | Code::FailedPrecondition => {
            Line::wrong(WHAT, said, "")
        }
        Code::NotFound => Line::wrong(WHAT, said, "correct --cluster, which says where each hub is"),
        Code::Unimplemented => Line::wrong(
            WHAT,
            "hubs do not connect there",
            "that hub has another port for hubs, its --hub-listen: name it in --cluster as the third address of that hub",
        ),
        Code::Unavailable => Line::note(
            WHAT,
            format!("it cannot answer yet: {said}"),
            "hubs ask again by themselves; look again later",
        ),
        _ => Line::wrong(
            WHAT,
            format!("the call was cut off: {said}"),
            "look whether the port is right, and whether a proxy in between lets HTTP/2 through",
        ),
    }
}

#[cfg(test)]
mod tests {
    use loop_net::doctor::Verdict;

    use super::*;

    #[test]
    fn whoever_is_refused_is_told_why_and_another_hubs_words_spoil_no_line() {
        for (status, verdict, parts) in [
            (
                Status::not_found("h2 answers at this address, not h3"),
                Verdict::Wrong,
                ["h2 answers", "--cluster"],
            ),
            (Status::unauthenticated("this is not\n the secret: …"), Verdict::Wrong, ["not the secret", ""]),
            (Status::unimplemented(""), Verdict::Wrong, ["hubs do not connect", "--hub-listen"]),
            (Status::unavailable("yet to read"), Verdict::Note, ["yet to read", "later"]),
            (Status::internal("h2"), Verdict::Wrong, ["cut off", "HTTP/2"]),
        ] {
            let line = service(&Err(status));
            assert_eq!(line.verdict, verdict);
            assert!(line.said.contains(parts[0]) && line.remedy.contains(parts[1]), "{line:?}");
        }
    }
}
