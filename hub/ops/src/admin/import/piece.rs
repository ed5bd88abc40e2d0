//! One piece of an import, and what the handlers of all its kinds use.

use loop_atomjump::import::{Raised, Renumbering, as_new_rows_are, drop_private_sentiment};
use loop_hub_consensus::log::{Change, ProposeError};
use loop_proto::{
    ids::ForumId,
    sites::Scope,
    v1::{self, RejectionCode, command::Body},
};
use loop_raft_store::machine::{Forum, HubState, command::SITE_BATCH_MAX, sites::Entry};
use tonic::{Code, Status};

use super::{
    super::{
        changes::{fresh, not_made},
        context::AdminContext,
        refusal::Asked,
    },
    erased::Erased,
};
use crate::agreement::TRIED_FOR;

pub(super) const FULL: &str = "the hubs hold as much as they may, see `hubctl bounds`; the rest is taken once volunteers' machines have \
                    caught up";
const NO_ROOM: &str = "the backup's sites need more room than these hubs give them: raise `sites` or `sites-bytes` with `hubctl \
                       bounds set`, and run this again";
const TOO_HIGH: &str = "messages or users in it have numbers so high that few would be left for what people write from now on: look \
                        for a row with a wrong number in the old database";

/// One piece, and what is known from those before.
pub(super) struct Import<'a> {
    pub cx: &'a AdminContext,
    pub state: v1::ImportState,
    /// The forum whose rows come from this piece on.
    pub opened: Option<v1::ImportedForum>,
    /// What the operator must know, beside what is left out.
    pub notes: Vec<String>,
}

/// What was left out, and why.
pub(super) type LeftOut = Option<String>;

pub(super) fn both(one: LeftOut, other: LeftOut) -> LeftOut {
    one.into_iter().chain(other).reduce(|one, other| format!("{one}; {other}"))
}

impl Import<'_> {
    pub fn erased(&self) -> Erased {
        let own = self.cx.log.group_id();
        self.cx.log.read(|state| Erased::of(state, own, &self.state))
    }

    /// The ranges for a [`Renumbering`]: those that the group has noted for a backup, or else the state's.
    pub fn ranges(&self, erased: &Erased) -> Vec<Raised> {
        let mut ranges = erased.places.clone();
        if ranges.is_empty() {
            ranges.push(Raised {
                messages: self.state.messages_raised,
                users: self.state.users_raised,
                users_below: self.state.users_raised_below,
                had: self.state.had.unwrap_or_default(),
                ..Raised::default()
            });
        }
        ranges[0].joined = self.state.joined.iter().map(|who| (who.user_id, who.joins_user_id)).collect();
        ranges[0].keeps_sessions = self.state.is_migration || self.state.has_end;
        ranges
    }

    /// Rows of a forum, or users, with the ids that they have here.
    pub fn renumbered(
        &self,
        erased: &Erased,
        forum: Option<ForumId>,
        rows: Vec<v1::Fact>,
    ) -> Result<Vec<v1::Fact>, Status> {
        // What is agreed is no hub's future, whatever its clock says.
        let (ranges, now_s) = (self.ranges(erased), self.cx.log.read(HubState::now).seconds());
        let is_own_format = self.state.backup_of.is_some() || self.state.is_migration;
        let is_open = self.cx.log.read(|state| {
            forum.and_then(|forum| state.forum(forum)).is_some_and(|forum| state.is_open_to_all(forum))
        });
        let row = |row: v1::Fact| {
            let mut row = Renumbering::new(&ranges).row(row.kind?, forum, now_s)?;
            if is_own_format {
                drop_private_sentiment(&mut row, is_open);
            } else {
                as_new_rows_are(&mut row);
            }
            Some(v1::Fact { kind: Some(row) })
        };
        rows.into_iter().map(row).collect::<Option<_>>().ok_or_else(damaged)
    }

    pub fn totals(&mut self) -> &mut v1::ImportTotals {
        self.state.totals.get_or_insert_default()
    }

    pub async fn seal(&self, atomjumps_hash: &str) -> Result<String, Status> {
        let sealed = self.cx.chat.seal(atomjumps_hash).await;
        sealed.map_err(|error| Status::unavailable(error.to_string()))
    }

    /// Changes entries of one scope, and waits until this hub has applied that.
    pub async fn change(&self, scope: Scope, store: &[Entry], remove: &[Entry]) -> Result<(), Status> {
        if store.is_empty() && remove.is_empty() {
            return Ok(());
        }
        let (mut batches, mut remove) = (store.chunks(SITE_BATCH_MAX), remove);
        while let Some(store) = batches.next().or((!remove.is_empty()).then_some(&[])) {
            let [store, remove] =
                [store, std::mem::take(&mut remove)].map(|all| all.iter().map(Entry::to_wire).collect());
            let change = v1::ChangeSites { scope: scope.to_bytes(), expected_version: 0, store, remove };
            match self.propose(Body::ChangeSites(change), None).await {
                Err(no) if no.code() == Code::ResourceExhausted => {
                    return Err(Status::failed_precondition(NO_ROOM));
                }
                changed => changed?,
            }
        }
        fresh(self.cx).await
    }

    pub async fn propose<C: Change>(&self, change: C, forum: Option<ForumId>) -> Result<C::Outcome, Status> {
        let proposed = self.cx.log.propose(change, TRIED_FOR).await;
        proposed.map_err(|error| match &error {
            ProposeError::Rejected(no) => match no.code() {
                RejectionCode::BadBound => Status::aborted("some of these numbers have just been given out"),
                RejectionCode::Password => Status::already_exists("there is an account of that address"),
                RejectionCode::Full => Status::resource_exhausted(FULL),
                // hubctl asks again.
                RejectionCode::NotCaughtUp => {
                    Status::unavailable("somebody has changed the same thing at this moment")
                }
                RejectionCode::IdsExhausted => too_high(),
                _ => not_made(self.cx, &error, Asked::Account, forum),
            },
            _ => not_made(self.cx, &error, Asked::Account, forum),
        })
    }
}

/// The user who owns a forum, if they have an account.
pub(super) fn owner_of(state: &HubState, forum: &Forum) -> Option<u32> {
    forum.access.owner.filter(|owner| state.accounts().of_user(*owner).is_some())
}

pub(super) fn too_high() -> Status {
    Status::failed_precondition(TOO_HIGH)
}

pub(super) fn damaged() -> Status {
    Status::invalid_argument("this is no file that `loop-peer export --for-hubs` has written: write it anew")
}
