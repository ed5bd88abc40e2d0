//! The replay: sends what was sent, through the next hub each time, and keeps the system where the real one was.

use std::net::SocketAddr;

use loop_sim_tests::{client::query, images::photo};
use serde_json::Value;

use crate::{
    capture::Capture,
    compare::{self, Compared, FAST_HOST, PHP_HOST},
    http::{Answer, Request},
    names::{self, Names},
    told::{self, A, B, D, Must, S2, Sid, T, Told, Z},
};

/// D after its session was destroyed in the real one: the same first letters, of which the address is made.
const D_ANEW: &str = "cfu1anew0session0000000000";
const T2: &str = "ls9tbfr29agqu666rscqos17jn";
const S3: &str = "0daolln5vbng72jj30omt39kmb";
const Z2: &str = "ovpgnvoo2ldfhadqu574n48ce1";
const X: &str = "95ea7l8v52rdsgraf1vkqbcse3";
const Y: &str = "trljpb2tu1m8d7r75ecgbc0ee1";
const PRESEEDED: &str = "hubmade0session0id0000001";

/// The administrator's browsers.
const ADMIN: &str = "t4289ofe8ofj37pl17ctkaqf4a";
const ADMIN2: &str = "c4pvir62g2tf3oboktt063tqkc";
const OPENER: &str = "admin0opens0private0forum0";

const PRIVATE: &str = "ajps_private";
const SESAME: (&str, &str) = ("forumpasscheck", "sesame");

/// Browsers say by which page they ask; who captured the requests did not.
const PAGE: &str = "http://127.0.0.1:18080/search-secure.php";

pub struct Replay {
    hubs: Vec<SocketAddr>,
    sent: usize,
    names: Names,
    /// The id of the message our last answer told of.
    last_sid: Option<u64>,
    /// The path of the picture that was uploaded last, without its ending.
    picture: String,
}

impl Replay {
    pub fn new(hubs: Vec<SocketAddr>) -> Self {
        Self { hubs, sent: 0, names: Names::default(), last_sid: None, picture: String::new() }
    }

    /// Through the next hub.
    async fn send(&mut self, request: &Request) -> Answer {
        let hub = self.hubs[self.sent % self.hubs.len()];
        self.sent += 1;
        request.send(hub).await
    }

    /// Sends a captured request; how the answer differs.
    pub async fn capture(&mut self, capture: &Capture) -> Compared {
        let host = if capture.browser == "f" { FAST_HOST } else { PHP_HOST };
        let query = self.names.to_ours(capture.query());
        let path = self.our_path(capture);
        let target = if query.is_empty() { path } else { format!("{path}?{query}") };
        let mut request = Request::get(host, target);
        request.method = capture.method().to_owned();
        request.body = self.names.to_ours(&capture.form());
        for (name, value) in capture.json["request"]["headers"].as_object().unwrap() {
            request = request.header(name, self.names.to_ours(value.as_str().unwrap()));
        }
        request.upload = (capture.number == "180").then(file_form);
        let answer = self.send(&request.header("Referer", PAGE)).await;
        self.last_sid = sid_of(&answer);
        self.go_on(&capture.session_id(), &answer);
        compare::answer(capture, &answer, &mut self.names)
    }

    /// Pictures have random names, and the captures ask for the one that was uploaded last.
    fn our_path(&self, capture: &Capture) -> String {
        match capture.number.as_str() {
            "177" => format!("{}.jpg", self.picture),
            "178" => format!("{}_HI.jpg", self.picture),
            _ => capture.path().to_owned(),
        }
    }

    /// Whoever gives a password goes on under another session id.
    fn go_on(&mut self, session: &str, answer: &Answer) {
        let next = answer.header("loop-session");
        if !next.is_empty() {
            self.names.session(session, next);
        }
    }

    /// Sends a request told of in words; how the answer differs from them.
    pub async fn told(&mut self, told: &Told) -> Vec<String> {
        let mut request = told.request.clone();
        request.target = self.names.to_ours(&request.target);
        request.body = self.names.to_ours(&request.body);
        for (_, value) in &mut request.headers {
            *value = self.names.to_ours(value);
        }
        let answer = self.send(&request).await;
        if let Some((_, name)) = answer.body.split_once("\\/images\\/im\\/").filter(|_| told.number == "176")
        {
            self.picture = format!("/images/im/{}", name.split('.').next().unwrap_or_default());
        }
        let callback = answer.body.split('(').next().unwrap_or_default().to_owned();
        if let (Some(Must::Sid(Sid::New(theirs))), Some(ours)) =
            (told.must.iter().find(|must| matches!(must, Must::Sid(Sid::New(_)))), sid_of(&answer))
        {
            self.names.message(*theirs, ours);
        }
        let answer = Answer { body: self.names.to_theirs(&answer.body), ..answer };
        told.differences(&answer, &callback)
    }

    /// What the real system was taken through between two captures.
    pub async fn arrange(&mut self, number: &str) {
        match number {
            "022" => self.hide_theirs(A, "ajps_test", 2870).await,
            "053" => self.arrive(D, "ajps_second").await,
            // There the administrator changes every forum; here it is whoever has claimed it.
            "111" => {
                self.log_in(OPENER, "admin").await;
                let sid = self.say(OPENER, PRIVATE, "opened", &[("whisper_site", "")]).await;
                self.confirm(OPENER, &[("claimforum", "on")]).await;
                self.hide(OPENER, PRIVATE, sid, false).await;
            }
            "199" => {
                self.confirm(ADMIN, &[("email-opt", "admin@example.com"), ("setforumpassword", SESAME.1)])
                    .await
            }
            "202" => {
                self.log_in(S2, "sam").await;
                self.confirm(S2, &[SESAME]).await;
            }
            "204" => self.log_in(ADMIN2, "admin").await,
            "205" => {
                self.arrive(T, "ajps_notify").await;
                self.commit(T, "ajps_notify", "ping subscribers", "Tess", 2916).await;
            }
            "212" => self.arrive(T2, "ajps_notify2").await,
            "216" => {
                self.log_in(S3, "sam").await;
                self.confirm(S3, &[SESAME]).await;
            }
            "218" => self.confirm(Z2, &[SESAME]).await,
            "229" => self.load_page("t3h7j9k9nr76e278le8m05j3td").await,
            "230" => {
                self.arrive("dcui8v29utd3lks2cai5kj943a", "ajps_test").await;
                self.load_page("dcui8v29utd3lks2cai5kj943a").await;
            }
            "238" => {
                self.arrive(PRESEEDED, "ajps_preseed").await;
                self.begin(PRESEEDED, "ajps_preseed", 950_001).await;
            }
            "240" => self.begin(PRESEEDED, "ajps_preseed", 950_002).await,
            "244" => self.arrive(X, "ajps_misc").await,
            "248" => {
                self.commit(X, "ajps_misc", "a", "Jane", 950_064).await;
                self.arrive(Y, "ajps_misc").await;
            }
            _ => {}
        }
    }

    /// Does what the real one did and ours, on purpose, did not; and undoes what only ours did.
    pub async fn follow(&mut self, capture: &Capture) {
        match capture.number.as_str() {
            "024" => {
                let taken = self.names.our_message(2871);
                self.hide(A, "ajps_test", taken, false).await;
                self.commit(B, "ajps_test", "taken over", "", 2871).await;
            }
            "025" | "026" | "060" | "236" | "244" => {
                let sid = self.last_sid.unwrap_or_else(|| panic!("{} made no message", capture.number));
                let (session, forum) = (capture.param("ses").unwrap(), capture.param("passcode").unwrap());
                self.hide(session, forum, sid, false).await;
            }
            "031" => self.commit(A, "ajps_test", "not blank 2872", "", 2872).await,
            "032" => self.commit(A, "ajps_test", "not blank 2873", "", 2873).await,
            "058" => self.names.session(D, D_ANEW),
            "066" => self.whisper_to_self(capture, "192.99.102.117:416", 2903).await,
            "101" => self.newest(D, "ajps_second", 2906).await,
            "105" => self.commit(D, "ajps_second", "cbinj", "", 2908).await,
            "128" => self.whisper_to_self(capture, "192.98.102.50:430", 2914).await,
            // A hub that has not heard of the password yet would let a message in.
            "130" => {
                for _ in 0..self.hubs.len() {
                    self.arrive(Z, PRIVATE).await;
                }
            }
            "137" => self.commit(Z, PRIVATE, "written without the password", "", 2915).await,
            "161" => self.hide_theirs(D, "ajps_second", 2911).await,
            "165" => self.hide_theirs(A, "ajps_test", 2867).await,
            "166" => self.hide_theirs(A, "ajps_test", 2868).await,
            "190" => self.hide_theirs(A, "ajps_test", 2869).await,
            _ => {}
        }
    }

    async fn ask(&mut self, session: &str, target: String) -> Value {
        let session = self.names.our_session(session);
        let request = Request::get(PHP_HOST, target).header("Cookie", format!("PHPSESSID={session}"));
        let answer = self.send(&request).await;
        answer.jsonp("jQuery1_2").unwrap_or_else(|| panic!("{}: {answer:?}", request.target))
    }

    async fn arrive(&mut self, session: &str, forum: &str) {
        let query = query(&[("callback", "jQuery1_2"), ("passcode", forum), ("records", "25")]);
        self.ask(session, format!("/search-chat.php?{query}")).await;
    }

    async fn load_page(&mut self, session: &str) {
        let request = Request::get(PHP_HOST, "/search-secure.php?uniqueFeedbackId=ajps_test");
        let answer = self.send(&request.header("Cookie", format!("PHPSESSID={session}"))).await;
        assert_eq!(answer.status, 200);
    }

    async fn commit(&mut self, session: &str, forum: &str, text: &str, name: &str, theirs: u64) {
        let sid = self.say(session, forum, text, &[("your_name", name)]).await;
        self.names.message(theirs, sid);
    }

    /// Stands in for a private message that was refused. The later captures list it only for its author.
    async fn whisper_to_self(&mut self, capture: &Capture, author: &str, theirs: u64) {
        let [session, forum, text] = ["ses", "passcode", "message"].map(|name| capture.param(name).unwrap());
        let sid = self.say(session, forum, text, &[("whisper_to", author)]).await;
        self.names.message(theirs, sid);
    }

    async fn say(&mut self, session: &str, forum: &str, text: &str, fields: &[(&str, &str)]) -> u64 {
        // A msg_id no capture has: this is no re-send of any of them.
        let more = [fields, &[("msg_id", "arranged")]].concat();
        let query = self.names.to_ours(&told::shout(session, forum, text, &more));
        let answer = self.ask(session, format!("/index.php?{query}")).await;
        answer["sid"].as_u64().unwrap_or_else(|| panic!("{text} was not stored: {answer}"))
    }

    /// Logs in whoever has the address of this name.
    async fn log_in(&mut self, session: &str, name: &str) {
        let (address, password) = (format!("{name}@example.com"), names::password(&format!("{name}pw")));
        self.confirm(session, &[("email-opt", address.as_str()), ("pd", password.as_str())]).await;
    }

    /// Sends AtomJump's options form, of the private forum.
    async fn confirm(&mut self, session: &str, fields: &[(&str, &str)]) {
        let usual = [("callback", "jQuery1_2"), ("passcode", PRIVATE), ("email_modified", "false")];
        let target = format!("/confirm.php?{}", query(&[&usual[..], fields].concat()));
        let cookie = format!("PHPSESSID={}", self.names.our_session(session));
        let request = Request::get(PHP_HOST, target).header("Cookie", cookie).header("Referer", PAGE);
        let answer = self.send(&request).await;
        self.go_on(session, &answer);
        let said = answer.jsonp("jQuery1_2").unwrap_or_default();
        let is_done =
            said.as_str().is_some_and(|said| !said.contains("INCORRECT") && !said.contains("DENIED"));
        assert!(is_done, "{fields:?}: {answer:?}");
    }

    /// A message begun and taken back: the row is there, and nobody sees it.
    async fn begin(&mut self, session: &str, forum: &str, theirs: u64) {
        let query = told::shout(&self.names.our_session(session), forum, "x", &[("typing", "on")]);
        let answer = self.ask(session, format!("/index.php?{query}")).await;
        let sid = answer["sid"].as_u64().expect("a number");
        self.names.message(theirs, sid);
        self.hide(session, forum, sid, true).await;
    }

    async fn hide_theirs(&mut self, session: &str, forum: &str, theirs: u64) {
        let ours = self.names.our_message(theirs);
        self.hide(session, forum, ours, false).await;
    }

    async fn hide(&mut self, session: &str, forum: &str, ours: u64, just_typing: bool) {
        let id = ours.to_string();
        let mut pairs = vec![("callback", "jQuery1_2"), ("mid", id.as_str()), ("passcode", forum)];
        pairs.extend(just_typing.then_some(("just_typing", "on")));
        assert_eq!(self.ask(session, format!("/de.php?{}", query(&pairs))).await, "");
    }

    async fn newest(&mut self, session: &str, forum: &str, theirs: u64) {
        let query = query(&[("callback", "jQuery1_2"), ("passcode", forum), ("records", "0")]);
        let answer = self.ask(session, format!("/search-chat.php?{query}")).await;
        let id = answer["res"][0]["id"].as_str().and_then(|id| id.parse().ok()).expect("a message");
        self.names.message(theirs, id);
    }
}

fn sid_of(answer: &Answer) -> Option<u64> {
    let callback = answer.body.split('(').next()?;
    answer.jsonp(callback)?["sid"].as_u64()
}

/// The capture has only the length of its form.
fn file_form() -> Vec<u8> {
    let head =
        "------b0undary\r\nContent-Disposition: form-data; name=\"fileToUpload\"; filename=\"x.jpg\"\r\n\r\n";
    [head.as_bytes(), &photo(40, 30).expect("a picture"), b"\r\n------b0undary--\r\n"].concat()
}
