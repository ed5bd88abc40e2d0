//! Serves the requests about accounts: logins, logouts, subscriptions, and the options of a forum.

use std::{collections::BTreeSet, sync::Arc};

use futures::future::BoxFuture;
use loop_atomjump::{
    PASSWORD_BYTES_MAX, Role, fake_ip, new_rows, normalize,
    options::{self, Asked, ForumPassword, Options, Outcome, Standing},
};
use loop_hub_consensus::log::{AgreedLog, Change, ProposeError};
use loop_hub_gateway::{
    AccessRefusal, AccountAction, AccountReply, AccountRequest, CallError, Identified, chat_admin::Audience,
};
use loop_net::{io::Io, live::Live};
use loop_proto::{
    ids::{EmailKey, ForumId},
    v1::{self, RejectionCode, command::Body},
};
use loop_raft_store::{
    log_store::Sink,
    machine::{HubState, level, sites::SiteRole},
};
use tokio::time::Instant;

use super::{
    passwords::Passwords,
    refused::Refused,
    tries::{Target, Tries},
    visit::{GuestFate, Visit},
};
use crate::{
    access::{logout_keys, logouts, weak_sessions},
    calls::not_agreed,
    links::Links,
    settings::ChatSettings,
    sites::succession,
    windows::Windows,
};

/// How often a log-in is tried anew whose account has changed in this moment.
const LOG_INS_MAX: usize = 3;
const FAILURE: AccountReply = AccountReply::Outcome(Outcome::Failure);

/// Serves what people say of themselves, and what owners say of their forums.
pub struct Accounts {
    pub(super) log: AgreedLog,
    pub(super) windows: Arc<Windows>,
    pub(super) passwords: Passwords,
    pub(super) tries: Tries,
    settings: Live<ChatSettings>,
}

impl Accounts {
    /// Changes what is agreed by `log`; forums' rows are in `windows`; `work` says whether there are threads.
    pub fn new(
        log: AgreedLog,
        windows: Arc<Windows>,
        io: Io,
        work: Sink,
        settings: Live<ChatSettings>,
    ) -> Self {
        let (passwords, tries) = (Passwords::new(io, work), Tries::default());
        Self { log, windows, passwords, tries, settings }
    }

    /// Returns what makes the links in mails, if mail is sent.
    pub(super) fn links(&self) -> Option<&Links> {
        self.settings.mail.as_ref().map(|mail| &*mail.links)
    }

    /// Serves a request that has been routed. `own` is the key of the client's own session, which routing may have replaced.
    pub fn serve(
        &self,
        request: AccountRequest,
        own: String,
        deadline: Instant,
    ) -> BoxFuture<'_, Identified> {
        Box::pin(async move {
            let mut visit = Visit::of(&request, deadline);
            let reply = self.serve_visit(request, &own, &mut visit).await;
            Identified { reply, goes_on_as_next: visit.has_gone_on }
        })
    }

    async fn serve_visit(
        &self,
        request: AccountRequest,
        own: &str,
        visit: &mut Visit,
    ) -> Result<AccountReply, CallError> {
        let AccountRequest { asker, action, .. } = request;
        // A new password needs no forum, and a hub without mail says so even while it is cut off.
        if !matches!(action, AccountAction::ResetPassword(_)) {
            self.log.fresh(visit.deadline).await?;
            visit.forum = asker.forum_key().and_then(|key| self.log.read(|state| state.forum_by_key(key)));
        }
        let is_weak_guest_of_desk = || {
            asker.client.has_weak_session()
                && self.log.read(|state| weak_sessions::is_guest_of_desk(state, &visit.session_id))
        };

        match action {
            AccountAction::ResetPassword(typed) => self.reset_password(visit, typed).await,
            AccountAction::LogOutByKey(key) => self.log_out_by_key(&key).await,
            _ if visit.session_id.is_empty() => Ok(FAILURE),
            AccountAction::LogOut => {
                succession::log_out(&self.log, &visit.session_id).await?;
                Ok(AccountReply::LoggedOut)
            }
            AccountAction::Standing => {
                let mut standing = self.standing(visit).await?;
                self.log.read(|state| {
                    standing.has_ended = logouts::has_ended(state, &visit.session_id);
                    let key = standing.user.and_then(|_| logout_keys::make(state, own));
                    standing.logout_key = key.unwrap_or_default();
                });
                Ok(AccountReply::Standing(Box::new(standing)))
            }
            AccountAction::Options(..) if is_weak_guest_of_desk() => Err(AccessRefusal::WeakSession.into()),
            AccountAction::Options(asked, _) => match asked {
                Asked::Usercode => self.usercode(visit).await,
                Asked::Subscribe(password) => self.subscribe(visit, &password).await,
                Asked::Unsubscribe => self.unsubscribe(visit).await,
                Asked::Options(options) => self.options(visit, &options).await.map(AccountReply::Outcome),
            },
        }
    }

    /// Ends the session that a logout key names. It succeeds also if that session has ended already.
    async fn log_out_by_key(&self, key: &str) -> Result<AccountReply, CallError> {
        let Some(named) = self.log.read(|state| logout_keys::read(state, key)) else {
            return Ok(AccountReply::UnknownKey);
        };
        if !self.log.read(|state| named.is_reused(state)) {
            succession::log_out(&self.log, named.session_id).await?;
        }
        Ok(AccountReply::LoggedOut)
    }

    /// A password that nobody knows yet, and what it is compared with.
    pub async fn new_password(&self) -> Result<(String, String), CallError> {
        let password = self.passwords.invent();
        let hash = self.passwords.hash(&password).await?.ok_or(CallError::Overloaded)?;
        Ok((password, hash))
    }

    /// What somebody's password will be compared with who had it on another server, which kept this hash; empty: they had none.
    pub async fn seal(&self, hash: &str) -> Result<String, CallError> {
        self.passwords.seal(hash).await
    }

    /// Who reads a forum and writes in it.
    pub async fn audience_of(&self, forum: ForumId, deadline: Instant) -> Result<Audience, CallError> {
        let held = self.windows.read_head(Some(forum), deadline, |view| {
            let rows = view.window.into_iter().flat_map(|window| window.subscriptions());
            let subscribers = rows.filter(|row| row.active).count();
            let row = view.window.and_then(|window| window.forum());
            Ok(Audience {
                subscribers: u32::try_from(subscribers).unwrap_or(u32::MAX),
                has_password: row.is_some_and(|row| row.password_hash.is_some()),
                is_read_only: row.is_some_and(new_rows::is_read_only),
            })
        });
        held.await
    }

    /// In AtomJump's order: the forum's password, its settings, then who one is.
    async fn options(&self, visit: &mut Visit, options: &Options) -> Result<Outcome, CallError> {
        if !options.forum_password.is_empty() {
            let is_right = self.open_forum(visit, &options.forum_password).await?;
            if !is_right {
                return Ok(Outcome::ForumIncorrectPassword { reload: false });
            }
            if options.email.is_empty() || options.password.is_empty() {
                return Ok(Outcome::ForumOpened);
            }
        } else if options.password.is_empty() && !self.standing(visit).await?.may_read {
            // Whoever logs in may be the owner, who needs no other password.
            return Ok(Outcome::ForumIncorrectPassword { reload: true });
        }
        if options.subscribes_email {
            // That is for getting its messages by mail without an account, whoever's address it is.
            return Ok(Outcome::SubscriptionDenied);
        }
        if matches!(&options.new_forum_password, Some(ForumPassword::Some(new)) if new.len() > PASSWORD_BYTES_MAX)
        {
            return Ok(Outcome::Failure);
        }
        // Whoever is told that a password was wrong has changed nothing.
        let outcome = self.log_in(visit, options).await?;
        if !matches!(outcome, Outcome::LoggedIn { .. } | Outcome::NewUser(_)) {
            return Ok(outcome);
        }
        if visit.guest == GuestFate::Leave && !options.forum_password.is_empty() {
            // The permission has ended with the guest's session.
            self.open_forum(visit, &options.forum_password).await?;
        }
        let is_renamed = match self.forum_to_change(visit, options).await? {
            Some(forum) => self.settle(visit, forum, options).await?,
            None if options.needs_owner() => return Ok(Outcome::Failure),
            None => false,
        };
        Ok(match outcome {
            Outcome::LoggedIn { user, .. } => {
                Outcome::LoggedIn { user, reload: is_renamed || !options.forum_password.is_empty() }
            }
            other => other,
        })
    }

    /// Returns the visit's forum if the visitor owns it. Whoever changes a forum's settings claims it by that, if they may.
    async fn forum_to_change(&self, visit: &Visit, options: &Options) -> Result<Option<ForumId>, CallError> {
        let Some(forum) = visit.forum else { return Ok(None) };
        self.log.fresh(visit.deadline).await?;
        let role = |state: &HubState| state.role_of(state.session(&visit.session_id).as_deref(), forum);
        if self.log.read(role) == Role::Owner {
            return Ok(Some(forum));
        }
        let is_owner = match self.log.read(|state| account_user(state, &visit.session_id)) {
            Some(user) if options.acts_as_owner() => self.claim(user, forum, visit.deadline).await?,
            _ => false,
        };
        Ok(is_owner.then_some(forum))
    }

    async fn log_in(&self, visit: &mut Visit, options: &Options) -> Result<Outcome, CallError> {
        let session = self.log.read(|state| state.session(&visit.session_id));
        if options.email.trim().is_empty() {
            return Ok(Outcome::NewUser(session.map(|session| session.user_id)));
        }
        let Some(address) = normalize::address(&options.email) else { return Ok(Outcome::IncorrectPassword) };
        if options.password.is_empty() {
            // Whoever is logged in saves other settings without saying the password again.
            let own = session.filter(|session| session.email == address);
            let Some(own) = own else { return Ok(Outcome::IncorrectPassword) };
            self.rename(visit, address, &options.name).await?;
            return Ok(Outcome::LoggedIn { user: own.user_id, reload: false });
        }
        // Who is logged in already, and says the password again, has no more by it than before.
        let is_there = session.is_some_and(|session| session.email == address);
        if is_there && options.new_password.is_empty() {
            visit.next = None;
        }
        for _ in 0..LOG_INS_MAX {
            match self.enter(visit, &address, options).await {
                Ok(outcome) => return Ok(outcome),
                // Somebody else was faster, through another hub.
                Err(Refused::Password) => self.log.fresh(visit.deadline).await?,
                Err(Refused::Call(error)) => return Err(error),
            }
        }
        Err(CallError::Overloaded)
    }

    /// Whoever is logged in is called so from here on, wherever they are.
    async fn rename(&self, visit: &Visit, email: String, name: &str) -> Result<(), Refused> {
        let known = self.log.read(|state| {
            let account = state.accounts().get(&email).filter(|account| account.name != name);
            account.map(|account| account.password.clone())
        });
        if let (Some(password), false) = (known, name.is_empty()) {
            let (session_id, name) = (visit.session_id.clone(), name.to_owned());
            let named = v1::LogIn { session_id, email, password, name, ..Default::default() };
            self.propose(named, visit.deadline).await?;
        }
        Ok(())
    }

    /// One try at an account; it is made if there is none.
    async fn enter(&self, visit: &mut Visit, address: &str, options: &Options) -> Result<Outcome, Refused> {
        let target = Target::Account(EmailKey::of(address));
        let known = |state: &HubState| state.accounts().get(address).map(|account| account.password.clone());
        let known = self.log.read(known);
        let opens = known.is_none();
        let password = match known {
            None => {
                self.spend(Target::NewAccounts, visit)?;
                self.passwords.hash_for_account(&options.password).await?
            }
            Some(hash) => {
                self.spend(target, visit)?;
                match self.passwords.is_right(&options.password, &hash).await? {
                    true if options.new_password.is_empty() => Some(hash),
                    true => self.change_password(visit, address, &options.new_password, hash).await?,
                    false => None,
                }
            }
        };
        let Some(password) = password else { return Ok(Outcome::IncorrectPassword) };
        // Whoever has an account already is called as it is.
        let name = opens.then_some(&options.name);
        let log_in = v1::LogIn {
            session_id: visit.session_id.clone(),
            email: address.to_owned(),
            password,
            opens,
            inherits: visit.guest == GuestFate::TakeAlong
                && self.log.read(HubState::level) >= level::RELEASE_2_0,
            next_session_id: visit.next.clone().unwrap_or_default(),
            forum_id: visit.forum.map_or(0, ForumId::get),
            name: name.cloned().unwrap_or_default(),
            language: visit.language.into(),
        };
        let has_user = |state: &HubState| state.session(&visit.session_id).is_some();
        if opens && visit.guest == GuestFate::Unasked && self.log.read(has_user) {
            // A new account would keep the guest's user, and with it their private messages.
            visit.guest = GuestFate::Leave;
        }
        // The login ends the guest's session, so their conversations go first, unless the account is yet to be made.
        let guests = self.part_from_guests(visit).await?;
        succession::to_account(&self.log, &guests, address, visit.deadline).await?;
        let v1::SessionUser { user_id: user } = self.propose(log_in, visit.deadline).await?;
        visit.go_on();
        if opens {
            succession::to_account(&self.log, &guests, address, visit.deadline).await?;
            self.ask_mail(address, v1::MailKind::Address, visit.language).await;
            return Ok(Outcome::NewUser(Some(user)));
        }
        self.tries.forgive(target, visit.from);
        Ok(Outcome::LoggedIn { user, reload: false })
    }

    /// Returns the guests whose conversations at desks a login takes along. If it leaves its guest, it ends that session instead.
    async fn part_from_guests(&self, visit: &Visit) -> Result<Vec<succession::Guest>, CallError> {
        if visit.guest == GuestFate::Leave {
            if self.log.read(|state| account_user(state, &visit.session_id)).is_none() {
                succession::log_out(&self.log, &visit.session_id).await?;
            }
            return Ok(Vec::new());
        }
        let mut guests = succession::guests_of(&self.log, &visit.session_id).await;
        guests.retain(|guest| visit.desks.include(guest.site));
        Ok(guests)
    }

    /// For whoever has just given the old one, which was compared with this. All sessions of the account end; who asks is logged in
    /// anew right after. What the new one is compared with; `None`: it is too short or too long.
    async fn change_password(
        &self,
        visit: &Visit,
        address: &str,
        password: &str,
        compared: String,
    ) -> Result<Option<String>, Refused> {
        let Some(password) = self.passwords.hash_for_account(password).await? else { return Ok(None) };
        let change = v1::SetPassword { email: address.to_owned(), password: password.clone(), compared };
        self.propose(Body::SetPassword(change), visit.deadline).await?;
        Ok(Some(password))
    }

    fn spend(&self, target: Target, visit: &Visit) -> Result<(), CallError> {
        self.tries.spend(target, visit.from).map_err(CallError::TooManyTries)
    }

    /// Whether it is the forum's password; the session may read the forum then.
    async fn open_forum(&self, visit: &mut Visit, password: &str) -> Result<bool, CallError> {
        let Some(forum) = visit.forum else { return Ok(false) };
        let target = Target::Forum(forum);
        self.spend(target, visit)?;
        let known = self.log.read(|state| state.forum(forum).and_then(|forum| forum.access.password.clone()));
        let is_right = match &known {
            Some(hash) => self.passwords.is_right(password, hash).await?,
            None => {
                let imported = self.row(visit.forum, visit.deadline).await?.and_then(|row| row.password_hash);
                imported.is_some_and(|hash| options::is_imported_password(password, &hash))
            }
        };
        if !is_right {
            return Ok(false);
        }
        let grant = v1::GrantForum {
            session_id: visit.session_id.clone(),
            forum_id: forum.get(),
            password: known.map_or(String::new(), |hash| hash.to_string()),
            next_session_id: visit.next.clone().unwrap_or_default(),
        };
        match self.propose(Body::GrantForum(grant), visit.deadline).await {
            Ok(()) => {
                self.tries.forgive(target, visit.from);
                visit.go_on();
                Ok(true)
            }
            // It has just been changed.
            Err(Refused::Password) => Ok(false),
            Err(Refused::Call(error)) => Err(error),
        }
    }

    /// Changes the forum as its owner wants it. Returns whether its title is another one.
    async fn settle(&self, visit: &Visit, forum: ForumId, options: &Options) -> Result<bool, CallError> {
        if let Some(read_only) = options.read_only {
            self.set_read_only(forum, read_only, visit.deadline).await?;
        }
        let held = self.row(visit.forum, visit.deadline).await?.unwrap_or_default();
        let password = match &options.new_forum_password {
            None => None,
            Some(ForumPassword::None) => Some(String::new()),
            Some(ForumPassword::Some(password)) => {
                Some(self.passwords.hash(password).await?.ok_or(CallError::Overloaded)?)
            }
        };
        let limit = held.subscribers_limit.unwrap_or_default();
        let assisted = self.log.read(|state| {
            let forums = self.settings.assisted_forums;
            let wish = options.assisted;
            wish.filter(|wish| forums.are_chosen() && *wish != forums.has(state, Some(forum)))
        });
        let change = v1::ChangeForum {
            forum_id: forum.get(),
            owner: None,
            claimant: 0,
            password,
            title: options.title.clone().filter(|title| *title != held.title),
            subscribers_limit: options.subscribers_limit.clone().filter(|new| *new != limit),
            assisted,
        };
        let is_renamed = change.title.is_some();
        if change != (v1::ChangeForum { forum_id: forum.get(), ..Default::default() }) {
            self.propose(Body::ChangeForum(change), visit.deadline).await?;
        }
        if let Some(chosen) = &options.subscribers {
            self.choose_subscribers(visit, forum, chosen).await?;
        }
        Ok(is_renamed)
    }

    /// Has those subscribe whom the forum's owner names, and nobody else. Subscribers get mails: whoever has no account, has not written
    /// here lately or has unsubscribed is not made to.
    async fn choose_subscribers(
        &self,
        visit: &Visit,
        forum: ForumId,
        chosen: &BTreeSet<u32>,
    ) -> Result<(), CallError> {
        let held = self.windows.read(Some(forum), visit.deadline, |view| {
            let Some(window) = view.window else { return Ok((Vec::new(), false, false)) };
            let left_out = window.subscriptions().filter(|row| row.active && !chosen.contains(&row.user_id));
            let decided: BTreeSet<u32> = window.subscriptions().map(|row| row.user_id).collect();
            let authors: BTreeSet<u32> = window.active_before(None).filter_map(|row| row.author_id).collect();
            let added = chosen.intersection(&authors).filter(|user| !decided.contains(*user));
            let added = added.filter(|user| window.has_room_for(**user)).map(|user| (*user, true));
            let changes = left_out.map(|row| (row.user_id, false)).chain(added);
            let has_group = window.forum().is_some_and(|row| row.group_user_id.is_some());
            Ok((changes.collect::<Vec<_>>(), has_group, window.forum().is_some_and(new_rows::is_read_only)))
        });
        let (changes, has_group, is_read_only) = held.await?;
        self.windows.require_confirmed_subscribers(forum)?;
        if changes.iter().any(|(_, active)| *active) && !self.log.read(HubState::has_room_for_subscriber) {
            return Err(CallError::Full("subscribers"));
        }
        for (user_id, active) in changes {
            // In a site, only the staff read what is written to the owners. There a colleague gains nothing, unless it is to write.
            let is_refused = |state: &HubState| {
                let site = state.forum(forum).and_then(|forum| state.sites().of_forum(forum.key));
                state.accounts().of_user(user_id).is_none()
                    || !is_read_only
                        && site.is_some_and(|site| state.user_role(site, user_id) == SiteRole::Visitor)
            };
            if active && self.log.read(is_refused) {
                continue;
            }
            let (forum_id, makes_group) = (forum.get(), active && !has_group);
            let change = v1::Subscribe { forum_id, user_id, active, makes_group, ..Default::default() };
            self.propose(change, visit.deadline).await?;
        }
        Ok(())
    }

    /// Only for oneself, and for whom [`loop_atomjump::Session::may_subscribe`] says.
    async fn subscribe(&self, visit: &mut Visit, password: &str) -> Result<AccountReply, CallError> {
        if !password.is_empty() {
            if !self.open_forum(visit, password).await? {
                return Ok(FAILURE);
            }
            self.log.fresh(visit.deadline).await?;
        }
        let standing = self.standing(visit).await?;
        if standing.must_confirm {
            self.spend(Target::Mails, visit)?;
            self.ask_mail(&standing.email, v1::MailKind::Address, visit.language).await;
        }
        if !standing.is_subscriber {
            let (Some(forum), Some(user), true) = (visit.forum, standing.user, standing.may_subscribe) else {
                return Ok(FAILURE);
            };
            let held = self.windows.read(Some(forum), visit.deadline, |view| {
                let has_room = view.window.is_none_or(|window| window.has_room_for(user));
                let row = view.window.and_then(|window| window.forum());
                Ok((has_room, row.is_some_and(|row| row.group_user_id.is_some())))
            });
            let (has_room, has_group) = held.await?;
            self.windows.require_confirmed_subscribers(forum)?;
            if !has_room || !self.log.read(HubState::has_room_for_subscriber) {
                return Ok(FAILURE);
            }
            // Visitors write to the group: they know nobody by name.
            self.change_subscription(visit, forum, true, !has_group).await?;
            // Nobody is told by mail of what is written who has not confirmed the address.
            let account = |state: &HubState| state.accounts().get(&standing.email).cloned();
            if self.log.read(account).is_some_and(|account| !account.is_confirmed) {
                self.ask_mail(&standing.email, v1::MailKind::Address, visit.language).await;
            }
        }
        self.subscribers(visit).await.map(AccountReply::Subscribers)
    }

    async fn unsubscribe(&self, visit: &Visit) -> Result<AccountReply, CallError> {
        if let Some(forum) = visit.forum {
            if self.standing(visit).await?.is_subscriber {
                self.change_subscription(visit, forum, false, false).await?;
            } else {
                self.windows.require_confirmed_subscribers(forum)?;
            }
        }
        Ok(AccountReply::Subscribers(Vec::new()))
    }

    async fn change_subscription(
        &self,
        visit: &Visit,
        forum: ForumId,
        active: bool,
        makes_group: bool,
    ) -> Result<(), CallError> {
        let session_id = visit.session_id.clone();
        let subscribe =
            v1::Subscribe { session_id, forum_id: forum.get(), active, makes_group, ..Default::default() };
        self.propose(subscribe, visit.deadline).await?;
        // What is told next is told from the forum's rows here.
        self.log.fresh(visit.deadline).await?;
        Ok(())
    }

    async fn usercode(&self, visit: &Visit) -> Result<AccountReply, CallError> {
        let user = self.log.read(|state| state.session(&visit.session_id).map(|session| session.user_id));
        let this_user = options::machine_user(&fake_ip(visit.session_id.as_bytes()), user);
        Ok(AccountReply::Usercode(this_user, self.subscribers(visit).await?))
    }

    /// Who subscribes, as whispers name them, if one subscribes oneself or owns the forum. Where the others are is not told.
    async fn subscribers(&self, visit: &Visit) -> Result<Vec<String>, CallError> {
        let standing = self.standing(visit).await?;
        if visit.forum.is_none() || !(standing.is_subscriber || standing.is_owner) {
            return Ok(Vec::new());
        }
        let own = fake_ip(visit.session_id.as_bytes());
        let listed = self.windows.read(visit.forum, visit.deadline, |view| {
            let rows = view.window.into_iter().flat_map(|window| window.subscriptions());
            let name = |row: &v1::SubscriptionStored| {
                let address = if Some(row.user_id) == standing.user { own.clone() } else { fake_ip(b"") };
                options::machine_user(&address, Some(row.user_id))
            };
            Ok(rows.filter(|row| row.active).map(name).collect())
        });
        listed.await
    }

    /// Who somebody is, and what they may do in the forum.
    async fn standing(&self, visit: &Visit) -> Result<Standing, CallError> {
        let (forum, deadline) = (visit.forum, visit.deadline);
        let look = |state: &HubState| {
            let is_closed = |forum| state.is_shut_out(None, forum);
            let assisted =
                (self.settings.assisted_forums.has(state, forum), self.settings.assisted_forums.are_chosen());
            (state.visitor(&visit.session_id, forum), forum.is_some_and(is_closed), assisted)
        };
        let (visitor, is_protected, (is_assisted, may_choose)) = self.log.read(look);
        let (of, role) = (visitor.told(), visitor.role);
        // It may have been changed on another device.
        let called = |state: &HubState| state.accounts().get(of.email()).map(|account| account.name.clone());
        let called = self.log.read(called).filter(|name| !name.is_empty());
        let mut standing = Standing {
            user: of.user(),
            email: of.email().to_owned(),
            name: called.unwrap_or_else(|| of.name().to_owned()),
            is_owner: role == Role::Owner,
            may_claim: of.user().zip(forum).is_some_and(|(user, forum)| {
                !of.email().is_empty() && self.log.read(|state| state.may_claim(user, forum))
            }),
            is_protected,
            may_read: role != Role::ShutOut,
            is_subscriber: false,
            may_subscribe: false,
            must_confirm: false,
            subscribers_limit: String::new(),
            is_assisted,
            may_assist: role == Role::Owner && may_choose,
            is_read_only: false,
            guests: visitor.guests.ids().to_vec(),
            has_ended: false,
            logout_key: String::new(),
        };
        if forum.is_none() {
            return Ok(standing);
        }
        let held = self.windows.read_head(forum, deadline, |view| {
            let row = view.window.and_then(|window| window.forum());
            let is_subscriber =
                of.user().is_some_and(|user| view.window.is_some_and(|window| window.is_subscriber(user)));
            let has_password = row.is_some_and(|row| row.password_hash.is_some());
            let may_subscribe =
                [of, of.as_confirmed(true)].map(|of| row.is_some_and(|row| of.may_subscribe(row)));
            let limit = row.filter(|_| role == Role::Owner).and_then(|row| row.subscribers_limit.clone());
            let may_read = row.is_none_or(|row| of.may_read(row));
            let is = [has_password, may_read, is_subscriber, row.is_some_and(new_rows::is_read_only)];
            Ok((is, may_subscribe, limit.unwrap_or_default()))
        });
        let (is, [may_subscribe, may_later], limit) = held.await?;
        let [has_password, may_read, is_subscriber, is_read_only] = is;
        standing.is_read_only = is_read_only;
        standing.subscribers_limit = limit;
        standing.is_protected |= has_password;
        standing.may_read &= may_read;
        (standing.is_subscriber, standing.may_subscribe) = (is_subscriber, may_subscribe);
        standing.must_confirm = may_later && !may_subscribe && self.sends_mail();
        Ok(standing)
    }

    pub(super) async fn propose<C: Change>(
        &self,
        change: C,
        deadline: Instant,
    ) -> Result<C::Outcome, Refused> {
        let within = deadline.saturating_duration_since(Instant::now());
        self.log.propose(change, within).await.map_err(|error| match &error {
            ProposeError::Rejected(no)
                if matches!(
                    no.code(),
                    RejectionCode::Password | RejectionCode::UnknownForum | RejectionCode::NotCaughtUp
                ) =>
            {
                Refused::Password
            }
            _ => Refused::Call(not_agreed(&error, |no| match no.code() {
                RejectionCode::Level => CallError::Upgrading,
                _ => CallError::Full("no more accounts, users or records can be kept"),
            })),
        })
    }

    /// The forum's own row; none where there is no forum or its row is not there yet.
    pub(super) async fn row(
        &self,
        forum: Option<ForumId>,
        deadline: Instant,
    ) -> Result<Option<v1::ForumStored>, CallError> {
        let row = self
            .windows
            .read_head(forum, deadline, |view| Ok(view.window.and_then(|window| window.forum().cloned())));
        row.await
    }
}

/// Returns the user of a session that is logged in to an account.
pub(super) fn account_user(state: &HubState, session_id: &str) -> Option<u32> {
    state.session(session_id).filter(|session| !session.email.is_empty()).map(|session| session.user_id)
}
