//! Makes an account here follow the old server's.

use loop_atomjump::{import::Renumbering, normalize};
use loop_proto::{
    ids::EmailKey,
    v1::{self, command::Body},
};
use loop_raft_store::machine::{Account, HubState};
use tonic::{Code, Status};

use super::super::{
    super::{accounts, changes::fresh},
    piece::{Import, LeftOut, damaged},
};

impl Import<'_> {
    pub async fn moved_account(&mut self, mut part: v1::MovedAccount) -> Result<LeftOut, Status> {
        let theirs = part.account.take().ok_or_else(damaged)?;
        fresh(self.cx).await?;
        let erased = self.erased();
        // The old server has no say about an account that was here before, or that has been erased here.
        if self.is_joined(theirs.user_id) || erased.of_user(theirs.user_id).is_some() {
            return Ok(None);
        }

        let user = Renumbering::new(&self.ranges(&erased)).user(theirs.user_id);
        let here = self.cx.log.read(|state| state.accounts().of_user(user?).cloned());
        let (user_id, is_dry) = (theirs.user_id, self.moving()?.is_dry);
        let left_out = match here {
            None if !part.is_new => None,
            None if is_dry => self.check_address(&theirs),
            None => self.account(theirs).await?,
            Some(_) if is_dry => None,
            Some(here) if part.is_gone => self.remove_account(&here).await?,
            Some(here) => self.update_account(here, theirs, &part).await?,
        };
        if left_out.is_some() {
            self.moving()?.refused_accounts.push(user_id);
        }
        Ok(left_out)
    }

    /// Says why a real run would leave a new account out.
    fn check_address(&mut self, theirs: &v1::ImportAccount) -> LeftOut {
        let email = normalize::address(&theirs.email)?;
        self.cx.log.read(|state| state.accounts().get(&email).filter(|here| !here.is_confirmed).map(drop))?;
        self.leave_out_account(theirs, &self.why_not_joined())
    }

    async fn remove_account(&mut self, here: &Account) -> Result<LeftOut, Status> {
        if self.cx.log.read(|state| is_staff(state, here.user)) {
            self.totals().accounts_left_out += 1;
            return Ok(Some(format!(
                "the deletion of the account of {:?}: it owns or moderates a site here. `hubctl account remove` deletes it",
                here.email
            )));
        }
        accounts::remove(self.cx, here.user).await.map(|()| None)
    }

    async fn update_account(
        &mut self,
        mut here: Account,
        theirs: v1::ImportAccount,
        part: &v1::MovedAccount,
    ) -> Result<LeftOut, Status> {
        if part.has_new_password {
            here.password = self.seal(&theirs.password_hash).await?;
            let (email, password) = (here.email.clone(), here.password.clone());
            let change = v1::SetPassword { email, password, compared: String::new() };
            self.propose(Body::SetPassword(change), None).await?;
        }

        let new_email = normalize::address(&theirs.email).ok_or_else(damaged)?;
        if new_email == here.email {
            if theirs.confirmed && !here.is_confirmed {
                let account = EmailKey::of(&here.email).0.to_vec().into();
                self.propose(Body::ConfirmAddress(v1::ConfirmAddress { account }), None).await?;
            }
            return Ok(None);
        }
        if !part.has_new_address {
            return Ok(None);
        }
        let (email, compared, confirmed) = (here.email, here.password, theirs.confirmed);
        let change = Box::new(v1::ChangeAddress { email, new_email, compared, confirmed });
        match self.propose(Body::ChangeAddress(change), None).await {
            Err(no) if no.code() == Code::AlreadyExists => Ok(self.leave_out_account(
                &theirs,
                "it keeps its former address, because another account has this one here",
            )),
            changed => changed.map(|()| None),
        }
    }
}

fn is_staff(state: &HubState, user: u32) -> bool {
    state.sites().of_staff(user).next().is_some()
}
