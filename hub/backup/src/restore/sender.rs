//! Hands the pieces of a backup to the hubs. Rows and accounts go several at once, so that they share the log's syncs and round trips.
//!
//! Nothing is kept between two runs: the hubs know what they have of a backup, and take only the rest.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::Arc,
};

use bytes::Bytes;
use loop_admin::{Admin, AdminError};
use loop_proto::{
    extension::DETAILS_MAX,
    v1::{self, fact::Kind as Row, import_part::Kind as Part, site_entry::Value},
};
use prost::Message;
use tokio::{sync::mpsc, task::JoinSet};

use super::{files::FileRestore, reader::BackupReader};
use crate::{
    import::{
        REMARKS_MAX, hand_over, patiently,
        report::ImportReport,
        state::{State, add_difference},
    },
    progress::Progress,
};

/// Pieces on their way at once, each of at most 64 KiB. More would make visitors wait behind them.
const AT_ONCE: usize = 8;

const KEPT: &str = "an earlier backup was restored here. Its people's later logins and subscriptions are not restored. The policy \
                    for sites, the settings of its forums, and passwords that have changed here stay. A new server gets them all";
const LINKS: &str = "links in mails that were sent before may be refused: they need a backup of version 0.3.0 or later, and a \
                     server that no visitor has reached before the restore";
const NO_KEY: &str = "the backup's `message.key` is missing or damaged. Its private messages are restored all the same, and this server \
                      keeps its own key. Only the ciphertexts in the old server's peers need the old one";

/// A piece that the hubs have taken.
struct Taken {
    /// What it was sent with.
    state: State,
    /// That of the forum whose rows it had.
    key: Bytes,
    reply: v1::ImportReply,
}

/// One restore on its way.
pub struct Sender<'a> {
    admin: &'a Admin,
    state: State,
    in_flight: JoinSet<Result<Taken, AdminError>>,
    totals: v1::ImportTotals,
    report: ImportReport,
    /// Forums that have got messages without their images, with the state for these.
    without_images: BTreeMap<Bytes, Bytes>,
}

impl<'a> Sender<'a> {
    /// Sends nothing yet.
    pub fn new(admin: &'a Admin, backup: &BackupReader, is_drill: bool) -> Result<Self, AdminError> {
        let first = v1::ImportState {
            backup_of: Some(backup.group.unwrap_or(0)),
            has_end: true,
            made_at_ms: backup.made_at_ms,
            is_drill,
            ..Default::default()
        };
        Ok(Self {
            admin,
            state: State::default().with(&first)?,
            in_flight: JoinSet::new(),
            totals: v1::ImportTotals::default(),
            report: ImportReport::default(),
            without_images: BTreeMap::new(),
        })
    }

    /// Asks what earlier backups of the same group have brought, and changes nothing.
    pub async fn survey(&self, head: v1::ImportHead) -> Result<v1::ImportReply, AdminError> {
        let part = v1::ImportPart { kind: Some(Part::Survey(head)) }.encode_to_vec().into();
        hand_over(self.admin, part, self.state.bytes.clone(), true).await
    }

    /// Has the hubs find a place for the backup's ids, and give up what it has withdrawn.
    pub async fn begin(
        &mut self,
        backup: &BackupReader,
        withdrawal: v1::Withdrawal,
    ) -> Result<(), AdminError> {
        self.send(Part::Head(backup.head)).await?;
        let v1::Withdrawal { entries, sessions } = withdrawal;
        self.note_limits(backup, entries.len(), sessions.len());
        let entries =
            entries.into_iter().map(|one| v1::Withdrawal { entries: vec![one], sessions: Vec::new() });
        let sessions =
            sessions.into_iter().map(|one| v1::Withdrawal { entries: Vec::new(), sessions: vec![one] });
        for part in entries.chain(sessions) {
            self.start(Part::Withdrawal(part), Bytes::new()).await?;
        }
        self.settle(0).await
    }

    /// Tells the hubs what a newer backup knows to be deleted.
    pub async fn send_tombstones(&mut self, pages: &[v1::TombstonePage]) -> Result<(), AdminError> {
        for page in pages {
            self.send(Part::Tombstones(page.clone())).await?;
        }
        Ok(())
    }

    /// Says what this restore cannot do.
    fn note_limits(&mut self, backup: &BackupReader, entries: usize, sessions: usize) {
        let v1::ImportState { is_later, is_repeated, users_raised, .. } = self.state.read;
        let has_key = backup.has_entry(|value| matches!(value, Value::LinkKey(_)));
        let has_mailed = has_key || backup.has_entry(|value| matches!(value, Value::Contact(_)));
        let loses_links = has_mailed && !is_repeated && !(has_key && users_raised == 0);
        let withdrawn = format!(
            "{entries} guests' addresses, invitations or items of inboxes and {sessions} sessions have ended, because this later backup lacks them"
        );
        let notes = [
            (entries + sessions > 0, &*withdrawn),
            (is_later, KEPT),
            (loses_links, LINKS),
            (backup.has_lost_key, NO_KEY),
        ];
        self.report
            .notes
            .extend(notes.into_iter().filter(|(applies, _)| *applies).map(|(_, note)| note.to_owned()));
    }

    /// Whether the group has had this backup, or a later one, before.
    pub const fn is_repeated(&self) -> bool {
        self.state.read.is_repeated
    }

    /// The state for pieces that belong to no forum. Only before [`Self::send_all`].
    pub fn first_state(&self) -> Bytes {
        self.state.bytes.clone()
    }

    /// `intact`: the keys of the group's forums that need no repair.
    pub async fn send_all(
        &mut self,
        backup: &Arc<BackupReader>,
        files: &FileRestore<'_>,
        intact: &BTreeSet<Bytes>,
        progress: Progress,
    ) -> Result<(), AdminError> {
        let (read, mut parts) = mpsc::channel(AT_ONCE);
        let reader = Arc::clone(backup);
        let reading = tokio::task::spawn_blocking(move || {
            reader.read(&mut |part| read.blocking_send(part).map_err(|_| io::ErrorKind::BrokenPipe.into()))
        });
        let done = progress("restoring messages", backup.messages());
        let mut has_forums = false;
        while let Some(part) = parts.recv().await {
            match part {
                Part::Rows(rows) => done.add(self.rows(rows).await?),
                Part::Account(_) => self.start(part, Bytes::new()).await?,
                Part::Forum(forum) => {
                    // Its rows need all accounts that were joined. Those of the forum before may still be on their way.
                    if !std::mem::replace(&mut has_forums, true) {
                        self.settle(0).await?;
                    }
                    let told =
                        v1::BackupForum { is_intact: intact.contains(&forum.key), ..backup.summary(&forum) };
                    self.forum(forum, told, files).await?;
                }
                other => {
                    self.settle(0).await?;
                    self.send(other).await?;
                }
            }
        }
        self.settle(0).await?;
        drop(done);
        let too_long = reading.await.map_err(io::Error::other).and_then(|read| read);
        let too_long = too_long
            .map_err(|error| AdminError::Unfinished(format!("cannot read the backup to its end: {error}")))?;
        self.note_too_long(too_long);
        for (key, state) in std::mem::take(&mut self.without_images) {
            files.images_of(self.admin, &key, &state, true).await?;
        }
        Ok(())
    }

    /// Sends the details of forums, accounts and sites, which must be there by now.
    pub async fn send_details(&mut self, all: &v1::Details) -> Result<(), AdminError> {
        let forums = all
            .forums
            .chunks(DETAILS_MAX)
            .map(|some| v1::Details { forums: some.to_vec(), ..Default::default() });
        let accounts = all
            .accounts
            .chunks(DETAILS_MAX)
            .map(|some| v1::Details { accounts: some.to_vec(), ..Default::default() });
        let sites =
            all.sites.iter().map(|one| v1::Details { sites: vec![one.clone()], ..Default::default() });
        let settings = v1::Details {
            plugins_change_texts: all.plugins_change_texts,
            is_open_by_choice: all.is_open_by_choice,
            pass_key: all.pass_key.clone(),
            ..Default::default()
        };
        let settings = (settings != v1::Details::default()).then_some(settings);
        for details in forums.chain(accounts).chain(sites).chain(settings) {
            patiently(true, || self.admin.restore_details(details.clone(), self.state.bytes.clone())).await?;
        }
        Ok(())
    }

    /// Lets visitors in. Returns what the hubs have taken.
    pub async fn end(mut self) -> Result<ImportReport, AdminError> {
        let mut after = Some(0);
        while let Some(forum) = after {
            self.send(Part::Rejoin(forum)).await?;
            after = Some(self.state.read.rejoined_through).filter(|next| *next != 0);
        }
        self.send(Part::End(v1::ImportEnd {})).await?;
        Ok(self.report)
    }

    async fn forum(
        &mut self,
        forum: v1::ImportForum,
        told: v1::BackupForum,
        files: &FileRestore<'_>,
    ) -> Result<(), AdminError> {
        self.state = self.state.with(&v1::ImportState { next_forum: Some(told), ..Default::default() })?;
        let key = forum.key.clone();
        // Images go before their messages: a later run does not look for those of messages that are there.
        if self.send(Part::Forum(forum)).await?.is_some() {
            files.images_of(self.admin, &key, &self.state.bytes, self.state.read.merge.is_some()).await?;
        }
        Ok(())
    }

    /// Returns how many messages they are.
    async fn rows(&mut self, part: v1::ImportRows) -> Result<u64, AdminError> {
        let (count, key) = (part.rows.len(), part.forum_key.clone());
        match part.rows.first().and_then(|row| row.kind.as_ref()) {
            // A later run leaves the subscriptions of a forum alone once it has a message.
            Some(Row::SubscriptionStored(_)) => self.send(Part::Rows(part)).await.map(|_| 0),
            Some(Row::MessageStored(_)) => self.start(Part::Rows(part), key).await.map(|()| count as u64),
            _ => self.start(Part::Rows(part), key).await.map(|()| 0),
        }
    }

    /// Sends a piece on which the next ones depend, and waits for it. Returns the forum that it has opened.
    async fn send(&mut self, part: Part) -> Result<Option<v1::ImportedForum>, AdminError> {
        let part = v1::ImportPart { kind: Some(part) }.encode_to_vec().into();
        let reply = hand_over(self.admin, part, self.state.bytes.clone(), true).await?;
        let before = std::mem::replace(&mut self.state, State::of(reply.state.clone())?);
        self.count(&before, &reply);
        Ok(reply.forum)
    }

    /// Sends a piece without waiting for it.
    async fn start(&mut self, part: Part, key: Bytes) -> Result<(), AdminError> {
        self.settle(AT_ONCE - 1).await?;
        let (admin, state) = (self.admin.clone(), self.state.clone());
        let part = v1::ImportPart { kind: Some(part) }.encode_to_vec().into();
        self.in_flight.spawn(async move {
            let reply = hand_over(&admin, part, state.bytes.clone(), true).await?;
            Ok(Taken { state, key, reply })
        });
        Ok(())
    }

    /// Waits until at most `left` pieces are on their way.
    async fn settle(&mut self, left: usize) -> Result<(), AdminError> {
        while self.in_flight.len() > left
            && let Some(taken) = self.in_flight.join_next().await
        {
            let Taken { state, key, reply } =
                taken.map_err(|error| AdminError::Unfinished(error.to_string()))??;
            let has_added = self.count(&state, &reply) > 0;
            let joined: Vec<_> =
                State::of(reply.state)?.read.joined.into_iter().skip(state.read.joined.len()).collect();
            if !joined.is_empty() {
                self.state = self.state.with(&v1::ImportState { joined, ..Default::default() })?;
            }
            if has_added && state.read.is_repeated && state.read.merge.is_some_and(|merge| !merge.is_original)
            {
                self.without_images.insert(key, state.bytes);
            }
        }
        Ok(())
    }

    /// Adds what one piece has done to the totals. Returns how many messages that are.
    fn count(&mut self, sent: &State, reply: &v1::ImportReply) -> u64 {
        let before = sent.totals();
        let after = reply.totals.unwrap_or_default();
        add_difference(&mut self.totals, &before, &after);
        self.report.notes.extend(reply.notes.iter().cloned());
        self.report.add(self.totals, reply.left_out.clone(), REMARKS_MAX);
        after.messages.saturating_sub(before.messages)
    }

    fn note_too_long(&mut self, messages: u64) {
        if messages > 0 {
            self.totals.messages_left_out += messages;
            let remark = format!("{messages} messages: they are longer than hubs allow");
            self.report.add(self.totals, remark, REMARKS_MAX);
        }
    }
}
