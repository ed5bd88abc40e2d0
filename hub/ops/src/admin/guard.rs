//! Who may call the AdminService: whoever shows the admin token.
//!
//! Owns how often a token may be tried, on whichever port and in whichever way it is shown. Never logs or returns one.

use std::{collections::VecDeque, net::IpAddr, sync::Arc, time::Duration};

use loop_net::{
    admin_token::{HEADER, SCHEME},
    buckets::{Buckets, Pace, seconds},
    callers::{Fingerprint, network},
    forwarded,
    proxies::TrustedProxies,
    secret::Secret,
};
use parking_lot::Mutex;
use sha2::{Digest, Sha256};
use tonic::{Request, Status, service::Interceptor};

use super::login_links::LoginLinks;

/// Enough for whoever mistypes, too seldom for whoever guesses.
const TRIES: Pace = Pace { burst: 10, every: Duration::from_secs(10) };
/// Addresses whose tries are remembered.
const ADDRESSES_MAX: usize = 4096;
/// Wrong tokens that are remembered. To show one again is no guess: a hub that was started with it does so all day, and must keep nobody
/// else on its machine out.
const WRONG_MAX: usize = 256;

/// Where operators find the token.
const WHERE: &str = "the hubs' configuration has it as `admin-token`, and `make run` keeps it in data/admin-token. A hub \
    that was given none has it in its data folder, where hubctl finds it with sudo or --data-dir";

/// Lets operators through. Cheap to clone: all clones count tries together.
#[derive(Clone)]
pub struct Guard {
    gate: Arc<Gate>,
    login_links: Arc<LoginLinks>,
}

struct Gate {
    token: Fingerprint,
    proxies: TrustedProxies,
    tries: Buckets<IpAddr>,
    /// What wrong tokens hash to, the oldest first.
    wrong: Mutex<VecDeque<[u8; 32]>>,
}

/// Why somebody is no operator.
#[derive(Debug)]
pub enum Refused {
    /// What they are told.
    Stranger(Status),
    /// So many wrong tokens came from there that none is looked at for so many seconds.
    TooManyTries(u64),
}

impl From<Refused> for Status {
    fn from(refused: Refused) -> Self {
        match refused {
            Refused::Stranger(status) => status,
            Refused::TooManyTries(seconds) => Self::resource_exhausted(format!(
                "too many wrong admin tokens came from your address: wait {seconds} s"
            )),
        }
    }
}

impl Guard {
    /// Asks for `token`. `proxies` are believed for whom they ask.
    pub fn new(token: &Secret, proxies: TrustedProxies) -> Self {
        let (token, tries) = (Fingerprint::of(token), Buckets::new(ADDRESSES_MAX));
        let gate = Arc::new(Gate { token, proxies, tries, wrong: Mutex::default() });
        Self { gate, login_links: Arc::default() }
    }

    /// Makes this guard use another one's login links, so that a link works whichever port has made it.
    pub fn sharing_login_links(self, other: &Self) -> Self {
        Self { login_links: other.login_links.clone(), ..self }
    }

    /// Returns the links with which a browser logs in to the dashboard.
    pub fn login_links(&self) -> &LoginLinks {
        &self.login_links
    }

    /// Whether whoever calls is an operator; else why not.
    pub fn check(&self, request: &Request<()>) -> Result<(), Refused> {
        self.gate.check_token(request)
    }
}

impl Interceptor for Guard {
    fn call(&mut self, request: Request<()>) -> Result<Request<()>, Status> {
        self.check(&request)?;
        Ok(request)
    }
}

impl Gate {
    fn check_token(&self, request: &Request<()>) -> Result<(), Refused> {
        let shown = request.metadata().get(HEADER).ok_or_else(|| {
            Refused::Stranger(Status::unauthenticated(format!(
                "this hub asks operators for its admin token: give it with --admin-token or LOOP_HUBCTL_ADMIN_TOKEN \
                 (a hub that joins: --admin-token, as on the other hubs); {WHERE}"
            )))
        })?;
        let shown = shown.as_bytes().strip_prefix(SCHEME.as_bytes()).unwrap_or_default();
        let no = || {
            let said = format!(
                "this is not the hubs' admin token (in hubctl, --admin-token and LOOP_HUBCTL_ADMIN_TOKEN override --data-dir): {WHERE}"
            );
            Refused::Stranger(Status::unauthenticated(said))
        };
        let hash: [u8; 32] = Sha256::digest(shown).into();
        if self.wrong.lock().contains(&hash) {
            return Err(no());
        }
        let from = forwarded::address(request.metadata().as_ref(), request.extensions(), &self.proxies);
        let tries = [(network(from), TRIES)];
        self.tries.look(1, &tries).map_err(|wait| Refused::TooManyTries(seconds(wait)))?;
        if self.token.matches(shown) {
            return Ok(());
        }
        // Others may have guessed from there in this moment: then it is the next guess that is refused.
        let _ = self.tries.take(1, &tries);
        let mut wrong = self.wrong.lock();
        if wrong.len() == WRONG_MAX {
            wrong.pop_front();
        }
        wrong.push_back(hash);
        Err(no())
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use tonic::{Code, metadata::MetadataValue};

    use super::*;
    use loop_net::{admin_token::authorized, callers::CameFrom};

    const TOKEN: &str = "correct horse battery";

    fn secret(token: &str) -> Secret {
        Secret::from(token.to_owned())
    }

    fn from(addr: &str) -> Request<()> {
        let mut request = Request::new(());
        request.extensions_mut().insert(CameFrom(addr.parse::<SocketAddr>().unwrap()));
        request
    }

    fn asking() -> Guard {
        Guard::new(&secret(TOKEN), TrustedProxies::default())
    }

    fn refused(guard: &Guard, request: &Request<()>) -> Option<Status> {
        guard.check(request).err().map(Status::from)
    }

    fn code(guard: &Guard, request: &Request<()>) -> Code {
        refused(guard, request).map_or(Code::Ok, |status| status.code())
    }

    // Shows fugitive 52.
    #[test]
    fn with_a_token_everybody_must_show_it_also_on_this_machine() {
        let guard = asking();
        for addr in ["127.0.0.1:5", "10.0.0.1:5"] {
            assert_eq!(code(&guard, &from(addr)), Code::Unauthenticated);
            assert_eq!(code(&guard, &authorized(from(addr), Some(&secret(TOKEN)))), Code::Ok);
            for wrong in ["", "correct horse battery ", "correct horse batterz", "correct horse"] {
                let request = authorized(from(addr), Some(&secret(wrong)));
                assert_eq!(code(&guard, &request), Code::Unauthenticated, "{wrong:?}");
            }
        }
        let mut bare = from("127.0.0.1:5");
        bare.metadata_mut().insert(HEADER, MetadataValue::from_static(TOKEN));
        assert_eq!(code(&guard, &bare), Code::Unauthenticated, "a token without its scheme is none");
    }

    #[tokio::test(start_paused = true)]
    async fn whoever_guesses_is_soon_refused_and_a_token_that_is_known_to_be_wrong_is_no_guess() {
        let guard = asking();
        let says = |addr: &str, token: &str| code(&guard, &authorized(from(addr), Some(&secret(token))));
        for _ in 0..1000 {
            assert_eq!(says("192.0.2.1:5", "what-a-hub-was-started-with"), Code::Unauthenticated);
        }
        assert_eq!(says("192.0.2.1:6", TOKEN), Code::Ok);
        let looked_at =
            |guess: &u32| says("192.0.2.1:7", &format!("a-guess-{guess}")) == Code::Unauthenticated;
        assert_eq!((0..1000).filter(looked_at).count(), 9, "and the one before");
        assert_eq!(
            (says("192.0.2.1:8", TOKEN), says("192.0.2.2:8", TOKEN)),
            (Code::ResourceExhausted, Code::Ok)
        );
        tokio::time::advance(TRIES.every).await;
        assert_eq!(says("192.0.2.1:9", TOKEN), Code::Ok);
    }

    #[test]
    fn no_token_is_ever_printed() {
        let shown = authorized(from("127.0.0.1:5"), Some(&secret("a-wrong-one-nobody-may-see")));
        let refused = refused(&asking(), &shown).unwrap();
        assert!(refused.message().contains("`admin-token`"), "where it is: {refused}");
        for text in [format!("{refused:?}"), refused.to_string(), format!("{shown:?}")] {
            assert!(!text.contains("nobody-may-see") && !text.contains(TOKEN), "{text}");
        }
    }
}
