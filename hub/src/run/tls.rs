//! What a hub has of TLS beyond its flags: what comes of the group's secret, and what the operator hands out because of that.
//!
//! Begun by the program before it runs the hub: a simulated one has none of it.

use std::{io, path::PathBuf, sync::Arc, time::Duration};

use loop_hub_consensus::group::Group;
use loop_hub_recovery::advice::noted_hubs;
use loop_net::{
    private_file,
    secret::Secret,
    seldom::Seldom,
    tls::{Authority, GroupKey, HubTls, PlainText},
};
use loop_proto::hub_folder::JOIN_STRING;
use tokio::task::spawn_blocking;

use crate::config::HubConfig;

/// How often it is looked whether there are other hubs.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// What this hub speaks TLS with, and by which key the group is known; `None`: there is no secret that it could be made of. Takes
/// some 20 ms.
pub fn of_group(config: &HubConfig) -> io::Result<Option<(HubTls, GroupKey)>> {
    let Some(secret) = &config.group_secret else { return Ok(None) };
    let authority = Authority::of(secret);
    let before = config.group_secret_old.as_ref().map(Authority::of);
    let plain_text = match config.insecure_plaintext {
        true => PlainText::Anywhere,
        false => PlainText::OnThisMachine,
    };
    let revoked = Vec::from_iter(config.revoked_secrets().iter().map(Authority::of));
    let tls = HubTls::succeeding(&authority, before.as_ref(), &revoked, plain_text)?;
    Ok(Some((tls, authority.key())))
}

/// Writes down the first hubs, the volunteers' token if there is one, and the key by which they are known. Where that is.
pub fn write_join_string(config: &HubConfig, key: GroupKey) -> io::Result<PathBuf> {
    let hubs: Vec<&str> = config.cluster.values().map(|hub| hub.grpc.as_str()).collect();
    // If this start fails, the list must still show that a standalone server has become one hub of a group.
    let noted = noted_hubs(&config.data_dir).filter(|noted| hubs.len() == 1 && noted.contains(','));
    write(config, &noted.unwrap_or_else(|| hubs.join(",")), key)
}

/// Writes the same with the hubs that there are now, again whenever those change, for as long as the hub runs. What cannot be written is
/// tried again.
pub async fn keep_join_string(config: Arc<HubConfig>, group: Arc<Group>, key: GroupKey) {
    let (mut written, mut said) = (String::new(), Seldom::default());
    loop {
        let mut nodes = group.all();
        nodes.sort_unstable_by_key(|node| node.node_id);
        let hubs = nodes.into_iter().map(|node| node.grpc_addr).collect::<Vec<_>>().join(",");
        if hubs != written {
            let (config, now) = (config.clone(), hubs.clone());
            let tried = spawn_blocking(move || write(&config, &now, key)).await;
            match tried.unwrap_or_else(|error| Err(error.into())) {
                Ok(_) => (written, said) = (hubs, Seldom::default()),
                Err(error) if said.is_due(&error.to_string()) => {
                    tracing::warn!(%error, "cannot write down the join string");
                }
                Err(_) => {}
            }
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

fn write(config: &HubConfig, hubs: &str, key: GroupKey) -> io::Result<PathBuf> {
    // Without the token it lets nobody in, and hubctl still needs the key.
    let token = config.join_token.as_ref().map_or("", Secret::expose);
    let text = format!("{hubs}/{}\n", key.behind(token));
    let path = config.data_dir.join(JOIN_STRING);
    private_file::replace(&path, text.as_bytes())?;
    Ok(path)
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::PermissionsExt, path::Path};

    use loop_net::{group_secret::AttachSecret, io::Io};
    use loop_proto::v1::HubNode;

    use super::*;
    use crate::config::Options;

    fn with_data_in(folder: &Path) -> Arc<HubConfig> {
        let options = Options {
            node_id: Some(1),
            data_dir: Some(folder.to_path_buf()),
            group_secret: Some("0123456789-of-hubs".into()),
            ..Options::default()
        };
        Arc::new(HubConfig::try_from(options).unwrap())
    }

    /// It named a hub that had been replaced, and not the one in its place.
    #[tokio::test(start_paused = true)]
    async fn volunteers_are_given_the_hubs_that_there_are_now() {
        let folder = tempfile::tempdir().unwrap();
        let config = with_data_in(folder.path());
        let (_, key) = of_group(&config).unwrap().unwrap();
        let node = |node_id: u64| HubNode {
            node_id,
            grpc_addr: format!("h{node_id}.example:9080"),
            hub_addr: format!("h{node_id}.example:9080"),
            ..HubNode::default()
        };
        let group = Group::new(node(1), None, Io::system(), AttachSecret::new(None));
        group.learn(node(3));
        let keeping = tokio::spawn(keep_join_string(config, group.clone(), key));
        for (now, hubs) in [(3, "h1.example:9080,h3.example:9080/"), (4, "h1.example:9080,h4.example:9080/")]
        {
            group.replace([node(1), node(now)], [1, now].into(), now);
            tokio::time::sleep(LOOK_EVERY * 2).await;
            let text = fs::read_to_string(folder.path().join(JOIN_STRING)).unwrap();
            assert!(text.starts_with(hubs), "{text}");
        }
        keeping.abort();
    }

    #[tokio::test(start_paused = true)]
    async fn a_join_string_that_could_not_be_written_is_written_as_soon_as_it_can_be() {
        let folder = tempfile::tempdir().unwrap();
        let config = with_data_in(folder.path());
        let (_, key) = of_group(&config).unwrap().unwrap();
        let own = HubNode { node_id: 1, grpc_addr: "h1.example:9080".into(), ..HubNode::default() };
        let group = Group::new(own, None, Io::system(), AttachSecret::new(None));
        // Stands in for a full disk: no file takes a folder's place.
        let path = folder.path().join(JOIN_STRING);
        fs::create_dir(&path).unwrap();
        let keeping = tokio::spawn(keep_join_string(config, group, key));
        tokio::time::sleep(LOOK_EVERY * 2).await;
        fs::remove_dir(&path).unwrap();
        tokio::time::sleep(LOOK_EVERY * 2).await;
        assert!(fs::read_to_string(&path).unwrap().starts_with("h1.example:9080/"));
        keeping.abort();
    }

    #[test]
    fn volunteers_are_given_the_hubs_the_token_and_the_key() {
        let folder = tempfile::tempdir().unwrap();
        let options = Options {
            node_id: Some(1),
            data_dir: Some(folder.path().join("new")),
            cluster: Some("1=a.example:9080/a.example:80,2=b.example:9080/b.example:80".into()),
            join_token: Some("volunteers".into()),
            group_secret: Some("0123456789-of-hubs".into()),
            ..Options::default()
        };
        let config = HubConfig::try_from(options.clone()).unwrap();
        let (_, key) = of_group(&config).unwrap().unwrap();
        let path = write_join_string(&config, key).unwrap();
        let text = fs::read_to_string(&path).unwrap();
        assert_eq!(text, format!("a.example:9080,b.example:9080/volunteers.tls.{key}\n"));
        // It is the first thing that a new hub writes: all others come into this folder.
        let mode = |path: &Path| path.metadata().unwrap().permissions().mode() & 0o777;
        assert_eq!((mode(&path), mode(path.parent().unwrap())), (0o600, 0o700));
        let codes_alone = HubConfig::try_from(Options { join_token: None, ..options.clone() }).unwrap();
        let text = fs::read_to_string(write_join_string(&codes_alone, key).unwrap()).unwrap();
        assert_eq!(text, format!("a.example:9080,b.example:9080/.tls.{key}\n"), "what hubctl needs of it");
        let pasted = Options { join_token: Some(format!("volunteers.tls.{key}")), ..options };
        let refused = HubConfig::try_from(pasted).unwrap_err().to_string();
        assert!(refused.contains("the token alone"), "{refused}");
    }
}
