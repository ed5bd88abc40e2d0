//! Tells the operator of a self-contained hub where everything is: in files for `hubctl`, and on standard output.

use std::{
    io::{self, Write},
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    time::Duration,
};

use loop_net::private_file;
use loop_proto::hub_folder::{ADMIN_TOKEN_FILE, OPS_ADDRESS_FILE};
use loop_raft_store::machine::{Hosting, HubState, level};
use loop_realtime::{OpenTo, Realtime};
use tokio::time::sleep;

use super::{parts::Parts, ports::Ports};

/// How often a starting hub checks whether it is ready.
const CHECK_EVERY: Duration = Duration::from_millis(50);

/// Writes the files, and returns the task that prints the addresses once the hub is ready. Other hubs do neither.
pub fn welcome(hub: &Parts, ports: &Ports) -> io::Result<Option<impl Future<Output = ()> + use<>>> {
    let config = &hub.config;
    let operators = reachable(ports.operators.local_addr()?);
    let is_encrypted = hub.env.tls().is_some() && !operators.ip().is_loopback();
    let dashboard = format!("{}://{operators}", if is_encrypted { "https" } else { "http" });
    hub.guard.login_links().set_dashboard(dashboard.clone());
    if !config.is_self_contained {
        return Ok(None);
    }

    let token = config.admin_token.as_ref().map_or("", |token| token.expose());
    for (name, content) in
        [(ADMIN_TOKEN_FILE, format!("{token}\n")), (OPS_ADDRESS_FILE, format!("{operators}\n"))]
    {
        let path = config.data_dir.join(name);
        // Unchanged files are left alone, so that a hub on a full disk still starts.
        if private_file::read(&path).ok().flatten().as_ref() != Some(&content) {
            private_file::replace(&path, content.as_bytes())?;
        }
    }
    let scheme = if ports.https.is_some() { "https" } else { "http" };
    let local = format!("{scheme}://{}", reachable(ports.browsers[0].local_addr()?));
    let origin = config.origin.as_ref().unwrap_or(&local);
    let dir = config.data_dir.display();
    let mut text = format!(
        "Ready.\n\
         chat       {origin}/\n\
         dashboard  {dashboard}/ (log in with the token in {dir}/{ADMIN_TOKEN_FILE})\n"
    );
    let embed_anywhere =
        format!("embed      <script src=\"{origin}/embed.js\" data-forum=\"my-site\" async></script>\n");
    let sites_and_manage = format!(
        "sites      {origin}/sites (a chat with an owner and moderators)\n\
         manage     hubctl --data-dir {dir} status\n"
    );
    let is_choosing = config.serve_choice().is_some();
    let is_local = !config.is_public();
    let mut waiting = Some(format!("Visitors wait for a restore: hubctl --data-dir {dir} restore BACKUP\n"));
    let archive_advice = format!(
        "archive    hubctl --data-dir {dir} archive on (a peer and one key then bring this server back)\n"
    );
    let login_command = format!("log in     hubctl --data-dir {dir} dashboard\n");
    let admin = hub.admin();
    Ok(Some(async move {
        loop {
            let report = admin.health.report();
            // Whoever sees "Ready." may rely on the choice. Hubs of an earlier release keep it from being made.
            let awaits_choice = is_choosing
                && admin.log.read(|state| {
                    state.chosen_hosting() == Hosting::Unchosen && state.level() >= level::MOVES
                });
            if report.ready && !awaits_choice && !admin.log.awaits_first_level() {
                break;
            }
            if let Some(line) = waiting.take_if(|_| report.quorum && report.awaits_restore) {
                let _ = io::stdout().write_all(line.as_bytes());
            }
            sleep(CHECK_EVERY).await;
        }
        let is_sites_only = admin.log.read(|state| state.policy_for(is_local).sites_only);
        text += if is_sites_only {
            "embed      create a site in the dashboard, which then shows the line for your pages\n"
        } else {
            &embed_anywhere
        };
        text += &sites_and_manage;
        if !admin.log.read(HubState::has_archive) {
            text += &archive_advice;
        }
        text += &format!("Socket.IO  {}\n", socket_io(&admin.mesh.realtime));
        // A server that is in use prints no link, because its output often goes to a log that other people can read.
        if admin.log.read(is_unused) {
            let made = admin.make_login_link();
            let minutes = made.valid_ms / 60_000;
            text += &format!(
                "\nSet up this server in your browser. This link works once, within {minutes} minutes:\nlogin      {}\n",
                made.link
            );
        } else {
            text += &login_command;
        }
        // A hub whose output is closed serves all the same.
        let _ = io::stdout().write_all(text.as_bytes());
    }))
}

fn is_unused(state: &HubState) -> bool {
    let counts = state.counts();
    counts.forums == 0 && counts.accounts == 0 && !state.has_archive()
}

/// The open mode of Socket.IO asks for no login, so every start says who can use it.
pub fn socket_io(realtime: &Realtime) -> &'static str {
    match realtime.open_to() {
        OpenTo::Anybody => {
            "open to anybody at /socket.io/, for direct messages (--realtime false turns it off)"
        }
        OpenTo::ThisMachine => {
            "open to this machine at /socket.io/, for direct messages (--realtime true opens it to all)"
        }
        OpenTo::Nobody => "closed to clients without a site's token (--realtime true opens it)",
    }
}

/// The address at which this machine reaches a socket of its own.
pub(super) fn reachable(bound: SocketAddr) -> SocketAddr {
    match bound {
        SocketAddr::V4(at) if at.ip().is_unspecified() => (Ipv4Addr::LOCALHOST, at.port()).into(),
        SocketAddr::V6(at) if at.ip().is_unspecified() => (Ipv6Addr::LOCALHOST, at.port()).into(),
        other => other,
    }
}
