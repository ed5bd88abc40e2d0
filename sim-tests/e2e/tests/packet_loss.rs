//! Three hubs in network namespaces, one of them behind a link that delays and drops IP packets, so that TCP really retransmits.
//!
//! The test and the peers run in a fourth namespace, which routes between the near hubs and the link. The test itself reaches all
//! hubs over a bridge without loss.

use std::{
    fs::File,
    net::{Ipv4Addr, SocketAddr},
    path::Path,
    process::Stdio,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use loop_admin::Admin;
use loop_net::tls::Authority;
use loop_sim_tests::{
    expect::eventually,
    system::{ADMIN_TOKEN, binary},
};
use tokio::{
    io::{AsyncBufReadExt, BufReader, Lines},
    process::{Child, ChildStdout, Command},
};

use self::networks::Network;
use crate::distance::{Conversation, PATIENCE, kept_folder, leader};

#[expect(dead_code, reason = "shared with the tests of devices, which also need a firewall")]
#[path = "../../../peer/device/tests/network/networks.rs"]
mod networks;

const RTT_MS: u64 = 80;
const LOSS_PERCENT: u64 = 2;
/// The index of the far hub, and its address at the end of the lossy link.
const FAR: usize = 2;
const FAR_IP: Ipv4Addr = Ipv4Addr::new(10, 78, 0, 2);
const ROUTER_IP: Ipv4Addr = Ipv4Addr::new(10, 78, 0, 1);

const JOIN_TOKEN: &str = "0123456789-peers-of-tests";
const GROUP_SECRET: &str = "0123456789-hubs-of-tests-0123456789";

/// Runs a program in a namespace, and returns its output.
fn run_in(network: &Network, line: &str) -> Result<String> {
    let (program, arguments) = line.split_once(' ').context("a program and arguments")?;
    let output = network.command(program).args(arguments.split(' ')).output()?;
    ensure!(output.status.success(), "{line}: {output:?}");
    Ok(String::from_utf8(output.stdout)?.trim().to_owned())
}

/// A running `lossy_link.py`.
struct LossyLink {
    child: Child,
    output: Lines<BufReader<ChildStdout>>,
}

impl LossyLink {
    /// Routes all traffic between the far hub and the others over a new link.
    async fn connect(router: &Network, hubs: &[Network]) -> Result<Self> {
        let mut child = Command::from(router.command("python3"))
            .args(["-c", include_str!("lossy_link.py"), "wan0", "wan1"])
            .args([RTT_MS, LOSS_PERCENT].map(|number| number.to_string()))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()?;
        let mut output = BufReader::new(child.stdout.take().context("a pipe")?).lines();
        ensure!(output.next_line().await?.as_deref() == Some("ready"), "no TUN devices");

        let far = &hubs[FAR];
        run_in(router, &format!("ip link set wan1 netns {}", run_in(far, "ip netns identify")?))?;
        for (network, device, ip) in [(router, "wan0", ROUTER_IP), (far, "wan1", FAR_IP)] {
            run_in(network, &format!("ip address add {ip}/24 dev {device}"))?;
            run_in(network, &format!("ip link set {device} up"))?;
        }
        router.run(async { std::fs::write("/proc/sys/net/ipv4/ip_forward", "1") }).await?;
        for near in &hubs[..FAR] {
            run_in(near, &format!("ip route add {FAR_IP} via {}", router.address))?;
            run_in(far, &format!("ip route add {} dev wan1 src {FAR_IP}", near.address))?;
        }
        Ok(Self { child, output })
    }

    /// Returns the numbers of forwarded and dropped packets.
    async fn close(mut self) -> Result<(u64, u64)> {
        drop(self.child.stdin.take());
        let counts = self.output.next_line().await?.context("the link has ended early")?;
        let (forwarded, dropped) = counts.split_once(' ').context("two numbers")?;
        Ok((forwarded.parse()?, dropped.parse()?))
    }
}

/// A hub's addresses.
struct Endpoints {
    http: SocketAddr,
    ops: SocketAddr,
    /// For peers and other hubs.
    grpc: SocketAddr,
}

impl Endpoints {
    fn on(ip: Ipv4Addr, ports: &[u16]) -> Self {
        let [http, ops, grpc] = [0, 1, 2].map(|at| SocketAddr::from((ip, ports[at])));
        Self { http, ops, grpc }
    }
}

/// The command for a hub or peer, with its data and log in `folder`.
fn command(network: &Network, program: &str, folder: &Path, name: &str) -> Result<Command> {
    let program = binary(program).display().to_string();
    let mut command = Command::from(network.command(&program));
    let log = File::create(folder.join(format!("{name}.log")))?;
    command.arg("--data-dir").arg(folder.join(name));
    command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).kill_on_drop(true);
    Ok(command)
}

/// The processes, not started yet.
struct Deployment {
    endpoints: Vec<Endpoints>,
    hubs: Vec<Command>,
    peers: Vec<Command>,
}

impl Deployment {
    /// `networks`: the router's and one for each hub.
    fn new(networks: &[Network], endpoints: Vec<Endpoints>, folder: &Path) -> Result<Self> {
        let members = endpoints.iter().zip(1..).map(|(hub, id)| format!("{id}={}/{}", hub.grpc, hub.http));
        let cluster = members.collect::<Vec<_>>().join(",");
        let peer_token = Authority::of(&GROUP_SECRET.to_owned().into()).key().behind(JOIN_TOKEN);
        let (mut hubs, mut peers) = (Vec::new(), Vec::new());
        for (Endpoints { http, ops, grpc }, id) in endpoints.iter().zip(1_usize..) {
            let mut hub = command(&networks[id], "loop-hub", folder, &format!("hub-{id}"))?;
            // The namespaces are private, so the ports for browsers and operators need no TLS.
            let arguments = format!(
                "--node-id {id} --bootstrap --cluster {cluster} --http-listen {http} --ops-listen {ops} \
                 --grpc-listen {grpc} --session-messages-per-min 0 --address-messages-per-min 0 \
                 --insecure-plaintext --serve anybody"
            );
            hub.args(arguments.split(' ')).envs([
                ("LOOP_HUB_JOIN_TOKEN", JOIN_TOKEN),
                ("LOOP_HUB_ADMIN_TOKEN", ADMIN_TOKEN),
                ("LOOP_HUB_GROUP_SECRET", GROUP_SECRET),
            ]);
            hubs.push(hub);

            let name = format!("peer-{id}");
            let mut peer = command(&networks[0], "loop-peer", folder, &name)?;
            peer.args(["--name", &name, "--hub", &grpc.to_string()]).env("LOOP_PEER_JOIN_TOKEN", &peer_token);
            peers.push(peer);
        }
        Ok(Self { endpoints, hubs, peers })
    }

    fn urls_without(&self, left_out: Option<usize>) -> Vec<String> {
        let hubs = self.endpoints.iter().enumerate().filter(|(at, _)| Some(*at) != left_out);
        hubs.map(|(_, hub)| format!("http://{}", hub.http)).collect()
    }

    fn admin(&self, hub: usize) -> Result<Admin> {
        let admin = Admin::new(&[self.endpoints[hub].ops.to_string()], Duration::from_secs(10))?;
        Ok(admin.in_plain_text().with_token(ADMIN_TOKEN.to_owned().into())?)
    }

    /// Waits until the leader reports that the far hub has the log up to `index`, and the far hub reports a healthy group.
    async fn wait_until_far_hub_has(&self, index: u64) {
        eventually("caught up", PATIENCE, || async {
            let own = self.admin(FAR)?.status().await?;
            let health = own.health.as_ref().context("no health report")?;
            let is_well = health.may_fail == Some(1)
                && health.ready
                && health.problems.len() as u64 == health.not_urgent;
            ensure!(own.applied_index >= index && is_well, "{own:?}");
            let leader = usize::try_from(own.leader.context("no leader")?)? - 1;
            let status = self.admin(leader)?.status().await?;
            let far = status
                .hubs
                .iter()
                .find(|hub| hub.node.as_ref().is_some_and(|node| node.node_id == own.hub_id));
            ensure!(
                far.is_some_and(|far| far.replicating() && far.matched_index >= Some(index)),
                "{status:?}"
            );
            Ok(())
        })
        .await;
    }

    async fn restart_far_hub_then_kill_near_follower(mut self) -> Result<()> {
        let mut hubs: Vec<Child> = self.hubs.iter_mut().map(Command::spawn).collect::<Result<_, _>>()?;
        let _peers: Vec<Child> = self.peers.iter_mut().map(Command::spawn).collect::<Result<_, _>>()?;
        let admin = self.admin(0)?;
        eventually("joined by all peers", PATIENCE, || async {
            let status = admin.status().await?;
            ensure!(status.connected_peers == 3, "{status:?}");
            Ok(())
        })
        .await;
        let mut conversation = Conversation::new();
        conversation.post_at_each(&self.urls_without(None), 3).await?;

        hubs[FAR].kill().await?;
        conversation.post_at_each(&self.urls_without(Some(FAR)), 20).await?;
        let missed = admin.status().await?.applied_index;
        hubs[FAR] = self.hubs[FAR].spawn()?;
        self.wait_until_far_hub_has(missed).await;

        let near_follower = usize::from(leader(&admin).await == 1);
        hubs[near_follower].kill().await?;
        let survivors = self.urls_without(Some(near_follower));
        let fastest = conversation.post_at_each(&survivors, 10).await?;
        assert!(
            fastest >= Duration::from_millis(RTT_MS),
            "each commit needs the far hub, but one took {fastest:?}"
        );
        conversation.assert_shown_by(&survivors).await;
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn far_hub_on_lossy_link_catches_up_and_keeps_the_quorum() -> Result<()> {
    let has_tun = File::options().write(true).open("/dev/net/tun").is_ok();
    let Some(networks) = has_tun.then(|| Network::several(4)).flatten() else {
        networks::skip("packet loss needs root, network namespaces and /dev/net/tun");
        return Ok(());
    };

    let folder = kept_folder()?;
    in_namespaces(&networks, folder.path()).await?;
    Ok(folder.close()?)
}

async fn in_namespaces(networks: &[Network], folder: &Path) -> Result<()> {
    let (router, hubs) = networks.split_first().context("a router")?;
    let link = LossyLink::connect(router, hubs).await?;
    let mut endpoints: Vec<_> =
        hubs.iter().map(|hub| Endpoints::on(hub.address, &[8080, 9180, 9080])).collect();
    endpoints[FAR].grpc.set_ip(FAR_IP.into());
    router
        .run(Deployment::new(networks, endpoints, folder)?.restart_far_hub_then_kill_near_follower())
        .await?;
    let (forwarded, dropped) = link.close().await?;
    println!("{forwarded} packets forwarded, {dropped} dropped");
    assert!(dropped > 0 && forwarded > dropped);
    Ok(())
}
