//! Takes each piece from whichever copy gives it first, so that no slow or lying holder keeps a recovery waiting.

use std::{
    sync::atomic::{AtomicUsize, Ordering},
    time::Duration,
};

use bytes::Bytes;
use futures::future::BoxFuture;
use loop_archive::{Error, Store};
use loop_net::race::Race;
use loop_proto::content::ContentHash;

/// The next copy is asked too when none has answered for so long.
const HEDGE_AFTER: Duration = Duration::from_secs(2);

/// Several copies as one.
pub struct Pool<'a> {
    stores: Vec<&'a dyn Store>,
    /// The one whose head is followed. Its error is reported.
    source: usize,
    /// The one that has given the last piece.
    preferred: AtomicUsize,
}

impl<'a> Pool<'a> {
    pub fn new(stores: Vec<&'a dyn Store>, source: usize) -> Self {
        Self { stores, source, preferred: source.into() }
    }
}

impl Store for Pool<'_> {
    fn fetch(&self, piece: Option<ContentHash>) -> BoxFuture<'_, Result<Bytes, Error>> {
        Box::pin(async move {
            let hash = piece.ok_or(Error::Empty)?;
            let first = self.preferred.load(Ordering::Relaxed);
            // All copies may be asked at once, because any number of them may be silent.
            let mut race = Race::new(self.stores.len());
            for at in (first..self.stores.len()).chain(0..first) {
                race.add(HEDGE_AFTER, async move { (at, self.stores[at].piece(hash).await) });
            }

            let mut failure = Error::MissingPiece(hash);
            while let Some((at, fetched)) = race.next().await {
                match fetched {
                    Ok(piece) => {
                        self.preferred.store(at, Ordering::Relaxed);
                        return Ok(piece.bytes);
                    }
                    Err(error) if at == self.source => failure = error,
                    Err(_) => {}
                }
            }
            Err(failure)
        })
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use sha2::{Digest, Sha256};
    use tokio::time::{Instant, sleep};

    use super::*;

    struct Holder(u64, &'static str);

    impl Store for Holder {
        fn fetch(&self, _: Option<ContentHash>) -> BoxFuture<'_, Result<Bytes, Error>> {
            sleep(Duration::from_secs(self.0)).map(|()| Ok(self.1.into())).boxed()
        }
    }

    #[tokio::test(start_paused = true)]
    async fn slow_holders_are_waited_for_once() {
        let pool = Pool::new(
            vec![&Holder(29, "piece"), &Holder(29, "piece"), &Holder(0, "lie"), &Holder(0, "piece")],
            0,
        );
        let (hash, begun) = (ContentHash(Sha256::digest("piece").into()), Instant::now());
        for _ in 0..5 {
            assert_eq!(pool.piece(hash).await.unwrap().bytes, "piece");
        }
        assert_eq!(begun.elapsed(), HEDGE_AFTER * 2);
    }
}
