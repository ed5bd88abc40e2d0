//! The three answers with which `hubctl status` begins, and the link to the dashboard that shows them too.

use loop_proto::v1;
use serde::Serialize;

use super::{
    super::table::{Width, clean},
    View,
};

/// Formats the answers. Like problems, they are not wrapped, so that scripts can search them.
pub(super) fn three_answers(overview: &v1::OverviewReply) -> String {
    let command = match overview.next_step.as_str() {
        "site" => " Run `hubctl dashboard`.",
        "archive" => " Run `hubctl archive on`.",
        "volunteer" => " Run `hubctl invite --archive-only`.",
        _ => "",
    };
    format!(
        "Is it working?\n  {}\nWhat would a loss cost?\n  {}\nWhat should I do next?\n  {}{command}\n\n",
        clean(&overview.working),
        clean(&overview.loss),
        clean(&overview.next),
    )
}

/// What `hubctl dashboard` shows.
#[derive(Serialize)]
pub struct LoginLinkView {
    pub link: String,
}

impl View for LoginLinkView {
    fn text_within(&self, _now_ms: u64, width: Width) -> String {
        let mut text = format!("This link logs your browser in to the dashboard once:\n\n{}\n", self.link);
        if let Some((port, _)) =
            self.link.strip_prefix("http://127.0.0.1:").and_then(|rest| rest.split_once('/'))
        {
            text += "\n";
            text +=
                &width.wrap("If your browser runs on another machine, first open a tunnel from there:", 0);
            text += &format!("ssh -N -L {port}:127.0.0.1:{port} SERVER\n");
        }
        text
    }
}
