//! Each action draws who does it to what, does it on the hub and in the model, and checks the hub's answer. It returns what it has done;
//! `None`: there was nothing to do it to.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, anyhow, ensure};
use loop_sim_tests::{
    images::{fetch, noise, upload},
    site::{PASSWORD, Response},
};
use rand::RngExt;
use serde_json::{Value, json};

use super::{
    reference::{Exit, Image, Item, Kind, LISTED, Message, Model, OWNER, Outcome, To, Who},
    world::{World, text},
};

type Done = Result<Option<String>>;

/// Ends an action that has nothing to act on.
macro_rules! or_skip {
    ($drawn:expr) => {
        match $drawn {
            Some(drawn) => drawn,
            None => return Ok(None),
        }
    };
}

fn expect(answer: &Response, is_allowed: bool) -> Result<()> {
    ensure!(answer.status == if is_allowed { 200 } else { 403 }, "allowed: {is_allowed}, but {answer:?}");
    Ok(())
}

impl World {
    pub async fn step(&mut self) -> Done {
        let who = or_skip!(self.somebody(|_, _| true));
        let staff = or_skip!(self.somebody(|_, someone| someone.is_staff));
        match self.random.random_range(0..100) {
            0..28 => self.post(who).await,
            28..30 => self.resolve(staff).await,
            30..33 => self.leave_address().await,
            33..39 => self.begin_typing(who).await,
            39..48 => self.edit(who).await,
            48..57 => self.react(who).await,
            57..61 => self.delete(who).await,
            61..67 => self.report(who).await,
            67..70 => self.block(who).await,
            70..73 => self.pin(staff).await,
            73..80 => self.decide(staff).await,
            80..85 => self.ban(staff).await,
            85..90 => self.unban(staff).await,
            90..95 => self.leave().await,
            95..97 => self.change_role().await,
            97..99 => self.change_address().await,
            _ => self.expire().await,
        }
    }

    /// One of the newest messages, so that several actions meet at it.
    fn some_message(&mut self, is_fit: impl Fn(&Message) -> bool) -> Option<Message> {
        let fit: Vec<_> =
            self.model.messages.iter().rev().filter(|message| is_fit(message)).take(4).cloned().collect();
        self.pick(&fit)
    }

    /// A new text: some have a listed word, a new image, or one that its author has shown before.
    async fn compose(&mut self, who: Who) -> Result<String> {
        let mut text = self.marker("text", "");
        if self.chance(25) {
            text = format!("{text} {}", LISTED[0]);
        }
        if self.model.people[who].kind == Kind::Bot || self.volunteer.is_some() || !self.chance(25) {
            return Ok(text);
        }
        let own = self.model.images.iter().filter(|image| image.owner == who && self.model.is_served(image));
        if let Some(url) = own.map(|image| image.url.clone()).next_back().filter(|_| self.chance(40)) {
            return Ok(format!("{text} {url}"));
        }
        let file = noise(self.random.random())?;
        let url =
            upload(&self.hub.url, &self.client(who).session, &file).await.map_err(|told| anyhow!(told))?;
        let served = fetch("", &url).await?;
        self.image_bytes.push(served[served.len() - 50..].to_vec());
        self.model.images.push(Image { url: url.clone(), owner: who, was_shown: false });
        Ok(format!("{text} {url}"))
    }

    async fn begin_typing(&mut self, who: Who) -> Done {
        let (forum, client) = (self.random.random_range(0..2), self.client(who).clone());
        let reply =
            client.call("POST typing", json!({"forum": self.forums[forum], "name": client.name})).await?;
        let id = reply["typing_id"].as_u64().unwrap_or(0);
        ensure!((id != 0) == self.model.ban_of(who).is_none(), "typing: {reply}");
        self.clients[who].1 = Some((forum, id));
        Ok(Some(format!("{who} types {id}")))
    }

    async fn post(&mut self, who: Who) -> Done {
        let (forum, typing_id) =
            self.clients[who].1.take().unwrap_or_else(|| (self.random.random_range(0..2), 0));
        // The team mostly writes to somebody who has asked.
        let askers: Vec<Who> = self.model.conversations.iter().map(|one| one.visitor).collect();
        let is_staff = self.model.people[who].is_staff;
        let asker = self.somebody(|other, _| is_staff && other != who && askers.contains(&other));
        let other = or_skip!(asker.or_else(|| self.somebody(|other, _| other != who)));
        let to = match self.random.random_range(0..10) {
            0 | 1 if typing_id == 0 => To::One(other),
            2 | 3 if typing_id == 0 && asker.is_some() => To::One(other),
            2 | 3 if typing_id == 0 && !self.model.people[who].is_staff => To::Staff,
            _ => To::Everybody,
        };
        let original = self.some_message(|message| message.forum == forum && message.to == To::Everybody);
        let reply_to = original.filter(|_| self.chance(50)).map_or(0, |original| original.id);
        let mut message =
            Message { id: 0, forum, author: who, to, text: self.compose(who).await?, reactions: [].into() };
        let request = json!({
            "forum": self.forums[forum], "text": message.text, "name": self.client(who).name, "reply_to": reply_to, "typing_id": typing_id,
            "to": if to == To::One(other) { self.model.people[other].user } else { 0 }, "to_staff": to == To::Staff,
            "page_url": format!("https://shop.example/{}", self.model.people[who].page),
        });
        let (answer, outcome) =
            (self.client(who).api("POST messages", &request).await?, self.model.outcome_of_post(&message));
        message.id = answer.json()["id"].as_u64().unwrap_or(0);
        let found = if answer.status == 403 {
            Outcome::Refused
        } else if message.id == 0 {
            Outcome::Held
        } else {
            Outcome::Shown
        };
        ensure!(
            found == outcome && [200, 201, 202, 403].contains(&answer.status),
            "{request} is not {outcome:?}: {answer:?}"
        );
        if outcome != Outcome::Refused {
            self.model.show_images(&message.text);
        }
        let done = format!("{outcome:?}: {message:?}, a reply to {reply_to}");
        match outcome {
            Outcome::Refused => {}
            Outcome::Held => self.model.held.push(message),
            Outcome::Shown => {
                let item = self
                    .model
                    .is_for_staff(&message)
                    .then(|| Item { message: message.clone(), report: None });
                self.model.inbox.extend(item);
                self.model.converse(&message);
                self.model.messages.push(message);
            }
        }
        Ok(Some(done))
    }

    async fn call_on(
        &self,
        who: Who,
        message: &Message,
        (method, rest): (&str, &str),
        body: impl ToString,
    ) -> Result<Response> {
        self.client(who)
            .api(
                &format!("{method} messages/{}{rest}?forum={}", message.id, self.forums[message.forum]),
                body,
            )
            .await
    }

    fn change(&mut self, id: u64, change: impl Fn(&mut Message)) {
        self.model.messages.iter_mut().filter(|message| message.id == id).for_each(change);
    }

    async fn edit(&mut self, who: Who) -> Done {
        // Half of the edits are of what moderation has to do with.
        let is_watched = |message: &&Message| {
            self.model.is_reported(message.id) || self.model.pinned.contains(&message.id)
        };
        let watched: Vec<_> = self.model.messages.iter().filter(is_watched).cloned().collect();
        let watched = self.pick(&watched).filter(|message| self.model.people[message.author].exit.is_none());
        let message = or_skip!(
            watched
                .filter(|_| self.chance(50))
                .or_else(|| self.some_message(|message| message.author == who))
        );
        let (who, is_staff) = (message.author, self.model.people[message.author].is_staff);
        let text = self.compose(who).await?;
        let is_allowed =
            self.model.may_revise(who, &message, &text) && (is_staff || !self.model.is_reported(message.id));
        expect(&self.call_on(who, &message, ("PATCH", ""), json!({"text": text})).await?, is_allowed)?;
        if is_allowed {
            self.model.show_images(&text);
            self.change(message.id, |message| message.text.clone_from(&text));
            if !is_staff && self.model.pinned[message.forum] == message.id {
                self.model.pinned[message.forum] = 0;
            }
        }
        Ok(Some(format!("{who} edits {} to {text}: {is_allowed}", message.id)))
    }

    async fn react(&mut self, who: Who) -> Done {
        let message = or_skip!(self.some_message(|message| Model::sees(who, message)));
        let emoji = or_skip!(self.pick(&["👍", "👍", "🎉", LISTED[1], "ⓒⓐⓢⓘⓝⓞ"]));
        let reaction = (emoji.to_owned(), who);
        or_skip!((!message.reactions.contains(&reaction)).then_some(()));
        let answer = self.call_on(who, &message, ("PUT", &format!("/reactions/{emoji}")), "").await?;
        let is_allowed = self.model.may_revise(who, &message, emoji);
        if emoji.chars().count() > 1 {
            ensure!(answer.status == 400, "{emoji} is no emoji: {answer:?}");
            return Ok(None);
        }
        expect(&answer, is_allowed)?;
        self.change(message.id, |message| message.reactions.extend(is_allowed.then(|| reaction.clone())));
        Ok(Some(format!("{who} reacts to {} with {emoji}: {is_allowed}", message.id)))
    }

    /// By its author, by one of the staff, or by an operator.
    async fn delete(&mut self, who: Who) -> Done {
        let is_staff = self.model.people[who].is_staff;
        let message = or_skip!(
            self.some_message(|message| message.author == who || is_staff && Model::sees(who, message))
        );
        if self.chance(25) {
            self.hub
                .done(&format!("erase message {} --name {} --yes", message.id, self.forums[message.forum]))
                .await?;
            self.model.inbox.retain(|item| item.message.id != message.id);
        } else {
            expect(&self.call_on(who, &message, ("DELETE", ""), "").await?, true)?;
        }
        self.model.messages.retain(|other| other.id != message.id);
        Ok(Some(format!("{who} deletes {}", message.id)))
    }

    async fn report(&mut self, who: Who) -> Done {
        let message = or_skip!(self.some_message(|message| Model::sees(who, message)));
        let (reason, is_allowed) = (self.marker("reason", ""), self.model.ban_of(who) != Some(false));
        expect(
            &self
                .ask(who, message.forum, json!({"report": {"message_id": message.id, "reason": reason}}))
                .await?,
            is_allowed,
        )?;
        let done = format!("{who} reports {} for {reason}: {is_allowed}", message.id);
        if is_allowed && !self.model.is_reported(message.id) {
            self.model.inbox.push(Item { message, report: Some((who, reason)) });
        }
        Ok(Some(done))
    }

    /// Mostly somebody who has written to them.
    async fn block(&mut self, who: Who) -> Done {
        let private = self.some_message(|message| matches!(message.to, To::One(_)));
        let pair = private
            .and_then(|message| if let To::One(to) = message.to { Some((to, message.author)) } else { None });
        let (who, other) = or_skip!(pair.or_else(|| Some((who, self.somebody(|other, _| other != who)?))));
        let is_fit = self.model.people[who].exit.is_none() && !self.model.people[other].is_staff;
        or_skip!((is_fit && self.model.ban_of(who) != Some(false)).then_some(()));
        let remove = !self.model.blocks.insert((who, other)) && self.model.blocks.remove(&(who, other));
        self.act(who, 0, json!({"block": {"user_id": self.model.people[other].user, "remove": remove}}))
            .await?;
        Ok(Some(format!("{who} blocks {other}: {}", !remove)))
    }

    async fn pin(&mut self, staff: Who) -> Done {
        let message = or_skip!(self.some_message(|message| message.to == To::Everybody));
        self.act(staff, message.forum, json!({"pin": {"message_id": message.id}})).await?;
        self.model.pinned[message.forum] = message.id;
        Ok(Some(format!("{staff} pins {}", message.id)))
    }

    /// Approves or dismisses an item of the inbox.
    async fn decide(&mut self, staff: Who) -> Done {
        let item = or_skip!(self.pick(&self.client(staff).inbox(&self.site).await?));
        let held = self
            .model
            .held
            .iter()
            .position(|message| item["kind"] == "held" && item["text"] == *message.text);
        let approved = held.map(|at| self.model.held.remove(at)).filter(|_| self.chance(50));
        let action = if approved.is_some() { "approve" } else { "dismiss" };
        self.act(staff, 0, json!({action: {"id": item["id"]}})).await?;
        self.model.inbox.retain(|other| {
            item["message_id"] != other.message.id || other.report.is_some() != (item["kind"] == "report")
        });
        if let Some(message) = approved {
            let page = self
                .client(staff)
                .call(&format!("GET messages?forum={}&limit=500", self.forums[message.forum]), "")
                .await?;
            let is_it = |other: &&Value| other["text"] == *message.text;
            let id = page["messages"].as_array().and_then(|all| all.iter().find(is_it)?["id"].as_u64());
            self.model.messages.push(Message { id: id.context("it is not published")?, ..message });
        }
        Ok(Some(format!("{staff}: {action} {} {}", text(&item["kind"]), item["text"])))
    }

    /// Marks the newest open conversation as done.
    async fn resolve(&mut self, staff: Who) -> Done {
        let at = or_skip!(self.model.conversations.iter().rposition(|one| !one.is_done));
        let id =
            self.act(staff, 0, json!({"list_conversations": {}})).await?["conversations"][0]["id"].take();
        self.act(staff, 0, json!({"resolve_conversation": {"id": id, "done": true}})).await?;
        let Model { conversations, inbox, .. } = &mut self.model;
        conversations[at].is_done = true;
        inbox.retain(|item| item.report.is_some() || !conversations[at].ids.contains(&item.message.id));
        Ok(Some(format!("{staff} resolves {:?}", conversations[at])))
    }

    /// Somebody without an account who has asked leaves an address, and perhaps confirms it.
    async fn leave_address(&mut self) -> Done {
        let askers: Vec<Who> = self.model.conversations.iter().map(|one| one.visitor).collect();
        let who =
            or_skip!(self.somebody(
                |who, one| matches!(one.kind, Kind::Guest | Kind::SignedOn) && askers.contains(&who)
            ));
        let (email, is_allowed) =
            (self.marker("contact", "@example.org"), self.model.ban_of(who) != Some(false));
        expect(&self.ask(who, 0, json!({"leave_address": {"email": email}})).await?, is_allowed)?;
        if is_allowed && self.chance(50) {
            self.sink.follow(&email, "link.php").await?;
        }
        if is_allowed {
            self.model.people[who].contact.clone_from(&email);
        }
        Ok(Some(format!("{who} leaves {email}: {is_allowed}")))
    }

    async fn ban(&mut self, staff: Who) -> Done {
        let who = or_skip!(self.somebody(|_, someone| !someone.is_staff));
        let (user_id, mute, deletes) = (self.model.people[who].user, self.chance(30), self.chance(40));
        let action = if deletes && self.chance(50) {
            json!({"delete_messages": {"user_id": user_id}})
        } else {
            if self.model.bans.iter().all(|(banned, _)| *banned != who) {
                self.model.people[who].banned_as = self.model.people[who].identity.clone();
            }
            self.model.bans.retain(|(banned, _)| *banned != who);
            self.model.bans.push((who, mute));
            json!({"ban": {"user_id": user_id, "mute": mute, "delete_messages": deletes}})
        };
        self.act(staff, 0, action.clone()).await?;
        if deletes {
            self.model.purge(who);
            self.clients[who].1 = None;
        }
        Ok(Some(format!("{staff} to {who}: {action}")))
    }

    async fn unban(&mut self, staff: Who) -> Done {
        let (who, _) = or_skip!(self.pick(&self.model.bans.clone()));
        self.act(staff, 0, json!({"unban": {"user_id": self.model.people[who].user}})).await?;
        self.model.bans.retain(|(banned, _)| *banned != who);
        Ok(Some(format!("{staff} unbans {who}")))
    }

    /// Somebody is erased or loses their account, the banned ones most often. Then they come back, or somebody else comes.
    async fn leave(&mut self) -> Done {
        let banned: Vec<Who> = self.model.bans.iter().map(|(who, _)| *who).collect();
        let is_fit = |who, kind| who != OWNER && kind != Kind::Bot;
        let first = self.somebody(|who, someone| is_fit(who, someone.kind) && banned.contains(&who));
        let who = or_skip!(first.or_else(|| self.somebody(|who, someone| is_fit(who, someone.kind))));
        let someone = self.model.people[who].clone();
        let export = self.act(who, 0, json!({"export_data": {}})).await?.to_string();
        let missing: Vec<_> = self
            .model
            .words_of(who)
            .into_iter()
            .chain([&*someone.contact])
            .filter(|words| !export.contains(words))
            .collect();
        ensure!(missing.is_empty(), "the export lacks {missing:?}");
        let exit = match self.random.random_range(0..6) {
            0 | 1 if someone.kind == Kind::Account => self
                .hub
                .done(&format!("account remove {} --yes", someone.identity))
                .await
                .map(|_| Exit::AccountRemoved)?,
            2 => self
                .act(who, 0, json!({"erase_self": {"keep_messages": true}}))
                .await
                .map(|_| Exit::KeptMessages)?,
            3 => self.hub.done(&format!("erase user u{} --yes", someone.user)).await.map(|_| Exit::Erased)?,
            _ => self.act(who, 0, json!({"erase_self": {}})).await.map(|_| Exit::Erased)?,
        };
        self.model.leave(who, exit);
        self.settle().await?;
        let identity = if banned.contains(&who) {
            Some(someone.banned_as)
        } else {
            self.chance(30).then_some(someone.identity)
        };
        self.arrive(someone.kind, identity).await?;
        Ok(Some(format!("{who} leaves: {exit:?}; {:?} comes", self.model.people.last())))
    }

    async fn change_role(&mut self) -> Done {
        let who = or_skip!(self.somebody(|who, someone| who != OWNER && someone.kind == Kind::Account));
        if self.model.people[who].is_staff {
            self.act(OWNER, 0, json!({"remove_moderator": {"user_id": self.model.people[who].user}})).await?;
            self.model.end_role(who);
        } else {
            self.client(OWNER).invite(&self.site, self.client(who)).await?;
            self.model.people[who].is_staff = true;
        }
        Ok(Some(format!("{who} is of the staff: {}", self.model.people[who].is_staff)))
    }

    async fn change_address(&mut self) -> Done {
        let (who, email) = (
            or_skip!(self.somebody(|_, someone| someone.kind == Kind::Account)),
            self.marker("id", "@example.org"),
        );
        self.act(who, 0, json!({"change_address": {"email": email, "password": PASSWORD}})).await?;
        self.sink.follow(&email, "link.php").await?;
        self.clients[who].0.log_in(&email).await?;
        self.model.people[who].identity.clone_from(&email);
        Ok(Some(format!("{who} moves to {email}")))
    }

    /// All of a forum reaches its decay date.
    async fn expire(&mut self) -> Done {
        let forum = or_skip!(self.some_message(|_| true)).forum;
        let decays_at_s = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs() + 1;
        self.act(OWNER, forum, json!({"set_retention": {"decays_at_s": decays_at_s}})).await?;
        tokio::time::sleep(Duration::from_secs(1)).await;
        self.model.expire(forum);
        self.clients.iter_mut().for_each(|(_, typing)| *typing = None);
        Ok(Some(format!("forum {forum} expires")))
    }
}
