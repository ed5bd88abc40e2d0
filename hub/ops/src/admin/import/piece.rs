//! One piece of an import, and what the handlers of all its kinds use.

use loop_atomjump::import::{Raised, Renumbering};
use loop_hub_consensus::log::{Change, ProposeError};
use loop_proto::{
    ids::ForumId,
    v1::{self, RejectionCode},
};
use loop_raft_store::machine::HubState;
use tonic::Status;

use super::{
    super::{
        changes::{TRIED_FOR, not_made},
        context::AdminContext,
        refusal::Asked,
    },
    erased::Erased,
};

pub(super) const FULL: &str = "the hubs hold as much as they may, see `hubctl bounds`; the rest is taken once volunteers' machines have \
                    caught up";
const TOO_HIGH: &str = "messages or users in it have numbers so high that few would be left for what people write from now on: look \
                        for a row with a wrong number in the old database";

/// One piece, and what is known from those before.
pub(super) struct Import<'a> {
    pub cx: &'a AdminContext,
    pub state: v1::ImportState,
    /// The forum whose rows come from this piece on.
    pub opened: Option<v1::ImportedForum>,
}

/// What was left out, and why.
pub(super) type LeftOut = Option<String>;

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
        let row = |row: v1::Fact| {
            Some(v1::Fact { kind: Some(Renumbering::new(&ranges).row(row.kind?, forum, now_s)?) })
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

    pub async fn propose<C: Change>(&self, change: C, forum: Option<ForumId>) -> Result<C::Outcome, Status> {
        let proposed = self.cx.log.propose(change, TRIED_FOR).await;
        proposed.map_err(|error| match &error {
            ProposeError::Rejected(no) => match no.code() {
                RejectionCode::BadBound => Status::aborted("some of these numbers have just been given out"),
                RejectionCode::Password => Status::already_exists("there is an account of that address"),
                RejectionCode::Full => Status::resource_exhausted(FULL),
                RejectionCode::IdsExhausted => too_high(),
                _ => not_made(self.cx, &error, Asked::Account, forum),
            },
            _ => not_made(self.cx, &error, Asked::Account, forum),
        })
    }
}

pub(super) fn too_high() -> Status {
    Status::failed_precondition(TOO_HIGH)
}

pub(super) fn damaged() -> Status {
    Status::invalid_argument("this is no file that `loop-peer export --for-hubs` has written: write it anew")
}
