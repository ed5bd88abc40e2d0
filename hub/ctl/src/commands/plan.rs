//! `hubctl plan`: what would be moved next, and the order to do it where hubs do not by themselves.

use std::io::{Read, Write};

use loop_admin::AdminError;
use loop_proto::v1::PlannedStep;

use super::environment::Run;
use crate::view::{PlanCarriedOut, PlanView};

impl<I: Read, O: Write, E: Write> Run<I, O, E> {
    /// Shows the plan. With `carry_out` what is due now is done, once somebody has seen it or said `yes`.
    pub async fn plan(&mut self, carry_out: bool, yes: bool) -> Result<(), AdminError> {
        let (names, plan) = (self.names().await?, self.admin.plan().await?);
        let due: Vec<PlannedStep> = plan.steps.iter().filter(|step| !step.held_back).cloned().collect();
        let view = PlanView::new(plan, &names);
        if !carry_out {
            return self.print_titled(&view).await;
        }
        if !self.json {
            self.print_titled(&view).await?;
        }
        let due_now = due.len();
        if due_now > 0 && !yes {
            self.confirm("What is due now will be done, as it is shown.", "yes")?;
        }
        let taken = if due_now > 0 { self.admin.carry_out(due).await? } else { 0 };
        self.print(&PlanCarriedOut { due: due_now, taken })
    }
}
