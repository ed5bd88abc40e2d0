//! The two routes whose body is a file: `POST /images` and `POST /documents`.

use http::{StatusCode, request::Parts};
use hyper::body::Incoming;
use loop_proto::{documents, v1};
use serde_json::json;
use tonic::Status;

use super::{Api, Untyped, operations::Action, problem};
use crate::{
    answer::{self, Answer},
    body::BodyError,
    forms,
    gateway::{Attachment, CallError, UploadError},
    programs::{Way, status},
    uploads,
};

impl Api<'_> {
    pub(super) async fn upload(
        &self,
        action: Action,
        request: Untyped,
        parts: &Parts,
        unread: &mut Option<Incoming>,
    ) -> Result<Answer, Status> {
        let Way { base_url, from, .. } = request.way.clone();
        let request = request.typed::<v1::DocumentUpload>()?;
        let caller = self.rpc.writer(&request).await?;
        self.uploads.check_pace(from).map_err(|error| status::unserved(&error))?;

        let body = unread.take().expect("nothing has read the body");
        let sent = self.uploads.read(body, parts, from).await.map_err(|error| match (action, error) {
            (Action::UploadDocument, BodyError::TooLong(_)) => {
                Status::invalid_argument(documents::Unaccepted::TooLarge.to_string())
            }
            _ => problem::of_body(error),
        })?;
        // curl calls any body a form in pairs, so only one in parts counts as a form.
        let (file, name_in_form) = match forms::Kind::of(&parts.headers) {
            forms::Kind::Parts(boundary) => uploads::file_in_parts(boundary, sent.bytes.clone())
                .await
                .ok_or_else(|| Status::invalid_argument("the form has no file: send it as `file`"))?,
            _ => (sent.bytes.clone(), None),
        };

        let (attachment, query) = if action == Action::UploadDocument {
            let v1::DocumentUpload { forum, name } = request.into_inner();
            let name = name_in_form.filter(|_| name.is_empty()).unwrap_or(name);
            (Attachment::Document { forum, file }, format!("?name={}", documents::encoded_name(&name)))
        } else {
            (Attachment::Picture(uploads::of_data_url(file)), String::new())
        };
        match self.uploads.store(attachment, &caller.session_key(), caller.key, from).await {
            Ok(path) => {
                let stored = json!({ "url": format!("{base_url}{path}{query}") });
                Ok(answer::json(StatusCode::CREATED, stored.to_string()))
            }
            Err(UploadError::Refused(why)) => Err(Status::invalid_argument(why)),
            // Clients get the same reason and the same wait as for a post without room.
            Err(error) if error == UploadError::NO_ROOM => Err(status::unserved(&CallError::DiskFull)),
            Err(UploadError::Unserved(error)) => Err(status::unserved(&error)),
        }
    }
}
