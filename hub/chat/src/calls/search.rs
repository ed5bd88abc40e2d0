//! Searches: in a forum's window, then in messages that replicas send, and further back among what these find. Never write.
//!
//! A page says that older messages may be missing, unless the hubs know that it lacks none, or a trusted peer has searched.
//!
//! No peer can search encrypted messages. So the hub asks for those alone, searches them itself, and merges the two results.

use std::{collections::VecDeque, net::IpAddr, time::Duration};

use data_encoding::HEXLOWER;
use futures::future::BoxFuture;
use loop_atomjump::{
    Answer, Session,
    encryption::has_recipient,
    find::{FoundPage, Search, Sought, Wanted},
};
use loop_hub_gateway::{AccessRefusal, Asker, CallError, ForumError, MessageError, Script};
use loop_net::turns::{Turn, Turns};
use loop_proto::{
    ids::{ForumId, PeerId},
    overload::Resource,
    uploads::{UploadName, Variant},
    v1,
};
use loop_raft_store::machine::{ContentFile, EncryptedRows, HubState};
use prost::Message;
use sha2::{Digest, Sha224, Sha256};
use tokio::time::Instant;

use super::{descriptions::Origin, parts::Calls, read::Entered};
use crate::{
    access::Grant,
    windows::{CheckedRow, HubView, LOADED_MESSAGES, Source, Walk},
};

/// Searches that keep replicas busy at once, and those for one address. Others wait for their turn.
const SEARCHES_MAX: usize = 8;
const OF_ONE_ADDRESS_MAX: usize = 4;
/// Longest wait for it: whoever waits has one of the places that all requests share.
const TURN_WITHIN: Duration = Duration::from_secs(2);
/// Messages below its window through which a hub looks by itself for everybody. They take about a megabyte and a half of volunteers' lines.
const LOOKED_THROUGH_MIN: usize = 4096;
/// While nobody waits for a turn it goes on until they have taken so many bytes: usually some ten thousand messages.
const LOOKED_THROUGH_BYTES_MAX: usize = 4 << 20;
/// Pages in which they may come. Long messages take more of them than others, and a peer that sends one message at a time would keep this
/// hub busy with each search.
const LOOKED_THROUGH_PAGES_MAX: usize = 100;
/// After this no more of them are asked for. A line of four megabits a second is fast enough; where all are slower, replicas search sooner.
const LOOKED_THROUGH_WITHIN: Duration = Duration::from_secs(3);
/// Questions to replicas that search on. Each goes through some thousands of messages.
const QUESTIONS_MAX: usize = 20;

/// The turns of searches that keep replicas busy.
pub fn search_turns() -> Turns {
    Turns::new(SEARCHES_MAX, OF_ONE_ADDRESS_MAX)
}

/// Returns whether a forum is short enough to be looked through, and the hubs know all its messages.
fn is_short(state: &HubState, forum: ForumId) -> bool {
    state
        .known_messages(forum)
        .is_some_and(|known| known.count() <= LOOKED_THROUGH_MIN && known.is_complete())
}

/// Returns the trusted peers of a forum, unless it is short.
pub(crate) fn trusted_for_search(state: &HubState, forum: ForumId) -> Vec<PeerId> {
    let forum = state.forum(forum).filter(|forum| !is_short(state, forum.id) && forum.gap.is_none());
    forum.into_iter().flat_map(|forum| forum.serving()).filter(|peer| state.is_trusted(*peer)).collect()
}

/// Whether peers may hold messages of a forum that they cannot search.
pub(crate) fn has_encrypted_rows(state: &HubState, forum: ForumId) -> bool {
    state.forum(forum).is_some_and(|forum| state.rows_ever_encrypted(forum) != EncryptedRows::None)
}

/// The encrypted messages that match. They wait until the search of the other messages has reached their places.
#[derive(Default)]
struct EncryptedMatches {
    /// The newest comes first.
    rows: VecDeque<v1::MessageStored>,
    /// Encrypted messages below this place were not searched.
    unsearched_below: Option<(u64, u32)>,
}

impl EncryptedMatches {
    /// Hands the matches at `place` and above it to the search.
    fn merge_down_to(&mut self, place: (u64, u32), search: &mut Search<'_>) {
        let due = self.rows.partition_point(|row| (row.shouted_at_s, row.id) >= place);
        self.rows.drain(..due).for_each(|row| search.take(&row));
        if self.unsearched_below.is_some_and(|end| end > place) {
            search.give_up();
        }
    }

    fn merge_all(&mut self, search: &mut Search<'_>) {
        self.merge_down_to((0, 0), search);
    }
}

/// What a search has looked through below a window. A run of kept rows counts as a page that has only its matches.
#[derive(Default)]
struct LookedThrough {
    pages: usize,
    messages: usize,
    bytes: usize,
}

impl LookedThrough {
    fn add<'a>(&mut self, page: impl IntoIterator<Item = &'a v1::MessageStored>) {
        self.pages += 1;
        for row in page {
            self.messages += 1;
            self.bytes += row.encoded_len();
        }
    }

    /// Whether it may ask for one more page. `is_quiet`: nobody waits for a turn.
    fn may_go_on(&self, is_quiet: bool) -> bool {
        let has_room = is_quiet && self.bytes < LOOKED_THROUGH_BYTES_MAX;
        self.pages < LOOKED_THROUGH_PAGES_MAX && (self.messages < LOOKED_THROUGH_MIN || has_room)
    }
}

impl Calls {
    /// Waits for a turn to search. Waiting in vain counts as overload, unless the address has only used up its own share.
    pub(crate) async fn search_turn(&self, from: IpAddr, until: Instant) -> Option<Turn> {
        let turn = self.searches.wait(from, until).await;
        if turn.is_none() && !self.searches.are_left() {
            self.log.refusals().count(Resource::History);
        }
        turn
    }

    /// Serves a search, at the latest at `deadline`.
    pub fn search(
        &self,
        asker: Asker,
        script: Script,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Answer, CallError>> {
        Box::pin(async move {
            let wanted = match Wanted::of(&script.into_call(&asker.client)) {
                Ok(wanted) => wanted,
                Err(refusal) => return Ok(refusal),
            };
            self.log.fresh(deadline).await?;
            let forum = self.reads_in(&asker);
            let ip = asker.client.fake_ip();
            let was_closed = |forum| self.log.read(|state| state.was_closed(forum));
            let found = self.find(&asker, &ip, &wanted, forum, deadline).await;
            let found = match found {
                // In this moment: there is nothing in it any more.
                Err(_) if forum.is_some_and(was_closed) => {
                    self.find(&asker, &ip, &wanted, None, deadline).await
                }
                found => found,
            };
            let picture = |name: UploadName| {
                let known = |file: &ContentFile| (file.hash, file.size);
                self.log.read(|state| {
                    state
                        .uploads()
                        .get(name, Variant::Small)
                        .filter(|_| !state.is_restricted_name(name))
                        .map(known)
                })
            };
            Ok(found?.ok_or(AccessRefusal::ShutOut)?.answer(picture, |page| match wanted.by_sha224 {
                true => HEXLOWER.encode(&Sha224::digest(page)),
                false => HEXLOWER.encode(&Sha256::digest(page)),
            }))
        })
    }

    /// The same search with typed messages: the wanted page, and then those that it names.
    pub fn search_pages(
        &self,
        asker: Asker,
        wanted: Wanted,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Vec<v1::SearchPage>, MessageError>> {
        Box::pin(async move {
            self.log.fresh(deadline).await.map_err(CallError::from)?;
            let forum = self.reads_in(&asker);
            let ip = asker.client.fake_ip();
            let search =
                self.find(&asker, &ip, &wanted, forum, deadline).await?.ok_or(ForumError::ShutOut)?;
            let (found, mut pages) = (Vec::from_iter(search.pages()), Vec::new());
            for FoundPage { rows, more, unsearched, .. } in found {
                pages.push(v1::SearchPage {
                    messages: self.describe(Origin::of(&asker, deadline), rows).await?,
                    more,
                    unsearched,
                    next: Vec::new(),
                });
            }
            Ok(pages)
        })
    }

    /// `None`: the caller is shut out.
    async fn find<'a>(
        &self,
        asker: &Asker,
        ip: &'a str,
        wanted: &'a Wanted,
        forum: Option<ForumId>,
        deadline: Instant,
    ) -> Result<Option<Search<'a>>, CallError> {
        let begin = |session: Session<'_>, view: &HubView<'_>| {
            let mut search = Search::begin(ip, wanted, session, view);
            if !view.is_verified {
                search.give_up();
            }
            view.search(&wanted.sought, &mut search);
            Ok(search)
        };
        let entered = self
            .enter(&asker.client.session_id, asker.client.address, forum, LOADED_MESSAGES, deadline, begin)
            .await?;
        let Some(Entered { found: mut search, grant, floor }) = entered else { return Ok(None) };
        if let Some(below) = grant.zip(floor).filter(|_| !search.is_over()) {
            self.find_below(&mut search, wanted, below, (asker.client.address, deadline)).await;
        }
        Ok(Some(search))
    }

    /// Goes on below a message. Where that takes too long, or nobody can be asked, what was found is shown all the same.
    async fn find_below(
        &self,
        search: &mut Search<'_>,
        wanted: &Wanted,
        (grant, floor): (Grant, (u64, u32)),
        (from, deadline): (IpAddr, Instant),
    ) {
        let until = deadline.min(Instant::now() + TURN_WITHIN);
        let Some(_turn) = self.search_turn(from, until).await else { return search.give_up() };
        let (forum, mut walk) =
            (grant.forum(), Walk::down(&self.windows, grant, floor).for_client(from, deadline));

        // Nothing needs to be seen that a trusted peer leaves out, and its index is much faster.
        let trusted = self.windows.connected(self.log.read(|state| trusted_for_search(state, forum)));
        if !trusted.is_empty() {
            let mut encrypted =
                self.find_encrypted(search, (grant, floor), Some(trusted.clone()), (from, deadline)).await;
            walk.source = Source::Search(&wanted.sought, Some(trusted));
            let searched =
                read_on(search, &mut walk, &mut encrypted, |_, read| read.pages < QUESTIONS_MAX).await;
            if searched == Ok(true) {
                return;
            }
        }

        // Then whole pages, as far as hubs know what stands there, and there is time and room.
        if self.log.read(|state| is_short(state, forum)) {
            walk.use_kept_rows(&wanted.sought);
        } else {
            walk.source = Source::Replicas;
        }
        let until = Instant::now() + LOOKED_THROUGH_WITHIN;
        let known = || self.log.read(|state| state.known_messages(forum));
        let may_go_on = |place, read: &LookedThrough| {
            known().is_some_and(|known| known.has_before(place))
                && Instant::now() <= until
                && read.may_go_on(self.searches.are_left())
        };
        match read_on(search, &mut walk, &mut EncryptedMatches::default(), may_go_on).await {
            Ok(true) => return,
            Ok(false) => {}
            Err(_) => return search.give_up(),
        }

        // Hubs do not see what a replica leaves out of what it finds, unless they know that there is nothing.
        if known().is_some_and(|known| known.is_complete() && !known.has_before(walk.position())) {
            return;
        }
        search.give_up();
        let mut encrypted =
            self.find_encrypted(search, (grant, walk.position()), None, (from, deadline)).await;

        // Words that are in a private message would tell a volunteer a part of it.
        let may_be_private = search.has_private_match()
            || encrypted.rows.iter().any(has_recipient)
            || encrypted.unsearched_below.is_some();
        if !may_be_private {
            walk.source = Source::Search(&wanted.sought, None);
            _ = read_on(search, &mut walk, &mut encrypted, |_, read| read.pages < QUESTIONS_MAX).await;
        }
        encrypted.merge_all(search);
    }

    /// Searches the encrypted messages below a place, which it gets from the `trusted` peers, or else from any replica.
    async fn find_encrypted(
        &self,
        search: &mut Search<'_>,
        (grant, floor): (Grant, (u64, u32)),
        trusted: Option<Vec<PeerId>>,
        (from, deadline): (IpAddr, Instant),
    ) -> EncryptedMatches {
        let mut found = EncryptedMatches::default();
        if !self.log.read(|state| has_encrypted_rows(state, grant.forum())) {
            return found;
        }
        let encrypted_rows = Sought::encrypted_rows();
        let mut walk = Walk::down(&self.windows, grant, floor).for_client(from, deadline);
        walk.source = Source::Search(&encrypted_rows, trusted);

        // The other half of the time is for the other messages.
        let until = Instant::now() + deadline.saturating_duration_since(Instant::now()) / 2;
        for _ in 0..QUESTIONS_MAX {
            if Instant::now() >= until {
                break;
            }
            let Ok(Some(rows)) = walk.next().await else { break };
            found.rows.extend(rows.into_iter().map(CheckedRow::into_inner).filter(|row| search.matches(row)));
        }
        if !walk.is_verified() {
            search.give_up();
        }
        found.unsearched_below = (!walk.is_over()).then(|| walk.position());
        found
    }
}

/// Searches a walk's pages while `may_go_on` allows one more below its position. Returns whether that was far enough.
async fn read_on(
    search: &mut Search<'_>,
    walk: &mut Walk<'_>,
    encrypted: &mut EncryptedMatches,
    may_go_on: impl Fn((u64, u32), &LookedThrough) -> bool,
) -> Result<bool, CallError> {
    let mut read = LookedThrough::default();
    while !search.is_over()
        && may_go_on(walk.position(), &read)
        && let Some(rows) = walk.next().await?
    {
        if !walk.is_verified() {
            search.give_up();
        }
        for row in &rows {
            encrypted.merge_down_to((row.shouted_at_s, row.id), search);
            search.take(row);
        }
        encrypted.merge_down_to(walk.position(), search);
        read.add(rows.iter().map(|row| &**row));
    }
    if walk.is_over() {
        encrypted.merge_all(search);
    }
    Ok(search.is_over() || walk.is_over())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Pages, and messages of so many bytes in each, that a search looks through.
    fn looked_through(messages: usize, bytes: usize, is_quiet: bool) -> (usize, usize) {
        let message = v1::MessageStored { text: "x".repeat(bytes), ..Default::default() };
        let (page, mut looked_through) = (vec![message; messages], LookedThrough::default());
        while looked_through.may_go_on(is_quiet) {
            looked_through.add(&page);
        }
        (looked_through.pages, looked_through.messages)
    }

    #[test]
    fn a_search_goes_further_back_while_nobody_waits_and_never_without_end() {
        assert_eq!(looked_through(500, 300, false), (9, 4500));
        assert_eq!(looked_through(500, 300, true), (28, 14_000));
        assert_eq!(looked_through(500, 2000, true), (9, 4500), "these take more than there is room for");
        assert_eq!(looked_through(1, 300, true), (LOOKED_THROUGH_PAGES_MAX, LOOKED_THROUGH_PAGES_MAX));
    }
}
