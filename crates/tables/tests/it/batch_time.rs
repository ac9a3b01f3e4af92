//! A backend with a batch time gets batches of the size that it writes in that time.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tables::Backend;
use tables::backend::{Answer, Applied, Batch, Over};

use crate::world::{Purse, alone, backend, purse};

/// Each write takes far longer than its batch time.
#[derive(Debug)]
struct Slow {
    backend: Arc<dyn Backend>,
    sizes: Mutex<Vec<usize>>,
}

impl Over for Slow {
    fn over(&self) -> &dyn Backend {
        &*self.backend
    }

    fn batch_time(&self) -> Option<Duration> {
        Some(Duration::from_millis(1))
    }

    fn apply(&self, batch: Batch) -> Answer<'_, Applied> {
        self.sizes.lock().push(batch.changes.len());
        Box::pin(async {
            // Sleep: it is the time of the write.
            tokio::time::sleep(Duration::from_millis(200)).await;
            self.backend.apply(batch).await
        })
    }
}

#[tokio::test]
async fn slow_writes_close_batches_early_but_split_none() {
    let slow = Arc::new(Slow { backend: backend(), sizes: Mutex::default() });
    let db = alone(&(slow.clone() as Arc<dyn Backend>), 1);
    let purses = db.table::<u64, Purse>().unwrap();
    for first in (0..4_000).step_by(100) {
        let keys: Vec<u64> = (first..first + 100).collect();
        let writing = db.run(|tx| {
            purses.prefetch_mut(tx, &keys)?;
            keys.iter().try_for_each(|key| purses.put(tx, key, purse(1)))
        });
        writing.await.unwrap();
    }
    db.stop().await;
    let sizes = slow.sizes.lock();
    assert_eq!(sizes.iter().sum::<usize>(), 4_000);
    // The second batch fills before the first is measured.
    assert!(sizes[2..].iter().all(|size| *size <= 600 && size % 100 == 0), "{sizes:?}");
}
