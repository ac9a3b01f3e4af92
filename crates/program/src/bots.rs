//! A game's bots, and the flags and the report of a run.

use std::any::type_name;
use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use client::bots::{self, Faults, Plan, Scenario, Summary, Tokens};
use node::task::Boxed;
use node::tickets::{self, TicketIssuer};
use node::{descriptors, output};
use serde::Serialize;

use crate::output::{exit, usable};

/// Size limit of the file of `--tls-ca`.
const ROOTS_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Runs the bots of one scenario to their end.
pub type Play = Arc<dyn Fn(Plan, Option<Faults>) -> Boxed<'static, Summary> + Send + Sync>;

/// The scenarios of a game, by name.
#[derive(Clone, Default)]
pub struct Scenarios(Vec<(&'static str, Play)>);

impl Scenarios {
    /// Adds a scenario under the name of its type.
    pub fn add<S: Scenario>(&mut self, make: impl Fn() -> S + Send + Sync + 'static) {
        self.insert(type_name::<S>(), Arc::new(move |plan, faults| bots::run_with(make(), plan, faults)));
    }

    fn insert(&mut self, type_name: &'static str, play: Play) {
        let path = type_name.split('<').next().unwrap_or_default();
        self.0.push((path.rsplit("::").next().unwrap_or_default(), play));
    }

    /// Returns the scenario with this name in any case, or the first one.
    pub fn find(&self, name: Option<&str>) -> Result<Play, String> {
        let Some((_, first)) = self.0.first() else {
            return Err(
                "this game has no bots; add a scenario to its provider with `.bots(|| MyBot)`".to_owned()
            );
        };

        let Some(name) = name else { return Ok(first.clone()) };
        let plain = name.replace(['-', '_'], "");
        let found = self.0.iter().find(|(known, _)| known.eq_ignore_ascii_case(&plain));
        found.map(|(_, play)| play.clone()).ok_or_else(|| {
            let known: Vec<_> = self.0.iter().map(|(known, _)| *known).collect();
            format!("--scenario: this game has no scenario {name:?}; it has {}", known.join(", "))
        })
    }
}

/// The `bots` subcommand.
#[derive(Debug, Args)]
pub struct BotsCommand {
    /// The type name of the scenario, if the game has several.
    #[arg(long, value_name = "NAME")]
    scenario: Option<String>,
    /// Log in by name in a game with guests, for `dev` with `linkd.auth = "open"`.
    #[arg(long)]
    no_guests: bool,
    #[command(flatten)]
    args: BotArgs,
}

impl BotsCommand {
    /// Runs the bots and prints their summary. Exits the process if a flag is unusable or a bot fails.
    pub fn run(self, scenarios: &Scenarios, has_guests: bool) -> Boxed<'static, ()> {
        let play = usable(scenarios.find(self.scenario.as_deref()));
        descriptors::raise();
        let plan = usable(self.args.plan());
        let as_guests = has_guests && !self.no_guests && plan.tokens.is_none();

        Box::pin(async move {
            let summary = play(if as_guests { plan.guests() } else { plan }, None).await;
            report(&summary, self.args.json.then_some(&summary)).unwrap_or_else(|error| exit(1, &error));
            output::flush();
        })
    }
}

/// The flags of a run against a running cluster.
#[derive(Debug, Clone, Args)]
struct BotArgs {
    /// Addresses of linkds, separated by commas.
    #[arg(long, default_value = "127.0.0.1:7710,127.0.0.1:7810")]
    addrs: String,
    /// Number of bots.
    #[arg(long, default_value_t = 100)]
    bots: u32,
    /// How long the bots play.
    #[arg(long, default_value_t = 10)]
    seconds: u64,
    /// Seed for the bots' random choices.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The client version that the bots log in with. Without it, providers of every version serve them.
    #[arg(long, value_name = "VERSION")]
    app_version: Option<base::AppVersion>,
    /// Let the bots resume their sessions, so that they play through the restart of a gateway.
    #[arg(long)]
    resume: bool,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
    /// Log in with tickets signed by this private key.
    #[arg(long)]
    ticket_key: Option<PathBuf>,
    /// The cluster's name, for the tickets.
    #[arg(long, default_value = "linkstead")]
    audience: String,
    /// Connect over TLS, trusting the CA certificates in this file. Without it, traffic is unencrypted.
    #[arg(long)]
    tls_ca: Option<PathBuf>,
    /// The name that a gateway's certificate must carry.
    #[arg(long, default_value = "localhost")]
    tls_name: String,
}

impl BotArgs {
    /// Returns the plan of the run.
    fn plan(&self) -> Result<Plan, String> {
        let signer = self.ticket_key.as_deref().map(tickets::read_signer).transpose()?;
        let issuer = signer.map(|signer| TicketIssuer::new(signer, &self.audience));
        let mut plan = plan(&self.addrs, self.bots, self.seconds, self.seed, issuer);

        plan.options.app_version = self.app_version.map(|version| version.to_string()).unwrap_or_default();
        if let Some(path) = &self.tls_ca {
            let refuse = |why: String| format!("--tls-ca {}: {why}", path.display());
            let roots =
                node::files::read_text(path, ROOTS_BYTES_MAX).map_err(|error| refuse(error.to_string()))?;
            plan.options =
                plan.options.tls(&roots, &self.tls_name).map_err(|error| refuse(error.to_string()))?;
        }

        Ok(if self.resume { plan.resumable() } else { plan })
    }
}

/// Returns the plan of a run in which the bots arrive within its first fifth.
pub fn plan(addrs: &str, bots: u32, seconds: u64, seed: u64, issuer: Option<TicketIssuer>) -> Plan {
    let tokens = issuer.map(|issuer| Tokens::new(move |account| issuer.issue(account)));
    Plan { bots, seconds, seed, tokens, ..Plan::new(addrs) }.ramped_within_a_fifth()
}

/// Prints the summary as one line, or `json` as one JSON object.
///
/// # Errors
///
/// Fails if any bot failed, after printing the failures to standard error.
pub fn report(summary: &Summary, json: Option<&impl Serialize>) -> Result<(), String> {
    let Summary { bots, logins, requests, pushes, errors, failed_assertions, p50_us, p99_us, .. } = summary;
    output::print_line(&match json {
        Some(json) => serde_json::to_string(json).map_err(|error| error.to_string())?,
        None => format!(
            "{bots} bots, {logins} logins, {requests} requests, {pushes} pushes, {errors} errors, \
             p50 {p50_us} us, p99 {p99_us} us"
        ),
    });

    if summary.passed() {
        return Ok(());
    }
    for failure in &summary.failures {
        output::error_line(&format!("  {failure}"));
    }
    Err(format!("{errors} errors, {failed_assertions} failed assertions"))
}
