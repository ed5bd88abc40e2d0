//! Clients inside a site. Their people are kept apart from the open ones, and hubs tell them to one another in messages of their own. So
//! no open client or server of the original can see or name them.

use std::{
    collections::BTreeSet,
    sync::{Arc, Weak},
    time::Duration,
};

use engineioxide::Str;
use loop_proto::{sites::Scope, v1};
use tokio::{task::yield_now, time::sleep};

use super::{Realtime, Roster, SignOn, State};
use crate::{
    admission::{ChangedSites, SiteRules},
    core::{
        name::UserName,
        pace::interval,
        packet::{event_in, head},
        receipt::{Asker, Refusal},
        rejection::Rejection,
        site::{self, Draft, NAMESPACE, Person},
        users::{Change, ConnectionId},
    },
    measure::{self, Way},
    reply_to::{Receipts, ReplyTo},
    sessions::{self, Client},
};

/// A token is worth a connection for a day, as it is worth a session of the chat.
const SIGN_ON_LASTS: Duration = Duration::from_secs(86_400);

impl Realtime {
    /// Lets clients sign on to sites by these rules, for as long as they exist. Only the first call counts.
    pub fn serve_sites(&self, rules: Weak<dyn SiteRules>) {
        let _ = self.site_rules.set(rules);
    }

    fn rules(&self) -> Result<Arc<dyn SiteRules>, Refusal> {
        let rules = self.site_rules.get().and_then(Weak::upgrade);
        rules.ok_or_else(|| Refusal::unavailable("this hub does not serve sites now"))
    }

    /// Whether there is a site to which a client could sign on.
    pub(crate) fn has_sites(&self) -> bool {
        self.rules().is_ok_and(|rules| rules.has_sites())
    }

    /// Whether a client has signed on, or is doing so.
    pub(crate) fn is_in_site(&self, id: ConnectionId) -> bool {
        self.state.lock().sessions.get(id).is_some_and(|session| session.in_site)
    }

    /// Who a client has signed on as.
    pub(crate) fn person(&self, id: ConnectionId) -> Option<Person> {
        Person::of_key(self.state.lock().members.name(id)?.clone())
    }

    /// A client shows its token in this packet.
    pub(crate) fn sign_on(self: &Arc<Self>, id: ConnectionId, client: Client, packet: &str) {
        let credentials = site::credentials(packet).and_then(|credentials| {
            let is_free = self.state.lock().sessions.enter_site(id);
            is_free.then_some(credentials).ok_or_else(site::connection_in_use)
        });
        let (site, token) = match credentials {
            Ok(credentials) => credentials,
            Err(refusal) => return self.tell(id, &refusal.connect_error(NAMESPACE)),
        };
        let this = self.clone();
        tokio::spawn(async move {
            let Err(refusal) = this.admit(id, &client, site, &token).await else { return };
            this.state.lock().sessions.leave_site(id, None);
            // Clients connect again by themselves after a closed connection, and not after a refusal.
            match refusal.is_temporary() {
                true => sessions::close(&client),
                false => this.tell(id, &refusal.connect_error(NAMESPACE)),
            }
        });
    }

    async fn admit(
        &self,
        id: ConnectionId,
        client: &Client,
        site: Scope,
        token: &str,
    ) -> Result<(), Refusal> {
        let address = sessions::address(client).ok_or_else(|| Refusal::unavailable("it has no address"))?;
        let key_stamp = self.rules()?.key_stamp(site);
        let (user, name) = self.rules()?.sign_on(site, token, sessions::origin(client), address).await?;
        let person = Person::new(site, &name, user)?;

        let mut state = self.state.lock();
        // A session that ended meanwhile must not come to be a member.
        if state.sessions.get(id).is_none() {
            return Ok(());
        }
        if state.members.is_crowded(id, &person.key) {
            return Err(Rejection::TooManyConnections.into());
        }
        state.sessions.set_named(id, true);
        state.members.identify(id, person.key);
        state.new_members.push(id);
        state.sign_ons.insert(id, SignOn { key_stamp, ends_at: self.now() + SIGN_ON_LASTS });
        state.stale_sites.insert(site);
        self.changed(&mut state, Roster::Sites, Change::List);
        self.tell_all(state, &[id], &format!("{}{{\"sid\":\"{}\"}}", head('0', NAMESPACE), client.id));
        Ok(())
    }

    /// A connection is no member any more. Whether it was one.
    pub(super) fn remove_member(&self, state: &mut State, id: ConnectionId) -> bool {
        let change = state.members.leave(id);
        state.sign_ons.remove(&id);
        if change != Change::Nothing {
            state.sessions.set_named(id, false);
            state.sessions.leave_site(id, Some(self.now()));
            self.changed(state, Roster::Sites, change);
        }
        change != Change::Nothing
    }

    /// A client leaves its site. Whether it was a member.
    pub(crate) fn leaves_site(&self, id: ConnectionId) -> bool {
        self.remove_member(&mut self.state.lock(), id)
    }

    /// Returns the members who are new, whose day is over, or whose site has changed. `changes` holds a version of the hub's state, so it goes with the last member.
    fn members_to_check(&self, changes: &mut Option<ChangedSites>) -> BTreeSet<ConnectionId> {
        // They are taken first, so that the version which `changes` keeps has their identities.
        let mut due: BTreeSet<ConnectionId> = self.state.lock().new_members.drain(..).collect();
        let has_members = self.state.lock().members.identified().next().is_some();
        let sites = if has_members && let Ok(rules) = self.rules() {
            changes.get_or_insert_with(|| rules.follow_changes())()
        } else {
            *changes = None;
            None
        };

        let state = self.state.lock();
        let Some(sites) = sites else { return state.members.identified().collect() };
        for key in sites.into_iter().flat_map(|site| site::keys(&state.members, site, None)) {
            due.extend(state.members.here(&key));
        }
        let now = self.now();
        due.extend(state.sign_ons.iter().filter(|(_, sign_on)| sign_on.ends_at <= now).map(|(id, _)| *id));
        due
    }

    /// Puts out whoever may not stay: after a ban, an erasure, another list of origins, or the site's removal.
    pub(super) fn check_members(&self, changes: &mut Option<ChangedSites>) {
        let due = self.members_to_check(changes);
        let members: Vec<(ConnectionId, UserName, Client)> = {
            let state = self.state.lock();
            let member =
                |id| Some((id, state.members.name(id)?.clone(), state.sessions.get(id)?.client.clone()));
            due.into_iter().filter_map(member).collect()
        };
        let rules = self.rules();
        for (id, key, client) in members {
            let Some(Person { site, id: user, .. }) = Person::of_key(key) else { continue };
            match rules.clone().and_then(|rules| rules.may_stay(site, user, sessions::origin(&client))) {
                Err(refusal) if refusal.is_temporary() => sessions::close(&client),
                Err(refusal) if self.leaves_site(id) => {
                    self.tell(id, &event_in(NAMESPACE, "error", &refusal.json()));
                    self.tell(id, &head('1', NAMESPACE));
                }
                // The client connects again by itself, and must then show a valid token.
                Ok(()) if self.has_outdated_token(id, site) => sessions::close(&client),
                _ => {}
            }
        }
    }

    fn has_outdated_token(&self, id: ConnectionId, site: Scope) -> bool {
        let Some(sign_on) = self.state.lock().sign_ons.get(&id).copied() else { return false };
        sign_on.ends_at <= self.now()
            || self.rules().is_ok_and(|rules| sign_on.key_stamp != rules.key_stamp(site))
    }

    /// A member sends a message.
    pub(crate) fn send_in_site(&self, asker: Asker, client: &Client, from: &Person, json: &str) {
        let address = sessions::address(client);
        let checked = self.check_rate(address).and_then(|()| {
            let (draft, rules) = (Draft::parse(json)?, self.rules()?);
            rules.may_stay(from.site, from.id, sessions::origin(client))?;
            let to_id = draft.to_id(|sub| rules.user_of(from.site, sub))?;
            let to = site::recipient(&self.state.lock().members, from.site, to_id)?;
            rules.may_send(from.site, from.id, to.id, address)?;
            Ok((draft.signed(from, &to), to))
        });
        let (json, to) = match checked {
            Ok(checked) => checked,
            Err(refusal) => return self.refuse(asker, refusal),
        };
        measure::message(Way::FromClient, 1);
        let name = UserName::new(to.name()).unwrap_or_else(|| to.key.clone());
        let (receipt_id, hubs) = self.hand_to_members(from, &to, &json, ReplyTo::Client { asker, to: name });

        let sender = from.key.as_str().to_owned();
        let recipient = to.key.as_str().to_owned();
        let message = v1::RealtimeSiteMessage { json, receipt_id, sender, recipient };
        for hub in hubs {
            let is_sent = self.forward.forward_in_site(hub, message.clone());
            self.note_forwarding(hub, receipt_id, is_sent, Roster::Sites, [&from.key, &to.key]);
        }
    }

    /// Returns the message's id in the ledger, and the hubs to which it must be forwarded.
    fn hand_to_members(&self, from: &Person, to: &Person, json: &str, reply_to: ReplyTo) -> (u64, Vec<u64>) {
        let event = event_in(NAMESPACE, "im", json);
        let is_forwarded = reply_to.connection().is_none();
        let mut state = self.state.lock();
        if !is_forwarded {
            state.missed[Roster::Sites as usize].note_message([&from.key, &to.key]);
        }
        let [from, to] = [from.id, to.id].map(|user| site::keys(&state.members, to.site, Some(user)));
        let audience = state.members.audience(&from, &to, is_forwarded);
        (self.hand_over(state, &audience, &event, reply_to), audience.hubs)
    }

    /// A hub passes on a message of a member. This one checks it again, because that one may not know of a ban yet.
    pub fn site_message_from_hub(&self, message: &v1::RealtimeSiteMessage, receipts: &Receipts) {
        let [from, to] = [&message.sender, &message.recipient].map(|key| Person::of_key(UserName::new(key)?));
        let is_allowed = |(from, to): &(Person, Person)| {
            self.rules().and_then(|rules| rules.may_send(to.site, from.id, to.id, None)).is_ok()
        };
        measure::message(Way::FromHub, 1);
        let reply_to = ReplyTo::hub(receipts, message.receipt_id);
        match from.zip(to).filter(is_allowed) {
            Some((from, to)) => _ = self.hand_to_members(&from, &to, &message.json, reply_to),
            None => Self::turn_back(&reply_to),
        }
    }

    /// Tells the clients of each site its list when that changes, no more often than can be afforded. Never ends.
    pub(super) async fn tell_site_lists(&self) {
        let mut version = 0;
        loop {
            self.signals(Roster::Sites).list_due.notified().await;
            let mut pause = Duration::ZERO;
            for site in self.stale_sites(&mut version) {
                pause += self.tell_site_list(site);
                yield_now().await;
            }
            sleep(pause).await;
        }
    }

    /// The sites whose list has changed since `version`, or that have a new client. Advances `version`.
    fn stale_sites(&self, version: &mut u64) -> BTreeSet<Scope> {
        let mut state = self.state.lock();
        let State { members, stale_sites, .. } = &mut *state;
        let keys: Vec<&UserName> = match members.came_and_went(*version) {
            Some((came, went)) => [came, went].concat(),
            None => members.identified().filter_map(|id| members.name(id)).collect(),
        };
        stale_sites.extend(keys.into_iter().filter_map(|key| Some(Person::of_key(key.clone())?.site)));
        *version = members.list_version();
        std::mem::take(stale_sites)
    }

    /// Returns the pause that this is worth.
    fn tell_site_list(&self, site: Scope) -> Duration {
        let state = self.state.lock();
        let keys = site::keys(&state.members, site, None);
        let count = keys.len();
        let connections = keys.iter().flat_map(|key| state.members.here(key));
        let clients: Vec<Client> =
            connections.filter_map(|id| Some(state.sessions.get(*id)?.client.clone())).collect();
        drop(state);
        if clients.is_empty() {
            return interval(count, 0, 0);
        }
        let event = Str::from(site::list_event(keys));
        for client in &clients {
            client.emit_volatile(event.clone());
        }
        measure::lists(clients.len() as u64);
        interval(count, event.len(), clients.len())
    }
}
