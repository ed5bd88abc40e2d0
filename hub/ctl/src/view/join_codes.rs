//! Join codes: a new one as it is given to somebody, and what became of the others.

use loop_net::join_code::names_only_this_machine;
use loop_proto::{exposure::Exposure, v1};
use serde::Serialize;

use super::{
    super::table::{Table, Width, clean},
    View, ago, dash, long, peers,
    qr::qr,
};

/// What `hubctl invite` shows. It is not printed in any other way.
#[derive(Serialize)]
pub struct InviteView {
    /// Hubs, a slash, and the code.
    join_code: String,
    /// The page for the volunteer, with the join code behind its `#`.
    #[serde(skip_serializing_if = "String::is_empty")]
    link: String,
    /// The same for a camera, if that was asked for.
    #[serde(skip)]
    qr: Option<String>,
    #[serde(skip)]
    is_archive_only: bool,
    #[serde(skip)]
    lacks_archive: bool,
    #[serde(skip)]
    has_downloads: Option<bool>,
    #[serde(skip)]
    volunteers_read: Option<String>,
    #[serde(flatten)]
    info: CodeView,
}

view! {
    /// One code, without what lets anybody in.
    #[derive(Debug, Serialize)]
    struct CodeView from info: v1::JoinCodeInfo {
        code: u32 = info.number,
        owner: String,
        state: &'static str = info.state().word(),
        /// How many machines it lets in.
        uses: u32,
        /// Who came by it.
        peers: Vec<u32>,
        made_at_ms: u64,
        expires_at_ms: u64,
    }
}

impl From<v1::MakeJoinCodeReply> for InviteView {
    fn from(reply: v1::MakeJoinCodeReply) -> Self {
        Self {
            join_code: reply.code,
            link: reply.link,
            qr: None,
            is_archive_only: false,
            lacks_archive: false,
            has_downloads: None,
            volunteers_read: None,
            info: reply.info.unwrap_or_default().into(),
        }
    }
}

impl InviteView {
    /// The same with a QR code. If not even one of the addresses has room in it, there is none.
    pub fn with_qr(self) -> Self {
        Self { qr: qr(if self.link.is_empty() { &self.join_code } else { &self.link }), ..self }
    }

    /// The same with what there is to say about the archive.
    pub fn with_archive(self, is_archive_only: bool, lacks_archive: bool) -> Self {
        Self { is_archive_only, lacks_archive, ..self }
    }

    /// Notes whether the invitation page offers a download. `None` means that no hub has answered.
    pub fn with_downloads(self, has_downloads: Option<bool>) -> Self {
        Self { has_downloads, ..self }
    }

    /// Notes what volunteers can read. `None` means that no hub has answered.
    pub fn with_notice(self, volunteers_read: Option<String>) -> Self {
        Self { volunteers_read, ..self }
    }

    fn stays_here(&self) -> bool {
        names_only_this_machine(&self.join_code)
    }
}

impl View for InviteView {
    /// The code is in one piece, however long.
    fn text_within(&self, _now_ms: u64, width: Width) -> String {
        let CodeView { code, owner, uses, made_at_ms, expires_at_ms, .. } = &self.info;
        let machines = match uses {
            1 => "one machine".to_owned(),
            many => format!("{many} machines"),
        };
        let within = long(expires_at_ms.saturating_sub(*made_at_ms));
        let first = format!("This join code lets in {machines} of {} within {within}:", clean(owner));
        let next = format!(
            "The virtual machine and `loop-peer --join-token` take the code by itself. Whoever reads it out \
             needs only one of the addresses before the slash. `hubctl invite revoke c{code}` takes it back."
        );
        let here = "Other machines cannot reach these addresses: give the hubs ones that they can, with --domain or --cluster.";
        let here = if self.stays_here() { width.wrap(here, 0) } else { String::new() };
        let qr = self.qr.as_deref().unwrap_or_default();
        let truth = if self.is_archive_only {
            "This machine gets the encrypted archive, and nothing that it could read.".to_owned()
        } else {
            let notice = self.volunteers_read.clone().unwrap_or_else(|| Exposure::UNKNOWN.notice());
            format!("{notice} `hubctl confine` keeps sites and forums from them.")
        };
        let advice = "The archive is off. After `hubctl archive on`, your peers and one key can bring back a lost server.";
        let advice = if self.lacks_archive { width.wrap(advice, 0) } else { String::new() };
        let [first, next, truth] = [&first, &next, &truth].map(|text| width.wrap(text, 0));
        let send = match self.has_downloads {
            Some(true) => {
                "Send the volunteer this link. Its page has the code, the downloads, and the steps for their computer:"
            }
            Some(false) => {
                "This server offers no download of loop-peer: give the volunteer the program yourself, or offer it with \
                 `hubctl invite publish`. Then send them this link, whose page has the code:"
            }
            None => "Send the volunteer this link, whose page has the code:",
        };
        let link = match self.link.as_str() {
            "" => String::new(),
            link => format!("\n{}\n{link}\n", width.wrap(send, 0)),
        };
        format!("{first}\n{}\n{link}{qr}\n{next}{truth}{advice}{here}", self.join_code)
    }
}

/// What `hubctl hub invite` shows.
#[derive(Serialize)]
pub struct HubInviteView {
    /// What to run on the new machine.
    command: String,
    #[serde(flatten)]
    invite: InviteView,
}

impl HubInviteView {
    /// For a hub of this host name, with an anchor if the group has some.
    pub fn new(made: v1::MakeJoinCodeReply, domain: Option<&str>, has_anchors: bool) -> Self {
        let invite = InviteView::from(made);
        let domain = domain
            .or((!invite.stays_here()).then_some("NAME"))
            .map(|name| format!(" --domain {}", clean(name)));
        let anchor = if has_anchors { " --anchor" } else { "" };
        Self {
            command: format!(
                "loop-hub --join-code {}{}{anchor}",
                invite.join_code,
                domain.unwrap_or_default()
            ),
            invite,
        }
    }
}

impl View for HubInviteView {
    fn text_within(&self, _now_ms: u64, width: Width) -> String {
        let CodeView { code, made_at_ms, expires_at_ms, .. } = &self.invite.info;
        let first = format!(
            "Run this on the new machine within {}:",
            long(expires_at_ms.saturating_sub(*made_at_ms))
        );
        let place = match self.invite.stays_here() {
            true => {
                "Other machines cannot reach this group: start its hubs with --domain first. On this machine, add a --data-dir, \
                     --http-listen, --grpc-listen and --ops-listen of the new hub's own."
            }
            false => {
                "With the Debian package: `sudo loop-hub-setup --join CODE NAME`, where NAME is the new machine's host name."
            }
        };
        let next = format!(
            "{place} The code is for one use, and yields the group's secrets; `hubctl invite revoke c{code}` takes it back. \
             Three hubs survive the loss of one; two do not."
        );
        format!("{first}\n\n{}\n\n{}", self.command, width.wrap(&next, 0))
    }
}

/// What `hubctl invite list` shows.
#[derive(Debug, Serialize)]
pub struct JoinCodesView {
    codes: Vec<CodeView>,
}

impl From<Vec<v1::JoinCodeInfo>> for JoinCodesView {
    fn from(codes: Vec<v1::JoinCodeInfo>) -> Self {
        Self { codes: codes.into_iter().map(CodeView::from).collect() }
    }
}

impl View for JoinCodesView {
    fn text_within(&self, now_ms: u64, width: Width) -> String {
        if self.codes.is_empty() {
            return "there are no join codes; `hubctl invite --owner NAME` makes one\n".to_owned();
        }
        let mut table = Table::new(&["CODE", "OWNER", "STATE", "USED", "MADE", "PEERS"])
            .names(&["OWNER"])
            .sentences(&["PEERS"]);
        for code in &self.codes {
            let state = match code.state {
                "good" => format!("good for {}", long(code.expires_at_ms.saturating_sub(now_ms))),
                spent => spent.to_owned(),
            };
            table.row(vec![
                format!("c{}", code.code),
                code.owner.clone(),
                state,
                format!(
                    "{} of {}",
                    if code.state == "used" { code.uses as usize } else { code.peers.len() },
                    code.uses
                ),
                ago(code.made_at_ms, now_ms),
                dash(&peers(&code.peers)),
            ]);
        }
        table.render_within(width)
    }
}

/// A join code was taken back.
#[derive(Debug, Serialize)]
pub struct CodeRevoked {
    pub code: u32,
}

impl View for CodeRevoked {
    fn text_within(&self, _now_ms: u64, _width: Width) -> String {
        format!("c{} lets nobody in any more; who came by it stays (`hubctl peer remove`)\n", self.code)
    }
}

#[cfg(test)]
mod tests {
    use v1::JoinCodeState;

    use super::*;

    fn info(number: u32, state: JoinCodeState) -> v1::JoinCodeInfo {
        let (made_at_ms, expires_at_ms) = (1_000, 1_000 + 7 * 86_400_000);
        let (owner, peers) = ("the house by the sea".repeat(3), (1..=30).collect());
        v1::JoinCodeInfo { number, owner, state: state.into(), uses: 30, peers, made_at_ms, expires_at_ms }
    }

    #[test]
    fn a_new_join_code_stands_alone_on_its_line() {
        let code = "7KQ3M-".repeat(10);
        let reply = |hubs: &str| v1::MakeJoinCodeReply {
            code: format!("{hubs}/{code}"),
            info: Some(info(3, JoinCodeState::Good)),
            link: format!("https://chat.example/join#{hubs}/{code}"),
        };
        let view = InviteView::from(reply("hub1.example:9080,127.0.0.1:9080"));
        assert!(view.text(0).lines().any(|line| line == view.join_code));
        assert!(view.text(0).lines().any(|line| line == view.link));
        let text = view.text_within(0, Width::WIDE);
        assert!(
            text.contains("30 machines") && text.contains("7 days") && text.contains("revoke c3"),
            "{text}"
        );
        assert!(!text.contains("--cluster"), "{text}");
        for here in ["127.0.0.1:9080,[::1]:9081", "0.0.0.0:9080"] {
            assert!(InviteView::from(reply(here)).text(0).contains("--cluster"), "{here}");
        }
        let json = serde_json::to_value(&view).unwrap();
        assert!(json["join_code"] == view.join_code && json["code"] == 3 && json["uses"] == 30, "{json}");
        let with_qr = view.with_qr();
        assert!(with_qr.text(0).contains('█') && serde_json::to_value(&with_qr).unwrap() == json);
    }

    #[test]
    fn an_invitation_promises_only_downloads_that_exist() {
        let text = |has_downloads| {
            let reply =
                v1::MakeJoinCodeReply { link: "https://chat.example/join#a".into(), ..Default::default() };
            InviteView::from(reply).with_downloads(has_downloads).text_within(0, Width::WIDE)
        };
        assert!(text(Some(true)).contains("the downloads"));
        assert!(text(Some(false)).contains("no download") && !text(Some(false)).contains("the downloads"));
        assert!(!text(None).contains("download"));
    }

    #[test]
    fn join_codes_are_told_with_who_came_by_them_on_a_usual_screen() {
        let view = JoinCodesView::from(vec![info(2, JoinCodeState::Good), info(1, JoinCodeState::Revoked)]);
        let text = view.text(1_000);
        for part in ["c2", "good for 7 days", "revoked", "30 of 30", "p1 p2"] {
            assert!(text.contains(part), "{part:?} in {text}");
        }
        assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
        assert!(JoinCodesView::from(Vec::new()).text(0).contains("hubctl invite --owner"));
    }
}
