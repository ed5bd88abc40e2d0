//! Asks the hubs what is wrong, and gives the orders that end a problem.

use loop_proto::{problems::HUB_FILES_CHECKED_WITHIN, v1};

use super::{
    admin::{Admin, ask},
    error::AdminError,
};

impl Admin {
    /// Returns the status with its problems as values. With `catch_up`, it shows every change that has been acknowledged.
    pub async fn diagnose(&self, catch_up: bool) -> Result<v1::DiagnoseReply, AdminError> {
        ask!(self, diagnose, v1::DiagnoseRequest { catch_up })
    }

    /// Ends a problem of this kind, which the operator has decided to live with.
    pub async fn accept_problem(&self, kind: &str) -> Result<(), AdminError> {
        ask!(self, accept_problem, v1::AcceptProblemRequest { kind: kind.to_owned() }).map(drop)
    }

    /// Has every hub check and repair its own files.
    pub async fn check_hubs(&self) -> Result<v1::CheckHubsReply, AdminError> {
        let patient = self.waiting(self.within.saturating_add(HUB_FILES_CHECKED_WITHIN));
        ask!(patient, check_hubs, v1::CheckHubsRequest {})
    }
}
