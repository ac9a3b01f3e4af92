//! A game whose only function counts how often each call has run.

use std::collections::BTreeMap;

use linkstead::{Builder, Cx, Result, module};
use parking_lot::Mutex;
use schemars::JsonSchema;
use serde::Deserialize;

/// The program name that makes this binary a provider.
pub const PROVIDER: &str = "control-provider";
pub const MODULE: &str = "Probe";

#[derive(Deserialize, JsonSchema)]
struct Count {
    /// Identifies the call. 0 is not counted.
    number: u32,
}

#[derive(Default)]
struct Probe(Mutex<BTreeMap<u32, u32>>);

#[module(id = 910)]
impl Probe {
    /// Counts one run of a call.
    #[gm_function(id = "probe.count", risk = "write")]
    async fn count(&self, _cx: &Cx, count: Count) -> Result<()> {
        if count.number != 0 {
            *self.0.lock().entry(count.number).or_default() += 1;
        }
        Ok(())
    }

    /// Returns the runs of each call since the last request.
    #[gm_function(id = "probe.take", risk = "write")]
    async fn take(&self, _cx: &Cx) -> Result<Vec<(u32, u32)>> {
        Ok(std::mem::take(&mut *self.0.lock()).into_iter().collect())
    }
}

pub fn provider() -> Builder {
    linkstead::provider("probe").module(|_| Ok(Probe::default()))
}
