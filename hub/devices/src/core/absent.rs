//! Devices that have gone offline, with the papers that they had. Newcomers show these greyed out.

use std::{collections::VecDeque, sync::Arc};

use super::{Card, Device, DeviceId, Paper};

/// A device remembers no more papers of others.
pub const PAPERS_MAX: usize = 5000;
const DEVICES_MAX: usize = 1000;
/// After thirty days, a newcomer need not wait for its owner.
const KEPT_MS: u64 = 30 * 86_400_000;
const HOUR_MS: u64 = 3_600_000;

/// A device as it is stored, with the hours for which it is still listed. It has no date, so no jump of the clock ends that time.
pub type Stored = (DeviceId, Card, Vec<Paper>, u64);

#[derive(Clone)]
struct Left {
    id: DeviceId,
    device: Arc<Device>,
    until_ms: u64,
}

/// Those that left last. It is a cache, so the earliest make room.
#[derive(Clone, Default)]
pub struct Absent(VecDeque<Left>);

impl Absent {
    /// A device has gone.
    pub fn note(&mut self, id: DeviceId, device: Device, now_ms: u64) {
        self.keep(id, device, now_ms + KEPT_MS);
    }

    /// What the hub's next start needs.
    pub fn to_stored(&self, now_ms: u64) -> Vec<Stored> {
        let stored = |left: &Left| {
            let papers = left.device.papers.values().cloned().collect();
            (left.id, left.device.card.clone(), papers, (left.until_ms - now_ms).div_ceil(HOUR_MS))
        };
        self.0.iter().filter(|left| now_ms < left.until_ms).map(stored).collect()
    }

    /// Adds the devices that were stored before the hub's start.
    pub fn restore(&mut self, stored: Vec<Stored>, now_ms: u64) {
        for (id, card, papers, hours) in stored {
            let papers = papers.into_iter().map(|paper| (paper.hash, paper)).collect();
            let until_ms = now_ms + hours.saturating_mul(HOUR_MS).min(KEPT_MS);
            self.keep(id, Device { card, origin: None, papers }, until_ms);
        }
    }

    fn keep(&mut self, id: DeviceId, mut device: Device, until_ms: u64) {
        self.forget(&id);
        (device.card.address, device.origin) = (None, None);
        if !device.papers.is_empty() {
            self.0.push_back(Left { id, device: Arc::new(device), until_ms });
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
        self.0.iter().filter(move |left| now_ms < left.until_ms).map(|left| (left.id, &left.device))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::{Line, PaperHash};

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

        let mut restarted = Absent::default();
        restarted.restore(absent.to_stored(KEPT_MS + 19), 0);
        assert!(restarted.all(0).eq(absent.all(KEPT_MS + 19)));
        assert_eq!(restarted.all(HOUR_MS).count(), 0, "a restart does not begin another month");
    }
}
