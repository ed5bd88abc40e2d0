//! Released methods that hubs no longer call, as adapters to those that they do.

use std::sync::Arc;

use futures::FutureExt;
use loop_proto::v1;
use tokio::sync::{mpsc, watch};

use super::{Realtime, Roster};
use crate::{forward::Receipt, reply_to::Receipts};

impl Realtime {
    /// A hub says who is connected to it. `false`: something was missed, and it is to say it all.
    pub fn heard_users(&self, hub: u64, news: v1::RealtimeUsers) -> bool {
        self.roster_from_hub(Roster::Open, hub, news)
    }

    /// Like [`Self::heard_users`], for the people of sites.
    pub fn heard_members(&self, hub: u64, news: v1::RealtimeUsers) -> bool {
        self.roster_from_hub(Roster::Sites, hub, news)
    }

    /// Follows the version of this gateway's own users.
    pub fn follow(&self) -> watch::Receiver<u64> {
        self.follow_roster(Roster::Open)
    }

    /// Like [`Self::follow`], for the people of sites.
    pub fn follow_members(&self) -> watch::Receiver<u64> {
        self.follow_roster(Roster::Sites)
    }

    /// What a hub is told that knows version `since`, if any; and the version it knows then.
    pub fn news(&self, since: Option<u64>) -> (Vec<v1::RealtimeUsers>, u64) {
        self.roster_news(Roster::Open, since)
    }

    /// Like [`Self::news`], for the people of sites.
    pub fn news_of_members(&self, since: Option<u64>) -> (Vec<v1::RealtimeUsers>, u64) {
        self.roster_news(Roster::Sites, since)
    }

    /// A hub passes on a message of one of its clients.
    pub fn heard_message(&self, message: v1::RealtimeMessage) {
        self.message_from_hub(&message, &mpsc::unbounded_channel().0);
    }

    /// The same, with the receipt if that hub wants one.
    pub fn heard_with_receipt(self: &Arc<Self>, message: v1::RealtimeMessage) -> Option<Receipt> {
        last_receipt(message.receipt_id, |receipts| self.message_from_hub(&message, receipts))
    }

    /// The same for a message inside a site.
    pub fn heard_in_site(self: &Arc<Self>, message: v1::RealtimeSiteMessage) -> Option<Receipt> {
        last_receipt(message.receipt_id, |receipts| self.site_message_from_hub(&message, receipts))
    }

    /// Another hub says what has become of a message.
    pub fn heard_receipt(&self, receipt: v1::RealtimeReceipt) {
        let Some(hub) = self.state.lock().ledger.awaited_hub(receipt.receipt_id) else { return };
        self.receipt_from_hub(hub, receipt);
    }
}

fn last_receipt(receipt_id: u64, deliver: impl FnOnce(&Receipts)) -> Option<Receipt> {
    let (receipts, mut heard) = mpsc::unbounded_channel();
    deliver(&receipts);
    let last = async move {
        let mut last = v1::RealtimeReceipt { receipt_id, delivered: None };
        while let Some(receipt) = heard.recv().await {
            last = receipt;
        }
        last
    };
    (receipt_id != 0).then(|| last.boxed())
}
