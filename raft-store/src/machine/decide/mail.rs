//! Which mail is due, and who sends it.

use loop_proto::{
    ids::{EmailKey, RequestId},
    v1::{self, RejectionCode},
};

use super::{
    super::{
        accounts::Account,
        evolve::Change,
        level,
        mail::{ASKED_MAX, AskMail, AskedMail, ClaimMail, MailStep},
        state::HubState,
    },
    decision::{Decided, Decision, full, rejection},
};

/// At most one mail of a kind waits for an account.
pub(super) fn ask(state: &HubState, proposal: RequestId, mail: AskMail) -> Decided {
    if state.accounts.by_key(&mail.account).is_none() {
        return Err(no_such_account());
    }
    let mut changes = Vec::new();
    match state.mail.number_of(&mail) {
        Some(_) if state.level < level::RELEASE_1_0 => return Ok(Decision::done(changes)),
        // The earlier one may be on its way at this moment, with an address that has been corrected since. So the new one replaces it.
        Some(earlier) => {
            changes.push(Change::MailStepped(MailStep::Claimed(ClaimMail::Asked(earlier), proposal)))
        }
        None if state.mail.asked().len() >= ASKED_MAX => return Err(full(ASKED_MAX as u64)),
        None => {}
    }
    let asked = AskedMail { mail, asked_at: state.elapsed_time() };
    changes.push(Change::MailStepped(MailStep::Asked(asked)));
    Ok(Decision::done(changes))
}

/// Whoever did not hear that it has claimed one asks again, and is told the same.
pub(super) fn claim(state: &HubState, proposal: RequestId, claim: ClaimMail) -> Decided {
    if state.mail.was_claimed_by(proposal) {
        return Ok(Decision::done(Vec::new()));
    }
    let is_there = match claim {
        ClaimMail::Asked(_) => true,
        ClaimMail::Message(told) => told.record <= state.newest(),
    };
    if !is_there || !state.mail.is_due(claim) {
        return Err(rejection(RejectionCode::AlreadyAnswered, 0, 0));
    }
    let claimed = MailStep::Claimed(claim, proposal);
    Ok(Decision::done(vec![Change::MailStepped(claimed)]))
}

pub(super) fn confirm_address(state: &HubState, account: &EmailKey) -> Decided {
    let known = state.accounts.by_key(account).ok_or_else(no_such_account)?;
    let confirmed = Account { is_confirmed: true, ..known.clone() };
    let changes = if known.is_confirmed { Vec::new() } else { vec![Change::AccountStored(confirmed)] };
    Ok(Decision::done(changes))
}

fn no_such_account() -> v1::Rejection {
    rejection(RejectionCode::Password, 0, 0)
}
