//! A hub with a site, its people, and the model beside it; and the comparison of the two.

use std::{collections::BTreeSet, fs};

use anyhow::{Result, ensure};
use loop_sim_tests::{
    images::fetch,
    installation::Installation,
    site::{Person, Response},
};
use rand::{RngExt, SeedableRng, rngs::StdRng, seq::IndexedRandom};
use serde_json::{Value, json};

use super::{
    ciphertexts::decrypt_all,
    reference::{Kind, LISTED, Model, OWNER, Someone, To, Who, line},
};
use crate::{erasure::files_with, sink::Sink, sites::token};

pub struct World {
    pub hub: Installation,
    /// The only peer that holds the forums, if that is not the anchor. Nobody shares images then, because a new one needs the anchor.
    pub volunteer: Option<Installation>,
    pub sink: Sink,
    pub site: String,
    pub forums: [String; 2],
    pub model: Model,
    /// The client of each of the model's people, and the forum and id of their typing notice.
    pub clients: Vec<(Person, Option<(usize, u64)>)>,
    /// Bytes of each of the model's images.
    pub image_bytes: Vec<Vec<u8>>,
    pub random: StdRng,
    markers: Vec<String>,
}

pub fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

impl World {
    pub async fn new(seed: u64) -> Result<Self> {
        let sink = Sink::start().await?;
        // Without room for windows, most requests find their forum uncached.
        let hub = sink.hub_with(if seed % 4 == 3 { "--window-mib 0" } else { "" }).await?;
        let (site, forums, model, clients, image_bytes, markers) = Default::default();
        let mut world = Self {
            hub,
            volunteer: None,
            sink,
            site,
            forums,
            model,
            clients,
            image_bytes,
            random: StdRng::seed_from_u64(seed),
            markers,
        };
        world.arrive(Kind::Account, None).await?;
        world.model.people[OWNER].is_staff = true;
        let settings =
            json!({"hold_words": LISTED, "allow_floods": true, "origins": ["https://shop.example"]});
        world.site = world.client(OWNER).create_site(settings).await?;
        // Its receiver never answers, so all that happens waits in the outbox.
        let topics = json!({"private": true, "held": true, "reports": true, "public": true});
        let webhook = json!({"url": format!("{}/hook/silent", world.sink.url), "topics": topics});
        world.act(OWNER, 0, json!({"create_webhook": webhook})).await?;
        world.forums = ["tea", "cake"].map(|name| format!("{}/{name}", world.site));
        for kind in [Kind::Account, Kind::Account, Kind::SignedOn, Kind::Guest, Kind::Guest, Kind::Bot] {
            world.arrive(kind, None).await?;
        }
        world.client(OWNER).invite(&world.site, world.client(1)).await?;
        world.model.people[1].is_staff = true;
        Ok(world)
    }

    /// A text that no other one contains.
    pub fn marker(&mut self, prefix: &str, suffix: &str) -> String {
        self.markers.push(format!("{prefix}{:05}zq{suffix}", self.markers.len()));
        self.markers[self.markers.len() - 1].clone()
    }

    /// Guests are neighbours, and each has the name of the other one but for a letter that looks the same.
    fn name_of_guest(&mut self) -> String {
        let other = self.model.people.iter().find(|one| one.kind == Kind::Guest && one.exit.is_none());
        let twin = other.and_then(|other| Some(format!("L{}", other.name.strip_prefix('I')?)));
        match twin.filter(|twin| !self.markers.contains(twin)) {
            Some(twin) => {
                self.markers.push(twin.clone());
                twin
            }
            None => self.marker("Ian", ""),
        }
    }

    /// Somebody comes as a new user, with a new identity or with that of an earlier one.
    pub async fn arrive(&mut self, kind: Kind, identity: Option<String>) -> Result<()> {
        let name = if kind == Kind::Guest { self.name_of_guest() } else { self.marker("Name", "") };
        let mut client = Person::new(
            &self.hub.url,
            &name,
            if kind == Kind::Guest { 1 } else { 2 + self.clients.len() as u16 },
        )?;
        let identity = match kind {
            Kind::Guest | Kind::Bot => String::new(),
            Kind::Account | Kind::SignedOn => identity.unwrap_or_else(|| self.marker("id", "@example.org")),
        };
        let user = match kind {
            Kind::Account => client.log_in(&identity).await.map(|()| None)?,
            Kind::Guest => client.call("POST typing", json!({"forum": "lobby"})).await.map(|_| None)?,
            Kind::SignedOn => {
                let key = self.act(OWNER, 0, json!({"show": {}})).await?["sites"][0]["keys"][0].take();
                let reply = client
                    .act(&self.site, "", token(&key, json!({"sub": identity, "name": name}), 600)?)
                    .await?;
                text(&reply["session"]).clone_into(&mut client.session);
                None
            }
            Kind::Bot => {
                client = self.client(OWNER).create_bot(&self.site, &name, "write").await?;
                self.act(OWNER, 0, json!({"show": {}})).await?["sites"][0]["bots"][0]["user_id"].as_u64()
            }
        };
        let user = if let Some(user) = user { user } else { client.user().await? };
        let page = self.marker("page", "");
        self.model.people.push(Someone {
            page,
            contact: String::new(),
            kind,
            user,
            name,
            identity,
            banned_as: String::new(),
            is_staff: false,
            exit: None,
        });
        self.clients.push((client, None));
        Ok(())
    }

    pub fn client(&self, who: Who) -> &Person {
        &self.clients[who].0
    }

    pub fn pick<T: Clone>(&mut self, among: &[T]) -> Option<T> {
        among.choose(&mut self.random).cloned()
    }

    pub fn chance(&mut self, percent: u32) -> bool {
        self.random.random_ratio(percent, 100)
    }

    /// Those who have not left.
    pub fn present(&self) -> impl Iterator<Item = (Who, &Someone)> {
        self.model.people.iter().enumerate().filter(|(_, someone)| someone.exit.is_none())
    }

    pub fn somebody(&mut self, is_fit: impl Fn(Who, &Someone) -> bool) -> Option<Who> {
        let fit: Vec<Who> =
            self.present().filter(|(who, someone)| is_fit(*who, someone)).map(|(who, _)| who).collect();
        self.pick(&fit)
    }

    pub async fn ask(&self, who: Who, forum: usize, action: Value) -> Result<Response> {
        self.client(who)
            .api("POST site", json!({"site": self.site, "forum": self.forums[forum], "action": action}))
            .await
    }

    /// The same for an action that must be done at once.
    pub async fn act(&self, who: Who, forum: usize, action: Value) -> Result<Value> {
        let answer = self.ask(who, forum, action.clone()).await?;
        ensure!(answer.status == 200, "{action}: {answer:?}");
        Ok(answer.json())
    }

    fn deleted_markers(&self) -> impl Iterator<Item = &String> {
        self.markers.iter().filter(|marker| !self.model.has(marker))
    }

    /// Whether everybody sees what the model says.
    pub async fn compare(&self) -> Result<()> {
        let mut read = String::new();
        for (who, someone) in self.present() {
            for (at, forum) in self.forums.iter().enumerate() {
                let page =
                    self.client(who).call(&format!("GET messages?forum={forum}&limit=500"), "").await?;
                let mut messages: Vec<_> = items(&page["messages"]).collect();
                messages.sort_by_key(|message| message["id"].as_u64());
                let (found, expected) =
                    (messages.into_iter().map(line_of).collect::<Vec<_>>(), self.model.list(who, at));
                ensure!(found == expected, "{someone:?} reads {found:#?} in place of {expected:#?}");
            }
            let inbox = self.ask(who, 0, json!({"list_inbox": {}})).await?;
            ensure!((inbox.status == 200) == someone.is_staff, "{someone:?} and the inbox: {inbox:?}");
            let item = |item: &Value| ["kind", "text", "reason"].map(|field| text(&item[field])).join(" ");
            let mut found: Vec<_> = items(&inbox.json()["inbox"]).map(item).collect();
            found.sort();
            let expected = if someone.is_staff { self.model.inbox_of(who) } else { Vec::new() };
            ensure!(found == expected, "{someone:?} has {found:#?} in the inbox, in place of {expected:#?}");
        }
        self.compare_conversations().await?;
        for (at, forum) in self.forums.iter().enumerate() {
            let pinned =
                self.act(OWNER, at, json!({"status": {}})).await?["status"]["pinned_message_id"].take();
            ensure!(pinned == self.model.pinned[at], "{pinned} is pinned");
            // AtomJump's rows have the names in replies.
            read.extend(self.client(OWNER).read(forum).await?);
        }
        for list in ["list_log", "list_bans"] {
            read += &self.act(OWNER, 0, json!({list: {}})).await?.to_string();
        }
        let shown: Vec<_> = self.deleted_markers().filter(|marker| read.contains(*marker)).collect();
        ensure!(shown.is_empty(), "the owner still reads {shown:?}");
        for image in &self.model.images {
            ensure!(
                fetch("", &image.url).await.is_ok() == self.model.is_served(image),
                "wrongly there or gone: {image:?}"
            );
        }
        Ok(())
    }

    async fn compare_conversations(&self) -> Result<()> {
        for is_done in [false, true] {
            let (listed, mut shown) =
                (self.act(OWNER, 0, json!({"list_conversations": {"done": is_done}})).await?, Vec::new());
            for conversation in items(&listed["conversations"]) {
                shown.push(
                    self.act(OWNER, 0, json!({"show_conversation": {"id": conversation["id"]}})).await?,
                );
            }
            let history = |reply| -> (u64, Vec<&str>) {
                let reply: &Value = reply;
                let texts = items(&reply["messages"]).map(|message| text(&message["text"]));
                (reply["conversations"][0]["user_id"].as_u64().unwrap_or(0), texts.collect())
            };
            let (found, expected) =
                (shown.iter().map(history).collect::<Vec<_>>(), self.model.histories(is_done));
            ensure!(found == expected, "the conversations are {found:#?} in place of {expected:#?}");
        }
        Ok(())
    }

    /// Whether a scrub leaves nothing that was deleted in any file, and all else.
    pub async fn search_files(&self) -> Result<()> {
        self.hub.done("erase wait").await?;
        let folder = self.hub.data_dir();
        let page = include_str!("../../../../docs/design/sites.md");
        let inventory = page.split("\n\n").find(|table| table.starts_with("| store |")).unwrap_or_default();
        for store in fs::read_dir(&folder)?.chain(fs::read_dir(folder.join("anchor"))?) {
            let name = store?.file_name().to_string_lossy().into_owned();
            let stem = name.split('.').find(|part| !part.is_empty()).unwrap_or_default();
            ensure!(
                inventory.contains(&format!("`{stem}")),
                "docs/design/sites.md does not say how an erasure reaches {name}"
            );
        }
        let search = |bytes: &[u8]| -> Vec<_> {
            let machines = self.volunteer.iter().chain([&self.hub]);
            machines.flat_map(|machine| files_with(&machine.data_dir(), bytes)).collect()
        };
        let images = self.model.images.iter().zip(&self.image_bytes);
        let images = images.map(|(image, bytes)| (&image.url, &bytes[..], self.model.is_served(image)));
        for (what, bytes, is_kept) in
            self.deleted_markers().map(|marker| (marker, marker.as_bytes(), false)).chain(images)
        {
            let files = search(bytes);
            ensure!(files.is_empty() != is_kept, "{what} is in {files:?}");
        }
        let decrypted = decrypt_all(&self.hub, self.volunteer.as_ref())?;
        for marker in self.deleted_markers() {
            ensure!(!decrypted.contains(marker), "{marker} is in a ciphertext");
        }

        let (public, private): (Vec<_>, Vec<_>) =
            self.model.messages.iter().partition(|message| message.to == To::Everybody);
        for kept in private {
            ensure!(decrypted.contains(&kept.text), "no ciphertext has {kept:?}");
        }
        for kept in public.into_iter().take(3) {
            ensure!(!search(kept.text.as_bytes()).is_empty(), "the search does not find {kept:?}");
        }
        Ok(())
    }
}

fn line_of(message: &Value) -> String {
    let users = |reaction: &Value| items(&reaction["user_ids"]).filter_map(Value::as_u64).collect::<Vec<_>>();
    let reactions: BTreeSet<_> = items(&message["reactions"])
        .flat_map(|reaction| {
            users(reaction).into_iter().map(|user| (text(&reaction["emoji"]).to_owned(), user))
        })
        .collect();
    line(
        message["id"].as_u64().unwrap_or(0),
        text(&message["author"]["name"]),
        text(&message["text"]),
        reactions,
    )
}
