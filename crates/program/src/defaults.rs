//! Dated defaults: their dates, the key `node.defaults` and its entries. A game's entries are beside its builder. The
//! resolver applies and reports both. `docs/reference/defaults.md` lists them all, and a released set never changes.

use std::fmt;
use std::sync::Arc;

use node::config::{Loaded, LogFormat, NodeConfig, Problem};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A set of recommended settings, named by its date. A later set includes the earlier ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub enum Defaults {
    /// The set of release 0.1.3.
    #[serde(rename = "2027-01")]
    V2027_01,
    /// The set that follows `2027-01`.
    #[serde(rename = "2027-02")]
    V2027_02,
}

/// The set that `check-config --production` recommends.
pub(crate) const NEWEST: Defaults = Defaults::V2027_02;

impl fmt::Display for Defaults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::V2027_01 => "2027-01",
            Self::V2027_02 => "2027-02",
        })
    }
}

/// The entries of `node.defaults`.
const KEYS: &[(Defaults, &str)] = &[
    (Defaults::V2027_01, r#"node.log.format = "json""#),
    (Defaults::V2027_01, "linkd.login_queue.resumes_per_second = 1000"),
    (Defaults::V2027_01, "linkd.login_queue.accepts_per_second = 1800"),
    (Defaults::V2027_02, "linkd.websocket.local_pages_only = true"),
];

/// Returns the entries of `node.defaults` for `[node]` and these sections.
pub(crate) fn key_entries(sections: &[&str]) -> Entries<()> {
    let applies =
        |text: &str| text.split('.').next().is_some_and(|name| name == "node" || sections.contains(&name));
    let keys = KEYS.iter().filter(|(_, text)| applies(text));
    keys.fold(Entries::default(), |entries, (since, text)| entries.key(*since, text))
}

/// The entries of 2027-01 for `[node]`, for a program that applies them by itself.
#[doc(hidden)]
pub fn node_entries() -> Entries<NodeConfig> {
    Entries::<NodeConfig>::default()
        .setting(Defaults::V2027_01, r#"node.log.format = "json""#, |node| node.log.format = LogFormat::Json)
}

/// A root with only `node.defaults`, which [`NodeConfig`] has no field for.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct DefaultsKey {
    node: NodeKey,
}

#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct NodeKey {
    /// The dated defaults of `[node]` and the services. Explicit settings win. A game selects those of `[provider]` and
    /// `[game]` in its code.
    defaults: Option<Defaults>,
}

impl DefaultsKey {
    /// # Errors
    ///
    /// Fails if this release does not know the date.
    pub fn of<T>(loaded: &Loaded<T>) -> Result<Self, Vec<Problem>> {
        loaded.extra()
    }

    pub fn selected(self) -> Option<Defaults> {
        self.node.defaults
    }
}

/// The entries that change a configuration of type `T`.
#[derive(Clone)]
pub struct Entries<T>(Vec<Entry<T>>);

type Change<T> = Arc<dyn Fn(&mut T) + Send + Sync>;

#[derive(Clone)]
struct Entry<T> {
    since: Defaults,
    /// `KEY = VALUE`, or the description of a switch.
    text: &'static str,
    /// Whether `text` is a layer of the loader.
    is_layer: bool,
    /// `None` for a layer, and for a switch, which its own code applies.
    change: Option<Change<T>>,
}

impl<T> Default for Entries<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T> Entries<T> {
    /// Adds the setting `KEY = VALUE`, which `change` makes.
    pub fn setting(
        mut self,
        since: Defaults,
        text: &'static str,
        change: impl Fn(&mut T) + Send + Sync + 'static,
    ) -> Self {
        self.0.push(Entry { since, text, is_layer: false, change: Some(Arc::new(change)) });
        self
    }

    /// Lists a behaviour that has no key.
    pub fn switch(mut self, since: Defaults, text: &'static str) -> Self {
        self.0.push(Entry { since, text, is_layer: false, change: None });
        self
    }

    /// Adds the line `KEY = VALUE` to the loader's layer.
    #[doc(hidden)]
    pub fn key(mut self, since: Defaults, text: &'static str) -> Self {
        self.0.push(Entry { since, text, is_layer: true, change: None });
        self
    }

    /// Puts the keys of the selected set beneath the sources.
    #[doc(hidden)]
    pub fn add_layer(&self, selected: Option<Defaults>, loaded: &mut Loaded<()>) {
        for entry in self.0.iter().filter(|entry| entry.is_layer && entry.is_in(selected)) {
            loaded.add_defaults(entry.text);
        }
    }

    /// Makes the settings of the selected set whose keys are not set explicitly.
    pub fn apply(&self, selected: Option<Defaults>, is_set: &dyn Fn(&str) -> bool, config: &mut T) {
        let due = self.0.iter().filter(|entry| entry.is_in(selected) && !is_set(entry.key()));
        for change in due.filter_map(|entry| entry.change.as_ref()) {
            change(config);
        }
    }

    /// Returns a comment line for each entry of the selected set. It depends only on the values in `printed`, so a
    /// printed configuration that is read again prints the same.
    pub fn comments(&self, selected: Option<Defaults>, printed: &str) -> String {
        let printed = printed.parse().map(toml::Value::Table).ok();
        let line = |entry: &Entry<T>| {
            let dated = entry.text.parse().map(toml::Value::Table).ok();
            let is_overridden = entry.value_in(dated.as_ref()) != entry.value_in(printed.as_ref());
            let note = if is_overridden { " (overridden)" } else { "" };
            format!("# dated defaults {}: {}{note}\n", entry.since, entry.text)
        };
        self.0.iter().filter(|entry| entry.is_in(selected)).map(line).collect()
    }

    /// Returns the entries that the newest set would add.
    pub fn missed(&self, selected: Option<Defaults>, is_set: &dyn Fn(&str) -> bool) -> Vec<&'static str> {
        let missed = self.0.iter().filter(|entry| !entry.is_in(selected) && !is_set(entry.key()));
        missed.map(|entry| entry.text).collect()
    }
}

impl<T> Entry<T> {
    fn is_in(&self, selected: Option<Defaults>) -> bool {
        selected >= Some(self.since)
    }

    fn key(&self) -> &'static str {
        self.text.split_once('=').map_or(self.text, |(key, _)| key.trim())
    }

    fn value_in<'a>(&self, root: Option<&'a toml::Value>) -> Option<&'a toml::Value> {
        self.key().split('.').try_fold(root?, |table, part| table.get(part))
    }
}

/// Recommends the key `node.defaults` on standard error, if a node misses entries.
pub fn advise_key(missed: &[&str]) {
    advise(&format!("set node.defaults to \"{NEWEST}\""), missed);
}

/// Recommends the call `Builder::defaults` on standard error, if a game misses entries.
pub fn advise_call(missed: &[&str]) {
    advise(&format!("add `.defaults(linkstead::Defaults::{NEWEST:?})` to the game's builder"), missed);
}

pub(crate) fn advise(remedy: &str, missed: &[&str]) {
    if missed.is_empty() {
        return;
    }

    let list = missed.join("; ");
    node::output::error_line(&format!("advice: {remedy} for these recommended settings: {list}"));
}
