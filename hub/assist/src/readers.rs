//! Browsers that look for others who read the same forum, as their WebSockets are served.

use std::{net::IpAddr, sync::Arc};

use tokio_tungstenite::tungstenite::Message;

use crate::{
    core::{
        message::{Said, leads_to_others},
        whereabouts::Whereabouts,
    },
    hall::{BanCheck, Guest, Hall, Reader},
    session::Party,
};

/// One of them, who has entered.
pub(crate) struct Newcomer {
    hall: Arc<Hall>,
    reader: Reader,
    is_banned: BanCheck,
    guest: Guest,
    /// What it is told next. Kept here, as whoever waits for it may give up.
    next: Option<String>,
}

impl Newcomer {
    /// Somebody enters who may read their forum, and comes from this address, if that can be counted.
    pub fn enter(hall: Arc<Hall>, reader: Reader, from: Option<IpAddr>, is_banned: BanCheck) -> Self {
        let whereabouts = match (from, &hall.settings.geo) {
            (Some(address), Some(database)) => database.locate(network(address), address),
            (Some(address), None) => Whereabouts { network: network(address), ..Whereabouts::default() },
            (None, _) => Whereabouts::default(),
        };
        let guest = hall.enter(reader.forum, whereabouts);
        guest.disconnect_if(is_banned.clone());
        Self { hall, reader, is_banned, guest, next: None }
    }
}

/// A number for the network of an address, the same on all hubs.
fn network(address: IpAddr) -> u64 {
    match address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => (address.to_bits() >> 64) as u64,
    }
}

impl Party for Newcomer {
    async fn tells(&mut self) -> Option<Message> {
        if self.next.is_none() {
            self.next = self.guest.inbox.recv().await;
        }
        // A search may have waited for long: the forum may have got a password since. Each side is asked for at its own hub.
        if leads_to_others(self.next.as_deref()?) && !self.hall.admits(&self.reader, &self.is_banned).await {
            return None;
        }
        self.next.take().map(Message::text)
    }

    async fn hears(&mut self, message: Message) -> bool {
        if !self.guest.may_speak() {
            return false;
        }
        let words = match message {
            Message::Text(words) => words,
            Message::Ping(_) | Message::Pong(_) => return true,
            _ => return false,
        };
        let Some(said) = Said::read(&words) else { return false };
        // A forum may have got a password since.
        if matches!(said, Said::RequestingPeers { .. })
            && !self.hall.admits(&self.reader, &self.is_banned).await
        {
            return false;
        }
        self.guest.says(said, &words);
        true
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use futures::future::BoxFuture;
    use loop_proto::{ids::ForumKey, v1};
    use parking_lot::Mutex;
    use serde_json::Value;

    use super::*;
    use crate::{
        hall::{Gate, Ways},
        settings::Settings,
    };

    /// Sessions that may read the forum.
    struct Admitted(Mutex<Vec<&'static str>>);

    impl Gate for Admitted {
        fn admits<'a>(&'a self, reader: &'a Reader) -> BoxFuture<'a, bool> {
            let is_admitted = self.0.lock().iter().any(|session| *session == reader.session_id);
            Box::pin(ready(is_admitted))
        }
    }

    struct NoWay;

    impl Ways for NoWay {
        fn say(&self, _: u64, _: v1::MeetingSaid) -> bool {
            false
        }
    }

    async fn says(reader: &mut Newcomer, words: &str) {
        assert!(reader.hears(Message::text(words.to_owned())).await);
    }

    /// What somebody is told next; `None`: to go.
    async fn is_told(reader: &mut Newcomer) -> Option<String> {
        let Message::Text(words) = reader.tells().await? else { panic!("words") };
        let told: Value = serde_json::from_str(&words).unwrap();
        Some(told["action"].as_str().unwrap().to_owned())
    }

    /// Somebody comes and looks for others.
    async fn seeks(hall: &Arc<Hall>, name: &str) -> Newcomer {
        seeks_unless(hall, name, Arc::new(|| false)).await
    }

    async fn seeks_unless(hall: &Arc<Hall>, name: &str, is_banned: BanCheck) -> Newcomer {
        let reader = Reader { session_id: name.to_owned(), forum: ForumKey([1; 16]) };
        let mut reader = Newcomer::enter(hall.clone(), reader, None, is_banned);
        assert_eq!(is_told(&mut reader).await.as_deref(), Some("welcome"));
        says(&mut reader, &format!(r#"{{"action":"i_am","client_id":"{name}"}}"#)).await;
        says(&mut reader, r#"{"action":"requesting_peers","context_id":"x"}"#).await;
        reader
    }

    #[tokio::test]
    async fn a_reader_who_is_banned_while_waiting_is_not_introduced() {
        let hall =
            Hall::new(Settings::new(16), Arc::new(Admitted(Mutex::new(vec!["ann", "ben"]))), Arc::new(NoWay));
        let ban = Arc::new(Mutex::new(false));
        let is_banned = ban.clone();
        let mut ann = seeks_unless(&hall, "ann", Arc::new(move || *is_banned.lock())).await;
        assert_eq!(is_told(&mut ann).await.as_deref(), Some("waiting"));

        *ban.lock() = true;
        let _ben = seeks(&hall, "ben").await;
        assert_eq!(is_told(&mut ann).await, None);
    }

    #[tokio::test]
    async fn whoever_may_read_a_forum_no_more_is_led_to_nobody_and_the_other_side_looks_on() {
        let gate = Arc::new(Admitted(Mutex::new(vec!["ann", "ben", "cas"])));
        let hall = Hall::new(Settings::new(16), gate.clone(), Arc::new(NoWay));
        let mut ann = seeks(&hall, "ann").await;
        assert_eq!(is_told(&mut ann).await.as_deref(), Some("waiting"));

        gate.0.lock().retain(|session| *session != "ann");
        let mut ben = seeks(&hall, "ben").await;
        assert_eq!(is_told(&mut ben).await.as_deref(), Some("wait_for_offer"));
        assert_eq!(is_told(&mut ann).await, None, "she has waited since before there was a password");
        drop(ann);
        assert_eq!(is_told(&mut ben).await.as_deref(), Some("waiting"));

        let mut cas = seeks(&hall, "cas").await;
        assert_eq!(is_told(&mut cas).await.as_deref(), Some("wait_for_offer"));
        assert_eq!(is_told(&mut ben).await.as_deref(), Some("requesting_offer"));
        gate.0.lock().retain(|session| *session != "cas");
        says(&mut ben, r#"{"action":"sending_offer","context_id":"x","offer":"where ben is"}"#).await;
        assert_eq!(is_told(&mut cas).await, None, "the offer has an address in it");
    }
}
