//! A digest that shows at almost no cost whether two hubs have the same state.
//!
//! It covers all numbers in the state, its newest records, and a small sample of everything else, with a
//! different sample each time. So a difference that affects decisions is noticed immediately, and any other
//! after some rounds. The cost does not grow with the state.

use loop_proto::{sites::Scope, uploads::UploadName};
use prost::Message;

use super::{
    super::{
        fingerprints::Fingerprint,
        level,
        sites::{Key, Kind},
        state::HubState,
    },
    frames::{Frame, forum_frame, head_but_for_tasks},
    framing::put,
    wire::ForumFrame,
};

/// Entries of Raft's log between two at which hubs compare their states.
pub const COMPARED_EVERY: u64 = 2048;

/// How many of the newest records are looked at.
const RECORDS: u64 = 256;
/// How many of a forum's newest messages, and of all that are known of it.
const KNOWN: usize = 16;
/// How many images.
const UPLOADS: usize = 64;
/// How many entries of sites.
const SITE_ENTRIES: usize = 64;
/// As many parts as the shared maps have.
const PARTS: usize = super::super::shared::PARTS;

/// The state's digest after entry `index` of Raft's log.
pub fn digest(state: &HubState, index: u64) -> u32 {
    let round = index / COMPARED_EVERY;
    let mut sum = Sum::default();
    sum.frame(&Frame::Head(Box::new(head_but_for_tasks(state))));
    let counts = state.counts();
    for number in [
        counts.open_tasks as u64,
        counts.open_tasks_bytes,
        counts.records_bytes,
        counts.receipts_bytes,
        counts.sessions_bytes,
    ] {
        sum.number(number);
    }
    // Hubs of before the feature level that brings these add nothing for them, and must not be outvoted meanwhile.
    if counts.known_messages > 0 {
        sum.number(counts.known_messages as u64);
    }
    for record in state.records_after(state.newest().saturating_sub(RECORDS)) {
        sum.hasher.update(&record.encoded);
    }
    for forum in state.forums.sample(round) {
        // A hub that came here by a snapshot of an earlier version knows these less well, and the machine decides nothing by them.
        sum.message(&ForumFrame { waits_since: None, newest_facts: None, ..forum_frame(forum) });
        for hash in forum.occupancy.edits.values().rev().take(KNOWN) {
            sum.number(u64::from(*hash));
        }
        let Some(known) = state.known_messages(forum.id) else { continue };
        known.messages().rev().take(KNOWN).for_each(|message| sum.known(message));
        known.sample(round / PARTS as u64, KNOWN).for_each(|message| sum.known(message));
    }
    state.sessions.sample(round).for_each(|session| sum.frame(&Frame::Session(session)));
    for (id, seen) in state.receipts.sample(round) {
        match seen.answer.clone() {
            Some(answer) => sum.frame(&Frame::Answered(id, seen, answer)),
            None => sum.number(seen.task.get()),
        }
    }
    state.accounts.sample(round).for_each(|account| sum.frame(&Frame::Account(account)));
    let messages = state.open_messages.sample(round);
    messages.for_each(|(id, message)| sum.frame(&Frame::OpenMessage(id, message, false)));
    // Of these there are some thousands at most.
    let first = round as usize % PARTS;
    state.peers().skip(first).step_by(PARTS).for_each(|peer| sum.frame(&Frame::Peer(peer)));
    let invitations = state.invitations_newest_first().skip(first).step_by(PARTS);
    invitations.for_each(|invitation| sum.frame(&Frame::Invitation(invitation)));
    let files = state.manifest.after("").skip(first).step_by(PARTS);
    files.for_each(|(path, file)| sum.frame(&Frame::Content(path, file)));
    sum.uploads(state, round);
    sum.sites(state, round);
    for (forum, kept) in state.aside.after(0).skip(first).step_by(PARTS) {
        sum.frame(&Frame::Aside(forum, kept));
        kept.records().last().into_iter().for_each(|record| sum.hasher.update(&record.encoded));
    }
    sum.hasher.finalize()
}

#[derive(Default)]
struct Sum {
    hasher: crc32fast::Hasher,
    buffer: Vec<u8>,
}

impl Sum {
    fn uploads(&mut self, state: &HubState, round: u64) {
        let add = |(name, upload)| self.frame(&Frame::Upload(name, upload));
        if state.level < level::PREVIEW_2 {
            return state.uploads.iter().skip(round as usize % PARTS).step_by(PARTS).for_each(add);
        }
        // There may be millions, so the sample begins at a name and does not count its way there.
        let number = round.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let user = u32::try_from(number % state.next_user).unwrap_or(0);
        state.uploads.after(Some(UploadName::picture(user, number))).take(UPLOADS).for_each(add);
    }

    /// Adds nothing while there is no entry, as on hubs that know no sites.
    fn sites(&mut self, state: &HubState, round: u64) {
        if state.sites.is_empty() {
            return;
        }
        self.number(state.sites.bytes());
        let scattered = u128::from(round).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835);
        let first = Key::new(Scope::new_site(scattered.to_be_bytes()), Kind::Site, 0);
        let entries = state.sites.after(Some(first)).chain(state.sites.after(None));
        entries.take(SITE_ENTRIES).for_each(|entry| self.frame(&Frame::Site(entry)));
    }

    fn frame(&mut self, frame: &Frame<'_>) {
        self.buffer.clear();
        frame.put(&mut self.buffer);
        self.hasher.update(&self.buffer);
    }

    fn message(&mut self, message: &impl Message) {
        self.buffer.clear();
        put(message, &mut self.buffer);
        self.hasher.update(&self.buffer);
    }

    fn known(&mut self, message: &Fingerprint) {
        self.number((u64::from(message.id) << 32) | u64::from(message.hash));
    }

    fn number(&mut self, number: u64) {
        self.hasher.update(&number.to_le_bytes());
    }
}
