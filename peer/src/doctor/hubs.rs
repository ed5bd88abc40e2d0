//! The way to one hub, step by step, dialled as the peer dials it. It ends at the first step that fails.

use loop_net::doctor::{reach, time_of};
use loop_proto::{credentials::VERSION, ids::PeerId};
use tonic::{Code, metadata::MetadataMap};

use super::finding::AtHub;
use crate::{
    config::{Config, HubAddr, JoinToken},
    identity::PeerSecret,
    io::Io,
    said,
    session::{
        link::{Caller, Link, LinkError, Me},
        secured::secured_to_look,
    },
    standing::Standing,
};

/// What was found at a hub, for the peer `member` or, if it has not joined, for who has the token.
pub async fn look(
    config: &Config,
    io: &Io,
    member: Option<&(PeerId, PeerSecret)>,
    hub: &HubAddr,
) -> Vec<AtHub> {
    let secured = secured_to_look(io.clone(), config);
    let secure = config.hubs_key.is_some().then_some(&secured.net);
    let (steps, is_there) = reach(&io.net, secure, hub.as_str()).await;
    let mut found: Vec<AtHub> = steps.into_iter().map(AtHub::Way).collect();
    if is_there {
        ask(config, &secured, member, hub, &mut found).await;
    }
    found
}

/// Asks the hub what the peer asks first, and looks at what stands beside the answer.
async fn ask(
    config: &Config,
    io: &Io,
    member: Option<&(PeerId, PeerSecret)>,
    hub: &HubAddr,
    found: &mut Vec<AtHub>,
) {
    let has_joined = member.is_some();
    let mut link = match Link::dial(io, hub).await {
        Ok(link) => link,
        Err(error) => return found.push(AtHub::Service { has_joined, served: Err(error) }),
    };
    let token = config.join_token.as_ref().map(JoinToken::expose);
    let caller = match member {
        Some((id, secret)) => Caller::Member(Me(*id, secret.clone())),
        None => Caller::Newcomer(token.unwrap_or_default()),
    };
    let tried = link.try_out(caller).await;
    let served = match tried.served {
        // The token was taken; what was lacking is a secret.
        Err(LinkError::Refused(status)) if !has_joined && status.code() == Code::InvalidArgument => Ok(()),
        served => served,
    };
    let member = member.filter(|_| served.is_ok());
    if let Some(refusal) = member.and_then(|_| refused_greeting(config)) {
        found.push(AtHub::TurnedAway(refusal));
    } else if has_joined || token.is_some() {
        // A missing token has been reported already.
        found.push(AtHub::Service { has_joined, served });
    }
    if let Some((id, secret)) = member {
        found.extend(link.try_stream(Me(*id, secret.clone())).await.map(AtHub::LongCalls));
    }
    let now_ms = i64::try_from(io.net.now_ms()).unwrap_or(i64::MAX);
    found.extend(time_of(&tried.beside).map(|theirs_ms| AtHub::Clock(now_ms.saturating_sub(theirs_ms))));
    found.extend(word(&tried.beside, VERSION).map(|version| AtHub::Version(version.to_owned())));
}

/// Why the peer's last greeting was refused. The doctor cannot greet a hub itself, because it would take the running peer's place.
fn refused_greeting(config: &Config) -> Option<String> {
    let trouble = Standing::load(&config.data_dir)?.trouble?;
    [said::TURNED_AWAY, said::COPIED].iter().any(|words| trouble.contains(words)).then_some(trouble)
}

fn word<'a>(beside: &'a MetadataMap, name: &str) -> Option<&'a str> {
    beside.get(name)?.to_str().ok()
}
