//! The keys of `game.toml`, their checks, and the kit that they choose. The doc comments of the keys are an editor's help.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::path::{Path, PathBuf};

use linkstead::crates::node::config::{Loaded, Problem};
use linkstead::embedding::BadSetting;
use linkstead_kit::Kit;
use linkstead_kit::messages::Goods;
use linkstead_kit::relay::RelayQueue;
use linkstead_kit::unverified::{Allowance, is_client_counter_name};
use schemars::JsonSchema;
use serde::Deserialize;

use crate::boards::BoardToml;
use crate::email::EmailToml;
use crate::logins::Logins;
use crate::parts::Part;
use crate::services::{Analytics, Push, Stores};

/// Leaves room for the server ID in a node's name.
const NAME_BYTES_MAX: usize = 64;

/// A Linkstead game.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "game.toml")]
pub(crate) struct GameToml {
    /// The game's name in logs and in the console: up to 64 ASCII letters, digits, `-` and `_`.
    pub name: String,
    /// The parts of the kit. The other keys enable the parts that they need.
    #[serde(default)]
    parts: BTreeSet<Part>,
    /// The directory of the data tables, or a bundle. Unless it is set, `design`.
    tables: Option<PathBuf>,
    /// The directory of a TypeScript project with the game's own rules, such as `.`.
    pub scripts: Option<PathBuf>,
    /// The assets that each new player gets, with their amounts.
    #[serde(default)]
    starting_goods: Amounts,
    /// The leaderboards, by name.
    #[serde(default)]
    boards: BTreeMap<String, BoardToml>,
    /// What clients may report. A client can lie about all of it.
    #[serde(default)]
    pub clients: Clients,
    /// The queues of relayed matches, by name.
    #[serde(default)]
    pub matches: BTreeMap<String, RelayQueue>,
    /// The identity providers.
    #[serde(default)]
    logins: Logins,
    /// The SMTP server that sends the codes of `passwords`, and their texts.
    email: Option<EmailToml>,
    /// The stores whose receipts buy the rows of the table `products`.
    #[serde(default)]
    stores: Stores,
    /// Push notifications through Firebase Cloud Messaging.
    push: Option<Push>,
    /// The destination of analytics events, unless `[game.kit.analytics]` of the configuration names one.
    analytics: Option<Analytics>,
    /// The changes that may leave stored data behind, as a refused start names them, such as `boards.old`.
    #[serde(default)]
    abandon: Vec<String>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Clients {
    /// The boards that take a client's score, by name.
    pub scores: BTreeMap<String, Allowance>,
    /// The counters that a client may add to, by name.
    pub counters: BTreeMap<String, Allowance>,
    /// The rows of the table `energy` that a client may spend.
    pub energy: BTreeMap<String, Allowance>,
}

/// Assets with their amounts, such as `{ coins = 100 }`.
pub(crate) type Amounts = BTreeMap<String, u64>;

/// The mistakes of a file, each with its line.
pub(crate) struct Mistakes<'a> {
    file: &'a Loaded<GameToml>,
    pub found: Vec<Problem>,
}

impl GameToml {
    /// Finds the mistakes that need no other file.
    pub fn check(&self, mistakes: &mut Mistakes<'_>) {
        let is_plain = self.name.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it));
        let is_name = is_plain && (1..=NAME_BYTES_MAX).contains(&self.name.len());
        mistakes.require(
            is_name,
            "name",
            "use 1 to 64 ASCII letters, digits, `-` and `_`, as in \"my-game\"",
        );

        for (key, _, amount) in self.goods() {
            mistakes.require(amount > 0, &key, "use at least 1, or remove this asset");
        }
        for (name, board) in &self.boards {
            board.check(name, mistakes);
        }
        for (name, queue) in &self.matches {
            mistakes.add_below(&format!("matches.{name}"), queue.check(name));
        }

        for (index, name) in self.abandon.iter().enumerate() {
            let is_name =
                ["parts.", "boards.", "logins.", "stores.", "tables."].iter().any(|it| name.starts_with(it));
            let why = "copy the name from the refused start, such as \"boards.laps\"";
            mistakes.require(is_name, &format!("abandon.{index}"), why);
        }

        self.check_clients(mistakes);
        self.logins.check(mistakes);
        self.email.iter().for_each(|email| email.check(mistakes));
    }

    fn check_clients(&self, mistakes: &mut Mistakes<'_>) {
        for (board, allowance) in &self.clients.scores {
            let key = format!("clients.scores.{board}");
            let why = format!("the game has no such board; add [boards.{board}], or correct the name");
            mistakes.require(self.boards.contains_key(board), &key, why);
            mistakes.add_below(&key, allowance.check(true));
        }
        for (name, allowance) in &self.clients.counters {
            let key = format!("clients.counters.{name}");
            mistakes.add(&key, is_client_counter_name(name));
            mistakes.add_below(&key, allowance.check(false));
        }
        for (id, allowance) in &self.clients.energy {
            mistakes.add_below(&format!("clients.energy.{id}"), allowance.check(false));
        }
    }

    /// Opens each outside service once, with its secrets. It makes no request.
    pub fn check_services(&self, directory: &Path, mistakes: &mut Mistakes<'_>) {
        self.logins.check_services(directory, mistakes);
        self.stores.check_services(directory, mistakes);
        if let Some(email) = &self.email {
            mistakes.add_below("email", email.check_service(directory));
        }
        if let Some(push) = &self.push {
            mistakes.add_below("push", push.open(directory));
        }
        if let Some(analytics) = &self.analytics {
            mistakes.add_below("analytics", analytics.open(directory));
        }
    }

    /// Returns every amount of goods in the file, after its key and its asset.
    pub fn goods(&self) -> impl Iterator<Item = (String, &str, u64)> {
        let of_boards = self.boards.iter().flat_map(|(name, board)| board.goods(name));
        let tables = [("starting_goods".to_owned(), &self.starting_goods)].into_iter().chain(of_boards);
        tables.flat_map(|(table, amounts)| {
            amounts.iter().map(move |(asset, amount)| (format!("{table}.{asset}"), asset.as_str(), *amount))
        })
    }

    /// Returns whether the game itself verifies any login.
    pub fn has_login(&self) -> bool {
        self.parts().contains(&Part::Accounts) || !self.logins.is_empty()
    }

    /// Returns the listed parts, and those that they or other keys need.
    pub fn parts(&self) -> BTreeSet<Part> {
        let implied = [
            (self.goods().next().is_some() || !self.stores.is_empty(), Part::Economy),
            (!self.clients.counters.is_empty(), Part::Counters),
            (!self.clients.energy.is_empty(), Part::Energy),
            (self.email.is_some(), Part::Passwords),
            (self.analytics.is_some(), Part::Analytics),
        ];

        let implied = implied.into_iter().filter_map(|(is_needed, part)| is_needed.then_some(part));
        let chosen = self.parts.iter().copied().chain(implied);
        chosen.flat_map(|part| part.includes().iter().copied().chain([part])).collect()
    }

    /// Returns the place of the data tables, if the game has any.
    pub fn tables(&self) -> Option<&Path> {
        let parts = self.parts();
        let is_needed =
            self.scripts.is_some() || parts.contains(&Part::Economy) || parts.contains(&Part::Counters);
        self.tables.as_deref().or(is_needed.then_some(Path::new("design")))
    }

    pub fn kit(&self, directory: &Path) -> Kit {
        // Its module stays when the last allowance is removed, so clients get a refusal that they know.
        let mut kit = self.parts().into_iter().fold(Kit::new().unverified(), Part::enable);
        if !self.starting_goods.is_empty() {
            kit = kit
                .starting_goods(self.starting_goods.iter().map(|(asset, amount)| Goods::new(asset, *amount)));
        }

        let Clients { scores, counters, energy } = &self.clients;
        kit = self.boards.iter().fold(kit, |kit, (name, board)| board.add_to(name, kit));
        kit = scores.iter().fold(kit, |kit, (board, it)| kit.client_score(board, it.clone()));
        kit = counters.iter().fold(kit, |kit, (name, it)| kit.client_counter(name, it.clone()));
        kit = energy.iter().fold(kit, |kit, (id, it)| kit.client_energy(id, it.clone()));
        kit = self.matches.iter().fold(kit, |kit, (name, queue)| kit.relay(name, queue.clone()));

        kit = self.logins.add_to(directory, kit);
        kit = self.email.iter().fold(kit, |kit, email| email.add_to(directory, kit));
        kit = self.stores.add_to(directory, kit);
        kit = self.push.iter().fold(kit, |kit, push| push.add_to(directory, kit));
        kit = self.analytics.iter().fold(kit, |kit, analytics| analytics.add_to(directory, kit));
        kit.abandon(&self.abandon)
    }
}

impl<'a> Mistakes<'a> {
    pub fn new(file: &'a Loaded<GameToml>) -> Self {
        Self { file, found: Vec::new() }
    }

    pub fn require(&mut self, holds: bool, key: &str, why: impl Display) {
        if !holds {
            self.found.push(self.file.problem(key, why.to_string()));
        }
    }

    pub fn add(&mut self, key: &str, checked: Result<(), String>) {
        self.found.extend(checked.err().map(|why| self.file.problem(key, why)));
    }

    /// The key of the error is one of this table, or empty for the table itself.
    pub fn add_below<T>(&mut self, table: &str, checked: Result<T, BadSetting>) {
        if let Err(BadSetting { key, why }) = checked {
            self.add(format!("{table}.{key}").trim_end_matches('.'), Err(why));
        }
    }
}
