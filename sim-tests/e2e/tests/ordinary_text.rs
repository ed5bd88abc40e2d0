//! What people type is kept whole or refused with the limit, and is compared as they mean it.

use std::time::Duration;

use anyhow::Result;
use loop_sim_tests::{
    client::{CallFailure, Commit, Visitor},
    expect::eventually,
    installation::{Installation, PATIENCE},
    texts::{check_all, post_all, random_texts, search},
};

use crate::accounts::says;

#[tokio::test(flavor = "multi_thread")]
async fn any_text_comes_back_as_typed_also_after_a_restart_and_from_a_backup() -> Result<()> {
    let (mut hub, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let mut texts = random_texts(36, 40);
    texts.extend(["😀", "<a", "&a"].map(|piece| piece.repeat(3996 / piece.chars().count()) + " end"));
    post_all(&hub.url, "ajps_any", &texts).await?;
    check_all(&hub.url, "ajps_any", &texts).await?;
    // Now the rows come from the peer, and are checked.
    hub.kill().await?;
    hub.start("")?;
    hub.ready().await;
    check_all(&hub.url, "ajps_any", &texts).await?;

    let backup = folder.path().join("backup").display().to_string();
    hub.done(&format!("backup {backup}")).await?;
    let other = Installation::standalone().await?;
    other.done(&format!("restore --drill {backup}")).await?;
    check_all(&other.url, "ajps_any", &texts).await
}

#[tokio::test(flavor = "multi_thread")]
async fn text_above_a_limit_is_refused_with_the_limit() -> Result<()> {
    let hub = Installation::standalone().await?;
    let ann = Visitor::arrive(&hub.url, "ajps_limits").await?;
    let (message, name) = ("é".repeat(4001), "n".repeat(101));
    let too_long = [
        (Commit::new(1, &message), "the message has 4001 characters, and the limit is 4000"),
        (
            Commit { your_name: &name, ..Commit::new(2, "hi") },
            "the name has 101 characters, and the limit is 100",
        ),
    ];
    for (commit, reason) in too_long {
        let refused = ann.commit(&hub.url, &commit).await;
        assert!(
            matches!(&refused, Err(CallFailure::Status { status: 413, body, .. }) if body.contains(reason)),
            "{refused:?}"
        );
    }
    let title = says(&hub.url, &ann, &[("setforumtitle", &"t".repeat(256))]).await.unwrap_err().to_string();
    assert!(title.contains("the title has 256 characters, and the limit is 255"), "{title}");
    let posted = hub.hubctl(&format!("forum post ajps_limits {message}")).await?;
    assert!(posted.code != Some(0) && posted.err.contains("4000"), "{posted:?}");
    assert_eq!(ann.messages(&hub.url, 25).await?, []);

    ann.commit(&hub.url, &Commit { your_name: "Ann <ann@x.org>", ..Commit::new(3, "hi") }).await?;
    assert_eq!(search(&hub.url, "ajps_limits", "hi").await?, ["Ann ＜ann@x.org>: hi"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn repetitions_are_kept_and_resends_are_not() -> Result<()> {
    let hub = Installation::standalone().await?;
    let ann = Visitor::arrive(&hub.url, "ajps_ok").await?.patient_for(Duration::from_secs(60));
    for msg_id in (1..=8).chain([8, 3]) {
        ann.commit(&hub.url, &Commit::new(msg_id, "ok")).await?;
    }
    assert_eq!(ann.messages(&hub.url, 25).await?.len(), 8);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn search_and_logins_ignore_how_text_is_encoded() -> Result<()> {
    let hub = Installation::standalone().await?;
    post_all(&hub.url, "ajps_mean", &["İzmir", "café", "re\u{301}sume\u{301}"].map(str::to_owned)).await?;
    for (words, found) in [("izmir", "İzmir"), ("CAFE", "café"), ("résumé", "re\u{301}sume\u{301}")] {
        assert_eq!(search(&hub.url, "ajps_mean", words).await?, [format!("Zoë: {found}")]);
    }
    let log_in = async |address, password| {
        let visitor = Visitor::arrive(&hub.url, "ajps_mean").await?;
        says(&hub.url, &visitor, &[("email-opt", address), ("pd", password), ("email_modified", "false")])
            .await
    };
    let made = eventually("an account", PATIENCE, || log_in("ann@müller.example", "café au lait")).await;
    assert!(made.starts_with("NEW_USER,"), "{made}");
    for address in ["Ann@mu\u{308}ller.example", "ann@xn--mller-kva.example"] {
        assert_eq!(log_in(address, "cafe\u{301} au lait").await?, made.replace("NEW_USER", "LOGGED_IN"));
    }
    assert_eq!(log_in("ann@müller.example", "cafe au lait").await?, "INCORRECT_PASS");
    let refusal = log_in("jürgen@example.org", "correct horse").await.unwrap_err().to_string();
    assert!(refusal.contains("only ASCII characters before its @"), "{refusal}");
    Ok(())
}
