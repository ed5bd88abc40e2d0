//! The site's forums are on one volunteer, who sleeps now and then. People write meanwhile, and some are erased before it wakes.
//!
//! Their waiting posts must not be shown even for a moment, and those of the others must all arrive.

use anyhow::{Context, Result, ensure};
use futures::future::try_join_all;
use loop_sim_tests::site::Response;
use rand::{RngExt, seq::SliceRandom};
use serde_json::json;

use super::{
    reference::{Exit, Kind, Message, OWNER, To, Who},
    world::{World, items, text},
};

const STEPS_IN_A_DAY: usize = 10;

/// What can happen to somebody whose post waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Deletion {
    ByOperator,
    ByThemselves,
    KeepingMessages,
    ByModerator,
}

impl World {
    /// Sends a post. Its text is its idempotency key, so sending it again is a retry.
    async fn send(&self, post: &Message, typing_id: u64) -> Result<Response> {
        let author = self.client(post.author);
        let body = json!({"forum": self.forums[post.forum], "text": post.text, "name": author.name, "typing_id": typing_id});
        author.api_with("POST messages", &[("idempotency-key", post.text.as_str())], body.to_string()).await
    }

    /// Draws a post for everybody who may write. Some begin it now with a typing notice, whose id comes with the post.
    async fn begin_posts(&mut self) -> Result<Vec<(Message, u64)>> {
        let authors: Vec<Who> =
            self.present().map(|(who, _)| who).filter(|who| self.model.ban_of(*who).is_none()).collect();
        let mut posts = Vec::new();
        for author in authors {
            let forum = self.random.random_range(0..2);
            let mut typing_id = 0;
            if self.chance(40) {
                let notice = json!({"forum": self.forums[forum], "name": self.client(author).name});
                typing_id = self.client(author).call("POST typing", notice).await?["typing_id"]
                    .as_u64()
                    .context("no id")?;
            }
            let text = self.marker("waiting", "");
            posts.push((
                Message { id: 0, forum, author, to: To::Everybody, text, reactions: [].into() },
                typing_id,
            ));
        }
        Ok(posts)
    }

    async fn carry_out(&mut self, deletion: Deletion, who: Who) -> Result<()> {
        let user_id = self.model.people[who].user;
        match deletion {
            Deletion::ByOperator => {
                self.hub.done(&format!("erase user u{user_id} --yes")).await?;
                self.model.leave(who, Exit::Erased);
            }
            Deletion::ByThemselves => {
                self.act(who, 0, json!({"erase_self": {}})).await?;
                self.model.leave(who, Exit::Erased);
            }
            Deletion::KeepingMessages => {
                self.act(who, 0, json!({"erase_self": {"keep_messages": true}})).await?;
                self.model.leave(who, Exit::KeptMessages);
            }
            Deletion::ByModerator => {
                self.act(OWNER, 0, json!({"delete_messages": {"user_id": user_id}})).await?;
                self.model.purge(who);
                self.clients[who].1 = None;
            }
        }
        Ok(())
    }

    async fn night(&mut self) -> Result<()> {
        let mut posts = self.begin_posts().await?;
        self.volunteer.as_mut().context("no volunteer")?.kill().await?;
        for answer in try_join_all(posts.iter().map(|(post, typing_id)| self.send(post, *typing_id))).await? {
            ensure!(answer.json()["code"] == "PENDING", "the post does not wait: {answer:?}");
        }

        let mut deletions = vec![
            Deletion::ByOperator,
            Deletion::ByThemselves,
            Deletion::KeepingMessages,
            Deletion::ByModerator,
        ];
        deletions.shuffle(&mut self.random);
        posts.shuffle(&mut self.random);
        let mut kept = Vec::new();
        let mut gone = Vec::new();
        for (post, typing_id) in posts {
            let author = self.model.people[post.author].clone();
            let deletion = deletions.pop_if(|_| !author.is_staff && author.kind != Kind::Bot);
            if let Some(deletion) = deletion {
                println!("{deletion:?} while {post:?} waits, with the notice {typing_id}");
                self.carry_out(deletion, post.author).await?;
                gone.extend((deletion != Deletion::ByModerator).then_some(author.kind));
            }
            if matches!(deletion, None | Some(Deletion::KeepingMessages)) {
                kept.push(post);
            } else {
                let retry = self.send(&post, typing_id).await?;
                ensure!((400..500).contains(&retry.status), "the retry is not refused: {retry:?}");
            }
        }

        // What is no open task cannot be published, not even for a moment.
        let open = self.hub.done("tasks").await?;
        ensure!(items(&open["tasks"]).count() == kept.len(), "only {kept:?} should wait: {open}");
        self.wake(kept).await?;
        for kind in gone {
            self.arrive(kind, None).await?;
        }
        Ok(())
    }

    async fn wake(&mut self, waiting: Vec<Message>) -> Result<()> {
        self.volunteer.as_mut().context("no volunteer")?.start("")?;
        self.hub.until("all tasks are answered", "tasks", |open| open["tasks"] == json!([])).await;
        for post in waiting {
            let line = format!("GET messages?forum={}&limit=500", self.forums[post.forum]);
            let page = self.client(OWNER).call(&line, "").await?;
            let shown = items(&page["messages"]).find(|shown| text(&shown["text"]) == post.text);
            let id =
                shown.and_then(|shown| shown["id"].as_u64()).with_context(|| format!("{post:?} is lost"))?;
            self.model.messages.push(Message { id, ..post });
        }
        self.settle().await?;
        self.search_files().await
    }
}

pub async fn run(seed: u64, steps: usize) -> Result<()> {
    let mut world = World::new(seed).await?;
    world.volunteer = Some(world.hub.add_volunteer("sleeper").await?);
    world.hub.until("it is connected", "peers", |all| !all["peers"][1]["connected_to_hub"].is_null()).await;
    // The anchor gets no new forum, and the hub executes no write itself.
    world.hub.done("peer pause p1").await?;
    world.hub.done("bounds set drafting=0").await?;
    for forum in &world.forums {
        world.client(OWNER).call("POST typing", json!({"forum": forum})).await?;
    }

    for step in 1..=steps {
        if let Some(done) = world.step().await? {
            println!("seed {seed}, step {step}: {done}");
            world.settle().await?;
        }
        if step % STEPS_IN_A_DAY == 0 {
            world.night().await?;
        }
    }
    Ok(())
}
