//! The workloads `publication` and `memory`, which replace the ledger's code while transfers run.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use base::hash::mix;
use client::Client;
use futures_util::future::try_join_all;
use serde_json::json;
use servers::Poll;

use super::{BENCH, Options, SESSIONS, game, open_bank, script_settings};
use crate::acquire::resident;
use crate::cluster;
use crate::live::Live;
use crate::load::Measured;
use crate::report::{self, Target};
use crate::transfer::bank::Bank;
use crate::transfer::game::{Ledger, Transfer};

/// So few that the cache has all of them from the start.
const ACCOUNTS: u32 = 1_000;
const REQUESTS_PER_SECOND: u32 = 1_000;
const REQUESTS_PER_PUBLICATION: u32 = 1_000;
const MEMORY_RATIO_MAX: f64 = 1.1;
const POLL: Poll = Poll::every_ms(10).within(Duration::from_secs(30));

/// Counts the transfers that fail at a fixed rate on two providers.
pub async fn publication(options: &Options, design: &Path) -> Result<()> {
    let publications = options.publications.unwrap_or(100);
    let site = Site::start(design, 2).await?;

    let publishing = async {
        let mut times = Vec::new();
        for edition in 1..=publications {
            times.push(site.publish(edition).await?);
        }
        Ok(times)
    };
    let live = Live {
        clients: &site.clients,
        per_second: REQUESTS_PER_SECOND,
        rpc: Ledger::TRANSFER,
        message: &|session, turn| random_transfer(session, turn),
    };
    let (measured, acknowledged, times) = live.during(publishing).await?;
    site.bank.audit(acknowledged, measured.errors).await?;

    let figures = json!({
        "publications": publications,
        "requests": acknowledged + measured.errors,
        "publication_p50_us": report::percentiles(times).p50_us,
    });
    options.print("publication", "linkstead", measured, &figures);

    let target =
        Target { figure: "failed_requests", least: false, measured: measured.errors as f64, target: 0.0 };
    report::target(BENCH, "publication", &target, options.json);
    Ok(())
}

/// Compares one provider's memory at the end with that after a tenth of the requests and publications.
pub async fn memory(options: &Options, design: &Path) -> Result<()> {
    let publications = options.publications.unwrap_or(1_000);
    let site = Site::start(design, 1).await?;
    let provider = site.bank.cluster.providers[0].pid()?;

    let began = Instant::now();
    let mut times = Vec::new();
    let mut samples_mib = Vec::new();
    for edition in 1..=publications {
        let (_, latencies) = tokio::try_join!(site.publish(edition), site.send_transfers(edition))?;
        times.extend(latencies);

        if edition % publications.div_ceil(10) == 0 || edition == publications {
            samples_mib.push((resident(provider)? as f64 / f64::from(1 << 20) * 10.0).round() / 10.0);
        }
    }

    let requests = times.len() as u64;
    let ops_per_s = requests as f64 / began.elapsed().as_secs_f64();
    site.bank.audit(requests, 0).await?;

    let early_mib = samples_mib[0];
    let final_mib = samples_mib[samples_mib.len() - 1];
    let figures = json!({
        "publications": publications,
        "requests": requests,
        "early_mib": early_mib,
        "final_mib": final_mib,
        "samples_mib": samples_mib,
    });
    options.print("memory", "linkstead", Measured { ops_per_s, ..report::percentiles(times) }, &figures);

    let measured = final_mib / early_mib;
    let target = Target { figure: "memory_ratio", least: false, measured, target: MEMORY_RATIO_MAX };
    report::target(BENCH, "memory", &target, options.json);
    Ok(())
}

/// A running ledger game and its players.
struct Site<'a> {
    clients: Vec<Client>,
    bank: Bank,
    design: &'a Path,
}

impl<'a> Site<'a> {
    async fn start(design: &'a Path, providers: u32) -> Result<Self> {
        let bank = open_bank(game::PROVIDER, providers, ACCOUNTS, &script_settings(design)).await?;
        let log_in = |number| {
            Client::connect(
                client::Options::new(&bank.addrs[0], format!("player-{number}")).without_reconnect(),
            )
        };
        let clients = try_join_all((0..SESSIONS).map(log_in)).await?;
        Ok(Self { clients, bank, design })
    }

    /// Runs `data publish --code`, and returns the time until every player has a reply from the new code.
    async fn publish(&self, edition: u32) -> Result<Duration> {
        let mut command = cluster::provider(game::PROVIDER)?;
        command.args(["data", "publish", "--code", "--ops", &self.bank.linkds[0].ops]).arg(self.design);
        command.env(game::EDITION_VARIABLE, edition.to_string());

        let began = Instant::now();
        let output = tokio::task::spawn_blocking(move || command.output()).await??;
        let errors = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "failed to publish edition {edition}: {errors}");

        // A failed request ends the wait and the run, so that the polls hide no failure.
        let is_new = async || match self.oldest_edition().await {
            Ok(oldest) if oldest != edition => None,
            result => Some(result),
        };
        POLL.try_until("every reply is from the new code", is_new).await??;
        Ok(began.elapsed())
    }

    async fn oldest_edition(&self) -> Result<u32> {
        let editions =
            try_join_all(self.clients.iter().map(|client| client.request(game::EDITION, ()))).await;
        Ok(editions.context("failed to request the edition")?.into_iter().min().unwrap_or_default())
    }

    /// Sends the transfers of one publication, and returns their latencies.
    async fn send_transfers(&self, edition: u32) -> Result<Vec<Duration>> {
        let sessions = self.clients.iter().zip(0..).map(async |(client, first)| {
            let mut times = Vec::new();
            for number in (first..REQUESTS_PER_PUBLICATION).step_by(SESSIONS) {
                let began = Instant::now();
                client.request(Ledger::TRANSFER, random_transfer(edition, number)).await?;
                times.push(began.elapsed());
            }
            anyhow::Ok(times)
        });
        Ok(try_join_all(sessions).await?.concat())
    }
}

fn random_transfer(series: u32, number: u32) -> Transfer {
    let random = mix(u64::from(series) << 32 | u64::from(number));
    Transfer { from: random as u32 % ACCOUNTS, to: (random >> 32) as u32 % ACCOUNTS, request: 0 }
}
