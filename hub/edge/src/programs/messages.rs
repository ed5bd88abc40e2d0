//! The calls of `ForumService` that speak in typed messages: their bounds, and their replies.

use std::time::Duration;

use bytes::Bytes;
use data_encoding::HEXLOWER;
use loop_atomjump::find::Wanted;
use loop_proto::v1::{self, BotRight};
use sha2::{Digest, Sha256};
use tonic::{Request, Status};

use super::{
    asked::{self, message_id},
    service::{ForumRpc, served},
    status,
};
use crate::{
    answer::in_time,
    gateway::{CallError, ClientCall, MessageError, PostWarning, Sent, Span},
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
    pub(crate) async fn send(
        &self,
        request: &Request<v1::SendMessageRequest>,
    ) -> Result<(v1::SendMessageReply, Option<PostWarning>), Status> {
        let within = asked::within(request.metadata(), self.write_within);
        let caller = self.caller(request, Some(BotRight::Write)).await?;
        let (call, post) = caller.sends(request.get_ref(), &*self.env)?;
        let session = (!caller.has_session()).then(|| call.reply.session.secret().expose().to_owned());
        let warning = self.forums.post_warning(&call.call, request.get_ref().to, within);
        let sent = self.forums.send_post(call.call, post, within);
        let reply = match answered(within, CallError::Indeterminate, sent).await? {
            Sent::Published(id) => v1::SendMessageReply { id: id.get(), held: false, session },
            _ => v1::SendMessageReply { id: 0, held: true, session },
        };
        Ok((reply, warning.await))
    }

    /// Returns the id of the notice; 0: nobody is shown one.
    pub(super) async fn typing(&self, request: &Request<v1::SetTypingRequest>) -> Result<u32, Status> {
        let (asked, within) = (request.get_ref(), asked::within(request.metadata(), self.write_within));
        let caller = self.writer(request).await?;
        if asked.stop {
            let call = caller.stops_typing(asked, &*self.env)?;
            return served(within, CallError::Indeterminate, self.forums.hide(call.call, within))
                .await
                .map(|()| 0);
        }
        let call = caller.types(asked, &*self.env)?;
        Ok(match answered(within, CallError::Indeterminate, self.forums.send(call.call, within)).await? {
            Sent::Published(id) => id.get(),
            _ => 0,
        })
    }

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
        Ok((call.call, (span, limit), within))
    }

    pub(super) async fn get(&self, request: &Request<v1::MessageLocator>) -> Result<v1::ChatMessage, Status> {
        let (asked, within) = (request.get_ref(), asked::within(request.metadata(), self.read_within));
        let call = self.reader(request).await?.reads(&asked.forum, &*self.env)?;
        answered(within, CallError::Timeout, self.forums.get(call.call, message_id(asked.id)?, within)).await
    }

    pub(super) async fn delete(&self, request: &Request<v1::MessageLocator>) -> Result<(), Status> {
        let (asked, within) = (request.get_ref(), asked::within(request.metadata(), self.write_within));
        let call = self
            .writer(request)
            .await?
            .hides(&v1::HideRequest { forum: asked.forum.clone(), id: asked.id }, &*self.env)?;
        answered(
            within,
            CallError::Indeterminate,
            self.forums.delete(call.call, message_id(asked.id)?, within),
        )
        .await
    }

    pub(super) async fn search(
        &self,
        request: &Request<v1::SearchMessagesRequest>,
    ) -> Result<v1::SearchPage, Status> {
        let (asked, within) = (request.get_ref(), asked::within(request.metadata(), self.search_within));
        let wanted = Wanted::new(&asked.q, usize::try_from(asked.page.max(1)).unwrap_or(0))
            .map_err(Status::invalid_argument)?;
        let call = self.reader(request).await?.reads(&asked.forum, &*self.env)?;
        let mut pages = answered(within, CallError::Timeout, self.forums.find(call.call, wanted, within))
            .await?
            .into_iter();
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
        let calls = forums
            .iter()
            .map(|forum| Ok(caller.reads(forum, &*self.env)?.call))
            .collect::<Result<_, Status>>()?;
        let counts = answered(within, CallError::Timeout, self.forums.count(calls, within)).await?;
        Ok(counts
            .into_iter()
            .zip(forums)
            .map(|(count, forum)| v1::ForumCount { forum: forum.clone(), ..count })
            .collect())
    }
}
