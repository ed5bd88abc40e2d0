//! How long the sessions of single sign-on last.
//!
//! A website vouches for a person with a token, and says nothing when it stops doing so. So each session that a token has begun ends
//! after a day, unless a valid token renews it. An ended session stays stored, so that its client is not taken for a new guest.

use std::sync::Arc;

use loop_proto::v1;

use super::{
    level,
    sessions::{Session, SessionKey},
    state::HubState,
};

/// A token is worth a session for so long. It is longer than most tokens last, because a page that stays open gets no new one.
pub const SIGN_ON_LASTS_S: u64 = 86_400;

impl HubState {
    /// Returns the end of a session for which a token is shown now. Below its level, the result is 0, and the session has no end.
    pub(super) const fn end_of_new_sign_on(&self) -> u64 {
        if self.level >= level::RELEASE_2_0 { self.now.seconds() + SIGN_ON_LASTS_S } else { 0 }
    }

    /// Returns the end of a session that a backup brings. It is 0 unless a token has begun the session.
    pub(super) fn end_of_stored_session(&self, session: &v1::SessionRecord) -> u64 {
        let latest = self.end_of_new_sign_on();
        match session.ends_at_s {
            0 if self.is_begun_by_token(session) => latest,
            stored => stored.min(latest),
        }
    }

    fn is_begun_by_token(&self, session: &v1::SessionRecord) -> bool {
        self.sites.of_identity(session.user_id).is_some_and(|site| self.bot(site, &session.id).is_none())
    }
}

/// Gives each stored session of single sign-on one more day. The state is about to reach the level from which such sessions end.
pub(super) fn begin(state: &mut HubState) {
    let ends_at_s = state.now.seconds() + SIGN_ON_LASTS_S;
    let with_end = |(key, session): (SessionKey, Session)| {
        let record = Arc::new(v1::SessionRecord { ends_at_s, ..(*session.record).clone() });
        (key, Session { record, stored_at: session.stored_at })
    };
    let signed_on =
        state.sessions.with_keys().filter(|(_, session)| state.is_begun_by_token(&session.record));
    let changed: Vec<_> = signed_on.map(with_end).collect();
    for (key, session) in changed {
        state.sessions.store(key, session);
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::{bots, sites::Scope, v1::command::Body};

    use super::{
        super::{
            Bounds, apply_command,
            sites::{Entry, Value},
        },
        *,
    };

    const SITE: Scope = Scope([b'1'; 16]);
    const HOUR_S: u64 = 3600;
    const BOT: &str = "bot1";

    struct Hubs {
        state: HubState,
        now_s: u64,
        commands: u128,
    }

    impl Hubs {
        /// The site has a bot, and Ann has signed on.
        fn at(level: u32) -> Self {
            let mut hubs =
                Self { state: HubState::new(Bounds::default()), now_s: 1_790_000_000, commands: 0 };
            hubs.apply(Body::RaiseLevel(v1::RaiseLevel { level }));
            hubs.set_key("first");
            hubs.sign_in(bots::subject(BOT), BOT, BOT);
            hubs.sign_in([1; 16], "ann", "ann");
            hubs
        }

        fn apply(&mut self, body: Body) {
            self.commands += 1;
            let request_id = self.commands.to_be_bytes().to_vec().into();
            apply_command(
                &mut self.state,
                v1::Command { request_id, at_ms: self.now_s * 1000, body: Some(body) },
            );
        }

        fn set_key(&mut self, key: &str) {
            let bots = vec![v1::SiteBot { session_id: BOT.to_owned(), ..Default::default() }];
            let site = v1::SiteRecord { keys: vec![key.to_owned()], bots, ..Default::default() };
            let store = vec![Entry::of(SITE, Value::Site(site.into())).to_wire()];
            self.apply(Body::ChangeSites(v1::ChangeSites {
                scope: SITE.to_bytes(),
                store,
                ..Default::default()
            }));
        }

        fn sign_in(&mut self, subject: [u8; 16], session: &str, next: &str) {
            self.apply(Body::SignInUser(v1::SignInUser {
                scope: SITE.to_bytes(),
                subject: subject.to_vec().into(),
                session_id: session.to_owned(),
                next_session_id: next.to_owned(),
                ..Default::default()
            }));
        }

        /// Lets time pass, and returns whether the sessions of Ann and of the bot still hold.
        fn after(&mut self, hours: u64) -> [bool; 2] {
            self.now_s += hours * HOUR_S;
            self.apply(Body::NotePresence(v1::NotePresence::default()));
            ["ann", BOT].map(|id| self.state.session(id).is_some())
        }
    }

    #[test]
    fn a_session_ends_a_day_after_its_last_token_and_does_not_come_back() {
        let mut hubs = Hubs::at(level::RELEASE_2_0);
        assert_eq!(hubs.after(23), [true, true]);
        hubs.sign_in([1; 16], "ann", "unused");
        assert_eq!([hubs.after(23), hubs.after(1)], [[true, true], [false, true]]);
        assert!(hubs.state.is_session_revoked("ann"));

        hubs.sign_in([1; 16], "ann", "next");
        assert!(hubs.state.session("ann").is_none() && hubs.state.session("next").is_some());
    }

    #[test]
    fn a_session_from_before_the_upgrade_lasts_one_more_day() {
        let mut hubs = Hubs::at(level::RELEASE_1_0);
        assert_eq!(hubs.after(100), [true, true]);
        hubs.apply(Body::RaiseLevel(v1::RaiseLevel { level: level::RELEASE_2_0 }));
        assert_eq!([hubs.after(23), hubs.after(1)], [[true, true], [false, true]]);
    }

    #[test]
    fn a_restored_session_keeps_its_end_or_gets_one() {
        let hubs = Hubs::at(level::RELEASE_2_0);
        let tomorrow = hubs.now_s + SIGN_ON_LASTS_S;
        for (id, saved, restored) in
            [("ann", 7, 7), ("ann", 0, tomorrow), ("ann", u64::MAX, tomorrow), (BOT, 0, 0)]
        {
            let session =
                v1::SessionRecord { ends_at_s: saved, ..(*hubs.state.session(id).unwrap()).clone() };
            assert_eq!(hubs.state.end_of_stored_session(&session), restored, "{id} {saved}");
        }
    }

    #[test]
    fn a_retired_key_leaves_a_session_that_is_known_to_have_ended() {
        let mut hubs = Hubs::at(level::RELEASE_2_0);
        hubs.set_key("second");
        assert_eq!(hubs.after(0), [false, true]);
        assert!(hubs.state.is_session_revoked("ann"));
    }
}
