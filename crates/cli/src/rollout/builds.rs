//! Sets of the builds of match types, and the search for stored matches that need one of them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use game_program::ops::can_serve;
use linkstead::launch::Credentials;
use node::admin::FunctionCall;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::survey::Node;
use crate::matches::{items, types};
use crate::operate::text;

const LIST_TIMEOUT: Duration = Duration::from_secs(30);
/// The most matches of one type that `match.list` can return.
const LISTED_MAX: u32 = 10_000;

/// The names of builds, by the module id of their match type.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Builds(BTreeMap<i64, BTreeSet<String>>);

impl Builds {
    /// Returns the builds that a provider runs or continues.
    pub fn of(node: &Node) -> Self {
        Self::matching(node, |_, _| true)
    }

    /// Like [`of`](Self::of), with a filter that gets the type's entry in the status, and the build.
    pub fn matching(node: &Node, is_wanted: impl Fn(&Value, &Value) -> bool) -> Self {
        let mut builds = Self::default();
        for entry in types(&node.status) {
            let all = items(&entry["continues"]).iter().chain([&entry["build"]]);
            for name in all.filter(|build| is_wanted(entry, build)).filter_map(Value::as_str) {
                builds.0.entry(module_of(entry)).or_default().insert(name.to_owned());
            }
        }
        builds
    }

    /// Returns whether it has `build` for the type that `entry` describes.
    pub fn contains(&self, entry: &Value, build: &Value) -> bool {
        self.0.get(&module_of(entry)).is_some_and(|names| names.iter().any(|name| *build == **name))
    }

    pub fn extend(&mut self, other: Self) {
        for (module, names) in other.0 {
            self.0.entry(module).or_default().extend(names);
        }
    }

    pub fn without(mut self, other: &Self) -> Self {
        self.0.retain(|module, names| {
            names.retain(|name| other.0.get(module).is_none_or(|others| !others.contains(name)));
            !names.is_empty()
        });
        self
    }

    /// Describes an unloaded match of these builds. Fails if it cannot check all unloaded matches.
    pub async fn find_unloaded(&self, search: &Search<'_>) -> Result<Option<String>> {
        let call = FunctionCall::builtin("match.unloaded_builds", &json!({}), LIST_TIMEOUT);
        for &module in self.0.keys() {
            let listed = search.list(module, &call).await?.unwrap_or_default();
            if let Some(found) = self.describe(&listed, "unloaded") {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    /// Describes a match of these builds that its host has released or lost.
    pub async fn find_ownerless(&self, search: &Search<'_>) -> Result<Option<String>> {
        let call = FunctionCall::builtin("match.list", &json!({ "limit": LISTED_MAX }), LIST_TIMEOUT);
        for &module in self.0.keys() {
            let listed = search.list(module, &call).await?.unwrap_or_default();
            if let Some(found) =
                ["released", "orphaned"].iter().find_map(|state| self.describe(&listed, state))
            {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    fn describe(&self, listed: &Value, state: &str) -> Option<String> {
        let is_wanted = |it: &&Value| it["state"] == state && self.contains(listed, &it["build"]);
        let build = &items(&listed["matches"]).iter().find(is_wanted)?["build"];
        Some(format!("{state} matches of {} with build {build}", text(listed, "type")))
    }
}

/// The providers that can list a provider's stored matches. All hosts of a type read the same storage.
pub struct Search<'a> {
    credentials: &'a Credentials,
    nodes: Vec<&'a Node>,
}

impl<'a> Search<'a> {
    /// Begins with the provider `name`, unless it lacks its records and another has them.
    pub fn new(credentials: &'a Credentials, name: &str, nodes: &'a [Node]) -> Self {
        let mut nodes: Vec<_> = nodes.iter().collect();
        nodes.sort_by_key(|node| (!can_serve(&node.status), node.name != name));
        Self { credentials, nodes }
    }

    /// Returns a type's part of the result of `call`, from the first of its hosts that succeeds. Returns `None` if
    /// the type has no host.
    async fn list(&self, module: i64, call: &FunctionCall) -> Result<Option<Value>> {
        let is_type = |entry: &&Value| module_of(entry) == module;
        let mut first_error = None;
        for host in self.nodes.iter().filter(|node| types(&node.status).iter().any(|entry| is_type(&entry))) {
            match Box::pin(self.call(host, call.clone())).await.with_context(|| host.name.clone()) {
                Ok(all) => return Ok(items(&all).iter().find(is_type).cloned()),
                Err(error) => _ = first_error.get_or_insert(error),
            }
        }
        first_error.map_or(Ok(None), Err)
    }

    async fn call(&self, host: &Node, call: FunctionCall) -> Result<Value> {
        let mut client = self.credentials.connect(&host.ops).await?;
        client.call_for_value(call).await?.map_err(|failure| anyhow!(failure.text))
    }
}

fn module_of(entry: &Value) -> i64 {
    entry["module"].as_i64().unwrap_or_default()
}
