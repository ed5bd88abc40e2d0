//! Services for browsers beside AtomJump's, as the configuration has them, and that for programs.

use std::{sync::Arc, time::Duration};

use loop_assist::{Hall, Settings};
use loop_devices::{Door as DirectoryDoor, Group, Settings as DirectorySettings};
use loop_hub_chat::{calls::Readers, windows::Windows};
use loop_hub_consensus::log::AgreedLog;
use loop_hub_edge::{Introduces, Mount, Mounts};
use loop_hub_fleet::mesh::Mesh;
use loop_hub_ops::admin::DeviceRegistry;
use loop_net::{
    io::Io,
    places::{Places, SHARE},
};
use loop_realtime::{Clock, Door, Seat, Seats, Settings as RealtimeSettings};
use tokio_util::sync::CancellationToken;

use super::{live_config::LiveConfig, ports::lasting_max};
use crate::{
    api::{AssistDoor, AssistGate, DevicesDoor, FugitiveDoor, HubGateway, RealtimeDoor},
    config::HubConfig,
};

/// How Socket.IO clients are served.
pub fn realtime(config: &HubConfig, io: &Io) -> RealtimeSettings {
    // Two lives of one hub do not begin in the same millisecond.
    let (boot, most) = (io.now_ms().max(1), lasting_max(config.connections.browsers));
    let io = io.clone();
    let clock: Clock = Arc::new(move || io.now_ms());
    // Where all sessions are taken, those without a name make room.
    let places = Places::new(usize::MAX, most.div_ceil(SHARE));
    let seats: Seats = Arc::new(move |from| Some(Seat(Arc::new(places.take(from)?))));
    let (storm, classic) = (config.realtime.storm.then_some(clock), config.realtime.servers.clone());
    RealtimeSettings { storm, classic, seats, ..RealtimeSettings::new(config.hub_id.get(), boot, most) }
}

/// Where browsers that look at the same forum are introduced to one another, if they are.
pub(super) fn hall(
    config: &HubConfig,
    live: &LiveConfig,
    mesh: &Mesh,
    log: &AgreedLog,
    windows: &Arc<Windows>,
) -> Option<Arc<Hall>> {
    let assist = config.assist.as_ref()?;
    let settings = Settings {
        own_hub: config.hub_id.get(),
        ice_servers: assist.ice_servers.clone(),
        addresses: assist.addresses.into(),
        geo: assist.geo.clone(),
        ..Settings::new(lasting_max(config.connections.browsers))
    };
    let readers = Readers { log: log.clone(), windows: windows.clone() };
    let gate = AssistGate { readers, settings: live.chat.clone() };
    Some(Hall::new(settings, Arc::new(gate), Arc::new(mesh.links.clone())))
}

/// The doors of them all.
pub(super) fn mounts(
    config: &HubConfig,
    live: &LiveConfig,
    devices: &DirectoryDoor,
    realtime: &Door,
    hall: Option<&Arc<Hall>>,
    gateway: Arc<HubGateway>,
    shutdown: &CancellationToken,
) -> Mounts {
    let realtime = RealtimeDoor { door: realtime.clone(), counts: true, rule: live.realtime.clone() };
    let realtime = Some(Arc::new(realtime) as Arc<dyn Mount>);
    let door = hall.map(|hall| loop_assist::Door::new(hall.clone(), shutdown.clone()));
    let has_strangers = config.assist.as_ref().is_some_and(|assist| assist.fugitive);
    let fugitive =
        door.clone().filter(|_| has_strangers).map(|door| Arc::new(FugitiveDoor(door)) as Arc<dyn Mount>);
    let assist = door.zip(hall.cloned()).map(|(door, hall)| {
        let (limits, log) = (gateway.limits.clone(), gateway.log.clone());
        Arc::new(AssistDoor { door, hall, limits, log, origins: Default::default() }) as Arc<dyn Introduces>
    });
    let devices = Some(Arc::new(DevicesDoor(devices.clone(), gateway.limits.clone())) as Arc<dyn Mount>);
    Mounts { realtime, assist, fugitive, devices, metrics: None }
}

/// The directories of academics' devices. They follow the log until `shutdown`.
pub fn directory(
    config: &HubConfig,
    io: &Io,
    mesh: &Mesh,
    log: &AgreedLog,
    shutdown: &CancellationToken,
) -> DirectoryDoor {
    let (io, hubs) = (io.clone(), mesh.group.clone());
    let group: Group = Arc::new(move || hubs.all().into_iter().map(|node| node.http_addr).collect());
    let random = Arc::new(move |bytes: &mut [u8]| io.fill_random(bytes));
    let mut settings =
        DirectorySettings { group, relay_bytes_max: config.memory.cache(), ..DirectorySettings::new(random) };
    settings.limits.fail_ratio = config.devices.fail_ratio;
    let ping_every = config.devices.ping_every;
    (settings.ping_every, settings.ping_timeout) = (ping_every, ping_every / 2);
    let registry = Arc::new(DeviceRegistry::new(log.clone()));
    let door = DirectoryDoor::new(settings, shutdown.clone()).governed(registry, config.devices.is_on);
    door.count_in(log.refusals());
    tokio::spawn(shutdown.clone().run_until_cancelled_owned(follow_log(door.clone(), log.clone())));
    door
}

async fn follow_log(door: DirectoryDoor, log: AgreedLog) {
    loop {
        let applied = log.state().applied_index();
        door.refresh();
        if log.state().wait_applied(applied + 1).await.is_err() {
            return;
        }
        // A busy log must not wake this for each of its entries.
        log.next_tick(Duration::from_millis(200)).await;
    }
}
