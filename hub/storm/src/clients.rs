//! Virtual clients: each a connection and a task, which answers every poke.

use std::{
    cell::{Cell, RefCell},
    net::SocketAddr,
    process,
    rc::Rc,
    time::Duration,
};

use anyhow::{Context, Result, anyhow, ensure};
use loop_realtime::core::{
    packet::{Packet, event_in, head},
    storm::{NAMESPACE, messages::answer},
};
use tokio::{
    net::TcpSocket,
    sync::Notify,
    task::{JoinSet, spawn_local},
    time::sleep,
};

use crate::{
    handshake, machine,
    socket::{BUFFER_BYTES, Ended, Owner, Side, Socket, stay},
};

/// Connections that are being made at once.
const AT_ONCE: usize = 128;

/// How often a client tries to connect to a server that is there, and how long it waits in between. Those of Socket.IO never give up.
const TRIES_MAX: usize = 10;
const AGAIN_AFTER: Duration = Duration::from_secs(1);

/// Where a server is asked for a WebSocket.
const PATH: &str = "/socket.io/?EIO=4&transport=websocket";

/// What all clients of a process share.
#[derive(Debug)]
pub struct Clients {
    server: SocketAddr,
    /// Whether there is a server for certain. If not, the first client that is not taken ends all.
    is_up: bool,
    /// Whether each poke is printed.
    log: bool,
    begun: Cell<usize>,
    entered: Cell<usize>,
    left: Cell<usize>,
    /// One has entered or left.
    changed: Notify,
    buffer: RefCell<Vec<u8>>,
}

/// Connects to a server on this machine. `what`: which connection of this process it is. `data`: what its owner keeps with it.
pub async fn connect<T: 'static>(server: SocketAddr, what: usize, data: T) -> Result<Rc<Socket<T>>> {
    let is_here = server.is_ipv4() && server.ip().is_loopback();
    ensure!(is_here, "{server} is another machine, or not called 127.0.0.1: storms stay on this one");
    let socket = TcpSocket::new_v4().context(
        "no more sockets can be opened: raise `ulimit -n`, or divide the clients among processes (`loop-storm swarm` does)",
    )?;
    let source = machine::source(process::id(), what);
    socket.bind(source.into()).with_context(|| {
        format!("no free port at {source}: widen net.ipv4.ip_local_port_range, or wait a minute for old ones")
    })?;
    let refused =
        || format!("nothing answers at {server}: start `loop-storm serve --port {}`", server.port());
    let mut stream = socket.connect(server).await.with_context(refused)?;
    stream.set_nodelay(true)?;
    let unread = handshake::ask(&mut stream, PATH).await?;
    Ok(Socket::new(stream, Side::Client, unread, data))
}

impl Clients {
    /// None yet. `is_up`: there is a server for certain. `log`: each poke is printed.
    pub fn new(server: SocketAddr, is_up: bool, log: bool) -> Rc<Self> {
        let buffer = RefCell::new(vec![0; BUFFER_BYTES]);
        let (begun, entered, left) = Default::default();
        Rc::new(Self { server, is_up, log, begun, entered, left, changed: Notify::new(), buffer })
    }

    /// Connects so many. They enter the storm by themselves.
    pub async fn connect(self: &Rc<Self>, count: usize) -> Result<()> {
        let most = machine::connections_max();
        ensure!(
            count <= most,
            "{count} clients need as many open files, and this process may have {most}: start several with fewer, \
             or let `loop-storm swarm --sockets {count}` do it, or raise `ulimit -n`"
        );
        let mut making = JoinSet::new();
        for _ in 0..count.min(AT_ONCE) {
            making.spawn_local(self.clone().connect_some(count));
        }
        while let Some(made) = making.join_next().await {
            made??;
        }
        Ok(())
    }

    /// Waits until all have entered the storm.
    pub async fn enter(&self) -> Result<()> {
        while self.entered.get() < self.begun.get() {
            self.check()?;
            self.changed.notified().await;
        }
        Ok(())
    }

    fn check(&self) -> Result<()> {
        ensure!(self.left.get() == 0, "the server has ended {} connections", self.left.get());
        Ok(())
    }

    async fn connect_some(self: Rc<Self>, count: usize) -> Result<()> {
        while self.begun.get() < count {
            let what = self.begun.replace(self.begun.get() + 1);
            let mut tries = 1;
            let socket = loop {
                match self.connect_one(what).await {
                    // A server that is full or busy for a moment.
                    Err(_) if (self.is_up || self.entered.get() > 0) && tries < TRIES_MAX => {
                        sleep(AGAIN_AFTER).await;
                    }
                    connected => break connected?,
                }
                tries += 1;
            };
            spawn_local(stay(self.clone(), socket));
        }
        Ok(())
    }

    async fn connect_one(&self, what: usize) -> Result<Rc<Socket<()>>> {
        let socket = connect(self.server, what, ()).await?;
        let sent = socket.send(&format!("4{}", head('0', NAMESPACE)));
        sent.map_err(|Ended| anyhow!("the server has ended a connection"))?;
        Ok(socket)
    }

    fn poked(&self, socket: &Rc<Socket<()>>, poke: &str) -> Result<(), Ended> {
        if self.log {
            println!("poke {poke}");
        }
        match answer(poke, machine::now_ms()) {
            Some(back) => socket.send(&format!("4{}", event_in(NAMESPACE, "pokeBack", &back))),
            None => {
                eprintln!("loop-storm: not answered, because a poke needs an id and a time: {poke}");
                Ok(())
            }
        }
    }

    /// Answers until the server has ended all connections.
    pub async fn stay_until_all_have_left(&self) {
        while self.left.get() < self.begun.get() {
            self.changed.notified().await;
        }
    }

    /// Answers until the server ends a connection.
    pub async fn stay_until_one_has_left(&self) -> Result<()> {
        loop {
            self.check()?;
            self.changed.notified().await;
        }
    }
}

impl Owner<()> for Clients {
    fn buffer(&self) -> &RefCell<Vec<u8>> {
        &self.buffer
    }

    fn hear(&self, socket: &Rc<Socket<()>>, text: &str) -> Result<(), Ended> {
        match text.split_at_checked(1) {
            Some(("2", _)) => socket.send("3"),
            Some(("4", packet)) => match Packet::read_in(NAMESPACE, packet).map_err(|_| Ended)? {
                Packet::Connect => {
                    self.entered.set(self.entered.get() + 1);
                    self.changed.notify_one();
                    Ok(())
                }
                Packet::Event(name, Some(poke)) if name == "poke" => self.poked(socket, poke.get()),
                Packet::Disconnect => Err(Ended),
                _ => Ok(()),
            },
            _ => Ok(()),
        }
    }

    fn ended(&self) {
        self.left.set(self.left.get() + 1);
        self.changed.notify_one();
    }
}
