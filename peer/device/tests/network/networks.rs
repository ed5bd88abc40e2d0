//! Networks of their own for devices, as for machines in different places: each has its own loopback, and a bridge joins them.

use std::{
    fs::File,
    io::Write,
    net::Ipv4Addr,
    os::fd::AsFd,
    process::{Command, Stdio},
};

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use tokio::runtime::{Builder, Runtime};

/// Reports a check that this machine cannot run. `scripts/nextest` repeats the line, and in CI the test fails.
pub fn skip(reason: &str) {
    assert!(std::env::var_os("CI").is_none(), "CI must not skip a check: {reason}");
    println!("SKIPPED: {reason}");
}

/// One of them. It is taken away as this is dropped.
pub struct Network {
    name: String,
    pub address: Ipv4Addr,
    /// What runs on it connects from there. It is there until this is dropped.
    runtime: Option<Runtime>,
}

impl Network {
    /// So many. `None`: they may not be made here, which takes root.
    pub fn several(count: u8) -> Option<Vec<Self>> {
        let make = |n| {
            let name = format!("loop-{}-{n}", std::process::id());
            let mut ip = Command::new("ip");
            ip.args(["netns", "add", &name]).stderr(Stdio::null());
            let is_made = ip.status().is_ok_and(|status| status.success());
            is_made.then(|| Self {
                runtime: Some(runtime_in(name.clone())),
                name,
                address: Ipv4Addr::new(10, 77, 0, n),
            })
        };
        let networks: Vec<Self> = (1..=count).map(make).collect::<Option<_>>()?;
        let (first, others) = networks.split_first()?;
        // The system has a use of its own for the names "all" and "default".
        first.change(&["link add lan type bridge", "link set lan up", "link set lo up"]);
        first.change(&[&format!("address add {}/24 dev lan", first.address)]);
        for other in others {
            let Self { name, address, .. } = other;
            let port = format!("to{}", address.octets()[3]);
            let cable = format!("link add {port} type veth peer name eth0 netns {name}");
            first.change(&[&cable, &format!("link set {port} master lan up")]);
            other.change(&[
                &format!("address add {address}/24 dev eth0"),
                "link set eth0 up",
                "link set lo up",
            ]);
        }
        Some(networks)
    }

    /// Does what `ip` understands.
    fn change(&self, commands: &[&str]) {
        let mut ip = Command::new("ip");
        let mut ip = ip.args(["-n", &self.name, "-batch", "-"]).stdin(Stdio::piped()).spawn().unwrap();
        ip.stdin.take().unwrap().write_all(commands.join("\n").as_bytes()).unwrap();
        assert!(ip.wait().unwrap().success(), "{commands:?}");
    }

    /// A program that runs there.
    pub fn command(&self, program: &str) -> Command {
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &self.name, program]);
        command
    }

    /// Does something there.
    pub async fn run<F>(&self, what: F) -> F::Output
    where
        F: Future<Output: Send + 'static> + Send + 'static,
    {
        self.runtime.as_ref().unwrap().spawn(what).await.unwrap()
    }

    /// From now on nobody can connect to this port there, nor learns why.
    pub fn drops(&self, port: u16) {
        self.change(&[&format!("rule add ipproto tcp sport {port} blackhole")]);
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
        let _ = Command::new("ip").args(["netns", "delete", &self.name]).status();
    }
}

/// Sockets belong to the network of the thread that makes them.
fn runtime_in(network: String) -> Runtime {
    let enter = move || {
        let network = File::open(format!("/run/netns/{network}")).unwrap();
        move_into_link_name_space(network.as_fd(), Some(LinkNameSpaceType::Network)).unwrap();
    };
    Builder::new_multi_thread().worker_threads(1).enable_all().on_thread_start(enter).build().unwrap()
}
