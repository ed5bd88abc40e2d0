//! What other devices ask, and who gets an answer.

use std::sync::Arc;

use bytes::Bytes;
use loop_device_proto::core::DeviceId;

use crate::{
    calls::{Answer, Ask, decode, encode},
    hubs::Hubs,
    keys::Keys,
    library::Library,
    presence::Presence,
    profile::Profile,
    reach::Reach,
    room::{Claim, Conversation, Mandate, RoomId},
    store::{Store, StoreError},
    talk::{Talk, is_signed_by_all},
};

/// All that can be asked about.
pub struct Answers {
    /// Opens questions.
    pub keys: Arc<Keys>,
    /// Whose device it is, and what it has voted.
    pub store: Arc<Store>,
    /// Papers.
    pub library: Arc<Library>,
    /// Conversations.
    pub talk: Arc<Talk>,
    /// Who is admitted.
    pub hubs: Arc<Hubs>,
    /// How soon others answer.
    pub reach: Arc<Reach>,
    /// Who is there.
    pub presence: Arc<Presence>,
}

impl Answers {
    /// Answers a sealed question. `None` if it is none for this device, or comes from one that is not admitted.
    pub async fn answer(&self, sealed: &[u8]) -> Option<Vec<u8>> {
        let (from, question, key) = self.keys.open(sealed)?;
        if !self.hubs.admits(&from).await {
            return None;
        }
        self.reach.try_again(&from);
        let (ask, _) = decode::<Ask>(question)?;
        let (answer, bytes) = self.of(from, ask).await.unwrap_or_else(|error| {
            tracing::error!(%error, "a question cannot be answered");
            (Answer::Refused, Bytes::new())
        });
        key.seal(&encode(&answer, &bytes))
    }

    async fn of(&self, from: DeviceId, ask: Ask) -> Result<(Answer, Bytes), StoreError> {
        let answer = match ask {
            Ask::Ping => Answer::Pong,
            Ask::Profile => Answer::Profile(Profile::read(&self.store)?.contact),
            Ask::Chunk { hash, offset } => {
                let bytes = self.library.chunk(&hash, offset).await;
                return Ok(bytes.map_or((Answer::Missing, Bytes::new()), |bytes| (Answer::Chunk, bytes)));
            }
            Ask::Room(said) => match self.talk.hear(from, *said)? {
                Some(id) => {
                    self.talk.tell(&id, &from)?.map_or(Answer::Refused, |told| Answer::Room(Box::new(told)))
                }
                None => Answer::Refused,
            },
            Ask::Report(room) => self.report(from, &room),
            Ask::Vote { claim, mandate } => Answer::Vote(self.vote(from, &claim, mandate)?),
        };
        Ok((answer, Bytes::new()))
    }

    /// Only members learn how members are reached.
    fn report(&self, from: DeviceId, room: &RoomId) -> Answer {
        match self.store.room(room) {
            Some(room) if room.roster().is_member(&from) => {
                Answer::Report(self.reach.latencies(&room.charter().members))
            }
            _ => Answer::Refused,
        }
    }

    /// This device's signature, if it votes for whoever asks.
    fn vote(
        &self,
        from: DeviceId,
        claim: &Claim,
        mandate: Option<Mandate>,
    ) -> Result<Option<String>, StoreError> {
        let Some(room) = self.store.room(&claim.room) else { return Ok(None) };
        if ![from, claim.after.host].iter().all(|member| room.charter().members.contains(member)) {
            return Ok(None);
        }
        let mandate = mandate.filter(|mandate| is_signed_by_all(&claim.room, &claim.after, mandate));
        // Since when somebody is away is remembered for the owner's conversations only: strangers may begin any number.
        let there = match room.is_owners() {
            true => self.presence.is_there(&claim.after.host),
            false => self.presence.is_listed(&claim.after.host),
        };
        let vote = |room: &mut Conversation| room.hosting_mut().vote(from, claim, mandate, there);
        let votes = self.store.change_room(&claim.room, None, vote)?.unwrap_or(false);
        Ok(votes.then(|| self.keys.sign(&claim.to_sign(&from))))
    }
}
