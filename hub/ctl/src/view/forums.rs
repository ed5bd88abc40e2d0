//! Forums: who holds them in which role, and how much they have to do.

use loop_proto::v1;
use serde::Serialize;

use super::{View, ago, dash, gap::GapView, long, more, named::Titles, shape::peers, some, stage};
use crate::table::{Table, Width, clean};

view! {
    #[derive(Debug, Serialize)]
    pub struct ForumView from forum: v1::ForumInfo
    where assignment = forum.assignment.unwrap_or_default();
    {
        forum: u32 = forum.forum_id,
        pub title: Option<String> = None,
        epoch: u64 = assignment.epoch,
        primary: u32 = assignment.primary,
        replicas: Vec<u32> = assignment.replicas,
        joining: Vec<JoiningView> = assignment.joining.into_iter().map(JoiningView::from).collect(),
        draining: Vec<u32> = assignment.draining,
        /// Of `draining`, those whose copies lack what was written while they were away.
        outdated: Vec<u32> = assignment.outdated,
        replicas_wanted: u32,
        /// Of `replicas`, those that are complete and connected.
        live: Vec<u32>,
        /// Of `replicas`, those that have not been compared with another yet.
        unconfirmed: Vec<u32>,
        /// For how long fewer are live than wanted; nothing: they are not.
        below_for_ms: Option<u64>,
        /// What the serving copies lack; nothing: they have all that was written.
        gap: Option<GapView> = forum.gap.map(GapView::from),
        newest_record: u64,
        open_tasks: u64,
        tasks_appended: u64,
        tasks_per_minute: u64,
        reads_per_minute: u64,
        opened_at_ms: u64,
        /// Told of one forum only.
        #[serde(skip_serializing_if = "Option::is_none")]
        people: Option<PeopleView> = forum.people.map(PeopleView::from),
    }
}

view! {
    #[derive(Debug, Serialize)]
    struct PeopleView from people: v1::ForumPeople {
        /// Nothing: it is nobody's.
        owner: Option<u32> = some(people.owner),
        owner_email: String,
        has_password: bool,
        /// Whether only its owner and subscribers write. Nothing: none of its peers could be asked.
        read_only: Option<bool>,
        /// Nothing: none of its peers could be asked.
        subscribers: Option<u32>,
    }
}

impl PeopleView {
    fn text(&self, forum: u32) -> String {
        let owner = match self.owner {
            Some(owner) => {
                format!("u{owner} {}; see `hubctl accounts show u{owner}`", clean(&self.owner_email))
            }
            None => format!("nobody; `hubctl forum owner f{forum} EMAIL` says who"),
        };
        let readers = if self.has_password { "whoever has given its password" } else { "everybody" };
        let writers = match self.read_only {
            Some(true) => "only its owner and subscribers",
            Some(false) => readers,
            None => "not known, because none of its peers answers",
        };
        let subscribers = match self.subscribers {
            Some(1) => "1 subscribes".to_owned(),
            Some(many) => format!("{many} subscribe"),
            None => "how many subscribe is not known, because none of its peers answers".to_owned(),
        };
        let lines = [
            format!("owner     {owner}"),
            format!("readers   {readers}; {subscribers}"),
            format!("writers   {writers}"),
        ];
        lines.iter().map(|line| Width::USUAL.wrap(line, 10)).collect()
    }
}

view! {
    #[derive(Debug, Serialize)]
    struct JoiningView from joining: v1::JoiningReplica {
        peer: u32 = joining.peer_id,
        invitation: u64 = joining.invitation_id,
        source: u32,
        stage: &'static str = stage(joining.stage()),
    }
}

impl ForumView {
    /// `p1 p2 p3, p4 seeding, p5 draining, p6 outdated`.
    fn replicas_text(&self) -> String {
        let mut text = dash(&peers(&self.replicas));
        for joining in &self.joining {
            text += &format!(", p{} {}", joining.peer, joining.stage);
        }
        for peer in &self.draining {
            let role = if self.outdated.contains(peer) { "outdated" } else { "draining" };
            text += &format!(", p{peer} {role}");
        }
        if let Some(gap) = &self.gap {
            text += &format!("; {}", gap.brief());
        }
        text
    }
}

impl ForumView {
    /// How many live copies there are, of how many, and for how long there have been too few.
    fn copies_text(&self) -> String {
        let (live, wanted) = (self.live.len(), self.replicas_wanted);
        let few = match (live, self.below_for_ms) {
            (_, None) => String::new(),
            (0, Some(ms)) => format!(": ONLY WHAT HUBS HAVE CACHED IS SERVED (too few for {})", long(ms)),
            (_, Some(ms)) => format!(": too few for {}", long(ms)),
        };
        format!("{live} live, {wanted} wanted{few}")
    }

    /// Serving copies of peers that are away, or behind.
    fn not_live(&self) -> Vec<u32> {
        self.replicas.iter().filter(|peer| !self.live.contains(peer)).copied().collect()
    }
}

impl View for ForumView {
    fn text_within(&self, now_ms: u64, _width: Width) -> String {
        let mut text = format!(
            "forum     f{}, opened {}\n{}primary   p{} in epoch e{}\ncopies    {}\nlive      {}\n",
            self.forum,
            ago(self.opened_at_ms, now_ms),
            self.title.as_ref().map(|title| format!("title     {title}\n")).unwrap_or_default(),
            self.primary,
            self.epoch,
            self.copies_text(),
            dash(&peers(&self.live)),
        );
        let not_live = self.not_live();
        if !not_live.is_empty() {
            text += &format!("not live  {} (away, or behind: `hubctl peers`)\n", peers(&not_live));
        }
        if !self.unconfirmed.is_empty() {
            text += &format!("new       {} (not compared with another copy yet)\n", peers(&self.unconfirmed));
        }
        for joining in &self.joining {
            let JoiningView { peer, invitation, source, stage } = joining;
            text += &format!("joining   p{peer}, {stage}, copy from p{source} (invitation t{invitation})\n");
        }
        text += &self.gap.as_ref().map(|gap| gap.text(self.forum, now_ms)).unwrap_or_default();
        let others =
            self.draining.iter().filter(|peer| !self.gap.as_ref().is_some_and(|gap| gap.is_donor(**peer)));
        let (outdated, replaced): (Vec<u32>, Vec<u32>) =
            others.partition(|peer| self.outdated.contains(peer));
        if !replaced.is_empty() {
            text += &format!("draining  {}\n", peers(&replaced));
        }
        if !outdated.is_empty() {
            text += &format!("outdated  {} (kept until enough others are complete)\n", peers(&outdated));
        }
        text += &self.people.as_ref().map(|people| people.text(self.forum)).unwrap_or_default();
        text + &format!(
            "newest    record t{}\ntasks     {} appended, {} open\nlately    tasks {}/min, reads {}/min\n",
            self.newest_record,
            self.tasks_appended,
            self.open_tasks,
            self.tasks_per_minute,
            self.reads_per_minute,
        )
    }
}

#[derive(Debug, Serialize)]
pub struct ForumsView {
    forums: Vec<ForumView>,
    more: bool,
    #[serde(skip)]
    unhealthy: bool,
}

impl ForumsView {
    /// `unhealthy`: only those with too few live copies were asked for.
    pub fn new(forums: Vec<v1::ForumInfo>, more: bool, unhealthy: bool) -> Self {
        Self { forums: forums.into_iter().map(ForumView::from).collect(), more, unhealthy }
    }

    pub fn add_titles(&mut self, mut titles: Titles) {
        self.forums.iter_mut().for_each(|forum| forum.title = titles.remove(&forum.forum));
    }
}

impl View for ForumsView {
    fn text_within(&self, now_ms: u64, width: Width) -> String {
        if self.forums.is_empty() {
            let none =
                if self.unhealthy { "every forum has as many live copies as wanted" } else { "no forum" };
            return format!("{none}\n");
        }
        let mut table = Table::new(&[
            "FORUM",
            "TITLE",
            "PRIMARY",
            "REPLICAS",
            "LIVE",
            "EPOCH",
            "NEWEST",
            "TASKS",
            "OPEN",
            "TASKS/MIN",
            "READS/MIN",
            "OPENED",
        ])
        .names(&["TITLE"])
        .sentences(&["REPLICAS"])
        .extras(&["EPOCH", "NEWEST", "TASKS", "READS/MIN", "OPENED"]);
        for forum in &self.forums {
            table.row(vec![
                format!("f{}", forum.forum),
                dash(forum.title.as_deref().unwrap_or_default()),
                format!("p{}", forum.primary),
                forum.replicas_text(),
                format!("{}/{}", forum.live.len(), forum.replicas_wanted),
                format!("e{}", forum.epoch),
                format!("t{}", forum.newest_record),
                forum.tasks_appended.to_string(),
                forum.open_tasks.to_string(),
                forum.tasks_per_minute.to_string(),
                forum.reads_per_minute.to_string(),
                ago(forum.opened_at_ms, now_ms),
            ]);
        }
        table.render_within(width) + more(self.more)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replicas_are_shown_in_their_roles_and_outdated_ones_as_such() {
        let joining = v1::JoiningReplica {
            peer_id: 4,
            invitation_id: 77,
            source: 2,
            stage: v1::JoinStage::CatchingUp.into(),
        };
        let assignment = v1::Assignment {
            epoch: 3,
            primary: 1,
            replicas: vec![1, 2],
            joining: vec![joining],
            draining: vec![5, 6],
            outdated: vec![6],
            ..Default::default()
        };
        let info = v1::ForumInfo { forum_id: 12, assignment: Some(assignment), ..Default::default() };
        let view = ForumView::from(info.clone());
        assert_eq!(view.replicas_text(), "p1 p2, p4 catching up, p5 draining, p6 outdated");
        let text = view.text(0);
        assert!(text.contains("joining   p4, catching up, copy from p2 (invitation t77)"), "{text}");
        assert!(text.contains("draining  p5\noutdated  p6 ("), "{text}");
        let list = ForumsView::new(vec![info], false, false).text_within(0, Width::WIDE);
        assert!(list.contains("p1 p2, p4 catching up, p5 draining, p6 outdated"), "{list}");
    }

    #[test]
    fn one_forum_says_whose_it_is_and_who_reads_it() {
        let people = |owner, has_password, subscribers| {
            let owner_email = if owner > 0 { "a…@example.org".into() } else { String::new() };
            let people =
                v1::ForumPeople { owner, owner_email, has_password, subscribers, ..Default::default() };
            let info = v1::ForumInfo { forum_id: 12, people: Some(people), ..Default::default() };
            ForumView::from(info).text(0)
        };
        let anns = people(414, true, Some(1));
        assert!(anns.contains("owner     u414 a…@example.org; see `hubctl accounts show u414`\n"), "{anns}");
        assert!(anns.contains("readers   whoever has given its password; 1 subscribes\n"), "{anns}");
        let nobodys = people(0, false, None);
        assert!(nobodys.contains("owner     nobody; `hubctl forum owner f12 EMAIL` says who\n"), "{nobodys}");
        assert!(nobodys.contains("readers   everybody; how many subscribe is not known"), "{nobodys}");
        assert!(nobodys.contains("writers   not known"), "{nobodys}");
        assert!([anns, nobodys].iter().all(|text| text.lines().all(|line| line.chars().count() <= 80)));
    }

    #[test]
    fn one_forum_says_who_writes_in_it() {
        let writers = |read_only, has_password| {
            let people = v1::ForumPeople { read_only: Some(read_only), has_password, ..Default::default() };
            ForumView::from(v1::ForumInfo { people: Some(people), ..Default::default() }).text(0)
        };
        for (text, line) in [
            (writers(true, false), "writers   only its owner and subscribers\n"),
            (writers(false, false), "writers   everybody\n"),
            (writers(false, true), "writers   whoever has given its password\n"),
        ] {
            assert!(text.contains(line), "{line:?} is not in\n{text}");
        }
    }

    #[test]
    fn copies_that_are_not_live_are_told_apart_and_for_how_long_there_are_too_few() {
        let assignment = Some(v1::Assignment { primary: 1, replicas: vec![1, 2, 3], ..Default::default() });
        let info = v1::ForumInfo {
            forum_id: 12,
            assignment,
            replicas_wanted: 3,
            live: vec![1, 3],
            unconfirmed: vec![3],
            below_for_ms: Some(130_000),
            ..Default::default()
        };
        let view = ForumView::from(info.clone());
        let text = view.text(0);
        for part in [
            "copies    2 live, 3 wanted: too few for 2 min",
            "live      p1 p3",
            "not live  p2 (",
            "new       p3 (",
        ] {
            assert!(text.contains(part), "{part:?} in {text}");
        }
        let list = ForumsView::new(vec![info.clone()], false, true);
        assert!(list.text(0).contains(" 2/3 "), "{}", list.text(0));
        let json = serde_json::to_value(&list).unwrap();
        let forum = &json["forums"][0];
        assert_eq!((&forum["live"][1], &forum["below_for_ms"]), (&3.into(), &130_000.into()));
        let dead = ForumView::from(v1::ForumInfo { live: vec![], ..info.clone() }).text(0);
        assert!(dead.contains("0 live, 3 wanted: ONLY WHAT HUBS HAVE CACHED IS SERVED"), "{dead}");
        let well = v1::ForumInfo { live: vec![1, 2, 3], below_for_ms: None, unconfirmed: vec![], ..info };
        let text = ForumView::from(well).text(0);
        assert!(
            text.contains("3 live, 3 wanted\n") && !text.contains("not live") && !text.contains("new "),
            "{text}"
        );
        assert!(ForumsView::new(vec![], false, true).text(0).contains("every forum has"));
    }
}
