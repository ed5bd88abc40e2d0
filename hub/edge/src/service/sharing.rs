//! The requests of browsers that share files with other readers of a forum.

use http::{Request, request::Parts};
use hyper::body::Incoming;

use super::Edge;
use crate::{
    answer::{self, Answer},
    answer_body::AnswerBody,
    assist,
};

impl Edge {
    /// Somebody wants to meet others who read a forum.
    pub(super) async fn introduce(&self, request: Request<Incoming>) -> Answer {
        let Some(mount) = &self.mounts.assist else { return answer::no_such_script() };
        let (parts, body) = request.into_parts();
        let newcomer = match assist::newcomer(&parts, &self.rules, &*self.env, &*self.gateway) {
            Ok(newcomer) => newcomer,
            Err(refusal) => return answer::refused(refusal),
        };
        match mount.admits(&newcomer) {
            Ok(()) => mount.answer(Request::from_parts(parts, body), newcomer).await.map(AnswerBody::from),
            Err(error) => answer::unserved(&error),
        }
    }

    pub(super) fn savings(&self, parts: &Parts) -> Answer {
        let Some(mount) = &self.mounts.assist else { return answer::no_such_script() };
        let asker = assist::newcomer(parts, &self.rules, &*self.env, &*self.gateway);
        asker.map_or_else(answer::refused, |asker| assist::savings(&**mount, parts, asker))
    }
}
