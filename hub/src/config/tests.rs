//! Tests of which options go together, and of what is printed.

use super::*;

fn options() -> Options {
    Options { node_id: Some(1), join_token: Some("volunteers".into()), ..Options::default() }
}

fn refused(options: Options) -> String {
    HubConfig::try_from(options).unwrap_err().to_string()
}

#[test]
fn a_lone_hub_needs_only_its_number_and_a_token() {
    let config = HubConfig::try_from(options()).unwrap();
    assert_eq!(config.cluster[&1].grpc, "127.0.0.1:9080");
    assert_eq!(config.election, (Duration::from_millis(200), Duration::from_millis(400)));
}

#[test]
fn flags_beat_the_file() {
    let file: Options = toml::from_str("node-id = 7\nreplicas = 2").unwrap();
    let merged = options().or(file);
    assert_eq!((merged.node_id, merged.replicas), (Some(1), Some(2)));
    assert!(toml::from_str::<Options>("nodeid = 7").is_err(), "a misspelt key is an error");
}

#[test]
fn what_cannot_work_says_what_to_change() {
    let open = Options { http_listen: Some("0.0.0.0:80".parse().unwrap()), ..options() };
    assert!(refused(open.clone()).contains("--insecure-plaintext"));
    assert!(HubConfig::try_from(Options { insecure_plaintext: Some(true), ..open }).is_ok());
    assert!(refused(Options { node_id: None, ..options() }).contains("--node-id"));
    assert!(refused(Options { join_token: None, ..options() }).contains("--join-token"));
    assert!(refused(Options { cluster: Some("1=a".into()), ..options() }).contains("--cluster"));
    let two = "1=h:1/h:2,2=h:3/h:4";
    let two = Options { cluster: Some(two.into()), bootstrap: Some(true), ..options() };
    assert!(refused(two).contains("1, 3 or 5"));
    assert!(refused(Options { election_min_ms: Some(60), ..options() }).contains("heartbeat"));
    for max in [2, 5] {
        let options = Options { replicas_max: Some(max), ..options() };
        assert!(refused(options).contains("--replicas-max"));
    }
    assert!(refused(Options { peer_grace_s: Some(0), ..options() }).contains("--peer-grace-s"));
    assert!(refused(Options { threads: Some(0), ..options() }).contains("--threads"));
    assert!(refused(Options { invitation_timeout_s: Some(u64::MAX), ..options() }).contains("a year"));
    let everybody = Some("10.0.0.7,0.0.0.0/0".into());
    assert!(
        refused(Options { trusted_proxies: everybody, ..options() }).contains("--trusted-proxies: 0.0.0.0/0")
    );
}

#[test]
fn owners_are_named_in_a_list() {
    let trusted = Options { private_forums: Some("ann, bob the elder,".into()), ..options() };
    let config = HubConfig::try_from(trusted).unwrap();
    assert_eq!(config.placement.private_forums, ["ann", "bob the elder"]);
    assert_eq!(config.to_options().private_forums.as_deref(), Some("ann,bob the elder"));
}

#[test]
fn every_heartbeat_that_a_hub_may_have_is_one_that_peers_take() {
    let with = |ms| HubConfig::try_from(Options { peer_heartbeat_ms: Some(ms), ..options() });
    assert!([20, 60_000].into_iter().all(|ms| with(ms).is_ok()));
    for ms in [0, 19, 60_001, u64::MAX] {
        assert!(with(ms).unwrap_err().to_string().contains("--peer-heartbeat-ms 20 to 60000"), "{ms}");
    }
}

#[test]
fn an_admin_token_is_long_enough_fits_in_a_header_and_does_not_print() {
    let with = |token: &str| Options { admin_token: Some(token.into()), ..options() };
    for token in ["", "***", "short", "with a space in it", "ümlaut-in-the-token", &"x".repeat(257)] {
        assert!(refused(with(token)).contains("--admin-token"), "{token:?}");
    }
    let config = HubConfig::try_from(with("0123456789-their-own")).unwrap();
    let printed = toml::to_string(&config.to_options()).unwrap();
    assert!(!printed.contains("their-own") && !format!("{config:?}").contains("their-own"), "{printed}");
}

#[test]
fn a_hub_that_others_can_reach_needs_a_group_secret_which_does_not_print() {
    let open = Options {
        grpc_listen: Some("0.0.0.0:9080".parse().unwrap()),
        insecure_plaintext: Some(true),
        ..options()
    };
    assert!(refused(open.clone()).contains("--group-secret"));
    let with = |secret: &str| Options { group_secret: Some(secret.into()), ..open.clone() };
    assert!(refused(with("***")).contains("--group-secret"), "what is printed masked is no secret");
    let config = HubConfig::try_from(with("0123456789-of-hubs")).unwrap();
    let printed = toml::to_string(&config.to_options()).unwrap();
    assert!(printed.contains("group-secret") && !printed.contains("of-hubs"), "{printed}");
    assert!(!format!("{config:?}").contains("of-hubs"));
}

#[test]
fn hubs_may_have_a_port_of_their_own_which_the_others_are_told() {
    let hub_listen = Some("127.0.0.1:9280".parse().unwrap());
    let alone = HubConfig::try_from(Options { hub_listen, ..options() }).unwrap();
    assert_eq!(alone.own_node().hub_addr, "127.0.0.1:9280");
    assert_eq!(HubConfig::try_from(options()).unwrap().own_node().hub_addr, "127.0.0.1:9080");
    let with = |cluster: &str| Options { hub_listen, cluster: Some(cluster.into()), ..options() };
    let config = HubConfig::try_from(with("1=a:1/a:2/a:3,2=b:1/b:2/b:3")).unwrap();
    assert_eq!(config.cluster[&2].hubs, "b:3");
    assert_eq!(config.to_options().cluster.as_deref(), Some("1=a:1/a:2/a:3,2=b:1/b:2/b:3"));
    assert!(refused(with("1=a:1/a:2,2=b:1/b:2/b:3")).contains("/hub-host:port"));
    let open = Options {
        hub_listen: Some("0.0.0.0:9280".parse().unwrap()),
        insecure_plaintext: Some(true),
        ..options()
    };
    assert!(refused(open).contains("--hub-listen 0.0.0.0:9280"));
}

#[test]
fn trusted_proxies_print_as_networks_that_can_be_read_again() {
    let printed = |text: &str| {
        let options = Options { trusted_proxies: Some(text.into()), ..options() };
        HubConfig::try_from(options).unwrap().to_options().trusted_proxies
    };
    let networks = printed("10.0.0.7, 2001:db8::/64").unwrap();
    assert_eq!(networks, "10.0.0.7/32,2001:db8::/64");
    assert_eq!((printed(&networks), printed("")), (Some(networks), None));
}

#[test]
fn the_token_does_not_print() {
    let config = HubConfig::try_from(options()).unwrap();
    assert!(!format!("{config:?}").contains("volunteers"));
    let printed = toml::to_string(&config.to_options()).unwrap();
    assert!(!printed.contains("volunteers"), "{printed}");
    assert!(toml::from_str::<Options>(&printed).is_ok(), "what is printed can be read again");
    assert_eq!(config.join_token.as_ref().map(Secret::expose), Some("volunteers"));
}

fn read_classic(servers: &[(&str, &str, u16)], id: &str) -> Result<Options, String> {
    let server =
        |(id, ip, port): &(&str, &str, u16)| format!("{{\"id\": {id:?}, \"ip\": {ip:?}, \"port\": {port}}}");
    let servers: Vec<String> = servers.iter().map(server).collect();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, format!("{{\"servers\": [{}]}}", servers.join(",\n"))).unwrap();
    Options::from_classic(file.path(), id, "nobody knows it".into()).map_err(|error| error.to_string())
}

#[test]
fn the_four_servers_of_the_original_are_four_hubs_that_know_one_another() {
    let servers = [1, 2, 3, 4]
        .map(|n| (["", "server-1", "server-2", "server-3", "server-4"][n], "127.0.0.1", 3000 + n as u16));
    for (at, (id, _, port)) in servers.into_iter().enumerate() {
        let config = HubConfig::try_from(read_classic(&servers, id).unwrap()).unwrap();
        assert_eq!((config.hub_id.get(), config.http_listen.port()), (at as u64 + 1, port));
        assert_eq!((config.cluster.len(), config.bootstrap), (4, false));
        assert_eq!(config.cluster[&4].http, "127.0.0.1:3004");
        assert!(config.realtime.is_on);
    }
}

#[test]
fn what_is_wrong_with_the_file_is_said() {
    let one = ("server-1", "127.0.0.1", 3001);
    assert!(read_classic(&[one], "server-9").unwrap_err().contains("server-1"));
    assert!(
        read_classic(&[("server-1", "chat.example", 3001)], "server-1").unwrap_err().contains("chat.example")
    );
    assert!(read_classic(&[("server-1", "127.0.0.1", 65_000)], "server-1").unwrap_err().contains("64535"));
    let none =
        Options::from_classic(std::path::Path::new("Cargo.toml"), "server-1", String::new()).unwrap_err();
    assert!(none.to_string().contains("\"servers\""), "{none}");
}
