//! Refuses a start whose parts, boards, login methods or stores would strand stored data. It migrates and removes no
//! data, and does not know the game's own tables.

mod search;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use linkstead::prelude::*;
use parking_lot::Mutex;

use self::search::{Found, PARTS};
use crate::common::error::{ensure, misconfigured};
use crate::common::part::{Kit, Registry};
use crate::common::{Common, DAY_MS, now_ms};

const ONLY: u8 = 0;
const BOARDS: &str = "boards.";
/// How long the starts keep searching for the data of a removed choice. In a rolling restart, the providers that still
/// have it can store some after the first search.
const REMOVED_KEPT_MS: u64 = DAY_MS;
/// An attempt fails only if another provider has stored other choices meanwhile.
const ATTEMPTS_MAX: usize = 16;

/// The choices of the earlier starts.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_choices", id = 0xF100_0131, key = u8, durability = "sync")]
struct Choices {
    #[prost(message, repeated, tag = "1")]
    choices: Vec<Choice>,
    /// The abandoned names that have accepted a change, and that every start since then has listed.
    #[prost(string, repeated, tag = "2")]
    used: Vec<String>,
}

#[derive(Clone, PartialEq, prost::Message, Shape)]
struct Choice {
    /// Such as `boards.best`.
    #[prost(string, tag = "1")]
    name: String,
    /// Empty if only its presence matters.
    #[prost(string, tag = "2")]
    value: String,
    /// The first start without it, which has found no data; 0 while the game has it.
    #[prost(uint64, tag = "3")]
    removed_ms: u64,
    /// An abandoned board. Its entries would return with its name, so it keeps its value.
    #[prost(bool, tag = "4")]
    is_abandoned: bool,
}

struct Abandoned(String);

struct Pin {
    name: String,
    value: String,
}

/// The pins that a provider's verifiers and stores have reported, by the name of their choice.
#[derive(Clone, Default)]
pub(crate) struct OwnPins(Arc<Mutex<BTreeMap<String, String>>>);

impl OwnPins {
    pub fn open(setup: &Setup) -> Result<Self> {
        setup.shared(|| Ok(Self::default()))
    }

    pub fn add(&self, name: String, value: String) {
        self.0.lock().insert(name, value);
    }
}

impl Kit {
    /// Accepts one change that strands stored data for each name, such as `parts.guilds`, `boards.best`, `logins.google`,
    /// `stores.apple` or `tables.diary`. A name accepts another only after a start without it.
    ///
    /// Otherwise a provider does not start if a part, a board, a login method or a store with data is gone, if a board
    /// has another order or has gained or lost its seasons, or if a [`pin`](Self::pin) has another value. A board can
    /// only be removed this way, since its entries would be ranked in their old order.
    pub fn abandon(self, names: impl IntoIterator<Item: Into<String>>) -> Self {
        names.into_iter().map(|name| Abandoned(name.into())).fold(self, Self::declare)
    }

    /// Names a value that the data of a login method or a store depends on, such as `pin("logins.studio", "eu")`. It
    /// replaces the issuer or the app that a built-in one pins by itself. It is stored and shown in errors, so use no
    /// secret.
    pub fn pin(self, name: &str, value: &str) -> Self {
        self.declare(Pin { name: name.to_owned(), value: value.to_owned() })
    }

    /// The check precedes the kit's other start hooks, which write. The choices are stored after them, since they may fail.
    pub(crate) fn with_protection(mut self) -> Self {
        let check = |builder: Builder| builder.module(|setup| Protection::open(setup).map(ChoiceCheck));
        self.steps.insert(0, Box::new(check));
        self.step(|builder| builder.module(|setup| Protection::open(setup).map(ChoiceStorage)))
    }
}

/// Returns whether the game has listed a name in [`Kit::abandon`].
pub(crate) fn is_abandoned(registry: &Registry, name: &str) -> bool {
    registry.declared::<Abandoned>().any(|it| it.0 == name)
}

/// The parts that the game's providers have enabled.
pub(crate) struct StoredParts(Table<u8, Choices>);

impl StoredParts {
    pub fn open(setup: &Setup) -> Result<Self> {
        setup.table().map(Self)
    }

    /// Returns whether another provider has a part that this one lacks, as during a rollout. An abandoned part is no
    /// longer stored.
    pub fn exceed(&self, tx: &mut DbTx, registry: &Registry) -> Result<bool> {
        let stored = self.0.get(tx, &ONLY)?.unwrap_or_default();
        let mut parts = stored.choices.iter().filter_map(|it| it.name.strip_prefix("parts."));
        Ok(parts.any(|part| !registry.names.contains(part)))
    }
}

struct ChoiceCheck(Protection);

#[module(id = 11277, name = "ChoiceCheck", movable)]
impl ChoiceCheck {
    #[on_start]
    async fn check(&self, _cx: &Cx) -> Result<()> {
        self.0.with_own_pins().review().await.map(drop)
    }
}

struct ChoiceStorage(Protection);

#[module(id = 11278, name = "ChoiceStorage", movable)]
impl ChoiceStorage {
    #[on_start]
    async fn store(&self, _cx: &Cx) -> Result<()> {
        self.0.with_own_pins().store().await?;
        for name in &self.0.abandoned {
            tracing::warn!("{name} is abandoned; remove it from `abandon` once every provider has restarted");
        }
        Ok(())
    }
}

#[derive(Clone)]
struct Protection {
    db: Db,
    table: Table<u8, Choices>,
    /// This provider's choices, by name.
    current: BTreeMap<String, String>,
    abandoned: BTreeSet<String>,
    own_pins: OwnPins,
}

impl Protection {
    fn open(setup: &Setup) -> Result<Self> {
        let common = Common::open(setup)?;
        Ok(Self {
            db: common.db.clone(),
            table: setup.table()?,
            current: current_choices(&common.registry)?,
            abandoned: common.registry.declared::<Abandoned>().map(|it| it.0.clone()).collect(),
            own_pins: OwnPins::open(setup)?,
        })
    }

    /// Completes the choices. The verifiers and stores are opened later than the check's module.
    fn with_own_pins(&self) -> Self {
        let mut complete = self.clone();
        let own_pins = self.own_pins.0.lock();
        for (name, value) in complete.current.iter_mut().filter(|(_, value)| value.is_empty()) {
            *value = own_pins.get(name).cloned().unwrap_or_default();
        }
        complete
    }

    async fn store(&self) -> Result<()> {
        for _ in 0..ATTEMPTS_MAX {
            let (before, after) = self.review().await?;
            if before == after || self.db.transact(|tx| self.replace(tx, &before, &after)).await? {
                return Ok(());
            }
        }
        Err(misconfigured("kit", "other providers keep storing other choices; give all the same file"))
    }

    /// Returns the stored record and its successor, or fails with every change that would strand data.
    async fn review(&self) -> Result<(Choices, Choices)> {
        let read = self.db.transact(|tx| Ok((self.read(tx)?, now_ms(tx))));
        let (before, now_ms) = read.await?;

        let mut used: Vec<_> =
            before.used.iter().filter(|it| self.abandoned.contains(*it)).cloned().collect();
        let mut values = self.current.clone();
        let mut choices = Vec::new();
        let mut refusals = Vec::new();
        for old in &before.choices {
            if let Some(value) = values.get_mut(&old.name)
                && (value.is_empty() || old.value.is_empty() || *value == old.value)
            {
                // A pin may come or go, as when a game moves to Rust. Its last value stays.
                if value.is_empty() {
                    value.clone_from(&old.value);
                }
            } else if old.is_abandoned && !self.current.contains_key(&old.name) {
                choices.push(old.clone());
            } else if self.abandoned.contains(&old.name) && !used.contains(&old.name) && !self.is_board(old) {
                used.push(old.name.clone());
                choices.extend(
                    old.name.starts_with(BOARDS).then(|| Choice { is_abandoned: true, ..old.clone() }),
                );
            } else if let Some(refusal) = self.refusal(old).await? {
                refusals.push(refusal);
            } else if !self.current.contains_key(&old.name) {
                let removed_ms = if old.removed_ms == 0 { now_ms } else { old.removed_ms };
                let is_recent = now_ms < removed_ms + REMOVED_KEPT_MS;
                choices.extend(is_recent.then(|| Choice { removed_ms, ..old.clone() }));
            }
        }

        let why = format!("this change would strand stored data:\n{}", refusals.join("\n"));
        ensure(refusals.is_empty(), misconfigured("kit", why))?;

        choices.extend(values.into_iter().map(|(name, value)| Choice { name, value, ..Choice::default() }));
        Ok((before, Choices { choices, used }))
    }

    /// Returns whether an earlier choice is one of this provider's boards.
    fn is_board(&self, old: &Choice) -> bool {
        old.name.starts_with(BOARDS) && self.current.contains_key(&old.name)
    }

    /// Returns the reason and the remedy, if a choice that is changed or gone has data.
    async fn refusal(&self, old: &Choice) -> Result<Option<String>> {
        let name = &old.name;
        let data = match search::find(&self.db, name).await? {
            Found::Nothing => return Ok(None),
            // An earlier start has searched all identities. The game has only grown since.
            Found::Unknown(_) if old.removed_ms != 0 => return Ok(None),
            Found::Data(text) | Found::Unknown(text) => text,
        };

        let change = match self.current.get(name) {
            Some(new) => format!("has changed from {:?} to {new:?}", old.value),
            None => "is gone".to_owned(),
        };
        let remedy = if self.is_board(old) {
            "restore that, or give the board a new name".to_owned()
        } else if self.abandoned.contains(name) {
            "`abandon` has already accepted a change of it, so restore it and start once without its name there".to_owned()
        } else {
            format!("restore it, or add {name:?} to `abandon` in game.toml, or pass it to `Kit::abandon`")
        };
        Ok(Some(format!("{name} {change}, but {data}; {remedy}")))
    }

    fn read(&self, tx: &mut DbTx) -> Result<Choices> {
        Ok(Choices::clone(&self.table.get(tx, &ONLY)?.unwrap_or_default()))
    }

    /// Returns false if another provider has changed the record since the review.
    fn replace(&self, tx: &mut DbTx, before: &Choices, after: &Choices) -> Result<bool> {
        let is_unchanged = self.read(tx)? == *before;
        if is_unchanged {
            self.table.put(tx, &ONLY, after.clone())?;
        }
        Ok(is_unchanged)
    }
}

fn current_choices(registry: &Registry) -> Result<BTreeMap<String, String>> {
    let mut choices = registry.choices.clone();
    let enabled = PARTS.iter().filter(|(part, _)| registry.names.contains(part));
    choices.extend(enabled.map(|(part, _)| (format!("parts.{part}"), String::new())));

    for Pin { name, value } in registry.declared() {
        let why = format!("{name:?} names no login method or store of the game, such as \"logins.google\"");
        let can_pin = name.starts_with("logins.") || name.starts_with("stores.");
        let choice =
            choices.get_mut(name).filter(|_| can_pin).ok_or_else(|| misconfigured("Kit::pin", why))?;
        choice.clone_from(value);
    }
    Ok(choices)
}

#[cfg(test)]
mod tests {
    use linkstead::testing::{self, Cluster, simulated};
    use prost::Message;

    use super::*;

    /// Both search for the entries of the board `old` between their read and their write.
    #[simulated]
    async fn concurrent_starts_keep_the_choices_of_both() -> testing::Result {
        let cluster = Cluster::start(|| linkstead::provider("game").with(Kit::new())).await?;
        let db = cluster.db()?;
        let table = cluster.table::<Choices>()?;
        let [old, one, other] = ["boards.old", "boards.one", "boards.other"].map(|name| Protection {
            db: db.clone(),
            table: table.clone(),
            current: [(name.to_owned(), String::new())].into(),
            abandoned: BTreeSet::new(),
            own_pins: OwnPins::default(),
        });
        old.store().await?;
        tokio::try_join!(one.store(), other.store())?;

        assert_eq!(cluster.record::<Choices>(ONLY).await?.unwrap().choices.len(), 3);
        Ok(())
    }

    /// Never change these bytes.
    #[test]
    fn record_of_format_1_decodes() {
        let stored = b"\x0a\x0a\x0a\x01n\x12\x01v\x18\x07\x20\x01\x12\x01u";
        let choice = Choice { name: "n".into(), value: "v".into(), removed_ms: 7, is_abandoned: true };
        assert_eq!(
            Choices::decode(&stored[..]).unwrap(),
            Choices { choices: vec![choice], used: vec!["u".into()] }
        );
    }
}
