//! Searches the storage for the data of a choice. It knows the tables by their IDs, since their parts may be neither
//! enabled nor compiled.

use linkstead::prelude::*;
use linkstead::transactions::{Key, TableId};

/// The first part of the key is a board's name.
const SCORE_ROWS: u32 = 0xF100_00A1;
/// The first part of the key is a store's name.
const SALES: u32 = 0xF100_0090;
/// The key is a subject and a login method, so only a scan finds the identities of one method.
const IDENTITIES: u32 = 0xF100_0011;
const IDENTITIES_SEARCHED_MAX: usize = 10_000;

/// The tables that show whether players have used a part. Those that a part fills by itself are left out.
pub(super) const PARTS: &[(&str, &[u32])] = &[
    ("accounts", &[0xF100_0010]),
    ("analytics", &[0xF100_0120]),
    ("chat", &[0xF100_0050, 0xF100_0051, 0xF100_0052, 0xF100_0053, 0xF100_0054]),
    ("counters", &[0xF100_00C0]),
    ("economy", &[0xF100_0070, 0xF100_0080, 0xF100_0081]),
    ("energy", &[0xF100_00D8]),
    ("friends", &[0xF100_0020]),
    ("guilds", &[0xF100_0030, 0xF100_0032, 0xF100_0033]),
    ("leaderboards", &[0xF100_00A0]),
    ("loot", &[0xF100_00D0]),
    ("mail", &[0xF100_0060, 0xF100_0061]),
    ("parties", &[0xF100_0040, 0xF100_0041]),
    ("purchases", &[SALES, 0xF100_0092]),
    ("push", &[0xF100_0110]),
    ("quests", &[0xF100_00C8]),
    ("relay", &[0xF100_0140]),
    ("saves", &[0xF100_0100]),
    ("seasons", &[0xF100_00B0]),
    ("segments", &[0xF100_00E0]),
    ("unverified", &[0xF100_0130]),
];

/// The texts continue a sentence about the choice.
pub(super) enum Found {
    Nothing,
    Data(&'static str),
    /// The search has reached its limit.
    Unknown(&'static str),
}

/// Searches for the data of a choice such as `boards.best`. That of a later release has none that this one can find.
pub(super) async fn find(db: &Db, choice: &str) -> Result<Found> {
    let (kind, name) = choice.split_once('.').unwrap_or_default();
    let mut prefix = Vec::new();
    name.to_owned().encode(&mut prefix);

    match kind {
        "parts" => {
            let tables = PARTS.iter().find(|(part, _)| *part == name).map_or(&[][..], |(_, tables)| tables);
            find_record(db, tables, &[], "it has records, which exports and erasures would miss").await
        }
        "boards" => find_record(db, &[SCORE_ROWS], &prefix, "players have entries on it").await,
        "stores" => find_record(db, &[SALES], &prefix, "it has purchases, which may still be refunded").await,
        "logins" => find_identity(db, name).await,
        _ => Ok(Found::Nothing),
    }
}

async fn find_record(db: &Db, tables: &[u32], prefix: &[u8], text: &'static str) -> Result<Found> {
    for table in tables {
        if !db.stored_keys(TableId(*table), prefix, 1).await?.is_empty() {
            return Ok(Found::Data(text));
        }
    }
    Ok(Found::Nothing)
}

async fn find_identity(db: &Db, method: &str) -> Result<Found> {
    let keys = db.stored_keys(TableId(IDENTITIES), &[], IDENTITIES_SEARCHED_MAX).await?;
    let mut identities = keys.iter().filter_map(|key| <(String, String)>::decode(&mut &key[..]));

    Ok(if identities.any(|(_, stored)| stored == method) {
        Found::Data("players log in with it, and would lose their accounts")
    } else if keys.len() == IDENTITIES_SEARCHED_MAX {
        Found::Unknown("players may log in with it: a start searches only the first 10,000 identities")
    } else {
        Found::Nothing
    })
}
