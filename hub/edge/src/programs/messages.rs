//! The calls of `ForumService` that read typed messages: their bounds, and their replies.

use std::time::Duration;

use bytes::Bytes;
use data_encoding::HEXLOWER;
use loop_atomjump::find::Wanted;
use loop_proto::v1;
use sha2::{Digest, Sha256};
use tonic::{Request, Status};

use super::{
    asked::{self, message_id},
    service::ForumRpc,
    status,
};
use crate::{
    answer::in_time,
    gateway::{CallError, ClientCall, MessageError, Span},
};

const PAGE_DEFAULT: usize = 25;
const PAGE_MAX: usize = 500;
const COUNTED_MAX: usize = 100;

/// What comes of a call; `late`, if nothing does in time.
pub(super) async fn answered<T>(
    within: Duration,
    late: CallError,
    call: impl Future<Output = Result<T, MessageError>>,
) -> Result<T, Status> {
    in_time(call, within, late).await.map_err(|error| status::of_message(&error))
}

impl ForumRpc {
    pub(super) async fn list(
        &self,
        request: &Request<v1::ListMessagesRequest>,
    ) -> Result<v1::MessagePage, Status> {
        let (call, page, within) = self.page_call(request).await?;
        answered(within, CallError::Timeout, self.forums.list(call, page, within)).await
    }

    pub(crate) async fn list_json(
        &self,
        request: &Request<v1::ListMessagesRequest>,
    ) -> Result<Bytes, Status> {
        let (call, page, within) = self.page_call(request).await?;
        answered(within, CallError::Timeout, self.forums.list_json(call, page, within)).await
    }

    async fn page_call(
        &self,
        request: &Request<v1::ListMessagesRequest>,
    ) -> Result<(ClientCall, (Span, usize), Duration), Status> {
        let (asked, within) = (request.get_ref(), asked::within(request.metadata(), self.read_within));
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
            Status::invalid_argument(
                "`before` and `after` take a message's id, or `older` or `newer` of a page",
            )
        })?;
        let call = self.reader(request).await?.reads(&asked.forum, &*self.env)?;
        Ok((call, (span, limit), within))
    }

    pub(super) async fn get(&self, request: &Request<v1::MessageLocator>) -> Result<v1::ChatMessage, Status> {
        let (asked, within) = (request.get_ref(), asked::within(request.metadata(), self.read_within));
        let call = self.reader(request).await?.reads(&asked.forum, &*self.env)?;
        answered(within, CallError::Timeout, self.forums.get(call, message_id(asked.id)?, within)).await
    }

    pub(super) async fn search(
        &self,
        request: &Request<v1::SearchMessagesRequest>,
    ) -> Result<v1::SearchPage, Status> {
        let (asked, within) = (request.get_ref(), asked::within(request.metadata(), self.search_within));
        let wanted = Wanted::new(&asked.q, usize::try_from(asked.page.max(1)).unwrap_or(0))
            .map_err(Status::invalid_argument)?;
        let call = self.reader(request).await?.reads(&asked.forum, &*self.env)?;
        let mut pages =
            answered(within, CallError::Timeout, self.forums.find(call, wanted, within)).await?.into_iter();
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
        let (forums, within) =
            (&request.get_ref().forum, asked::within(request.metadata(), self.read_within));
        if !(1..=COUNTED_MAX).contains(&forums.len()) {
            return Err(Status::invalid_argument(format!("give `forum` 1 to {COUNTED_MAX} times")));
        }
        let caller = self.reader(request).await?;
        let calls =
            forums.iter().map(|forum| caller.reads(forum, &*self.env)).collect::<Result<_, Status>>()?;
        let counts = answered(within, CallError::Timeout, self.forums.count(calls, within)).await?;
        Ok(counts
            .into_iter()
            .zip(forums)
            .map(|(count, forum)| v1::ForumCount { forum: forum.clone(), ..count })
            .collect())
    }
}
