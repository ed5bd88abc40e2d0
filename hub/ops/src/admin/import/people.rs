//! The accounts and sessions of an import. Nobody gets an old account by registering its address first.

use loop_atomjump::{clean_name, import::Renumbering, normalize};
use loop_proto::{
    session::key_of,
    sites::Scope,
    v1::{self, backup_step::Step, command::Body},
};
use loop_raft_store::machine::Account;
use tonic::{Code, Status};

use super::{
    super::{accounts, changes::fresh, people},
    erased::Erased,
    merge::EARLY_AGE_MAX_S,
    piece::{Import, LeftOut, damaged},
};

/// Most people who are joined with who they are here: they are told with each piece.
const JOINED_MAX: usize = 10_000;
/// The session that names accounts. Those of browsers have longer keys.
const NAMING: &str = "import";

impl Import<'_> {
    pub async fn sessions(&self, part: v1::ImportSessions) -> Result<LeftOut, Status> {
        // In any other import, these users may be somebody else here.
        if !self.state.is_migration {
            return Err(damaged());
        }
        let record = |v1::ImportSession { id, user_id, name, latitude, longitude }| {
            let (id, name) = (key_of(&id), clean_name(&name));
            v1::SessionRecord { id, user_id, name, latitude, longitude, ..Default::default() }
        };
        let sessions = part.sessions.into_iter().map(record).collect();
        self.propose(Body::StoreSessions(v1::StoreSessions { sessions }), None).await?;
        Ok(None)
    }

    /// Restores the sessions of users who are new here. Those of the others are here already, or have ended since.
    pub async fn visitors(&mut self, part: v1::StoreSessions) -> Result<LeftOut, Status> {
        fresh(self.cx).await?;
        let erased = self.erased();
        let ranges = self.ranges(&erased);
        let here = |session: v1::SessionRecord| {
            let user = session.user_id;
            // The mail of an address has shown who a joined user is, and a session has not.
            let is_due = erased.is_new_user(user)
                && erased.of_user(user).is_none()
                && !ranges[0].joined.contains_key(&user);
            let user_id = Renumbering::new(&ranges).user(user).filter(|_| is_due)?;
            // A guest may have typed their name in a site that has erased them.
            let is_forgotten = session.email.is_empty() && erased.has_customer(Scope::GROUP, user);
            let name = if is_forgotten { String::new() } else { clean_name(&session.name) };
            Some(v1::SessionRecord { user_id, name, ..session })
        };
        let mut sessions: Vec<_> = part.sessions.into_iter().filter_map(here).collect();
        // A browser that has come before the restore is somebody else now, and owns what it has written since.
        let is_early = |one: &&v1::SessionRecord| {
            self.cx.log.read(|state| state.session(&one.id).is_some_and(|here| here.user_id != one.user_id))
        };
        let early = sessions.iter().filter(is_early).count();
        self.notes.extend((early > 0).then(|| {
            format!(
                "{early} visitors have written here before the restore, and are new users without their old conversations. What they \
                 asked before their site was back is in no inbox. A new server with --await-restore avoids that"
            )
        }));
        self.cx.log.read(|state| sessions.retain(|session| state.session(&session.id).is_none()));
        let count = sessions.len() as u64;
        if count == 0 || self.state.is_older {
            return Ok(None);
        }
        match self.propose(Step::Sessions(v1::StoreSessions { sessions }), None).await {
            Err(no) if no.code() == Code::ResourceExhausted => {
                return Err(Status::failed_precondition(
                    "the backup has more sessions than these hubs may hold: raise the limit with `hubctl bounds set sessions=…`, and run this again",
                ));
            }
            stored => stored?,
        }
        self.totals().sessions += count;
        Ok(None)
    }

    pub async fn account(&mut self, account: v1::ImportAccount) -> Result<LeftOut, Status> {
        fresh(self.cx).await?;
        let erased = self.erased();
        let user = Renumbering::new(&self.ranges(&erased)).user(account.user_id).ok_or_else(damaged)?;
        if erased.of_user(account.user_id).is_some() {
            return Ok(Some(format!(
                "the account of user {}: it has been erased since the backup",
                account.user_id
            )));
        }
        let Some(email) = normalize::address(&account.email) else {
            return Ok(self.leave_out_account(&account, "that is no e-mail address an account can have"));
        };
        let has_moved =
            |here: &Account| here.email != email && erased.is_same_user(account.user_id, here.user);
        if self.cx.log.read(|state| state.accounts().of_user(user).is_some_and(has_moved)) {
            // In its own group, the address is newer than any backup's.
            return Ok((!erased.is_own)
                .then(|| format!("the address {email:?}: user {user} has another one here, which stays")));
        }
        let password = self.seal(&account.password_hash).await?;
        let mut remark = None;
        match self.cx.log.read(|state| state.accounts().get(&email).cloned()) {
            Some(here) if erased.is_same_user(account.user_id, here.user) => {
                if here.user != user {
                    self.join(account.user_id, here.user);
                }
                return self.follow_password(here, password).await.map(|()| None);
            }
            Some(here) if self.is_early(&erased, &here) => remark = Some(self.displace(here).await?),
            _ => {}
        }
        let open =
            v1::OpenAccount { email: email.clone(), user_id: user, password, confirmed: account.confirmed };
        match self.open_account(open, &account).await {
            Err(no) if no.code() == Code::AlreadyExists => {
                fresh(self.cx).await?;
                // Whoever reads the mail of an address could have had a new password for the old account sent there.
                let confirmed = self.cx.log.read(|state| {
                    state.accounts().get(&email).filter(|here| here.is_confirmed).map(|here| here.user)
                });
                if !confirmed.is_some_and(|here| self.join(account.user_id, here)) {
                    return Ok(self.leave_out_account(&account, &self.why_not_joined()));
                }
                if self.state.is_repeated {
                    return Ok(None);
                }
            }
            opened => opened?,
        }
        self.totals().accounts += 1;
        Ok(remark)
    }

    pub fn leave_out_account(&mut self, account: &v1::ImportAccount, why: &str) -> LeftOut {
        self.totals().accounts_left_out += 1;
        Some(format!("the account of {:?}: {why}", account.email))
    }

    pub fn why_not_joined(&self) -> String {
        let remedy = match self.state.backup_of {
            Some(_) => "Delete the new one with `hubctl account remove`, and restore again",
            None if self.state.moving.is_some() => {
                "To give its owner the old account with its messages, delete the one here with `hubctl account remove`, and run the \
                 move again"
            }
            None => {
                "If it is from an earlier import of the same file, close the forums of that import, delete its accounts with `hubctl \
                 account remove`, and import again"
            }
        };
        format!(
            "there is one of this address here. It gets what the old one had only if its owner has confirmed the address, and in at \
             most {JOINED_MAX} cases; nobody can log in to the old one any more. {remedy}"
        )
    }

    async fn open_account(&self, open: v1::OpenAccount, account: &v1::ImportAccount) -> Result<(), Status> {
        if self.state.has_end {
            let (opened_at_ms, name) = (account.opened_at_ms, clean_name(&account.name));
            let restore = v1::RestoreAccount { account: Some(open), opened_at_ms, name };
            return self.propose(Step::Account(restore), None).await;
        }
        let email = open.email.clone();
        self.propose(Body::OpenAccount(open), None).await?;
        self.name(&email, &account.name).await
    }

    /// A later backup has a later password, unless the account has got one here since the earlier backup.
    async fn follow_password(&self, here: Account, password: String) -> Result<(), Status> {
        if self.state.is_repeated || here.passwords > 0 || here.password == password {
            return Ok(());
        }
        let change = v1::SetPassword { email: here.email, password, compared: here.password };
        self.propose(Body::SetPassword(change), None).await
    }

    /// Whether an account was opened while the server waited for this backup. Anybody may have done that.
    fn is_early(&self, erased: &Erased, here: &Account) -> bool {
        let now_s = self.cx.log.read(|state| state.now().seconds());
        let is_restore = self.state.backup_of.is_some() && !erased.places.is_empty();
        is_restore
            && !erased.is_own
            && !here.is_confirmed
            && now_s < here.opened_at.seconds() + EARLY_AGE_MAX_S
    }

    /// Deletes an early account, and says what that means.
    async fn displace(&self, here: Account) -> Result<String, Status> {
        let one = v1::ListAccountsRequest { user_id: here.user, ..Default::default() };
        let forums =
            people::list(self.cx, one).await?.accounts.into_iter().flat_map(|account| account.forums);
        let mut owned: Vec<String> = forums.map(|forum| format!("f{forum}")).collect();
        self.cx.log.read(|state| {
            owned.extend(state.sites_owned_by(here.user).map(|site| format!("site {}", site.site_id())))
        });
        let mut remark =
            format!("the new, unconfirmed account of {:?}: the backup's has replaced it", here.email);
        if !owned.is_empty() {
            remark.push_str(&format!(
                ". It owned {}; where the backup has no owner for these, name one with `hubctl forum owner` or `hubctl site transfer`",
                owned.join(", ")
            ));
        }
        accounts::remove(self.cx, here.user).await?;
        Ok(remark)
    }

    /// Says what the owner of a new account is called. Only whoever logs in can do that, so somebody does, for a moment.
    async fn name(&self, email: &str, name: &str) -> Result<(), Status> {
        fresh(self.cx).await?;
        let unnamed = self.cx.log.read(|state| {
            let account = state.accounts().get(email).filter(|account| account.name.is_empty())?;
            Some(account.password.clone())
        });
        let log_in = unnamed.and_then(|password| naming(email, password, name));
        let Some(log_in) = log_in else { return Ok(()) };
        self.propose(Body::LogIn(log_in), None).await?;
        self.propose(Body::LogOut(v1::LogOut { session_id: NAMING.to_owned() }), None).await
    }

    /// Returns whether a user of the file is somebody who was here before.
    pub fn is_joined(&self, user: u32) -> bool {
        self.state.joined.iter().any(|who| who.user_id == user)
    }

    /// Makes a user of the file who they are here. Returns whether the state has room for that.
    pub fn join(&mut self, user_id: u32, joins_user_id: u32) -> bool {
        let has_room = self.state.joined.len() < JOINED_MAX;
        self.state.joined.extend(has_room.then_some(v1::ImportJoined { user_id, joins_user_id }));
        has_room
    }
}

/// The log-in that gives an account the name that its owner had, as if it were typed; `None`: there is nothing left of that.
fn naming(email: &str, password: String, name: &str) -> Option<v1::LogIn> {
    let name = Some(clean_name(name)).filter(|name| !name.is_empty())?;
    let (session_id, email) = (NAMING.to_owned(), email.to_owned());
    Some(v1::LogIn { session_id, email, password, opens: true, name, ..Default::default() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_from_a_file_is_what_it_would_be_if_its_owner_had_typed_it() {
        let named = |name: &str| naming("ann@x.org", "hash".into(), name).map(|log_in| log_in.name);
        assert_eq!(named("Ann <b>B.</b>\u{1b}\n").as_deref(), Some("Ann B."));
        assert_eq!(named(&"n".repeat(1000)).map(|name| name.len()), Some(100));
        assert_eq!((named("<b></b>"), named("\n")), (None, None));
    }
}
