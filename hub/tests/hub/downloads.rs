//! Downloads from a hub as it ships, with peers that hand messages out by their ids, and older ones that do not know how.

use std::sync::Arc;

use loop_proto::v1::{self, rows_request::Kind};

use crate::{
    health::ctl,
    lone_hub::{Answers, LoneHub, Volunteer, eventually},
    search::{having, import},
};

/// Answers whatever is asked of a forum with its newest messages, as before there were downloads.
fn older() -> Answers {
    Arc::new(|kind| {
        let Kind::Forum(asked) = kind else { return None };
        let forum = Some(v1::ForumStored { id: asked.forum_id, ..Default::default() });
        Some(v1::RowsReply { as_of: u64::MAX, forum, complete: true, ..Default::default() })
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn an_older_replica_is_passed_over_and_where_there_is_no_other_that_is_said() {
    let dir = tempfile::tempdir().unwrap();
    let hub = LoneHub::start(dir.path()).await;
    let _older = Volunteer::join_with(&hub, "older", older()).await;
    let knowing = Volunteer::join_with(&hub, "knowing", having(3001..5101, true)).await;
    eventually(|| async {
        let (_, peers) = ctl(&hub, "peers --json").await;
        if peers.matches("\"connected_to_hub\": 1").count() == 2 { Ok(()) } else { Err(peers) }
    })
    .await;
    import(&hub, "ajps_test", 3001..5101).await;
    let download = "/download?uniqueFeedbackId=ajps_test&ses=abc";
    let first = eventually(|| async {
        let (status, body) = hub.get(download).await;
        if body.contains("\"id\"") { Ok(body) } else { Err(format!("{status} {body}")) }
    })
    .await;
    assert_eq!(first.matches("\"id\"").count(), 2000);
    assert!(first.starts_with(r#"{"res":[{"id":"3001","text":"Ann: coffee 3001","#), "{first}");
    assert!(first.ends_with(r#""ses":"abc","more":true}"#));
    // Somebody else, who has not asked as often.
    let other = "/download?uniqueFeedbackId=ajps_test&ses=xyz";
    let (_, rest) = hub.get(&format!("{other}&from_id=5000")).await;
    assert_eq!(rest.matches("\"id\"").count(), 100);
    assert!(rest.contains(r#""id":"5100""#) && rest.ends_with(r#""more":false}"#), "{rest}");

    drop(knowing);
    eventually(|| async {
        let (status, body) = hub.get(other).await;
        let is_said = status == 503 && body.contains("try again in a few minutes");
        if is_said { Ok(()) } else { Err(format!("{status} {body}")) }
    })
    .await;
    hub.stop().await;
}
