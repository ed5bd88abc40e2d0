//! `hubctl device`: turns each command into a request of `devices.proto`.

use std::io::{Read, Write};

use loop_admin::AdminError;
use loop_proto::{
    time::millis,
    v1::{self, DeviceAction},
};

use super::{environment::Run, peer_downloads};
use crate::{args::device::DeviceCommand, view::DevicesView};

impl<I: Read, O: Write, E: Write> Run<I, O, E> {
    pub(super) async fn device(&mut self, command: &DeviceCommand) -> Result<(), AdminError> {
        let (action, subject) = match command.clone() {
            DeviceCommand::List => (DeviceAction::List, String::new()),
            DeviceCommand::Invite { name, .. } => (DeviceAction::Invite, name),
            DeviceCommand::Cancel { invitation } => (DeviceAction::Cancel, invitation),
            DeviceCommand::Ban { device } => (DeviceAction::Ban, device),
            DeviceCommand::Unban { device } => (DeviceAction::Unban, device),
            DeviceCommand::Papers { words } => (DeviceAction::Papers, words.join(" ")),
            DeviceCommand::Delist { paper } => (DeviceAction::Delist, paper),
            DeviceCommand::Relist { paper } => (DeviceAction::Relist, paper),
        };
        let valid_ms = if let DeviceCommand::Invite { expires, .. } = command { millis(*expires) } else { 0 };
        let reply =
            self.admin.devices(v1::DevicesRequest { action: action.into(), subject, valid_ms }).await?;
        let has_downloads = match action {
            DeviceAction::Invite => peer_downloads::offers_device(&self.admin).await,
            _ => None,
        };
        self.print(&DevicesView::new(action, reply).with_downloads(has_downloads))
    }
}
