//! Closes the hub's connections. Their sessions do not end.

use std::time::Duration;

use net::link::Link;
use wire::code::Code;

use super::Hub;

/// How long a shutdown waits for goodbyes to be written.
const GOODBYE: Duration = Duration::from_millis(500);

impl Hub {
    /// Sends a goodbye on all connections and waits briefly for them to close.
    pub async fn goodbye(&self, code: &'static Code, text: &str) {
        let links: Vec<Link> = {
            let inner = self.inner.borrow();
            inner.open.values().map(|open| open.link.clone()).collect()
        };
        for link in &links {
            link.goodbye(code, text);
        }
        let written = async {
            while !self.inner.borrow().open.is_empty() {
                self.gone.notified().await;
            }
        };
        // Do not wait for peers that are not reading.
        let _ = tokio::time::timeout(GOODBYE, written).await;
    }
}
