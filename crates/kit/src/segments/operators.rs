//! Shows operators why a player gets a value, lets them set a variant, and refuses a publication whose overrides
//! break the game's rules.

use linkstead::data::{Data, LiveSection};
use linkstead::prelude::*;
use serde_json::{Value, json};

use super::Segments;
use super::condition::Fact;
use super::experiments::Assignment;
use super::rows::{Conditions, ExperimentRow, OverrideRow};
use crate::common::account;
use crate::common::error::KitError;
use crate::support::Player;

pub(super) struct SegmentSupport {
    segments: Segments,
    sections: Vec<LiveSection>,
    _publications: Box<dyn Send + Sync>,
}

#[derive(serde::Deserialize, schemars::JsonSchema)]
struct Participant {
    /// The player's account ID.
    account: String,
    /// An id from the table `experiments`.
    experiment: String,
}

#[derive(serde::Deserialize, schemars::JsonSchema)]
struct SetVariant {
    /// The player's account ID.
    account: String,
    /// An id from the table `experiments`.
    experiment: String,
    /// One of its variants.
    variant: String,
}

#[module(id = 11281, name = "SegmentSupport", movable)]
impl SegmentSupport {
    /// Shows a player's segments, variants and live settings, each with its cause.
    #[gm_function(id = "segments.explain", risk = "read")]
    async fn explain(&self, tx: &mut Tx, player: Player) -> Result<Value> {
        let player = account(&player.account)?;
        let data = self.segments.data.current(tx)?;
        let facts = self.facts(tx, &player)?;
        let segments = self.memberships(tx, &data, &player)?;
        let experiments = tx.each(data.rows(), |tx, row| self.experiment(tx, &data, &player, row))?;

        // An operator's look must not expose the player to an experiment.
        let savepoint = tx.savepoint();
        let settings = tx.each(&self.sections, |tx, section| self.settings(tx, &data, &player, section));
        tx.rollback(savepoint);
        Ok(
            json!({ "facts": facts, "segments": segments, "experiments": experiments, "settings": settings?.concat() }),
        )
    }

    /// Puts a player into a variant while this version of the experiment runs, and out of the rest of its layer.
    /// Analytics does not count the player under it.
    #[gm_function(id = "support.variant.set", risk = "write")]
    async fn set_variant(&self, tx: &mut Tx, set: SetVariant) -> Result<Value> {
        self.force(tx, &account(&set.account)?, &set.experiment, Some(&set.variant))
    }

    /// Undoes `support.variant.set`, so that the player has the earlier variant again.
    #[gm_function(id = "support.variant.clear", risk = "write")]
    async fn clear_variant(&self, tx: &mut Tx, participant: Participant) -> Result<Value> {
        self.force(tx, &account(&participant.account)?, &participant.experiment, None)
    }
}

impl SegmentSupport {
    pub fn open(setup: &Setup) -> Result<Self> {
        let segments = Segments::open(setup)?;
        let sections = setup.live_sections()?;
        let _publications = setup.check_publications({
            let segments = segments.clone();
            let sections = sections.clone();
            move || problems(segments.clone(), sections.clone())
        })?;
        Ok(Self { segments, sections, _publications })
    }

    fn force(&self, tx: &mut DbTx, player: &Account, id: &str, variant: Option<&str>) -> Result<Value> {
        self.segments.profiles.require(tx, player)?;
        let data = self.segments.data.current(tx)?;
        let Some(row) = data.get::<ExperimentRow, _>(id) else {
            let why = format!("the table experiments has no row \"{id:.64}\"");
            return Err(Error::detailed(&KitError::UnknownValue, why));
        };
        if variant.is_some_and(|name| !row.has_variant(name)) {
            let names: Vec<_> = row.variants.iter().map(|it| &it.item).collect();
            let why = format!("the experiment {id:?} has only the variants {names:?}");
            return Err(Error::detailed(&KitError::UnknownValue, why));
        }

        let before = self.experiment(tx, &data, player, row)?;
        self.segments.force(tx, &data, player, row, variant)?;
        Ok(json!({ "before": before, "after": self.experiment(tx, &data, player, row)? }))
    }

    fn facts(&self, tx: &mut DbTx, player: &Account) -> Result<Vec<Value>> {
        let mut facts = Vec::new();
        for (name, fact) in [("age", Fact::Age), ("purchases", Fact::Purchases), ("version", Fact::Version)] {
            facts.push(json!({ "name": name, "value": fact.show(self.segments.value(tx, player, &fact)?) }));
        }

        for counter in &self.segments.counters.all(tx, player)?.counters {
            facts.push(json!({ "name": counter.name, "value": counter.total.to_string() }));
        }
        Ok(facts)
    }

    fn memberships(&self, tx: &mut DbTx, data: &Data, player: &Account) -> Result<Vec<Value>> {
        tx.each(&Conditions::of(data).by_segment, |tx, (id, condition)| {
            let mut conditions = Vec::new();
            for (at, comparison) in condition.alternatives.iter().flat_map(|all| all.iter().enumerate()) {
                let joint = match at {
                    _ if conditions.is_empty() => "",
                    0 => "or ",
                    _ => "and ",
                };
                let value = self.segments.value(tx, player, &comparison.fact)?;
                conditions.push(json!({
                    "text": format!("{joint}{}", comparison.text),
                    "value": comparison.fact.show(value),
                    "holds": comparison.holds(value),
                }));
            }

            let is_member = self.segments.is_member(tx, data, player, id)?;
            Ok(json!({ "id": id, "is_member": is_member, "conditions": conditions }))
        })
    }

    fn experiment(&self, tx: &mut DbTx, data: &Data, player: &Account, row: &ExperimentRow) -> Result<Value> {
        let (variant, why) = match self.segments.assignment(tx, data, player, row)? {
            Assignment::Excluded(why) => (None, why),
            Assignment::Forced(variant) => (Some(variant), "set by support"),
            Assignment::Stored(variant) => (Some(variant), "stored at the first exposure"),
            Assignment::Hashed(variant) => {
                (Some(variant), "by the hash; the player has not been exposed yet")
            }
        };
        Ok(json!({ "id": row.id, "version": row.version.to_string(), "variant": variant, "why": why }))
    }

    fn settings(
        &self,
        tx: &mut DbTx,
        data: &Data,
        player: &Account,
        section: &LiveSection,
    ) -> Result<Vec<Value>> {
        let rows = self.segments.overrides(tx, data, player, section.name)?;
        let (values, refused) = super::apply(section.name, &rows, |pairs| section.overridden(tx, pairs))?;

        let explain = |(key, value): (&String, &Value)| {
            let row = rows.iter().find(|row| row.key_in(section.name) == Some(key));
            let why = match row.map(|row| (&row.audience, refused.get(row.setting.as_str()))) {
                None => "the live setting; no override applies".to_owned(),
                Some((audience, None)) => format!("the override for {audience}"),
                Some((audience, Some(why))) => {
                    format!("the live setting; the override for {audience} is invalid: {why}")
                }
            };
            json!({ "key": format!("{}.{key}", section.name), "value": value.to_string(), "why": why })
        };
        Ok(values.as_object().into_iter().flatten().map(explain).collect())
    }
}

/// Checks the overrides of each audience together, since a rule may compare two settings.
async fn problems(segments: Segments, sections: Vec<LiveSection>) -> Result<Vec<String>> {
    let check = |tx: &mut DbTx| {
        let data = segments.data.current(tx)?;
        let mut rows: Vec<&OverrideRow> = data.rows().iter().collect();
        rows.sort_by_key(|row| &row.audience);

        let mut problems = Vec::new();
        for rows in rows.chunk_by(|one, other| one.audience == other.audience) {
            for section in &sections {
                let (_, refused) = super::apply(section.name, rows, |pairs| section.overridden(tx, pairs))?;
                problems.extend(
                    refused.values().map(|why| format!("the override for {}: {why}", rows[0].audience)),
                );
            }
        }
        Ok(problems)
    };
    segments.common.db.transact(check).await
}
