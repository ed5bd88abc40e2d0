//! `/join`: the invitation page, and the check of the code in its link.
//!
//! Browsers never send what follows the `#`, so the page posts it. Thus no log of a proxy has the code.

use std::time::Duration;

use http::{Method, StatusCode, request::Parts};
use hyper::body::Incoming;
use loop_net::{
    buckets::{Pace, seconds},
    callers::counted,
    join_code::{JoinCode, Mistyped, PAGE},
};
use loop_proto::{peer_downloads::PeerDownload, v1::JoinCodeState};
use serde_json::{Value, json};

use super::{Answered, Edge, simple};
use crate::{
    answer::{self, Answer},
    ask::in_time,
    body::waits_for_continue,
    gateway::{CallError, Invitation, InvitationCode},
    pages, route,
    shim::Head,
    slots::Wanted,
};

/// Checks from one address: enough for a room of people who open their links together. Each costs a round of the hubs.
const CHECKS: Pace = Pace { burst: 30, every: Duration::from_secs(2) };

impl Edge {
    pub(super) async fn join(&self, parts: &Parts, head: &Head<'_>, body: Incoming) -> Answered {
        let label = route::label(head.route);
        if parts.method != Method::POST {
            return simple(pages::join(), label, Some(body));
        }
        if let Some(Err(wait)) = counted(head.from).map(|from| self.join_checks.take(1, &[(from, CHECKS)])) {
            return simple(answer::unserved(&CallError::TooFast(seconds(wait))), label, Some(body));
        }
        let is_of_device = parts.uri.query() == Some("device");
        let read = self.bodies.read(body, head.from, waits_for_continue(&parts.headers)).await;
        let answer = match (read, self.slots.take(Wanted::Look)) {
            (Ok(link), Some(_slot)) => self.check(&String::from_utf8_lossy(&link.bytes), is_of_device).await,
            (Ok(_), None) => answer::crowded(),
            (Err(error), _) => answer::body_refused(error),
        };
        simple(answer, label, None)
    }

    async fn check(&self, link: &str, is_of_device: bool) -> Answer {
        let verdict = match JoinCode::read(link) {
            Err(Mistyped::Group(group)) => json!({ "state": "mistyped", "group": group }),
            Err(Mistyped::Groups(_)) | Ok(None) => json!({ "state": "incomplete" }),
            Ok(Some(code)) => {
                let within = self.config.read_within;
                let of_kind = match is_of_device {
                    true => InvitationCode::Device(code.to_string()),
                    false => InvitationCode::Peer(code.hash()),
                };
                let asked = self.gateway.invitation(of_kind, within);
                match in_time(asked, within, CallError::Timeout).await {
                    Ok(invitation) => describe(&code, &invitation),
                    Err(error) => return answer::unserved(&error),
                }
            }
        };
        answer::json(StatusCode::OK, verdict.to_string())
    }

    /// Serves a file. It redirects to the invitation page if there is none, because a mail program has changed the link to `/join/#…` or
    /// `/join%23…`. The new address is relative, for a hub in a proxy's folder.
    pub(super) async fn file_or_invitation(&self, parts: &Parts, head: &Head<'_>) -> Answer {
        let file = self.file(parts, head).await;
        if file.status() != StatusCode::NOT_FOUND {
            return file;
        }
        let Some(rest) = parts.uri.path().strip_prefix(PAGE) else { return file };
        let up = "../".repeat(rest.matches('/').count());
        match rest.trim_start_matches('/').strip_prefix("%23") {
            Some(fragment) => answer::redirect(&format!("{up}join#{fragment}")),
            None if rest == "/" => answer::redirect("../join"),
            None => file,
        }
    }
}

/// The page puts `join_code` into commands. It is written anew, so that a forged link can add neither a hub nor a command.
fn describe(code: &JoinCode, invitation: &Invitation) -> Value {
    let state = match invitation.state {
        JoinCodeState::Good => "good",
        JoinCodeState::Used => "used",
        JoinCodeState::Expired => return json!({ "state": "expired" }),
        JoinCodeState::Revoked => return json!({ "state": "revoked" }),
        JoinCodeState::Unspecified => return json!({ "state": "unknown" }),
    };
    // A device dials the address of the page, so its code names no hubs.
    let join_code =
        if invitation.hubs.is_empty() { code.to_string() } else { format!("{}/{code}", invitation.hubs) };
    // The path is relative, for a hub in a proxy's folder.
    let download = |file: &PeerDownload| {
        let path = format!(".{}", file.path());
        json!({ "kind": file.kind, "name": file.name, "sha256": file.sha256.to_string(), "path": path })
    };
    json!({
        "state": state,
        "owner": invitation.owner,
        "expires_at_ms": invitation.expires_at_ms,
        "archive_only": invitation.is_archive_only,
        "volunteers_read": invitation.volunteers_read,
        "join_code": join_code,
        "downloads": invitation.downloads.iter().map(download).collect::<Vec<_>>(),
    })
}
