//! Tells the operator of a hub where everything is: in files for `hubctl`, and on standard output.

use std::{
    io::{self, Write},
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    time::Duration,
};

use loop_net::private_file;
use loop_proto::hub_folder::{ADMIN_TOKEN_FILE, NO_GROUP_FILE, OPS_ADDRESS_FILE};
use loop_raft_store::machine::{Hosting, HubState};
use loop_realtime::{OpenTo, Realtime};
use tokio::time::sleep;

use super::{parts::Parts, ports::Ports};
use crate::config::HubConfig;

/// How often a starting hub checks whether it is ready.
const CHECK_EVERY: Duration = Duration::from_millis(50);

/// Writes the files, and returns the task that prints the addresses once a self-contained hub is ready.
pub fn welcome(hub: &Parts, ports: &Ports) -> io::Result<Option<impl Future<Output = ()> + use<>>> {
    let config = &hub.config;
    let operators = reachable(ports.operators.local_addr()?);
    let is_encrypted = hub.env.tls().is_some() && !operators.ip().is_loopback();
    let dashboard = format!("{}://{operators}", if is_encrypted { "https" } else { "http" });
    hub.guard.login_links().set_dashboard(dashboard.clone());
    write_files(config, operators)?;
    if !config.is_self_contained {
        if !config.is_admin_token_given {
            let dir = config.data_dir.display();
            tracing::info!(
                "the admin token is in {dir}/{ADMIN_TOKEN_FILE}, where `hubctl --data-dir {dir}` finds it"
            );
        }
        return Ok(None);
    }

    let scheme = if ports.https.is_some() { "https" } else { "http" };
    let local = format!("{scheme}://{}", reachable(ports.browsers[0].local_addr()?));
    let origin = config.origin().unwrap_or(&local);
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
    let offers = hub.live.offers.clone();
    let mut waiting = Some(format!("Visitors wait for a restore: hubctl --data-dir {dir} restore BACKUP\n"));
    let archive_advice = format!(
        "archive    hubctl --data-dir {dir} archive on (a peer and one key then bring this server back)\n"
    );
    let login_command = format!("log in     hubctl --data-dir {dir} dashboard\n");
    let admin = hub.admin();
    Ok(Some(async move {
        loop {
            let report = admin.health.report();
            // Whoever sees "Ready." may rely on the choice.
            let awaits_choice = is_choosing && admin.log.read(HubState::chosen_hosting) == Hosting::Unchosen;
            if report.ready && !awaits_choice {
                break;
            }
            if let Some(line) = waiting.take_if(|_| report.quorum && report.awaits_restore) {
                let _ = io::stdout().write_all(line.as_bytes());
            }
            sleep(CHECK_EVERY).await;
        }
        let is_sites_only = admin.log.read(|state| state.policy_for(!offers.is_public).sites_only);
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

/// Writes the admin token and the address for operators into the data folder, unless the operator keeps the token elsewhere.
fn write_files(config: &HubConfig, operators: SocketAddr) -> io::Result<()> {
    let path = |name| config.data_dir.join(name);
    let write = |name, content: String| {
        // Unchanged files are left alone, so that a hub on a full disk still starts.
        match private_file::read(&path(name)) {
            Ok(Some(stored)) if stored == content => Ok(()),
            _ => private_file::replace(&path(name), content.as_bytes()),
        }
    };
    match (config.is_self_contained, config.is_admin_token_given) {
        (true, _) if path(NO_GROUP_FILE).exists() => _ = private_file::remove(&path(NO_GROUP_FILE))?,
        (true, _) => {}
        (false, false) => write(NO_GROUP_FILE, String::new())?,
        (false, true) => {
            // A token that the hub once made must not come back if the option is dropped.
            if path(NO_GROUP_FILE).exists() {
                private_file::remove(&path(ADMIN_TOKEN_FILE))?;
            }
            return Ok(());
        }
    }
    write(ADMIN_TOKEN_FILE, format!("{}\n", config.admin_token.expose()))?;
    write(OPS_ADDRESS_FILE, format!("{operators}\n"))
}

/// Returns how a command begins that reaches this hub from any folder of its machine.
pub(super) fn hubctl(config: &HubConfig, operators: SocketAddr) -> String {
    // The data folder of such a hub has neither its address nor its token.
    if !config.is_self_contained && config.is_admin_token_given {
        return format!("hubctl --hub {}", reachable(operators));
    }
    let dir = std::path::absolute(&config.data_dir).unwrap_or_else(|_| config.data_dir.clone());
    let dir = dir.to_string_lossy();
    if dir.chars().all(|letter| letter.is_alphanumeric() || "/._-".contains(letter)) {
        format!("hubctl --data-dir {dir}")
    } else {
        format!("hubctl --data-dir '{}'", dir.replace('\'', r"'\''"))
    }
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
