//! The result of a change, and where to follow its progress.

use loop_proto::v1;
use serde::Serialize;

use super::{
    super::{names::Names, table::Width},
    BlockedView, View,
};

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
}

impl View for ReplicasChanged {
    fn text_within(&self, _now_ms: u64, width: Width) -> String {
        let wanted = match self.replicas {
            0 => "as many replicas as the hubs' default".to_owned(),
            1 => "1 replica".to_owned(),
            many => format!("{many} replicas"),
        };
        let forum = self.forum;
        match &self.blocked {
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
}

impl View for OwnerChanged {
    fn text_within(&self, _now_ms: u64, _width: Width) -> String {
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
    #[serde(skip)]
    means: String,
    #[serde(skip)]
    shown: String,
}

impl PeerChanged {
    pub fn new(peer: u32, to: v1::PeerState, names: &Names) -> Self {
        let forums = names.get(peer).map(|info| info.forums + info.joining);
        let (order, held) = (names.typed(peer), forums.map_or_else(|| "its forums".to_owned(), held));
        let means = match to {
            v1::PeerState::Active => "it takes forums".to_owned(),
            v1::PeerState::Paused => format!("it keeps {held} and gets nothing new"),
            v1::PeerState::Draining if forums == Some(0) => {
                "it holds nothing and gets nothing new".to_owned()
            }
            v1::PeerState::Draining => format!(
                "others take over {held}, one after another; `hubctl peer drain {order} --watch` stays until that is done"
            ),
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
        Self { peer, name, state: to.word(), forums, means, shown: names.with_id(peer) }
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
        width.wrap(&format!("{} is {} now: {}", self.shown, self.state, self.means), 0)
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
                format!("{shown} is trusted again: hubs let it in when it comes next, and its copies count")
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
        let changed = |replicas| ReplicasChanged { forum: 12, replicas, blocked: None }.text(0);
        assert!(changed(0).contains("default") && changed(1).contains("1 replica;"));
        let removed = PeerChanged::new(3, v1::PeerState::Removed, &names(2));
        let text = removed.text_within(0, Width::WIDE);
        assert!(text.contains("p3 attic is removed now") && text.contains("its 2 forums"), "{text}");
        assert!(text.contains("hubctl peer resume attic"), "{text}");
        assert_eq!(
            serde_json::to_string(&removed).unwrap(),
            r#"{"peer":3,"name":"attic","state":"removed","forums":2}"#
        );
        let trusted = |owner: Option<&str>| PeerTrusted::new(3, owner.map(ToOwned::to_owned), &names(2));
        assert!(trusted(None).text(0).starts_with("p3 attic is trusted again"));
        assert!(trusted(Some("ann")).text(0).starts_with("p3 attic is trusted, and ann's"));
        let empty = PeerChanged::new(3, v1::PeerState::Draining, &names(0)).text(0);
        assert!(empty.contains("holds nothing"), "{empty}");
        let unknown = PeerChanged::new(9, v1::PeerState::Draining, &names(0)).text(0);
        assert!(unknown.starts_with("p9 is draining now: others take over its forums"), "{unknown}");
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
        let text = ReplicasChanged { forum: 12, replicas: 4, blocked }.text(0);
        assert!(
            text.contains("4 replicas, which cannot be met now") && text.contains("one more copy"),
            "{text}"
        );
    }
}
