//! A bounded table of token buckets, one for each key.
//!
//! Tracks which keys are held back, and evicts buckets when there are too many. Does not know what a key or a token stands for.

use std::{collections::BTreeMap, time::Duration};

use loop_proto::rate_limit::TokenBucket;
use parking_lot::Mutex;
use tokio::time::Instant;

pub use loop_proto::rate_limit::Quota as Pace;

/// A wait in whole seconds, as clients are told it: whoever waits so long does not come too early.
pub fn seconds(wait: Duration) -> u64 {
    wait.as_secs() + u64::from(wait.subsec_nanos() > 0)
}

/// A bucket that is not full, or was not a moment ago.
struct Bucket {
    tokens: TokenBucket<Instant>,
    /// How often it had too little since it was last full, and since when.
    refused: u64,
    refused_since: Instant,
}

impl Bucket {
    const fn full(now: Instant) -> Self {
        Self { tokens: TokenBucket::full_at(now), refused: 0, refused_since: now }
    }

    fn take(&mut self, cost: Duration, now: Instant) {
        if self.tokens.debt(now).is_zero() {
            *self = Self::full(now);
        }
        self.tokens.charge(cost, now);
    }

    fn refuse(&mut self, now: Instant) {
        if self.refused == 0 {
            self.refused_since = now;
        }
        self.refused += 1;
    }
}

/// Somebody who has asked for more than there was, and whose bucket has not been full since.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Held<K> {
    /// Who.
    pub who: K,
    /// How often.
    pub refused: u64,
    /// For how long.
    pub lasting: Duration,
}

/// Everybody's buckets. Of whoever takes nothing for a while nothing is kept.
pub struct Buckets<K> {
    most: usize,
    buckets: Mutex<BTreeMap<K, Bucket>>,
}

impl<K: Clone + Ord> Buckets<K> {
    /// Keeps `most` buckets at most.
    pub fn new(most: usize) -> Self {
        Self { most, buckets: Mutex::default() }
    }

    /// Whether each of these buckets has so many tokens; else how long until all have. Whoever looks takes nothing, and is not refused.
    pub fn look(&self, tokens: u32, of: &[(K, Pace)]) -> Result<(), Duration> {
        let now = Instant::now();
        let buckets = self.buckets.lock();
        let bucket = |who: &K| buckets.get(who).map_or(TokenBucket::full_at(now), |bucket| bucket.tokens);
        let longest = of.iter().map(|(who, pace)| bucket(who).wait(*pace, tokens, now)).max();
        longest.filter(|wait| !wait.is_zero()).map_or(Ok(()), Err)
    }

    /// Takes so many tokens out of each of these buckets, or, where one has too few, none out of any: then how long until all have
    /// enough.
    pub fn take(&self, tokens: u32, of: &[(K, Pace)]) -> Result<(), Duration> {
        let now = Instant::now();
        let mut buckets = self.buckets.lock();
        let mut longest = Duration::ZERO;
        for (who, pace) in of {
            let mut known = buckets.get_mut(who);
            let bucket = known.as_ref().map_or(TokenBucket::full_at(now), |bucket| bucket.tokens);
            let wait = bucket.wait(*pace, tokens, now);
            if !wait.is_zero()
                && let Some(bucket) = &mut known
            {
                bucket.refuse(now);
            }
            longest = longest.max(wait);
        }
        if !longest.is_zero() {
            return Err(longest);
        }
        for (who, pace) in of {
            self.charge(&mut buckets, who, pace.every * tokens, now);
        }
        Ok(())
    }

    /// Takes so many tokens out of a bucket even if it has too few, but lets it owe at most one burst. Its owner is then refused until the
    /// debt is paid off.
    pub fn overdraw(&self, tokens: u32, (who, pace): (&K, Pace)) {
        let now = Instant::now();
        let mut buckets = self.buckets.lock();
        let taken = buckets.get(who).map_or(Duration::ZERO, |bucket| bucket.tokens.debt(now));
        let left = (pace.every * pace.burst * 2).saturating_sub(taken);
        self.charge(&mut buckets, who, left.min(pace.every * tokens), now);
    }

    fn charge(&self, buckets: &mut BTreeMap<K, Bucket>, who: &K, cost: Duration, now: Instant) {
        if let Some(bucket) = buckets.get_mut(who) {
            bucket.take(cost, now);
            return;
        }
        if buckets.len() >= self.most {
            make_room(buckets, self.most, now);
        }
        let mut bucket = Bucket::full(now);
        bucket.take(cost, now);
        buckets.insert(who.clone(), bucket);
    }

    /// Gives tokens back that somebody has taken in vain.
    pub fn give_back(&self, tokens: u32, (who, pace): (&K, Pace)) {
        if let Some(bucket) = self.buckets.lock().get_mut(who) {
            bucket.tokens.refund(pace.every * tokens, Instant::now());
        }
    }

    /// Fills somebody's bucket.
    pub fn fill(&self, who: &K) {
        self.buckets.lock().remove(who);
    }

    /// Whom the buckets hold back, who was refused most often first.
    pub fn held(&self) -> Vec<Held<K>> {
        let now = Instant::now();
        let buckets = self.buckets.lock();
        let refused =
            buckets.iter().filter(|(_, bucket)| bucket.refused > 0 && !bucket.tokens.debt(now).is_zero());
        let mut held: Vec<Held<K>> = refused
            .map(|(who, bucket)| Held {
                who: who.clone(),
                refused: bucket.refused,
                lasting: now.saturating_duration_since(bucket.refused_since),
            })
            .collect();
        drop(buckets);
        held.sort_by_key(|held| std::cmp::Reverse(held.refused));
        held
    }

    /// How many buckets are kept, and how many may be.
    pub fn kept(&self) -> (usize, usize) {
        (self.buckets.lock().len(), self.most)
    }
}

/// Forgets those that are full; if that is not enough, also the half that will be soonest. So nobody who floods is forgotten for the sake
/// of many who do not.
fn make_room<K: Ord>(buckets: &mut BTreeMap<K, Bucket>, most: usize, now: Instant) {
    buckets.retain(|_, bucket| !bucket.tokens.debt(now).is_zero());
    if buckets.len() > most / 2 {
        let mut ends: Vec<Duration> = buckets.values().map(|bucket| bucket.tokens.debt(now)).collect();
        let middle = ends.len() / 2;
        let middle = *ends.select_nth_unstable(middle).1;
        buckets.retain(|_, bucket| bucket.tokens.debt(now) > middle);
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);
    const PACE: Pace = Pace { burst: 10, every: SECOND };

    #[tokio::test(start_paused = true)]
    async fn ten_at_once_and_then_one_a_second_however_often_somebody_asks() {
        let buckets = Buckets::new(100);
        let mut given = 0;
        for _ in 0..600 {
            given += u32::from(buckets.take(1, &[("eve", PACE)]).is_ok());
            advance(SECOND / 10).await;
        }
        assert_eq!(given, 10 + 59);
        assert_eq!(buckets.take(10, &[("eve", PACE)]), Err(9 * SECOND));
        assert_eq!(buckets.take(10, &[("ann", PACE)]), Ok(()));
    }

    #[tokio::test(start_paused = true)]
    async fn who_is_refused_by_one_bucket_takes_nothing_out_of_the_others() {
        let buckets = Buckets::new(100);
        let narrow = Pace { burst: 1, every: 5 * SECOND };
        let both = [("session", narrow), ("school", PACE)];
        assert_eq!(buckets.take(1, &both), Ok(()));
        assert_eq!(buckets.take(1, &both), Err(5 * SECOND));
        assert_eq!(buckets.take(9, &[("school", PACE)]), Ok(()));
        assert_eq!(buckets.take(1, &[("school", PACE)]), Err(SECOND));
    }

    #[tokio::test(start_paused = true)]
    async fn whoever_only_looks_takes_nothing_and_what_is_given_back_can_be_taken_again() {
        let buckets = Buckets::new(100);
        assert_eq!(
            (buckets.look(10, &[("ann", PACE)]), buckets.take(10, &[("ann", PACE)])),
            (Ok(()), Ok(()))
        );
        assert_eq!(buckets.look(1, &[("bob", PACE), ("ann", PACE)]), Err(SECOND));
        assert!(buckets.held().is_empty());
        buckets.give_back(1, (&"ann", PACE));
        assert_eq!(
            (buckets.take(1, &[("ann", PACE)]), buckets.take(1, &[("ann", PACE)])),
            (Ok(()), Err(SECOND))
        );
        buckets.fill(&"ann");
        assert_eq!(buckets.take(10, &[("ann", PACE)]), Ok(()));
        assert_eq!([SECOND, SECOND / 2, Duration::ZERO].map(seconds), [1, 1, 0]);
    }

    #[tokio::test(start_paused = true)]
    async fn who_is_held_back_is_told_until_their_bucket_is_full_again() {
        let buckets = Buckets::new(100);
        buckets.take(10, &[("eve", PACE)]).unwrap();
        assert!(buckets.held().is_empty(), "she had enough");
        let _ = buckets.take(1, &[("eve", PACE)]);
        advance(SECOND / 2).await;
        let _ = buckets.take(1, &[("eve", PACE)]);
        assert_eq!(buckets.held(), [Held { who: "eve", refused: 2, lasting: SECOND / 2 }]);
        advance(10 * SECOND).await;
        assert!(buckets.held().is_empty());
        buckets.take(10, &[("eve", PACE)]).unwrap();
        assert!(buckets.held().is_empty(), "what was before is over");
    }

    #[tokio::test(start_paused = true)]
    async fn however_many_come_there_is_a_bound_and_who_floods_is_not_forgotten() {
        let buckets = Buckets::new(1000);
        buckets.take(10, &[(0, PACE)]).unwrap();
        for stranger in 1..5000 {
            buckets.take(1, &[(stranger, PACE)]).unwrap();
            assert!(buckets.kept().0 <= 1000);
        }
        assert_eq!(buckets.take(1, &[(0, PACE)]), Err(SECOND));
    }
}
