//! What the state knows about its secrets, and whom a rotation affects.
//!
//! A *rotation* replaces the secrets that a backup reveals, and ends what they may have granted. `docs/design/secrets.md` explains it.

use loop_proto::{
    bots,
    sites::Scope,
    v1::{self, JoinCodeState},
};

use super::{
    join_codes::JoinCode,
    peers::Peer,
    sessions::{self, SessionKey},
    sites::{Key, Kind, Value},
    state::HubState,
};

/// All keys of private messages stay for good, so their number is limited.
pub const MESSAGE_KEYS_MAX: usize = 1000;

impl HubState {
    /// Returns what is known about rotations, logouts from the dashboard, and disclosures.
    pub const fn secrets(&self) -> &v1::Secrets {
        &self.secrets
    }

    /// Returns whether a login to the dashboard, which was made in this round, has ended before its time.
    pub fn has_login_ended(&self, round: u32, id: u64) -> bool {
        round < self.secrets.login_round || self.secrets.ended_logins.iter().any(|ended| ended.id == id)
    }

    /// Returns whether a peer has had its secret since before the hubs' secrets leaked. An anchor's is in its hub's folder.
    pub fn has_suspect_secret(&self, peer: &Peer) -> bool {
        peer.renewed_at.unwrap_or(peer.registered_at).0 < self.secrets.peers_renew_from_ms
            && self.secrets.peers_renew_from_ms <= self.now.0
    }

    /// Returns the join codes with which somebody could still get in. A new hub may redeem its code again until that expires.
    pub fn open_join_codes(&self) -> impl Iterator<Item = (u32, &JoinCode)> {
        self.join_codes.iter().filter(|(_, code)| match code.state(self.now) {
            JoinCodeState::Used => code.hub.is_some() && self.now < code.expires_at,
            state => state == JoinCodeState::Good,
        })
    }

    /// Says who would notice a rotation now, and what it would leave to others.
    pub fn rotation_effects(&self, scope: v1::RotationScope) -> v1::RotateReply {
        let sites = || self.sites.all().filter_map(|site| Some((site, self.sites.site(site)?)));
        let ids_of = |is_listed: &dyn Fn(Scope, &v1::SiteRecord) -> bool| {
            Vec::from_iter(
                sites().filter(|(site, record)| is_listed(*site, record)).map(|(site, _)| site.site_id()),
            )
        };
        let with_sign_on = ids_of(&|site, _| self.uses_sign_on(site));
        let (replaced_sign_on_keys, kept_sign_on_keys) =
            if scope.replaces_sign_on_keys { (with_sign_on, Vec::new()) } else { (Vec::new(), with_sign_on) };
        let unused_codes =
            self.join_codes.iter().filter(|(_, code)| code.state(self.now) == JoinCodeState::Good);
        let subscriptions = sites().flat_map(|(site, _)| self.sites.subscriptions(site));
        let trusted =
            self.peers().filter(|peer| peer.is_trusted() && peer.anchor_of.is_none() && peer.stays());

        v1::RotateReply {
            desks: self.sites.desks().count() as u32,
            signed_on_sessions: self.signed_on_sessions(None).count() as u32,
            account_sessions: if scope.has_new_group_secret {
                self.account_sessions().count() as u32
            } else {
                0
            },
            push_subscriptions: subscriptions.filter(|one| one.retired_key.is_empty()).count() as u32,
            codes: (unused_codes.count() + self.open_invitations_of_people().count()) as u32,
            replaced_sign_on_keys,
            kept_sign_on_keys,
            with_webhooks: ids_of(&|_, record| !record.webhooks.is_empty()),
            with_bots: ids_of(&|_, record| !record.bots.is_empty()),
            trusted_peers: trusted.map(|peer| peer.id.get()).collect(),
            has_archive: self.has_archive(),
            peers_with_former_key: self.secrets.former_archives.iter().map(|former| former.peer_id).collect(),
            // Only a hub knows this, from its peers' connections.
            peers_with_archive_set_aside: Vec::new(),
        }
    }

    /// Returns whether anybody but a bot has signed on to a site. Its website then depends on its key.
    pub(super) fn uses_sign_on(&self, site: Scope) -> bool {
        self.sites.usage(site, Kind::Identity).0 > self.bots(site).count() as u64
    }

    /// Returns the sessions that tokens of single sign-on have begun, and that have not ended, in one site or in all. It scans all sessions.
    pub(super) fn signed_on_sessions(&self, site: Option<Scope>) -> impl Iterator<Item = SessionKey> {
        self.sessions_where(move |session| {
            let home = self.sites.of_identity(session.user_id);
            let is_bot = session.ends_at_s == 0 && session.id.starts_with(bots::KEY_PREFIX);
            home.is_some_and(|home| site.is_none_or(|site| site == home))
                && !is_bot
                && !sessions::has_ended(session, self.now)
        })
    }

    /// Returns the sessions that are logged in to accounts. It scans all sessions.
    pub(super) fn account_sessions(&self) -> impl Iterator<Item = SessionKey> {
        self.sessions_where(|session| !session.email.is_empty())
    }

    fn sessions_where(
        &self,
        is_wanted: impl Fn(&v1::SessionRecord) -> bool,
    ) -> impl Iterator<Item = SessionKey> {
        self.sessions.with_keys().filter(move |(_, session)| is_wanted(&session.record)).map(|(key, _)| key)
    }

    /// Returns the unused invitations of staff, of forums' owners and of devices. It scans all entries.
    pub(super) fn open_invitations_of_people(&self) -> impl Iterator<Item = Key> {
        let counts =
            |key: Key| self.level >= super::level::RELEASE_2_0 || self.sites.site(key.scope).is_some();
        let of_staff = self
            .sites
            .after(None)
            .filter(move |entry| entry.key.kind == Kind::Invitation && counts(entry.key));
        of_staff.chain(self.sites.of_kind(Scope::GROUP, Kind::DeviceInvitation)).map(|entry| entry.key)
    }

    /// Returns the keys by which this server knows the links in the mails of a server that it has restored.
    pub(super) fn restored_link_keys(&self) -> impl Iterator<Item = Key> {
        let entries = self.sites.of_kind(Scope::GROUP, Kind::Restoration);
        entries.filter(|entry| matches!(entry.value, Value::LinkKey(_))).map(|entry| entry.key)
    }
}
