//! Edits and reactions: reads the message, changes it, and proposes the result against the fingerprint of what was read.

use loop_atomjump::{Call, Given, Reviser, Revision, RevisionError, Session, restored};
use loop_hub_consensus::log::ProposeError;
use loop_hub_gateway::{CallError, ForumError, MessageError, write::Write};
use loop_proto::{
    ids::MessageId,
    php_params::Params,
    v1::{self, RejectionCode, command::Body},
};
use loop_raft_store::machine::sites::{Entry, SiteRole, Value};
use tokio::time::Instant;

use super::{messages::Reader, parts::Calls, refused::not_agreed, write::Purpose};
use crate::{
    access::{Grant, Original},
    screening,
    windows::{HubView, Missing},
};

const NO_ROOM_FOR_EDITS: &str =
    "no more private messages can be edited until the operator raises the quota `fingerprints`";

impl Calls {
    /// Edits a message, or changes a reaction to it.
    pub(super) async fn submit_revision(
        &self,
        write: &mut Write,
        (id, revision): (MessageId, Revision),
        deadline: Instant,
    ) -> Result<(), MessageError> {
        revision.check()?;
        // Rows may have any run of symbols, which earlier releases allowed, and in which words can be spelt.
        if matches!(&revision, Revision::React { emoji, is_on: true } if emojis::get(emoji).is_none()) {
            return Err(RevisionError::NoEmoji.into());
        }
        self.check_room(write)?;
        self.log.fresh(deadline).await.map_err(CallError::from)?;
        let forum = self.target_of(write).ok_or(RevisionError::NotFound)?;
        self.screen_revision(write, &revision, None)?;
        let request = write.client.request(write.action.endpoint());
        let asked = Call::of(&request, Params::default(), Some(forum), Given::default(), self.log.now());
        if matches!(revision, Revision::React { .. }) {
            self.ensure_user(write, deadline).await?;
        }
        let is_owner = self.acts_as_moderator(forum, write);
        let reviser = |session: Session<'_>, view: &HubView<'_>| {
            Ok::<_, Missing>(Reviser::of(&asked, session, view, is_owner))
        };
        let entered = self
            .enter(&write.client.session_id, write.client.address, Some(forum), 0, deadline, reviser)
            .await?;
        let (reviser, grant) =
            entered.and_then(|entered| entered.found.zip(entered.grant)).ok_or(ForumError::ShutOut)?;
        self.revise_until_agreed((&*write, &reviser), (grant, id), &revision, deadline).await
    }

    fn screen_revision(
        &self,
        write: &Write,
        revision: &Revision,
        row: Option<&v1::MessageStored>,
    ) -> Result<(), CallError> {
        let now = self.log.now();
        Ok(self.log.read(|state| screening::screen_revision(state, write, (revision, row), now))?)
    }

    /// Staff have pinned a text, and not whatever a visitor makes of it.
    async fn unpin(&self, write: &Write, id: MessageId, deadline: Instant) -> Result<(), CallError> {
        let unpinned = self.log.read(|state| {
            let key = write.forum.key;
            let site = state.sites().of_forum(key)?;
            let forum = state.sites().forum(site, key).filter(|forum| forum.pinned_message_id == id.get())?;
            let forum = Box::new(v1::SiteForum { pinned_message_id: 0, ..forum.clone() });
            let is_visitor = state.site_role(site, &write.client.session_id) == SiteRole::Visitor;
            is_visitor.then(|| Entry::new(site, key.0, Value::Forum(forum)))
        });
        let Some(entry) = unpinned else { return Ok(()) };
        self.store_entry(entry, deadline).await.map_err(|error| not_revised(&error))
    }

    /// A reaction names its user, and a session gets one with its first task. This task changes nothing else.
    async fn ensure_user(&self, write: &mut Write, deadline: Instant) -> Result<(), CallError> {
        if self.log.read(|state| state.session(&write.client.session_id).is_some()) {
            return Ok(());
        }
        self.commit(write, &Original::Unneeded, Purpose::Outcome, deadline).await.map(drop)
    }

    async fn revise_until_agreed(
        &self,
        (write, reviser): (&Write, &Reviser<'_>),
        (grant, id): (Grant, MessageId),
        revision: &Revision,
        deadline: Instant,
    ) -> Result<(), MessageError> {
        let uploads: Vec<_> = match revision {
            Revision::Edit(text) => {
                self.log.read(|state| state.uploads_in(text)).iter().map(|name| name.to_wire()).collect()
            }
            Revision::React { .. } => Vec::new(),
        };
        let is_edit = matches!(revision, Revision::Edit(_));
        let mut unverified = None;
        while Instant::now() < deadline {
            let row = self.windows.row(grant, id.get(), deadline).await?.ok_or(RevisionError::NotFound)?;
            let sharing = self.shares(Reader::of(write), &row).then(|| reviser.seeing(&row));
            let Some(message) = sharing.as_ref().unwrap_or(reviser).revise(&row, revision)? else {
                return Ok(());
            };
            self.screen_revision(write, revision, Some(&row))?;
            if is_edit {
                self.unpin(write, id, deadline).await?;
            }
            let known = self
                .log
                .read(|state| state.known_messages(grant.forum()))
                .ok_or(RevisionError::Unverified)?;
            let (read, current) =
                (known.fingerprint(&row), known.with_ids(id.get()..=id.get()).next().copied());
            if current == Some(read) {
                let revise = v1::ReviseMessage {
                    // Fingerprints cover only what readers are shown.
                    message: Some(restored(message)),
                    is_edit,
                    fingerprint: read.hash,
                    uploads: uploads.clone(),
                    read_at: 0,
                };
                let within = deadline.saturating_duration_since(Instant::now());
                match self.log.propose(Body::ReviseMessage(Box::new(revise)), within).await {
                    Ok(()) => return Ok(()),
                    // Somebody else has changed it first.
                    Err(ProposeError::Rejected(no)) if no.code() == RejectionCode::NotCaughtUp => {}
                    Err(ProposeError::Rejected(no))
                        if no.code() == RejectionCode::Full
                            && is_edit
                            && self.log.read(|state| state.lacks_room_for_edit(grant.forum(), &row)) =>
                    {
                        return Err(CallError::Full(NO_ROOM_FOR_EDITS).into());
                    }
                    Err(error) => return Err(not_revised(&error).into()),
                }
            // The log is a moment ahead of the rows, so only the same difference twice is a wrong row.
            } else if unverified.replace((read, current)) == Some((read, current)) {
                return Err(RevisionError::Unverified.into());
            }
            self.log.fresh(deadline).await.map_err(CallError::from)?;
        }
        Err(CallError::Overloaded.into())
    }
}

fn not_revised(error: &ProposeError) -> CallError {
    not_agreed(error, |rejection| match rejection.code() {
        RejectionCode::Full => CallError::Full("too many messages wait for a peer"),
        _ => CallError::Overloaded,
    })
}
