//! Tasks nobody has answered yet.

use loop_proto::v1;
use serde::Serialize;

use super::{
    super::table::{Table, Width},
    View, ago, more,
};

#[derive(Debug, Serialize)]
pub struct TasksView {
    tasks: Vec<TaskView>,
    more: bool,
}

view! {
    #[derive(Debug, Serialize)]
    struct TaskView from task: v1::TaskInfo {
        task: u64 = task.task_id,
        forum: u32 = task.forum_id,
        kind: &'static str = kind(task.endpoint()),
        message: Option<u32> = task.message_id,
        received_at_ms: u64,
    }
}

impl From<v1::ListTasksReply> for TasksView {
    fn from(reply: v1::ListTasksReply) -> Self {
        Self { tasks: reply.tasks.into_iter().map(TaskView::from).collect(), more: reply.more }
    }
}

/// Only writes are tasks; whatever else a newer hub logs is shown as such.
fn kind(endpoint: v1::Endpoint) -> &'static str {
    match endpoint {
        v1::Endpoint::Shout => "post",
        v1::Endpoint::HideMessage => "hide",
        _ => "other",
    }
}

impl View for TasksView {
    fn text_within(&self, now_ms: u64, _width: Width) -> String {
        if self.tasks.is_empty() {
            return "no open task: everything that was accepted has been answered\n".to_owned();
        }
        let mut table = Table::new(&["TASK", "FORUM", "KIND", "MESSAGE", "RECEIVED"]);
        for task in &self.tasks {
            table.row(vec![
                format!("t{}", task.task),
                format!("f{}", task.forum),
                task.kind.to_owned(),
                task.message.map_or_else(|| "-".to_owned(), |message| format!("m{message}")),
                ago(task.received_at_ms, now_ms),
            ]);
        }
        table.render() + more(self.more)
    }
}
