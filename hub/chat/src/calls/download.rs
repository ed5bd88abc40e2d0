//! Downloads: a forum's messages in pages from its replicas, by their ids, as one answer. Never write.

use futures::future::BoxFuture;
use loop_atomjump::{
    Answer, Call, ReadView, Session,
    download::{self, Download, Format},
};
use loop_hub_gateway::{AccessRefusal, CallError, ClientCall};
use loop_proto::ids::ForumId;
use tokio::time::Instant;

use super::{
    parts::{Calls, decoded},
    read::{Entered, marked_incomplete},
    spreadsheet,
};
use crate::windows::{DAMAGED, HubView, LOADED_MESSAGES, Missing, Walk};

const CROWDED: &str = "messages are being downloaded already: try again in a few seconds";
const NOT_IN_ORDER: &str =
    "no machine that has this forum's messages can hand them out now: try again in a few minutes";
const NO_SPREADSHEET: &str = "no spreadsheet can be made of these messages: ask for format=csv";

impl Calls {
    /// Serves a download, at the latest at `deadline`.
    pub fn download(
        &self,
        mut call: ClientCall,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Answer, CallError>> {
        Box::pin(async move {
            let _turn = self.downloads.begin(call.from).ok_or(CallError::NotNow(CROWDED))?;
            let mut asked = decoded(&mut call);
            let format = match Format::of(&asked) {
                Ok(format) => format,
                Err(refusal) => return Ok(refusal),
            };
            self.log.fresh(deadline).await?;
            let forum = self.forum_of(&call);
            let was_closed = |forum| self.log.read(|state| state.was_closed(forum));
            let collected = self.collect(&call, &mut asked, format, forum, deadline).await;
            match collected {
                // In this moment: there is nothing in it any more.
                Err(_) if forum.is_some_and(was_closed) => {
                    self.collect(&call, &mut asked, format, None, deadline).await
                }
                collected => collected,
            }
        })
    }

    async fn collect(
        &self,
        call: &ClientCall,
        asked: &mut Call,
        format: Format,
        forum: Option<ForumId>,
        deadline: Instant,
    ) -> Result<Answer, CallError> {
        self.reads_in(asked, forum);
        let (asked, delay_s) = (&*asked, self.downloads.delay_s());
        let (session_id, from) = (&call.request.session_id, call.from);
        let refusal = |session: Session<'_>, view: &HubView<'_>| {
            Ok::<_, Missing>(download::refusal(session, view.forum()))
        };
        if let Some(refusal) = self.look(session_id, from, forum, 0, deadline, refusal).await? {
            return Ok(refusal);
        }
        if format == Format::Average {
            let average =
                |session: Session<'_>, view: &HubView<'_>| download::average(asked, session, view, delay_s);
            return self.look(session_id, from, forum, LOADED_MESSAGES, deadline, average).await;
        }
        let begin = |session: Session<'_>, view: &HubView<'_>| {
            Ok::<_, Missing>(Download::begin(asked, session, view, delay_s))
        };
        let entered = self.enter(session_id, from, forum, 0, deadline, begin).await?;
        let Entered { found: mut download, grant, .. } = entered.ok_or(AccessRefusal::Closed)?;
        if let Some(grant) = grant {
            let walk = Walk::up(&self.windows, grant, download.after()).for_client(from, deadline);
            match fill(&mut download, walk).await {
                // The other formats cannot say that they lack messages, so they are refused.
                Err(error) if error == DAMAGED && format == Format::Json => {
                    return Ok(marked_incomplete(download.json()));
                }
                filled => filled?,
            }
        }
        match format {
            Format::Csv => Ok(download.csv()),
            Format::Spreadsheet => spreadsheet::answer(&download).map_err(|error| {
                tracing::error!(%error, "messages could not be made a spreadsheet");
                CallError::NotNow(NO_SPREADSHEET)
            }),
            _ => Ok(download.json()),
        }
    }
}

/// Gets page after page, until the download has enough or there are no more.
async fn fill(download: &mut Download<'_>, mut walk: Walk<'_>) -> Result<(), CallError> {
    let unread = |error| if error == CallError::NoPeer { CallError::NotNow(NOT_IN_ORDER) } else { error };
    while !download.is_over()
        && let Some(rows) = walk.next().await.map_err(unread)?
    {
        rows.into_iter().for_each(|row| download.take(row.into_inner()));
    }
    walk.bookmark().map(drop)
}
