//! A question for rows of one forum, which each of its replicas must answer alike.

use loop_atomjump::find::Sought;
use loop_hub_fleet::{
    integrity::RowDecryptor,
    mesh::rows::{Holders, PeerRows},
};
use loop_hub_gateway::CallError;
use loop_net::signed::{self, Start};
use loop_proto::{
    ids::{ForumId, PeerId},
    v1::{self, rows_request::Kind},
};
use loop_raft_store::machine::{Forum, HubState, KnownMessages, fingerprints::AHEAD_S};
use tokio::time::Instant;

use super::check::{self, Asked, Page, Which};

/// Rows, and who has sent them.
pub(super) type Sent = (PeerId, Page);

/// The question.
pub(super) struct Question {
    /// Of which forum.
    pub forum: ForumId,
    /// The newest record of all when it was made. Of what comes after it, an answer may hold some.
    pub newest: u64,
    /// What is wanted.
    pub asked: Asked,
    /// What messages must have; `None`: all are wanted.
    sought: Option<Sought>,
    /// If set, no other peer is asked, not even for a second opinion.
    audience: Option<Vec<PeerId>>,
    decryptor: RowDecryptor,
    known: Option<KnownMessages>,
    request: v1::RowsRequest,
}

impl Question {
    /// For at most so many messages as this state has them; `None`: there is no such forum.
    pub fn new(state: &HubState, forum: ForumId, which: Which, limit: usize) -> Option<Self> {
        let fence = state.forum(forum)?.newest_record;
        let latest_s = state.monotonic_time().seconds().saturating_add(AHEAD_S);
        let (before, after_id) = match which {
            Which::Newest(before) => (before, None),
            Which::Above(id) => (None, Some(id)),
        };
        let before = before.map(|(shouted_at_s, id)| v1::MessagePosition { shouted_at_s, id });
        let most = u32::try_from(limit).unwrap_or(u32::MAX);
        let rows =
            v1::ForumRows { forum_id: forum.get(), before, limit: most, after_id, ..Default::default() };
        let kind = Kind::Forum(rows);
        Some(Self {
            forum,
            newest: state.newest(),
            asked: Asked { forum: forum.get(), fence, which, latest_s, limit },
            sought: None,
            audience: None,
            decryptor: RowDecryptor::new(state, state.forum(forum)?),
            known: state.known_messages(forum),
            request: v1::RowsRequest { id: 0, fence, kind: Some(kind) },
        })
    }

    /// The same question for those messages alone that have this. Others may come among them.
    pub fn about(mut self, sought: &Sought) -> Self {
        if let Some(Kind::Forum(rows)) = &mut self.request.kind {
            rows.containing = sought.text();
            rows.normalized = true;
        }
        Self { sought: Some(sought.clone()), ..self }
    }

    /// The same question, which only trusted peers get.
    pub fn confidential(self, state: &HubState) -> Self {
        let serving = state.forum(self.forum).into_iter().flat_map(Forum::serving);
        let trusted = serving.filter(|peer| state.is_trusted(*peer)).collect();
        Self { audience: Some(trusted), ..self }
    }

    /// The same question, and for the holders below its page: of all names if `all` and they are few, and else of this `name`.
    pub fn with_names(mut self, all: bool, name: Option<String>) -> Self {
        if let Some(Kind::Forum(rows)) = &mut self.request.kind {
            (rows.all_holders, rows.holders_of) = (all, name);
        }
        self
    }

    /// The same question for copies that are outdated, too.
    pub fn even_if_outdated(mut self) -> Self {
        if let Some(Kind::Forum(rows)) = &mut self.request.kind {
            rows.even_if_outdated = true;
        }
        self
    }

    /// Whether the senders of both pages must send a message, by the text that they see of it.
    pub fn wants(&self, message: &v1::MessageStored, pages: [&Page; 2]) -> bool {
        let Some(sought) = &self.sought else { return true };
        let is_encrypted = pages.iter().any(|page| page.encrypted.contains(&message.id));
        if is_encrypted { sought.matches_encrypted_rows() } else { sought.is_in(message) }
    }

    /// Whether all messages are wanted that stand there.
    pub fn is_whole(&self) -> bool {
        self.sought.is_none()
    }

    /// The same question for what this state has; `None`: there is no such forum any more.
    pub fn again(&self, state: &HubState) -> Option<Self> {
        let mut again = Self::new(state, self.forum, self.asked.which, self.asked.limit)?;
        again.audience.clone_from(&self.audience);
        Some(match &self.sought {
            Some(sought) => again.about(sought),
            None => again,
        })
    }

    /// What a reply says, signed by who sends it. Nobody's version signs what was searched for, and earlier ones sign nothing. An error:
    /// it would not have to stand by its word.
    fn said(&self, reply: &v1::RowsReply) -> Result<Option<v1::SignedStatement>, &'static str> {
        let Some(by) = reply.signed.as_ref().filter(|_| self.sought.is_none()) else { return Ok(None) };
        let from = match self.asked.which {
            Which::Newest(before) => Start::Newest(before),
            Which::Above(id) => Start::Above(id),
        };
        let statement = signed::page(self.forum.get(), from, reply);
        if !signed::is_signed(&statement, by) {
            return Err("rows that their sender has not signed");
        }
        Ok(Some(v1::SignedStatement { peer_id: 0, statement, signature: Some(by.clone()) }))
    }

    /// Asks these, until one of them has sent rows that can be right. The rows are decrypted after their signature is checked.
    pub async fn ask(
        &self,
        rows: &PeerRows,
        mut holders: Vec<PeerId>,
        deadline: Instant,
    ) -> Result<Sent, CallError> {
        holders.retain(|peer| self.audience.as_ref().is_none_or(|audience| audience.contains(peer)));
        let take = |reply| check::page(self.asked, reply, |reply| self.said(reply));
        let (peer, mut page) = rows.ask(&self.request, Holders::Of(holders), deadline, take).await?;
        page.decrypt(&self.decryptor, self.known.as_ref());
        Ok((peer, page))
    }
}

#[cfg(test)]
mod tests {
    use loop_net::signed::Signer;

    use super::*;

    #[test]
    fn a_peer_with_a_key_stands_by_its_rows_or_they_are_not_taken() {
        let forum = ForumId::new(7).unwrap();
        let asked = Asked { forum: 7, fence: 0, which: Which::Newest(None), latest_s: 0, limit: 1 };
        let question = Question {
            forum,
            newest: 0,
            asked,
            sought: None,
            audience: None,
            decryptor: RowDecryptor::default(),
            known: None,
            request: v1::RowsRequest::default(),
        };
        let reply = v1::RowsReply { complete: true, ..Default::default() };
        assert_eq!(question.said(&reply), Ok(None), "its version signs nothing");
        let signer = Signer::new(&[1; 32]);
        let with = |line: &str| {
            let signed = Some(v1::Signature { key: signer.key(), ..signer.sign(line) });
            question.said(&v1::RowsReply { signed, ..reply.clone() })
        };
        assert!(with(&signed::page(7, Start::Newest(None), &reply)).is_ok_and(|said| said.is_some()));
        assert!(with("of f7 there is nothing").is_err());
    }
}
