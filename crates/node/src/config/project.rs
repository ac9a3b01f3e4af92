//! The rules that keep development and production apart in a project's `linkstead.toml`. It merges nothing.

use std::path::{Path, PathBuf};

use super::problem::{Origin, Problem};
use super::schema::{Keys, canonical};
use super::tree::{self, Entry, Table, Value};

const FILE: &str = "linkstead.toml";
const DEVELOPMENT: &str = "development";
const PRODUCTION: &str = "production";
/// The built-in profile that shortens the grace periods of a cluster.
const BUILT_IN_DEV: &str = "dev";
/// The keys of `[provider.records]` that identify a storage.
const STORAGE: [&str; 5] = ["backend", "ca_file", "data_dir", "password_file", "url"];
/// The key with which a profile chooses whether it applies on top of the command's own.
const INHERITS: &str = "inherits";

/// Besides secrets and open logins, the keys whose value must not reach both development and production.
const UNSHARED: [&str; 5] = [
    "game.kit.purchases.sandbox",
    "node.tracing.endpoint",
    "provider.control.address",
    "provider.records.data_dir",
    "provider.records.url",
];

/// What a command does with a game. It selects the profile that applies without `--profile`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CommandKind {
    /// `dev`, `simulate` and tests. They apply `[profile.development]`, and refuse the profile `production`.
    Development,
    /// A server and its checks. They apply `[profile.production]`, and refuse the profile `development`.
    Production,
    /// A command that starts no server. It applies `[profile.production]`, unless `development` is selected.
    Tool,
}

impl CommandKind {
    /// Returns the table of this kind's own profile in a file.
    pub(super) fn profile_in(self, file: &Table) -> Option<&Table> {
        profile(file, if self == Self::Development { DEVELOPMENT } else { PRODUCTION })
    }
}

/// Returns the project's file: the one in the working directory, or else the one beside `LINKSTEAD_GAME_FILE`.
pub fn project_file() -> Option<PathBuf> {
    let game = std::env::var_os("LINKSTEAD_GAME_FILE").map(|game| Path::new(&game).with_file_name(FILE));

    // A broken link counts, so that a command reports it and does not run without the settings.
    [PathBuf::from(FILE)].into_iter().chain(game).find(|path| path.symlink_metadata().is_ok())
}

/// Returns whether a file declares that its values outside the profiles are also for production.
pub(super) fn has_production(file: &Table) -> bool {
    profile(file, PRODUCTION).is_some()
}

fn profile<'a>(file: &'a Table, name: &str) -> Option<&'a Table> {
    let Value::Table(profiles) = &file.get("profile")?.value else { return None };
    let Value::Table(values) = &profiles.get(name)?.value else { return None };
    Some(values)
}

/// Refuses a project's file that may be meant for only one of development and production.
pub(super) fn without_production(path: &Path) -> Problem {
    let why = format!(
        "has no [profile.production], so this command can neither use nor ignore it; add that table, and move \
         the values that only `dev` may use to [profile.development]. To use the file as it is, add --config {}",
        path.display()
    );
    Problem::File { path: path.to_owned(), why }
}

/// Adds a problem for each value that is outside the profiles and belongs in one. `prefix` ends with a dot or is empty.
pub(super) fn check_shared(table: &Table, keys: Keys<'_>, prefix: &str, problems: &mut Vec<Problem>) {
    for (name, entry) in table {
        let Some(keys) = keys.child(name) else { continue };
        let key = format!("{prefix}{name}");

        if let Value::Table(inner) = &entry.value {
            check_shared(inner, keys, &format!("{key}."), problems);
        } else if is_unshared(&key, &entry.value, keys) {
            let why = "development and production must not share this value; move it to [profile.development] \
                       or [profile.production]";
            problems.push(Problem::BadValue { place: entry.origin.clone(), key, why: why.to_owned() });
        }
    }
}

fn is_unshared(key: &str, value: &Value, keys: Keys<'_>) -> bool {
    let is_secret = keys.item().unwrap_or(keys).format() == Some("secret");
    let is = |word| matches!(value, Value::Leaf(toml::Value::String(text)) if canonical(text) == word);
    is_secret
        || UNSHARED.contains(&key)
        || (key == "linkd.auth" && is("open"))
        || (key == "node.profile" && is(BUILT_IN_DEV))
}

/// Returns whether a file chooses a storage of its own. A URL alone only completes that of another file.
pub(super) fn chooses_storage(file: &Table) -> bool {
    records_of(file)
        .is_some_and(|records| records.contains_key("backend") || records.contains_key("data_dir"))
}

/// Returns whether a table chooses a storage other than the default directory.
fn has_own_storage(values: &Table) -> bool {
    let Some(records) = records_of(values) else { return false };
    let is_server = match records.get("backend").map(|entry| &entry.value) {
        Some(Value::Leaf(toml::Value::String(backend))) => {
            !["redb", "sled"].contains(&canonical(backend).as_str())
        }
        _ => false,
    };
    is_server || records.contains_key("data_dir")
}

fn records_of(table: &Table) -> Option<&Table> {
    let Value::Table(provider) = &table.get("provider")?.value else { return None };
    let Value::Table(records) = &provider.get("records")?.value else { return None };
    Some(records)
}

pub(super) fn remove_storage(profile: &mut Table) {
    let Some(Value::Table(provider)) = profile.get_mut("provider").map(|entry| &mut entry.value) else {
        return;
    };
    let Some(Value::Table(records)) = provider.get_mut("records").map(|entry| &mut entry.value) else {
        return;
    };
    records.retain(|key, _| !STORAGE.contains(&key.as_str()));
}

/// The profile that `--profile` or `node.profile` selects.
pub(super) struct Selected {
    pub name: String,
    pub place: Origin,
    /// `None` if no file defines the profile.
    pub values: Option<Table>,
}

impl Selected {
    /// Returns whether the command's own profile, whose values are `own`, applies beneath this one. It removes the
    /// key `inherits`.
    pub fn take_inherits(
        &mut self,
        kind: Option<CommandKind>,
        own: &Table,
        has_production: bool,
    ) -> Result<bool, Problem> {
        let inherits = self.values.as_mut().and_then(|values| values.remove(INHERITS));
        let Some(kind) = kind else { return Ok(false) };

        match (kind, canonical(&self.name).as_str()) {
            (CommandKind::Development, PRODUCTION) => {
                return Err(self.refusal("`dev`, `simulate` and tests never use it; select another profile"));
            }
            (CommandKind::Production, DEVELOPMENT) => {
                return Err(
                    self.refusal("only `dev`, `simulate` and tests run with it; select another profile")
                );
            }
            (CommandKind::Tool, DEVELOPMENT) => return Ok(false),
            (_, DEVELOPMENT | PRODUCTION) => return Ok(true),
            _ => {}
        }

        match inherits {
            Some(Entry { value: Value::Leaf(toml::Value::Boolean(inherits)), .. }) => Ok(inherits),
            Some(Entry { origin, .. }) => Err(Problem::BadValue {
                place: origin,
                key: format!("profile.{}.{INHERITS}", self.name),
                why: "expected true or false".to_owned(),
            }),
            None if kind == CommandKind::Development || !has_production => Ok(true),
            None if self.values.is_none() && (self.name != BUILT_IN_DEV || own.is_empty()) => Ok(true),
            // A staging server must not get production's database, and a node of production must not lose it.
            None => Err(self.refusal(
                "add `inherits = true` to its table to apply it on top of [profile.production], or \
                 `inherits = false` to apply it instead",
            )),
        }
    }

    /// Checks a server's profile that does not inherit. Production's directory has no owner's mark before its first start
    /// with this release. `outside` has the variables and the flags.
    pub fn check_storage(&self, outside: &Table) -> Result<(), Problem> {
        if self.values.iter().chain([outside]).any(has_own_storage) {
            return Ok(());
        }
        Err(self.refusal("it would share ./data with production; give it a provider.records.data_dir, or a database server"))
    }

    /// Returns the default `node.cluster` of a profile that replaces `production`. The owner's mark on a storage then
    /// keeps the two apart.
    pub fn own_cluster(&self, kind: Option<CommandKind>) -> Table {
        let replaces_production = matches!(kind, Some(CommandKind::Production | CommandKind::Tool));
        if !replaces_production || canonical(&self.name) == DEVELOPMENT {
            return Table::new();
        }

        let key = ["node".to_owned(), "cluster".to_owned()];
        tree::single(&key, self.name.clone().into(), &self.place)
    }

    fn refusal(&self, remedy: &str) -> Problem {
        let why = format!("refused the profile {:?}: {remedy}", self.name);
        Problem::BadValue { place: self.place.clone(), key: "node.profile".to_owned(), why }
    }
}
