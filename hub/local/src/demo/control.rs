//! Stops and starts processes for the page, and refuses what would cost the hubs their majority.
//!
//! Orders reach the launcher's main loop through a channel, so a browser that disconnects cannot leave one half done.
//! The launcher restarts only processes that end by themselves, so a process that is stopped here stays stopped.

use loop_local::{LocalCluster, Who};
use serde::Serialize;
use tokio::{
    sync::{mpsc, oneshot, watch},
    time::Interval,
};

/// The number of orders that can be queued. Further senders wait.
const ORDERS_MAX: usize = 8;

/// A hub or a peer, as the page sees it.
#[derive(Clone, Debug, Serialize)]
pub struct Process {
    #[serde(skip)]
    pub who: Who,
    pub name: String,
    pub is_running: bool,
    /// Whether the page has stopped it.
    pub is_held: bool,
}

/// What the page can do with a process.
#[derive(Clone, Copy)]
pub enum Action {
    Stop,
    Start,
}

struct Order {
    action: Action,
    name: String,
    reply: oneshot::Sender<Result<(), String>>,
}

/// The web server's end of the channel.
#[derive(Clone)]
pub struct Processes {
    orders: mpsc::Sender<Order>,
    list: watch::Receiver<Vec<Process>>,
}

impl Processes {
    /// Lists all processes, hubs first.
    pub fn list(&self) -> Vec<Process> {
        self.list.borrow().clone()
    }

    /// Waits until the order is carried out. An error is a sentence for the page.
    pub async fn order(&self, action: Action, name: String) -> Result<(), String> {
        const ENDING: &str = "The demonstration is ending.";
        let (reply, outcome) = oneshot::channel();
        self.orders.send(Order { action, name, reply }).await.map_err(|_| ENDING)?;
        outcome.await.map_err(|_| ENDING)?
    }
}

/// The main loop's end of the channel.
pub struct Control {
    orders: mpsc::Receiver<Order>,
    list: watch::Sender<Vec<Process>>,
    held: Vec<Who>,
}

impl Control {
    pub(super) fn new(cluster: &LocalCluster) -> (Self, Processes) {
        let (order_sender, orders) = mpsc::channel(ORDERS_MAX);
        let (list, list_receiver) = watch::channel(list_of(cluster, &[]));
        let control = Self { orders, list, held: Vec::new() };
        (control, Processes { orders: order_sender, list: list_receiver })
    }

    /// Waits for the next tick, or carries out an order that comes before it. Returns a line about what was done.
    pub async fn serve(&mut self, cluster: &mut LocalCluster, ticks: &mut Interval) -> Option<String> {
        self.list.send_replace(list_of(cluster, &self.held));
        let order = tokio::select! {
            _ = ticks.tick() => return None,
            Some(order) = self.orders.recv() => order,
        };

        let outcome = self.carry_out(cluster, order.action, &order.name).await;
        self.list.send_replace(list_of(cluster, &self.held));
        // The browser may have gone in the meantime.
        let _ = order.reply.send(outcome.clone().map(drop));
        outcome.ok()
    }

    async fn carry_out(
        &mut self,
        cluster: &mut LocalCluster,
        action: Action,
        name: &str,
    ) -> Result<String, String> {
        let who = permit(&list_of(cluster, &self.held), action, name)?;
        match action {
            Action::Stop => {
                match who {
                    // A hub that is asked to stop hands its leadership over, but the tour shows a crash.
                    Who::Hub(_) => cluster.kill(who).await.map_err(|error| error.to_string())?,
                    Who::Peer(_) => _ = cluster.stop(who).await,
                }
                self.held.push(who);
                Ok(format!("{name} was stopped by the tour"))
            }
            Action::Start => {
                cluster.try_start(who).map_err(|trouble| trouble.words(loop_local::WayBack::NotYet))?;
                self.held.retain(|held| *held != who);
                let pid = cluster.member(who).pid.unwrap_or(0);
                Ok(format!("{name} started again, pid {pid}"))
            }
        }
    }
}

fn list_of(cluster: &LocalCluster, held: &[Who]) -> Vec<Process> {
    let members = cluster.members().into_iter();
    members
        .map(|member| Process {
            who: member.who,
            name: member.name,
            is_running: member.pid.is_some(),
            is_held: held.contains(&member.who),
        })
        .collect()
}

/// Finds the process with this name, if the action is allowed.
fn permit(all: &[Process], action: Action, name: &str) -> Result<Who, String> {
    let process = all.iter().find(|process| process.name == name).ok_or("There is no such process.")?;
    let hubs = || all.iter().filter(|process| matches!(process.who, Who::Hub(_)));
    let total = hubs().count();
    let running = hubs().filter(|hub| hub.is_running).count();
    let majority = total / 2 + 1;

    match (action, process.who) {
        (Action::Start, _) if !process.is_held => Err(format!("The tour has not stopped {name}.")),
        (Action::Stop, _) if !process.is_running => Err(format!("{name} is not running.")),
        (Action::Stop, Who::Hub(_)) if total == 1 => {
            Err("This is the only hub, so no other could take over.".into())
        }
        (Action::Stop, Who::Hub(_)) if running <= majority => {
            Err(format!("The chat needs {majority} of its {total} hubs. Start a stopped hub first."))
        }
        (_, who) => Ok(who),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hubs(total: usize, running: usize) -> Vec<Process> {
        let hub = |at| Process {
            who: Who::Hub(at),
            name: format!("hub-{}", at + 1),
            is_running: at < running,
            is_held: at >= running,
        };
        (0..total).map(hub).collect()
    }

    #[test]
    fn a_hub_is_stopped_only_if_a_majority_remains() {
        for (total, running, expected) in
            [(1, 1, false), (3, 3, true), (3, 2, false), (5, 4, true), (5, 3, false)]
        {
            let verdict = permit(&hubs(total, running), Action::Stop, "hub-1");
            assert_eq!(verdict.is_ok(), expected, "{running} of {total}");
        }
    }

    #[test]
    fn only_what_the_tour_has_stopped_is_started() {
        let all = hubs(5, 4);
        assert_eq!(permit(&all, Action::Start, "hub-5"), Ok(Who::Hub(4)));
        assert!(permit(&all, Action::Start, "hub-1").is_err());
        assert!(permit(&all, Action::Start, "hub-6").is_err());
        assert!(permit(&all, Action::Stop, "hub-5").is_err());
    }
}
