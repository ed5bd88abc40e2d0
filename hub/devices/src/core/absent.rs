//! Devices that have gone offline, with the papers that they had. Newcomers show these greyed out.

use std::{collections::VecDeque, sync::Arc};

use super::{Device, DeviceId};

/// A device remembers no more papers of others.
const PAPERS_MAX: usize = 5000;
const DEVICES_MAX: usize = 1000;
/// After thirty days, a newcomer need not wait for its owner.
const KEPT_MS: u64 = 30 * 86_400_000;

struct Left {
    id: DeviceId,
    device: Arc<Device>,
    at_ms: u64,
}

/// Those that left last. It is a cache, so the earliest make room.
#[derive(Default)]
pub struct Absent(VecDeque<Left>);

impl Absent {
    /// A device has gone.
    pub fn note(&mut self, id: DeviceId, mut device: Device, now_ms: u64) {
        self.forget(&id);
        (device.card.address, device.origin) = (None, None);
        if !device.papers.is_empty() {
            self.0.push_back(Left { id, device: Arc::new(device), at_ms: now_ms });
        }
        let mut papers: usize = self.0.iter().map(|left| left.device.papers.len()).sum();
        while papers > PAPERS_MAX || self.0.len() > DEVICES_MAX {
            papers -= self.0.pop_front().map_or(0, |left| left.device.papers.len());
        }
    }

    /// It is back.
    pub fn forget(&mut self, id: &DeviceId) {
        self.0.retain(|left| left.id != *id);
    }

    /// Those that have not been away for too long.
    pub fn all(&self, now_ms: u64) -> impl Iterator<Item = (DeviceId, &Arc<Device>)> {
        self.0.iter().filter(move |left| now_ms < left.at_ms + KEPT_MS).map(|left| (left.id, &left.device))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::{Line, Paper, PaperHash};

    #[test]
    fn those_who_left_last_are_remembered_for_a_month() {
        let paper = |n| {
            let (file_name, title, summary) = (Line::default(), Line::default(), Line::default());
            let (hash, author, keywords) = (PaperHash([n; 32]), Line::default(), Line::default());
            (hash, Paper { hash, size: 1, file_name, title, author, keywords, summary })
        };
        let (mut absent, device) =
            (Absent::default(), Device { papers: (0..250).map(paper).collect(), ..Device::default() });
        (0..22).for_each(|n| absent.note(DeviceId([n; 32]), device.clone(), n.into()));
        absent.forget(&DeviceId([21; 32]));
        let known = |now_ms| absent.all(now_ms).map(|(id, _)| id.0[0]).collect::<Vec<_>>();
        assert_eq!((known(30), known(KEPT_MS + 19)), ((2..21).collect(), vec![20]));
    }
}
