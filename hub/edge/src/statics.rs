//! Files: the hub's own, those of the operator's folder, and published ones through a bounded memory.
//!
//! A published file is known by its hash: what is in memory stays right, and nothing of the asking browser goes to a peer. A
//! path that is not published costs no peer anything.

use std::{collections::BTreeMap, future::ready, io, net::IpAddr, sync::Arc, time::Duration};

use bytes::Bytes;
use data_encoding::HEXLOWER;
use futures::{
    future::{BoxFuture, FutureExt, Shared},
    stream::{self, BoxStream, StreamExt},
    try_join,
};
use http::{
    HeaderValue, Method, StatusCode,
    header::{CONTENT_DISPOSITION, CONTENT_SECURITY_POLICY},
    request::Parts,
};
use loop_net::{
    buckets::{Buckets, Pace, seconds},
    callers::counted,
};
use loop_proto::{
    content::ContentHash,
    documents,
    overload::{Refusals, Resource},
    pieces::{self, Part, Pieces},
    uploads::{UploadName, Variant, is_picture, without_mount},
    v1::ContentType,
};
use parking_lot::Mutex;
use sha2::{Digest, Sha224};
use tokio::{task::spawn_blocking, time::sleep};

use super::{
    answer::{self, Answer},
    answer_body::AnswerBody,
    ask::in_time,
    assets::{self, asset},
    config::HttpConfig,
    file_cache::FileCache,
    files::{self, File},
    icons, mount,
    ranges::Wanted,
    route::{RequestPath, Route},
    shim::{self, Head, Refusal},
    static_dir::{self, StaticDir},
    uploads,
};
use crate::gateway::{CallError, Gateway, Published};

/// What peers are asked for by one address, of which a token is so many bytes: 256 MiB at once, and then as much as a good line takes.
/// Volunteers' lines are slow, and whoever asks may hang up without having read any of it.
const FETCHED: Pace = Pace { burst: 4096, every: Duration::from_millis(50) };
const TOKEN_BYTES: u64 = 64 * 1024;
/// Addresses for which that is counted.
const ADDRESSES_MAX: usize = 65_536;
/// Files that are on their way at once; for one more, browsers are told to come again.
const FLIGHTS_MAX: usize = 64;

/// No cache keeps an upload that not everybody may see.
const PRIVATE: HeaderValue = HeaderValue::from_static("private, no-store");

/// A file on its way from peers, for all who want it.
type Flight = Shared<BoxFuture<'static, Result<Bytes, CallError>>>;

/// In the extensions of the answer with a published file that is in no private forum.
#[derive(Clone)]
pub struct Public;

/// Serves files.
pub struct Statics {
    assists: bool,
    dir: Option<StaticDir>,
    cache: Mutex<FileCache>,
    fetched: Buckets<IpAddr>,
    /// What peers are being asked for. They are asked once, however many want it.
    flights: Mutex<BTreeMap<ContentHash, Flight>>,
    refusals: Refusals,
    gateway: Arc<dyn Gateway>,
}

/// Who wants a file, and how long they wait for it.
#[derive(Clone, Copy)]
struct Reader {
    from: IpAddr,
    within: Duration,
}

/// A flight that is over, or has panicked: whoever wants the file next begins another one.
struct Landed(Arc<Statics>, ContentHash);

impl Drop for Landed {
    fn drop(&mut self) {
        self.0.flights.lock().remove(&self.1);
    }
}

impl Statics {
    /// `assists`: browsers pass pictures to one another. Fails if the operator's folder cannot be opened.
    pub fn new(
        config: &HttpConfig,
        gateway: Arc<dyn Gateway>,
        assists: bool,
        refusals: Refusals,
    ) -> io::Result<Self> {
        let open = |root| StaticDir::open(root, config.static_file_bytes_max);
        Ok(Self {
            assists,
            dir: config.static_dir.as_deref().map(open).transpose()?,
            cache: Mutex::new(FileCache::new(config.static_cache_bytes_max)),
            fetched: Buckets::new(ADDRESSES_MAX),
            flights: Mutex::default(),
            refusals,
            gateway,
        })
    }

    /// Answers a GET or HEAD of a file.
    pub async fn answer(self: &Arc<Self>, parts: &Parts, head: &Head<'_>, config: &HttpConfig) -> Answer {
        if parts.method == Method::POST {
            return answer::refused(Refusal::Method);
        }
        let Some(path) = head.place.decoded.as_deref().filter(|path| static_dir::is_clean(path)) else {
            return not_found();
        };
        if let Some(own) = assets::find(path, self.assists) {
            return own.answer(parts);
        }
        if let Some(file) = self.operators(path).await {
            return file.answer(&parts.headers);
        }
        let mut found = self.gateway.published(path);
        // An imported image keeps its address also if the old server was under a path.
        if let Some(image) = without_mount(path).filter(|_| found.is_none()) {
            found = match self.gateway.uploaded(image, config.read_within).await {
                Ok(found) => found,
                Err(error) => return answer::unserved_without_text(&error),
            };
        }
        let reader = Reader { from: head.from, within: config.content_within };
        let image = without_mount(path).and_then(UploadName::of_path);
        let served = match found {
            Some(first) if image.is_some_and(|(name, _)| name.is_document) => {
                self.document(&first, parts, reader).await
            }
            Some(published) => self.published(&published, parts, reader).await,
            None => match self.gateway.published(&pieces::list_at(path)) {
                Some(list) => self.in_pieces(path, &list, parts, reader).await,
                None if is_picture(path) => return uploads::missing(),
                None => match icons::at(path) {
                    Some(svg) => return asset(path, svg.into()).answer(&parts.headers),
                    None => return not_found(),
                },
            },
        };
        let is_private = image.is_some_and(|(name, _)| self.gateway.is_private(name));
        let served = served.map(|mut answer| {
            if !is_private {
                answer.extensions_mut().insert(Public);
            }
            answer
        });
        served.unwrap_or_else(|error| {
            let mut answer = answer::unserved_without_text(&error);
            // The chat page tells this from an overloaded hub.
            if error == CallError::NoPeer {
                answer.headers_mut().insert("loop-reason", HeaderValue::from_static("offline"));
            }
            answer
        })
    }

    /// What a published file hashes to by SHA-224. Only its bytes tell that, and each time all of them are looked at: so whoever asks pays
    /// as if they were fetched, also where they are here.
    pub async fn sha224(
        self: &Arc<Self>,
        found: &Published,
        from: IpAddr,
        within: Duration,
    ) -> Result<String, CallError> {
        self.pay(found.size, from)?;
        let body = self.body(found, Reader { from, within }).await?;
        let hashed = spawn_blocking(move || HEXLOWER.encode(&Sha224::digest(&body))).await;
        hashed.map_err(|_| CallError::Overloaded)
    }

    async fn operators(&self, path: &str) -> Option<File> {
        let dir = self.dir.as_ref()?;
        let found = dir.find(path).await?;
        // Begins with `/`, as no hash does.
        let known = self.cache.lock().get(&found.key);
        if known.is_some() {
            return known;
        }
        let file = dir.read(&found).await?;
        self.cache.lock().put(&found.key, file.clone());
        Some(file)
    }

    async fn published(
        self: &Arc<Self>,
        found: &Published,
        asked: &Parts,
        reader: Reader,
    ) -> Result<Answer, CallError> {
        let mut file = published_file(found);
        if UploadName::of_path(&found.path).is_some_and(|(name, _)| self.gateway.is_private(name)) {
            file.cache_control = PRIVATE;
        }
        if let Some(unchanged) = file.unchanged(&asked.headers) {
            return Ok(unchanged);
        }
        if asked.method == Method::HEAD {
            return Ok(file.head(&asked.headers, found.size));
        }
        let body = self.body(found, reader).await?;
        Ok(File { body, ..file }.answer(&asked.headers))
    }

    /// Serves a document as a download, never to be displayed under this server's origin. `first` is its first half.
    async fn document(
        self: &Arc<Self>,
        first: &Published,
        asked: &Parts,
        reader: Reader,
    ) -> Result<Answer, CallError> {
        let Some((name, Variant::Small)) = UploadName::of_path(&first.path) else { return Ok(not_found()) };
        let Some(second) = self.gateway.published(&name.path(Variant::Large)) else { return Ok(not_found()) };
        let halves = try_join!(self.body(first, reader), self.body(&second, reader))?;
        let file = File {
            body: documents::join([&halves.0, &halves.1]).into(),
            content_type: HeaderValue::from_static("application/pdf"),
            cache_control: PRIVATE,
            ..published_file(first)
        };

        let given = shim::query(asked).ok().and_then(|query| query.text("name"));
        let name = documents::encoded_name(&given.unwrap_or_default());
        let disposition = HeaderValue::from_str(&format!("attachment; filename*=UTF-8''{name}"));
        let mut answer = file.answer(&asked.headers);
        answer.headers_mut().insert(CONTENT_DISPOSITION, disposition.expect("the name is encoded"));
        Ok(answer)
    }

    /// A file that was too large to be published as one. Of it no more is fetched than its reader takes: for a HEAD the list alone, which
    /// says how long it is.
    async fn in_pieces(
        self: &Arc<Self>,
        path: &str,
        list: &Published,
        asked: &Parts,
        reader: Reader,
    ) -> Result<Answer, CallError> {
        let file = File { content_type: files::type_of(path), ..published_file(list) };
        if let Some(unchanged) = file.unchanged(&asked.headers) {
            return Ok(unchanged);
        }
        let listed = self.body(list, reader).await?;
        let Some(pieces) = Pieces::read(&listed) else { return Ok(not_found()) };
        if asked.method == Method::HEAD {
            return Ok(file.head(&asked.headers, pieces.size));
        }
        let wanted = Wanted::of(&asked.headers, &file.etag, pieces.size);
        let mut parts = pieces.parts(wanted.bytes.clone());
        // Once an answer has begun, it can only be broken off.
        let first = match parts.next() {
            Some(part) => Some(self.piece(path, &part, reader).await?),
            None => None,
        };
        let bytes = stream::iter(first).chain(self.clone().stream(path, parts, reader));
        Ok(file.part(&wanted, AnswerBody::coming(bytes.boxed(), wanted.length())))
    }

    /// These parts of a file's pieces, up to the first that nobody gives.
    fn stream(
        self: Arc<Self>,
        path: &str,
        parts: impl Iterator<Item = Part> + Send + 'static,
        reader: Reader,
    ) -> BoxStream<'static, Bytes> {
        let path = Arc::<str>::from(path);
        let bodies = stream::iter(parts).then(move |part| {
            let (statics, path) = (self.clone(), path.clone());
            async move {
                loop {
                    match statics.piece(&path, &part, reader).await {
                        // Whoever has had much already gets the rest more slowly.
                        Err(CallError::TooFast(seconds)) => sleep(Duration::from_secs(seconds)).await,
                        told => return told.ok(),
                    }
                }
            }
        });
        bodies.take_while(|body| ready(body.is_some())).filter_map(ready).boxed()
    }

    async fn piece(self: &Arc<Self>, path: &str, part: &Part, reader: Reader) -> Result<Bytes, CallError> {
        let Part { hash, size, wanted } = part.clone();
        let path = pieces::piece_at(path, hash);
        let body = self.body(&Published { path, hash, size, kind: ContentType::Unspecified }, reader).await?;
        // Anybody who may publish can write a list that says something else than what there is.
        if body.len() as u64 == size { Ok(body.slice(wanted)) } else { Err(CallError::NoPeer) }
    }

    /// Its bytes, which are those of its hash: from memory or from some peer.
    async fn body(self: &Arc<Self>, found: &Published, reader: Reader) -> Result<Bytes, CallError> {
        let known = self.cache.lock().get(&found.hash.to_string());
        match known {
            Some(file) => Ok(file.body),
            None => self.flight(found, reader)?.await,
        }
    }

    /// Where the file is on its way already, that is waited for. Whoever is the first pays: a class that opens the same file does so once.
    fn flight(self: &Arc<Self>, found: &Published, reader: Reader) -> Result<Flight, CallError> {
        let mut flights = self.flights.lock();
        if let Some(flight) = flights.get(&found.hash) {
            return Ok(flight.clone());
        }
        if flights.len() >= FLIGHTS_MAX {
            self.refusals.count(Resource::Files);
            return Err(CallError::Overloaded);
        }
        self.pay(found.size, reader.from)?;
        // In a task of its own: the browser that asked first may hang up, the others still wait.
        let task = tokio::spawn(self.clone().fetch(found.clone(), reader.within));
        let flight = async move { task.await.unwrap_or(Err(CallError::NoPeer)) }.boxed().shared();
        flights.insert(found.hash, flight.clone());
        Ok(flight)
    }

    fn pay(&self, size: u64, from: IpAddr) -> Result<(), CallError> {
        let Some(from) = counted(from) else { return Ok(()) };
        let tokens = u32::try_from(size.div_ceil(TOKEN_BYTES)).unwrap_or(u32::MAX);
        let taken = self.fetched.take(tokens.min(FETCHED.burst), &[(from, FETCHED)]);
        taken.map_err(|wait| CallError::TooFast(seconds(wait)))
    }

    async fn fetch(self: Arc<Self>, found: Published, within: Duration) -> Result<Bytes, CallError> {
        let _landed = Landed(self.clone(), found.hash);
        let body = in_time(self.gateway.content(&found, within), within, CallError::Timeout).await?;
        let file = File { body: body.clone(), ..published_file(&found) };
        self.cache.lock().put(&found.hash.to_string(), file);
        Ok(body)
    }
}

/// Whether a hub answers this decoded path by itself, so that a file published there would never be seen.
pub fn is_hubs_own(path: &str) -> bool {
    let encoded = path.replace('%', "%25");
    let place = RequestPath::of(&encoded);
    place.api
        || path == mount::DEVICES
        || place.route(false) != Route::File
        || assets::find(path, true).is_some()
}

/// All but the bytes.
fn published_file(found: &Published) -> File {
    let etag = HeaderValue::from_str(&format!("\"{}\"", found.hash));
    // Neither a piece nor an uploaded picture is ever another one under the same name, but a picture may be erased.
    let kept = match (pieces::is_piece(&found.path), UploadName::of_path(&found.path)) {
        (true, _) => "public, max-age=31536000, immutable",
        (_, Some(_)) => "public, max-age=86400, immutable",
        _ => "public, max-age=300",
    };
    File {
        body: Bytes::new(),
        content_type: files::media_type(found.kind),
        etag: etag.unwrap_or_else(|_| HeaderValue::from_static("\"\"")),
        last_modified: None,
        cache_control: HeaderValue::from_static(kept),
        inert: true,
    }
}

fn not_found() -> Answer {
    let page = Bytes::from_static(include_bytes!("../../web/404.html"));
    let mut answer = answer::with_body(StatusCode::NOT_FOUND, answer::HTML, page);
    answer.headers_mut().insert(CONTENT_SECURITY_POLICY, answer::TEXT_PAGE);
    answer
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_hubs_answer_by_themselves_cannot_be_published() {
        for path in [
            "/front/chat.js",
            "/index.php",
            "/plugins/x.php",
            "/readyz",
            "/api/a.js",
            "/download",
            "/search",
            "/socket.io/socket.io.js",
            "/realtime.html",
            "/multi.html",
            "/embed",
            "/embed.js",
            "/hubs.json",
            "/assist",
            "/assist/names",
            "/assist/client.js",
            "/devices",
        ] {
            assert!(is_hubs_own(path), "{path}");
        }
        for path in ["/a.js", "/front/other.js", "/100%25.txt", "/%2e", "/apis/a.js", "/socket.iox"] {
            assert!(!is_hubs_own(path), "{path}");
        }
    }
}
