//! An operator's reads and invokes through the load balancer, while a fault is injected.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use serde::Serialize;
use serde_json::json;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::client::{Client, SCOPE};
use super::plane::Plane;

const PAUSE: Duration = Duration::from_millis(20);
/// haproxy repeats no write, so the client gives up on a frozen instance and repeats it with the same key.
const INVOKE_TIMEOUT: Duration = Duration::from_secs(2);
const RECOVERY_MAX: Duration = Duration::from_secs(90);

#[derive(Debug, Default, Serialize)]
pub struct Figures {
    pub reads: u64,
    pub failed_reads: u64,
    pub longest_read_ms: u128,
    pub invokes: u32,
    /// The requests that failed and were repeated with the same idempotency key.
    pub repeated_invokes: u64,
    pub executed_twice: usize,
    /// The acknowledged invokes that did not run.
    pub lost_invokes: usize,
    #[serde(skip)]
    pub invoke_times: Vec<Duration>,
}

pub struct Load {
    stop: CancellationToken,
    /// The time at which the last successful request for an invoke was sent.
    succeeded: watch::Receiver<Instant>,
    reader: JoinHandle<Figures>,
    writer: JoinHandle<Figures>,
}

impl Load {
    /// `name` makes the idempotency keys unique.
    pub fn start(plane: &Plane, name: &'static str) -> Self {
        let (stop, (success, succeeded)) = (CancellationToken::new(), watch::channel(Instant::now()));
        let client = || Client::new(&plane.balancer, &plane.token);
        let reader = tokio::spawn(read(client(), stop.clone()));
        let writer = tokio::spawn(write(client(), name, success, stop.clone()));
        Self { stop, succeeded, reader, writer }
    }

    /// Waits for the success of an invoke that is sent from now on.
    pub async fn next_success(&mut self) -> Result<()> {
        let now = Instant::now();
        let success = tokio::time::timeout(RECOVERY_MAX, self.succeeded.wait_for(|sent| *sent > now));
        success.await.context("no invoke has succeeded since the fault")??;
        Ok(())
    }

    /// Stops the load, and compares the acknowledged invokes with the provider's counts.
    pub async fn finish(self, plane: &Plane) -> Result<Figures> {
        self.stop.cancel();
        let (Figures { reads, failed_reads, longest_read_ms, .. }, writes) =
            (self.reader.await?, self.writer.await?);
        let mut reply =
            Client::new(&plane.balancer, &plane.token).invoke("probe.take", json!({}), None).await?;
        let runs: Vec<(u32, u32)> = serde_json::from_value(reply["result"].take())?;
        let executed_twice = runs.iter().filter(|(_, count)| *count > 1).count();
        let lost_invokes =
            writes.invokes as usize - runs.iter().filter(|(number, _)| *number <= writes.invokes).count();
        Ok(Figures { reads, failed_reads, longest_read_ms, executed_twice, lost_invokes, ..writes })
    }
}

async fn read(mut client: Client, stop: CancellationToken) -> Figures {
    let scoped = ["functions", "tasks"].map(|list| format!("{SCOPE}/{list}"));
    let paths =
        ["/session", "/topology", "/audit?count=10", "/operators", &scoped[0], &scoped[1], "/approvals"];
    let mut figures = Figures::default();
    for path in paths.into_iter().cycle().take_while(|_| !stop.is_cancelled()) {
        let began = Instant::now();
        if let Err(error) = client.get(path).await {
            eprintln!("a read failed: {error:#}");
            figures.failed_reads += 1;
        }
        figures.reads += 1;
        figures.longest_read_ms = figures.longest_read_ms.max(began.elapsed().as_millis());
        tokio::time::sleep(PAUSE).await;
    }
    figures
}

async fn write(
    mut client: Client,
    name: &str,
    success: watch::Sender<Instant>,
    stop: CancellationToken,
) -> Figures {
    client.timeout = INVOKE_TIMEOUT;
    let (mut figures, mut first_sent) = (Figures::default(), None);
    // The last invoke is completed too, so that it cannot run during the next workload.
    while !stop.is_cancelled() || first_sent.is_some_and(|sent: Instant| sent.elapsed() < RECOVERY_MAX) {
        let (number, sent) = (figures.invokes + 1, Instant::now());
        let began = *first_sent.get_or_insert(sent);
        match client
            .invoke("probe.count", json!({ "number": number }), Some(&format!("{name}-{number}")))
            .await
        {
            Ok(_) => {
                (figures.invokes, first_sent) = (number, None);
                figures.invoke_times.push(began.elapsed());
                success.send_replace(sent);
            }
            Err(_) => figures.repeated_invokes += 1,
        }
        tokio::time::sleep(PAUSE).await;
    }
    figures
}
