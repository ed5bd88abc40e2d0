//! The newest summary: one for all who look, however many they are and however large the group is.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use futures::stream::{self, BoxStream, StreamExt};
use loop_net::places::Place;
use loop_proto::v1;
use tokio::{
    sync::Mutex,
    time::{Instant, sleep},
};

use super::{recorder::Recorder, view};
use crate::gateway::desk::Desk;

/// How old it may be: what happens is to be seen within a second.
const LASTS: Duration = Duration::from_millis(500);
/// Going through all peers is paid for by a pause of so many times its length, half a percent of a processor, but by none longer than
/// [`BEAT_EVERY`]: on a busy machine it takes long for other reasons.
const PAUSE_FACTOR: u32 = 200;

/// How often it is looked whether there is another one, for a page that stays open.
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// If there is none for so long, the page is sent the same again: it sees that the hub lives.
const BEAT_EVERY: Duration = Duration::from_secs(5);
/// After so long the page has to come again, and to show that it still may.
const FOLLOWED_FOR: Duration = Duration::from_secs(600);

struct Made {
    json: Bytes,
    until: Instant,
}

/// What was told last.
pub struct Newest {
    made: Mutex<Option<Made>>,
    recorder: Arc<Recorder>,
}

impl Newest {
    pub fn new(recorder: Arc<Recorder>) -> Self {
        Self { made: Mutex::default(), recorder }
    }

    /// Something was changed: whoever asks next is told of it.
    pub async fn forget(&self) {
        *self.made.lock().await = None;
    }

    /// The summary, made anew if it is too old. Who asks while it is being made waits for it.
    pub async fn get(&self, desk: &dyn Desk) -> Bytes {
        let mut newest = self.made.lock().await;
        if let Some(made) = newest.as_ref().filter(|made| Instant::now() < made.until) {
            return made.json.clone();
        }
        let v1::DiagnoseReply { status, overview, diagnosis, .. } = desk.setup().diagnose().await;
        let status = status.unwrap_or_default();
        let diagnosis = diagnosis.unwrap_or_default();
        let began = Instant::now();
        let peers = desk.peers().await;
        let pause = began.elapsed() * PAUSE_FACTOR;
        let mut summary =
            view::summary(&status, &diagnosis, peers, &desk.moves(view::MOVES_ASKED), &desk.evidence());
        if let Some(overview) = overview {
            summary["overview"] = view::overview(&overview);
            summary["archive"] = view::archive(desk.setup().archive_copies());
        }
        summary["events"] = self.recorder.events();
        let json = Bytes::from(view::json(&summary));
        *newest = Some(Made { json: json.clone(), until: Instant::now() + pause.clamp(LASTS, BEAT_EVERY) });
        json
    }

    /// The summary now, and each time that there is another one, as server-sent events.
    pub fn follow(self: Arc<Self>, desk: Arc<dyn Desk>, place: Place) -> BoxStream<'static, Bytes> {
        let begin = (self, desk, place, Bytes::new());
        let events = stream::unfold(begin, |(newest, desk, place, told)| async move {
            let beat = Instant::now() + BEAT_EVERY;
            let json = loop {
                let json = newest.get(&*desk).await;
                if json != told || Instant::now() >= beat {
                    break json;
                }
                sleep(LOOK_EVERY).await;
            };
            let event = [&b"data: "[..], &json[..], &b"\n\n"[..]].concat();
            Some((Bytes::from(event), (newest, desk, place, json)))
        });
        events.take_until(sleep(FOLLOWED_FOR)).boxed()
    }
}
