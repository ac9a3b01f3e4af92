//! Applies the erasure and the export to the game's own tables whose key begins with an account. It reads their keys
//! from the storage, and knows none of their types.

use std::sync::Arc;

use linkstead::code;
use linkstead::crates::tables::operator::{RecordFailure, RecordOperation, RecordRequest, TableInfo};
use linkstead::crates::tables::privacy::{Erasure, Export, Rules};
use linkstead::crates::tables::schema::TableShape;
use linkstead::prelude::*;
use linkstead::private::Cause;
use linkstead::raw::{Boxed, RawSchema, RawTableReview};
use linkstead::transactions::{Key, TableId};
use prost::bytes::Bytes;
use serde_json::{Value, json};

use crate::common::Common;
use crate::common::error::{ensure, misconfigured};
use crate::common::part::Registry;
use crate::protection::{StoredParts, is_abandoned};

const ONLY: u8 = 0;
/// The records that one transaction removes.
const REMOVED_MAX: usize = 256;
/// The records of one chunk of an export.
const EXPORTED_MAX: u32 = 100;

/// The choices under which each table has last started. They show whether a default has always applied to its data.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_game_tables", id = 0xF100_0003, key = u8)]
struct Started {
    #[prost(message, repeated, tag = "1")]
    tables: Vec<Choice>,
}

#[derive(Clone, Copy, PartialEq, prost::Message, Shape)]
struct Choice {
    #[prost(uint32, tag = "1")]
    table: u32,
    #[prost(bool, tag = "2")]
    is_erased: bool,
    #[prost(bool, tag = "3")]
    is_exported: bool,
    /// A script has declared it last, so a provider whose version lacks it can open it without its type.
    #[prost(bool, tag = "4")]
    is_of_script: bool,
}

/// Some stored keys of a player, by table.
pub(super) type Leftovers = Vec<(TableId, Vec<Bytes>)>;

pub(super) struct GameTables {
    db: Db,
    started: Table<u8, Started>,
    parts: StoredParts,
    registry: Arc<Registry>,
}

impl Started {
    fn of(&self, table: TableId) -> Choice {
        self.tables.iter().find(|it| it.table == table.0).copied().unwrap_or_default()
    }
}

impl Choice {
    fn new(table: TableId, rules: Rules) -> Self {
        Self {
            table: table.0,
            is_erased: rules.erasure != Some(Erasure::Kept),
            is_exported: rules.export != Some(Export::Hidden),
            is_of_script: false,
        }
    }

    fn rules(self) -> Rules {
        Rules {
            erasure: Some(if self.is_erased { Erasure::Erased } else { Erasure::Kept }),
            export: Some(if self.is_exported { Export::Shown } else { Export::Hidden }),
            ..Rules::default()
        }
    }
}

impl RawTableReview for GameTables {
    fn before_opening<'a>(&'a self, schemas: &'a [RawSchema]) -> Boxed<'a, Result<()>> {
        Box::pin(self.admit(schemas))
    }

    fn after_activation(&self) -> Boxed<'_, Result<()>> {
        Box::pin(async move {
            let chosen: Vec<_> = self.review().await?.into_iter().map(|(_, choice)| choice).collect();
            self.store(&chosen).await
        })
    }
}

impl GameTables {
    pub fn open(setup: &Setup) -> Result<Arc<Self>> {
        let registry = Common::open(setup)?.registry.clone();
        let tables = Arc::new(Self {
            db: setup.db()?,
            started: setup.table()?,
            parts: StoredParts::open(setup)?,
            registry,
        });
        setup.review_raw_tables(tables.clone());
        Ok(tables)
    }

    /// Stores this provider's choices, or fails if a default would surprise the game.
    pub async fn start(&self) -> Result<()> {
        let mut chosen: Vec<_> = self.review().await?.into_iter().map(|(_, choice)| choice).collect();
        for table in self.db.unopened_tables().await? {
            if self.is_abandoned(&table) {
                chosen.push(Choice { table: table.id.0, ..Choice::default() });
            }
        }
        self.store(&chosen).await
    }

    /// Checks the tables of a script's version. It stores the choices of new tables and of defaults before those tables
    /// get records, which would otherwise count as older than the default.
    async fn admit(&self, schemas: &[RawSchema]) -> Result<()> {
        let schemas: Vec<_> = schemas.iter().filter(|schema| schema.rules.apply()).collect();
        if schemas.is_empty() {
            return Ok(());
        }

        let started = self.read_started().await?;
        let mut chosen = Vec::new();
        let mut refusals = Vec::new();
        for RawSchema { id, name, key, rules, .. } in schemas {
            let before = started.of(*id);
            refusals.extend(self.refusal(*id, name, key, *rules, before).await?);
            let choice = match before.table == id.0 {
                true => Choice {
                    is_erased: before.is_erased || rules.erasure.is_none(),
                    is_exported: before.is_exported || rules.export.is_none(),
                    ..before
                },
                false => Choice::new(*id, *rules),
            };
            chosen.push(Choice { is_of_script: true, ..choice });
        }

        ensure(refusals.is_empty(), misconfigured("kit", refusals.join("\n")))?;
        self.store(&chosen).await
    }

    async fn store(&self, chosen: &[Choice]) -> Result<()> {
        if chosen.is_empty() {
            return Ok(());
        }

        let store = |tx: &mut DbTx| {
            let stored = self.started.get(tx, &ONLY)?.unwrap_or_default();
            if chosen.iter().all(|choice| stored.tables.contains(choice)) {
                return Ok(());
            }

            let tables = &mut self.started.get_or_default(tx, &ONLY)?.tables;
            tables.retain(|old| chosen.iter().all(|new| new.table != old.table));
            tables.extend(chosen);
            Ok(())
        };
        self.db.transact(store).await
    }

    /// Returns the open tables with their choices. A job may run before the start's review, so each use repeats it.
    async fn review(&self) -> Result<Vec<(TableInfo, Choice)>> {
        let tables = self.db.player_tables();
        if tables.is_empty() {
            return Ok(Vec::new());
        }

        let started = self.read_started().await?;
        let mut chosen = Vec::new();
        let mut refusals = Vec::new();
        for (table, rules) in tables {
            refusals
                .extend(self.refusal(table.id, table.name, &table.key, rules, started.of(table.id)).await?);
            let is_of_script = started.of(table.id).is_of_script && !self.db.has_typed_table(table.id);
            let choice = Choice { is_of_script, ..Choice::new(table.id, rules) };
            chosen.push((table, choice));
        }

        ensure(refusals.is_empty(), misconfigured("kit", refusals.join("\n")))?;
        Ok(chosen)
    }

    async fn refusal(
        &self,
        id: TableId,
        name: &str,
        key: &str,
        rules: Rules,
        before: Choice,
    ) -> Result<Option<String>> {
        if key != "text" && !key.starts_with("(text,") {
            return Ok(Some(format!(
                "table {name} declares `erasure` or `export`, but its key does not begin with an account; remove \
                 them, and cover its records with the hooks `erase` and `export`"
            )));
        }

        let mut missing = Vec::new();
        if rules.erasure.is_none() && !before.is_erased {
            missing.push(r#"`erasure` as "erased" or "kept""#);
        }
        if rules.export.is_none() && !before.is_exported {
            missing.push(r#"`export` as "shown" or "hidden""#);
        }
        if missing.is_empty() || self.db.stored_keys(id, &[], 1).await?.is_empty() {
            return Ok(None);
        }

        let missing = missing.join(", and ");
        Ok(Some(format!(
            "table {name} has records of players, and must choose what a player's erasure and export do with them; \
             declare its {missing}"
        )))
    }

    async fn read_started(&self) -> Result<Started> {
        self.db.transact(|tx| Ok(Started::clone(&self.started.get(tx, &ONLY)?.unwrap_or_default()))).await
    }

    /// Opens the tables that a release of scripts has removed before this provider's start.
    async fn open_removed(&self) -> Result<()> {
        let started = self.read_started().await?;
        if started.tables.iter().all(|choice| !choice.is_of_script) {
            return Ok(());
        }

        for table in self.db.unopened_tables().await? {
            let choice = started.of(table.id);
            if choice.is_of_script && !self.is_abandoned(&table) {
                self.db.open_removed_raw_table(table, choice.rules()).await?;
            }
        }
        Ok(())
    }

    fn is_abandoned(&self, table: &TableShape) -> bool {
        is_abandoned(&self.registry, &format!("tables.{}", table.name()))
    }

    /// Returns the next records to erase, and none at the end. It fails if only another provider could erase the rest.
    pub async fn leftovers(&self, account: &Account) -> Result<Leftovers> {
        self.open_removed().await?;

        let mut leftovers = Leftovers::new();
        let mut room = REMOVED_MAX;
        for (table, choice) in self.review().await? {
            if choice.is_erased && room > 0 {
                let keys = self.db.stored_keys(table.id, &prefix_of(account), room).await?;
                room -= keys.len();
                leftovers.extend((!keys.is_empty()).then_some((table.id, keys)));
            }
        }
        if !leftovers.is_empty() {
            return Ok(leftovers);
        }

        let names = self.unopened_with(account, |choice| choice.is_erased).await?.join(", ");
        let why = format!(
            "failed to finish an erasure: the player has records in {names}, which this provider lacks; declare such \
             a table again, or add \"tables.NAME\" to `abandon` to keep its records"
        );
        ensure(names.is_empty(), Cause::PartNotEnabled.error(why))?;
        Ok(leftovers)
    }

    /// Returns how many records it has removed.
    pub fn remove(&self, tx: &mut DbTx, leftovers: &Leftovers) -> Result<usize> {
        let mut count = 0;
        for (table, keys) in leftovers {
            count += self.db.remove_stored(tx, *table, keys)?;
        }
        Ok(count)
    }

    /// Returns the open tables that an export shows.
    pub async fn exported(&self) -> Result<Vec<TableInfo>> {
        self.open_removed().await?;

        let mut chosen = self.review().await?;
        chosen.retain(|(_, choice)| choice.is_exported);
        Ok(chosen.into_iter().map(|(table, _)| table).collect())
    }

    /// Returns the names of the tables that an export should show, and that this provider cannot read.
    pub async fn not_exported(&self, account: &Account) -> Result<Vec<String>> {
        self.unopened_with(account, |choice| choice.is_exported).await
    }

    /// Returns the names of the selected tables that have records of the account, and are not open here.
    async fn unopened_with(&self, account: &Account, is_selected: fn(Choice) -> bool) -> Result<Vec<String>> {
        let started = self.read_started().await?;
        let lacks_part = self.db.transact(|tx| self.parts.exceed(tx, &self.registry)).await?;

        let mut names = Vec::new();
        for table in self.db.unopened_tables().await? {
            let counts = is_selected(started.of(table.id)) || lacks_part && is_of_kit(&table);
            if counts && !self.db.stored_keys(table.id, &prefix_of(account), 1).await?.is_empty() {
                names.push(table.name().to_owned());
            }
        }
        Ok(names)
    }

    /// Returns the records after a cursor, and the next cursor. It is empty before the first and after the last page.
    pub async fn page(
        &self,
        table: &TableInfo,
        account: &Account,
        after: &str,
    ) -> Result<(Vec<Value>, String)> {
        let failed = |failure: RecordFailure| Error::framework(&code::BUSY, failure.to_string());

        if table.key == "text" {
            let mut request = RecordRequest::new(RecordOperation::Get, table.name);
            request.key = Some(json!(account.as_str()).to_string());
            let found = self.db.operate(&request).await.map_err(failed)?;
            let record = json!({ "key": found["key"], "value": found["value"] });
            return Ok((Vec::from_iter((!found["value"].is_null()).then_some(record)), String::new()));
        }

        let mut request = RecordRequest::new(RecordOperation::Scan, table.name);
        request.prefix = Some(json!([account.as_str()]).to_string());
        request.after = (!after.is_empty()).then(|| after.to_owned());
        request.count = EXPORTED_MAX;
        let mut page = self.db.operate(&request).await.map_err(failed)?;

        let records = page["records"].as_array_mut().map(std::mem::take).unwrap_or_default();
        Ok((records, page["next"].as_str().unwrap_or_default().to_owned()))
    }
}

/// A part that keeps data under another key also lists it in a table by account, from which it is erased.
fn is_of_kit(table: &TableShape) -> bool {
    table.id.0 >> 16 == Started::ID.0 >> 16 && table.key.contains("text")
}

fn prefix_of(account: &Account) -> Vec<u8> {
    let mut prefix = Vec::new();
    account.encode(&mut prefix);
    prefix
}

#[cfg(test)]
mod tests {
    use prost::Message;

    use super::*;

    /// Never change these bytes.
    #[test]
    fn record_of_format_1_decodes() {
        let stored = b"\x0a\x06\x08\x07\x10\x01\x18\x01";
        let choice = Choice { table: 7, is_erased: true, is_exported: true, is_of_script: false };
        assert_eq!(Started::decode(&stored[..]).unwrap(), Started { tables: vec![choice] });
    }
}
