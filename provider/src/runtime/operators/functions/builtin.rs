//! The list of built-in functions, and those for the provider.

use std::future::{Future, ready};
use std::sync::LazyLock;
use std::time::Duration;

use agent::protocol::Risk::{self, Read, Write};
use agent::protocol::{Cause, Failure};
use node::admin::topology_json;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{matches, players, records};
use crate::functions::call::GmCall;
use crate::functions::entry::{Entry, GmSpec, Input, NoArguments, decode};
use crate::gateway::disable::Acknowledged;
use crate::runtime::serving::handle::Status;

/// How long linkds have to acknowledge a drain.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(3);

pub(crate) type Outcome = Result<Value, Failure>;

pub(super) fn all() -> &'static [Entry<Status>] {
    static ALL: LazyLock<Vec<Entry<Status>>> = LazyLock::new(|| {
        let mut all = vec![
            polled("cluster.nodes", "Lists the nodes of the cluster.", nodes),
            polled("provider.status", "Returns the status of one provider.", |it| ready(Ok(it.status()))),
            polled("record.tables", "Lists the tables.", |it| ready(Ok(it.tables_json()))),
            entry("record.get", Read, "Reads a record.", records::get),
            entry("record.scan", Read, "Lists the records of a table in key order.", records::scan),
            entry("record.history", Read, "Lists the changes of a record.", records::history),
            entry("player.lookup", Read, "Shows an account's sessions, ban and records.", players::lookup),
            entry("record.set", Write, "Writes a record.", records::set),
            entry("record.delete", Write, "Deletes a record.", records::delete),
            entry("player.kick", Write, "Ends the sessions of an account.", players::kick),
            entry("player.ban", Write, "Ends the sessions of an account and refuses new ones.", players::ban),
            entry("player.unban", Write, "Lifts the ban of an account.", players::unban),
            entry("provider.drain", Write, "Stops routing new players to one provider.", drain),
            entry("provider.undrain", Write, "Routes new players to one provider again.", undrain),
        ];
        all.extend(matches::reserved());
        all
    });
    &ALL
}

pub(super) fn find(id: &str) -> Option<&'static Entry<Status>> {
    all().iter().find(|entry| entry.function.id == id)
}

pub(crate) fn entry<Q: Input, R>(
    id: &'static str,
    risk: Risk,
    description: &'static str,
    run: impl Fn(Status, Q, GmCall) -> R + Copy + Send + Sync + 'static,
) -> Entry<Status>
where
    R: Future<Output = Outcome> + Send + 'static,
{
    let spec = GmSpec { id, risk, description, task: false, retries: 0, timeout_ms: 0 };
    let mut entry = Entry::new::<Q, Value>(spec, move |status, arguments, call| {
        Box::pin(async move { run(status, decode(&arguments)?, call).await })
    });
    entry.function.builtin = true;
    entry
}

fn polled<R>(id: &'static str, description: &'static str, run: fn(Status) -> R) -> Entry<Status>
where
    R: Future<Output = Outcome> + Send + 'static,
{
    let mut entry = entry(id, Read, description, move |status, _: NoArguments, _| run(status));
    entry.function.polled = true;
    entry
}

/// A string. Any other JSON value stands for its own text.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(from = "Value")]
#[schemars(!from, inline, description = "")]
pub(super) struct Text(pub String);

impl From<Value> for Text {
    fn from(value: Value) -> Self {
        Self(if let Value::String(text) = value { text } else { value.to_string() })
    }
}

async fn nodes(status: Status) -> Outcome {
    match &status.parts.common.service_manager {
        Some(service_manager) => Ok(topology_json(&service_manager.nodes().await)),
        None => {
            Err(Failure::new(Cause::Failed, "failed to list the nodes: this provider has no service manager"))
        }
    }
}

#[derive(Deserialize, JsonSchema)]
struct Drain {
    /// Also moves the sessions of movable modules to other providers.
    #[serde(default)]
    move_sessions: bool,
}

async fn drain(status: Status, drain: Drain, _: GmCall) -> Outcome {
    Ok(acknowledged(&match drain.move_sessions {
        true => status.move_sessions(DRAIN_TIMEOUT).await,
        false => status.set_disabled(true, DRAIN_TIMEOUT).await,
    }))
}

async fn undrain(status: Status, _: NoArguments, _: GmCall) -> Outcome {
    Ok(acknowledged(&status.set_disabled(false, DRAIN_TIMEOUT).await))
}

fn acknowledged(Acknowledged { workers, failed, .. }: &Acknowledged) -> Value {
    let failed =
        failed.iter().map(|(node, error)| json!({ "linkd": node.as_str(), "error": error.to_string() }));
    json!({ "acknowledged": workers, "failed": failed.collect::<Vec<_>>() })
}
