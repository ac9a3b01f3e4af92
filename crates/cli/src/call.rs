//! `linkstead call`: a method that a provider offers to operators, with arguments and result in JSON.

use std::time::Duration;

use clap::Args;
use node::admin::{self, CallFailure, Client};
use serde_json::{Value, json};

use crate::Failed;
use crate::operate::{Ask, nodes, text, unreachable};

/// What to call.
#[derive(Debug, Clone, Args)]
pub struct Call {
    /// The provider's node id, as `topology` shows it, and the service that it offers.
    #[arg(value_name = "NODE:SERVICE", value_parser = target)]
    target: Target,
    /// A method that is operable.
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    method: String,
    /// The arguments, one JSON text.
    #[arg(value_name = "JSON", default_value = "null", value_parser = arguments)]
    arguments: String,
    /// How long the method may take, 1 ms to 5 min.
    #[arg(long, default_value_t = 5_000, value_parser = clap::value_parser!(u32).range(1..=300_000))]
    timeout_ms: u32,
    #[command(flatten)]
    ask: Ask,
}

/// A service of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Target {
    node: String,
    service: String,
}

/// A node's id has no colon; the name of a service may.
fn target(text: &str) -> Result<Target, String> {
    match text.split_once(':') {
        Some((node, service)) if !node.is_empty() && !service.is_empty() => {
            Ok(Target { node: node.to_owned(), service: service.to_owned() })
        }
        _ => Err("a node's id and the name of its service, such as game-1:room".to_owned()),
    }
}

/// They are sent as they were written: reading and writing again could change numbers.
fn arguments(text: &str) -> Result<String, String> {
    let read = serde_json::from_str::<Value>(text);
    read.map(|_| text.to_owned()).map_err(|error| format!("it is not JSON: {error}"))
}

/// The ops address of a provider.
async fn address(ask: &Ask, wanted: &str) -> Result<String, Failed> {
    let nodes = nodes(ask).await?;
    let providers: Vec<_> = nodes.iter().filter(|node| text(node, "role") == "provider").collect();
    let names = || providers.iter().map(|node| text(node, "node")).collect::<Vec<_>>().join(", ");
    let found = providers.iter().find(|node| text(node, "node") == wanted);
    let node = found
        .ok_or_else(|| Failed::Usage(format!("no provider is called {wanted}; there are {}", names())))?;
    Ok(text(node, "ops").to_owned())
}

/// Calls, and prints the result. What the method answers instead is an error, and with `--json` printed too.
pub async fn run(call: &Call) -> Result<(), Failed> {
    let addr = address(&call.ask, &call.target.node).await?;
    let mut client = Client::connect(&addr).await.map_err(unreachable)?;
    let asked = admin::Call {
        service: call.target.service.clone(),
        method: call.method.clone(),
        json: call.arguments.clone(),
        timeout: Duration::from_millis(call.timeout_ms.into()),
    };
    match client.call(asked).await.map_err(unreachable)? {
        Ok(result) if call.ask.json => println!("{{\"result\":{result}}}"),
        Ok(result) => println!("{result}"),
        Err(failure) => {
            if call.ask.json {
                println!("{}", json!({ "code": failure.code, "text": failure.text }));
            }
            return Err(failed(&failure));
        }
    }
    Ok(())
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
    fn a_target_is_a_node_and_the_whole_rest() {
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
