//! `hubctl forums` and `hubctl forum`: which forums there are, where they are, and what shall become of one.

use std::{
    io::{Read, Write},
    time::Duration,
};

use loop_admin::{Admin, AdminError};
use loop_proto::{
    ids::ForumKey,
    v1::{ForumInfo, InvitationStatus, show_forum_request::Which},
};
use tokio::time::{sleep, timeout};

use super::{
    environment::Run,
    talk::{self, Tail},
    titles::titles_in,
};
use crate::{
    args::{ids::ForumRef, subcommands::ForumCommand},
    names::{Names, PeerRef},
    view::{
        BlockedView, ForumClosed, ForumView, ForumsView, GapView, Invited, Lacking, LossAccepted, Named,
        OwnerChanged, OwnerInvitation, PeerDetailsView, ReplicasChanged, WritersChanged, declined,
    },
};

/// Longest forum name read from standard input, bytes.
const NAME_BYTES_MAX: u64 = 64 << 10;

/// How long a peer's answer to an invitation is awaited: a round trip to the peer, a commit, a poll and a lost packet.
const ANSWERED_WITHIN: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Invitations among which a new one is looked for.
const NEWEST_INVITATIONS: u32 = 100;

impl<I: Read, O: Write, E: Write> Run<I, O, E> {
    /// `hubctl forums`.
    pub async fn forums(
        &mut self,
        peer: Option<&PeerRef>,
        unhealthy: bool,
        limit: u32,
    ) -> Result<(), AdminError> {
        let names = self.names().await?;
        let peer = peer.map(|peer| names.known(peer).and_then(|_| self.resolve(peer, &names))).transpose()?;
        let (view, peers) = self.list_forums(peer, unhealthy, limit).await?;
        self.print(&Named::new(view, peers, &names))
    }

    /// `hubctl peer show`.
    pub async fn show_peer(&mut self, peer: &PeerRef, limit: u32, names: &Names) -> Result<(), AdminError> {
        let (info, peer) = (names.get(names.known(peer)?).cloned(), self.resolve(peer, names)?);
        let (stored, peers) = self.list_forums(Some(peer), false, limit).await?;
        self.print(&Named::new(
            PeerDetailsView { peer: info.unwrap_or_default().into(), stored },
            peers,
            names,
        ))
    }

    async fn list_forums(
        &self,
        peer: Option<u32>,
        unhealthy: bool,
        limit: u32,
    ) -> Result<(ForumsView, Vec<u32>), AdminError> {
        let (forums, more) = self.admin.forums_that(peer, unhealthy, limit).await?;
        let peers = forums.iter().flat_map(holders).collect();
        let mut view = ForumsView::new(forums, more, unhealthy);
        view.add_titles(titles_in(&self.admin, &view).await);
        Ok((view, peers))
    }

    /// `hubctl forum`.
    pub async fn forum(&mut self, command: &ForumCommand) -> Result<(), AdminError> {
        let (forum, invitation) = match command {
            ForumCommand::List { peer, unhealthy, limit } => {
                return self.forums(peer.as_ref(), *unhealthy, *limit).await;
            }
            ForumCommand::Show { id, name } => {
                let which = self.which(id.as_ref(), name.as_deref())?;
                let (forum, names) = (self.admin.forum_and_people(which).await?, self.names().await?);
                let peers = holders(&forum);
                let blocked = forum.blocked.as_ref().map(|blocked| BlockedView::new(blocked, &names));
                let mut view = ForumView::from(forum);
                view.title = titles_in(&self.admin, &view).await.into_values().next();
                return self.print(&Named::new(Lacking::new(view, blocked), peers, &names));
            }
            ForumCommand::Close { id, name, yes } => {
                let which = self.which(id.as_ref(), name.as_deref())?;
                return self.close_forum(which, *yes).await;
            }
            ForumCommand::AcceptLoss { forum, yes } => return self.accept_loss(forum.0.get(), *yes).await,
            ForumCommand::Tail { name, limit, watch } => {
                let (admin, forum) = self.by_id_or_name(name, false).await?;
                match self.check_exists(&forum).await {
                    Err(AdminError::NotFound(_)) if *watch && self.json => {}
                    Err(AdminError::NotFound(_)) if *watch => {
                        writeln!(
                            self.env.err,
                            "hubctl: no forum has this name yet; its first message will appear here"
                        )?;
                    }
                    checked => checked?,
                }
                let tail = Tail { forum: &forum, limit: *limit, watch: *watch, json: self.json };
                return tail.run(&admin, &mut self.env.out).await;
            }
            ForumCommand::Post { name, text, author } => {
                let (admin, forum) = self.by_id_or_name(name, true).await?;
                let posted = talk::post(&admin, forum, text, author).await?;
                return self.print(&posted);
            }
            ForumCommand::Owner { forum, email, .. } => {
                let forum = forum.0.get();
                let reply = self.admin.set_forum_owner(forum, email.as_deref().unwrap_or_default()).await?;
                let invitation = OwnerInvitation::of(reply.link, reply.token);
                let owner = email.clone().filter(|_| invitation.is_none());
                return self.print(&OwnerChanged { forum, owner, invitation });
            }
            ForumCommand::ReadOnly { forum, off } => {
                let (forum, read_only) = (forum.0.get(), !off);
                self.admin.set_forum_read_only(forum, read_only).await?;
                return self.print(&WritersChanged { forum, read_only });
            }
            ForumCommand::Subscribers { forum, add, remove } => {
                return self.subscribers(forum.0.get(), add.as_deref(), remove.as_deref()).await;
            }
            ForumCommand::Replicas { forum, replicas } => {
                return self.replicas(forum.0.get(), *replicas).await;
            }
            ForumCommand::Move { forum, from, to } => {
                let names = self.names().await?;
                let (from, to) = (self.resolve(from, &names)?, self.resolve(to, &names)?);
                (forum, self.admin.move_forum(forum.0.get(), from, to).await?)
            }
            ForumCommand::Add { forum, to } => {
                let names = self.names().await?;
                let to = self.resolve(to, &names)?;
                (forum, self.admin.move_forum(forum.0.get(), 0, to).await?)
            }
            ForumCommand::Reverse { forum } => (forum, self.admin.reverse_forum(forum.0.get()).await?),
        };
        self.check_accepted(invitation).await?;
        self.print(&Invited { forum: forum.0.get(), invitation })
    }

    /// The client and the name with which to reach a forum. Names may look like ids, and scripts rely on them: so the name of an
    /// existing forum stays a name, and so does a plain number for a command that `opens` forums.
    async fn by_id_or_name(&mut self, typed: &str, opens: bool) -> Result<(Admin, String), AdminError> {
        let id = typed.parse().ok().map(|ForumRef(id)| id);
        if typed == "-" || self.json && id.is_none() {
            return Ok((self.admin.clone(), told(typed, &mut self.env.input)?));
        }
        let by_name = self.which(None, Some(typed))?;
        let exists = match self.admin.forum(by_name).await {
            Err(AdminError::NotFound(_)) => false,
            // For a plain name the look-up only serves a hint, and the command itself reports what is wrong.
            found => id.is_none() || found.map(|_| true)?,
        };
        if let Some(id) = id.filter(|_| !exists && (!opens || typed.starts_with('f'))) {
            let forum = self.admin.forum(Which::ForumId(id.get())).await?;
            return Ok((self.admin.in_forum(&forum.key), String::new()));
        }
        if id.is_some() && !self.json {
            let digits = typed.replace('f', "0");
            writeln!(
                self.env.err,
                "hubctl: this is read as a forum's name; if you meant an id, type f{digits}"
            )?;
        }
        if !exists && !self.json && opens {
            writeln!(self.env.err, "hubctl: no forum has this name yet; this message opens it")?;
        }
        Ok((self.admin.clone(), told(typed, &mut self.env.input)?))
    }

    /// Refuses a name that no forum has, because a typing mistake would look like an empty forum. No name stands for a forum that
    /// was found by its id.
    async fn check_exists(&self, name: &str) -> Result<(), AdminError> {
        if name.is_empty() {
            return Ok(());
        }
        let key = Which::Key(ForumKey::of_name(name.as_bytes()).0.to_vec().into());
        // A forum that answers under another form of its name exists too.
        if matches!(self.admin.forum(key).await, Err(AdminError::NotFound(_)))
            && self.admin.messages(name, 1).await?.is_empty()
        {
            return Err(AdminError::NotFound(
                "no forum has this name: `hubctl forum list` shows the ids".to_owned(),
            ));
        }
        Ok(())
    }

    fn which(&mut self, id: Option<&ForumRef>, name: Option<&str>) -> Result<Which, AdminError> {
        match (id, name) {
            (Some(id), _) => Ok(Which::ForumId(id.0.get())),
            (None, Some(name)) => Ok(Which::Key(key(name, &mut self.env.input)?.0.to_vec().into())),
            (None, None) => Err(AdminError::Usage("name a forum by id or by --name".into())),
        }
    }

    async fn close_forum(&mut self, which: Which, yes: bool) -> Result<(), AdminError> {
        let closed = ForumClosed::of(&self.admin.forum(which).await?);
        if !yes {
            self.confirm(&closed.warning(), &format!("f{}", closed.forum))?;
        }
        self.admin.close_forum(closed.forum).await?;
        self.print(&closed)
    }

    async fn accept_loss(&mut self, forum: u32, yes: bool) -> Result<(), AdminError> {
        let gap = self.admin.forum(Which::ForumId(forum)).await?.gap.map(GapView::from);
        if let Some(gap) = &gap {
            if !yes {
                self.confirm(&gap.warning(forum), &format!("f{forum}"))?;
            }
            self.admin.accept_forum_loss(forum).await?;
        }
        self.print(&LossAccepted { forum, gap })
    }

    async fn replicas(&mut self, forum: u32, replicas: u32) -> Result<(), AdminError> {
        let names = self.names().await?;
        let reply = self.admin.change_forum_replicas(forum, replicas).await?;
        let blocked = reply.blocked.map(|blocked| BlockedView::new(&blocked, &names));
        self.print(&ReplicasChanged { forum, replicas, blocked, by_hand: reply.by_hand })
    }

    /// Waits for the target's answer, because only the peer knows its limits. If no answer is seen in time, the invitation
    /// is still under way, which is what the command then reports.
    async fn check_accepted(&self, invitation: u64) -> Result<(), AdminError> {
        let answered = async {
            loop {
                let newest = self.admin.invitations(false, NEWEST_INVITATIONS).await.ok()?;
                match newest.into_iter().find(|info| info.invitation_id == invitation) {
                    Some(info) if info.status() != InvitationStatus::Waiting => return Some(info),
                    _ => sleep(POLL_INTERVAL).await,
                }
            }
        };
        let answer = timeout(ANSWERED_WITHIN, answered).await.ok().flatten();
        answer.as_ref().and_then(declined).map_or(Ok(()), |why| Err(AdminError::Impossible(why)))
    }
}

/// Whoever has a part in a forum.
fn holders(forum: &ForumInfo) -> Vec<u32> {
    let Some(assignment) = &forum.assignment else { return Vec::new() };
    let joining = assignment.joining.iter().flat_map(|joining| [joining.peer_id, joining.source]);
    assignment.replicas.iter().chain(&assignment.draining).copied().chain(joining).collect()
}

/// The hash stands for the name, which never leaves this process.
fn key(name: &str, input: impl Read) -> Result<ForumKey, AdminError> {
    typed(name, input).map(|name| ForumKey::of_name(&name))
}

/// The name as the hub is told it.
fn told(name: &str, input: impl Read) -> Result<String, AdminError> {
    String::from_utf8(typed(name, input)?)
        .map_err(|_| AdminError::Usage("the name is no text in UTF-8".into()))
}

fn typed(name: &str, input: impl Read) -> Result<Vec<u8>, AdminError> {
    if name != "-" {
        return Ok(name.into());
    }
    let mut typed = Vec::new();
    input.take(NAME_BYTES_MAX).read_to_end(&mut typed)?;
    let end = typed.iter().rposition(|byte| !matches!(byte, b'\n' | b'\r')).map_or(0, |at| at + 1);
    if end == 0 {
        return Err(AdminError::Usage("there is no name on standard input, from which `-` reads it".into()));
    }
    typed.truncate(end);
    Ok(typed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_typed_and_a_name_piped_are_the_same_forum() {
        let nothing: &[u8] = b"";
        let typed = key("ajps_test", nothing).unwrap();
        assert_eq!(key("-", &b"ajps_test\r\n"[..]).unwrap(), typed);
        assert_eq!(typed, ForumKey::of_name(b"ajps_test"));
        assert_eq!(key("-", nothing).unwrap_err().exit_code(), 2);
    }
}
