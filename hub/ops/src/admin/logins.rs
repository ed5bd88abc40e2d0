//! Begins and ends logins to the dashboard. A cookie names its login, so that a logout ends the copies of that cookie too.

use std::time::Duration;

use loop_hub_gateway::setup::Login;
use loop_proto::v1::{self, extension::Command};
use tokio::time::{sleep, timeout};

use super::context::AdminContext;
use crate::agreement::TRIED_FOR;

/// A logout waits this long for the other hubs, and then goes on in the background.
const TOLD_WITHIN: Duration = Duration::from_secs(3);
const TRY_EVERY: Duration = Duration::from_secs(5);

impl AdminContext {
    /// Makes a link that logs in once, unless all logins are ended first.
    pub fn make_login_link(&self) -> v1::LoginLinkReply {
        self.guard.login_links().make(&self.io, round(self))
    }
}

pub(super) fn round(cx: &AdminContext) -> u32 {
    cx.log.read(|state| state.secrets().login_round)
}

pub(super) fn begin(cx: &AdminContext) -> Login {
    Login { round: round(cx), id: u128::from_be_bytes(cx.io.random_id()) as u64 }
}

pub(super) fn has_ended(cx: &AdminContext, login: Login) -> bool {
    cx.guard.login_links().has_logged_out(login.id)
        || cx.log.read(|state| state.has_login_ended(login.round, login.id))
}

/// Ends a login on this hub at once, and on the others as soon as there is a majority.
pub(super) async fn end(cx: &AdminContext, login: Login, until_s: u64) {
    cx.guard.login_links().note_logout(login.id);
    let cx = cx.clone();
    let telling = cx.shutdown.clone().run_until_cancelled_owned(async move {
        let command = Command::EndLogin(v1::EndedLogin { id: login.id, until_s });
        while cx.log.propose(command.clone(), TRIED_FOR).await.is_err() && cx.io.now_ms() / 1000 < until_s {
            sleep(TRY_EVERY).await;
        }
    });
    let _ = timeout(TOLD_WITHIN, tokio::spawn(telling)).await;
}
