//! The chat in a real browser: people on different hubs of one system, each story in a forum of its own. What a story proves stands at
//! the head of its script.

use std::{env, fs, time::Duration};

use anyhow::{Result, bail};
use loop_local::Who;
use loop_sim_tests::{
    browser,
    client::client,
    expect::{eventually, unique},
    installation::Installation,
    stories::tell,
    system::{System, binary},
};

use crate::{sink::Sink, uploads::SOON};

/// `make test` tells only these.
const BASIC_STORIES: [&str; 2] = ["embed", "post_and_read"];

/// Those that take longest begin first.
/// Those that kill hubs or peers are told alone.
const STORIES: [&str; 4] = [
    "unread,long_chat,site,busy,staff,as_typed,accessible,widget,widget_visitor,erasure,account,conversation,input,front_page,owners,typing,whisper,drafts,forum_password,picture,reading,policy,direct_messages",
    "all_hubs_away",
    "deserted",
    "hub_gone",
];

#[tokio::test(flavor = "multi_thread")]
async fn people_chat_in_an_embedded_widget_and_across_hubs() -> Result<()> {
    tell_on_three_hubs(&BASIC_STORIES).await
}

#[tokio::test(flavor = "multi_thread")]
async fn people_chat_through_every_hub_and_go_on_when_theirs_is_gone() -> Result<()> {
    // `make quick STORY=…` sets it.
    match env::var("BROWSER_STORY") {
        Ok(story) => tell_on_three_hubs(&[&story]).await,
        Err(_) => tell_on_three_hubs(&STORIES).await,
    }
}

#[tokio::test]
async fn an_operator_sets_up_a_server_in_the_dashboard_and_recovers_it_with_that_key() -> Result<()> {
    browser::run_script("dashboard", &binary("loop-hub").with_file_name("")).await
}

#[tokio::test]
async fn an_owner_makes_the_chat_their_own() -> Result<()> {
    browser::run_script("brand", &binary("loop-hub").with_file_name("")).await
}

#[tokio::test]
async fn a_newcomer_takes_the_whole_tour_of_the_demonstration() -> Result<()> {
    browser::run_script("tour", &binary("loop-local").with_file_name("")).await
}

async fn tell_on_three_hubs(steps: &[&str]) -> Result<()> {
    let mut system = System::start_with(|config| {
        // There is a peer left to which a forum can be moved. Both copies are kept for so long that the move is seen, however slow a page is.
        let moves = ["--replicas", "2", "--balance", "false", "--copy-grace-s", "60"];
        config.hub_args.extend(moves.map(str::to_owned));
        // `make browsers` sets it.
        config.hub_rtt =
            Duration::from_millis(env::var("HUB_RTT_MS").map_or(0, |ms| ms.parse().expect("a number")));
    })
    .await?;
    // Operators look at one that stays when the first is killed.
    let (hubs, operators) = (system.hubs(), system.ops(1));
    let forums = unique("ajps_browser_");
    let stories =
        browser::tell_with_help(steps, &hubs, &operators, &forums, async |wish: &str| -> Result<()> {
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
                    for (at, hub) in hubs.iter().enumerate() {
                        system.cluster.restart(Who::Hub(at)).await?;
                        let page = format!("{hub}/embed.js");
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
    browser::tell_standalone("support", &hub.url, &[("LOOP_SINK", &sink.url)]).await?;
    browser::tell_standalone("subscribers", &hub.url, &[("LOOP_SINK", &sink.url)]).await?;
    browser::tell_standalone("closed", &hub.url, &[]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_conversation_follows_its_person_and_no_stranger() -> Result<()> {
    let sink = Sink::start().await?;
    let hub = sink.hub().await?;
    browser::tell_standalone("following", &hub.url, &[("LOOP_SINK", &sink.url)]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_forgets_a_person_who_has_left_and_drops_nothing_that_they_did() -> Result<()> {
    let mut hub = Installation::hub()?;
    hub.start("--standalone")?;
    hub.ready().await;
    let hubs = vec![hub.url.clone(); 3];
    browser::tell(&["walk,leaving,waiting,guest_login,old_storage"], &hubs, "", "standalone").await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sign_on_ends_after_a_day_and_a_fresh_token_renews_it() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut hub = Installation::hub()?.preloading(crate::machines::library(folder.path()).await?);
    hub.start("--standalone")?;
    hub.ready().await;
    let tomorrow = hub.data_dir().with_extension("tomorrow");
    let let_a_day_pass = async |_: &str| -> Result<()> { Ok(fs::write(&tomorrow, "")?) };
    browser::tell_standalone_with_help("renewal", &hub.url, &[], let_a_day_pass).await
}

#[tokio::test(flavor = "multi_thread")]
async fn two_staff_work_through_the_inboxes_of_a_desk_and_a_public_chat() -> Result<()> {
    let sink = Sink::start().await?;
    let hub = sink.hub().await?;
    browser::tell_standalone("inbox", &hub.url, &[("LOOP_SINK", &sink.url)]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_inbox_drops_nothing_in_an_outage_and_forgets_who_has_left() -> Result<()> {
    let hub = Installation::standalone().await?;
    browser::tell_standalone("requests", &hub.url, &[]).await?;
    browser::tell_standalone("inbox_shared", &hub.url, &[]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_worker_shows_a_push_and_the_pages_tell_of_what_has_failed() -> Result<()> {
    let sink = Sink::start().await?;
    let hub = sink.hub().await?;
    let rotate = async |_: &str| -> Result<()> { hub.done("rotate --yes").await.map(drop) };
    browser::tell_standalone_with_help("notified", &hub.url, &[("LOOP_SINK", &sink.url)], rotate).await
}
