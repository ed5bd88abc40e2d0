//! Published files: the list, and what publishing or removing has changed.

use std::collections::BTreeSet;

use data_encoding::HEXLOWER;
use loop_proto::{content, pieces, v1};
use serde::Serialize;

use super::{
    super::table::{Table, Width},
    View, size,
};

/// What `hubctl static list` shows.
#[derive(Debug, Serialize)]
pub struct ContentView {
    files: Vec<FileView>,
}

/// A file. One in pieces is known by the hash of their list, which is published last: without it the file is still to come.
#[derive(Debug, Serialize)]
struct FileView {
    path: String,
    sha256: String,
    bytes: u64,
    content_type: &'static str,
    /// Peers that took it when it was published, and how many of them are connected; in pieces, of that for which there are fewest.
    peers: Vec<u32>,
    peers_connected: u32,
}

impl FileView {
    fn add(&mut self, part: Self) {
        self.bytes += part.bytes;
        self.sha256.push_str(&part.sha256);
        self.peers.extend(part.peers);
        self.peers.sort_unstable();
        self.peers.dedup();
        self.peers_connected = self.peers_connected.min(part.peers_connected);
    }
}

impl From<v1::ContentInfo> for FileView {
    fn from(info: v1::ContentInfo) -> Self {
        let entry = info.entry.unwrap_or_default();
        let path = pieces::whole(&entry.path);
        let is_whole = path == entry.path;
        let names = is_whole || pieces::is_list(&entry.path);
        Self {
            sha256: if names { HEXLOWER.encode(&entry.sha256) } else { String::new() },
            bytes: if is_whole || pieces::is_piece(&entry.path) { entry.size } else { 0 },
            content_type: content::media_type(content::type_of(path)),
            path: path.to_owned(),
            peers: entry.holders,
            peers_connected: info.holders_connected,
        }
    }
}

impl From<Vec<v1::ContentInfo>> for ContentView {
    /// In the order of their paths, in which pieces of one file follow one another.
    fn from(published: Vec<v1::ContentInfo>) -> Self {
        let mut files: Vec<FileView> = Vec::new();
        for file in published.into_iter().map(FileView::from) {
            match files.last_mut().filter(|last| last.path == file.path) {
                Some(last) => last.add(file),
                None => files.push(file),
            }
        }
        Self { files }
    }
}

impl View for ContentView {
    fn text_within(&self, _now_ms: u64, _width: Width) -> String {
        if self.files.is_empty() {
            return "nothing is published; `hubctl static publish DIR` publishes a folder\n".to_owned();
        }
        let mut table = Table::new(&["PATH", "SIZE", "TYPE", "SHA-256", "PEERS", "CONNECTED"]);
        for file in &self.files {
            table.row(vec![
                file.path.clone(),
                size(file.bytes),
                file.content_type.split(';').next().unwrap_or_default().to_owned(),
                file.sha256.chars().take(12).collect(),
                super::peers(&file.peers),
                file.peers_connected.to_string(),
            ]);
        }
        let gone = self.files.iter().filter(|file| file.peers_connected == 0).count();
        let remark = match gone {
            0 => String::new(),
            1 => "1 file is on no connected peer: publish its folder again, which puts it on others\n"
                .to_owned(),
            gone => format!(
                "{gone} files are on no connected peer: publish their folder again, which puts them on others\n"
            ),
        };
        table.render() + &remark
    }
}

/// What `hubctl static publish` has changed, or would change.
#[derive(Debug, Serialize)]
pub struct PublishedView {
    /// Files that are new, or others than before.
    pub changed: Vec<Change>,
    /// Paths that are no longer published.
    pub removed: Vec<String>,
    /// Files that are as they were.
    pub unchanged: usize,
    /// Whether nothing of it was done.
    pub dry_run: bool,
}

/// One file.
#[derive(Debug, Serialize)]
pub struct Change {
    /// Its path.
    pub path: String,
    /// Its hash.
    pub sha256: String,
    /// How many bytes it has.
    pub bytes: u64,
    /// Whether nothing was published there before.
    pub new: bool,
}

impl View for PublishedView {
    fn text_within(&self, _now_ms: u64, _width: Width) -> String {
        let mut text = String::new();
        for change in &self.changed {
            let sign = if change.new { '+' } else { '~' };
            text += &format!("{sign} {} ({})\n", change.path, size(change.bytes));
        }
        for path in &self.removed {
            text += &format!("- {path}\n");
        }
        let done = if self.dry_run { "would be " } else { "" };
        let (changed, removed, unchanged) = (self.changed.len(), self.removed.len(), self.unchanged);
        text + &format!("{changed} {done}published, {removed} {done}removed, {unchanged} unchanged\n")
    }
}

/// What `hubctl invite publish` has done.
#[derive(Debug, Serialize)]
pub struct DownloadsView {
    /// The changes.
    #[serde(flatten)]
    pub published: PublishedView,
    /// Images that were in a folder, and are published only if they are named.
    pub left_out: Vec<String>,
}

impl View for DownloadsView {
    fn text_within(&self, now_ms: u64, width: Width) -> String {
        let mut text = self.published.text_within(now_ms, width);
        if !self.left_out.is_empty() {
            text +=
                &width.wrap("These images were left out to save space. To offer one, publish it by name:", 0);
            text.extend(self.left_out.iter().map(|file| format!("  hubctl invite publish {file}\n")));
        }
        text
    }
}

/// What `hubctl static remove` has removed.
#[derive(Debug, Serialize)]
pub struct RemovedView {
    /// Paths that are no longer published.
    pub removed: BTreeSet<String>,
}

impl RemovedView {
    /// The files that these paths belong to: one in pieces has many.
    pub fn of(paths: &[String]) -> Self {
        Self { removed: paths.iter().map(|path| pieces::whole(path).to_owned()).collect() }
    }

    /// What removing them would mean.
    pub fn warning(&self) -> String {
        format!(
            "The hubs stop serving {} published files. To publish them again, you need the folder that they came from.",
            self.removed.len()
        )
    }
}

impl View for RemovedView {
    fn text_within(&self, _now_ms: u64, _width: Width) -> String {
        format!("{} removed\n", self.removed.len())
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::content::ContentHash;

    use super::*;

    #[test]
    fn a_file_in_pieces_is_one_file() {
        let info = |path: &str, size, holders: &[u32], holders_connected| {
            let entry = v1::ContentEntry {
                path: path.to_owned(),
                size,
                sha256: ContentHash([9; 32]).to_bytes(),
                holders: holders.to_vec(),
                ..Default::default()
            };
            v1::ContentInfo { entry: Some(entry), holders_connected }
        };
        let [one, other] = [1, 2].map(|byte| pieces::piece_at("/talk.mp4", ContentHash([byte; 32])));
        let (list, roots) = (pieces::list_at("/talk.mp4"), pieces::roots_at("/talk.mp4"));
        let ContentView { files } = ContentView::from(vec![
            info("/a.js", 1, &[1], 1),
            info(&one, 500, &[1, 2], 2),
            info(&other, 70, &[2, 3], 1),
            info(&list, 140, &[3], 3),
            info(&roots, 130, &[3], 3),
        ]);
        assert_eq!(files.len(), 2);
        let FileView { path, sha256, bytes, content_type, peers, peers_connected } = &files[1];
        assert_eq!((path.as_str(), *bytes, *content_type), ("/talk.mp4", 570, "video/mp4"));
        assert_eq!((sha256.len(), peers.as_slice(), *peers_connected), (64, &[1, 2, 3][..], 1));
    }
}
