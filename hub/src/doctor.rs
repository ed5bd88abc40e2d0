//! `loop-hub doctor`: gives the operators' wing what it checks of the configuration, and adds the check of the data folder.

use std::{net::SocketAddr, path::Path};

use loop_hub_ops::doctor::{self, DoctorConfig};
use loop_hub_recovery::{advice, repair};
use loop_net::{
    doctor::{Line, Report},
    paths::{self, Need},
};
use loop_proto::v1;
use loop_raft_store::log_store::REPLACE;

use crate::{config::HubConfig, environment::Environment};

pub use loop_hub_ops::doctor::time_left;

/// Checks this machine, and the way to each other hub. `file` is the configuration file, if there is one.
pub async fn examine(config: &HubConfig, env: &Environment, file: Option<&Path>) -> Report {
    let mut report = Report::default();
    // All later checks would take data that cannot be reached for lost.
    if let Err(obstacle) = paths::HUB.check(&config.data_dir, Need::Write) {
        report.add(None, Line::wrong("data folder", obstacle.cause, obstacle.remedy));
        return report;
    }
    if let Some(absence) = paths::HUB.absence(&config.data_dir) {
        report.add(None, Line::note("earlier data", absence.cause, absence.remedy));
    }

    let more = config.realtime.ports.iter().map(|port| SocketAddr::new(config.http_listen.ip(), *port));
    let named = [("--http-listen", config.http_listen), ("--grpc-listen", config.grpc_listen)]
        .into_iter()
        .chain(config.hub_listen.map(|addr| ("--hub-listen", addr)))
        .chain([("--ops-listen", config.ops_listen)])
        .chain(config.realtime.mesh_listen.map(|addr| ("--mesh-listen", addr)))
        .chain(more.map(|addr| ("--realtime-ports", addr)));
    let checked = DoctorConfig {
        consensus: config.consensus(),
        has_hub_code: config.has_hub_code,
        ports: named.collect(),
        ops_listen: config.ops_listen,
        browsers_max: config.connections.browsers,
        certificate: config.https.files.clone(),
        certificate_names: config.https.names.clone(),
        has_acme: config.https.acme.is_some(),
        mail_server: mail_server(config, env).await,
        projection: config.projection.clone(),
    };
    let mut is_other_hub = false;
    for (hub, mut line) in doctor::examine(&checked, env, file).await.into_lines() {
        if hub.is_none() && line.said.contains(advice::OTHER_HUB) {
            is_other_hub = true;
            let remedy = advice::remedy(advice::is_alone(&config.consensus()));
            line.remedy = format!("check these options. If both are right, a file is damaged: {remedy}");
        }
        let is_fitted = line.said.contains(REPLACE) && advice::is_alone(&config.consensus());
        report.add(
            hub,
            if is_fitted {
                Line::wrong(line.what, advice::cause(&line.said), advice::remedy(true))
            } else {
                line
            },
        );
    }
    if let Some(assist) = &config.assist {
        report.add(None, assist.reach());
    }
    // Under a mistyped number, intact files look damaged.
    if is_other_hub {
        return report;
    }
    // The log is read in a process of this program.
    for line in env.helper().map(|program| repair::check(&config.recovery(), &program)).unwrap_or_default() {
        report.add(None, line);
    }
    report
}

/// Returns the mail server that the running hub uses, or else the one that its options name.
async fn mail_server(config: &HubConfig, env: &Environment) -> Option<(String, u16)> {
    let shown = doctor::cluster_options(&config.consensus(), config.ops_listen, &env.io).await;
    let as_stored = |option: v1::OptionInForce| v1::ClusterOption {
        name: option.name,
        value: option.value,
        ..Default::default()
    };
    let in_force = config.with_cluster_options(&Vec::from_iter(shown.into_iter().map(as_stored)));
    let of_cluster = in_force.ok().and_then(|in_force| in_force.scripts.mail);
    let mail = of_cluster.as_ref().or(config.scripts.mail.as_ref())?;
    Some((mail.server.host.clone(), mail.server.port))
}

#[cfg(test)]
mod tests {
    use loop_net::{doctor::Verdict, io::Io};

    use super::*;
    use crate::config::Options;

    fn options(dir: &Path) -> Options {
        let any = Some(SocketAddr::from(([127, 0, 0, 1], 0)));
        Options {
            node_id: Some(2),
            data_dir: Some(dir.to_owned()),
            cluster: Some("2=127.0.0.1:1/127.0.0.1:2".into()),
            http_listen: any,
            grpc_listen: any,
            ops_listen: any,
            join_token: Some("volunteers".into()),
            min_free_mib: Some(0),
            ..Options::default()
        }
    }

    async fn wrong(options: Options) -> Vec<String> {
        let config = HubConfig::try_from(options).unwrap();
        let report = examine(&config, &Environment::new(Io::system()), None).await;
        let wrong = report.lines().filter(|line| line.verdict == Verdict::Wrong);
        wrong.map(|Line { what, said, remedy, .. }| format!("{what}: {said}; {remedy}")).collect()
    }

    #[tokio::test]
    async fn a_new_hub_needs_a_group_and_ports_that_nobody_has() {
        let dir = tempfile::tempdir().unwrap();
        let told = wrong(options(dir.path())).await;
        assert!(told.len() == 1 && told[0].contains("--bootstrap"), "{told:?}");
        let invited = Options { join_code: Some("a hub code".into()), ..options(dir.path()) };
        assert_eq!(wrong(invited).await, Vec::<String>::new());
        let founder = Options { bootstrap: Some(true), ..options(dir.path()) };
        assert_eq!(wrong(founder.clone()).await, Vec::<String>::new());
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0, "nothing was changed");

        let taken = Io::system().bind(founder.http_listen.unwrap()).await.unwrap();
        let addr = Some(taken.local_addr().unwrap());
        let told = wrong(Options { http_listen: addr, ..founder.clone() }).await;
        assert!(told.len() == 1 && told[0].contains("used by another process"), "{told:?}");
        let nowhere = Some("mysql://loop:secret@127.0.0.1:1/loop_h2".into());
        let told = wrong(Options { projection_url: nowhere, ..founder }).await;
        assert!(told.len() == 1 && told[0].contains("is it running where --projection-url says"), "{told:?}");
    }
}
