//! Whether something is confined, and how far its copies have moved. Its JSON is that of `sites.proto`.

use loop_proto::{exposure::Exposure, v1};
use serde::Serialize;

use super::{super::table::Width, View};

/// What `hubctl confine` shows.
#[derive(Serialize)]
pub struct ConfinementView {
    /// The beginning of the first sentence.
    #[serde(skip)]
    pub subject: &'static str,
    /// The notice of what volunteers can read. It is `None` if no hub has answered.
    #[serde(skip)]
    pub volunteers_read: Option<String>,
    /// What the hubs say.
    #[serde(flatten)]
    pub info: v1::ConfinementInfo,
}

impl View for ConfinementView {
    fn text_within(&self, _now_ms: u64, width: Width) -> String {
        let (subject, info, own) = (self.subject, &self.info, self.info.confinement.unwrap_or_default());
        let state = match (own.confined || info.inherited, info.exposed_forums, info.exposed_images) {
            (false, ..) => {
                let notice = self.volunteers_read.clone().unwrap_or_else(|| Exposure::UNKNOWN.notice());
                format!("{subject} not confined: volunteers may hold copies. {notice}")
            }
            (true, 0, 0) => format!(
                "{subject} confined: only trusted peers get what is written. Whatever volunteers were sent before cannot be recalled."
            ),
            (true, forums, images) => format!(
                "{subject} being confined. Forums still on untrusted peers: {forums}; images: {images}. The promise begins when `hubctl \
                 confine show` finds none. Those peers then scrub their files, but what they were sent cannot be recalled."
            ),
        };
        let allowed: String = info.entrusted.iter().map(|peer| format!(", p{peer}")).collect();
        let lines = [
            Some(state),
            info.inherited.then(|| {
                "Its site or its password confines it, so `hubctl confine forum --off` does not end that."
                    .to_owned()
            }),
            own.members_only
                .then(|| "Only its staff, bots and users of single sign-on read and write.".to_owned()),
            Some(format!(
                "Trusted peers: {} (anchors{allowed}). A confined forum has at most that many copies.",
                info.trusted_peers
            )),
        ];
        lines.iter().flatten().map(|line| width.wrap(line, 0)).collect()
    }
}
