//! The chat in a real browser: people on different hubs of one system, each story in a forum of its own. What a story proves stands at
//! the head of its script.

use std::{env, fs, time::Duration};

use anyhow::{Result, bail, ensure};
use loop_local::Who;
use loop_raft_store::machine::level;
use loop_sim_tests::{
    browser,
    client::{Commit, Visitor, client},
    expect::{eventually, unique},
    hubctl,
    images::{photo, upload},
    stories::tell,
    system::System,
};

use crate::{
    accounts::{becomes, says},
    sink::Sink,
    uploads::SOON,
};

/// Those that take longest begin first.
/// Alone are told where it is measured how soon a message is seen, and where hubs are killed.
const STORIES: [&str; 5] = [
    "unread,long_chat,site,busy,staff,as_typed,accessible,widget,erasure,account,conversation,input,front_page,owners,embed,typing,whisper,drafts,forum_password,picture,reading,policy",
    "post_and_read",
    "all_hubs_away",
    "deserted",
    "hub_gone",
];

#[tokio::test(flavor = "multi_thread")]
async fn people_chat_through_every_hub_and_go_on_when_theirs_is_gone() -> Result<()> {
    let mut system = System::start_with(|config| {
        // There is a peer left to which a forum can be moved. Both copies are kept for so long that the move is seen, however slow a page is.
        let moves = ["--replicas", "2", "--balance", "false", "--copy-grace-s", "60"];
        config.hub_args.extend(moves.map(str::to_owned));
        // `make browsers` sets it.
        config.hub_rtt =
            Duration::from_millis(env::var("HUB_RTT_MS").map_or(0, |ms| ms.parse().expect("a number")));
    })
    .await?;
    // Whoever opens a forum without an account before that never owns it.
    let admin = system.admin()?;
    eventually("at the newest feature level", SOON, || async {
        let current = admin.status().await.map_err(|error| error.to_string())?.level;
        if current == level::KNOWN { Ok(()) } else { Err(format!("the group uses level {current}")) }
    })
    .await;
    // Operators look at one that stays when the first is killed.
    let (hubs, operators) = (system.hubs(), system.ops(1));
    let forums = unique("ajps_browser_");
    // `make quick STORY=…` sets it.
    let only = env::var("BROWSER_STORY").ok();
    let steps = only.as_deref().map_or(STORIES.to_vec(), |story| vec![story]);
    let stories =
        browser::tell_with_help(&steps, &hubs, &operators, &forums, async |wish: &str| -> Result<()> {
            match wish {
                "kill hub 1" => system.cluster.kill(Who::Hub(0)).await?,
                "kill all hubs" => {
                    for at in 0..hubs.len() {
                        system.cluster.kill(Who::Hub(at)).await?;
                    }
                }
                "kill all peers, and restart the hubs" => {
                    for at in 0..system.cluster.peer_count() {
                        system.cluster.kill(Who::Peer(at)).await?;
                    }
                    for at in 0..hubs.len() {
                        system.cluster.restart(Who::Hub(at)).await?;
                        let page = format!("{}/embed.js", hubs[at]);
                        eventually("listening", SOON, || client(SOON).get(&page).send()).await;
                    }
                }
                "start all hubs" | "start all peers" => system.cluster.start_all().await?,
                other => bail!("nobody here can {other}"),
            }
            Ok(())
        });
    tell("people in a browser", stories).await;
    system.assert_nobody_fell();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_question_reaches_the_owner_and_the_answer_reaches_the_guest() -> Result<()> {
    let sink = Sink::start().await?;
    let hub = sink.hub().await?;
    browser::tell_standalone("support", &hub.url, &[("LOOP_SINK", &sink.url)]).await
}

/// Twenty minutes with a byte for each sample: so long that it is published in pieces, no two of which are alike.
fn sound() -> Vec<u8> {
    let samples = (0..1200_u32).map(|second| [second as u8; 8000]).collect::<Vec<_>>().concat();
    let size = samples.len() as u32;
    let bytes = |fields: &[u32]| fields.iter().flat_map(|field| field.to_le_bytes()).collect::<Vec<u8>>();
    let format = bytes(&[16, 1 | (1 << 16), 8000, 8000, 1 | (8 << 16)]);
    let head = [&b"RIFF"[..], &bytes(&[size + 36]), b"WAVEfmt ", &format, b"data", &bytes(&[size])].concat();
    [head, samples].concat()
}

/// In a forum whose owner wants that.
pub async fn pictures_come_from_other_pages(system: &System) -> Result<()> {
    // As large as messages show it: hubs have little to do for it.
    let (hub, forums, file) = (system.hub(0), unique("ajps_browser_"), photo(800, 450)?);
    let forum = browser::forum_of("assist", &forums);
    let (stranger, address) =
        (Visitor::arrive(&hub, &forum).await?, format!("{}@example.org", unique("ann")));
    let log_in = [("email-opt", address.as_str()), ("pd", "correct horse")];
    let (_, ann) = eventually("an account", SOON, || becomes(&hub, &stranger, &log_in)).await;
    // More than a search shows at once.
    for number in 1..=21 {
        ann.commit(&hub, &Commit::new(number, &format!("tea number {number}."))).await?;
    }
    let told = says(&hub, &ann, &[log_in[0], ("setforumassist", "on")]).await?;
    ensure!(told.starts_with("LOGGED_IN,"), "{told}");
    let site = system.folder().join("sounds");
    fs::create_dir_all(&site)?;
    fs::write(site.join("talk.wav"), sound())?;
    hubctl::done(system, 0, &format!("static publish {}", site.display())).await?;
    let address = eventually("uploaded", SOON, || upload(&hub, ann.session(), &file)).await;
    ann.commit(&hub, &Commit::new(22, &format!("look at this {address}"))).await?;
    browser::tell(&["assist"], &system.hubs(), &system.ops(0), &forums).await
}
