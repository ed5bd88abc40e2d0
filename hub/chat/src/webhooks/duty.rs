//! The leader's duty for webhooks and push notifications: it keeps one task for each queue that has events.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::future::BoxFuture;
use loop_hub_consensus::{
    duties::{self, Duty, Failure, RunsOn, Work},
    raft::HubRaftNode,
};
use loop_net::io::Io;
use loop_proto::problems::Action;
use loop_raft_store::machine::sites::{Destination, Queue};
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use super::{
    health::DeliveryHealth,
    sender::{CHECK_INTERVAL, Sender},
};
use crate::calls::Calls;

const WEBHOOKS: Duty = Duty {
    name: "webhooks",
    about: "calls webhooks, and sends push notifications",
    runs_on: RunsOn::Leader,
    every: CHECK_INTERVAL,
    patience: Duration::from_secs(600),
    remedy: Action::CheckDuties,
};

/// Delivers events while this hub leads, for as long as it runs.
pub fn run(calls: Arc<Calls>, raft: HubRaftNode, io: Io) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let sender = Arc::new(Sender::new(calls.clone(), io));
        let new_term = || {
            let health = DeliveryHealth::default();
            Box::new(Term { calls: &calls, sender: &sender, tasks: BTreeMap::new(), health }) as Box<dyn Work>
        };
        duties::run(&WEBHOOKS, &calls.log, &raft, &new_term).await;
    })
}

/// The tasks of one leader. They end when it loses the lead.
struct Term<'a> {
    calls: &'a Calls,
    sender: &'a Arc<Sender>,
    tasks: BTreeMap<Queue, AbortOnDropHandle<()>>,
    health: DeliveryHealth,
}

impl Work for Term<'_> {
    fn pass(&mut self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async { self.start_tasks() })
    }
}

impl Term<'_> {
    fn start_tasks(&mut self) -> Result<(), Failure> {
        let sites = self.calls.log.read(|state| state.sites().clone());
        if sites.backups().is_drill {
            self.tasks.clear();
            return Ok(());
        }
        self.tasks.retain(|_, task| !task.is_finished());
        for (queue, _) in sites.queues() {
            if let Destination::Webhook(id) | Destination::Test(id) | Destination::Push(id) = queue.to {
                let sender = self.sender.clone();
                let serve = async move { sender.serve(queue, id).await };
                self.tasks.entry(queue).or_insert_with(|| AbortOnDropHandle::new(tokio::spawn(serve)));
            }
        }
        self.health.outcome(
            &sites,
            &self.calls.settings.public_url,
            self.calls.log.now().seconds(),
            Instant::now(),
        )
    }
}
