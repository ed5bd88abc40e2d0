//! `hubctl erase`: turns each command into requests of `sites.proto`.

use std::{
    io::{Read, Write},
    time::Duration,
};

use loop_admin::AdminError;
use loop_proto::v1::{self, site_request::Action};
use tokio::time::{Instant, sleep};

use super::environment::Run;
use crate::{
    args::erase::{Consent, EraseCommand, RetentionArgs},
    view::{ErasedView, RetentionView, ScrubView, SiteList},
};

const POLL_INTERVAL: Duration = Duration::from_millis(200);

impl<I: Read, O: Write, E: Write> Run<I, O, E> {
    pub(super) async fn erase(&mut self, command: &EraseCommand) -> Result<(), AdminError> {
        match command {
            EraseCommand::Message { message, name, consent } => {
                let action =
                    |dry_run| Action::EraseMessage(v1::EraseMessage { message: message.clone(), dry_run });
                self.erase_with(name.as_deref().unwrap_or_default(), *consent, action).await
            }
            EraseCommand::Image { url, consent } => {
                self.erase_with("", *consent, |dry_run| {
                    Action::EraseImage(v1::EraseImage { url: url.clone(), dry_run })
                })
                .await
            }
            EraseCommand::User { user, consent } => {
                self.erase_with("", *consent, |dry_run| {
                    Action::EraseUser(v1::EraseUser { user: user.clone(), dry_run })
                })
                .await
            }
            EraseCommand::Wait { patience } => self.wait_for_scrub(*patience).await,
            EraseCommand::Log => {
                self.list_of_site("", Action::ListErasures, |all| SiteList::Log(all.log)).await
            }
            EraseCommand::Retention(asked) => self.retention(asked).await,
        }
    }

    async fn erase_with(
        &mut self,
        forum: &str,
        consent: Consent,
        action: impl Fn(bool) -> Action,
    ) -> Result<(), AdminError> {
        if !consent.dry_run && !consent.yes {
            let preview = ErasedView::new(self.ask_site("", forum, action(true)).await?, true);
            self.confirm(&format!("This erases {}. It cannot be undone.", preview.summary()), "erase")?;
        }
        let reply = self.ask_site("", forum, action(consent.dry_run)).await?;
        self.print(&ErasedView::new(reply, consent.dry_run))
    }

    /// A scrub covers what was deleted before it, so unfinished deletions get the first half of the time.
    async fn wait_for_scrub(&mut self, patience: Duration) -> Result<(), AdminError> {
        let (halfway, until) = (Instant::now() + patience / 2, Instant::now() + patience);
        let mut request = v1::ScrubRequest::default();
        // Without patience: a wrong address or token is no outage.
        let mut progress = self.ask_scrub(request, Instant::now()).await?;
        while progress.deletions > 0 && Instant::now() < halfway {
            sleep(POLL_INTERVAL).await;
            progress = self.ask_scrub(request, until).await?;
        }
        let deletions = progress.deletions;
        progress = self.ask_scrub(v1::ScrubRequest { begin: true, as_of_ms: 0 }, until).await?;
        request.as_of_ms = progress.as_of_ms;
        while !(progress.hubs.is_empty() && progress.peers.is_empty()) && Instant::now() < until {
            sleep(POLL_INTERVAL).await;
            progress = self.ask_scrub(request, until).await?;
        }
        let view = ScrubView(v1::ScrubProgress { deletions, ..progress });
        self.print(&view)?;
        view.problem().map_or(Ok(()), |why| Err(AdminError::Unfinished(why)))
    }

    /// Asks again while the hubs restart or elect a leader.
    async fn ask_scrub(
        &self,
        request: v1::ScrubRequest,
        until: Instant,
    ) -> Result<v1::ScrubProgress, AdminError> {
        loop {
            match self.ask_site("", "", Action::Scrub(request)).await {
                Err(_) if Instant::now() < until => sleep(POLL_INTERVAL).await,
                reply => return Ok(reply?.scrub.unwrap_or_default()),
            }
        }
    }

    async fn retention(&mut self, asked: &RetentionArgs) -> Result<(), AdminError> {
        let (site, forum) =
            (asked.site.as_deref().unwrap_or_default(), asked.name.as_deref().unwrap_or_default());
        let mut shown = self
            .ask_site(site, forum, Action::ShowRetention(v1::NoArguments {}))
            .await?
            .retention
            .unwrap_or_default();
        let mut wanted = shown.retention.filter(|_| !asked.off).unwrap_or_default();
        if let Some(keep) = asked.keep {
            // No seconds at all would mean for good.
            wanted.seconds = u32::try_from(keep.as_secs()).unwrap_or(u32::MAX).max(1);
        }
        if asked.confirm_decay && shown.proposed_decay_s == 0 {
            return Err(AdminError::Usage(
                "this forum has no decay date, or none of its peers is connected to tell it".to_owned(),
            ));
        }
        if asked.confirm_decay {
            wanted.decays_at_s = shown.proposed_decay_s;
        }
        if asked.dry_run {
            let preview = self.ask_site(site, forum, Action::PreviewRetention(wanted)).await?;
            return self.print(&ErasedView::new(preview, true));
        }
        if Some(wanted) != shown.retention {
            if !asked.off && !asked.yes {
                // The count only helps to decide, so the question is asked without it if the hubs cannot count now.
                let preview = self.ask_site(site, forum, Action::PreviewRetention(wanted)).await;
                let now = preview
                    .map(|reply| format!(" Now that is {}.", ErasedView::new(reply, true).summary()))
                    .unwrap_or_default();
                let means =
                    RetentionView(v1::RetentionInfo { retention: Some(wanted), ..Default::default() })
                        .sentences()
                        .join(" ");
                self.confirm(
                    &format!(
                        "The new setting would be: {means} Existing messages go too, which cannot be undone.{now}"
                    ),
                    "erase",
                )?;
            }
            shown =
                self.ask_site(site, forum, Action::SetRetention(wanted)).await?.retention.unwrap_or_default();
        }
        self.print(&RetentionView(shown))
    }
}
