//! What an anchor's folder lacks since it was rebuilt. It is kept in a file, so that no restart turns the status green.

use std::{fs, io, path::Path};

use loop_net::private_file;
use loop_proto::ids::{ForumId, typed};

const FILE: &str = "incomplete";
const SETTINGS: &str = "settings";

/// What no source had.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Losses {
    /// Forums that lack messages.
    pub forums: Vec<ForumId>,
    /// The paths of images and published files.
    pub paths: Vec<String>,
    /// Settings, subscriptions or messages without a fingerprint may be missing. No check can find that out.
    pub lacks_settings: bool,
}

impl Losses {
    /// Reads what is noted in the anchor's folder.
    pub fn load(dir: &Path) -> Self {
        let bytes = fs::read(dir.join(FILE)).unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes);
        Self {
            forums: text.lines().filter_map(|line| ForumId::new(typed(line, 'f')?)).collect(),
            paths: text.lines().filter(|line| line.starts_with('/')).map(str::to_owned).collect(),
            lacks_settings: text.lines().any(|line| line == SETTINGS),
        }
    }

    /// Replaces what is noted there.
    pub fn store(&self, dir: &Path) -> io::Result<()> {
        if *self == Self::default() {
            return private_file::remove(&dir.join(FILE)).map(drop);
        }
        let settings = self.lacks_settings.then(|| SETTINGS.to_owned());
        let lines =
            self.forums.iter().map(ToString::to_string).chain(self.paths.iter().cloned()).chain(settings);
        private_file::replace(&dir.join(FILE), lines.map(|line| line + "\n").collect::<String>().as_bytes())
    }
}
