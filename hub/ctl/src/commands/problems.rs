//! The commands that show or end problems, and the warning after an order that makes requests fail.

use std::io::{Read, Write};

use futures::future::join_all;
use loop_admin::AdminError;
use loop_proto::problems::refusals_in_words;

use super::environment::Run;
use crate::{
    args::Acceptable,
    table::clean,
    view::{Accepted, DoctorView, DutiesView, StatusView},
};

impl<I: Read, O: Write, E: Write> Run<I, O, E> {
    pub(super) async fn status(&mut self) -> Result<(), AdminError> {
        let mut reply = self.admin.diagnose(false).await?;
        if self.json {
            reply.overview = None;
        }
        let status = StatusView::diagnosed(reply);
        self.print(&status)?;
        status.unwell().map_or(Ok(()), Err)
    }

    /// Asks every hub, not only the first that answers.
    pub(super) async fn doctor(&mut self) -> Result<(), AdminError> {
        let asked =
            self.admin.each().into_iter().map(|(at, hub)| async move { (at, hub.diagnose(false).await) });
        let view = DoctorView::new(&join_all(asked).await);
        self.print(&view)?;
        if view.is_fine() { Ok(()) } else { Err(AdminError::Unwell("see what is marked as wrong".into())) }
    }

    pub(super) async fn duties(&mut self) -> Result<(), AdminError> {
        let duties = self.admin.diagnose(false).await?.diagnosis.unwrap_or_default().duties;
        self.print(&DutiesView { duties })
    }

    pub(super) async fn accept(&mut self, problem: Acceptable) -> Result<(), AdminError> {
        let kind = problem.kind().label();
        self.admin.accept_problem(kind).await?;
        self.print(&Accepted { accepted: kind })
    }

    /// Warns of the requests that fail now. It follows each order that can make some fail.
    pub(super) async fn warn_of_refusals(&mut self) -> Result<(), AdminError> {
        // The order has been carried out, so its exit code must not depend on this question.
        let diagnosis = self.admin.diagnose(true).await.ok().and_then(|reply| reply.diagnosis);
        for clause in refusals_in_words(&diagnosis.unwrap_or_default().refused) {
            writeln!(
                self.env.err,
                "hubctl: warning: visitors now cannot {}; `hubctl status` says what to do",
                clean(&clause)
            )?;
        }
        Ok(())
    }
}
