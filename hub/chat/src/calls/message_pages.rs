//! Pages of a forum's messages, as types and as JSON.

use bytes::Bytes;
use futures::future::BoxFuture;
use loop_atomjump::{ForumWindow, People, Session, Viewer, viewer};
use loop_hub_gateway::{Anchor, Asker, CallError, EventCursor, ForumError, MessageError, Span};
use loop_proto::{ids::ForumId, v1};
use tokio::time::Instant;

use super::{descriptions::Origin, parts::Calls, programs::Place};
use crate::{
    describe::Describer,
    windows::{HubView, JoinedPage},
};

/// About what a message's JSON has beside its text.
const FIELDS_BYTES: usize = 192;
/// The JSON of every page begins with this.
const PAGE_START: &[u8] = br#"{"messages":["#;

/// A request for a page, once this hub is up to date.
struct Listing {
    asker: Asker,
    /// The fake address of the asker's session.
    ip: String,
    /// `None`: nobody has written there.
    forum: Option<ForumId>,
    cursor: String,
}

impl Calls {
    /// A page of at most `limit` messages.
    pub fn list(
        &self,
        asker: Asker,
        (span, limit): (Span, usize),
        deadline: Instant,
    ) -> BoxFuture<'_, Result<v1::MessagePage, MessageError>> {
        Box::pin(async move {
            self.listed_page(self.listing(asker, deadline).await?, (span, limit), deadline).await
        })
    }

    /// The same as JSON. The newest page is joined from the JSON that the window keeps of each message.
    pub fn list_json(
        &self,
        asker: Asker,
        (span, limit): (Span, usize),
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Bytes, MessageError>> {
        Box::pin(async move {
            let listing = self.listing(asker, deadline).await?;
            if let (Some(forum), Span::Newest) = (listing.forum, span) {
                let join = |viewer: Viewer<'_>, window: &ForumWindow, view: &HubView<'_>| {
                    self.newest_json(&listing, &viewer, window, limit, view)
                };
                let json = self.in_window(&listing, limit, deadline, join).await?;
                if let Some(json) = json.filter(|_| !self.windows.lacks_rows(forum)) {
                    return Ok(json);
                }
            }
            Ok(json_of(&Box::pin(self.listed_page(listing, (span, limit), deadline)).await?))
        })
    }

    async fn listing(&self, asker: Asker, deadline: Instant) -> Result<Listing, CallError> {
        self.log.fresh(deadline).await?;
        let (forum, record) = self
            .log
            .read(|state| (asker.forum_key().and_then(|key| state.forum_by_key(key)), state.newest()));
        // Only then does the window have all that the cursor claims.
        self.log.state().wait_told().await.map_err(|_| CallError::NoLeader)?;
        let cursor = EventCursor::new(record, forum, self.log.group_id()).to_string();
        if let Some(forum) = forum {
            self.traffic.read(forum);
        }
        Ok(Listing { ip: asker.client.fake_ip(), asker, forum, cursor })
    }

    async fn listed_page(
        &self,
        listing: Listing,
        (span, limit): (Span, usize),
        deadline: Instant,
    ) -> Result<v1::MessagePage, MessageError> {
        let Listing { asker, ip, .. } = &listing;
        let Some(forum) = listing.forum else {
            return Ok(v1::MessagePage { cursor: listing.cursor, ..Default::default() });
        };
        let newest = |viewer: Viewer<'_>, window: &ForumWindow, view: &HubView<'_>| {
            let rows = newest_rows(&viewer, window, limit)?;
            let people = self.people_in_window(asker.forum_key(), &rows, view)?;
            Some(self.page_of(asker, &rows, (Span::Newest, limit), &people))
        };
        let cached = match span {
            Span::Newest => self.in_window(&listing, limit, deadline, newest).await?,
            _ => None,
        };
        let page = match cached {
            Some(page) => page,
            None => Box::pin(self.any_page(asker, ip, forum, (span, limit), deadline)).await?,
        };
        let incomplete = self.windows.lacks_rows(forum).then_some(true);
        Ok(v1::MessagePage { cursor: listing.cursor, incomplete, ..page })
    }

    /// What `find` makes of the window for a reader who may see it.
    async fn in_window<T>(
        &self,
        Listing { asker, ip, forum, .. }: &Listing,
        limit: usize,
        deadline: Instant,
        find: impl Fn(Viewer<'_>, &ForumWindow, &HubView<'_>) -> Option<T>,
    ) -> Result<Option<T>, MessageError> {
        let look = |session: Session<'_>, view: &HubView<'_>| {
            let admitted = viewer(ip, session, view).zip(view.window);
            Ok(admitted.and_then(|(viewer, window)| find(viewer, window, view)))
        };
        let entered =
            self.enter(&asker.client.session_id, asker.client.address, *forum, limit + 1, deadline, look);
        Ok(entered.await?.ok_or(ForumError::ShutOut)?.found)
    }

    /// Makes the newest page straight from the window's rows. Returns `None` if it needs older ones.
    fn newest_json(
        &self,
        listing: &Listing,
        viewer: &Viewer<'_>,
        window: &ForumWindow,
        limit: usize,
        view: &HubView<'_>,
    ) -> Option<Bytes> {
        let place = view.list?;
        let forum = listing.asker.forum_key();
        let join = || {
            let rows = newest_rows(viewer, window, limit)?;
            let people = self.people_in_window(forum, &rows, view)?;
            let (rows, frame) = frame_of(&rows, (Span::Newest, limit));
            let bytes = rows.iter().map(|row| row.text.len() + FIELDS_BYTES).sum();
            let empty =
                JoinedPage { json: Vec::with_capacity(bytes), limit, older: frame.older, authors: None };
            let is_alike_for_all = lists_no_whisper(window, limit);
            Some(self.log.read(|state| {
                place.join_page(empty, rows, &Describer::new(state, forum, &people), is_alike_for_all)
            }))
        };
        let nobody = People::default();
        let kept = self.log.read(|state| place.kept_page(limit, &Describer::new(state, forum, &nobody)));
        let page = kept.or_else(join)?;

        let frame = v1::MessagePage {
            cursor: listing.cursor.clone(),
            older: page.older.clone(),
            ..Default::default()
        };
        let frame = json_of(&frame);
        let rest = frame.strip_prefix(PAGE_START).expect("the messages are a page's first field");
        Some([PAGE_START, &page.json, rest].concat().into())
    }

    async fn any_page(
        &self,
        asker: &Asker,
        ip: &str,
        forum: ForumId,
        (span, limit): (Span, usize),
        deadline: Instant,
    ) -> Result<v1::MessagePage, MessageError> {
        let rows = self.rows(asker, ip, forum, (span, limit + 1), deadline).await?;
        let people = self.people_for(Origin::of(asker, deadline), &rows).await?;
        Ok(self.page_of(asker, &Vec::from_iter(&rows), (span, limit), &people))
    }

    /// `rows` are the newest first. One more than `limit` tells that the list goes on.
    fn page_of(
        &self,
        asker: &Asker,
        rows: &[&v1::MessageStored],
        (span, limit): (Span, usize),
        people: &People,
    ) -> v1::MessagePage {
        let (rows, frame) = frame_of(rows, (span, limit));
        v1::MessagePage {
            messages: self.describe_among(asker.forum_key(), rows.iter().copied(), people),
            ..frame
        }
    }

    /// The newest first.
    async fn rows(
        &self,
        asker: &Asker,
        ip: &str,
        forum: ForumId,
        (span, limit): (Span, usize),
        deadline: Instant,
    ) -> Result<Vec<v1::MessageStored>, MessageError> {
        let place = async |anchor| match anchor {
            Anchor::Place(at_s, id) => Ok(Some((at_s, id))),
            Anchor::Message(id) => self.windows.position(forum, id.get(), deadline).await,
        };
        let read = async |between: (Option<Place>, Option<Place>), limit| {
            let page = self.page_between(asker, ip, forum, between, limit, deadline).await?;
            Ok::<_, MessageError>(page.ok_or(ForumError::ShutOut)?.rows().to_vec())
        };
        let mut after = match span {
            Span::Newest => return read((None, None), limit).await,
            Span::Before(anchor) => return read((None, place(anchor).await?), limit).await,
            // A deleted message without a later one was the newest.
            Span::After(anchor) => place(anchor).await?.unwrap_or((u64::MAX, u32::MAX)),
        };
        // Rows are read from the newest down, so fingerprints say where to begin. The caller may not see all that they count.
        let mut rows = Vec::new();
        loop {
            let known =
                self.log.read(|state| state.known_messages(forum)).filter(|known| known.reaches(after));
            let before = known.and_then(|known| Some(known.between(after, None).nth(2 * limit)?.place()));
            rows.splice(..0, read((Some(after), before), limit - rows.len()).await?);
            match before.filter(|_| rows.len() < limit) {
                Some((at_s, id)) => after = (at_s, id - 1),
                None => return Ok(rows),
            }
        }
    }
}

/// Returns the rows that a page shows, and that page without its messages. One more row than `limit` tells that the list goes on.
fn frame_of<'a, 'row>(
    rows: &'a [&'row v1::MessageStored],
    (span, limit): (Span, usize),
) -> (&'a [&'row v1::MessageStored], v1::MessagePage) {
    let goes_on = rows.len() > limit;
    let (rows, has_older, has_newer) = match span {
        Span::Newest => (&rows[..rows.len().min(limit)], goes_on, false),
        Span::Before(_) => (&rows[..rows.len().min(limit)], goes_on, true),
        Span::After(anchor) => (&rows[usize::from(goes_on)..], anchor != Anchor::Place(0, 0), goes_on),
    };
    let anchor = |row: &&v1::MessageStored| Anchor::Place(row.shouted_at_s, row.id).to_string();
    let frame = v1::MessagePage {
        older: rows.last().filter(|_| has_older).map(anchor),
        newer: rows.first().filter(|_| has_newer).map(anchor),
        ..Default::default()
    };
    (rows, frame)
}

fn is_typing(row: &v1::MessageStored) -> bool {
    row.status() == v1::MessageStatus::Typing
}

/// Returns the newest `limit` messages that a reader may see, and the next one. Returns `None` if that needs rows below the window.
fn newest_rows<'a>(
    viewer: &Viewer<'_>,
    window: &'a ForumWindow,
    limit: usize,
) -> Option<Vec<&'a v1::MessageStored>> {
    let visible = window.active_before(None).filter(|row| !is_typing(row) && viewer.sees(row));
    let mut rows = Vec::with_capacity(limit + 1);
    rows.extend(visible.take(limit + 1));
    (rows.len() > limit || window.below().is_none()).then_some(rows)
}

/// Returns whether [`newest_rows`] gives every reader the same rows.
fn lists_no_whisper(window: &ForumWindow, limit: usize) -> bool {
    let listed = window.active_before(None).filter(|row| !is_typing(row));
    listed.take(limit + 1).all(|row| row.whisper_to_address.is_empty())
}

fn json_of(page: &v1::MessagePage) -> Bytes {
    let texts: usize = page.messages.iter().map(|message| message.text.len() + FIELDS_BYTES).sum();
    let mut json = Vec::with_capacity(texts + FIELDS_BYTES);
    serde_json::to_writer(&mut json, page).expect("it has only plain values");
    json.into()
}
