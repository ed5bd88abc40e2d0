//! Asks the hubs what is wrong, and gives the orders that end a problem.

use loop_proto::{problems::HUB_FILES_CHECKED_WITHIN, v1};

use super::{
    admin::{Admin, Client},
    backups::{if_known, known},
    error::AdminError,
};

impl Admin {
    /// Returns the status with its problems as values. With `catch_up`, it shows every change that has been acknowledged.
    pub async fn diagnose(&self, catch_up: bool) -> Result<v1::DiagnoseReply, AdminError> {
        let ask = |mut hub: Client, request| async move { if_known(hub.diagnose(request).await) };
        if let Some(reply) = self.ask(v1::DiagnoseRequest { catch_up }, ask).await? {
            return Ok(reply);
        }

        // A hub up to release 0.4.0 sends only sentences.
        let status = self.status().await?;
        let diagnosis = status.health.as_ref().map(v1::Diagnosis::of_sentences);
        let overview = self.overview().await.ok().flatten();
        Ok(v1::DiagnoseReply { status: Some(status), overview, diagnosis, counted_memory_bytes: None })
    }

    /// Ends a problem of this kind, which the operator has decided to live with.
    pub async fn accept_problem(&self, kind: &str) -> Result<(), AdminError> {
        let ask = |mut hub: Client, request| async move { if_known(hub.accept_problem(request).await) };
        known(self.ask(v1::AcceptProblemRequest { kind: kind.to_owned() }, ask).await?).map(drop)
    }

    /// Has every hub check and repair its own files. Hubs up to release 0.4.0 check none.
    pub async fn check_hubs(&self) -> Result<v1::CheckHubsReply, AdminError> {
        let patient = self.waiting(self.within.saturating_add(HUB_FILES_CHECKED_WITHIN));
        let ask = |mut hub: Client, request| async move { if_known(hub.check_hubs(request).await) };
        Ok(patient.ask(v1::CheckHubsRequest {}, ask).await?.unwrap_or_default())
    }
}
