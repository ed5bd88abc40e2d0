//! What a step of a history stands for: the command that comes of it at that point.

use bytes::Bytes;
use loop_atomjump::Executed;
use loop_proto::{
    ids::{ForumId, PeerId, TaskId},
    v1::{self, Endpoint, command::Body, fact::Kind},
};
use loop_raft_store::machine::{Forum, HubState, InvitationStatus, JoinStage};
use prost::Message;

use crate::{
    executor::{self, Copies},
    ops::{Asks, InvitationStep, Lie, Op, Pick, Replaced},
};

/// What a history's author sees of the state when he makes the next command.
pub struct View<'a> {
    pub state: &'a HubState,
    pub copies: &'a Copies,
    pub clock_ms: u64,
}

impl View<'_> {
    /// The command a step stands for, at this point of its history.
    pub fn command(&self, op: &Op) -> v1::Command {
        let (request, body) = match op {
            Op::Register { name, label } => (0, self.register(*name, *label)),
            Op::Open { key, replicas } => {
                let key = Bytes::from(vec![*key; 16]);
                let title = "a forum".to_owned();
                (
                    0,
                    Body::OpenForum(v1::OpenForum {
                        key,
                        title,
                        replicas: replicas.clone(),
                        ..Default::default()
                    }),
                )
            }
            Op::Append { forum, request, session, asks } => {
                (*request, self.append(*forum, *request, *session, *asks))
            }
            Op::Answer { forum, task, peer, epoch, proposal, lie } => {
                (*proposal, self.answer(*forum, *task, *peer, *epoch, *lie))
            }
            Op::Move { forum, to, epoch, proposal } => (
                *proposal,
                Body::MovePrimary(v1::MovePrimary {
                    forum_id: *forum,
                    to_peer: *to,
                    expected_epoch: self.epoch(*forum, *epoch),
                }),
            ),
            Op::Trim { through, kept } => {
                let durable_watermark = if *kept { self.state.newest() } else { *through };
                (0, Body::TrimTasks(v1::TrimTasks { through: *through, durable_watermark }))
            }
            Op::Invite { forum, target, source, replaces, proposal } => {
                (*proposal, self.invite(*forum, *target, *source, *replaces))
            }
            Op::Advance { forum, nth } => (0, self.advance(*forum, *nth)),
            Op::Step { forum, nth, peer, step } => (0, self.step(*forum, *nth, *peer, *step)),
            Op::Remove { forum, peer, passed, others_min } => {
                (0, self.remove(*forum, *peer, *passed, *others_min))
            }
            Op::Presence { peer, connected } => (0, presence(*peer, *connected)),
            Op::Confirm { forum, peer, audited } => (0, self.confirm(*forum, *peer, *audited)),
            Op::Reinstate { forum, peer } => (0, self.reinstate(*forum, *peer)),
            Op::Restart { forum, peer, proposal } => (
                *proposal,
                Body::RestartReplica(v1::RestartReplica {
                    forum_id: *forum,
                    peer_id: *peer,
                    missing_from: 0,
                    keeps_outdated: true,
                }),
            ),
            Op::Want { forum, replicas } => {
                let body = v1::SetForumReplicas { forum_id: *forum, replicas: *replicas };
                (0, Body::SetForumReplicas(body))
            }
            Op::Employ { peer, state } => {
                (0, Body::SetPeerState(v1::SetPeerState { peer_id: *peer, state: (*state).into() }))
            }
            Op::Close { forum, forced } => {
                (0, Body::CloseForum(v1::CloseForum { forum_id: *forum, forced: *forced }))
            }
            Op::Audit { forum, proposal } => {
                (*proposal, Body::AuditForum(v1::AuditForum { forum_id: *forum }))
            }
        };
        let request_id = Bytes::from(vec![request; 16]);
        v1::Command { request_id, at_ms: self.clock_ms, body: Some(body) }
    }

    fn forum(&self, forum: u32) -> Option<&Forum> {
        ForumId::new(forum).and_then(|id| self.state.forum(id))
    }

    fn epoch(&self, forum: u32, off: i8) -> u64 {
        self.forum(forum).map_or(1, |forum| forum.epoch.0).saturating_add_signed(off.into())
    }

    fn primary(&self, forum: u32) -> u32 {
        self.forum(forum).map_or(1, |forum| forum.primary.get())
    }

    fn register(&self, name: u8, label: u8) -> Body {
        let owner = format!("owner {label}");
        let secret_hash = Bytes::from(vec![name; 32]);
        Body::RegisterPeer(v1::RegisterPeer {
            name: format!("peer {name}"),
            secret_hash,
            owner,
            ..Default::default()
        })
    }

    /// What is asked follows from the request's number too, so that sessions change in one field and another.
    fn append(&self, forum: u32, request: u8, session: Option<u8>, asks: Asks) -> Body {
        let named = self.copies.unfinished(forum).next_back().map_or(2867, |message| message.id);
        let text = match request % 3 {
            0 => format!("message={request}&your_name=n{request}"),
            1 => format!("message={request}&lat={request}"),
            _ => format!("message=x&lon={request}&msg_id={request}"),
        };
        let typing = |typing: bool| if typing { "&typing=on" } else { "" };
        let (endpoint, params, named_message) = match asks {
            Asks::New { typing: is_typing } => (Endpoint::Shout, format!("{text}{}", typing(is_typing)), 0),
            Asks::GoOn { typing: is_typing } => {
                (Endpoint::Shout, format!("{text}&shout_id={named}{}", typing(is_typing)), named)
            }
            Asks::Hide { just_typing: true } => {
                (Endpoint::HideMessage, format!("mid={named}&just_typing=1"), 0)
            }
            Asks::Hide { just_typing: false } => (Endpoint::HideMessage, format!("mid={named}"), 0),
            Asks::Nonsense => (Endpoint::Index, "a".repeat(70_000 * usize::from(request % 2)), 0),
        };
        let session_id = session.map_or(String::new(), session_id);
        Body::AppendTask(v1::AppendTask {
            forum_id: forum,
            request: executor::request(endpoint, &params, &session_id),
            session_id,
            creates_message: matches!(asks, Asks::New { .. }),
            named_message,
            uploads: Vec::new(),
        })
    }

    fn answer(&self, forum: u32, task: Pick, peer: Option<u32>, epoch: i8, lie: Lie) -> Body {
        let oldest = || self.forum(forum).and_then(|forum| forum.oldest_open_task());
        let newest = || self.forum(forum).and_then(|forum| forum.open_tasks.last().copied());
        let task_id = match task {
            Pick::Oldest => oldest().map_or(1, |task| task.get()),
            Pick::Newest => newest().map_or(1, |task| task.get()),
            Pick::Number(task) => task,
        };
        let open = TaskId::new(task_id).and_then(|task| self.state.open_task(task));
        let open = open.and_then(|record| Some((record, record.task()?)));
        let mut made =
            open.map_or_else(Executed::default, |(record, task)| self.copies.execute(record, task));
        lie.tell(&mut made);
        let mut facts = v1::Facts { facts: made.facts }.encode_to_vec();
        if matches!(lie, Lie::NotFacts) {
            facts.extend([0xff, 0xff]);
        }
        Body::AnswerTask(v1::AnswerTask {
            task_id,
            forum_id: forum,
            peer_id: peer.unwrap_or_else(|| self.primary(forum)),
            epoch: self.epoch(forum, epoch),
            receipt: Some(made.receipt),
            facts: Bytes::from(facts),
            session: made.session,
            repeats: Vec::new(),
        })
    }

    fn invite(&self, forum: u32, target: Option<u32>, source: Option<u32>, replaces: Replaced) -> Body {
        let holds = |peer: u32| {
            let peer = PeerId::new(peer).expect("counted from 1");
            self.forum(forum).is_some_and(|forum| forum.replica(peer).is_some())
        };
        Body::InvitePeer(v1::InvitePeer {
            forum_id: forum,
            target: target.unwrap_or_else(|| (1..7).find(|peer| !holds(*peer)).unwrap_or(1)),
            source: source.unwrap_or_else(|| self.primary(forum)),
            replaces: match replaces {
                Replaced::Nobody => 0,
                Replaced::Primary => self.primary(forum),
                Replaced::Peer(peer) => peer,
            },
            cause: v1::InvitationCause::Balance.into(),
        })
    }

    /// The forum's joining replica of that number, or its newest known invitation, or none that exists.
    fn joining(&self, forum: u32, nth: u8) -> (u64, u32, Option<JoinStage>) {
        let joining = self.forum(forum).and_then(|forum| forum.joining().nth(nth.into()));
        if let Some(joining) = joining {
            return (joining.invitation.get(), joining.peer.get(), Some(joining.stage));
        }
        let mut known = self.state.invitations_newest_first();
        let known = known.find(|invitation| invitation.forum.get() == forum);
        known.map_or((1, 1, None), |invitation| (invitation.id.get(), invitation.target.get(), None))
    }

    fn advance(&self, forum: u32, nth: u8) -> Body {
        let step = match self.joining(forum, nth).2 {
            Some(JoinStage::Invited) | None => InvitationStep::Answer { accepted: true },
            Some(JoinStage::Seeding) => InvitationStep::Seed { whole: true },
            Some(JoinStage::CatchingUp) => InvitationStep::CutOver,
        };
        self.step(forum, nth, None, step)
    }

    fn step(&self, forum_id: u32, nth: u8, peer: Option<u32>, step: InvitationStep) -> Body {
        let (invitation_id, target, _) = self.joining(forum_id, nth);
        let peer_id = peer.unwrap_or(target);
        match step {
            InvitationStep::Answer { accepted } => Body::AnswerInvitation(v1::AnswerInvitation {
                forum_id,
                invitation_id,
                peer_id,
                accepted,
                reason: if accepted { 0 } else { v1::RejectReason::DiskFull.into() },
            }),
            InvitationStep::Seed { whole } => Body::SeedReplica(v1::SeedReplica {
                forum_id,
                invitation_id,
                peer_id,
                cursor: if whole { self.state.newest() } else { 0 },
            }),
            InvitationStep::CutOver => {
                Body::CutOver(v1::CutOver { forum_id, invitation_id, caught_up_through: self.state.newest() })
            }
            InvitationStep::Close { rejected } => {
                let status = if rejected { InvitationStatus::Rejected } else { InvitationStatus::Timeout };
                let status = v1::InvitationStatus::from(status).into();
                Body::CloseInvitation(v1::CloseInvitation { forum_id, invitation_id, status, reason: 0 })
            }
        }
    }

    fn remove(&self, forum_id: u32, peer: Option<u32>, passed: bool, others_min: u32) -> Body {
        let drains = self.forum(forum_id).and_then(|forum| forum.draining().next());
        let peer_id = peer.or(drains.map(PeerId::get)).unwrap_or(1);
        let passed = if passed { self.state.newest() } else { 0 };
        // What it does besides depends on nothing else.
        let differs = others_min % 2 == 1;
        Body::RemoveReplica(v1::RemoveReplica { forum_id, peer_id, passed, others_min, differs })
    }

    fn confirm(&self, forum_id: u32, peer: Option<u32>, audited: bool) -> Body {
        let replicas = self.forum(forum_id).map(|forum| forum.replicas.as_slice()).unwrap_or_default();
        let due = replicas.iter().find(|replica| replica.is_serving() && !replica.is_confirmed());
        let peer_id = peer.or(due.map(|replica| replica.peer.get())).unwrap_or(1);
        let audit_record =
            if audited { self.forum(forum_id).map_or(1, |forum| forum.newest_record) } else { 0 };
        Body::ConfirmReplica(v1::ConfirmReplica { forum_id, peer_id, audit_record })
    }

    fn reinstate(&self, forum_id: u32, peer: Option<u32>) -> Body {
        let drains = self.forum(forum_id).and_then(|forum| forum.draining().next());
        let peer_id = peer.or(drains.map(PeerId::get)).unwrap_or(1);
        Body::ReinstateReplica(v1::ReinstateReplica { forum_id, peer_id })
    }
}

impl Lie {
    fn tell(self, made: &mut Executed) {
        let message = made.facts.iter_mut().find_map(|fact| match &mut fact.kind {
            Some(Kind::MessageStored(message)) => Some(message),
            _ => None,
        });
        match (self, message) {
            (Self::None | Self::NotFacts, _) => {}
            (Self::NoFacts, _) => made.facts.clear(),
            (Self::FactsTwice, _) => made.facts.extend_from_within(..),
            (Self::OtherAuthor, Some(message)) => message.author_id = Some(9),
            (Self::OtherForum, Some(message)) => message.forum_id += 1,
            (Self::Finished, Some(message)) => message.status ^= 3,
            (Self::OtherAuthor | Self::OtherForum | Self::Finished, None) => {}
            (Self::Renamed, _) => {
                let name = Some("nobody".to_owned());
                made.session = Some(v1::SessionChange { name, ..Default::default() });
            }
            (Self::Receipt, _) => made.receipt.sid_json = Some("7".to_owned()),
        }
    }
}

fn session_id(id: u8) -> String {
    format!("session-{id}")
}

fn presence(peer: u32, connected: bool) -> Body {
    let (here, gone) = if connected { (vec![peer], vec![]) } else { (vec![], vec![peer]) };
    Body::NotePresence(v1::NotePresence { connected: here, away: gone })
}
