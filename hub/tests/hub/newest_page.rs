//! The newest page of a forum is made from the window alone if it can be, and must still name whom any other page would name.

use std::sync::Arc;

use loop_proto::v1;
use serde_json::Value;

use crate::{
    lone_hub::{Answers, LoneHub, Volunteer, eventually},
    search::{IMPORTED_USER, having, import_with, message},
};

/// The newest message mentions Olga, whose only message is among the recent ones, but not on the newest page.
fn with_mention(forum: u32, id: u32) -> v1::MessageStored {
    let plain = message(forum, id);
    match id {
        3450 => v1::MessageStored {
            author_id: Some(IMPORTED_USER),
            author_name: "Olga".into(),
            text: "Olga: tea".into(),
            ..plain
        },
        3599 => v1::MessageStored { text: "Ann: hello @Olga".into(), ..plain },
        _ => plain,
    }
}

async fn messages(hub: &LoneHub, more: &str) -> Value {
    eventually(|| async {
        let (status, body) = hub.get(&format!("/api/v1/messages?forum=ajps_old{more}")).await;
        let page: Value = serde_json::from_str(&body).unwrap_or_default();
        if status == 200 { Ok(page["messages"].clone()) } else { Err(format!("{status} {body}")) }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mention_is_resolved_in_an_uncached_and_in_a_cached_list() {
    let dir = tempfile::tempdir().unwrap();
    let plain = having(3000..3600, true);
    let answers: Answers = Arc::new(move |kind| {
        let mut reply = plain(kind)?;
        reply.messages.iter_mut().for_each(|row| *row = with_mention(row.forum_id, row.id));
        Some(reply)
    });
    let hub = LoneHub::start(dir.path()).await;
    let volunteer = Volunteer::join_with(&hub, "attic", answers.clone()).await;
    import_with(&hub, "ajps_old", 3000..3600, with_mention).await;
    drop(volunteer);
    hub.stop().await;

    let hub = LoneHub::start(dir.path()).await;
    let _volunteer = Volunteer::join_with(&hub, "attic", answers).await;
    let uncached = messages(&hub, "").await;
    assert_eq!(uncached[0]["mentions"][0]["id"], IMPORTED_USER, "{uncached}");
    for more in ["", "", "", "&before=4000"] {
        assert_eq!(messages(&hub, more).await, uncached, "{more}");
    }
    hub.stop().await;
}
