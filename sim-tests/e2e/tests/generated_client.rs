//! The support bot of `proto/examples/typescript`, on types that are generated from a hub's `/openapi.json`.

use std::{fs, os::unix::fs::symlink, path::Path};

use anyhow::{Context, Result, ensure};
use loop_local::Who;
use loop_raft_store::machine::level;
use loop_sim_tests::{
    client::client, expect::eventually, installation::PATIENCE, site::Person, source::repository,
    system::System,
};
use serde_json::json;
use tokio::process::Command;

async fn compile(folder: &Path, openapi: &str) -> Result<()> {
    let (example, packages) =
        (repository().join("proto/examples/typescript"), repository().join("scripts/linters/node_modules"));
    for file in ["package.json", "tsconfig.json", "support-bot.ts"] {
        fs::copy(example.join(file), folder.join(file))?;
    }
    fs::write(folder.join("openapi.json"), openapi)?;
    symlink(&packages, folder.join("node_modules"))?;
    for (program, arguments) in
        [("openapi-typescript", &["openapi.json", "-o", "api.d.ts"][..]), ("tsc", &[])]
    {
        let done = Command::new(packages.join(".bin").join(program))
            .args(arguments)
            .current_dir(folder)
            .output()
            .await;
        let done = done.context("scripts/install-tools.sh installs it")?;
        ensure!(
            done.status.success(),
            "{program}: {}",
            String::from_utf8_lossy(&[done.stdout, done.stderr].concat())
        );
    }

    let source = fs::read_to_string(example.join("support-bot.ts"))?;
    let code = source
        .lines()
        .filter(|line| !line.trim_start().starts_with("/*") && !line.trim_start().starts_with("//"));
    for line in code {
        ensure!(
            [" as ", "any", "!.", "!)", "!;", "!,", "JSON.parse"].iter().all(|cast| !line.contains(cast)),
            "a cast: {line}"
        );
    }
    ensure!(!source.contains("@ts-"));
    Ok(())
}

/// Waits until each of a visitor's questions has one answer.
async fn is_answered(person: &Person, forum: &str, questions: &[u64]) {
    eventually("answered", PATIENCE, || async {
        let page = person.call(&format!("GET messages?forum={forum}"), "").await?;
        let messages = page["messages"].as_array().context("no messages")?;
        let mut answered = Vec::from_iter(messages.iter().filter_map(|message| message["reply_to"].as_u64()));
        answered.sort_unstable();
        ensure!(answered == questions, "{questions:?}: {page}");
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_typed_bot_misses_nothing_across_a_killed_hub_and_an_event_source_outlives_the_next() -> Result<()>
{
    let (mut system, folder) = (System::start().await?, tempfile::tempdir()?);
    let (admin, hubs) = (system.admin()?, system.hubs());
    eventually("the newest level", PATIENCE, || async {
        ensure!(admin.status().await?.level == level::KNOWN);
        Ok(())
    })
    .await;
    let owner = Person::with_account(&hubs[2], "Olga", 1).await?;
    compile(folder.path(), &owner.get("openapi.json", &[]).await?.body).await?;
    let create = async |hub: &str| {
        let body = json!({"action": {"create": {"name": "Tea", "desk": true}}}).to_string();
        anyhow::Ok(owner.at(hub).api_with("POST site", &[("idempotency-key", "a")], body).await?.json())
    };
    let (made, again) = tokio::try_join!(create(&hubs[0]), create(&hubs[1]))?;
    assert_eq!(made["sites"][0]["id"], again["sites"][0]["id"]);
    let site = made["sites"][0]["id"].as_str().context("no id")?;
    let (forum, token) = (format!("{site}/chat"), owner.create_bot(site, "Helper", "moderate").await?.token);
    let ask = async |person: &Person, text: &str| {
        let post = json!({"forum": forum, "text": text, "idempotency_key": text});
        eventually("asked", PATIENCE, || async {
            person.call("POST messages", &post).await?["id"].as_u64().context("no id")
        })
        .await
    };

    let (ann, ben) = (Person::new(&hubs[2], "Ann", 2)?, Person::new(&hubs[2], "Ben", 3)?);
    let mut anns = vec![ask(&ann, "before the bot").await];
    let mut bot = Command::new("node");
    let _bot = bot
        .arg("support-bot.js")
        .args(&hubs)
        .env("TOKEN", token)
        .current_dir(&folder)
        .kill_on_drop(true)
        .spawn()?;
    is_answered(&ann, &forum, &anns).await;
    anns.push(ask(&ann, "just before the kill").await);
    system.cluster.kill(Who::Hub(0)).await?;
    anns.push(ask(&ann, "after it").await);
    let bens = [ask(&ben, "one").await, ask(&ben, "two").await];
    is_answered(&ben, &forum, &bens).await;
    is_answered(&ann, &forum, &anns).await;

    system.cluster.kill(Who::Hub(1)).await?;
    let get = async |path: &str, accept: &str| {
        let answer =
            client(PATIENCE).get(format!("{}/{path}", hubs[2])).header("accept", accept).send().await?;
        anyhow::Ok((answer.status().as_u16(), answer.text().await?))
    };
    let (events, watch, of_program) = tokio::try_join!(
        get("api/v1/events?forum=tea", "text/event-stream"),
        get("api/watch?passcode=tea", "text/event-stream"),
        get("api/v1/events?forum=tea", "*/*"),
    )?;
    for (status, text) in [events, watch] {
        assert!(status == 200 && text.contains("retry: ") && !text.contains("data:"), "{status} {text}");
    }
    assert!(of_program.0 >= 503, "{of_program:?}");
    Ok(())
}
