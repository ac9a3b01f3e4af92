//! Finds the tables that the cluster's providers have open, and a provider for a request.

use base::AppVersion;
use game_program::ops::can_serve;
use serde_json::Value;
use tables::operator::KeyCodec;
use tokio::task::JoinSet;

use crate::Failed;
use crate::operate::{OpsArgs, nodes, text};

/// A provider and its status.
pub struct Provider {
    pub node: String,
    pub ops: String,
    pub status: Result<Value, String>,
}

/// A table of a provider.
pub struct Table {
    pub name: String,
    pub id: u32,
    pub keys: KeyCodec,
    /// The name of the key's encoding.
    pub key_type: String,
    internal: bool,
    in_memory: bool,
}

/// The providers of a cluster, ordered by node id.
pub struct Providers(Vec<Provider>);

impl Provider {
    fn tables(&self) -> impl Iterator<Item = Table> {
        let listed = self.status.iter().filter_map(|status| status["tables"].as_array()).flatten();
        listed.filter_map(|table| {
            Some(Table {
                name: text(table, "name").to_owned(),
                id: table["id"].as_u64()?.try_into().ok()?,
                keys: KeyCodec::new(text(table, "key")),
                key_type: text(table, "key").to_owned(),
                internal: table["internal"] == true,
                in_memory: table["durability"] == "memory",
            })
        })
    }

    /// Returns why the provider's tables are unknown.
    fn why_unlisted(&self) -> Option<String> {
        self.status.as_ref().err().map(|why| format!("{}: {why}", self.node))
    }

    /// Prefers a provider that can use its records, then the newest game version, which has the most fields.
    fn preference(&self) -> Option<(bool, AppVersion)> {
        let status = self.status.as_ref().ok()?;
        Some((can_serve(status), text(status, "app_version").parse().unwrap_or_default()))
    }

    fn has_own_storage(&self) -> bool {
        self.status.as_ref().is_ok_and(|status| status["records"]["arbiter"].is_null())
    }
}

impl Providers {
    pub async fn of_cluster(args: &OpsArgs) -> Result<Self, Failed> {
        Ok(Self::query(args, &nodes(args).await?).await)
    }

    /// Requests the status of every provider among `nodes`, concurrently.
    pub async fn query(args: &OpsArgs, nodes: &[Value]) -> Self {
        let mut queries = JoinSet::new();
        for node in nodes.iter().filter(|node| text(node, "role") == "provider") {
            let (node, ops) = (text(node, "node").to_owned(), text(node, "ops").to_owned());
            let credentials = args.credentials.clone();
            queries.spawn(async move {
                let status = credentials.quick_status(&ops).await;
                Provider { node, ops, status }
            });
        }
        let mut all = queries.join_all().await;
        all.sort_by(|a, b| a.node.cmp(&b.node));
        Self(all)
    }

    pub fn iter(&self) -> impl Iterator<Item = &Provider> {
        self.0.iter()
    }

    pub fn table_with_id(&self, id: u32) -> Option<Table> {
        self.0.iter().flat_map(Provider::tables).find(|table| table.id == id)
    }

    /// Returns the providers that have a table with this name, or else with this id.
    fn with_table(&self, wanted: &str) -> Vec<(&Provider, Table)> {
        let all = || self.0.iter().flat_map(|provider| provider.tables().map(move |table| (provider, table)));
        let named: Vec<_> = all().filter(|(_, table)| table.name == wanted).collect();
        if named.is_empty() {
            all().filter(|(_, table)| wanted.parse() == Ok(table.id)).collect()
        } else {
            named
        }
    }

    /// Returns the providers that have this table and do not use the cluster's global cache.
    pub fn embedded(&self, table: &str) -> Vec<&str> {
        let found = self.with_table(table).into_iter().filter(|(provider, _)| provider.has_own_storage());
        found.map(|(provider, _)| provider.node.as_str()).collect()
    }

    /// Finds a table by name or id.
    pub fn table(&self, wanted: &str) -> Result<Table, Failed> {
        self.with_table(wanted).pop().map(|(_, table)| table).ok_or_else(|| self.unknown(wanted))
    }

    /// Finds a provider by its node id.
    pub fn named(&self, node: &str) -> Result<&Provider, Failed> {
        let names = || self.0.iter().map(|provider| &*provider.node).collect::<Vec<_>>().join(", ");
        let found = self.0.iter().find(|provider| provider.node == node);
        found.ok_or_else(|| {
            Failed::Usage(format!("no provider is called {node}; known providers: {}", names()))
        })
    }

    /// Returns the provider `node`, or else the best one that has the table.
    pub fn choose(&self, wanted: &str, node: Option<&str>) -> Result<&Provider, Failed> {
        if let Some(node) = node {
            return self.named(node);
        }
        let found = self.with_table(wanted);
        let is_separate = |(provider, table): &(&Provider, Table)| {
            table.in_memory || provider.has_own_storage() || table.id != found[0].1.id
        };
        if found.len() > 1 && found.iter().any(is_separate) {
            let names: Vec<_> = found.iter().map(|(provider, _)| &*provider.node).collect();
            let names = names.join(", ");
            return Err(Failed::Usage(format!(
                "{names} do not share the records of table {wanted}; select one with --node"
            )));
        }
        let best =
            found.iter().rev().map(|(provider, _)| *provider).max_by_key(|provider| provider.preference());
        best.ok_or_else(|| self.unknown(wanted))
    }

    fn unknown(&self, wanted: &str) -> Failed {
        let failed = format!("failed to find table {wanted:?}");
        if self.0.is_empty() {
            return Failed::Unreachable(format!("{failed}: the service manager lists no provider"));
        }

        // A game may have only the kit's tables.
        let tables = || self.0.iter().flat_map(Provider::tables);
        let has_own = tables().any(|table| !table.internal);
        let known = tables().filter(|table| !table.internal || !has_own && !table.name.starts_with('_'));
        let mut known: Vec<_> = known.map(|table| table.name).collect();
        known.sort();
        known.dedup();
        let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
        let unlisted: Vec<_> = self.0.iter().filter_map(Provider::why_unlisted).collect();
        match unlisted.is_empty() {
            true => Failed::Usage(format!("{failed}; known tables: {known}")),
            false => Failed::Unreachable(format!("{failed}; known tables: {known}; {}", unlisted.join("; "))),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn provider(node: &str, version: &str, change: impl FnOnce(&mut Value)) -> Provider {
        let mut status = json!({
            "app_version": version,
            "lifecycle": { "state": "running" },
            "records": { "arbiter": {}, "unavailable": null },
            "tables": [{ "name": "hero", "id": 7, "key": "text", "durability": "sync" }],
        });
        change(&mut status);
        Provider { node: node.to_owned(), ops: String::new(), status: Ok(status) }
    }

    #[test]
    fn newest_usable_provider_is_chosen() {
        let providers = Providers(vec![
            provider("game-1", "1.9", |_| {}),
            provider("game-2", "1.10", |_| {}),
            provider("game-3", "2.0", |status| status["records"]["unavailable"] = "no lease".into()),
            provider("game-4", "3.0", |status| status["tables"] = json!([])),
        ]);
        assert_eq!(providers.choose("hero", None).unwrap().node, "game-2");
        assert_eq!(providers.choose("7", Some("game-3")).unwrap().node, "game-3");
    }

    #[test]
    fn separate_storages_need_a_node() {
        let embedded = |node| provider(node, "1.0", |status| status["records"]["arbiter"] = Value::Null);
        assert!(Providers(vec![embedded("game-1")]).choose("hero", None).is_ok());
        let both = Providers(vec![embedded("game-1"), embedded("game-2")]);
        assert!(matches!(both.choose("hero", None), Err(Failed::Usage(why)) if why.contains("--node")));
    }
}
