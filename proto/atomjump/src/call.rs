//! One request, decoded once, and what it was given on its way.

use loop_proto::{
    ids::{ForumId, HubTime, MessageId},
    php_params::{Limits, Params, TooMuch},
    v1::{self, Endpoint},
};

use crate::request::Request;

/// What is to be executed or answered.
pub struct Call {
    /// Which of AtomJump's scripts.
    pub(crate) endpoint: Endpoint,
    /// The forum it is routed by; `None` when it names none, or one that is not open.
    pub(crate) forum: Option<ForumId>,
    /// The id to give to the message it creates, if it creates one.
    pub(crate) message_id: Option<MessageId>,
    /// The unfinished message it goes on with.
    pub(crate) open_message: Option<MessageId>,
    /// Browsers that show the forum are introduced to one another.
    pub(crate) is_assisted: bool,
    /// The forum has an owner with an account, to whom visitors can write.
    pub(crate) has_owner: bool,
    /// What the client sent.
    pub(crate) request: Request,
}

/// What the log gave to a request with its place.
#[derive(Clone, Copy, Debug, Default)]
pub struct Given {
    /// The id of the message it creates.
    pub message_id: Option<MessageId>,
    /// The unfinished message of this forum and of this session's user that it goes on with.
    pub open_message: Option<MessageId>,
}

impl Call {
    /// Reads what a client sent, as of `now`, the only clock there is. Fails for what has more parameters than any browser
    /// sends.
    pub fn read(
        request: &v1::ClientRequest,
        forum: Option<ForumId>,
        given: Given,
        now: HubTime,
    ) -> Result<Self, TooMuch> {
        let params = Params::parse(&request.query, &request.form, Limits::default())?;
        Ok(Self::of(request, params, forum, given, now))
    }

    /// The same for whoever has read the request's parameters already.
    pub fn of(
        request: &v1::ClientRequest,
        params: Params,
        forum: Option<ForumId>,
        given: Given,
        now: HubTime,
    ) -> Self {
        let Given { message_id, open_message } = given;
        let (endpoint, request) = (request.endpoint(), Request::of(request, params, now));
        Self { endpoint, forum, message_id, open_message, is_assisted: false, has_owner: false, request }
    }

    /// The same call, by now to this forum and at this time. What was decoded is not decoded again.
    pub fn set_place(&mut self, forum: Option<ForumId>, now: HubTime) {
        self.forum = forum;
        self.request.now_s = now.seconds();
    }

    /// Replaces the ids that the log is expected to give, so that a write can be drafted again without being decoded again.
    pub fn set_given(&mut self, given: Given) {
        self.message_id = given.message_id;
        self.open_message = given.open_message;
    }

    /// Returns the script that is called.
    pub const fn endpoint(&self) -> Endpoint {
        self.endpoint
    }

    /// Whether a page of older messages begins with the one that it names, as for a quote.
    pub fn is_inclusive(&self) -> bool {
        self.request.params.non_empty("inclusive").is_some()
    }

    /// The same call for the forum's page, which is told whether browsers that show it are introduced to one another.
    pub fn set_assisted(&mut self, is_assisted: bool) {
        self.is_assisted = is_assisted;
    }

    /// Says whether the forum has an owner with an account. Only the hubs know that.
    pub fn set_has_owner(&mut self, has_owner: bool) {
        self.has_owner = has_owner;
    }
}
