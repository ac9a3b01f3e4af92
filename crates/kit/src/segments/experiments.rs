//! Assigns players to variants, and stores each first exposure and the variants that support has set.

use linkstead::data::Data;
use linkstead::prelude::*;
use serde::Serialize;

use super::Segments;
use super::rows::{EXPERIMENTS_MAX, ExperimentRow};
use crate::common::rows::{hash, pick};
use crate::common::{now_ms, refresh_at};

/// Those of deleted experiments and earlier versions stay while there is room, since a rollback may restore them.
const EXPOSURES_KEPT: usize = 4 * EXPERIMENTS_MAX;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_exposures", id = 0xF100_00E0, key = Account, durability = "sync")]
pub(super) struct Exposures {
    /// Oldest first.
    #[prost(message, repeated, tag = "1")]
    pub list: Vec<Exposure>,
    /// The variants that support has set, oldest first. They hide those of `list`, which return when they are cleared.
    #[prost(message, repeated, tag = "2")]
    pub forced: Vec<Exposure>,
}

#[derive(Clone, PartialEq, prost::Message, Shape, Serialize)]
pub(super) struct Exposure {
    #[prost(string, tag = "1")]
    experiment: String,
    #[prost(uint32, tag = "2")]
    version: u32,
    #[prost(string, tag = "3")]
    variant: String,
    #[prost(uint64, tag = "4")]
    at_ms: u64,
}

/// A player's place in an experiment.
pub(super) enum Assignment {
    /// With the cause, for operators.
    Excluded(&'static str),
    Forced(String),
    Stored(String),
    /// The variant that an exposure would store.
    Hashed(String),
}

impl Exposure {
    fn new(row: &ExperimentRow, variant: &str, at_ms: u64) -> Self {
        Self { experiment: row.id.clone(), version: row.version, variant: variant.to_owned(), at_ms }
    }

    fn is_of(&self, row: &ExperimentRow) -> bool {
        self.experiment == row.id && self.version == row.version
    }
}

impl Segments {
    /// Returns a player's variant, or `None` if the player takes no part or the experiment is not running. The first
    /// result is stored as the player's exposure, also from a view.
    pub fn variant(&self, tx: &mut DbTx, player: &Account, experiment: &str) -> Result<Option<String>> {
        let data = self.data.current(tx)?;
        let Some(row) = data.get::<ExperimentRow, _>(experiment) else { return Ok(None) };
        let variant = match self.assignment(tx, &data, player, row)? {
            Assignment::Excluded(_) => return Ok(None),
            Assignment::Forced(variant) | Assignment::Stored(variant) => return Ok(Some(variant)),
            Assignment::Hashed(variant) => variant,
        };

        let segments = self.clone();
        let player = player.clone();
        let exposure = Exposure::new(row, &variant, now_ms(tx));
        self.common.db.write_on_read(tx, move |tx| segments.expose(tx, &data, &player, &exposure))?;
        Ok(Some(variant))
    }

    pub(super) fn assignment(
        &self,
        tx: &mut DbTx,
        data: &Data,
        player: &Account,
        row: &ExperimentRow,
    ) -> Result<Assignment> {
        if !is_running(tx, row) {
            return Ok(Assignment::Excluded("the experiment is not running"));
        }

        let mut layer = vec![row];
        layer.extend(data.rows().iter().filter(|other| row.excludes(other) && is_running(tx, other)));
        if let Some(stored) = self.exposures.get(tx, player)?.and_then(|it| it.assignment(row, &layer)) {
            return Ok(stored);
        }

        if self.profile(tx, player)?.is_none() {
            return Ok(Assignment::Excluded("the account has no profile"));
        }
        if !self.is_in_segment(tx, data, player, row)? {
            return Ok(Assignment::Excluded("the player is not in the experiment's segment"));
        }
        let Some(variant) = hashed(row, player) else {
            return Ok(Assignment::Excluded("the player is outside the share"));
        };

        // A hash decides, since the experiment that the game reads first would otherwise take all players.
        for other in &layer[1..] {
            let precedes = number("layer", other, player) < number("layer", row, player);
            if precedes && hashed(other, player).is_some() && self.is_in_segment(tx, data, player, other)? {
                return Ok(Assignment::Excluded("the hash selects another experiment of the layer"));
            }
        }
        Ok(Assignment::Hashed(variant))
    }

    /// Sets a player's variant regardless of the segment, the share and the layer, or clears it. It is no exposure.
    pub(super) fn force(
        &self,
        tx: &mut DbTx,
        data: &Data,
        player: &Account,
        row: &ExperimentRow,
        variant: Option<&str>,
    ) -> Result<()> {
        let now = now_ms(tx);
        let forced = &mut self.exposures.get_or_default(tx, player)?.forced;
        forced.retain(|old| old.experiment != row.id);
        if let Some(variant) = variant {
            push_bounded(forced, Exposure::new(row, variant, now), data);
        }
        Ok(())
    }

    fn is_in_segment(
        &self,
        tx: &mut DbTx,
        data: &Data,
        player: &Account,
        row: &ExperimentRow,
    ) -> Result<bool> {
        row.segment.as_ref().map_or(Ok(true), |segment| self.is_member(tx, data, player, segment))
    }

    fn expose(&self, tx: &mut DbTx, data: &Data, player: &Account, new: &Exposure) -> Result<()> {
        // For a view this is a transaction of its own, which another exposure or an erasure may precede.
        let Some(row) = data.get::<ExperimentRow, _>(&new.experiment) else { return Ok(()) };
        if !matches!(self.assignment(tx, data, player, row)?, Assignment::Hashed(_)) {
            return Ok(());
        }

        #[cfg(feature = "analytics")]
        if let Some(analytics) = &self.analytics {
            let name = |id: &str, version: u32| format!("{id}@{version}");
            let is_current =
                |old: &str| data.rows::<ExperimentRow>().iter().any(|row| name(&row.id, row.version) == old);
            analytics.expose(tx, player, &name(&new.experiment, new.version), &new.variant, &is_current)?;
        }

        push_bounded(&mut self.exposures.get_or_default(tx, player)?.list, new.clone(), data);
        Ok(())
    }
}

impl Exposures {
    /// Returns the place that the record decides. `layer` has `row` and the running experiments that it excludes.
    fn assignment(&self, row: &ExperimentRow, layer: &[&ExperimentRow]) -> Option<Assignment> {
        let applies = |it: &&Exposure| layer.iter().any(|row| it.is_of(row) && row.has_variant(&it.variant));

        // A player has several after a rollback, or if the layer is newer than the exposures.
        let forced = self.forced.iter().rfind(applies);
        let Some(deciding) = forced.or_else(|| self.list.iter().find(applies)) else {
            let is_stored = self.list.iter().any(|it| it.is_of(row));
            return is_stored.then_some(Assignment::Excluded("the player's variant has been deleted"));
        };

        Some(match forced {
            _ if !deciding.is_of(row) => {
                Assignment::Excluded("the player is in another experiment of the layer")
            }
            Some(_) => Assignment::Forced(deciding.variant.clone()),
            None => Assignment::Stored(deciding.variant.clone()),
        })
    }
}

/// Also makes a view run again when the result changes.
fn is_running(tx: &mut DbTx, row: &ExperimentRow) -> bool {
    let now = now_ms(tx);
    refresh_at(tx, row.window().part_at(now).end);
    row.window().contains(now)
}

fn push_bounded(list: &mut Vec<Exposure>, new: Exposure, data: &Data) {
    list.push(new);
    if list.len() > EXPOSURES_KEPT
        && let Some(at) = list.iter().position(|old| !data.rows().iter().any(|row| old.is_of(row)))
    {
        list.remove(at);
    }
}

/// The share and the variant come from separate hashes, so a wider share moves no player, exposed or not.
fn hashed(row: &ExperimentRow, player: &Account) -> Option<String> {
    let position = (number("share", row, player) >> 32) as f64 / 2_f64.powi(32);
    let at = pick(row.variants.iter().map(|variant| variant.count), number("variant", row, player))?;
    (position < row.share).then(|| row.variants[at].item.clone())
}

fn number(purpose: &str, row: &ExperimentRow, player: &Account) -> u64 {
    let salt = row.salt.as_deref().unwrap_or_default();
    hash(&[purpose, salt, &row.id, &row.version.to_string(), player.as_str()].map(str::as_bytes))
}

#[cfg(test)]
mod tests {
    use linkstead::data::Field;
    use serde_json::json;

    use super::*;

    /// Returns the variant of each of 4,000 accounts as a letter.
    fn assigned(id: &str, version: u32, share: f64) -> String {
        let variants =
            Field::from_value(&json!([{ "item": "a", "count": 1 }, { "item": "b", "count": 1 }])).unwrap();
        let salt = Some("salt".to_owned());
        let row = ExperimentRow {
            id: id.into(),
            version,
            salt,
            segment: None,
            share,
            variants,
            from: None,
            until: None,
            layer: None,
        };
        let variant = |number| hashed(&row, &Account::new(&format!("p{number}")).unwrap());
        (0..4_000).map(|number| variant(number).unwrap_or_else(|| "-".to_owned())).collect()
    }

    /// Python's hashlib gives these for the formula in the guide.
    #[test]
    fn hash_never_changes() {
        assert_eq!(&assigned("price", 1, 0.75)[..32], "ab-bababaaa-a-baaa-abbbaba--aaaa");
    }

    #[test]
    fn wider_share_moves_no_player() {
        let narrow = assigned("price", 1, 0.1);
        assert!((340..460).contains(&narrow.matches(['a', 'b']).count()));
        assert!(
            narrow.chars().zip(assigned("price", 1, 0.6).chars()).all(|(old, new)| old == '-' || old == new)
        );
    }

    #[test]
    fn similar_names_and_versions_are_independent() {
        let first = assigned("test1", 11, 1.0);
        for other in [assigned("test2", 11, 1.0), assigned("test11", 1, 1.0), assigned("test1", 12, 1.0)] {
            let equal = first.chars().zip(other.chars()).filter(|(one, other)| one == other).count();
            assert!((1_880..2_120).contains(&equal), "{equal}");
        }
    }
}
