//! A state with one site, whose entries a test changes directly.

use loop_proto::{
    sites::Scope,
    v1::{self, command::Body},
};
use loop_raft_store::machine::{
    HubState, apply_command,
    bounds::Bounds,
    level,
    sites::{Entry, Sites, Value},
};

pub(crate) const SITE: Scope = Scope([b'1'; 16]);

pub(crate) struct TestSite {
    state: HubState,
    commands: u128,
}

impl TestSite {
    pub fn new(desk: bool) -> Self {
        let mut site = Self { state: HubState::new(Bounds::default()), commands: 0 };
        site.apply(Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN }));
        site.store(Value::Site(Box::new(v1::SiteRecord { desk, ..Default::default() })));
        site
    }

    pub fn table(&self) -> Sites {
        self.state.sites().clone()
    }

    pub fn state(&self) -> HubState {
        self.state.clone()
    }

    /// Signs on the person with this number, and returns their user id.
    pub fn sign_on(&mut self, person: u8) -> u32 {
        let session_id = format!("{person:032x}");
        self.apply(Body::SignInUser(v1::SignInUser {
            scope: SITE.to_bytes(),
            subject: vec![person; 16].into(),
            name: format!("Person {person}"),
            session_id: session_id.clone(),
            next_session_id: session_id.clone(),
            ..Default::default()
        }));
        self.state.user_of(&session_id).expect("a sign-on begins a session")
    }

    pub fn store(&mut self, value: Value) {
        let store = vec![Entry::of(SITE, value).to_wire()];
        self.apply(Body::ChangeSites(v1::ChangeSites {
            scope: SITE.to_bytes(),
            store,
            ..Default::default()
        }));
    }

    pub fn remove(&mut self, value: Value) {
        let remove = vec![Entry::of(SITE, value).to_wire()];
        self.apply(Body::ChangeSites(v1::ChangeSites {
            scope: SITE.to_bytes(),
            remove,
            ..Default::default()
        }));
    }

    fn apply(&mut self, body: Body) {
        self.commands += 1;
        let request_id = self.commands.to_be_bytes().to_vec().into();
        apply_command(&mut self.state, v1::Command { request_id, at_ms: 1, body: Some(body) });
    }
}

/// Returns a visitor's conversation in a forum of their own.
pub(crate) fn conversation(user_id: u32, messages: &[u32], is_done: bool) -> Value {
    let forum_key = user_id.to_be_bytes().repeat(4).into();
    let message_ids = messages.to_vec();
    Value::Conversation(Box::new(v1::Conversation {
        user_id,
        forum_key,
        message_ids,
        is_done,
        ..Default::default()
    }))
}
