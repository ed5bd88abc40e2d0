//! Reads what status promises, from the sentence that an operator sees.

/// Status says that a loss would cost only the last few seconds, under these conditions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Promise {
    /// The ids of the peers whose archives are current.
    pub archives: Vec<u32>,
    /// If this is false, any one of those peers is enough.
    pub needs_volunteers: bool,
    /// So many forums may return only with volunteers who are offline.
    pub offline_forums: usize,
    /// The same holds for so many files.
    pub offline_files: usize,
}

impl Promise {
    /// Returns `None` if the sentence admits a larger loss, or is unknown.
    pub fn read(sentence: &str) -> Option<Self> {
        let (_, rest) = sentence.split_once("would cost the last few seconds")?;
        let (proviso, peers) = rest.split_once(": the archive is current on ")?;
        let ids = peers.split(", ").map(|peer| peer.strip_prefix('p')?.parse().ok());
        let mut promise = Self {
            archives: ids.collect::<Option<_>>()?,
            needs_volunteers: !proviso.is_empty(),
            ..Self::default()
        };
        if proviso.is_empty() || proviso.starts_with(", as long as volunteers keep ") {
            return Some(promise);
        }

        let offline = proviso.strip_prefix(", and up to ")?.strip_suffix(" whose volunteers are offline")?;
        for amount in offline.split(" and ") {
            match amount.trim_end_matches('s').split_once(' ')? {
                (count, "forum") => promise.offline_forums = count.parse().ok()?,
                (count, "file") => promise.offline_files = count.parse().ok()?,
                _ => return None,
            }
        }
        Some(promise)
    }

    pub fn needs_sleepers(&self) -> bool {
        self.offline_forums + self.offline_files > 0
    }
}
