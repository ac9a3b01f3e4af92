//! Lets a transaction use the result of an asynchronous read, such as a scan. The first attempt requests the read, like a
//! record that is not cached, and the retries find its result. A later change of that result causes no conflict.

use std::any::Any;
use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;

use linkstead::prelude::*;
use parking_lot::Mutex;

/// The results that are kept. A transaction whose result has been displaced reads it again.
const RESULTS_MAX: usize = 256;

type Outcome = Result<Arc<dyn Any + Send + Sync>>;

#[derive(PartialEq)]
struct Key {
    /// A random number of the transaction. Its retries draw the same one, and no other transaction does.
    call: u64,
    query: String,
}

/// The latest results, oldest first.
#[derive(Clone, Default)]
pub(crate) struct OutsideReads(Arc<Mutex<VecDeque<(Key, Outcome)>>>);

impl OutsideReads {
    pub fn get(
        &self,
        tx: &mut DbTx,
        query: String,
        read: Pin<Box<dyn Future<Output = Outcome> + Send>>,
    ) -> Outcome {
        let key = Key { call: tx.random().below(u64::MAX), query };
        if let Some((_, outcome)) = self.0.lock().iter().rfind(|(known, _)| *known == key) {
            return outcome.clone();
        }

        let results = self.0.clone();
        let keep = async move {
            let outcome = read.await;
            let mut results = results.lock();
            if results.len() == RESULTS_MAX {
                results.pop_front();
            }
            results.push_back((key, outcome));
            Ok(())
        };
        Err(tx.wait_for(Box::pin(keep)).into())
    }
}
