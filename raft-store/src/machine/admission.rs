//! Who may write in a moderated forum. The hub that receives a message asks first, and the log asks again when it applies it, so that a
//! ban holds on every hub from its commit on.

use std::{sync::Arc, time::Duration};

use loop_atomjump::fake_ip;
use loop_proto::{
    breakage::Bug,
    ids::{ForumId, HubTime, MessageId},
    rate_limit::{Quota, TokenBucket},
    sites::{Denial, Remaining, Scope},
    v1,
};
use sha2::{Digest, Sha256};

use super::{
    jumps::STEP_MAX_MS,
    level,
    sites::{Entry, Key, Kind, SiteRole, Value},
    state::HubState,
};

/// First messages in a site, of all visitors together.
const ARRIVALS: Quota = Quota { burst: 8, every: Duration::from_secs(10) };
/// All messages of its visitors without history.
const MESSAGES: Quota = Quota { burst: 20, every: Duration::from_secs(3) };
/// A visitor has history once moderators have had so long to see their first message.
const HISTORY_AFTER_S: u64 = 3600;
/// Held messages from one network address. Once the inbox is half full, each address gets one, so that a flood leaves room for others.
const HELD_PER_ADDRESS_MAX: usize = 20;

/// A session that wants to write in a scope, with all that is looked up once for the checks.
pub(super) struct Applicant<'a> {
    state: &'a HubState,
    scope: Scope,
    session_id: &'a str,
    now: HubTime,
    /// A forum outside sites has none.
    settings: Option<&'a v1::SiteSettings>,
    /// The version of those settings; 0 outside sites.
    pub site_version: u64,
    /// `None` before the session's first write.
    pub user: Option<u32>,
    is_staff: bool,
}

impl<'a> Applicant<'a> {
    pub fn new(state: &'a HubState, scope: Scope, session_id: &'a str, now: HubTime) -> Self {
        let (site_version, settings) =
            state.sites.site(scope).map_or((0, None), |site| (site.version, site.settings.as_ref()));
        let (user, is_staff) =
            (state.user_of(session_id), state.site_role(scope, session_id) > SiteRole::Visitor);
        Self { state, scope, session_id, now, settings, site_version, user, is_staff }
    }

    fn check_standing(&self, sender: &v1::Sender) -> Result<(), Denial> {
        if self.is_staff {
            return Ok(());
        }
        let (sites, scope) = (&self.state.sites, self.scope);
        let own = self.user.into_iter().flat_map(|user| self.state.bans_of(scope, user));
        let bans = own.chain(sites.at_address(scope, Kind::Ban, sender.address));
        // The strictest one, and of those the longest.
        let strictest = bans
            .filter_map(|entry| self.state.in_force(entry, self.now))
            .max_by_key(|(mute, left)| (!mute, left.0.unwrap_or(u64::MAX)));
        match strictest.filter(|_| !Bug::BanIgnored.is_on()) {
            Some((false, left)) => return Err(Denial::Banned(left)),
            Some((true, left)) if !sender.to_staff => return Err(Denial::Muted(left)),
            _ => {}
        }
        let has_account = || {
            self.state.session(self.session_id).is_some_and(|session| {
                !session.email.is_empty() || sites.of_identity(session.user_id) == Some(scope)
            })
        };
        let wants_account = self.settings.is_some_and(|settings| settings.accounts_only);
        if wants_account && !has_account() { Err(Denial::AccountsOnly) } else { Ok(()) }
    }

    pub fn admit(&self, sender: &v1::Sender) -> Result<(), Denial> {
        if sender.approved || self.is_staff {
            return Ok(());
        }
        self.check_standing(sender)?;
        let Self { state, scope, user, now, .. } = *self;
        let is_blocked = |user| state.sites.has_blocked(scope, sender.recipient, user);
        if sender.recipient != 0 && user.is_some_and(is_blocked) {
            return Err(Denial::Blocked);
        }
        let pause_ms = self.settings.map_or(0, |settings| u64::from(settings.slow_mode_s) * 1000);
        let last_at_ms = (pause_ms > 0).then(|| state.last_message_ms(scope, user, sender.address)).flatten();
        let wait_ms = last_at_ms.map_or(0, |at_ms| (at_ms + pause_ms).saturating_sub(now.0));
        if wait_ms > 0 {
            return Err(Denial::SlowMode(wait_ms.div_ceil(1000)));
        }
        // At a desk, the team finds a message only by its conversation.
        let has_conversation =
            || user.is_some_and(|user| state.sites.conversations_of(scope, user).next().is_some());
        if state.sites.is_desk(scope)
            && !state.has_room_in(scope, Kind::Conversation, 0)
            && !has_conversation()
        {
            return Err(Denial::InboxFull);
        }
        if sender.to_staff && !state.has_room_for_message_to_staff(scope) {
            return Err(Denial::InboxFull);
        }
        match sender.has_proof || !self.is_newcomer() || state.spend(scope, user, now).is_some() {
            true => Ok(()),
            false => Err(Denial::Pressure(String::new())),
        }
    }

    pub fn is_newcomer(&self) -> bool {
        if self.is_staff || self.settings.is_none_or(|settings| settings.allow_floods) {
            return false;
        }
        // All robots are one user, so none of them earns a history.
        let Some(user) = self.user.filter(|user| *user != 0) else { return true };
        let has_history = |member: &v1::SiteMember| {
            member.approved || member.first_at_s + HISTORY_AFTER_S <= self.now.seconds()
        };
        let sites = &self.state.sites;
        !sites.member(self.scope, user).is_some_and(has_history)
            && sites.of_identity(user) != Some(self.scope)
    }
}

impl HubState {
    /// Checks what holds for all that a visitor does: bans, and whether it takes an account.
    pub fn check_standing(&self, session_id: &str, sender: &v1::Sender, now: HubTime) -> Result<(), Denial> {
        Applicant::new(self, scope(sender), session_id, now).check_standing(sender)
    }

    /// Checks a message: also blocks, slow mode, and the newcomers' budget.
    pub fn admit(&self, session_id: &str, sender: &v1::Sender, now: HubTime) -> Result<(), Denial> {
        Applicant::new(self, scope(sender), session_id, now).admit(sender)
    }

    /// Checks a direct message of a user of single sign-on: bans, mutes and blocks. It is not stored, so no setting of the site applies.
    pub fn admit_direct(&self, user: u32, sender: &v1::Sender, now: HubTime) -> Result<(), Denial> {
        Applicant { user: Some(user), settings: None, ..Applicant::new(self, scope(sender), "", now) }
            .admit(sender)
    }

    /// The bans of a person, also those from before a login or an erasure.
    fn bans_of(&self, scope: Scope, user: u32) -> impl Iterator<Item = &Arc<Entry>> {
        // Few sites have bans, and so few writes pay for the hash.
        let has_bans = self.level >= level::RELEASE_0_2 && self.sites.usage(scope, Kind::Ban).0 > 0;
        let identity = has_bans.then(|| self.identity_hash(scope, user)).flatten();
        let earlier =
            identity.into_iter().flat_map(move |hash| self.sites.at_address(scope, Kind::Ban, hash));
        let guests = has_bans.then(|| self.sites.with_guests(user).skip(1)).into_iter().flatten();
        let users = std::iter::once(user).chain(guests);
        users.filter_map(move |user| self.sites.get(&Key::new(scope, Kind::Ban, user.into()))).chain(earlier)
    }

    /// Whether a person is banned. A mute does not count, and neither does the ban of a neighbour's address.
    pub fn is_banned(&self, scope: Scope, user: u32, now: HubTime) -> bool {
        self.bans_of(scope, user).filter_map(|ban| self.in_force(ban, now)).any(|(is_mute, _)| !is_mute)
    }

    /// A keyed hash of what a person shows when they come back as a new user: their account's address, or their subject of single sign-on.
    /// The key is a site's secret, or else the hash of the forum's secret name.
    pub fn identity_hash(&self, scope: Scope, user: u32) -> Option<u64> {
        let subject = self.sites.identity(user).filter(|key| key.scope == scope).map(|key| key.id);
        let address = || Some(self.accounts.of_user(user)?.email.as_bytes());
        let identity = subject.as_ref().map(<[u8; 16]>::as_slice).or_else(address)?;
        let key = self.sites.site(scope).map_or(&scope.0[..], |site| &site.secret);
        let hash = Sha256::new().chain_update(key).chain_update(identity).finalize();
        hash.first_chunk().map(|bytes| u64::from_be_bytes(*bytes))
    }

    /// When a ban ends, in seconds; 0: never. Unconfirmed jumps of the time since it began do not count towards its length.
    pub fn ban_ends_at_s(&self, entry: &Entry) -> u64 {
        match &entry.value {
            Value::Ban(ban) if entry.expires_at_s != 0 => {
                let skipped_ms = self.clock.skipped_since(HubTime(ban.at_s.saturating_mul(1000)));
                entry.expires_at_s.saturating_add(skipped_ms / 1000)
            }
            _ => entry.expires_at_s,
        }
    }

    /// Whether a ban only mutes, and how long it lasts; `None` if it is over.
    fn in_force(&self, entry: &Entry, now: HubTime) -> Option<(bool, Remaining)> {
        let Value::Ban(ban) = &entry.value else { return None };
        // A hub's clock may have made a jump that is not in the log yet.
        let now = now.min(HubTime(self.now.0.saturating_add(STEP_MAX_MS)));
        let left = (entry.expires_at_s != 0).then(|| self.ban_ends_at_s(entry).saturating_sub(now.seconds()));
        (left != Some(0)).then_some((ban.mute, Remaining(left)))
    }

    /// When a user wrote last. A first message follows that of the newest user at its address, for a new session costs nothing.
    fn last_message_ms(&self, scope: Scope, user: Option<u32>, address: u64) -> Option<u64> {
        let neighbour = || match &self.sites.at_address(scope, Kind::Member, address).next_back()?.value {
            Value::Member(member) => Some(member),
            _ => None,
        };
        user.and_then(|user| self.sites.member(scope, user))
            .or_else(neighbour)
            .map(|member| member.last_at_ms)
    }

    /// Whether a session has begun this message, and not finished it.
    pub fn is_typing(&self, session_id: &str, forum: ForumId, message: MessageId) -> bool {
        self.open_messages.is_of(
            message,
            forum,
            self.user_of(session_id).filter(|user| *user != 0),
            &fake_ip(b""),
        )
    }

    /// Whether a session's messages come out of the budget for visitors without history.
    pub fn is_newcomer(&self, scope: Scope, session_id: &str, now: HubTime) -> bool {
        self.sites.site(scope).is_some() && Applicant::new(self, scope, session_id, now).is_newcomer()
    }

    /// The budget after one more message of a newcomer; `None` if it is used up.
    pub(super) fn spend(&self, scope: Scope, user: Option<u32>, now: HubTime) -> Option<v1::NewcomerBudget> {
        let take = |full_at_ms: u64, quota: Quota| {
            let (mut bucket, at) =
                (TokenBucket::full_at(Duration::from_millis(full_at_ms)), Duration::from_millis(now.0));
            bucket.try_acquire(quota, at).then(|| now.0 + loop_proto::time::millis(bucket.debt(at)))
        };
        let mut budget = self.sites.budget(scope);
        if user.is_none_or(|user| self.sites.member(scope, user).is_none()) {
            budget.arrivals_full_at_ms = take(budget.arrivals_full_at_ms, ARRIVALS)?;
        }
        budget.messages_full_at_ms = take(budget.messages_full_at_ms, MESSAGES)?;
        Some(budget)
    }

    /// Whether a scope can have another entry of this kind and size.
    pub fn has_room_in(&self, scope: Scope, kind: Kind, bytes: u64) -> bool {
        let (_, used) = self.sites.usage(scope, kind);
        let all_max = self.bounds.sites_bytes_max;
        // The last of the table is kept for small sites, and the very last for moderators, so that no site takes it from the others.
        let share = match kind.is_by_visitors() {
            false => all_max,
            true if used < all_max / 4096 => all_max / 32 * 31,
            true => all_max / 8 * 7,
        };
        self.is_within_own_limits(scope, kind, bytes) && self.sites.bytes() + bytes <= share
    }

    /// Returns whether a scope's own limits allow another entry, however full the table of all sites is.
    pub(super) fn is_within_own_limits(&self, scope: Scope, kind: Kind, bytes: u64) -> bool {
        let (count, used) = self.sites.usage(scope, kind);
        let (count_max, bytes_max) = kind.limits();
        count < count_max && used + bytes <= bytes_max
    }

    /// Returns whether a site's inbox takes a private message. If it is full, the oldest one leaves it, and stays in its forum.
    pub(super) fn has_room_for_message_to_staff(&self, scope: Scope) -> bool {
        self.has_room_in(scope, Kind::Private, 0) || self.sites.usage(scope, Kind::Private).0 > 0
    }

    /// Whether a site can hold another message from this address.
    pub fn has_room_to_hold(&self, scope: Scope, address: u64, bytes: u64) -> bool {
        let ((count, used), (count_max, bytes_max)) =
            (self.sites.usage(scope, Kind::Held), Kind::Held.limits());
        let allowed = if count < count_max / 2 && used < bytes_max / 2 { HELD_PER_ADDRESS_MAX } else { 1 };
        self.sites.at_address(scope, Kind::Held, address).take(allowed).count() < allowed
            && self.has_room_in(scope, Kind::Held, bytes)
    }
}

/// Commands are checked for its length when they are read.
pub(super) fn scope(sender: &v1::Sender) -> Scope {
    Scope::from_bytes(&sender.scope).unwrap_or(Scope::GROUP)
}
