//! A monitor: asks for pokes, and reads how they went.

use std::{cell::RefCell, collections::VecDeque, net::SocketAddr, rc::Rc, time::Duration};

use anyhow::{Context, Result, bail};
use loop_realtime::core::{
    packet::{Packet, event_in, head},
    storm::NAMESPACE,
};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::{interval, timeout};

use crate::{
    clients::connect,
    progress::Progress,
    socket::{BUFFER_BYTES, Ended, Socket},
};

/// How often it is asked how far something is.
const ASK: Duration = Duration::from_millis(250);

/// How long an answer to a question may take. The server's machine may be very busy.
const TOLD_WITHIN: Duration = Duration::from_secs(60);

/// Of round trips, milliseconds.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
pub struct RoundTrips {
    /// Least.
    pub min: f64,
    /// Half of them took no longer.
    pub p50: f64,
    /// Nine in ten.
    pub p90: f64,
    /// Ninety-nine in a hundred.
    pub p99: f64,
    /// Greatest.
    pub max: f64,
}

/// By how much a client's clock was later than the server's had been, milliseconds.
#[derive(Clone, Copy, Debug, Deserialize)]
pub struct Delays {
    /// Least.
    pub min: f64,
    /// Greatest.
    pub max: f64,
}

/// The sum of an operation.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Operation {
    /// What it is.
    pub r#type: String,
    /// Whether this monitor has started it.
    pub mine: bool,
    /// Whether it is over.
    pub done: bool,
    /// Answers there will be.
    pub expected: u64,
    /// Answers there are.
    pub answered: u64,
    /// Pokes that nobody answered.
    pub missing: u64,
    /// How long they took.
    #[serde(default)]
    pub rtt: RoundTrips,
    /// How clocks differ.
    pub ping_delay: Option<Delays>,
}

/// What the server tells.
#[derive(Debug, Deserialize)]
pub struct Status {
    /// Clients that may be poked; only in an answer to a question.
    pub clients: Option<usize>,
    /// Sums of operations.
    #[serde(default)]
    pub ops: Vec<Operation>,
    /// Why something was not done.
    pub error: Option<Value>,
    /// Of a unicast: who and how long.
    pub unicast: Option<Value>,
    /// All of it as it came.
    #[serde(skip)]
    pub json: String,
}

/// A monitor's connection.
pub struct Monitor {
    socket: Rc<Socket<()>>,
    buffer: Vec<u8>,
    told: RefCell<VecDeque<String>>,
}

impl Monitor {
    /// Connects to a server on this machine.
    pub async fn connect(server: SocketAddr) -> Result<Self> {
        let socket = connect(server, 0, ()).await?;
        let monitor = Self { socket, buffer: vec![0; BUFFER_BYTES], told: RefCell::default() };
        monitor.say(&format!("4{}", head('0', NAMESPACE)))?;
        Ok(monitor)
    }

    fn say(&self, packet: &str) -> Result<()> {
        self.socket.send(packet).map_err(|Ended| anyhow::anyhow!("the server has ended the connection"))
    }

    fn emit(&self, event: &str, argument: &Value) -> Result<()> {
        self.say(&format!("4{}", event_in(NAMESPACE, event, &argument.to_string())))
    }

    /// Waits for the next thing that the server tells.
    async fn told(&mut self) -> Result<Status> {
        loop {
            if let Some(json) = self.told.get_mut().pop_front() {
                let status: Status = serde_json::from_str(&json).context("a status of another kind")?;
                return Ok(Status { json, ..status });
            }
            let Self { socket, buffer, told } = self;
            let hear = |text: &str| match text.split_at_checked(1) {
                Some(("2", _)) => socket.send("3"),
                Some(("4", packet)) => {
                    if let Ok(Packet::Event(name, Some(status))) = Packet::read_in(NAMESPACE, packet)
                        && name == "status"
                    {
                        told.borrow_mut().push_back(status.get().to_owned());
                    }
                    Ok(())
                }
                _ => Ok(()),
            };
            let is_there = socket.readable().await.and_then(|()| socket.read(buffer, hear));
            if is_there.is_err() {
                bail!("the server has ended the connection");
            }
        }
    }

    /// Asks how things are. `pairs`: `none`, `few` or `all` answers one by one.
    pub async fn status(&mut self, pairs: &str) -> Result<Status> {
        self.emit("statusRequest", &json!({"pairs": pairs}))?;
        loop {
            let status = timeout(TOLD_WITHIN, self.told()).await.context("the server says nothing")??;
            if status.clients.is_some() {
                return Ok(status);
            }
        }
    }

    /// Has clients poked, shows how far it is, and returns what the server tells at the end.
    pub async fn initiate(&mut self, order: &Value) -> Result<Status> {
        self.emit("initiatePoke", order)?;
        let mut progress = Progress::new(order["type"].as_str().unwrap_or_default());
        let mut ask = interval(ASK);
        ask.tick().await;
        loop {
            // A status that is half read stays with the socket.
            let told = tokio::select! {
                told = self.told() => told?,
                _ = ask.tick() => {
                    self.emit("statusRequest", &json!({"pairs": "none"}))?;
                    continue;
                }
            };
            if told.clients.is_none() {
                return Ok(told);
            }
            if let Some(running) = told.ops.iter().rev().find(|operation| operation.mine && !operation.done) {
                progress.set(running.answered, running.expected);
            }
        }
    }
}
