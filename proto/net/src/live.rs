//! Settings that change while a program runs.

use std::{fmt, ops::Deref, sync::Arc};

use tokio::sync::SetOnce;

/// A value that can be replaced while others read it. It dereferences to the newest version, and its clones share all changes.
///
/// Readers take no lock, because the earlier versions stay in memory. So this type is only for what an operator changes.
pub struct Live<T>(Arc<Version<T>>);

struct Version<T> {
    value: T,
    next: SetOnce<Box<Version<T>>>,
}

impl<T> Live<T> {
    /// Replaces the value, unless the new one is equal to it.
    pub fn set(&self, value: T)
    where
        T: PartialEq,
    {
        if **self == value {
            return;
        }
        let mut version = Box::new(Version { value, next: SetOnce::new() });
        while let Err(overtaken) = self.newest().next.set(version) {
            version = overtaken.0;
        }
    }

    /// Waits until the newest value meets a condition.
    pub async fn wait_for(&self, holds: impl Fn(&T) -> bool) {
        loop {
            let newest = self.newest();
            if holds(&newest.value) {
                return;
            }
            newest.next.wait().await;
        }
    }

    fn newest(&self) -> &Version<T> {
        let mut version = &*self.0;
        while let Some(next) = version.next.get() {
            version = next;
        }
        version
    }
}

impl<T> From<T> for Live<T> {
    fn from(value: T) -> Self {
        Self(Arc::new(Version { value, next: SetOnce::new() }))
    }
}

impl<T> Deref for Live<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.newest().value
    }
}

impl<T> Clone for Live<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<T: fmt::Debug> fmt::Debug for Live<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (**self).fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_clone_sees_and_awaits_a_change() {
        let live = Live::from(1);
        let clone = live.clone();
        let mut waiting = Box::pin(clone.wait_for(|value| *value == 3));

        live.set(2);
        assert_eq!((*clone, waiting.as_mut().now_or_never()), (2, None));
        live.set(3);
        assert_eq!((*clone, waiting.now_or_never()), (3, Some(())));
    }
}
