//! How many browsers show a forum at the moment, and who still types, through whichever hub.
//!
//! Soft state: each hub counts its own, and is told the others' numbers. Whoever is shut out of a forum neither counts nor is told.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use loop_proto::{ids::ForumKey, v1};
use parking_lot::Mutex;
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, MissedTickBehavior, interval},
};
use tonic::Status;

use super::renewals::Renewals;

/// Nobody is woken for a higher number: where thousands come and go, each of them would be told of each other.
const COUNTED_MAX: usize = 100;
/// Forums of one hub that are counted at once.
const FORUMS_MAX: usize = 65_536;
/// Forums in one message to another hub, and as many renewed notices.
const TOLD_MAX: usize = 1024;
/// How often the other hubs are told.
const TICK: Duration = Duration::from_secs(1);

/// How many browsers show which forum.
#[derive(Default)]
pub struct Company(Mutex<Inner>);

#[derive(Default)]
struct Inner {
    here: BTreeMap<ForumKey, Here>,
    /// By hub.
    elsewhere: BTreeMap<u64, BTreeMap<ForumKey, usize>>,
    /// What is to be told on each link to another hub.
    untold: BTreeMap<u64, Untold>,
    /// Numbers seats and links.
    last_id: u64,
    renewals: Renewals,
    /// The typing notices that were renewed here, and that are to be told on each link.
    untold_renewals: BTreeMap<u64, BTreeSet<u32>>,
}

/// Which page has a seat: by the number that it gives itself, else by ours.
type SeatId = (Option<u64>, u64);

/// A forum that browsers of this hub show.
#[derive(Default)]
struct Here {
    seats: BTreeMap<SeatId, Arc<watch::Sender<usize>>>,
    /// What these have been told.
    told: usize,
}

#[derive(Default)]
struct Untold {
    /// Nothing has been told yet, or more has changed since than is noted.
    everything: bool,
    forums: BTreeSet<ForumKey>,
}

/// One browser's place in a forum; leaving it frees what is kept for it.
pub struct Seat {
    company: Arc<Company>,
    forum: ForumKey,
    id: SeatId,
    told: Arc<watch::Sender<usize>>,
    is_taken: bool,
}

/// One link to another hub.
struct Teller {
    company: Arc<Company>,
    id: u64,
}

impl Company {
    /// A place for a browser that watches a forum, which counts once it is shown the forum; and what it is to be told: how many
    /// show it, itself included. A `page` that comes back takes its seat again, which it has for some seconds more: nobody is told at once
    /// that a connection is gone.
    pub fn seat(self: &Arc<Self>, forum: ForumKey, page: Option<u64>) -> (Seat, watch::Receiver<usize>) {
        let (told, receiver) = watch::channel(0);
        let id = if page.is_some() { (page, 0) } else { (None, self.0.lock().next_id()) };
        (Seat { company: self.clone(), forum, id, told: Arc::new(told), is_taken: false }, receiver)
    }

    /// How many browsers show a forum, through all hubs.
    pub fn total(&self, forum: ForumKey) -> usize {
        self.0.lock().total(forum)
    }

    /// Notes that the author of a typing notice still types, and tells the other hubs.
    pub fn renew_notice(&self, notice: u32) {
        let mut inner = self.0.lock();
        inner.renewals.renew(notice, Instant::now());
        for untold in inner.untold_renewals.values_mut().filter(|untold| untold.len() < FORUMS_MAX) {
            untold.insert(notice);
        }
    }

    /// Returns for how much longer the last renewal of a typing notice counts.
    pub fn time_left_of_notice(&self, notice: u32) -> Duration {
        self.0.lock().renewals.time_left(notice, Instant::now())
    }

    /// What another hub says of its browsers.
    pub fn heard(&self, hub: u64, news: &v1::Company) {
        let mut inner = self.0.lock();
        if news.whole {
            inner.lost(hub);
        }
        for notice in &news.typing {
            inner.renewals.renew(*notice, Instant::now());
        }
        for told in &news.forums {
            if let Some(forum) = ForumKey::from_bytes(&told.key) {
                inner.heard(hub, forum, told.browsers);
            }
        }
    }

    /// Another hub is out of reach, and its browsers with it.
    pub fn lost(&self, hub: u64) {
        self.0.lock().lost(hub);
    }

    fn teller(self: &Arc<Self>) -> Teller {
        let mut inner = self.0.lock();
        let id = inner.next_id();
        inner.untold.insert(id, Untold { everything: true, ..Untold::default() });
        inner.untold_renewals.insert(id, BTreeSet::new());
        Teller { company: self.clone(), id }
    }
}

impl Inner {
    fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    fn take(&mut self, seat: &Seat) {
        if self.here.len() >= FORUMS_MAX && !self.here.contains_key(&seat.forum) {
            return;
        }
        let here = self.here.entry(seat.forum).or_default();
        tell(&seat.told, here.told);
        here.seats.insert(seat.id, seat.told.clone());
        self.changed(seat.forum);
    }

    fn leave(&mut self, seat: &Seat) {
        tell(&seat.told, 0);
        let Some(here) = self.here.get_mut(&seat.forum) else { return };
        let is_its_own = |told: &Arc<watch::Sender<usize>>| Arc::ptr_eq(told, &seat.told);
        if !here.seats.get(&seat.id).is_some_and(is_its_own) {
            return;
        }
        here.seats.remove(&seat.id);
        if here.seats.is_empty() {
            self.here.remove(&seat.forum);
        }
        self.changed(seat.forum);
    }

    /// Browsers of this hub have come to a forum, or left it.
    fn changed(&mut self, forum: ForumKey) {
        for untold in self.untold.values_mut().filter(|untold| !untold.everything) {
            untold.forums.insert(forum);
            if untold.forums.len() > FORUMS_MAX {
                *untold = Untold { everything: true, ..Untold::default() };
            }
        }
        self.count(forum);
    }

    fn heard(&mut self, hub: u64, forum: ForumKey, browsers: u32) {
        let of_hub = self.elsewhere.entry(hub).or_default();
        if browsers == 0 {
            of_hub.remove(&forum);
        } else if of_hub.len() < FORUMS_MAX || of_hub.contains_key(&forum) {
            of_hub.insert(forum, browsers as usize);
        }
        self.count(forum);
    }

    fn lost(&mut self, hub: u64) {
        for forum in self.elsewhere.remove(&hub).unwrap_or_default().into_keys() {
            self.count(forum);
        }
    }

    fn total(&self, forum: ForumKey) -> usize {
        let elsewhere: usize = self.elsewhere.values().filter_map(|of_hub| of_hub.get(&forum)).sum();
        self.here.get(&forum).map_or(0, |here| here.seats.len()) + elsewhere
    }

    /// Tells the browsers of this hub that show a forum, if their number is another one now.
    fn count(&mut self, forum: ForumKey) {
        let browsers = self.total(forum).min(COUNTED_MAX);
        let Some(here) = self.here.get_mut(&forum) else { return };
        if here.told != browsers {
            here.told = browsers;
            here.seats.values().for_each(|seat| tell(seat, browsers));
        }
    }

    /// What has not been told on a link yet.
    fn news(&mut self, link: u64) -> Vec<v1::Company> {
        let untold = self.untold.get_mut(&link).map(std::mem::take).unwrap_or_default();
        let renewed = self.untold_renewals.get_mut(&link).map(std::mem::take).unwrap_or_default();
        let told = |forum: &ForumKey| {
            let browsers = self.here.get(forum).map_or(0, |here| here.seats.len());
            let browsers = u32::try_from(browsers).unwrap_or(u32::MAX);
            v1::ForumCompany { key: Bytes::copy_from_slice(&forum.0), browsers }
        };
        let forums: Vec<v1::ForumCompany> = match untold.everything {
            true => self.here.keys().map(told).collect(),
            false => untold.forums.iter().map(told).collect(),
        };
        let parts = forums.len().max(renewed.len()).div_ceil(TOLD_MAX).max(usize::from(untold.everything));
        let part = |n: usize| v1::Company {
            whole: untold.everything && n == 0,
            forums: forums.iter().skip(n * TOLD_MAX).take(TOLD_MAX).cloned().collect(),
            typing: renewed.iter().skip(n * TOLD_MAX).take(TOLD_MAX).copied().collect(),
        };
        (0..parts).map(part).collect()
    }
}

impl Seat {
    /// How many show the forum, also above the number at which seats stop being told.
    pub fn total(&self) -> usize {
        self.company.total(self.forum)
    }

    /// Whether the browser is shown the forum now.
    pub fn shows(&mut self, is_shown: bool) {
        if is_shown == self.is_taken {
            return;
        }
        self.is_taken = is_shown;
        let mut inner = self.company.0.lock();
        match is_shown {
            true => inner.take(self),
            false => inner.leave(self),
        }
    }
}

impl Drop for Seat {
    fn drop(&mut self) {
        self.shows(false);
    }
}

impl Teller {
    fn news(&self) -> Vec<v1::Company> {
        self.company.0.lock().news(self.id)
    }
}

impl Drop for Teller {
    fn drop(&mut self) {
        let mut inner = self.company.0.lock();
        inner.untold.remove(&self.id);
        inner.untold_renewals.remove(&self.id);
    }
}

fn tell(seat: &watch::Sender<usize>, browsers: usize) {
    seat.send_if_modified(|told| std::mem::replace(told, browsers) != browsers);
}

/// Tells one other hub how many browsers this one has in which forums, for as long as the link runs.
pub(super) async fn tell_company(company: Arc<Company>, tx: mpsc::Sender<Result<v1::LinkReply, Status>>) {
    let teller = company.teller();
    let mut tick = interval(TICK);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tick.tick().await;
        for part in teller.news() {
            let kind = Some(v1::link_reply::Kind::Company(part));
            if tx.send(Ok(v1::LinkReply { kind })).await.is_err() {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A browser that is shown the forum `a`, and what it is told.
    fn shown(company: &Arc<Company>) -> (Seat, watch::Receiver<usize>) {
        let (mut seat, told) = company.seat(ForumKey::of_name(b"a"), None);
        seat.shows(true);
        (seat, told)
    }

    #[test]
    fn browsers_are_counted_over_all_hubs_and_those_of_a_lost_one_no_more() {
        let (one, two) = (Arc::new(Company::default()), Arc::new(Company::default()));
        let to_two = one.teller();
        let (_ann, anns) = shown(&one);
        let (_ben, bens) = shown(&two);
        let tell_two = || to_two.news().iter().for_each(|news| two.heard(1, news));
        tell_two();
        assert_eq!((*anns.borrow(), *bens.borrow()), (1, 2));
        let carol = shown(&one);
        tell_two();
        assert_eq!((*anns.borrow(), *bens.borrow()), (2, 3));
        drop(carol);
        tell_two();
        assert_eq!((*anns.borrow(), *bens.borrow()), (1, 2));
        assert!(to_two.news().is_empty(), "nothing has changed since");
        two.lost(1);
        assert_eq!(*bens.borrow(), 1);
    }

    #[test]
    fn a_renewed_notice_is_told_to_other_hubs_once() {
        let one = Arc::new(Company::default());
        let two = Company::default();
        let to_two = one.teller();
        to_two.news();
        one.renew_notice(7);
        to_two.news().iter().for_each(|news| two.heard(1, news));
        assert_eq!([7, 8].map(|notice| two.time_left_of_notice(notice).is_zero()), [false, true]);
        assert!(to_two.news().is_empty());
    }

    #[test]
    fn who_is_shut_out_neither_counts_nor_is_told() {
        let company = Arc::new(Company::default());
        let (_ann, anns) = shown(&company);
        let (mut ben, bens) = company.seat(ForumKey::of_name(b"a"), None);
        assert_eq!((*anns.borrow(), *bens.borrow()), (1, 0));
        ben.shows(true);
        assert_eq!((*anns.borrow(), *bens.borrow()), (2, 2));
        ben.shows(false);
        assert_eq!((*anns.borrow(), *bens.borrow()), (1, 0));
    }

    #[test]
    fn a_page_that_connects_again_is_counted_once_though_its_old_connection_is_not_known_to_be_gone() {
        let company = Arc::new(Company::default());
        let comes = |page| {
            let (mut seat, told) = company.seat(ForumKey::of_name(b"a"), Some(page));
            seat.shows(true);
            (seat, told)
        };
        let before = comes(7);
        let (_ann, anns) = comes(7);
        assert_eq!(*anns.borrow(), 1);
        let (_ben, bens) = comes(8);
        drop(before);
        assert_eq!((*anns.borrow(), *bens.borrow()), (2, 2), "her seat is still taken");
    }

    #[test]
    fn a_crowd_is_not_told_of_each_who_comes_and_goes_and_leaves_nothing_behind() {
        let company = Arc::new(Company::default());
        let link = company.teller();
        let mut crowd: Vec<_> = (0..=COUNTED_MAX).map(|_| shown(&company)).collect();
        crowd[0].1.mark_unchanged();
        let last = shown(&company);
        assert_eq!((*last.1.borrow(), crowd[0].1.has_changed().unwrap()), (COUNTED_MAX, false));
        let other = Arc::new(Company::default());
        link.news().iter().for_each(|news| other.heard(1, news));
        assert_eq!((last.0.total(), shown(&other).0.total()), (COUNTED_MAX + 2, COUNTED_MAX + 3));
        drop((crowd, last));
        assert!(company.0.lock().here.is_empty());
        drop(link);
        assert!(company.0.lock().untold.is_empty());
    }
}
