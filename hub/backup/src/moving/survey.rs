//! Asks the hubs what they would leave out of a run, before anything changes.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::Path,
};

use loop_admin::{Admin, AdminError};
use loop_proto::v1::{self, import_part::Kind as Part};
use prost::Message;

use super::{ledger::hex_of, losses::Loss};
use crate::{
    folder::unreadable,
    import::{REMARKS_MAX, hand_over, open, report::ImportReport, state::State},
};

/// What a run would meet here.
pub struct Survey {
    /// This has the forums and accounts that would be left out.
    pub report: ImportReport,
    /// So many of the run's forums have messages here that another import has brought.
    foreign_histories: u32,
    /// These new accounts have the address of a confirmed account here.
    pub merged_accounts: Option<Loss>,
}

impl Survey {
    /// Returns a warning if the run may be a repeat that lacks the work folder of the first one.
    pub fn warning(&self) -> Option<String> {
        let count = self.foreign_histories;
        (count > 0).then(|| {
            format!(
                "{count} of the dump's forums have messages here already, which another import has brought. To repeat a move, name the \
                 --work-dir of its first run, and delete nothing. If the dump is of another server, --accept-warnings skips these \
                 forums. Do not use it with the same server's dump, because it would bring back erased accounts"
            )
        })
    }
}

/// Returns the ids of all forums here, by their keys in hex.
pub async fn forum_ids(admin: &Admin) -> Result<BTreeMap<String, u32>, AdminError> {
    let (forums, _) = admin.forums(None, u32::MAX).await?;
    Ok(forums.into_iter().map(|forum| (hex_of(&forum.key), forum.forum_id)).collect())
}

/// Sends those forums and accounts of a file whose names or addresses are in use here. `state` must be that of a dry run.
pub async fn survey(admin: &Admin, file: &Path, mut state: State) -> Result<Survey, AdminError> {
    let forums = forum_ids(admin).await?;
    let (accounts, _) = admin.accounts(u32::MAX, true).await?;
    let addresses: BTreeSet<_> = accounts.iter().map(|account| account.email.as_str()).collect();
    let unreadable = |error: io::Error| unreadable(file, &error);

    let mut report = ImportReport::default();
    let mut new_accounts = Vec::new();
    let mut parts = open(file).map_err(unreadable)?;
    while let Some(part) = parts.next_kind().map_err(unreadable)? {
        match &part {
            Part::MovedForum(v1::MovedForum { forum: Some(forum), .. })
                if forums.contains_key(&hex_of(&forum.key)) => {}
            Part::MovedAccount(v1::MovedAccount { account: Some(account), is_new: true, .. })
                if addresses.contains(account.email.as_str()) =>
            {
                new_accounts.push(account.clone());
            }
            _ => continue,
        }
        let piece = v1::ImportPart { kind: Some(part) }.encode_to_vec().into();
        let reply = hand_over(admin, piece, state.bytes, true).await?;
        state = State::of(reply.state)?;
        report.add(state.totals(), reply.left_out, REMARKS_MAX);
    }

    let foreign_histories = state.read.moving.map_or(0, |moving| moving.foreign_histories);
    Ok(Survey {
        report,
        foreign_histories,
        merged_accounts: Loss::of_merged_accounts(&new_accounts, &accounts),
    })
}
