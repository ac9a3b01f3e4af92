//! `linkstead function`: lists and calls any game-master function at an ops port, without a control plane.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::anyhow;
use clap::{Args, Subcommand};
use game_program::ops::can_serve;
use linkstead::gm::Function;
use node::admin::FunctionCall;
use node::output::{error_line, print_line};
use serde::Deserialize;
use serde_json::json;

use crate::Failed;
use crate::operate::{OpsArgs, unreachable};
use crate::record::providers::{Provider, Providers};

/// The time limit of a function that declares none.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// The time limit of a task that declares none.
const TASK_TIMEOUT: Duration = Duration::from_secs(3_600);

#[derive(Debug, Subcommand)]
pub enum Command {
    /// List the functions with their risks. With --json, also the schemas of their arguments and results.
    List(Target),
    /// Call a function, wait for its end, and print its result. It needs no approval.
    Call(Call),
}

/// The providers that a command uses.
#[derive(Debug, Args)]
pub struct Target {
    /// Only this provider. By default, a call goes to any provider that has the function.
    #[arg(long)]
    node: Option<String>,
    #[command(flatten)]
    args: OpsArgs,
}

/// Options of `function call`.
#[derive(Debug, Args)]
pub struct Call {
    /// The function's id, as `function list` shows it.
    id: String,
    /// The arguments, as one JSON object.
    #[arg(value_name = "JSON", default_value = "{}", value_parser = crate::call::arguments)]
    arguments: String,
    /// The reason, for the history of the records that change. A danger function needs one.
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    /// How long to wait. By default the function's own limit, or else 30s, and 1h for a task.
    #[arg(long, value_name = "TIME", value_parser = crate::duration::parse)]
    timeout: Option<Duration>,
    #[command(flatten)]
    target: Target,
}

/// The functions of a cluster.
#[derive(Default)]
struct Offered<'a> {
    /// Each function by its id, with the provider that is to run it.
    functions: BTreeMap<String, (&'a Provider, Function)>,
    /// Why the functions of some providers are unknown.
    errors: Vec<String>,
}

pub async fn run(command: Command) -> Result<(), Failed> {
    let (Command::List(target) | Command::Call(Call { target, .. })) = &command;
    let providers = Providers::of_cluster(&target.args).await?;
    let offered = Box::pin(target.offered(&providers)).await?;

    match &command {
        Command::List(_) => offered.print(&target.args),
        Command::Call(call) => Box::pin(call.run(&offered)).await?,
    }
    Ok(())
}

impl Target {
    async fn offered<'a>(&self, providers: &'a Providers) -> Result<Offered<'a>, Failed> {
        let mut selected: Vec<_> = match &self.node {
            Some(node) => vec![providers.named(node)?],
            None => providers.iter().collect(),
        };
        selected.sort_by_key(|provider| !provider.status.as_ref().is_ok_and(can_serve));
        if selected.is_empty() {
            return Err(Failed::Unreachable("the service manager lists no provider".to_owned()));
        }

        let mut offered = Offered::default();
        for provider in selected {
            match self.functions_of(provider).await {
                Ok(functions) => {
                    for function in functions {
                        offered.functions.entry(function.id.clone()).or_insert((provider, function));
                    }
                }
                Err(error) => offered.errors.push(format!("{}: {error:#}", provider.node)),
            }
        }

        if offered.functions.is_empty() {
            return Err(Failed::Unreachable(offered.describe_errors()));
        }
        Ok(offered)
    }

    async fn functions_of(&self, provider: &Provider) -> anyhow::Result<Vec<Function>> {
        if let Err(why) = &provider.status {
            return Err(anyhow!("{why}"));
        }

        let listed = self.args.credentials.connect(&provider.ops).await?.functions().await?;
        Ok(Vec::deserialize(listed)?)
    }
}

impl Offered<'_> {
    fn print(&self, args: &OpsArgs) {
        if !self.errors.is_empty() {
            error_line(&format!("warning: {}", self.describe_errors()));
        }

        let functions: Vec<_> = self.functions.values().map(|(_, function)| function).collect();
        if args.json {
            print_line(&json!(functions).to_string());
            return;
        }

        let width = self.functions.keys().map(String::len).max().unwrap_or_default();
        for Function { id, risk, description, .. } in functions {
            let risk = format!("{risk:?}").to_lowercase();
            let summary = description.lines().next().unwrap_or_default();
            print_line(format!("{id:width$}  {risk:6}  {summary}").trim_end());
        }
    }

    fn missing(&self, id: &str) -> Failed {
        if self.errors.is_empty() {
            return Failed::Usage(format!(
                "no provider has a function {id:?}; see `linkstead function list`"
            ));
        }
        Failed::Unreachable(self.describe_errors())
    }

    fn describe_errors(&self) -> String {
        format!("failed to list the functions of {}", self.errors.join("; "))
    }
}

impl Call {
    /// Makes one attempt, because a second could repeat a change.
    async fn run(&self, offered: &Offered<'_>) -> Result<(), Failed> {
        let (provider, function) =
            offered.functions.get(&self.id).ok_or_else(|| offered.missing(&self.id))?;
        let call = FunctionCall {
            id: self.id.clone(),
            json: self.arguments.clone(),
            timeout: self.timeout.unwrap_or_else(|| time_limit(function)),
            reason: self.reason.clone().unwrap_or_default(),
            key: new_key()?,
            is_builtin: false,
            user: String::new(),
        };

        let args = &self.target.args;
        let mut client = args.connect(&provider.ops).await?;
        let outcome = client.call_function(call).await.map_err(unreachable)?;
        crate::call::print(args, &outcome);
        outcome.map_err(|failure| anyhow!("{} failed at {}: {}", self.id, provider.node, failure.text))?;
        Ok(())
    }
}

fn time_limit(function: &Function) -> Duration {
    match function.timeout_ms {
        0 if function.task => TASK_TIMEOUT,
        0 => CALL_TIMEOUT,
        declared_ms => Duration::from_millis(declared_ms),
    }
}

/// A function that stores the key with its changes would take two calls with the same key for one.
fn new_key() -> anyhow::Result<String> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| anyhow!("failed to get random bytes: {error}"))?;
    Ok(format!("{:032x}", u128::from_be_bytes(bytes)))
}
