//! The declarations of one version of the code, as its runtime reports them.

use std::collections::BTreeMap;
use std::fmt;

use linkstead::arena::{CommitMode, RefundHook};
use linkstead::crates::tables::privacy::{Erasure, Export};
use linkstead::gm::Risk;
use linkstead::settings::Time;
use serde::Deserialize;

/// The number and the text of each error code, by name.
pub(crate) type Errors = BTreeMap<String, (i32, String)>;

#[derive(Debug, Deserialize)]
pub(crate) struct Manifest {
    pub modules: Vec<Module>,
    pub tables: Vec<Table>,
    pub data: Vec<DataTable>,
    pub work: Vec<Work>,
    pub routes: Vec<Route>,
    pub matches: Vec<MatchType>,
    pub hooks: Vec<Named>,
    pub bots: Vec<Named>,
    pub invariants: Vec<Named>,
    /// Empty if the game declares none, and then any is allowed.
    pub counters: Vec<String>,
}

impl Manifest {
    pub fn read(json: &str) -> Result<Self, String> {
        serde_path_to_error::deserialize(&mut serde_json::Deserializer::from_str(json)).map_err(|error| {
            let why = error.inner().to_string();
            let why = why.split(" at line ").next().unwrap_or_default();
            // The runtime gathers a match's messages and rules in these fields.
            let why =
                why.replace("`name`, `id`, `messages`, `functions`", "`id`, `state`, `input`, `entity`");
            let why = why.replace("`hasCheck`", "`check`");
            format!("a declaration is invalid: {why}, at {}", error.path())
        })
    }

    /// Stored code of 1859de7 leaves its tables to its hooks, and must neither erase nor show more than it did.
    pub fn leave_tables_to_hooks(&mut self) {
        for table in self.tables.iter_mut().filter(|it| it.has_account_key()) {
            table.erasure.get_or_insert(Erasure::Kept);
            table.export.get_or_insert(Export::Hidden);
        }
    }

    /// Gives each table the `erasure` and the `export` that it has in `other`.
    pub fn take_choices_of(&mut self, other: &Self) {
        for table in &mut self.tables {
            if let Some(same) = other.tables.iter().find(|it| it.id == table.id) {
                table.erasure = same.erasure;
                table.export = same.export;
            }
        }
    }

    pub fn find_work(&self, key: &str) -> Option<&Work> {
        self.work.iter().find(|it| it.key() == key)
    }
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Module {
    pub name: String,
    pub id: i32,
    pub errors: Errors,
    /// The full names of messages.
    pub pushes: Vec<String>,
    pub members: Vec<Member>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Member {
    /// `Module.member`.
    pub name: String,
    pub kind: MemberKind,
    #[serde(default)]
    pub request: String,
    #[serde(default)]
    pub reply: String,
    #[serde(default)]
    pub level: Level,
    #[serde(default)]
    pub parallel: bool,
    #[serde(default)]
    pub comment: String,
    /// A field of the request, in camel case.
    #[serde(rename = "routeBy")]
    pub route_by: Option<String>,
    pub function: Option<Function>,
    /// The interval or the cron expression of a job.
    #[serde(default)]
    pub schedule: String,
    pub zone: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum MemberKind {
    Handler,
    Once,
    View,
    SharedView,
    Action,
    Function,
    Job,
}

impl MemberKind {
    /// Returns whether clients call such a member.
    pub fn is_served(self) -> bool {
        !matches!(self, Self::Function | Self::Job)
    }

    pub fn is_view(self) -> bool {
        matches!(self, Self::View | Self::SharedView)
    }
}

#[derive(Debug, Clone, Copy, Default, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Level {
    Sheddable,
    #[default]
    Normal,
    Critical,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Function {
    pub id: String,
    pub risk: Risk,
    #[serde(default)]
    pub description: String,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Table {
    pub name: String,
    pub message: String,
    pub id: u32,
    pub key: Vec<KeyPart>,
    #[serde(default)]
    pub durability: Durability,
    #[serde(default)]
    pub history: bool,
    pub erasure: Option<Erasure>,
    pub export: Option<Export>,
    #[serde(default)]
    pub indexes: BTreeMap<String, Index>,
    /// Stored bundles of 1859de7 have it.
    #[serde(default, rename = "removedIndexes")]
    _removed_indexes: Vec<String>,
    /// The former name of each renamed field or enum value, both as in a `.proto` file.
    #[serde(default)]
    pub was: BTreeMap<String, String>,
}

impl Table {
    pub fn has_account_key(&self) -> bool {
        self.key.first() == Some(&KeyPart::Account)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum KeyPart {
    Account,
    String,
    Bool,
    Int32,
    Uint32,
    Int64,
    Uint64,
}

#[derive(Debug, Clone, Copy, Default, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Durability {
    Grouped,
    #[default]
    Sync,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Index {
    /// In camel case.
    pub fields: Vec<String>,
    #[serde(default)]
    pub unique: bool,
    #[serde(default)]
    pub lowercase: bool,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct DataTable {
    pub name: String,
    pub message: String,
    /// This and the next name fields in camel case.
    pub key: Vec<String>,
    #[serde(default)]
    pub client: Vec<String>,
    /// The referenced table of each such field.
    #[serde(default)]
    pub references: BTreeMap<String, String>,
    #[serde(rename = "hasCheck")]
    pub has_check: bool,
}

/// A function outside the modules, which a process registers by its name.
#[derive(Debug, Deserialize)]
pub(crate) struct Work {
    #[serde(default)]
    pub kind: WorkKind,
    /// In a service, `service.method`.
    pub name: String,
    /// The message that it stores.
    #[serde(default)]
    pub message: String,
    /// This and the next are those of a job.
    #[serde(default)]
    pub table: String,
    pub batch: Option<usize>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum WorkKind {
    #[default]
    Timer,
    Outbox,
    Job,
    Service,
}

impl fmt::Display for WorkKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Timer => "timer",
            Self::Outbox => "outbox",
            Self::Job => "job",
            Self::Service => "service",
        })
    }
}

impl Work {
    /// Returns the function's key in the runtime.
    pub fn key(&self) -> String {
        format!("{} {}", self.kind, self.name)
    }
}

#[derive(Debug, Deserialize)]
pub(crate) struct Route {
    pub method: String,
    pub path: String,
    /// The name of its secret. A public route has none.
    pub secret: Option<String>,
}

impl Route {
    /// Returns the function's key in the runtime.
    pub fn key(&self) -> String {
        format!("route {} {}", self.method, self.path)
    }
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct MatchType {
    pub name: String,
    pub id: i32,
    /// The full names of the messages by their role, such as `state`.
    pub messages: BTreeMap<String, String>,
    /// The names of its functions.
    pub functions: Vec<String>,
    pub errors: Errors,
    #[serde(default)]
    pub queues: BTreeMap<String, Queue>,
    pub duration_max: Option<Time>,
    pub matches_per_player: Option<u32>,
    /// It makes the matches rooms.
    pub tick_rate: Option<u32>,
    pub rewind_max: Option<Time>,
    pub commit: Option<CommitMode>,
    pub commit_every: Option<u32>,
    pub wait_for_players: Option<Time>,
    pub refund_aborts_in: Option<RefundHook>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Queue {
    /// The smallest and the largest match.
    pub players: [u32; 2],
    pub teams: Option<u32>,
    pub bots_after: Option<Time>,
    pub fill_wait: Option<Time>,
    pub wait_max: Option<Time>,
    pub absence_max: Option<Time>,
    pub backfill: Option<Time>,
    pub late_joins: Option<Time>,
    pub accept_within: Option<Time>,
    /// The names of attributes.
    #[serde(default)]
    pub require: Vec<String>,
    #[serde(default)]
    pub prefer: BTreeMap<String, Time>,
    #[serde(default)]
    pub public: bool,
    #[serde(default)]
    pub ignore_blocks: bool,
    pub rating_window: Option<RatingWindow>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct RatingWindow {
    pub from: u32,
    pub to: u32,
    pub per_second: u32,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Named {
    pub name: String,
}
