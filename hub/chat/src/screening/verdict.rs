//! The decision on one write, whichever way it has come.

use std::net::IpAddr;

use loop_atomjump::{
    Message, Revision, clean_name,
    post::{Addressing, Post, Recipient},
};
use loop_hub_gateway::{Client, FINGERPRINT_MARK, SessionKind, write::Write};
use loop_net::callers::network;
use loop_proto::{
    ids::{ForumKey, HubTime, MessageId},
    sites::{Denial, Scope},
    v1,
};
use loop_raft_store::machine::{
    HubState, level,
    sites::{Key, Kind, SiteRole},
};
use ring::hmac;

use super::{
    challenge, origins,
    policy::{self, Act, Audience, Author, Ruling},
    pressure::Pressure,
};
use crate::access::{named_site, writes_note};

/// A form can send any `msg_id`, and a receipt would not keep a longer one.
const MSG_ID_BYTES_MAX: usize = 64;

/// What becomes of a write that is not refused.
pub enum Verdict {
    /// It goes into the log; with its sender, if it is a message in a moderated forum.
    Publish(Option<v1::Sender>),
    /// It waits for approval.
    Hold(Hold),
    /// It is a typing notice that others are not shown.
    Ignore,
}

/// The command that holds a message; `None`: it is held already.
pub type Hold = Option<Box<v1::HoldMessage>>;

/// The scope of a forum, which may not be open yet.
pub fn scope_of(state: &HubState, key: ForumKey, name: Option<&[u8]>) -> Option<Scope> {
    let named = || named_site(state, name?).filter(|site| state.sites().site(*site).is_some());
    state.sites().of_forum(key).or_else(named).or_else(|| state.scope_of(key))
}

/// A hash of a client's network that differs between scopes; 0: unknown. Outside sites, the key is the forum's secret name.
pub fn address_hash(state: &HubState, scope: Scope, name: Option<&[u8]>, from: IpAddr) -> u64 {
    let secret = state.sites().site(scope).map(|site| &site.secret[..]).or(name);
    let Some(secret) = secret.filter(|_| !from.is_unspecified()) else { return 0 };
    let mac = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret), network(from).to_string().as_bytes());
    mac.as_ref().first_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes))
}

/// Checks an edit or a reaction. Without its `row`, only the standing of its author is checked.
pub(crate) fn screen_revision(
    state: &HubState,
    write: &Write,
    (revision, row): (&Revision, Option<&v1::MessageStored>),
    now: HubTime,
) -> Result<(), Denial> {
    let Some(screening) = Screening::new(state, &write.client, write.forum.key, None, now)? else {
        return Ok(());
    };
    let session_id = &write.client.session_id;
    let sender = v1::Sender { to_staff: false, ..screening.sender(write, &Post::default()) };
    state.check_standing(session_id, &sender, now)?;
    let exists = |key: Key| state.sites().get(&key).is_some();
    let (scope, user) = (screening.scope, state.user_of(session_id).unwrap_or(0));
    let act = match revision {
        Revision::Edit(text) => Act::Edit {
            text,
            is_reported: row.is_some_and(|row| exists(Key::new(scope, Kind::Report, row.id.into()))),
        },
        Revision::React { emoji, is_on: true } => Act::React { emoji },
        Revision::React { .. } => return Ok(()),
    };
    let Some(row) = row else { return Ok(()) };
    let readers = [row.author_id, row.whisper_to_id].into_iter().flatten();
    let other = readers.map(|reader| state.person_in(write.forum.key, reader)).find(|reader| *reader != user);
    let audience = match other {
        _ if state.sites().is_desk(scope) => Audience::Staff,
        _ if !Message::from_row(row).is_private() => Audience::Everybody,
        Some(other) if state.sites().has_blocked(scope, other, user) => Audience::Unwilling,
        Some(other) if state.user_role(scope, other) > SiteRole::Visitor => Audience::Staff,
        _ => Audience::Visitor,
    };
    match screening.ruling(session_id, act, audience) {
        Ruling::Allow => Ok(()),
        Ruling::Hold(_) => Err(Denial::NeedsApproval),
        Ruling::Refuse(denial) => Err(denial),
    }
}

/// A write into a moderated forum, as of one state.
pub struct Screening<'a> {
    state: &'a HubState,
    scope: Scope,
    site: Option<&'a v1::SiteRecord>,
    now: HubTime,
}

impl<'a> Screening<'a> {
    /// Checks what holds for every kind of write. `None`: nobody moderates the forum.
    /// `name` is given if the write may create the forum.
    pub(crate) fn new(
        state: &'a HubState,
        client: &Client,
        key: ForumKey,
        name: Option<&[u8]>,
        now: HubTime,
    ) -> Result<Option<Self>, Denial> {
        let scope = scope_of(state, key, name);
        if state.is_of_other_site(&client.session_id, scope) {
            return Err(Denial::OtherSite);
        }
        let Some(scope) = scope else { return Ok(None) };
        let screening = Self { state, scope, site: state.sites().site(scope), now };
        match screening.settings().zip(client.foreign_origin.as_deref()) {
            Some((settings, origin)) if !origins::allows(&settings.origins, origin) => Err(Denial::Origin),
            _ => Ok(Some(screening)),
        }
    }

    /// The site, unless it is a forum outside sites.
    pub fn site(&self) -> Option<Scope> {
        self.site.map(|_| self.scope)
    }

    /// Decides on a write. In a site, it also sets how a post is addressed, and keeps a signed-on author to the session's name.
    pub(crate) fn screen(&self, write: &mut Write, pressure: &Pressure) -> Result<Verdict, Denial> {
        let is_new = !self.state.has_request(write.request_id);
        let Some(post) = write.post().filter(|_| is_new) else { return Ok(Verdict::Publish(None)) };
        if post.says_nothing() {
            return Ok(self.withdrawal(write));
        }
        let held = Key { scope: self.scope, kind: Kind::Held, id: write.request_id.0 };
        if self.state.sites().get(&held).is_some() {
            return Ok(Verdict::Hold(None));
        }

        let sender = self.sender(write, post);
        let addressing = self.addressing(write, &sender);
        let verdict = self.verdict_on_post(write, post, sender, pressure)?;

        let has_fixed_name = self.site.is_some() && self.is_signed_in(&write.client.session_id);
        if let Some(post) = write.post_mut() {
            if has_fixed_name {
                post.name.clear();
            }
            if let Some(addressing) = addressing {
                post.addressing = addressing;
            }
        }
        Ok(verdict)
    }

    fn verdict_on_post(
        &self,
        write: &Write,
        post: &Post,
        sender: v1::Sender,
        pressure: &Pressure,
    ) -> Result<Verdict, Denial> {
        if post.is_typing {
            let is_shown = self.is_typing_shown(write, post, &sender, pressure);
            return Ok(if is_shown { Verdict::Publish(None) } else { Verdict::Ignore });
        }
        let reason = match self.ruling_on_post(write, post, &sender, pressure)? {
            Ruling::Allow => return Ok(Verdict::Publish(Some(sender))),
            Ruling::Hold(reason) => reason,
            Ruling::Refuse(denial) => return Err(denial),
        };
        if !self.state.has_room_to_hold(self.scope, sender.address, 0) {
            return Err(Denial::InboxFull);
        }
        let msg_id = write
            .msg_id
            .clone()
            .filter(|id| id.starts_with(FINGERPRINT_MARK) && id.len() <= MSG_ID_BYTES_MAX);
        let msg_id = msg_id.filter(|_| self.state.level() >= level::RELEASE_2_0).unwrap_or_default();
        let message = Some(held_message(write, post, sender, reason, msg_id));
        Ok(Verdict::Hold(Some(Box::new(v1::HoldMessage { scope: self.scope.to_bytes(), message }))))
    }

    /// An empty message takes back a notice of typing. No rule applies to that, so it must do nothing else.
    fn withdrawal(&self, write: &mut Write) -> Verdict {
        if let Some(post) = write.post_mut() {
            post.name.clear();
        }
        match self.state.forum_by_key(write.forum.key).zip(write.typing_id()) {
            Some((forum, id)) if self.state.is_typing(&write.client.session_id, forum, id) => {
                Verdict::Publish(None)
            }
            _ => Verdict::Ignore,
        }
    }

    fn settings(&self) -> Option<&'a v1::SiteSettings> {
        self.site?.settings.as_ref()
    }

    fn is_visitor(&self, session_id: &str) -> bool {
        self.state.site_role(self.scope, session_id) == SiteRole::Visitor
    }

    fn is_signed_in(&self, session_id: &str) -> bool {
        self.state.user_of(session_id).is_some_and(|user| self.state.sites().of_identity(user).is_some())
    }

    fn sender(&self, write: &Write, post: &Post) -> v1::Sender {
        let session_id = &write.client.session_id;
        let session = self.state.session(session_id);
        let kept = session.as_deref().map_or("", |session| &session.name);
        let name = if self.is_signed_in(session_id) { kept.to_owned() } else { post.cleaned_name(kept) };
        let desk = self.site.filter(|site| site.desk).map(|_| write.forum.key);
        let asks_desk = desk.is_some() && !self.state.is_of_team(self.scope, session_id);
        let own = desk.and_then(|key| self.state.sites().forum(self.scope, key));
        let is_visitor = |user| own.is_some_and(|forum| [forum.visitor, forum.holder()].contains(&user));
        let to_all_staff = post.recipient == Recipient::Staff || asks_desk;
        let recipient = match post.recipient {
            // All of the team read what is between a desk and its visitor.
            Recipient::User(user) if !asks_desk && !is_visitor(user) => user,
            _ => 0,
        };
        let is_staff = self.site.is_some_and(|site| SiteRole::of(site, recipient) > SiteRole::Visitor);
        let proof = self.site.zip(write.client.proof.as_deref());
        v1::Sender {
            scope: self.scope.to_bytes(),
            site_version: self.site.map_or(0, |site| site.version),
            address: address_hash(self.state, self.scope, write.forum.name.as_deref(), write.client.address),
            name,
            sessionless: write.client.session_kind == SessionKind::Unnamed,
            has_proof: proof.is_some_and(|(site, proof)| {
                challenge::verify(&site.secret, challenge::subject(write), self.now.seconds(), proof)
            }),
            to_staff: self.site.is_some() && self.is_visitor(session_id) && (to_all_staff || is_staff),
            recipient,
            approved: false,
            page: self.page(write).unwrap_or_default(),
            addressed: Vec::new(),
            is_note: writes_note(self.state, write, post),
        }
    }

    /// Where a message was written, if links may lead there.
    fn page(&self, write: &Write) -> Option<String> {
        let allowed = &self.settings()?.origins;
        origins::own_page(allowed, write.page_url.as_deref().filter(|_| !allowed.is_empty())?)
    }

    /// Returns how a site addresses the row of a post, if that differs from what its author has asked for.
    fn addressing(&self, write: &Write, sender: &v1::Sender) -> Option<Addressing> {
        let site = self.site?;
        let is_answer_to = |visitor| {
            self.state.is_of_team(self.scope, &write.client.session_id)
                && self.state.sites().conversation(self.scope, visitor, write.forum.key).is_some()
        };
        match sender.recipient {
            _ if sender.is_note => Some(Addressing::Note),
            0 if site.desk => Some(Addressing::WholeForum),
            // It must not go to the forum's subscribers, who need not be of the staff. Moderators read it in the inbox.
            0 if sender.to_staff => Some(Addressing::Team(site.owner)),
            // The team shares its answers too, so their rows get the same mark.
            visitor @ 1.. if is_answer_to(visitor) => Some(Addressing::Team(visitor)),
            _ => None,
        }
    }

    /// A notice shows a name, so it must be one that a message could show.
    fn is_typing_shown(&self, write: &Write, post: &Post, sender: &v1::Sender, pressure: &Pressure) -> bool {
        let session_id = &write.client.session_id;
        let is_newcomer = self.state.is_newcomer(self.scope, session_id, self.now);
        let is_admitted =
            self.state.admit(session_id, &v1::Sender { has_proof: true, ..sender.clone() }, self.now).is_ok();
        is_admitted
            && self.ruling(session_id, Act::Typing { name: &sender.name }, self.audience_of(post, sender))
                == Ruling::Allow
            && (!is_newcomer || self.member(session_id).is_some() && pressure.allows_typing(self.scope))
    }

    fn member(&self, session_id: &str) -> Option<&'a v1::SiteMember> {
        self.state.sites().member(self.scope, self.state.user_of(session_id).filter(|user| *user != 0)?)
    }

    /// A forum outside sites has no settings.
    fn ruling(&self, session_id: &str, act: Act<'_>, audience: Audience) -> Ruling {
        let Some(settings) = self.settings() else { return Ruling::Allow };
        let author = if !self.is_visitor(session_id) {
            Author::Staff
        } else if self.state.bot(self.scope, session_id).is_some() {
            Author::Bot
        } else {
            let has_published = self.member(session_id).is_some_and(|member| member.published);
            Author::Visitor { is_signed_on: self.is_signed_in(session_id), has_published }
        };
        policy::decide(settings, author, act, audience)
    }

    /// What the log would say of a message, and then the settings.
    fn ruling_on_post(
        &self,
        write: &Write,
        post: &Post,
        sender: &v1::Sender,
        pressure: &Pressure,
    ) -> Result<Ruling, Denial> {
        let session_id = &write.client.session_id;
        let is_over_budget = match self.state.admit(session_id, sender, self.now) {
            Ok(()) => {
                !sender.has_proof
                    && self.state.is_newcomer(self.scope, session_id, self.now)
                    && pressure.is_high(self.scope)
            }
            Err(Denial::Pressure(_)) => true,
            Err(denial) => return Err(denial),
        };
        let act = Act::Post { name: &sender.name, text: &post.text, quoted_name: &post.reply_name };
        let audience = self.audience_of(post, sender);
        let ruling = self.ruling(session_id, act, audience);
        if ruling != Ruling::Allow || !is_over_budget {
            return Ok(ruling);
        }
        pressure.turn_away(self.scope);
        match self.site.filter(|_| write.client.proof.is_some()) {
            Some(site) => Err(Denial::Pressure(challenge::issue(
                &site.secret,
                challenge::subject(write),
                self.now.seconds(),
            ))),
            None => Ok(policy::hold(act, audience, "flood")),
        }
    }

    /// The log checks a new message against its recipient's blocks.
    fn audience_of(&self, post: &Post, sender: &v1::Sender) -> Audience {
        match sender {
            _ if sender.to_staff || self.site.is_some_and(|site| site.desk) => Audience::Staff,
            _ if !post.is_private() => Audience::Everybody,
            v1::Sender { recipient: 0, .. } => Audience::Unwilling,
            _ => Audience::Visitor,
        }
    }
}

fn held_message(
    write: &Write,
    post: &Post,
    sender: v1::Sender,
    reason: &str,
    msg_id: String,
) -> v1::HeldMessage {
    v1::HeldMessage {
        forum: String::from_utf8_lossy(write.forum.name.as_deref().unwrap_or_default()).into_owned(),
        session_id: write.client.session_id.clone(),
        name: sender.name,
        address: sender.address,
        sessionless: sender.sessionless,
        text: post.text.clone(),
        reason: reason.to_owned(),
        to_staff: sender.to_staff,
        recipient: sender.recipient,
        reply_to: post.reply_to.map_or(0, MessageId::get),
        reply_name: clean_name(&post.reply_name),
        base_url: write.client.base_url.clone(),
        payment_page: write.client.payment_page,
        page: sender.page,
        msg_id,
        // The log fills these in.
        at_s: 0,
        user_id: 0,
    }
}
