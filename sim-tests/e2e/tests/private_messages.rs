//! No private text is in any byte that a volunteer receives or stores.
//!
//! Each volunteer talks to the hub without TLS, through a wire that keeps all bytes. One of them runs a real PHP server.
//! `OLD_PROGRAMS=DIR` has another one run the peer of a release, 1.0.0 or later; `make private` does that.
//!
//! The markers consist of small letters, so they look the same in a form, in JSON, in markup and in SQL. Public controls show that
//! neither records, nor requests, nor copies are compressed or encoded in a way that would hide a marker.

use std::{env, path::PathBuf};

use anyhow::{Context, Result, anyhow, ensure};
use futures::future::try_join_all;
use loop_sim_tests::{
    expect::{eventually, unique},
    images::{fetch, noise, upload},
    installation::{Installation, PATIENCE},
    replica,
    site::{Person, Response},
    stories::tell,
    wire::Wire,
};
use serde_json::{Value, json};

use crate::{
    archive::{start_hub_for_taps, tap},
    desks::{conversations, create_desk},
    erasure::files_with,
    own_server::OwnServer,
};

/// Every private text has this word.
const PRIVATE: &str = "betweenus";
/// Public texts have this one.
const PUBLIC: &str = "foreverybody";
/// The digits of an exact location.
const PLACE: [(&str, &str); 2] = [("lat", "48.8583701"), ("lon", "2.2944813")];

/// A peer whose connections are recorded.
struct Volunteer {
    peer: Installation,
    wire: Wire,
}

impl Volunteer {
    /// Joins while the hub has no forum, so the wire misses nothing.
    async fn join(hub: &Installation, name: &str, flags: &str, programs: Option<PathBuf>) -> Result<Self> {
        let peer =
            hub.add_peer(&format!("--owner {name}"), &format!("--name {name} {flags}"), programs).await?;
        let (peer, wire) = tap(hub, peer).await?;
        Ok(Self { peer, wire })
    }

    fn stores(&self, bytes: &[u8]) -> bool {
        !files_with(&self.peer.data_dir(), bytes).is_empty()
    }

    /// The markup of a message, as this peer stores it.
    fn markup(&self, id: u64) -> Result<String> {
        let query = format!("SELECT var_shouted_processed FROM tbl_ssshout WHERE int_ssshout_id = {id}");
        Ok(replica::open(&self.peer.data_dir())?.query_row(&query, [], |row| row.get(0))?)
    }
}

/// A standalone server with three volunteers, and the people who use it.
struct Server {
    hub: Installation,
    /// The first has the PHP server, and the second may be old. The third gets its forums only by moves.
    volunteers: [Volunteer; 3],
    /// How many of them hold the open forum.
    holders: usize,
    php: OwnServer,
    owner: Person,
    ann: Person,
    ben: Person,
    desk: String,
    site: String,
    /// A forum of that site which everybody may read.
    forum: String,
    /// All that no volunteer may have.
    secrets: Vec<Vec<u8>>,
    /// Who must be able to read which text in which forum.
    readable: Vec<(Person, String, String)>,
}

#[tokio::test(flavor = "multi_thread")]
async fn volunteers_neither_receive_nor_store_private_text() -> Result<()> {
    let mut server = Server::start().await?;
    tell("private posts on AtomJump's route", server.posts_by_form()).await;
    tell("private posts in JSON, and their changes", server.posts_by_json()).await;
    tell("posts that conflict", server.conflicts()).await;
    tell("a desk that volunteers hold", server.desk()).await;
    tell("a held message in a forum with a password", server.held_behind_password()).await;
    tell("a swapped ciphertext is repaired", server.repair()).await;
    tell("all forums move from the anchor to a volunteer", server.moves()).await;
    tell("a hub without a cache reads and searches volunteers' copies", server.reads_after_restart()).await;
    Ok(())
}

impl Server {
    async fn start() -> Result<Self> {
        let php = OwnServer::start().await?;
        // The PHP peer is the primary of its forums, so it executes all that peers may execute.
        let hub = start_hub_for_taps("--plugin-peers p2 --takeover-ms 5000").await?;
        let with_php =
            format!("--backend php --mysql-url {} --php-url http://{}/loop-server", php.url, php.address);
        let volunteers = [
            Volunteer::join(&hub, "pia", &with_php, None).await?,
            Volunteer::join(&hub, "olaf", "", env::var_os("OLD_PROGRAMS").map(Into::into)).await?,
            Volunteer::join(&hub, "nina", "", None).await?,
        ];
        hub.until("all are connected", "status", |said| said["connected_peers"] == 4).await;
        hub.done("peer pause nina").await?;

        let owner = Person::with_account(&hub.url, "Olga", 1).await?;
        let desk = create_desk(&owner).await?;
        let site = owner.create_site(json!({"allow_floods": true, "hold_words": ["casino"]})).await?;
        let forum = format!("{site}/chat");
        let ann = Person::new(&hub.url, "Ann", 2)?;
        let ben = Person::new(&hub.url, "Ben", 3)?;
        ben.post(&forum, &format!("{PUBLIC}first")).await?;
        eventually("the PHP executes public posts", PATIENCE, || async {
            ann.post(&forum, PUBLIC).await?;
            ensure!(php.executed() > 0, "it has executed nothing");
            Ok(())
        })
        .await;
        ensure!(volunteers[0].wire.has(format!("message={PUBLIC}").as_bytes()), "the wire hides requests");

        let secrets = [PRIVATE, PLACE[0].1, PLACE[1].1].map(Vec::from).into();
        Ok(Self {
            hub,
            volunteers,
            holders: 2,
            php,
            owner,
            ann,
            ben,
            desk,
            site,
            forum,
            secrets,
            readable: Vec::new(),
        })
    }

    /// Makes a private text, which this reader must find at the end.
    fn text_for(&mut self, reader: &Person, forum: &str, label: &str) -> String {
        let text = format!("{PRIVATE}{label}");
        self.readable.push((reader.clone(), forum.to_owned(), text.clone()));
        text
    }

    /// Makes such a text for Ben, in the open forum.
    fn text_for_ben(&mut self, label: &str) -> String {
        self.text_for(&self.ben.clone(), &self.forum.clone(), label)
    }

    /// Uploads an image whose name and bytes are secrets, and returns its address.
    async fn private_image(&mut self, seed: u64) -> Result<String> {
        let url =
            upload(&self.hub.url, &self.ann.session, &noise(seed)?).await.map_err(|told| anyhow!(told))?;
        let name = url.trim_end_matches(".jpg").rsplit('/').next().context("no name")?;
        self.secrets.push(name.into());
        self.secrets.push(fetch("", &url).await?);
        Ok(url)
    }

    async fn posts_by_form(&mut self) -> Result<()> {
        let plain = self.text_for_ben("form");
        let typed = self.text_for_ben("typed");
        let for_staff = self.text_for(&self.owner.clone(), &self.forum.clone(), "staff");
        let Self { ann, ben, forum, .. } = &*self;
        let address = format!("192.1.1.1:{}", ben.user().await?);
        let to_ben = ("whisper_to", address.as_str());
        say(ann, forum, &plain, &[to_ben, PLACE[0], PLACE[1]]).await?;
        say(ann, forum, PUBLIC, &PLACE).await?;
        say(ann, forum, &for_staff, &[("whisper_to", "site"), ("whisper_site", "site")]).await?;

        // AtomJump's page sends the first letters with a typing notice, also before a recipient is chosen.
        let notice = say(ann, forum, PRIVATE, &[("typing", "on")]).await?.json()["sid"].as_u64();
        let notice = notice.context("no typing notice")?.to_string();
        say(ann, forum, PRIVATE, &[to_ben, ("typing", "on"), ("shout_id", &notice)]).await?;
        say(ann, forum, &typed, &[to_ben, ("shout_id", &notice)]).await?;

        // These need not become messages, but their requests are private too.
        ann.say(forum, &format!("{PRIVATE}finished"), &[to_ben, ("shout_id", &notice)]).await?;
        ann.say(forum, &format!("{PRIVATE}checksum"), &[to_ben, ("cs", "1")]).await?;
        self.assert_no_leak().await
    }

    async fn posts_by_json(&mut self) -> Result<()> {
        let edited = self.text_for_ben("edited");
        let reply = self.text_for_ben("reply");
        let with_image = format!("{} {}", self.text_for_ben("image"), self.private_image(1).await?);
        let Self { ann, ben, forum, .. } = &*self;
        let to = ben.user().await?;
        let typing = ann.call("POST typing", json!({"forum": forum})).await?["typing_id"].take();
        let id = send(ann, json!({"forum": forum, "text": PRIVATE, "to": to, "typing_id": typing})).await?;
        ann.call(&format!("PATCH messages/{id}?forum={forum}"), json!({"text": edited})).await?;
        ben.call(&format!("PUT messages/{id}/reactions/👍?forum={forum}"), "").await?;
        send(ben, json!({"forum": forum, "text": reply, "reply_to": id})).await?;
        send(ann, json!({"forum": forum, "text": with_image, "to": to})).await?;

        let regret = send(ann, json!({"forum": forum, "text": format!("{PRIVATE}regret"), "to": to})).await?;
        ann.call(&format!("DELETE messages/{regret}?forum={forum}"), "").await?;
        self.assert_no_leak().await
    }

    /// Each post changes the session's name, on which the other drafts rest. The public ones are open tasks meanwhile.
    async fn conflicts(&mut self) -> Result<()> {
        let to = self.ben.user().await?;
        let mut posts = Vec::new();
        for name in ["a", "b", "c", "d", "e", "f"] {
            let text = self.text_for_ben(&format!("conflict{name}"));
            posts.push(json!({"forum": self.forum, "text": text, "name": name, "to": to}));
            posts.push(json!({"forum": self.forum, "text": format!("{PUBLIC}{name}"), "name": name}));
        }
        try_join_all(posts.into_iter().map(|post| send(&self.ann, post))).await?;
        self.assert_no_leak().await
    }

    /// A desk is confined at first. Its conversation begins then, and goes on when volunteers have it.
    async fn desk(&mut self) -> Result<()> {
        let desk = self.desk.clone();
        let forum = format!("{desk}/chat");
        let ann = self.ann.clone();
        ann.write(&forum, &self.text_for(&ann, &forum, "confined")).await?;
        self.hub.done(&format!("confine site {desk} --off")).await?;

        let question =
            format!("{} {}", self.text_for(&ann, &forum, "question"), self.private_image(2).await?);
        let id = send(&ann, json!({"forum": forum, "text": question})).await?;
        self.wait_for_copies(id).await;
        let conversation = conversations(&self.owner, &desk).await?[0].take();
        let answer = self.text_for(&ann, &forum, "answer");
        send(
            &self.owner,
            json!({"forum": conversation["forum"], "text": answer, "to": conversation["user_id"]}),
        )
        .await?;
        self.assert_no_leak().await
    }

    /// Such a forum's messages are private without having a recipient.
    async fn held_behind_password(&mut self) -> Result<()> {
        self.hub.done("confine passwords --off").await?;
        let forum = format!("{}/locked", self.site);
        let id = self.owner.write(&forum, PUBLIC).await?;
        self.wait_for_copies(id).await;
        let email = self.owner.email();
        confirm(
            &mut self.owner,
            &[("passcode", &forum), ("email-opt", &email), ("setforumpassword", "sesame")],
        )
        .await?;
        let mut cleo = Person::new(&self.hub.url, "Cleo", 4)?;
        confirm(&mut cleo, &[("passcode", &forum), ("forumpasscheck", "sesame")]).await?;

        send(&cleo, json!({"forum": forum, "text": self.text_for(&cleo, &forum, "locked")})).await?;
        let held = format!("{} casino", self.text_for(&cleo, &forum, "held"));
        assert_eq!(cleo.say(&forum, &held, &[]).await?.verdict(), "HELD");
        let item = self.owner.inbox(&self.site).await?[0]["id"].take();
        self.owner.act(&self.site, "", json!({"approve": {"id": item}})).await?;
        self.assert_no_leak().await
    }

    async fn repair(&mut self) -> Result<()> {
        let to = self.ben.user().await?;
        let mut ids = Vec::new();
        for label in ["repaired", "intact"] {
            let text = self.text_for_ben(label);
            ids.push(send(&self.ann, json!({"forum": self.forum, "text": text, "to": to})).await?);
        }
        self.wait_for_copies(ids[1]).await;

        let olaf = &self.volunteers[1];
        let original = olaf.markup(ids[0])?;
        let swap =
            format!("UPDATE tbl_ssshout SET var_shouted_processed = ?1 WHERE int_ssshout_id = {}", ids[0]);
        assert_eq!(replica::open(&olaf.peer.data_dir())?.execute(&swap, [olaf.markup(ids[1])?])?, 1);
        self.hub.hubctl("check").await?;
        eventually("the row is repaired", PATIENCE, || async {
            ensure!(olaf.markup(ids[0])? == original, "it is still the other one");
            Ok(())
        })
        .await;
        self.assert_no_leak().await
    }

    async fn moves(&mut self) -> Result<()> {
        let control = format!("{PUBLIC}first").into_bytes();
        let nina = &self.volunteers[2];
        ensure!(!nina.wire.has(&control), "the third volunteer has had the forum all along");
        self.hub.done("peer resume nina").await?;
        self.hub.hubctl("peer drain p1").await?;
        self.hub.until("only volunteers have forums", "peers", |said| said["peers"][0]["forums"] == 0).await;
        eventually("the third volunteer has the forum", PATIENCE, || async {
            ensure!(nina.wire.has(&control) && nina.stores(&control), "a copy hides its texts");
            Ok(())
        })
        .await;
        self.holders = 3;
        self.assert_no_leak().await
    }

    async fn reads_after_restart(&mut self) -> Result<()> {
        for volunteer in &mut self.volunteers {
            volunteer.peer.kill().await?;
        }
        self.hub.kill().await?;
        self.hub.start("")?;
        eventually("the hub answers", PATIENCE, || self.ben.user()).await;

        // Without a cache and a peer, the hub cannot execute this. It must not leave the request to a peer.
        let text = self.text_for_ben("outbox");
        let post = json!({"forum": self.forum, "text": text, "to": self.ben.user().await?});
        let answer = self.ann.api("POST messages", &post).await?;
        ensure!(answer.status == 503, "{answer:?}");
        for volunteer in &mut self.volunteers {
            volunteer.peer.start("")?;
        }
        eventually("all are connected", PATIENCE, || async {
            let status = self.hub.hubctl("--json status").await?.json()?;
            ensure!(status["connected_peers"] == 4, "{status}");
            Ok(())
        })
        .await;
        send(&self.ann, post).await?;

        for (reader, forum, text) in &self.readable {
            for route in ["messages?limit=500".to_owned(), format!("search?q={text}")] {
                let line = format!("GET {route}&forum={forum}");
                eventually("the text is found", PATIENCE, || async {
                    let page = reader.call(&line, "").await?;
                    ensure!(page["messages"].to_string().contains(text), "{line} lacks {text}: {page}");
                    Ok(())
                })
                .await;
            }
        }
        eventually("the conversation is found", PATIENCE, || async {
            let search = json!({"search_conversations": {"q": format!("{PRIVATE}question")}});
            let found = self.owner.act(&self.desk, "", search).await?;
            ensure!(found["conversations"][0].is_object(), "the desk's search finds nothing: {found}");
            Ok(())
        })
        .await;
        self.assert_no_leak().await
    }

    /// Waits until the first two volunteers have a message.
    async fn wait_for_copies(&self, id: u64) {
        for volunteer in &self.volunteers[..2] {
            eventually("a volunteer has the message", PATIENCE, || async { volunteer.markup(id) }).await;
        }
    }

    /// Searches all that volunteers have got, once a new public text is found there. They follow the log in its order.
    async fn assert_no_leak(&self) -> Result<()> {
        let control = unique(PUBLIC);
        send(&self.ben, json!({"forum": self.forum, "text": control})).await?;
        eventually("the public control is found", PATIENCE, || async {
            for volunteer in &self.volunteers[..self.holders] {
                ensure!(volunteer.wire.has(control.as_bytes()), "not on a wire");
                ensure!(volunteer.stores(control.as_bytes()), "not in a peer's files");
            }
            ensure!(self.php.has_bytes(&control), "not in AtomJump's tables");
            Ok(())
        })
        .await;

        ensure!(!self.php.has_bytes(PRIVATE), "AtomJump's tables have a private text");
        for volunteer in &self.volunteers {
            let name = volunteer.peer.flag("--name").context("no name")?;
            let log = volunteer.peer.log();
            let mut connections = log.lines().filter(|line| line.contains(" connected hub=")).peekable();
            ensure!(connections.peek().is_some(), "{name} has logged no connection: {log}");
            ensure!(
                connections.all(|line| line.contains(&volunteer.wire.addr.to_string())),
                "{name} has bypassed its wire: {log}"
            );
            for secret in &self.secrets {
                let shown = String::from_utf8_lossy(secret);
                ensure!(!volunteer.wire.has(secret), "{name} has received {shown:.40}");
                ensure!(!volunteer.stores(secret), "{name} stores {shown:.40}");
            }
        }
        Ok(())
    }
}

/// Posts a message, and returns its id. Like the chat's outbox, it tries again while the hub cannot write it.
async fn send(author: &Person, mut post: Value) -> Result<u64> {
    post["idempotency_key"] = unique("key").into();
    let answer = eventually("a final answer", PATIENCE, || async {
        let answer = author.api("POST messages", &post).await?;
        ensure!(![503, 504].contains(&answer.status), "{answer:?}");
        Ok(answer)
    })
    .await;
    answer.json()["id"].as_u64().with_context(|| format!("{post}: {answer:?}"))
}

/// Posts on AtomJump's route, and tries again while the hub cannot write it.
async fn say(author: &Person, forum: &str, text: &str, more: &[(&str, &str)]) -> Result<Response> {
    eventually("a final answer", PATIENCE, || async {
        match author.say(forum, text, more).await {
            Ok(answer) if answer.status == 503 => Err(anyhow!("{answer:?}")),
            outcome => Ok(outcome),
        }
    })
    .await
}

/// Sends AtomJump's form of options, and goes on in the new session if there is one.
async fn confirm(person: &mut Person, fields: &[(&str, &str)]) -> Result<()> {
    let answer = person.form("confirm.php", fields, &[]).await?;
    ensure!(answer.status == 200, "{answer:?}");
    if !answer.header("loop-session").is_empty() {
        answer.header("loop-session").clone_into(&mut person.session);
    }
    Ok(())
}
