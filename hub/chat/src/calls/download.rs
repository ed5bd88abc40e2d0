//! Serves downloads: a forum's messages by their ids, in batches from its replicas.
//!
//! JSON has one batch, and says whether more follow. A file has all messages, and its later batches are fetched while it is sent.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use futures::{
    StreamExt, TryStreamExt,
    future::{BoxFuture, ready},
    stream,
};
use loop_atomjump::{
    Answer, Call, ReadView, Session,
    download::{self, CSV, Cells, Download, Format, XLSX},
};
use loop_hub_gateway::{AccessRefusal, Asker, CallError, Downloaded, Script};
use loop_proto::ids::ForumId;
use tokio::time::{Instant, sleep};

use super::{
    descriptions::Origin,
    download_files,
    limits::Limits,
    parts::Calls,
    read::{Entered, marked_incomplete},
    spreadsheet,
};
use crate::windows::{DAMAGED, HubView, LOADED_MESSAGES, Missing, Walk};

const CROWDED: CallError =
    CallError::NotNow("messages are being downloaded already: try again in a few seconds");
const NOT_IN_ORDER: &str =
    "no machine that has this forum's messages can hand them out now: try again in a few minutes";
const TOO_MANY_ROWS: &str =
    "this forum has more messages than a spreadsheet has rows: ask for format=csv, or give from_id";
/// How often a file that is under way asks for a turn.
const TURN_CHECK: Duration = Duration::from_millis(100);

/// What a download has once its first batch is fetched.
enum Beginning {
    Whole(Answer),
    /// These are the first messages of a file, and the id above which it goes on.
    File(Vec<Cells>, Option<u32>),
}

/// A file that is under way.
struct Transfer {
    calls: Arc<Calls>,
    limits: Arc<Limits>,
    asker: Asker,
    asked: Call,
    forum: Option<ForumId>,
    /// The time for each batch.
    within: Duration,
}

impl Calls {
    /// Begins a download by `deadline`. Each further batch of a file may take the time `within`, and is paid for in `limits`.
    pub fn download(
        self: Arc<Self>,
        asker: Asker,
        script: Script,
        limits: Arc<Limits>,
        within: Duration,
        deadline: Instant,
    ) -> BoxFuture<'static, Result<Downloaded, CallError>> {
        Box::pin(async move {
            let _turn = self.downloads.begin(asker.client.address).ok_or(CROWDED)?;
            let mut asked = script.into_call(&asker.client);
            let format = match Format::of(&asked) {
                Ok(format) => format,
                Err(refusal) => return Ok(Downloaded::Whole(refusal)),
            };
            self.log.fresh(deadline).await?;
            let forum = self.reads_in(&asker);
            let was_closed = |forum| self.log.read(|state| state.was_closed(forum));
            let beginning = match self.begin_download(&asker, &mut asked, format, forum, deadline).await {
                // In this moment: there is nothing in it any more.
                Err(_) if forum.is_some_and(was_closed) => {
                    self.begin_download(&asker, &mut asked, format, None, deadline).await?
                }
                beginning => beginning?,
            };
            let (first, next) = match beginning {
                Beginning::Whole(answer) => return Ok(Downloaded::Whole(answer)),
                Beginning::File(first, next) => (first, next),
            };

            let transfer = Transfer { calls: self, limits, asker, asked, forum, within };
            let later = stream::try_unfold((transfer, next), |(transfer, next)| async move {
                let Some(after) = next else { return Ok(None) };
                let (batch, next) = transfer.batch_above(after).await?;
                Ok(Some((batch, (transfer, next))))
            });
            let batches = stream::once(ready(Ok(first))).chain(later).boxed();
            let (content_type, parts) = match format {
                Format::Spreadsheet => (XLSX, download_files::xlsx(batches)),
                _ => (CSV, download_files::csv(batches)),
            };
            if next.is_some() {
                return Ok(Downloaded::Streamed { content_type, parts });
            }
            let body = parts.try_collect::<Vec<Bytes>>().await?.concat();
            Ok(Downloaded::Whole(Answer { status: 200, content_type, body, ..Answer::default() }))
        })
    }

    async fn begin_download(
        &self,
        asker: &Asker,
        asked: &mut Call,
        format: Format,
        forum: Option<ForumId>,
        deadline: Instant,
    ) -> Result<Beginning, CallError> {
        asked.set_place(forum, self.log.now());
        let asked = &*asked;
        let delay_s = self.settings.feed_delay.as_secs();
        let session_id = &asker.client.session_id;
        let from = asker.client.address;
        let refusal = |session: Session<'_>, view: &HubView<'_>| {
            Ok::<_, Missing>(download::refusal(session, view.forum()))
        };
        if let Some(refusal) = self.look(session_id, from, forum, 0, deadline, refusal).await? {
            return Ok(Beginning::Whole(refusal));
        }
        if format == Format::Average {
            let average =
                |session: Session<'_>, view: &HubView<'_>| download::average(asked, session, view, delay_s);
            return self
                .look(session_id, from, forum, LOADED_MESSAGES, deadline, average)
                .await
                .map(Beginning::Whole);
        }

        let (batch, filled) = self.batch(asker, asked, forum, None, deadline).await?;
        match filled {
            // The other formats cannot say that they lack messages, so they are refused.
            Err(error) if error == DAMAGED && format == Format::Json => {
                return Ok(Beginning::Whole(marked_incomplete(batch.json())));
            }
            filled => filled?,
        }
        if format == Format::Json {
            return Ok(Beginning::Whole(batch.json()));
        }
        let (first, next): (Vec<_>, _) = (batch.cells().collect(), batch.next_batch());
        let rows_left = spreadsheet::MESSAGES_MAX - first.len();
        if format == Format::Spreadsheet
            && forum.zip(next).is_some_and(|(forum, id)| self.has_more_than(rows_left, forum, id))
        {
            return Ok(Beginning::Whole(Answer::refused(413, TOO_MANY_ROWS)));
        }
        Ok(Beginning::File(first, next))
    }

    /// Returns whether the hubs know of more than `count` messages above an id.
    fn has_more_than(&self, count: usize, forum: ForumId, above: u32) -> bool {
        let known = self.log.read(|state| state.known_messages(forum)).filter(|known| known.count() > count);
        known.is_some_and(|known| known.with_ids(above.saturating_add(1)..=u32::MAX).nth(count).is_some())
    }

    /// Fetches the batch above an id, or else the first one. The inner result says whether it has all that it should.
    async fn batch<'a>(
        &self,
        asker: &Asker,
        asked: &'a Call,
        forum: Option<ForumId>,
        above: Option<u32>,
        deadline: Instant,
    ) -> Result<(Download<'a>, Result<(), CallError>), CallError> {
        let begin = |session: Session<'_>, view: &HubView<'_>| {
            Ok::<_, Missing>(Download::begin(asked, session, view, self.settings.feed_delay.as_secs()))
        };
        let entered =
            self.enter(&asker.client.session_id, asker.client.address, forum, 0, deadline, begin).await?;
        let Entered { found: mut batch, grant, .. } = entered.ok_or(AccessRefusal::ShutOut)?;
        if let Some(after) = above {
            batch = batch.above(after);
        }
        let filled = match grant {
            Some(grant) => {
                let walk =
                    Walk::up(&self.windows, grant, batch.after()).for_client(asker.client.address, deadline);
                fill(&mut batch, walk).await
            }
            // The forum was closed while its file was being sent.
            None if above.is_some() => Err(AccessRefusal::Closed.into()),
            None => Ok(()),
        };
        let rows: Vec<_> = batch.rows().cloned().collect();
        batch.take_names(&self.describe(Origin::of(asker, deadline), &rows).await?);
        Ok((batch, filled))
    }
}

impl Transfer {
    /// Returns the messages of a later batch, and the id above which the file goes on.
    ///
    /// Each batch costs as much as a download, and takes a turn only while it is fetched. So a slow client keeps nobody else waiting.
    async fn batch_above(&self, after: u32) -> Result<(Vec<Cells>, Option<u32>), CallError> {
        while let Err(refusal) = self.limits.read_of_peers(&self.asker) {
            sleep(Duration::from_secs(refusal.retry_after_s().max(1))).await;
        }
        let waits_until = Instant::now() + self.within;
        let _turn = loop {
            match self.calls.downloads.begin(self.asker.client.address) {
                Some(turn) => break turn,
                None if Instant::now() >= waits_until => return Err(CROWDED),
                None => sleep(TURN_CHECK).await,
            }
        };

        let deadline = Instant::now() + self.within;
        let (batch, filled) =
            self.calls.batch(&self.asker, &self.asked, self.forum, Some(after), deadline).await?;
        filled.map(|()| (batch.cells().collect(), batch.next_batch()))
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
