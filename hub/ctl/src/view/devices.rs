//! Academics' devices, their invitations and their papers.

use loop_proto::v1::{self, DeviceAction};
use serde::{Serialize, Serializer};
use serde_json::json;

use super::{
    super::table::{Table, Width},
    View, dash, long,
};

/// Of an id, as many as a device's page shows. Eight could be matched by trying keys.
const DIGITS: usize = 16;

/// What `hubctl device` shows: a list, or what was changed.
pub struct DevicesView {
    action: DeviceAction,
    reply: v1::DevicesReply,
    has_downloads: Option<bool>,
}

impl DevicesView {
    /// The hubs' reply to this action.
    pub fn new(action: DeviceAction, mut reply: v1::DevicesReply) -> Self {
        reply.devices.sort_by_cached_key(|device| (!device.is_member, device.name.to_lowercase()));
        reply.papers.sort_by_cached_key(|paper| paper.title.to_lowercase());
        Self { action, reply, has_downloads: None }
    }

    /// Notes whether the invitation page offers a download, if that is known.
    pub(crate) fn with_downloads(self, has_downloads: Option<bool>) -> Self {
        Self { has_downloads, ..self }
    }

    fn download_warning(&self) -> Option<&'static str> {
        match (self.action, self.has_downloads) {
            (DeviceAction::Invite, Some(false)) => Some(
                "This server offers no download of loop-device: pass the program on yourself, or offer it with `hubctl invite publish`.",
            ),
            (DeviceAction::Invite, None) => Some(
                "Check that the link's page offers a download of loop-device. `hubctl invite publish` adds one.",
            ),
            _ => None,
        }
    }

    fn tables(&self, now_ms: u64, width: Width) -> Vec<String> {
        let short = |id: &str| id.chars().take(DIGITS).collect::<String>();
        let mut devices = Table::new(&["DEVICE", "NAME", "IN", "STATE", "PAPERS"]).names(&["NAME"]);
        for device in &self.reply.devices {
            let state = match (device.is_banned, device.is_online) {
                (true, _) => "banned",
                (false, true) => "online",
                (false, false) => "offline",
            };
            let place = if device.is_member { "circle" } else { "open" };
            devices.row(vec![
                short(&device.id),
                dash(&device.name),
                place.into(),
                state.into(),
                device.papers.to_string(),
            ]);
        }
        let mut invitations = Table::new(&["INVITATION", "NAME", "EXPIRES"]).names(&["NAME"]);
        for invitation in &self.reply.invitations {
            let left = format!("in {}", long(invitation.expires_at_ms.saturating_sub(now_ms)));
            invitations.row(vec![short(&invitation.id), invitation.name.clone(), left]);
        }
        let mut papers = Table::new(&["PAPER", "TITLE", "STATE", "HOLDER"]).names(&["TITLE"]);
        for paper in &self.reply.papers {
            let state = if paper.is_delisted { "delisted" } else { "listed" };
            let holder = paper.holders.first().map_or_else(|| dash(""), |id| short(id));
            papers.row(vec![short(&paper.id), dash(&paper.title), state.into(), holder]);
        }
        let reply = &self.reply;
        let all = [
            (devices, reply.devices.len()),
            (invitations, reply.invitations.len()),
            (papers, reply.papers.len()),
        ];
        all.iter().filter(|(_, rows)| *rows > 0).map(|(table, _)| table.render_within(width)).collect()
    }
}

impl View for DevicesView {
    fn text_within(&self, now_ms: u64, width: Width) -> String {
        let (mut parts, link) = (self.tables(now_ms, width), &self.reply.link);
        let sentence = match self.action {
            DeviceAction::Cancel => return "The invitation is cancelled.\n".to_owned(),
            DeviceAction::List if parts.is_empty() => {
                "No devices yet. `hubctl device invite NAME` invites one to the circle."
            }
            DeviceAction::Papers if parts.is_empty() => "No papers found.",
            DeviceAction::Papers if self.reply.more => "There are more: give words to search for.",
            DeviceAction::Invite if link.starts_with("http://") => {
                "This link admits one device, on the page of loop-device or with --join. It has no HTTPS, so devices accept it only \
                 within the hub's own network. The hub's --public-url sets its address."
            }
            DeviceAction::Invite => {
                "Send this link. It admits one device: its page has the steps for joining."
            }
            DeviceAction::Ban => {
                "Hubs refuse this device now, and so does each device as soon as it is connected to one. It keeps what it has. \
                                  `hubctl device invite NAME` invites its successor."
            }
            DeviceAction::Delist => {
                "No hub lists this paper any more. Its copies stay on the devices that have them."
            }
            _ => "",
        };
        parts.extend(self.download_warning().map(|warning| width.wrap(warning, 0)));
        parts.extend((!sentence.is_empty()).then(|| width.wrap(sentence, 0)));
        parts.extend((!link.is_empty()).then(|| format!("{link}\n")));
        parts.join("\n")
    }
}

impl Serialize for DevicesView {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let v1::DevicesReply { devices, invitations, papers, more, link } = &self.reply;
        let devices = devices.iter().map(|one| {
            json!({ "id": one.id, "name": one.name, "member": one.is_member, "banned": one.is_banned, "online": one.is_online, "papers": one.papers })
        });
        let invitations = invitations
            .iter()
            .map(|one| json!({ "id": one.id, "name": one.name, "expires_at_ms": one.expires_at_ms }));
        let papers = papers.iter().map(|one| json!({ "id": one.id, "title": one.title, "holders": one.holders, "delisted": one.is_delisted }));
        let (devices, invitations, papers) =
            (Vec::from_iter(devices), Vec::from_iter(invitations), Vec::from_iter(papers));
        let link = Some(link).filter(|link| !link.is_empty());
        json!({ "devices": devices, "invitations": invitations, "papers": papers, "more": more, "link": link }).serialize(serializer)
    }
}
