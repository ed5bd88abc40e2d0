//! `hubctl events`: what has happened, and what happens until Ctrl-C.

use std::{
    io::{Read, Write},
    time::Duration,
};

use loop_admin::{Admin, AdminError};
use loop_proto::time::millis;
use tokio::time::Instant;

use super::{
    environment::Run,
    watch::{MIGRATIONS_MAX, repeat},
};
use crate::view::{EventView, EventsView, Scene};

/// How often hubs are asked: what is started again at once is away for little longer.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

impl<I: Read, O: Write, E: Write> Run<I, O, E> {
    /// The newest `limit` of before, and with `follow` all that come.
    pub async fn events(&mut self, limit: u32, follow: bool) -> Result<(), AdminError> {
        let (begin, started_ms) = (Instant::now(), self.env.now_ms);
        let mut scene = look(&self.admin).await?;
        let events = scene.history(limit as usize, started_ms);
        if !follow {
            return self.print_titled(&EventsView { events }).await;
        }
        let (admin, json, width) = (&self.admin, self.json, self.width);
        let lines = |events: &[EventView]| -> Result<String, AdminError> {
            let line = |event: &EventView| match json {
                true => serde_json::to_string(event).map(|line| line + "\n"),
                false => Ok(event.line(width)),
            };
            Ok(events.iter().map(line).collect::<Result<_, _>>().map_err(std::io::Error::from)?)
        };
        let mut unsaid = Some(events);
        let mut is_answered = true;
        let happens = async || {
            if let Some(before) = unsaid.take() {
                return lines(&before);
            }
            let at_ms = started_ms.saturating_add(millis(begin.elapsed()));
            let events = match look(admin).await {
                Ok(next) => {
                    let events = next.since(&scene, at_ms);
                    (scene, is_answered) = (next, true);
                    events
                }
                Err(AdminError::Unreachable { .. }) if is_answered => {
                    is_answered = false;
                    vec![EventView::of_group(
                        at_ms,
                        "unreachable",
                        "no hub that was asked answers; asking again",
                    )]
                }
                Err(AdminError::Unreachable { .. }) => Vec::new(),
                Err(error) => return Err(error),
            };
            lines(&events)
        };
        repeat(POLL_INTERVAL, &mut self.env.out, happens).await
    }
}

async fn look(admin: &Admin) -> Result<Scene, AdminError> {
    let (status, peers) = (admin.status().await?, admin.peers().await?);
    Ok(Scene::new(status, peers, admin.invitations(false, MIGRATIONS_MAX).await?))
}
