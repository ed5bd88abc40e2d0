//! The result of a change, and where to follow its progress.

use loop_proto::v1;
use serde::Serialize;

use super::{
    super::{names::Names, table::Width},
    BlockedView, View,
};

/// A message that was written.
#[derive(Debug, Serialize)]
pub struct Posted {
    pub id: u32,
}

impl View for Posted {
    fn text_within(&self, _now_ms: u64, _width: Width) -> String {
        format!("message {} is written\n", self.id)
    }
}

/// A peer was invited to a forum.
#[derive(Debug, Serialize)]
pub struct Invited {
    pub forum: u32,
    pub invitation: u64,
}

impl View for Invited {
    fn text_within(&self, _now_ms: u64, _width: Width) -> String {
        format!(
            "f{}: invitation t{} is under way; `hubctl migrations --watch` shows how far it is\n",
            self.forum, self.invitation
        )
    }
}

/// A hub has left the group.
#[derive(Debug, Serialize)]
pub struct HubRemoved {
    pub hub: u64,
    /// Who is in it now.
    pub staying: Vec<u64>,
    /// How many of those have a vote.
    #[serde(skip)]
    pub voters: usize,
}

impl HubRemoved {
    /// What it means that so many with a vote stay, in a sentence; `None`: nothing that need be said.
    pub fn warning(voters: usize) -> Option<String> {
        match voters {
            // The hubs refuse that.
            0 => None,
            1 => Some("With one hub all stops when it does: add two".to_owned()),
            2 => Some("With two hubs neither may fail: add one soon".to_owned()),
            even if even % 2 == 0 => {
                Some(format!("{even} hubs bear no more failures than {}: add one soon", even - 1))
            }
            _ => None,
        }
    }
}

impl View for HubRemoved {
    fn text_within(&self, _now_ms: u64, _width: Width) -> String {
        let staying: Vec<String> = self.staying.iter().map(|hub| format!("h{hub}")).collect();
        let warning = Self::warning(self.voters).map(|warning| format!("{warning} (`loop-hub --join`)\n"));
        format!(
            "h{} is out of the group for ever, which is {} now; it stops by itself\n\
             Never start it on its old data again, nor an empty one under its number\n{}",
            self.hub,
            staying.join(", "),
            warning.unwrap_or_default()
        )
    }
}

/// A forum shall have another number of replicas.
#[derive(Debug, Serialize)]
pub struct ReplicasChanged {
    pub forum: u32,
    /// 0: as many as the hubs' default.
    pub replicas: u32,
    /// Why that cannot be met now.
    pub blocked: Option<BlockedView>,
    /// The hubs run with `--balance false`.
    pub by_hand: bool,
}

const BY_HAND: &str = "the hubs run with --balance false, so no copy moves until `hubctl plan --carry-out`";
/// Blocked forums that the answer to a command explains in text.
const BLOCKED_SHOWN: usize = 3;

impl View for ReplicasChanged {
    fn text_within(&self, _now_ms: u64, width: Width) -> String {
        let wanted = match self.replicas {
            0 => "as many replicas as the hubs' default".to_owned(),
            1 => "1 replica".to_owned(),
            many => format!("{many} replicas"),
        };
        let forum = self.forum;
        match &self.blocked {
            None if self.by_hand => width.wrap(&format!("f{forum} shall have {wanted}; {BY_HAND}"), 0),
            None => format!("f{forum} shall have {wanted}; `hubctl plan` shows what will be done for it\n"),
            Some(blocked) => {
                format!(
                    "f{forum} shall have {wanted}, which cannot be met now\n{}",
                    width.wrap(&blocked.sentence(), 2)
                )
            }
        }
    }
}

/// A forum has another owner.
#[derive(Debug, Serialize)]
pub struct OwnerChanged {
    pub forum: u32,
    /// Unset: nobody's.
    pub owner: Option<String>,
    #[serde(flatten)]
    pub invitation: Option<super::OwnerInvitation>,
}

impl View for OwnerChanged {
    fn text_within(&self, _now_ms: u64, _width: Width) -> String {
        if let Some(invitation) = &self.invitation {
            return format!("f{} has no owner yet.\n{}", self.forum, invitation.text());
        }
        match &self.owner {
            Some(owner) => format!("f{} is {owner}'s, who may change its password and title\n", self.forum),
            None => format!("f{} is nobody's\n", self.forum),
        }
    }
}

/// Others write in a forum than before.
#[derive(Debug, Serialize)]
pub struct WritersChanged {
    pub forum: u32,
    /// Only its owner and subscribers do.
    pub read_only: bool,
}

impl View for WritersChanged {
    fn text_within(&self, _now_ms: u64, _width: Width) -> String {
        let who = if self.read_only { "only its owner and subscribers" } else { "everybody who can read it" };
        format!("{who} can write in f{} now\n", self.forum)
    }
}

/// An account has another password.
#[derive(Debug, Serialize)]
pub struct PasswordReset {
    pub email: String,
    pub password: String,
}

impl View for PasswordReset {
    fn text_within(&self, _now_ms: u64, _width: Width) -> String {
        format!("{}'s password is now {}\n", self.email, self.password)
    }
}

/// A forum is deleted everywhere.
#[derive(Debug, Serialize)]
pub struct ForumClosed {
    pub forum: u32,
    /// How many messages were ever finished in it, those that were deleted before included.
    messages: u64,
    unfinished: u64,
    open_tasks: u64,
    /// How many peers have a copy, or one on its way.
    copies: usize,
}

impl ForumClosed {
    /// What goes with the forum, as it is now.
    pub fn of(forum: &v1::ForumInfo) -> Self {
        let assignment = forum.assignment.clone().unwrap_or_default();
        let v1::Assignment { replicas, joining, draining, .. } = assignment;
        Self {
            forum: forum.forum_id,
            messages: forum.messages_finished,
            unfinished: forum.messages_unfinished,
            open_tasks: forum.open_tasks,
            copies: replicas.len() + joining.len() + draining.len(),
        }
    }

    /// What closing it would mean.
    pub fn warning(&self) -> String {
        format!(
            "f{} is deleted for ever, on all {} peers that have it: up to {} messages, {} more that somebody types, and {} \
             requests that nobody has answered yet.",
            self.forum, self.copies, self.messages, self.unfinished, self.open_tasks
        )
    }
}

impl View for ForumClosed {
    fn text_within(&self, _now_ms: u64, _width: Width) -> String {
        format!(
            "f{} is closed, with up to {} messages; the {} peers that have copies delete them, those that are away when they \
             are back\n",
            self.forum, self.messages, self.copies
        )
    }
}

/// Something shall become of a peer.
#[derive(Debug, Serialize)]
pub struct PeerChanged {
    peer: u32,
    name: Option<String>,
    state: &'static str,
    /// What it held when this was asked, copies on their way to it included.
    forums: Option<u32>,
    /// Forums that no other peer can take from it.
    blocked: Vec<BlockedView>,
    /// The hubs run with `--balance false`.
    by_hand: bool,
    #[serde(skip)]
    problem: Option<String>,
    #[serde(skip)]
    means: String,
    #[serde(skip)]
    shown: String,
}

impl PeerChanged {
    pub fn new(peer: u32, to: v1::PeerState, reply: &v1::ChangePeerStateReply, names: &Names) -> Self {
        let blocked: Vec<_> = reply.blocked.iter().map(|blocked| BlockedView::new(blocked, names)).collect();
        let forums = names.get(peer).map(|info| info.forums + info.joining);
        let (order, held) = (names.typed(peer), forums.map_or_else(|| "its forums".to_owned(), held));
        let means = match to {
            v1::PeerState::Active => names.get(peer).map_or("it takes forums", resumed).to_owned(),
            v1::PeerState::Paused => format!("it keeps {held} and gets nothing new"),
            v1::PeerState::Draining if forums == Some(0) => {
                names.get(peer).map_or("", drained_without_forums).to_owned()
            }
            v1::PeerState::Draining if !blocked.is_empty() => {
                "it gets nothing new, but cannot be emptied".to_owned()
            }
            v1::PeerState::Draining if reply.by_hand => format!("it gets nothing new; {BY_HAND}"),
            v1::PeerState::Draining => format!(
                "others take over {held}, one after another; `hubctl peer drain {order} --watch` stays until that is done"
            ),
            v1::PeerState::Removed if !blocked.is_empty() => format!(
                "its connections are refused, and forums lack a copy until a peer is added or started; `hubctl peer resume \
                 {order}` takes it back"
            ),
            v1::PeerState::Removed if reply.by_hand => {
                format!("its connections are refused; {BY_HAND}; `hubctl peer resume {order}` takes it back")
            }
            v1::PeerState::Removed => format!(
                "its connections are refused, and others get copies of {held} from those who have some (`hubctl plan`); \
                 `hubctl peer resume {order}` takes it back"
            ),
            v1::PeerState::Unspecified => "the hubs decide".to_owned(),
        };
        let sole =
            names.get(peer).filter(|_| to == v1::PeerState::Removed).map_or(0, |info| info.sole_copies);
        let means = match sole_copies_text(sole) {
            Some(loss) => format!("{means}. It has {loss}"),
            None => means,
        };
        let name = names.name(peer).map(ToOwned::to_owned);
        let shown = names.with_id(peer);
        // A removal has its effect without a successor. A drain does not.
        let problem = blocked.first().filter(|_| to == v1::PeerState::Draining).map(|first| {
            let more = if blocked.len() > 1 { " and other forums" } else { "" };
            format!(
                "the drain of {shown} is stuck: no other peer can take f{}{more}. It continues when one can: add or start a \
                 peer, or cancel it with `hubctl peer resume {order}`",
                first.forum
            )
        });
        Self { peer, name, state: to.word(), forums, blocked, by_hand: reply.by_hand, problem, means, shown }
    }

    /// Why the command has failed to have its effect.
    pub fn problem(&self) -> Option<String> {
        self.problem.clone()
    }
}

/// Says what `peer drain` means for a peer that has no forums.
const fn drained_without_forums(info: &v1::PeerInfo) -> &'static str {
    if info.keeps_archive {
        "it keeps its copy of the archive until another peer has a current one, so keep it running"
    } else if info.files > 0 {
        "it gets nothing new, and others take over its images and files"
    } else {
        "it holds nothing and gets nothing new"
    }
}

/// What `peer resume` means for this peer. Its state is only one of the conditions for getting forums.
fn resumed(info: &v1::PeerInfo) -> &'static str {
    if info.archive_only {
        "it gets the archive, and no forums"
    } else if info.suspended_ms > 0 {
        "it is still suspended, and takes forums when that is over or `hubctl peer trust` ends it"
    } else if info.connected_to.is_none() {
        "it is not connected, and takes forums when it is"
    } else if info.disk_short {
        "its disk is nearly full or refuses writes, and it takes forums when that has ended"
    } else {
        "it takes forums"
    }
}

/// What is lost with a peer that has so many forums alone; nothing for none.
pub fn sole_copies_text(forums: u32) -> Option<String> {
    let (forums, them) = match forums {
        0 => return None,
        1 => ("1 forum".to_owned(), "it"),
        many => (format!("{many} forums"), "them"),
    };
    Some(format!(
        "THE ONLY COPY KNOWN TO BE UP TO DATE of {forums}: without it, messages in {them} may be lost"
    ))
}

fn held(forums: u32) -> String {
    match forums {
        0 => "nothing".to_owned(),
        1 => "its one forum".to_owned(),
        many => format!("its {many} forums"),
    }
}

impl View for PeerChanged {
    fn text_within(&self, _now_ms: u64, width: Width) -> String {
        let mut text = width.wrap(&format!("{} is {} now: {}", self.shown, self.state, self.means), 0);
        text.extend(
            self.blocked.iter().take(BLOCKED_SHOWN).map(|blocked| width.wrap(&blocked.sentence(), 2)),
        );
        if self.blocked.len() > BLOCKED_SHOWN {
            text += "`hubctl plan` shows more such forums\n";
        }
        text
    }
}

/// Nothing is held against a peer any more.
#[derive(Debug, Serialize)]
pub struct PeerTrusted {
    peer: u32,
    name: Option<String>,
    /// Whose it is, if that was said.
    owner: Option<String>,
    #[serde(skip)]
    shown: String,
}

impl PeerTrusted {
    pub fn new(peer: u32, owner: Option<String>, names: &Names) -> Self {
        Self { peer, name: names.name(peer).map(ToOwned::to_owned), owner, shown: names.with_id(peer) }
    }
}

impl View for PeerTrusted {
    fn text_within(&self, _now_ms: u64, width: Width) -> String {
        let shown = &self.shown;
        let text = match &self.owner {
            None => {
                format!(
                    "{shown} is trusted again: hubs let it in when it comes next, and its copies count unless it is on probation"
                )
            }
            Some(owner) => format!(
                "{shown} is trusted, and {owner}'s: its copies count as soon as if it had come by a join code"
            ),
        };
        width.wrap(&text, 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(forums: u32) -> Names {
        Names::new(vec![v1::PeerInfo { peer_id: 3, name: "attic".into(), forums, ..Default::default() }])
    }

    #[test]
    fn every_change_says_where_to_look_next() {
        assert!(Invited { forum: 12, invitation: 77 }.text(0).contains("t77"));
        let changed =
            |replicas| ReplicasChanged { forum: 12, replicas, blocked: None, by_hand: false }.text(0);
        assert!(changed(0).contains("default") && changed(1).contains("1 replica;"));
        let removed = PeerChanged::new(3, v1::PeerState::Removed, &Default::default(), &names(2));
        let text = removed.text_within(0, Width::WIDE);
        assert!(text.contains("p3 attic is removed now") && text.contains("its 2 forums"), "{text}");
        assert!(text.contains("hubctl peer resume attic"), "{text}");
        assert_eq!(
            serde_json::to_string(&removed).unwrap(),
            r#"{"peer":3,"name":"attic","state":"removed","forums":2,"blocked":[],"by_hand":false}"#
        );
        let trusted = |owner: Option<&str>| PeerTrusted::new(3, owner.map(ToOwned::to_owned), &names(2));
        assert!(trusted(None).text(0).starts_with("p3 attic is trusted again"));
        assert!(trusted(Some("ann")).text(0).starts_with("p3 attic is trusted, and ann's"));
        let empty = PeerChanged::new(3, v1::PeerState::Draining, &Default::default(), &names(0)).text(0);
        assert!(empty.contains("holds nothing"), "{empty}");
        let unknown = PeerChanged::new(9, v1::PeerState::Draining, &Default::default(), &names(0)).text(0);
        assert!(unknown.starts_with("p9 is draining now: others take over its forums"), "{unknown}");
    }

    #[test]
    fn a_blocked_forum_fails_a_drain_and_is_only_reported_by_a_removal() {
        let forum = v1::BlockedForum { forum_id: 12, needs: "one more copy".into(), ..Default::default() };
        let reply = v1::ChangePeerStateReply { blocked: vec![forum], by_hand: false };
        let [drained, removed] = [v1::PeerState::Draining, v1::PeerState::Removed]
            .map(|to| PeerChanged::new(3, to, &reply, &names(1)));
        assert!(drained.problem().unwrap().contains("hubctl peer resume attic"));
        assert_eq!(removed.problem(), None);
        for text in [drained, removed].map(|view| view.text_within(0, Width::WIDE)) {
            assert!(text.contains("f12 needs one more copy") && !text.contains("others"), "{text}");
        }
    }

    #[test]
    fn a_change_that_waits_for_something_else_names_it() {
        let by_hand = v1::ChangePeerStateReply { blocked: Vec::new(), by_hand: true };
        let text = |to| PeerChanged::new(3, to, &by_hand, &names(1)).text_within(0, Width::WIDE);
        assert!(text(v1::PeerState::Draining).contains("hubctl plan --carry-out"));
        assert!(text(v1::PeerState::Active).contains("not connected"));
    }

    #[test]
    fn a_hub_that_is_out_is_out_for_ever_and_what_stays_is_told() {
        let text = HubRemoved { hub: 2, staying: vec![1, 3], voters: 2 }.text(0);
        assert!(text.contains("h2 is out of the group for ever, which is h1, h3"), "{text}");
        assert!(text.contains("neither may fail"), "{text}");
        let text = HubRemoved { hub: 5, staying: vec![1, 2, 3, 4], voters: 3 }.text(0);
        assert!(!text.contains("add one"), "observers bear nothing: {text}");
        assert_eq!(HubRemoved::warning(3), None);
        assert!(HubRemoved::warning(4).unwrap().contains("no more failures than 3"));
    }

    #[test]
    fn closing_a_forum_says_before_and_after_what_goes() {
        let assignment = v1::Assignment { replicas: vec![1, 2], draining: vec![3], ..Default::default() };
        let closed = ForumClosed::of(&v1::ForumInfo {
            forum_id: 12,
            assignment: Some(assignment),
            messages_finished: 40,
            messages_unfinished: 2,
            open_tasks: 1,
            ..Default::default()
        });
        let warning = closed.warning();
        for part in ["f12 is deleted for ever", "all 3 peers", "up to 40 messages, 2 more", "1 requests"] {
            assert!(warning.contains(part), "{warning}");
        }
        assert!(closed.text(0).starts_with("f12 is closed, with up to 40 messages; the 3 peers"));
        assert_eq!(
            serde_json::to_string(&closed).unwrap(),
            r#"{"forum":12,"messages":40,"unfinished":2,"open_tasks":1,"copies":3}"#
        );
    }

    #[test]
    fn more_replicas_than_there_are_peers_is_said_at_once() {
        let needs = v1::BlockedForum { forum_id: 12, needs: "one more copy".into(), ..Default::default() };
        let blocked = Some(BlockedView::new(&needs, &names(0)));
        let text = ReplicasChanged { forum: 12, replicas: 4, blocked, by_hand: false }.text(0);
        assert!(
            text.contains("4 replicas, which cannot be met now") && text.contains("one more copy"),
            "{text}"
        );
    }
}
