//! Searches a site's conversations. An index and trusted peers rule out those without a match, and the hub reads and checks the others.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, Ipv4Addr},
    time::Duration,
};

use futures::{StreamExt, future::join_all, stream};
use loop_atomjump::{Message, State, Words, find::Sought, post::is_note};
use loop_hub_gateway::{CallError, SiteError};
use loop_proto::{
    ids::{ForumId, ForumKey},
    sites::Scope,
    v1,
};
use loop_raft_store::machine::{
    HubState,
    sites::{Key, SiteRole, Value},
};
use tokio::time::Instant;

use super::{
    context::{Context, Reply},
    conversations,
    inbox::{TEXTS_AT_ONCE, TEXTS_WITHIN},
};
use crate::{
    access::Grant,
    calls::{has_encrypted_rows, trusted_for_search},
    describe::Known,
    windows::{CheckedRow, Source, Walk},
};

/// Conversations in a reply.
const PAGE: usize = 20;
/// Peers are first asked about so many conversations, which are enough for a common word. Each further batch is four times as large.
const BATCH_MIN: usize = 32;
const BATCH_MAX: usize = 2048;
/// Forums that are read at once. An address has eight turns for older messages, and its other requests need some too.
const FORUMS_AT_ONCE: usize = 6;
/// Pages that are read of one forum.
const PAGES_MAX: usize = 20;
/// After this, what was found so far is shown.
const SEARCH_WITHIN: Duration = Duration::from_secs(5);

/// The messages of a forum that have what is sought, the newest first.
struct Matches {
    rows: Vec<v1::MessageStored>,
    is_complete: bool,
}

/// A conversation and its newest match; `None`: its visitor's name, id or address matches.
struct Hit {
    key: Key,
    conversation: v1::Conversation,
    row: Option<v1::MessageStored>,
}

struct Search<'a> {
    cx: &'a Context<'a>,
    sought: Sought,
    /// The query names this user in the form "Anon 416".
    nameless: Option<u32>,
    is_desk: bool,
    until: Instant,
    /// Outside desks, many conversations share a forum.
    read: BTreeMap<ForumId, Matches>,
    hits: Vec<Hit>,
    /// Conversations with a match may be missing.
    is_incomplete: bool,
}

/// Open conversations come first, and among those the most recently active.
pub(super) async fn search(cx: &Context<'_>, asked: v1::SearchConversations) -> Reply {
    let (site, record) = cx.require_site(SiteRole::Moderator)?;
    let sought = Sought::read(&asked.q).ok_or_else(|| {
        SiteError::Invalid("q must say what to look for, in at most 100 characters".to_owned())
    })?;
    let until = cx.deadline.min(Instant::now() + SEARCH_WITHIN);
    let (read, hits) = Default::default();
    let nameless = nameless_user(&asked.q);
    let mut search =
        Search { cx, sought, nameless, is_desk: record.desk, until, read, hits, is_incomplete: false };
    let end = (asked.offset as usize).saturating_add(PAGE);
    search.run(site, end).await?;
    cx.calls.windows.index_desk(site);

    let (more, until) = (search.hits.len() > end, cx.deadline.min(Instant::now() + TEXTS_WITHIN));
    let describe = async |Hit { key, conversation, row }| {
        let mut info = conversations::info(cx, key, conversation, until).await;
        if let Some(row) = row {
            (info.text, info.found_message_id) = (Message::from_row(&row).text.to_owned(), row.id);
        }
        info
    };
    let infos: Vec<_> = search.hits.into_iter().take(end).skip(asked.offset as usize).map(describe).collect();
    let conversations = stream::iter(infos).buffered(TEXTS_AT_ONCE).collect().await;
    Ok(v1::SiteReply { conversations, more, unsearched: search.is_incomplete, ..Default::default() })
}

impl Search<'_> {
    /// Goes on until it has more than `wanted` hits.
    async fn run(&mut self, site: Scope, wanted: usize) -> Result<(), CallError> {
        let (cx, windows) = (self.cx, &self.cx.calls.windows);
        let from = cx.call.visitor.as_ref().map_or(Ipv4Addr::UNSPECIFIED.into(), |visitor| visitor.from);
        let _turn = cx.calls.search_turn(from, self.until).await.ok_or(CallError::Timeout)?;
        let candidates = windows.candidates(site, &self.sought, self.nameless);

        let mut rest = candidates.as_slice();
        let mut batch_size = BATCH_MIN;
        while !rest.is_empty() {
            if self.is_incomplete && Instant::now() >= self.until {
                break;
            }
            let (batch, later) = rest.split_at(batch_size.min(rest.len()));
            rest = later;
            batch_size = BATCH_MAX.min(batch_size * 4);
            let (keys, grants): (Vec<Key>, Vec<Grant>) =
                cx.read(|state| batch.iter().filter_map(|key| Some((*key, grant_of(state, key)?))).unzip());
            let ruled_out = windows.rule_out(&grants, &self.sought, self.until).await;

            for (at, (key, grant)) in keys.into_iter().zip(&grants).enumerate() {
                if self.hits.len() > wanted {
                    return Ok(());
                }
                // A matching message is the better hit, because the conversation opens there.
                let of_visitor = cx.read(|state| self.by_visitor(state, key));
                if ruled_out.contains(&grant.forum().get()) {
                    self.hits.extend(of_visitor);
                    continue;
                }
                if Instant::now() >= self.until {
                    self.is_incomplete = true;
                    self.hits.extend(of_visitor);
                    continue;
                }
                if !self.read.contains_key(&grant.forum()) {
                    self.read_next(&grants[at..], &ruled_out, from).await;
                }
                self.look_at(key, grant.forum(), of_visitor);
            }
            if self.hits.len() > wanted {
                break;
            }
        }
        Ok(())
    }

    /// Reads the first few of these forums that may have a match.
    async fn read_next(&mut self, grants: &[Grant], ruled_out: &BTreeSet<u32>, from: IpAddr) {
        let mut due = BTreeMap::new();
        for &grant in grants {
            let forum = grant.forum();
            if !ruled_out.contains(&forum.get()) && !self.read.contains_key(&forum) {
                due.insert(forum, self.matches_of(grant, from));
            }
            if due.len() == FORUMS_AT_ONCE {
                break;
            }
        }
        let forums: Vec<ForumId> = due.keys().copied().collect();
        let matches = join_all(due.into_values()).await;
        self.read.extend(forums.into_iter().zip(matches));
    }

    async fn matches_of(&self, grant: Grant, from: IpAddr) -> Matches {
        let windows = &self.cx.calls.windows;
        let trusted = windows.connected(self.cx.read(|state| trusted_for_search(state, grant.forum())));
        let encrypted_rows = Sought::encrypted_rows();
        let mut sources = Vec::new();
        if trusted.is_empty() {
            sources.push(Source::Replicas);
        } else {
            sources.push(Source::Search(&self.sought, Some(trusted.clone())));
            if self.cx.read(|state| has_encrypted_rows(state, grant.forum())) {
                sources.push(Source::Search(&encrypted_rows, Some(trusted)));
            }
        }

        let is_match = |row: &v1::MessageStored| {
            Message::from_row(row).state == State::Published && self.sought.is_seen_in(row)
        };
        let mut matches = Matches { rows: Vec::new(), is_complete: true };
        for source in sources {
            let mut walk = Walk::down(windows, grant, (u32::MAX.into(), 0)).for_client(from, self.until);
            walk.source = source;
            for _ in 0..PAGES_MAX {
                let Ok(Some(page)) = walk.next().await else { break };
                matches.rows.extend(page.into_iter().map(CheckedRow::into_inner).filter(is_match));
            }
            matches.is_complete &= walk.is_over() && walk.is_verified();
        }
        matches.rows.sort_by_key(|row| Reverse((row.shouted_at_s, row.id)));
        matches
    }

    /// What the inbox shows of a visitor may be in no message: the site's id for them, their address, their number, or the name of a
    /// guest's heir. An address that the team may not see finds nothing.
    ///
    /// The index of desks must have each text that is compared here.
    fn by_visitor(&self, state: &HubState, key: Key) -> Option<Hit> {
        let sites = state.sites();
        let site = key.scope;
        let Value::Conversation(conversation) = &sites.get(&key)?.value else { return None };
        let user = sites.holder(site, conversation);

        let Known { sub, email, .. } = Known::of(state, site, user);
        let heir = sites.inherited(user).find(|(of, ..)| *of == site).and_then(|_| sites.member(site, user));
        let mut labels = [sub, email].into_iter().chain(heir.map(|heir| heir.name.clone()));
        let has_label =
            labels.any(|text| self.sought.is_seen_in(&v1::MessageStored { text, ..Default::default() }));
        (has_label || self.nameless == Some(user)).then(|| Hit {
            key,
            conversation: (**conversation).clone(),
            row: None,
        })
    }

    fn look_at(&mut self, key: Key, forum: ForumId, of_visitor: Option<Hit>) {
        let Some(conversation) = self.cx.read(|state| conversations::at(state.sites(), &key)) else { return };
        let matches = &self.read[&forum];
        match matches.rows.iter().find(|row| belongs_to(&conversation, row, self.is_desk)) {
            Some(row) => self.hits.push(Hit { key, conversation, row: Some(row.clone()) }),
            None if of_visitor.is_some() => self.hits.extend(of_visitor),
            None => self.is_incomplete |= !matches.is_complete || conversation.is_truncated && !self.is_desk,
        }
    }
}

/// Reads the name that the inbox gives a visitor without one, in any language.
fn nameless_user(query: &str) -> Option<u32> {
    let query = query.trim().trim_matches('"').to_lowercase();
    let (word, number) = query.rsplit_once(' ')?;
    let is_label = Words::all().iter().any(|words| words.say("nobody").to_lowercase() == word.trim());
    number.parse().ok().filter(|_| is_label)
}

fn grant_of(state: &HubState, key: &Key) -> Option<Grant> {
    let Value::Conversation(conversation) = &state.sites().get(key)?.value else { return None };
    Grant::of_site(state, key.scope, ForumKey::from_bytes(&conversation.forum_key)?)
}

/// A conversation lists only its newest messages. At a desk the older ones are known all the same: they are its forum's public ones.
/// Its notes are found too.
fn belongs_to(conversation: &v1::Conversation, row: &v1::MessageStored, is_desk: bool) -> bool {
    conversation.message_ids.contains(&row.id)
        || is_desk && (is_note(row) || !Message::from_row(row).is_private())
}
