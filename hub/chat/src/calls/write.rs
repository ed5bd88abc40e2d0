//! Writes: opens the forum if need be, appends the task, waits until its answer is committed, then shows the forum.

use std::{borrow::Cow, collections::BTreeSet, sync::Arc, time::Duration};

use futures::{future::BoxFuture, join};
use loop_atomjump::{Answer, Call, TextRules, new_rows};
use loop_hub_consensus::log::ProposeError;
use loop_hub_gateway::{AccessRefusal, CallError, ClientCall, Opening};
use loop_net::traces::Span;
use loop_proto::{
    ids::{ForumId, RequestId, TaskId},
    overload::Resource,
    php_params,
    sites::{Denial, Scope},
    uploads::UploadName,
    v1::{self, Endpoint, RejectionCode, command},
};
use loop_raft_store::machine::{Exclusion, HubState, Principal, deletions::WITHDRAWN, level};
use prost::Message;
use tokio::time::{Instant, sleep, timeout_at};

use super::{
    parts::{Calls, decoded},
    posts::Write,
    refused::not_agreed,
    waiters::WaitHandle,
};
use crate::{
    access::is_mistyped_site,
    screening::Verdict,
    windows::{LISTED_MESSAGES, Need},
};

/// How long it is waited until a committed answer that could not be shown is tried again.
const SHOW_AGAIN: Duration = Duration::from_millis(50);
/// How often a write that waits checks whether its forum's peers are all away.
const DESERTED_CHECK: Duration = Duration::from_millis(250);
/// How often a forum is looked for that is closed in the very moment somebody writes into it.
const APPENDS_MAX: usize = 3;
/// The status of a message that is held.
const ACCEPTED: u32 = 202;
/// Open tasks of one hub's browsers; more would only wait in line.
pub const WAITING_MAX: usize = 8192;

/// What became of a write.
pub(crate) enum Committed {
    /// What it changed is committed, and this is what its author is told.
    Answered(ForumId, v1::Receipt),
    /// There was nothing to change: nobody has opened the forum and the call opens none, or the forum's password was not given.
    Nothing(Option<ForumId>),
    /// The message is kept until a moderator decides on it.
    Held,
}

impl Calls {
    /// Serves a write.
    pub fn write(&self, call: ClientCall, deadline: Instant) -> BoxFuture<'_, Result<Answer, CallError>> {
        Box::pin(async move {
            self.check_room(&call)?;
            let span = self.traced(&call);
            let answer = self.commit_and_show(call, deadline).await;
            span.end(&answer);
            answer
        })
    }

    /// From here on there is a write of which others do parts.
    pub(super) fn traced(&self, call: &ClientCall) -> Span {
        let is_known = |state: &HubState| state.request(call.request_id).is_some();
        self.traces.begin("write", call.request_id).whole_unless(|| self.log.read(is_known))
    }

    async fn commit_and_show(&self, mut call: ClientCall, deadline: Instant) -> Result<Answer, CallError> {
        let mut write = self.parse(&mut call, deadline).await?;
        let shows_forum =
            call.request.endpoint() == Endpoint::Shout && call.params.get("remoteapp") == Some(b"true");
        let committed = self.commit(&mut call, &mut write, shows_forum, deadline).await?;
        let lid = call.params.text("msg_id");
        let mut asked = decoded(&mut call);
        match committed {
            Committed::Answered(forum, mut receipt) => {
                // A page finds its unsent message by this echo, which the log does not keep for a withdrawn post.
                if receipt.status == WITHDRAWN {
                    receipt.lid = lid;
                }
                self.show_committed(&call, &mut asked, forum, &receipt, deadline).await
            }
            Committed::Nothing(forum) => self.show(&call, &mut asked, forum, None, deadline).await,
            Committed::Held => {
                // AtomJump's pages take this as an answer, and do not send the message again.
                let receipt = v1::Receipt { status: ACCEPTED, sid_json: Some("false".to_owned()), lid };
                let shown =
                    self.show(&call, &mut asked, self.forum_of(&call), Some(&receipt), deadline).await;
                Ok(Answer { status: ACCEPTED, ..shown.map_err(|_| Denial::Held)? })
            }
        }
    }

    /// Refuses a write that would only wait in line, or for which there is no disk space.
    pub(super) fn check_room(&self, call: &ClientCall) -> Result<(), CallError> {
        if self.log.is_full() || self.waiters.len() >= WAITING_MAX {
            self.log.refusals().count(Resource::Writes);
            return Err(CallError::Overloaded);
        }
        // What is in the log already takes no more room, and whoever sends it again is told what came of it.
        let is_known = |state: &HubState| state.request(call.request_id).is_some();
        let is_post = call.request.endpoint() == Endpoint::Shout;
        let is_full =
            is_post && self.forum_of(call).is_some_and(|forum| self.placement.is_out_of_room(forum));
        if (is_full || self.log.is_short_of_disk()) && !self.log.read(is_known) {
            return Err(CallError::DiskFull);
        }
        Ok(())
    }

    /// Has a write executed. `shows_forum`: rows are got ready for whoever is shown it then.
    pub(super) async fn commit(
        &self,
        call: &mut ClientCall,
        write: &mut Write,
        shows_forum: bool,
        deadline: Instant,
    ) -> Result<Committed, CallError> {
        self.keep_private(call, write)?;
        let deletes = call.request.endpoint() == Endpoint::HideMessage && !call.params.has("just_typing");
        if deletes {
            Box::pin(self.check_deletable(call, deadline)).await?;
        }
        let committed = self.commit_as(call, None, write, shows_forum, deadline).await?;
        if let (Committed::Answered(forum, _), true) = (&committed, deletes) {
            Box::pin(self.check_deleted(*forum, call, deadline)).await?;
            Box::pin(self.log_deletion(*forum, call, deadline)).await;
        }
        Ok(committed)
    }

    /// Publishes a held message.
    pub(crate) async fn commit_approved(
        &self,
        mut call: ClientCall,
        sender: &v1::Sender,
        deadline: Instant,
    ) -> Result<Committed, CallError> {
        let write = self.parse(&mut call, deadline).await?;
        self.commit_as(&mut call, Some(sender), &write, false, deadline).await
    }

    async fn commit_as(
        &self,
        call: &mut ClientCall,
        approved: Option<&v1::Sender>,
        write: &Write,
        shows_forum: bool,
        deadline: Instant,
    ) -> Result<Committed, CallError> {
        let pictures = &UploadName::all_in(&write.post.text);
        let agreed_level = self.log.read(HubState::level);
        // From that level on the log takes them from the message itself.
        let are_kept_apart = agreed_level < level::PICTURES_OF_MESSAGES;
        call.request.text_rules = text_rules(agreed_level, call)?;
        let mut place = self.waiters.register(call.request_id);
        let (forum, appended) = match self.append_to_forum(call, approved, write, pictures, deadline).await? {
            Appending::Appended(forum, appended) => (forum, appended),
            Appending::Nothing(forum) => return Ok(Committed::Nothing(forum)),
            Appending::Held => return Ok(Committed::Held),
        };
        let task = TaskId::new(appended.task_id).ok_or(CallError::Indeterminate)?;
        let is_answered = appended.receipt.is_some();
        if appended.duplicate {
            self.follow_first(call.request_id, task, appended.receipt, deadline).await?;
        }
        let prepared = async {
            if shows_forum {
                self.windows.prepare_for(forum, &Need::of(LISTED_MESSAGES), deadline).await;
            }
        };
        // Rows that are on their way when the answer comes are worth waiting for: it is shown from them.
        let kept = async {
            if are_kept_apart { self.keep_pictures(forum, pictures, deadline).await } else { Ok(()) }
        };
        let (receipt, (), kept) = join!(self.wait(&mut place, forum, is_answered, deadline), prepared, kept);
        let receipt = receipt?;
        kept?;
        Ok(Committed::Answered(forum, receipt))
    }

    /// Waits for the task's answer, but not for peers that are all away: the writer is told at once that the message is kept.
    /// `is_answered`: the leader has the answer, and this hub only has to apply it.
    async fn wait(
        &self,
        place: &mut WaitHandle<'_>,
        forum: ForumId,
        is_answered: bool,
        deadline: Instant,
    ) -> Result<v1::Receipt, CallError> {
        loop {
            let until = deadline.min(Instant::now() + DESERTED_CHECK);
            match timeout_at(until, &mut place.receipt).await {
                Ok(receipt) => return receipt.map_err(|_| CallError::Pending),
                Err(_) if until == deadline || !is_answered && self.placement.is_deserted(forum) => {
                    return Err(CallError::Pending);
                }
                Err(_) => {}
            }
        }
    }

    /// Has pictures stay that the message names. It is in the log by now and will be there, if only once a peer returns; whoever is not
    /// told so sends it again, and this is tried again.
    async fn keep_pictures(
        &self,
        forum: ForumId,
        pictures: &BTreeSet<UploadName>,
        deadline: Instant,
    ) -> Result<(), CallError> {
        if pictures.is_empty() {
            return Ok(());
        }
        let uploads = pictures.iter().map(|name| name.to_wire()).collect();
        let keep = command::Body::KeepUpload(v1::KeepUpload { forum_id: forum.get(), uploads });
        match self.log.propose(keep, deadline.saturating_duration_since(Instant::now())).await {
            // Refused: there are no such pictures in this group yet, or the forum is gone again.
            Ok(()) | Err(ProposeError::Rejected(_)) => Ok(()),
            Err(_) => Err(CallError::Pending),
        }
    }

    /// Appends the task to the call's forum. If the forum is closed or its site changes in this very moment, all is decided again.
    async fn append_to_forum(
        &self,
        call: &mut ClientCall,
        approved: Option<&v1::Sender>,
        write: &Write,
        pictures: &BTreeSet<UploadName>,
        deadline: Instant,
    ) -> Result<Appending, CallError> {
        for _ in 0..APPENDS_MAX {
            if call.opens.is_none() {
                self.log.fresh(deadline).await?;
            }
            let known = self.forum_of(call);
            if approved.is_none() && self.is_shut_out(call, deadline).await? {
                return Ok(Appending::Nothing(known));
            }
            let (site, verdict) = self.screen(call, write, approved, deadline).await?;
            let sender = match verdict {
                Verdict::Publish(sender) => sender,
                Verdict::Ignore => return Ok(Appending::Nothing(known)),
                Verdict::Hold(hold) => {
                    let forum =
                        if pictures.is_empty() { None } else { self.open_in(site, call, deadline).await? };
                    if !Box::pin(self.hold(call.request_id, hold, deadline)).await? {
                        continue;
                    }
                    // Only now: the leader removes an image that is kept for a forum, and that nothing shows.
                    if let Some(forum) = forum {
                        self.keep_pictures(forum, pictures, deadline).await?;
                    }
                    return Ok(Appending::Held);
                }
            };
            let Some(forum) = self.open_in(site, call, deadline).await? else {
                return Ok(Appending::Nothing(None));
            };
            // Another hub has opened it before this one knew, so it may have a password or an owner.
            if known.is_none() && approved.is_none() && self.is_shut_out(call, deadline).await? {
                return Ok(Appending::Nothing(Some(forum)));
            }
            if let Some(appended) = self.append(forum, call, sender, pictures, deadline).await? {
                return Ok(Appending::Appended(forum, appended));
            }
            // This hub may not know yet what has changed.
            self.log.fresh(deadline).await?;
        }
        Err(CallError::Overloaded)
    }

    /// Whether a write is answered as if nothing was asked, as AtomJump does without a password. Other exclusions are errors.
    async fn is_shut_out(&self, call: &ClientCall, deadline: Instant) -> Result<bool, CallError> {
        let Some(key) = call.forum else { return Ok(false) };
        let (session_id, now) = (&call.request.session_id, self.log.now());
        let name = call.opens.as_ref().map_or(&[][..], |opening| &opening.name);
        let named = Scope::of_prefix(name);
        let is_so = |state: &HubState| match state.access(
            Principal::Session(state.session(session_id).map(Arc::as_ref)),
            key,
            named,
            now,
        ) {
            Ok(_) if state.forum_by_key(key).is_none() && is_mistyped_site(state, name) => {
                Err(AccessRefusal::MistypedSite.into())
            }
            Ok(_) => Ok(false),
            Err(Exclusion::Closed) => Err(AccessRefusal::Closed.into()),
            Err(Exclusion::Banned) => {
                let scope = state.sites().of_forum(key).or(named).map(Scope::to_bytes).unwrap_or_default();
                state.check_standing(session_id, &v1::Sender { scope, ..Default::default() }, now)?;
                Ok(true)
            }
            Err(_) => Ok(true),
        };
        if self.log.read(is_so) == Ok(false) {
            return Ok(false);
        }
        // The password may have been given a moment ago, through another hub.
        self.log.fresh(deadline).await?;
        self.log.read(is_so)
    }

    /// The call's forum, opened if the call opens one, and entered in its site.
    async fn open_in(
        &self,
        site: Option<Scope>,
        call: &ClientCall,
        deadline: Instant,
    ) -> Result<Option<ForumId>, CallError> {
        let Some(opening) = &call.opens else { return Ok(self.forum_of(call)) };
        let forum = self.open(call, opening, site, deadline).await?;
        if let Some((site, key)) = site.zip(call.forum)
            && self.log.read(|state| state.sites().of_forum(key).is_none())
        {
            Box::pin(self.enter_in_site(site, key, &opening.name, deadline)).await?;
        }
        Ok(Some(forum))
    }

    /// It is committed: nobody may be told that nothing was written, and who can be shown it within the time is. A hub that has only
    /// just come does not know yet where the peers are.
    async fn show_committed(
        &self,
        call: &ClientCall,
        asked: &mut Call,
        forum: ForumId,
        receipt: &v1::Receipt,
        deadline: Instant,
    ) -> Result<Answer, CallError> {
        loop {
            match self.show(call, asked, Some(forum), Some(receipt), deadline).await {
                Ok(answer) => return Ok(answer),
                Err(_) if Instant::now() + SHOW_AGAIN < deadline => sleep(SHOW_AGAIN).await,
                Err(_) => return Err(CallError::Pending),
            }
        }
    }

    /// The forum of this call; opened on the least loaded peers if nobody has opened it yet.
    async fn open(
        &self,
        call: &ClientCall,
        opening: &Opening,
        site: Option<Scope>,
        deadline: Instant,
    ) -> Result<ForumId, CallError> {
        let key = call.forum.ok_or(CallError::Full("no forum"))?;
        if let Some(forum) = self.forum_of(call) {
            return Ok(forum);
        }
        let site_name =
            self.log.read(|state| Some(state.sites().site(site?)?.settings.as_ref()?.name.clone()));
        let title =
            site_name.map_or_else(|| new_rows::title(&opening.name), |name| new_rows::clean_title(&name));
        let is_confined = || self.log.read(|state| state.confinement_of(key, site).confined);
        loop {
            let was_confined = is_confined();
            let replicas = self.placement.choose_by(was_confined, deadline).await;
            if replicas.is_empty() {
                return Err(if self.placement.lacks_disk(was_confined) {
                    CallError::DiskFull
                } else {
                    CallError::NoPeer
                });
            }
            let open = v1::OpenForum {
                key: key.0.to_vec().into(),
                replicas: replicas.iter().map(|peer| peer.get()).collect(),
                title: title.clone(),
                decays_at_s: new_rows::decay_time(&opening.general, self.log.now()),
                site: site.map(|site| site.to_bytes()).unwrap_or_default(),
                name: site.map(|_| String::from_utf8_lossy(&opening.name).into_owned()).unwrap_or_default(),
                confinement: None,
            };
            let error = match self.log.propose(open, deadline.saturating_duration_since(Instant::now())).await
            {
                Ok(opened) => return ForumId::new(opened.forum_id).ok_or(CallError::Indeterminate),
                Err(error) => error,
            };
            // It may have been confined a moment ago, through another hub.
            let is_refused = matches!(error, ProposeError::Rejected(_));
            if !(is_refused && !was_confined && self.log.fresh(deadline).await.is_ok() && is_confined()) {
                return Err(not_opened(&error));
            }
        }
    }

    /// `None`: there is no such forum any more, or the log does not admit the sender.
    async fn append(
        &self,
        forum: ForumId,
        call: &ClientCall,
        sender: Option<v1::Sender>,
        pictures: &BTreeSet<UploadName>,
        deadline: Instant,
    ) -> Result<Option<v1::TaskAppended>, CallError> {
        let request = self.request_in(forum, call);
        let append = v1::AppendTask {
            forum_id: forum.get(),
            request: request.encode_to_vec().into(),
            session_id: call.request.session_id.clone(),
            creates_message: call.creates_message,
            named_message: call.named_message.map_or(0, |id| id.get()),
            uploads: pictures.iter().map(|name| name.to_wire()).collect(),
        };
        match self.propose_write(call.request_id, forum, (append, sender), &request, deadline).await {
            Ok(appended) => Ok(Some(appended)),
            Err(ProposeError::Rejected(no))
                if matches!(no.code(), RejectionCode::UnknownForum | RejectionCode::NotCaughtUp) =>
            {
                Ok(None)
            }
            // It is in the log for another forum, and a resend is answered from its receipt.
            Err(ProposeError::Rejected(no))
                if no.code() == RejectionCode::Malformed
                    && self
                        .log
                        .find(deadline, |state| state.request(call.request_id).map(drop))
                        .await?
                        .is_some() =>
            {
                Err(CallError::Pending)
            }
            Err(error) => Err(not_appended(&error)),
        }
    }

    /// The request as it goes into the log. That an owner or a moderator removes a message, or writes where perhaps not everybody may, is the hubs'
    /// to say: volunteers know no accounts. No page of another site does it by an owner's cookie.
    pub(super) fn request_in<'a>(&self, forum: ForumId, call: &'a ClientCall) -> Cow<'a, v1::ClientRequest> {
        let request = &call.request;
        let is_owners = |state: &HubState| {
            let matters = match request.endpoint() {
                Endpoint::HideMessage => true,
                Endpoint::Shout => state.forum(forum).is_some_and(|forum| !forum.access.is_writable),
                _ => false,
            };
            matters && state.level() >= level::MODERATION && state.moderates(&request.session_id, forum)
        };
        if !call.is_foreign && self.log.read(is_owners) {
            return Cow::Owned(v1::ClientRequest { moderates: true, ..request.clone() });
        }
        Cow::Borrowed(request)
    }

    /// This request was sent before, perhaps through another hub: waits for the same task.
    async fn follow_first(
        &self,
        request: RequestId,
        task: TaskId,
        receipt: Option<v1::Receipt>,
        deadline: Instant,
    ) -> Result<(), CallError> {
        self.waiters.appended(request, task);
        // Committed in the meantime? The log's event may have passed before this hub knew that somebody waits.
        let answered =
            || self.log.read(|state| state.request(request).and_then(|(_, _, receipt)| receipt.cloned()));
        if let Some(receipt) = receipt.or_else(answered) {
            // It may be ahead of the windows, and what is shown must hold this very message.
            self.log.fresh(deadline).await.map_err(|_| CallError::Pending)?;
            self.waiters.answered_before(request, &receipt);
        }
        Ok(())
    }
}

/// What became of a write before anybody executes it.
enum Appending {
    /// It is in the log.
    Appended(ForumId, v1::TaskAppended),
    /// There is nothing to change: nobody has opened the forum and this call opens none, or the forum's password was not given.
    Nothing(Option<ForumId>),
    /// It waits for approval.
    Held,
}

/// The newest rules that all hubs know. The earlier ones cut a message, so one that the chat page of those hubs would not send waits.
fn text_rules(agreed_level: u32, call: &ClientCall) -> Result<u32, CallError> {
    // A hub that knows no replies would take a peer's annotation for a lie.
    if agreed_level < level::CONVERSATIONS && call.params.non_empty("reply_to").is_some() {
        return Err(CallError::Upgrading);
    }
    match agreed_level {
        level::PUSH.. => return Ok(TextRules::NEWEST),
        level::COMPLETE_TEXT.. => return Ok(2),
        _ => {}
    }
    let [message, name] = ["message", "your_name"].map(|field| call.params.text(field).unwrap_or_default());
    let name = php_params::text(&php_params::decode(name.as_bytes())).chars().count().max("Anon 07".len());
    let (chars, escaped) = (message.chars().count(), message.matches(['<', '&']).count());
    // Their columns have 512 and 1,024 characters, and the markup has the name three times.
    match chars + name <= 507 && chars + 4 * escaped + 3 * name <= 874 {
        true => Ok(u32::from(agreed_level >= level::TYPED_TEXT)),
        false => Err(CallError::NotNow(
            "a message and its author's name can have 507 characters until all hubs of this server have been upgraded",
        )),
    }
}

fn not_opened(error: &ProposeError) -> CallError {
    not_agreed(error, |rejection| match rejection.code() {
        RejectionCode::Full => CallError::Full("no more forums can be opened"),
        code => {
            tracing::warn!(?code, "a forum could not be opened");
            CallError::NoPeer
        }
    })
}

fn not_appended(error: &ProposeError) -> CallError {
    not_agreed(error, |rejection| match rejection.code() {
        RejectionCode::Full => CallError::Full("too many messages wait for a peer"),
        RejectionCode::IdsExhausted => CallError::Full("no message or user ids are left"),
        code => {
            tracing::error!(?code, "a task was refused");
            CallError::Indeterminate
        }
    })
}
