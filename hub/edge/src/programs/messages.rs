//! The calls of `ForumService` that read typed messages: their bounds, and their replies.

use bytes::Bytes;
use data_encoding::HEXLOWER;
use loop_atomjump::find::Wanted;
use loop_proto::v1;
use sha2::{Digest, Sha256};
use tonic::{Request, Status};

use super::{asked, service::ForumRpc, status};
use crate::{
    ask,
    gateway::{FromReply, Query, Read, Span},
};

const PAGE_DEFAULT: usize = 25;
const PAGE_MAX: usize = 500;
const COUNTED_MAX: usize = 100;

impl ForumRpc {
    /// Makes a read, and waits for as long as its request allows. `R` is the type of reply that its query names.
    pub(crate) async fn ask<R: FromReply, T: Sync>(
        &self,
        request: &Request<T>,
        read: Read,
    ) -> Result<R, Status> {
        let usual =
            if matches!(read.query, Query::Search(_)) { self.search_within } else { self.read_within };
        let within = asked::within(request.metadata(), usual);
        ask::read(&*self.forums, read, within).await.map_err(|error| status::of_message(&error))
    }

    /// Makes the read that the caller of a request asks for in a forum.
    pub(super) async fn ask_in<R: FromReply, T: Sync>(
        &self,
        request: &Request<T>,
        forum: &str,
        query: Query,
    ) -> Result<R, Status> {
        let read = self.reader(request).await?.reads(forum, query, &*self.env)?;
        self.ask(request, read).await
    }

    pub(super) async fn list(
        &self,
        request: &Request<v1::ListMessagesRequest>,
    ) -> Result<v1::MessagePage, Status> {
        let (span, limit) = page_of(request.get_ref())?;
        self.ask_in(request, &request.get_ref().forum, Query::Page(span, limit)).await
    }

    pub(crate) async fn list_json(
        &self,
        request: &Request<v1::ListMessagesRequest>,
    ) -> Result<Bytes, Status> {
        let (span, limit) = page_of(request.get_ref())?;
        self.ask_in(request, &request.get_ref().forum, Query::PageAsJson(span, limit)).await
    }

    pub(super) async fn search(
        &self,
        request: &Request<v1::SearchMessagesRequest>,
    ) -> Result<v1::SearchPage, Status> {
        let asked = request.get_ref();
        let wanted = Wanted::new(&asked.q, usize::try_from(asked.page.max(1)).unwrap_or(0))
            .map_err(Status::invalid_argument)?;
        let pages: Vec<v1::SearchPage> = self.ask_in(request, &asked.forum, Query::Search(wanted)).await?;
        let mut pages = pages.into_iter();
        let first = pages.next().unwrap_or_default();
        let digest = |page| {
            let json = serde_json::to_vec(&page).expect("it has only plain values");
            v1::PageDigest { sha256: HEXLOWER.encode(&Sha256::digest(&json)), size: json.len() as u64 }
        };
        Ok(v1::SearchPage { next: pages.map(digest).collect(), ..first })
    }

    pub(super) async fn count(
        &self,
        request: &Request<v1::CountMessagesRequest>,
    ) -> Result<Vec<v1::ForumCount>, Status> {
        let forums = &request.get_ref().forum;
        if !(1..=COUNTED_MAX).contains(&forums.len()) {
            return Err(Status::invalid_argument(format!("give `forum` 1 to {COUNTED_MAX} times")));
        }
        let caller = self.reader(request).await?;
        let targets = forums.iter().map(|forum| caller.target(forum)).collect::<Result<_, Status>>()?;
        // An index page is charged to its first forum, as one look into that forum's history.
        let read = caller.reads(&forums[0], Query::Counts(targets), &*self.env)?;
        let counts: Vec<v1::ForumCount> = self.ask(request, read).await?;
        Ok(counts
            .into_iter()
            .zip(forums)
            .map(|(count, forum)| v1::ForumCount { forum: forum.clone(), ..count })
            .collect())
    }
}

/// Returns which messages a page is to have, and how many at most.
fn page_of(asked: &v1::ListMessagesRequest) -> Result<(Span, usize), Status> {
    let limit = match usize::try_from(asked.limit) {
        Ok(0) => PAGE_DEFAULT,
        Ok(limit @ ..=PAGE_MAX) => limit,
        _ => return Err(Status::invalid_argument(format!("limit is at most {PAGE_MAX}"))),
    };
    let span = match (asked.before.as_str(), asked.after.as_str()) {
        ("", "") => Ok(Span::Newest),
        (before, "") => before.parse().map(Span::Before),
        ("", after) => after.parse().map(Span::After),
        _ => return Err(Status::invalid_argument("give `before` or `after`, not both")),
    };
    let span = span.map_err(|_| {
        Status::invalid_argument("`before` and `after` take a message's id, or `older` or `newer` of a page")
    })?;
    Ok((span, limit))
}
