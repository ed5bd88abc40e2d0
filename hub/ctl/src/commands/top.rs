//! `hubctl top`: who has the most to do. On a terminal until Ctrl-C; else once, which is what a script wants.

use std::{
    io::{Read, Write},
    time::Duration,
};

use loop_admin::{Admin, AdminError};

use super::{
    environment::Run,
    titles::titles_in,
    watch::{redrawn, repeat, unanswered},
};
use crate::{
    names::Names,
    view::{Named, TopView, View},
};

/// How often hubs are asked.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

impl<I: Read, O: Write, E: Write> Run<I, O, E> {
    /// At most `limit` forums, and as many peers.
    pub async fn top(&mut self, limit: u32) -> Result<(), AdminError> {
        if !self.is_watched() {
            let view = look(&self.admin, limit).await?;
            return self.print(&view);
        }
        let (admin, width) = (&self.admin, self.width);
        let shown = async || match look(admin, limit).await {
            Ok(view) => Ok(redrawn(&view.text_within(0, width))),
            Err(why @ AdminError::Unreachable { .. }) => Ok(unanswered(&why.to_string())),
            Err(error) => Err(error),
        };
        repeat(POLL_INTERVAL, &mut self.env.out, shown).await
    }
}

async fn look(admin: &Admin, limit: u32) -> Result<Named<TopView>, AdminError> {
    let reply = admin.diagnose(false).await?;
    let forums = admin.busiest_forums(limit).await?;
    let view = TopView::new(reply.status.unwrap_or_default(), forums, admin.peers().await?, limit as usize)
        .with(reply.diagnosis.unwrap_or_default());
    let titles = titles_in(admin, &view).await;
    Ok(Named::new(view, [], &Names::default()).with_titles(titles))
}
