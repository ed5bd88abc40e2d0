//! One of the server's processes: it holds connections, as many as a process may, and nothing else. Who is poked is decided by the
//! server; what a round trip took is measured here, where the poke goes out and the answer comes in.

use std::{
    cell::{Cell, RefCell},
    collections::{BTreeMap, BTreeSet, VecDeque},
    io,
    net::{Ipv4Addr, SocketAddr},
    os::fd::{AsFd, BorrowedFd, OwnedFd},
    rc::Rc,
    time::Duration,
};

use anyhow::{Context, Result};
use loop_realtime::core::{
    name::UserName,
    packet::{DEFAULT, Packet, event_in, head, no_such_namespace, refusal},
    storm::{
        NAMESPACE,
        clients::ClientId,
        messages::{Poke, PokeBack, Said},
        pending::Pending,
    },
};
use serde_json::value::RawValue;
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    net::{TcpListener, TcpSocket, TcpStream, unix::pipe},
    task::spawn_local,
    time::{Instant, interval, sleep},
};

use crate::{
    handshake,
    link::{Down, Outbox, Up},
    machine,
    socket::{BUFFER_BYTES, Ended, Side, Socket},
};

/// Connections that may wait to be taken. The system may allow fewer.
const BACKLOG: u32 = 65_535;

/// How long a client may take to enter a namespace.
const ENTER_WITHIN: Duration = Duration::from_secs(20);

/// How often it is looked who must be pinged or has not entered.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// How a worker is set.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// Which one it is: part of its clients' ids.
    pub index: u32,
    /// Shared by all workers of a server.
    pub port: u16,
    /// How often a silent client is asked whether it is there.
    pub ping_interval: Duration,
}

/// What is known of a client.
#[derive(Debug)]
struct Client {
    id: ClientId,
    /// The one namespace it has entered.
    namespace: Cell<Option<&'static str>>,
    /// Nothing has come since the last ping.
    is_silent: Cell<bool>,
    pending: RefCell<Pending>,
}

type Connection = Rc<Socket<Client>>;

struct Worker {
    options: Options,
    began: Instant,
    connections: RefCell<BTreeMap<ClientId, Connection>>,
    /// Those that have said a name.
    named: RefCell<BTreeSet<ClientId>>,
    connections_max: usize,
    /// How many there have been.
    count: Cell<u32>,
    buffer: RefCell<Vec<u8>>,
    to_server: Outbox,
    /// When whom to look at: in order, because each waits equally long.
    to_ping: RefCell<VecDeque<(Duration, ClientId)>>,
    to_enter: RefCell<VecDeque<(Duration, ClientId)>>,
}

/// Runs a worker until its server is gone. It speaks to its server by standard input and output.
pub async fn run(options: Options) -> Result<()> {
    let listener = listen(options.port)?;
    let worker = Rc::new(Worker {
        options,
        began: Instant::now(),
        connections: RefCell::default(),
        named: RefCell::default(),
        connections_max: machine::connections_max(),
        count: Cell::new(0),
        buffer: RefCell::new(vec![0; BUFFER_BYTES]),
        to_server: Outbox::default(),
        to_ping: RefCell::default(),
        to_enter: RefCell::default(),
    });
    let pipes = "a worker is started by `loop-storm serve`, which talks to it through pipes";
    let from_server = pipe::Receiver::from_owned_fd(owned(io::stdin().as_fd())?).context(pipes)?;
    let to_server = pipe::Sender::from_owned_fd(owned(io::stdout().as_fd())?).context(pipes)?;
    worker.to_server.put(&Up::Ready);
    tokio::select! {
        told = worker.obey(from_server) => told,
        // Nobody reads any more: the server is gone.
        _ = worker.to_server.write(to_server) => Ok(()),
        () = worker.accept(listener) => Ok(()),
        () = worker.look() => Ok(()),
    }
}

fn owned(file: BorrowedFd<'_>) -> io::Result<OwnedFd> {
    file.try_clone_to_owned()
}

fn listen(port: u16) -> Result<TcpListener> {
    let socket = shared_socket(port)?;
    socket.listen(BACKLOG).with_context(|| format!("cannot listen at port {port}"))
}

/// A socket at a port that others of this user may share.
pub fn shared_socket(port: u16) -> Result<TcpSocket> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.set_reuseport(true)?;
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    socket.bind(address).with_context(|| format!("port {port} is taken: choose another one with --port"))?;
    Ok(socket)
}

/// Sends a packet. Whoever reads nothing is let go.
fn send(connection: &Connection, packet: &str) {
    if connection.send(&format!("4{packet}")).is_err() {
        connection.end();
    }
}

impl Worker {
    fn now(&self) -> Duration {
        self.began.elapsed()
    }

    async fn accept(self: &Rc<Self>, listener: TcpListener) {
        loop {
            match listener.accept().await {
                Ok((stream, _)) => drop(spawn_local(self.clone().greet(stream))),
                // Out of files or memory: some may be free soon.
                Err(_) => sleep(Duration::from_millis(50)).await,
            }
        }
    }

    /// A task of its own, so that the one that stays needs no room for what happens only here.
    async fn greet(self: Rc<Self>, mut stream: TcpStream) {
        if self.connections.borrow().len() >= self.connections_max {
            let why = "all places of this process are taken: start the server with more --workers";
            return handshake::refuse(&mut stream, "503 Service Unavailable", why).await;
        }
        // Latency is what is measured. Without it answers are only slower.
        let _ = stream.set_nodelay(true);
        if handshake::take(&mut stream).await.is_err() {
            return;
        }
        self.count.set(self.count.get().wrapping_add(1));
        let id = ClientId((u64::from(self.options.index) << 32) | u64::from(self.count.get()));
        let (namespace, is_silent, pending) = (Cell::new(None), Cell::new(false), RefCell::default());
        let connection =
            Socket::new(stream, Side::Server, Vec::new(), Client { id, namespace, is_silent, pending });
        self.connections.borrow_mut().insert(id, connection.clone());
        let (now, ping) = (self.now(), self.options.ping_interval);
        self.to_enter.borrow_mut().push_back((now + ENTER_WITHIN, id));
        self.to_ping.borrow_mut().push_back((now + ping, id));
        let ping_ms = ping.as_millis();
        let opened = format!(
            "0{{\"sid\":\"{id}\",\"upgrades\":[],\"pingInterval\":{ping_ms},\"pingTimeout\":{ping_ms},\"maxPayload\":4096}}"
        );
        // If it has ended, its task learns that.
        let _ = connection.send(&opened);
        spawn_local(self.stay(connection));
    }

    /// All that there is of a client while it is silent. Kept small: there are a million.
    async fn stay(self: Rc<Self>, connection: Connection) {
        while connection.readable().await.is_ok() {
            let heard = connection.read(&mut self.buffer.borrow_mut(), |text| self.hear(&connection, text));
            if heard.is_err() {
                break;
            }
            if self.to_server.is_crowded() {
                Box::pin(self.to_server.room()).await;
            }
        }
        let Client { id, namespace, .. } = &connection.data;
        self.connections.borrow_mut().remove(id);
        self.named.borrow_mut().remove(id);
        if namespace.get().is_some() {
            self.to_server.put(&Up::Leave(*id));
        }
        connection.end();
    }

    /// One Engine.IO packet.
    fn hear(&self, connection: &Connection, text: &str) -> Result<(), Ended> {
        connection.data.is_silent.set(false);
        match text.split_at_checked(1) {
            Some(("4", packet)) => self.packet(connection, packet),
            Some(("3", _)) => Ok(()),
            _ => Err(Ended),
        }
    }

    fn packet(&self, connection: &Connection, text: &str) -> Result<(), Ended> {
        let entered = connection.data.namespace.get();
        match (Packet::read_in(entered.unwrap_or(NAMESPACE), text).map_err(|_| Ended)?, entered) {
            (Packet::Connect, None) => self.enter(connection, NAMESPACE),
            (Packet::ConnectElsewhere(DEFAULT), None) => self.enter(connection, DEFAULT),
            (Packet::ConnectElsewhere(namespace @ (DEFAULT | NAMESPACE)), Some(_)) => {
                let why = "one namespace for each connection: connect with {forceNew: true}";
                connection.send(&format!("4{}", refusal(namespace, why, false)))
            }
            (Packet::ConnectElsewhere(namespace), _) => {
                connection.send(&format!("4{}", no_such_namespace(namespace, false)))
            }
            (Packet::Event(name, argument), Some(_)) => {
                self.event(&connection.data, &name, argument);
                Ok(())
            }
            (Packet::Connect | Packet::Other, Some(_)) => Ok(()),
            (Packet::Disconnect | Packet::Event(..) | Packet::Other, _) => Err(Ended),
        }
    }

    fn enter(&self, connection: &Connection, namespace: &'static str) -> Result<(), Ended> {
        let id = connection.data.id;
        connection.data.namespace.set(Some(namespace));
        self.to_server.put(&Up::Enter(id));
        connection.send(&format!("4{}{{\"sid\":\"{id}\"}}", head('0', namespace)))
    }

    fn event(&self, client: &Client, name: &str, argument: Option<&RawValue>) {
        let is_chat = client.namespace.get() == Some(DEFAULT);
        match (name, argument) {
            ("identify", Some(name)) if is_chat => {
                if let Some(name) = UserName::of_json(name) {
                    self.named.borrow_mut().insert(client.id);
                    self.to_server.put(&Up::Name(client.id, name.as_str().to_owned()));
                }
            }
            ("im", Some(message)) if is_chat => self.to_server.put(&Up::Message(message.get().to_owned())),
            _ => self.storm_event(client, name, argument),
        }
    }

    fn storm_event(&self, client: &Client, name: &str, argument: Option<&RawValue>) {
        match Said::read(name, argument.map(RawValue::get)) {
            Some(Said::Back(PokeBack { id, delay_ms })) => {
                // No such poke, or its second answer: nothing follows from it.
                let Some(took) = client.pending.borrow_mut().answered(id, self.now()) else { return };
                let took_us = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
                self.to_server.put(&Up::Answer(client.id, id, delay_ms, took_us));
            }
            Some(Said::Initiate(json)) => {
                self.to_server.put(&Up::Initiate(client.id, json.map(str::to_owned)));
            }
            Some(Said::Request(json)) => {
                self.to_server.put(&Up::Request(client.id, json.map(str::to_owned)));
            }
            None => {}
        }
    }

    /// Does what the server says until it says nothing more.
    async fn obey(&self, from_server: pipe::Receiver) -> Result<()> {
        let mut lines = BufReader::with_capacity(BUFFER_BYTES, from_server);
        let mut line = Vec::new();
        while lines.read_until(b'\n', &mut line).await? > 0 {
            let told: Down = serde_json::from_slice(&line).context("the server speaks another language")?;
            match told {
                Down::Poke(poke) => self.poke(&poke),
                Down::Status(client, status) => self.tell(client, "status", &status),
                Down::Packet(client, packet) => {
                    if let Some(connection) = self.connections.borrow().get(&client) {
                        send(connection, &packet);
                    }
                }
                Down::List(packet) => {
                    let (connections, named) = (self.connections.borrow(), self.named.borrow());
                    let named = named.iter().filter_map(|client| connections.get(client));
                    named.for_each(|connection| send(connection, &packet));
                }
            }
            line.clear();
            line.shrink_to(BUFFER_BYTES);
        }
        Ok(())
    }

    fn poke(&self, poke: &Poke) {
        if let Some(connection) = self.connections.borrow().get(&poke.client) {
            connection.data.pending.borrow_mut().sent(poke.id, self.now());
        }
        self.tell(poke.client, "poke", &poke.json(machine::now_ms()));
    }

    fn tell(&self, client: ClientId, event: &str, argument: &str) {
        // It may have left; the server learns that.
        let Some(connection) = self.connections.borrow().get(&client).cloned() else { return };
        let Some(namespace) = connection.data.namespace.get() else { return };
        send(&connection, &event_in(namespace, event, argument));
    }

    /// Looks after clients that say nothing.
    async fn look(&self) {
        let mut look = interval(CHECK_INTERVAL);
        loop {
            look.tick().await;
            while let Some(connection) = self.due(&self.to_enter) {
                if connection.data.namespace.get().is_none() {
                    connection.end();
                }
            }
            while let Some(connection) = self.due(&self.to_ping) {
                if connection.data.is_silent.replace(true) || connection.send("2").is_err() {
                    connection.end();
                    continue;
                }
                let again = self.now() + self.options.ping_interval;
                self.to_ping.borrow_mut().push_back((again, connection.data.id));
            }
        }
    }

    /// The next one whose time has come and who is still there.
    fn due(&self, waiting: &RefCell<VecDeque<(Duration, ClientId)>>) -> Option<Connection> {
        let mut waiting = waiting.borrow_mut();
        loop {
            let (_, id) = *waiting.front().filter(|(at, _)| *at <= self.now())?;
            waiting.pop_front();
            if waiting.is_empty() {
                waiting.shrink_to_fit();
            }
            if let Some(connection) = self.connections.borrow().get(&id) {
                return Some(connection.clone());
            }
        }
    }
}
