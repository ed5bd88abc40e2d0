//! Academics' devices for operators: lists, invitations, bans and delisted papers.

use std::collections::BTreeMap;

use loop_devices::{
    circle::{INVITATION_PATH, Roster},
    core::{DeviceId, Line, PaperHash, to_hex},
};
use loop_net::{
    join_code::{JoinCode, SECRET_BYTES},
    tls::GroupKey,
};
use loop_proto::{
    sites::Scope,
    v1::{self, DeviceAction, command::Body},
};
use loop_raft_store::machine::{
    join_codes::VALID_MS_MAX,
    sites::{Entry, Kind, Value},
};
use tonic::Status;

use super::{
    changes::{caught_up, fresh, propose},
    context::AdminContext,
    device_registry::{self, change, entry_id, record_of, stored},
    refusal::Asked,
};

/// Of one reply.
const PAPERS_MAX: usize = 500;
const HOLDERS_MAX: usize = 10;
/// Fewer digits could name somebody else by a slip of the finger.
const DIGITS_MIN: usize = 8;

pub(super) async fn manage(
    cx: &AdminContext,
    request: v1::DevicesRequest,
) -> Result<v1::DevicesReply, Status> {
    let (action, subject) = (request.action(), request.subject.trim());
    let mut reply = v1::DevicesReply::default();
    match action {
        DeviceAction::Unspecified => {
            return Err(Status::invalid_argument("this hub does not know that action: upgrade it"));
        }
        DeviceAction::List => {
            reply.devices = devices(caught_up(cx).await).into_values().collect();
            reply.invitations = invitations(cx).iter().map(describe).collect();
        }
        DeviceAction::Papers => {
            let mut papers = papers(caught_up(cx).await, subject).into_values();
            reply.papers = papers.by_ref().take(PAPERS_MAX).collect();
            reply.more = papers.next().is_some();
        }
        DeviceAction::Invite => return invite(cx, subject, request.valid_ms).await,
        DeviceAction::Cancel => {
            fresh(cx).await?;
            let all = invitations(cx).into_iter().map(|entry| (to_hex(&entry.key.id), entry));
            let entry = one(subject, all, "open invitation", "list")?;
            commit(cx, change(None, Some(&entry))).await?;
            reply.invitations.push(describe(&entry));
        }
        DeviceAction::Ban | DeviceAction::Unban => {
            reply.devices.push(ban(cx, subject, action == DeviceAction::Ban).await?)
        }
        DeviceAction::Delist | DeviceAction::Relist => {
            reply.papers.push(delist(cx, subject, action == DeviceAction::Delist).await?)
        }
    }
    Ok(reply)
}

async fn commit(cx: &AdminContext, change: Body) -> Result<(), Status> {
    propose(cx, cx.log.new_request(), change, Asked::Devices, None).await
}

async fn invite(cx: &AdminContext, name: &str, valid_ms: u64) -> Result<v1::DevicesReply, Status> {
    if name.is_empty() || Line::<100>::try_from(name.to_owned()).is_err() {
        return Err(Status::invalid_argument("a member's name is one line of 1 to 100 bytes"));
    }
    if !(1..=VALID_MS_MAX).contains(&valid_ms) {
        return Err(Status::invalid_argument("an invitation is valid for 366 days at most"));
    }
    let url =
        cx.chat.public_url().ok_or_else(|| Status::failed_precondition("this hub has no --public-url"))?;
    // A device knows its hub by the certificate for browsers, so the place of the group's key is secret too.
    let (mut secret, mut more) = ([0; SECRET_BYTES], [0; 16]);
    cx.io.fill_random(&mut secret);
    cx.io.fill_random(&mut more);
    let code = JoinCode::new(secret, GroupKey::of(&more)).to_string();

    let value = Value::DeviceInvitation(v1::DeviceInvitation { name: name.to_owned() });
    let entry =
        Entry::new(Scope::GROUP, entry_id(&code), value).until((cx.log.now().0 + valid_ms).div_ceil(1000));
    let invitations = vec![describe(&entry)];
    commit(cx, change(Some(entry), None)).await?;
    // The link may be used at once.
    caught_up(cx).await;
    tracing::info!("an operator has invited a device to the circle");
    Ok(v1::DevicesReply { invitations, link: format!("{url}{INVITATION_PATH}#{code}"), ..Default::default() })
}

async fn ban(cx: &AdminContext, typed: &str, is_banned: bool) -> Result<v1::DeviceInfo, Status> {
    fresh(cx).await?;
    let mut known = devices(cx);
    // A whole key names a device also if the hubs do not know it.
    let device = match typed.parse::<DeviceId>() {
        Ok(device) => device,
        Err(_) => one(typed, known.keys().map(|id| (id.to_string(), *id)), "device", "list")?,
    };
    let record = cx.log.read(|state| record_of(state, device));
    // It is stored also if it is no change here: devices may know of a decision that a restore has lost.
    let ban_changed_at_ms = cx.log.now().0.max(record.ban_changed_at_ms + 1);
    let value = Value::Device(Box::new(v1::DeviceRecord { is_banned, ban_changed_at_ms, ..record }));
    commit(cx, change(Some(Entry::new(Scope::GROUP, entry_id(device.0), value)), None)).await?;
    tracing::warn!(%device, is_banned, "an operator has decided on a device's ban");
    let info = known.remove(&device).unwrap_or_default();
    Ok(v1::DeviceInfo { id: device.to_string(), is_banned, is_online: info.is_online && !is_banned, ..info })
}

async fn delist(cx: &AdminContext, typed: &str, is_delisted: bool) -> Result<v1::PaperInfo, Status> {
    fresh(cx).await?;
    let mut known = papers(cx, "");
    let paper = match typed.parse::<PaperHash>() {
        Ok(paper) if is_delisted => paper,
        _ => one(typed, known.keys().map(|id| (id.to_string(), *id)), "paper", "papers")?,
    };
    let id = entry_id(paper.0);
    let before = cx.log.read(|state| match stored(state, Kind::Paper, id).map(|entry| &entry.value) {
        Some(Value::Paper(record)) => record.clone(),
        _ => v1::PaperRecord::default(),
    });
    if before.is_delisted != is_delisted {
        let changed_at_ms = cx.log.now().0.max(before.changed_at_ms + 1);
        let record = v1::PaperRecord { sha256: paper.0.to_vec().into(), is_delisted, changed_at_ms };
        commit(cx, change(Some(Entry::new(Scope::GROUP, id, Value::Paper(record))), None)).await?;
        tracing::warn!(%paper, is_delisted, "an operator has decided on a paper's listing");
    }
    Ok(v1::PaperInfo { id: paper.to_string(), is_delisted, ..known.remove(&paper).unwrap_or_default() })
}

/// The only one whose id begins with the digits that were typed. `hubctl device {command}` lists them.
fn one<T>(
    typed: &str,
    all: impl Iterator<Item = (String, T)>,
    what: &str,
    command: &str,
) -> Result<T, Status> {
    if typed.len() < DIGITS_MIN || !typed.bytes().all(|digit| digit.is_ascii_hexdigit()) {
        return Err(Status::invalid_argument(format!(
            "name the {what} by the first {DIGITS_MIN} or more digits of its id, as `hubctl device {command}` shows it"
        )));
    }
    let typed = typed.to_ascii_lowercase();
    let mut found = all.filter(|(id, _)| id.starts_with(&typed));
    match (found.next(), found.next()) {
        (Some((_, only)), None) => Ok(only),
        (None, _) => Err(Status::not_found(format!(
            "no {what} has the id {typed}; `hubctl device {command}` lists them"
        ))),
        (Some((first, _)), Some((second, _))) => Err(Status::invalid_argument(format!(
            "both {first} and {second} begin with {typed}: give more digits"
        ))),
    }
}

fn roster(cx: &AdminContext, kind: Kind) -> Roster {
    cx.log.read(|state| device_registry::roster(state.sites().of_kind(Scope::GROUP, kind)))
}

fn invitations(cx: &AdminContext) -> Vec<Entry> {
    let now_s = cx.log.now().seconds();
    cx.log.read(|state| {
        let all = state.sites().of_kind(Scope::GROUP, Kind::DeviceInvitation);
        all.filter(|entry| entry.expires_at_s > now_s).map(|entry| Entry::clone(entry)).collect()
    })
}

fn describe(entry: &Entry) -> v1::DeviceInvitationInfo {
    let name = if let Value::DeviceInvitation(invitation) = &entry.value {
        invitation.name.clone()
    } else {
        String::new()
    };
    v1::DeviceInvitationInfo { id: to_hex(&entry.key.id), name, expires_at_ms: entry.expires_at_s * 1000 }
}

/// Those that this hub has seen, the members, and the banned ones.
fn devices(cx: &AdminContext) -> BTreeMap<DeviceId, v1::DeviceInfo> {
    let mut all = BTreeMap::new();
    cx.chat.visit_devices(&mut |id, device, is_online| {
        let (name, papers) = (device.card.name.as_str().to_owned(), device.papers.len() as u32);
        all.insert(id, v1::DeviceInfo { id: id.to_string(), name, is_online, papers, ..Default::default() });
    });
    for (id, standing) in roster(cx, Kind::Device).devices {
        let info = all.entry(id).or_default();
        (info.id, info.is_member, info.is_banned) =
            (id.to_string(), standing.name.is_some(), standing.is_banned);
        if let Some(name) = standing.name {
            info.name = name.into();
        }
    }
    all
}

/// Those that match `words`. Of a delisted one, the hub may know only the hash, so it is found without words.
fn papers(cx: &AdminContext, words: &str) -> BTreeMap<PaperHash, v1::PaperInfo> {
    let mut all = BTreeMap::<PaperHash, v1::PaperInfo>::new();
    cx.chat.visit_devices(&mut |id, device, _| {
        for paper in device
            .papers
            .values()
            .filter(|paper| words.is_empty() || paper.matches(words, device.card.name.as_str()))
        {
            let info = all.entry(paper.hash).or_default();
            (info.id, info.title) = (paper.hash.to_string(), paper.title.as_str().to_owned());
            info.holders.extend((info.holders.len() < HOLDERS_MAX).then(|| id.to_string()));
        }
    });
    for hash in roster(cx, Kind::Paper).delisted {
        if words.is_empty() || all.contains_key(&hash) {
            let info = all.entry(hash).or_default();
            (info.id, info.is_delisted) = (hash.to_string(), true);
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use tonic::Code;

    use super::*;

    #[test]
    fn the_beginning_of_an_id_names_one_or_none() {
        let find = |typed| {
            let all = ["0123456789ab", "01234567ffff"].into_iter().map(str::to_owned).zip(1..);
            one(typed, all, "device", "list").map_err(|status| status.code())
        };
        assert_eq!([find("012345678"), find("01234567F")], [Ok(1), Ok(2)]);
        assert_eq!(find("ffffffff"), Err(Code::NotFound));
        assert_eq!(["", "0123", "01234567", "Ann Köll"].map(find), [Err(Code::InvalidArgument); 4]);
    }
}
