//! `hubctl archive reclaim`: reads the forums that a peer has saved in its folder `forgotten`, and hands their messages to the hubs.
//!
//! The hubs decide what is taken, so nothing is kept between two runs.

use std::{
    fs::File,
    io::{self, Read, Seek, Write},
    path::PathBuf,
};

use bytes::Bytes;
use loop_admin::{Admin, AdminError};
use loop_backup::{patiently, unreadable};
use loop_peer_store::{
    embedded::read_checkpoint,
    saved_forums::{Entry, Part, SavedForum},
};
use loop_proto::{
    import_file::ROWS_BYTES_MAX,
    v1::{self, archive_request::Action, fact::Kind as Row},
};
use prost::Message;
use tokio::{sync::mpsc, task::spawn_blocking};

use super::environment::Run;
use crate::{args::archive::ReclaimArgs, names::Names, view::ReclaimedView};

/// These bound what a lying peer can make hubctl store. The list has room for half a million forums.
const LIST_BYTES_MAX: u64 = 16 << 20;
const FORUM_BYTES_MAX: u64 = 2 << 30;

/// Where the folder is.
enum Source {
    Peer(u32),
    Folder(PathBuf),
}

impl Source {
    async fn read(&self, admin: &Admin, part: Part) -> Result<Bytes, AdminError> {
        match self {
            Self::Peer(peer) => {
                let read = v1::ArchiveRead { peer_id: *peer, piece: part.name().into() };
                Ok(admin.archive(Action::Read(read)).await?.data)
            }
            Self::Folder(dir) => part.read(dir).map(Bytes::from).map_err(|error| unreadable(dir, &error)),
        }
    }

    /// Copies everything from `part` on into a file without a name.
    async fn fetch(&self, admin: &Admin, mut part: Part, bytes_max: u64) -> Result<File, AdminError> {
        let mut file = tempfile::tempfile()?;
        while part.offset <= bytes_max {
            let bytes = self.read(admin, part).await?;
            if bytes.is_empty() {
                file.rewind()?;
                return Ok(file);
            }
            file.write_all(&bytes)?;
            part.offset += bytes.len() as u64;
        }
        Err(AdminError::Impossible(format!(
            "a saved file has more than {bytes_max} bytes, which is the limit"
        )))
    }

    async fn list(&self, admin: &Admin) -> Result<Vec<Entry>, AdminError> {
        let list = io::read_to_string(self.fetch(admin, Part::default(), LIST_BYTES_MAX).await?)?;
        let saved: Vec<_> =
            list.lines().filter_map(Entry::parse).filter(|entry| *entry != Entry::End).collect();
        match self {
            _ if !saved.is_empty() => Ok(saved),
            Self::Peer(peer) => Err(AdminError::NotFound(format!(
                "p{peer} offers no saved messages. If you have a copy of its folder `forgotten`, name that with --folder"
            ))),
            Self::Folder(dir) => Err(AdminError::NotFound(format!(
                "{} has no saved messages: name a peer's folder `forgotten`",
                dir.display()
            ))),
        }
    }
}

impl<I: Read, O: Write, E: Write> Run<I, O, E> {
    pub(super) async fn reclaim(&mut self, args: &ReclaimArgs) -> Result<(), AdminError> {
        let dir = args.folder.clone().unwrap_or_default();
        let source = match &args.peer {
            Some(peer) => Source::Peer(Names::new(self.admin.peers().await?).known(peer)?),
            None if dir.join("forgotten").is_dir() => Source::Folder(dir.join("forgotten")),
            None => Source::Folder(dir),
        };

        let mut view = ReclaimedView::default();
        for entry in source.list(&self.admin).await? {
            let Entry::Forum(saved) = entry else {
                view.add(remark_on(entry));
                continue;
            };
            let SavedForum { epoch, forum, .. } = saved;
            let file = source.fetch(&self.admin, Part { epoch, forum, offset: 0 }, FORUM_BYTES_MAX).await?;
            let is_public = args.public.iter().any(|public| public.0.get() == forum);
            let peer_id = if let Source::Peer(peer) = source { peer } else { 0 };
            let (sender, mut requests) = mpsc::channel(1);
            let reading = spawn_blocking(move || {
                // Damage may only show at the file's end, and nothing of a damaged file is sent.
                let summary = saved.summarize(&file)?;
                let request = v1::ReclaimRequest { is_public, peer_id, messages: Vec::new(), ..summary };
                split(file, forum, &request, &sender)
            });
            while let Some(request) = requests.recv().await {
                view.add(patiently(true, || self.admin.reclaim(request.clone())).await?);
            }
            if let Err(error) = reading.await.map_err(io::Error::other)? {
                let left_out = format!("recovery-{epoch}/f{forum}.sql, which is damaged: {error}");
                view.add(v1::ImportReply { left_out, ..Default::default() });
            }
        }

        self.print(&view)?;
        if view.left_out.is_empty() {
            return Ok(());
        }
        Err(AdminError::Unequal("some messages were left out".to_owned()))
    }
}

/// Names what the folder lists beside saved messages.
fn remark_on(entry: Entry) -> v1::ImportReply {
    let mut reply = v1::ImportReply::default();
    match entry {
        Entry::LeftOut(forum) => {
            reply.left_out = format!("messages of f{forum}: this peer had no room to save them. Another peer may have them");
        }
        Entry::Archive(number) => reply.notes.push(format!(
            "`forgotten/archive-{number}` is an archive, which may have more. Only `loop-hub recover --peer` reads it"
        )),
        Entry::Files => reply.notes.push("the folder also has images or files, which are not taken back".to_owned()),
        Entry::Forum(_) | Entry::End => {}
    }
    reply
}

/// Cuts a saved forum into requests that each fit into a record of the log.
fn split(
    mut file: File,
    forum: u32,
    request: &v1::ReclaimRequest,
    requests: &mpsc::Sender<v1::ReclaimRequest>,
) -> io::Result<()> {
    file.rewind()?;

    let send = |messages| {
        let sent = requests.blocking_send(v1::ReclaimRequest { messages, ..request.clone() });
        sent.map_err(|_| io::Error::from(io::ErrorKind::BrokenPipe))
    };
    let mut messages = Vec::new();
    let mut bytes = 0;
    for row in read_checkpoint(&file, forum) {
        let Row::MessageStored(row) = row? else { continue };
        if bytes + row.encoded_len() > ROWS_BYTES_MAX {
            send(std::mem::take(&mut messages))?;
            bytes = 0;
        }
        bytes += row.encoded_len();
        messages.push(row);
    }
    send(messages)
}
