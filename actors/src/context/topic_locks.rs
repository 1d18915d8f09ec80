//! Serializes the changes of each topic, so that their conditional commits do not conflict.

use tokio::sync::{Mutex, MutexGuard};

/// One lock for each value of a topic's first byte.
#[derive(Debug)]
pub(crate) struct TopicLocks(Vec<Mutex<()>>);

impl Default for TopicLocks {
    fn default() -> Self {
        Self((0..=u8::MAX).map(|_| Mutex::default()).collect())
    }
}

impl TopicLocks {
    pub(crate) async fn lock(&self, topic: &[u8]) -> MutexGuard<'_, ()> {
        self.0[usize::from(topic.first().copied().unwrap_or_default())].lock().await
    }
}
