//! Users who write to one another at a steady pace. Each message is sent at its time, however late others arrive: so a server that cannot
//! keep up looks as slow as it is. It is timed from when it was sent, for the timer here may be a millisecond late.

use std::{
    cell::{Cell, RefCell},
    net::SocketAddr,
    process,
    rc::Rc,
    time::Duration,
};

use anyhow::{Result, anyhow, ensure};
use loop_realtime::core::packet::Packet;
use serde::Deserialize;
use serde_json::json;
use tokio::{
    sync::Notify,
    task::spawn_local,
    time::{Instant, sleep_until, timeout},
};

use crate::{
    clients::connect,
    monitor::RoundTrips,
    socket::{BUFFER_BYTES, Ended, Owner, Socket, stay},
};

/// How long the last messages may take.
const ARRIVE_WITHIN: Duration = Duration::from_secs(30);

/// What users tell themselves: once it comes back, the server knows them.
const READY: &str = "ready";

/// How much is said.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// A server on this machine.
    pub server: SocketAddr,
    /// Users.
    pub users: u32,
    /// Messages a second, of all of them.
    pub rate: u32,
    /// For so long.
    pub seconds: u32,
}

/// What came of it.
#[derive(Clone, Copy, Debug)]
pub struct Outcome {
    /// Messages that were due.
    pub due: u32,
    /// Those that have arrived.
    pub arrived: u32,
    /// How long they took.
    pub took: RoundTrips,
}

/// A user's connection, and name.
type User = Rc<Socket<String>>;

struct Talk {
    /// Users whom the server knows.
    ready: Cell<u32>,
    /// When each message was sent, by its number.
    sent: RefCell<Vec<Instant>>,
    took: RefCell<Vec<Duration>>,
    has_left: Cell<bool>,
    /// Any of that.
    changed: Notify,
    buffer: RefCell<Vec<u8>>,
}

/// A message as its recipient reads it.
#[derive(Deserialize)]
struct Message {
    to: String,
    text: String,
}

fn say(from: &User, to: &str, text: &str) -> Result<(), Ended> {
    from.send(&format!("42[\"im\",{}]", json!({"from": from.data, "to": to, "text": text})))
}

impl Talk {
    fn arrived(&self, text: &str) {
        if text == READY {
            self.ready.set(self.ready.get() + 1);
        } else if let Ok(number) = text.parse::<usize>() {
            let sent = self.sent.borrow().get(number).copied();
            self.took.borrow_mut().extend(sent.map(|sent| sent.elapsed()));
        }
        self.changed.notify_one();
    }

    async fn until(&self, holds: impl Fn() -> bool) -> Result<()> {
        while !holds() {
            ensure!(!self.has_left.get(), "the server has ended a connection");
            self.changed.notified().await;
        }
        Ok(())
    }
}

impl Owner<String> for Talk {
    fn buffer(&self) -> &RefCell<Vec<u8>> {
        &self.buffer
    }

    fn hear(&self, user: &User, text: &str) -> Result<(), Ended> {
        match text.split_at_checked(1) {
            Some(("2", _)) => user.send("3"),
            Some(("4", packet)) => match Packet::read(packet).map_err(|_| Ended)? {
                Packet::Connect => {
                    user.send(&format!("42[\"identify\",{}]", json!(user.data)))?;
                    say(user, &user.data, READY)
                }
                Packet::Event(name, Some(message)) if name == "im" => {
                    let Message { to, text } = serde_json::from_str(message.get()).map_err(|_| Ended)?;
                    // Whoever writes gets a copy as well.
                    if to == user.data {
                        self.arrived(&text);
                    }
                    Ok(())
                }
                _ => Ok(()),
            },
            _ => Ok(()),
        }
    }

    fn ended(&self) {
        self.has_left.set(true);
        self.changed.notify_one();
    }
}

/// Has them write to one another.
pub async fn run(options: &Options) -> Result<Outcome> {
    let Options { server, users: count, rate, seconds } = *options;
    let talk = Rc::new(Talk {
        ready: Cell::new(0),
        sent: RefCell::default(),
        took: RefCell::default(),
        has_left: Cell::new(false),
        changed: Notify::new(),
        buffer: RefCell::new(vec![0; BUFFER_BYTES]),
    });
    let mut users = Vec::new();
    for number in 0..count {
        let name = format!("user {number} of {}", process::id());
        let user = connect(server, number as usize, name).await?;
        let ended = |Ended| anyhow!("the server has ended a connection");
        user.send("40").map_err(ended)?;
        spawn_local(stay(talk.clone(), user.clone()));
        users.push(user);
    }
    talk.until(|| talk.ready.get() == count).await?;
    let (began, due) = (Instant::now(), rate * seconds);
    for number in 0..due {
        sleep_until(began + Duration::from_secs_f64(f64::from(number) / f64::from(rate))).await;
        talk.sent.borrow_mut().push(Instant::now());
        let [from, to] = [number, number + 1 + number / count].map(|user| &users[(user % count) as usize]);
        // One that cannot be sent does not arrive.
        let _ = say(from, &to.data, &number.to_string());
    }
    let arrived = || u32::try_from(talk.took.borrow().len()).unwrap_or(u32::MAX);
    // Some may be lost: that is what is to be found out.
    let _ = timeout(ARRIVE_WITHIN, talk.until(|| arrived() >= due)).await;
    Ok(Outcome { due, arrived: arrived(), took: spread(talk.took.take()) })
}

fn spread(mut took: Vec<Duration>) -> RoundTrips {
    took.sort_unstable();
    let at = |share: f64| {
        let place = (took.len() as f64 * share).ceil() as usize;
        took.get(place.saturating_sub(1)).map_or(0.0, |took| took.as_secs_f64() * 1000.0)
    };
    RoundTrips { min: at(0.0), p50: at(0.5), p90: at(0.9), p99: at(0.99), max: at(1.0) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_a_hundred_the_ninetieth_is_where_ninety_took_no_longer() {
        let spread = spread((1..=100).rev().map(Duration::from_millis).collect());
        let all = [spread.min, spread.p50, spread.p90, spread.p99, spread.max].map(|ms| ms.round() as u32);
        assert_eq!(all, [1, 50, 90, 99, 100]);
        assert!(super::spread(Vec::new()).max <= 0.0);
    }
}
