//! Produces an export as a sequence of chunks of JSON text, each from one transaction. The lists that grow with a
//! player's activity are read a page at a time, so the memory does not depend on their length.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use linkstead::crates::tables::operator::TableInfo;
use linkstead::prelude::*;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::ExportText;
use super::eraser::Eraser;
use crate::common::error::{KitError, ensure};
use crate::common::part::{PlayerData, ReadPage};

/// Escaping may double a piece, and the result of an operator's function has at most 512 KiB.
const PIECE_BYTES_MAX: usize = 250 * 1024;

pub(super) struct Exporter {
    pub eraser: Arc<Eraser>,
}

enum Section {
    /// Opens the document, with the profile and the game's data.
    Head,
    /// The value of the part with this name.
    Part(&'static str, Arc<dyn PlayerData>),
    /// The same for a part with lists, without its closing brace.
    OpenPart(&'static str, Arc<dyn PlayerData>),
    /// A further field of the open part.
    List(&'static str, ReadPage),
    /// A table of the game. The first one also opens the field of all tables.
    Table { table: TableInfo, is_first: bool },
    /// Closes the open part, the tables, or the document.
    End,
}

/// The start of a chunk.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Position {
    section: usize,
    /// In a list: its cursor, and whether an entry precedes it.
    after: String,
    has_entries: bool,
}

/// The start of a piece. Any provider can continue from it.
#[derive(Default, Serialize, Deserialize)]
struct Token {
    position: Position,
    /// Inside a chunk that is larger than a piece: the bytes that were returned, and the hash of the chunk.
    offset: usize,
    hash: u64,
}

impl Exporter {
    /// The result is not kept, since the parts would then keep each other alive.
    async fn sections(&self) -> Result<Vec<Section>> {
        let mut sections = vec![Section::Head];
        for (_, name, part) in &self.eraser.common.services()?.player_data {
            let lists = part.clone().lists();
            if lists.is_empty() {
                sections.push(Section::Part(name, part.clone()));
                continue;
            }
            sections.push(Section::OpenPart(name, part.clone()));
            sections.extend(lists.into_iter().map(|(name, read_page)| Section::List(name, read_page)));
            sections.push(Section::End);
        }

        let tables = self.eraser.tables.exported().await?;
        if !tables.is_empty() {
            sections.extend(
                tables.into_iter().enumerate().map(|(at, table)| Section::Table { table, is_first: at == 0 }),
            );
            sections.push(Section::End);
        }
        sections.push(Section::End);
        Ok(sections)
    }

    /// Returns a chunk, and the start of the next unless it is the last.
    pub async fn chunk(&self, account: &Account, position: &Position) -> Result<(String, Option<Position>)> {
        let sections = self.sections().await?;
        let section = sections.get(position.section).ok_or(KitError::InvalidCursor)?;
        let (mut text, within) = match section {
            Section::Table { table, is_first } => {
                self.read_table(account, table, *is_first, position).await?
            }
            _ => self.eraser.common.db.run_uncached(|tx| self.read(tx, account, section, position)).await?,
        };
        if matches!(section, Section::Head) {
            text += &self.zones(account).await?;
            let missing = self.eraser.tables.not_exported(account).await?;
            if !missing.is_empty() {
                text += &format!(",\"not_exported\":{}", json!(missing));
            }
        }

        let following = Position { section: position.section + 1, ..Position::default() };
        Ok((text, within.or(Some(following).filter(|next| next.section < sections.len()))))
    }

    async fn read_table(
        &self,
        account: &Account,
        table: &TableInfo,
        is_first: bool,
        position: &Position,
    ) -> Result<(String, Option<Position>)> {
        let (records, after) = self.eraser.tables.page(table, account, &position.after).await?;
        let (mut text, within) = list_chunk(table.name, position, &records, after);
        if is_first && position.after.is_empty() {
            text.replace_range(..1, ",\"tables\":{");
        }
        Ok((text, within))
    }

    /// Returns the field with the player's places in zones, or nothing if there are none.
    async fn zones(&self, account: &Account) -> Result<String> {
        let players = self.eraser.common.framework.zones(account).await?;
        if players.is_empty() {
            return Ok(String::new());
        }

        let zones =
            players.iter().map(|it| json!({ "module": it.module, "zone": it.zone, "payload": it.payload }));
        Ok(format!(",\"zones\":{}", Value::from_iter(zones)))
    }

    /// Returns the whole chunks that fit into a piece, or a part of a larger one.
    pub async fn piece(&self, account: &Account, token: &str) -> Result<ExportText> {
        let mut token = match token {
            "" => Token::default(),
            text => serde_json::from_str(text).map_err(|_| KitError::InvalidCursor)?,
        };
        let mut json = String::new();
        loop {
            let (text, next) = self.chunk(account, &token.position).await?;
            let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(&text);
            let changed =
                Error::detailed(&KitError::InvalidCursor, "the player's data has changed; export it again");
            ensure(token.offset == 0 || token.hash == hash, changed)?;

            let rest = text.get(token.offset..).ok_or(KitError::InvalidCursor)?;
            if json.len() + rest.len() > PIECE_BYTES_MAX {
                if json.is_empty() {
                    rest[..rest.floor_char_boundary(PIECE_BYTES_MAX)].clone_into(&mut json);
                    token = Token { position: token.position, offset: token.offset + json.len(), hash };
                }
                return Ok(ExportText { json, next: json!(token).to_string() });
            }

            json += rest;
            let Some(position) = next else { return Ok(ExportText { json, next: String::new() }) };
            token = Token { position, ..Token::default() };
        }
    }

    /// Returns the next position only if it is in the same section.
    fn read(
        &self,
        tx: &mut DbTx,
        account: &Account,
        section: &Section,
        position: &Position,
    ) -> Result<(String, Option<Position>)> {
        let Eraser { common, profiles, .. } = &*self.eraser;
        let mut text = match section {
            Section::Head => json!({
                "profile": profiles.own(tx, account)?,
                "seen_ms": profiles.require(tx, account)?.seen_ms,
                "ban": profiles.ban(tx, account)?.map(|ban| ban.notice()),
                "game": common.hooks()?.export(tx, account)?,
            })
            .to_string(),
            Section::Part(name, part) | Section::OpenPart(name, part) => {
                format!(",\"{name}\":{}", part.export(tx, account)?)
            }
            Section::List(name, read_page) => {
                let (entries, after) = read_page(tx, account, &position.after)?;
                return Ok(list_chunk(name, position, &entries, after));
            }
            Section::Table { .. } => unreachable!("a table is read outside a transaction"),
            Section::End => "}".to_owned(),
        };
        if matches!(section, Section::Head | Section::OpenPart(..)) {
            text.pop();
        }
        Ok((text, None))
    }
}

fn list_chunk(
    name: &str,
    position: &Position,
    entries: &[Value],
    after: String,
) -> (String, Option<Position>) {
    let mut text = if position.after.is_empty() { format!(",\"{name}\":[") } else { String::new() };
    let mut has_entries = position.has_entries;
    for entry in entries {
        if std::mem::replace(&mut has_entries, true) {
            text.push(',');
        }
        text += &entry.to_string();
    }

    if after.is_empty() {
        return (text + "]", None);
    }
    (text, Some(Position { section: position.section, after, has_entries }))
}
