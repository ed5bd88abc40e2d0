//! What one hub shows, and the way to it.

use std::collections::{BTreeMap, BTreeSet};

use loop_device_proto::{
    core::{DeviceId, Paper, PaperHash, View},
    wire::{Frame, ToHub},
};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;
use tokio_tungstenite::tungstenite::Message;

/// A paper on other devices.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listed {
    /// As one of them describes it.
    pub paper: Paper,
    /// Who has it.
    pub holders: Vec<DeviceId>,
}

/// One hub.
pub(super) struct Hub {
    /// `host:port`, or `https://host:port`.
    pub address: String,
    /// The owner has named it; others have told of it otherwise.
    pub is_named: bool,
    /// It may be in this machine's own network.
    pub everywhere: bool,
    /// The code by which this device enters its circle there; `None`: it uses the open directory.
    pub code: Option<String>,
    /// What is known of it now.
    pub seen: Mutex<Seen>,
}

impl Hub {
    /// One that the owner has named.
    pub fn named(address: &str, code: Option<String>) -> Self {
        Self { address: address.to_owned(), is_named: true, everywhere: true, code, seen: Mutex::default() }
    }

    /// Another hub of its group.
    pub fn other(&self, address: String, everywhere: bool) -> Self {
        Self { address, is_named: false, everywhere, code: self.code.clone(), seen: Mutex::default() }
    }
}

/// One hub, as this device sees it.
#[derive(Default)]
pub(super) struct Seen {
    /// Its address among those of its group, once it has told that.
    pub name: Option<String>,
    /// Its directory; empty while it is away.
    pub view: View,
    /// The devices that were offline when this one connected, and have not come since, with their papers.
    pub absent: View,
    /// The papers that its operator has taken off the directory.
    pub delisted: BTreeSet<PaperHash>,
    /// It has proved its name, or is in this machine's own network. Only then is it believed about bans, which reach into rooms.
    pub is_trusted: bool,
    /// The way to it, while it is there.
    pub out: Option<mpsc::Sender<Message>>,
    /// Why it is not there, if that is known.
    pub why: Option<String>,
    /// The last attempt to connect has failed.
    pub has_failed: bool,
    /// It has had no room for one of this device's papers.
    pub is_full: bool,
}

impl Seen {
    /// Why it is not there.
    pub fn trouble(&self) -> Option<String> {
        match self.out {
            Some(_) => None,
            None => Some(self.why.clone().unwrap_or_else(|| "connecting".to_owned())),
        }
    }

    /// Forgets what is true only while it is connected.
    pub fn disconnect(&mut self, why: String) {
        self.view = View::default();
        self.out = None;
        self.is_full = false;
        self.why = Some(why);
    }

    /// Says something, if it is there. One that does not keep up is let go: it is told all when it is back.
    pub fn say(&mut self, said: &ToHub) {
        let text = serde_json::to_string(said).expect("texts and numbers can be written");
        if self.out.as_ref().is_some_and(|out| out.try_send(Message::text(text)).is_err()) {
            self.out = None;
        }
    }

    /// Whether it should list a paper of a device, and does not.
    pub fn lacks(&self, holder: &DeviceId, hash: &PaperHash) -> bool {
        !self.delisted.contains(hash)
            && self.view.device(holder).is_none_or(|device| !device.papers.contains_key(hash))
    }

    /// Has a frame passed on, if it knows the device.
    pub fn pass(&self, frame: &Frame) -> bool {
        let out = self.out.as_ref().filter(|_| self.view.device(&frame.other).is_some());
        out.is_some_and(|out| out.try_send(Message::Binary(frame.encode())).is_ok())
    }
}

/// Adds what the devices hold that `counts`.
pub(super) fn list(
    view: &View,
    counts: impl Fn(&DeviceId) -> bool,
    papers: &mut BTreeMap<PaperHash, Listed>,
) {
    for (id, device) in view.devices().iter().filter(|(id, _)| counts(id)) {
        for paper in device.papers.values() {
            let new = || Listed { paper: paper.clone(), holders: Vec::new() };
            let listed = papers.entry(paper.hash).or_insert_with(new);
            if !listed.holders.contains(id) {
                listed.holders.push(*id);
            }
        }
    }
}
