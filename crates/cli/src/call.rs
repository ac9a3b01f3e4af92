//! `linkstead call`: calls a provider's operable method, with JSON arguments and result.

use std::time::Duration;

use clap::Args;
use node::admin::{self, CallFailure};
use serde_json::{Value, json};

use crate::Failed;
use crate::operate::{OpsArgs, nodes, text, unreachable};

/// Options of `call`.
#[derive(Debug, Clone, Args)]
pub struct Call {
    /// The provider's node id, as shown by `topology`, and the service name.
    #[arg(value_name = "NODE:SERVICE", value_parser = target)]
    target: Target,
    /// The name of an operable method.
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    method: String,
    /// The arguments, as one JSON value.
    #[arg(value_name = "JSON", default_value = "null", value_parser = arguments)]
    arguments: String,
    /// Timeout of the call, from 1 ms to 5 min.
    #[arg(long, default_value_t = 5_000, value_parser = clap::value_parser!(u32).range(1..=300_000))]
    timeout_ms: u32,
    #[command(flatten)]
    args: OpsArgs,
}

/// A service of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Target {
    node: String,
    service: String,
}

/// Splits at the first colon: a service name may contain colons, a node id cannot.
fn target(text: &str) -> Result<Target, String> {
    match text.split_once(':') {
        Some((node, service)) if !node.is_empty() && !service.is_empty() => {
            Ok(Target { node: node.to_owned(), service: service.to_owned() })
        }
        _ => Err("expected a node id and a service name, such as game-1:room".to_owned()),
    }
}

/// Validates the JSON but keeps its text, since re-encoding could change numbers.
pub fn arguments(text: &str) -> Result<String, String> {
    let read = serde_json::from_str::<Value>(text);
    read.map(|_| text.to_owned()).map_err(|error| format!("it is not JSON: {error}"))
}

/// The ops address of a provider.
async fn address(args: &OpsArgs, wanted: &str) -> Result<String, Failed> {
    let nodes = nodes(args).await?;
    let providers: Vec<_> = nodes.iter().filter(|node| text(node, "role") == "provider").collect();
    let names = || providers.iter().map(|node| text(node, "node")).collect::<Vec<_>>().join(", ");
    let found = providers.iter().find(|node| text(node, "node") == wanted);
    let node = found
        .ok_or_else(|| Failed::Usage(format!("no provider is called {wanted}; there are {}", names())))?;
    Ok(text(node, "ops").to_owned())
}

/// Calls the method and prints its result. A failure is returned as an error, and also printed with `--json`.
pub async fn run(call: &Call) -> Result<(), Failed> {
    let addr = address(&call.args, &call.target.node).await?;
    let mut client = call.args.connect(&addr).await?;
    let asked = admin::Call {
        service: call.target.service.clone(),
        method: call.method.clone(),
        json: call.arguments.clone(),
        timeout: Duration::from_millis(call.timeout_ms.into()),
    };
    let outcome = client.call(asked).await.map_err(unreachable)?;
    print(&call.args, &outcome);
    outcome.map(drop).map_err(|failure| failed(&failure))
}

/// Prints a result, and with `--json` also a failure.
pub fn print(args: &OpsArgs, outcome: &Result<String, CallFailure>) {
    match outcome {
        Ok(result) if args.json => println!("{{\"result\":{result}}}"),
        Ok(result) => println!("{result}"),
        Err(CallFailure { code, text }) if args.json => println!("{}", json!({ "code": code, "text": text })),
        Err(_) => {}
    }
}

fn failed(CallFailure { code, text }: &CallFailure) -> Failed {
    match wire::Code::find(*code) {
        Some(code) => Failed::Running(anyhow::anyhow!("{}: {text}", code.name)),
        None => Failed::Running(anyhow::anyhow!("code {code}: {text}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn target_splits_at_the_first_colon() {
        let named = |node: &str, service: &str| Target { node: node.into(), service: service.into() };
        assert_eq!(target("game-1:room"), Ok(named("game-1", "room")));
        assert_eq!(target("game-1:room:7"), Ok(named("game-1", "room:7")));
        for text in ["", "room", ":room", "game-1:"] {
            assert!(target(text).is_err(), "{text}");
        }
    }

    #[test]
    fn arguments_stay_as_they_were_written() {
        for text in ["null", "9007199254740993", "[1.50, {\"b\":1,\"a\":2}]"] {
            assert_eq!(arguments(text).as_deref(), Ok(text));
        }
        for text in ["", "{", "room", "1 2", "1e400", "\"\\ud800\""] {
            assert!(arguments(text).is_err(), "{text}");
        }
    }
}
