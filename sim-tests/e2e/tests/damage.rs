//! The matrix of damage: each file of a hub's data folder, harmed in each way, on a standalone server and in a group.
//!
//! Each case ends healed, or with a true message and a command that works. `make test-long` takes a fixed part, and `make
//! damage` all of them, or those whose name contains `CASE`.

mod running;

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use loop_sim_tests::{
    damage::{Harm, History, Kept, copy_folder, files_in},
    expect::eventually,
    installation::{Installation, PATIENCE},
    part,
};

/// The cases for the files of a folder that are `wanted`, or the selected part of them.
fn cases(dir: &Path, parts: u64, wanted: impl Fn(&Path) -> bool) -> Result<Vec<(PathBuf, Harm)>> {
    let files = files_in(dir)?.into_iter().filter(|file| wanted(file));
    let all = files.flat_map(|file| Harm::ALL.map(|harm| (file.clone(), harm)));
    Ok(match std::env::var("CASE") {
        Ok(words) => {
            all.filter(|(file, harm)| format!("{} {harm:?}", file.display()).contains(&words)).collect()
        }
        Err(_) => part::one_in(parts, all.collect()),
    })
}

async fn standalone(engine: &str, parts: u64, wanted: impl Fn(&Path) -> bool) -> Result<()> {
    let (mut hub, folder) = (Installation::hub()?, tempfile::tempdir()?);
    let (backup, intact) = (folder.path().join("backup"), folder.path().join("intact"));
    hub.start(&format!("--standalone --log-engine {engine}"))?;
    hub.ready().await;
    let history = History::make(&hub, &backup).await?;
    hub.kill().await?;
    // sled makes one more kind of file when it opens a log again.
    ensure!(hub.starts().await?, "{}", hub.log());
    hub.kill().await?;
    copy_folder(&hub.data_dir(), &intact)?;
    let doctor = hub.run("doctor").await?;
    ensure!(doctor.code == Some(0), "{doctor:?}");
    for (file, harm) in cases(&intact, parts, wanted)? {
        copy_folder(&intact, &hub.data_dir())?;
        harm.strike(&hub.data_dir().join(&file))?;
        let case = format!("standalone, {engine}: {} {harm:?}", file.display());
        println!(
            "{case}: {}",
            heal_standalone(&mut hub, &history, &backup, &file).await.context(case.clone())?
        );
        hub.kill().await?;
    }
    Ok(())
}

/// Does what the hub and its doctor say, and returns what that was.
async fn heal_standalone(
    hub: &mut Installation,
    history: &History,
    backup: &Path,
    file: &Path,
) -> Result<&'static str> {
    let doctor = hub.run("doctor").await?;
    let complaint = if hub.starts().await? {
        history.check_secrets(&hub.url).await?;
        // A read that meets a damaged message has it repaired some seconds later, so both outcomes are waited for.
        let status = eventually("a repair, or a status that reports the damage", PATIENCE, || async {
            if history.check(&hub.url, Kept::Everything).await.is_ok()
                && hub.hubctl("check").await?.code == Some(0)
            {
                return Ok(None);
            }
            let status = hub.hubctl("status").await?;
            ensure!(status.code == Some(5) && status.out.contains("damaged"), "{status:?}");
            Ok(Some(status.out))
        })
        .await;
        let Some(status) = status else {
            return history.assert_healed(hub, Kept::Everything).await.map(|()| "healed by itself");
        };
        hub.kill().await?;
        status
    } else {
        hub.log().lines().last().unwrap_or_default().to_owned()
    };
    ensure!(doctor.code == Some(1), "{complaint}, but {doctor:?}");
    for said in [&complaint, &doctor.out] {
        let words = said.split_whitespace().collect::<Vec<_>>().join(" ");
        ensure!(
            ["recover --backup", "hubctl restore", "delete it"].iter().any(|advice| words.contains(advice)),
            "{said}"
        );
        ensure!(
            !["another hub", "hub remove", "openraft", "when "].iter().any(|odd| words.contains(odd)),
            "{said}"
        );
    }
    let (kept, how) = if complaint.contains("delete it") {
        std::fs::remove_file(hub.data_dir().join(file))?;
        (Kept::Everything, "deleted the file")
    } else {
        let said = hub.run(&format!("recover --backup {} --accept-loss", backup.display())).await?;
        ensure!(said.out.contains("LOST") == (said.code == Some(3)), "{said:?}");
        match said.code {
            Some(0) => (Kept::Everything, "recovered without loss"),
            Some(3) if file.starts_with("anchor") => {
                (Kept::Backup, "recovered, and lost something newer than the backup")
            }
            Some(3) => (Kept::Messages, "recovered with all messages"),
            _ => anyhow::bail!("{said:?}"),
        }
    };
    let doctor = hub.run("doctor").await?;
    ensure!(doctor.code == Some(0), "{doctor:?}");
    ensure!(hub.starts().await?, "{}", hub.log());
    history.assert_healed(hub, kept).await.map(|()| how)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standalone_server_survives_damage_to_any_file() -> Result<()> {
    standalone("sled", 19, |_| true).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standalone_server_survives_damage_to_a_log_of_segments() -> Result<()> {
    standalone("segment", 1, |file| file.extension().is_some_and(|ending| ending == "seg")).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_survives_damage_to_any_file_of_one_hub() -> Result<()> {
    let (mut hubs, folder) = (
        [Installation::standalone().await?, Installation::hub()?, Installation::hub()?],
        tempfile::tempdir()?,
    );
    let [first, others @ ..] = &mut hubs;
    for hub in others {
        first.add_hub(hub).await?;
    }
    let history = History::make(&hubs[0], &folder.path().join("backup")).await?;
    let has_all = |peer: &serde_json::Value| peer["forums"] == 6 && peer["files"] == 4;
    hubs[0]
        .until("three copies of everything", "peers", |said| (0..3).all(|at| has_all(&said["peers"][at])))
        .await;
    let intact = [0, 1, 2].map(|at| folder.path().join(at.to_string()));
    for (hub, intact) in hubs.iter_mut().zip(&intact) {
        hub.kill().await?;
        copy_folder(&hub.data_dir(), intact)?;
    }
    // The first hub still has the flags of a standalone server, and must not get its advice.
    for (file, harm) in cases(&intact[0], 37, |_| true)? {
        hubs.iter().zip(&intact).try_for_each(|(hub, intact)| copy_folder(intact, &hub.data_dir()))?;
        harm.strike(&hubs[0].data_dir().join(&file))?;
        let case = format!("three hubs: {} {harm:?}", file.display());
        println!("{case}: {}", heal_group(&mut hubs, &history, &file).await.context(case.clone())?);
    }
    Ok(())
}

async fn heal_group(hubs: &mut [Installation; 3], history: &History, file: &Path) -> Result<&'static str> {
    let [damaged, second, third] = hubs;
    for hub in [&mut *second, &mut *third] {
        hub.start("")?;
    }
    second.ready().await;
    third.ready().await;
    let is_stranger = async {
        while !second
            .hubctl("--json status")
            .await
            .is_ok_and(|said| said.out.contains("another --group-secret"))
        {
            tokio::time::sleep(std::time::Duration::from_millis(500)).await;
        }
    };
    let started = tokio::select! {
        started = damaged.starts() => Some(started?),
        () = is_stranger => None,
    };
    let complaint = damaged.log().lines().last().unwrap_or_default().to_owned();
    let (mut new, mut how) = (Installation::hub()?, "healed by itself");
    let healed = match started {
        Some(true) => damaged,
        Some(false) if complaint.contains("delete it") => {
            std::fs::remove_file(damaged.data_dir().join(file))?;
            ensure!(damaged.starts().await?, "{}", damaged.log());
            how = "deleted the file";
            damaged
        }
        Some(false) | None => {
            match started {
                Some(_) => ensure!(
                    complaint.contains("hubctl hub remove") && !complaint.contains("recover --"),
                    "{complaint}"
                ),
                None => damaged.kill().await?,
            }
            let refused = damaged.run("recover").await?;
            ensure!(refused.code == Some(1) && refused.err.contains("hubctl hub remove"), "{refused:?}");
            eventually("removed", PATIENCE, || second.done("hub remove h1 --yes")).await;
            second.done("peer remove anchor-h1 --yes").await?;
            second.add_hub(&mut new).await?;
            how = "replaced the hub";
            &mut new
        }
    };
    history.assert_healed(healed, Kept::Everything).await?;
    for hub in [healed, second, third] {
        hub.kill().await?;
    }
    Ok(how)
}
