//! Upgrades providers, and observes the index build or the migration that follows, as an operator would.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use servers::Poll;

use super::deployment::Deployment;
use super::game::MODULE;
use crate::process;

/// A setting of the providers. The linkd learns of a stop from the provider itself.
pub const QUICK_STOP: &str = "node.stop.propagation=200ms";
const POLL: Poll = Poll::every_ms(10).within(Duration::from_secs(90));

/// The only table job of a provider. One that is down or has no job reports the default.
#[derive(Debug, Default, Clone)]
pub struct Job {
    pub records: u64,
    pub is_done: bool,
    pub is_blocked: bool,
}

/// Returns the job of each provider.
pub async fn read(deployment: &Deployment) -> Vec<Job> {
    let mut jobs = Vec::new();
    for provider in &deployment.cluster.providers {
        let status = provider.try_status().await.unwrap_or_default();
        let mut all = status["records"]["jobs"].as_array().into_iter().flatten();
        let job = all.find(|job| job["table"] == "offer").unwrap_or(&Value::Null);
        jobs.push(Job {
            records: job["records"].as_u64().unwrap_or_default(),
            is_done: job["state"] == "done",
            is_blocked: job["state"] == "waiting" && job["waiting_for"].is_string(),
        });
    }
    jobs
}

pub async fn until(
    deployment: &Deployment,
    what: &str,
    is_reached: impl Fn(&[Job]) -> bool,
) -> Result<Vec<Job>> {
    POLL.try_until(what, async || Some(read(deployment).await).filter(|jobs| is_reached(jobs))).await
}

/// Stops a provider gracefully, and starts the version with this program name in its place.
pub async fn upgrade(deployment: &mut Deployment, position: usize, program: &'static str) -> Result<()> {
    let provider = &mut deployment.cluster.providers[position];
    provider.terminate()?;
    provider.exited().await?;
    provider.replace(crate::cluster::provider(program)?, &[]);
    provider.restart().await?;
    deployment.linkd.routes(MODULE, 2).await
}

/// Runs `linkstead record check-index`, which must find this many records and entries, and no difference.
pub async fn check_index(deployment: &Deployment, count: u32) -> Result<()> {
    until(deployment, "every provider has the index", |jobs| jobs.iter().all(|job| job.is_done)).await?;
    let arguments = ["record", "check-index", "offer", "by_price", "--json", "--ops", &deployment.linkd.ops];
    let found: Value = process::measured(process::ourselves(&arguments, false)?, "`record check-index`")?;
    let expected = json!({ "records": count, "entries": count, "differences": 0 });
    ensure!(found["counts"] == expected, "the index does not match its table: {found}");
    Ok(())
}
