//! Segments and experiments, which override live settings and select offers, quests and loot. A segment is evaluated in
//! the transaction that needs it, and is never stored.

mod changes;
mod condition;
mod experiments;
mod operators;
mod part;
mod rows;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::{Arc, Once};

use linkstead::data::{Data, DataError, Live};
use linkstead::prelude::*;
use serde_json::{Value, json};

use self::condition::{Comparison, Fact};
use self::experiments::Exposures;
use self::rows::{Conditions, OverrideRow, split_audience};
pub use self::rows::{ExperimentRow, SegmentRow, check_audience};
use crate::common::{Common, PlayerData, now_ms, refresh_at};
use crate::counters::Counters;
use crate::profiles::Profiles;
use crate::profiles::records::{ProfileRecord, is_active};

/// Finds a player's segments, variants and settings. An account without a profile is in no audience. Cheap to clone.
///
/// ```no_run
/// use linkstead::prelude::*;
/// use linkstead_kit::segments::Segments;
///
/// fn skips_tutorial(segments: &Segments, tx: &mut DbTx, player: &Account) -> Result<bool> {
///     Ok(segments.includes(tx, player, "veterans")? || segments.includes(tx, player, "tutorial/none")?)
/// }
/// ```
#[derive(Clone)]
pub struct Segments {
    common: Arc<Common>,
    profiles: Profiles,
    counters: Counters,
    data: Live<Data>,
    exposures: Table<Account, Exposures>,
    /// Not the handle `Purchases`, which would keep a game's catalog from opening this one.
    #[cfg(feature = "purchases-core")]
    purchases: Option<linkstead::collections::OrderedMap<Account, u64, crate::purchases::Listed>>,
    #[cfg(feature = "analytics")]
    analytics: Option<crate::analytics::Analytics>,
}

/// Limits the warning about invalid overrides to one per data version.
struct Warning(Once);

impl Segments {
    /// Returns the handle. Fails without [`Kit::segments`](crate::Kit::segments).
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self {
            common: Common::open_for(setup, "segments")?,
            profiles: Profiles::open(setup)?,
            counters: Counters::open(setup)?,
            data: setup.data()?,
            exposures: setup.table()?,
            #[cfg(feature = "purchases-core")]
            purchases: Common::open_if(setup, "purchases", |setup| setup.ordered_map())?,
            #[cfg(feature = "analytics")]
            analytics: Common::open_if(setup, "analytics", crate::analytics::Analytics::open)?,
        })
    }

    /// Returns whether a player is in an audience: a segment, or `EXPERIMENT/VARIANT`, which exposes the player to
    /// that experiment. An empty audience has every player, and an unknown one has none.
    pub fn includes(&self, tx: &mut DbTx, player: &Account, audience: &str) -> Result<bool> {
        if audience.is_empty() {
            return Ok(true);
        }
        if let Some((experiment, variant)) = split_audience(audience) {
            return Ok(self.variant(tx, player, experiment)?.as_deref() == Some(variant));
        }

        let data = self.data.current(tx)?;
        self.is_member(tx, &data, player, audience)
    }

    /// Returns live settings with the overrides of a player's audiences. Use it in place of `live.current(tx)`.
    pub fn settings<T: Send + Sync + 'static>(
        &self,
        tx: &mut DbTx,
        player: &Account,
        live: &Live<T>,
    ) -> Result<Arc<T>> {
        let data = self.data.current(tx)?;
        let rows = self.overrides(tx, &data, player, live.section())?;
        if rows.is_empty() {
            return live.current(tx);
        }

        let (settings, refused) = apply(live.section(), &rows, |pairs| live.overridden(tx, pairs))?;
        if !refused.is_empty() {
            let warn = || {
                tracing::warn!(
                    ?refused,
                    "failed to override settings; players get the live values, so correct the table overrides"
                )
            };
            data.derived(|_| Warning(Once::new())).0.call_once(warn);
        }
        Ok(settings)
    }

    /// Returns the deciding row of each overridden key: by priority, then a variant before a segment, then by name.
    fn overrides<'a>(
        &self,
        tx: &mut DbTx,
        data: &'a Data,
        player: &Account,
        section: &str,
    ) -> Result<Vec<&'a OverrideRow>> {
        let mut rows: Vec<_> =
            data.rows::<OverrideRow>().iter().filter(|it| it.key_in(section).is_some()).collect();
        rows.sort_by_key(|row| {
            (&row.setting, Reverse(row.priority.unwrap_or(0)), !row.audience.contains('/'))
        });

        let mut deciding = Vec::<&OverrideRow>::new();
        for row in rows {
            let is_decided = deciding.last().is_some_and(|last| last.setting == row.setting);
            if !is_decided && self.includes(tx, player, &row.audience)? {
                deciding.push(row);
            }
        }
        Ok(deciding)
    }

    fn is_member(&self, tx: &mut DbTx, data: &Data, player: &Account, segment: &str) -> Result<bool> {
        let Some(condition) = Conditions::of(data).by_segment.get(segment) else { return Ok(false) };
        let Some(profile) = self.profile(tx, player)? else { return Ok(false) };

        let mut holds = |tx: &mut DbTx, comparison: &Comparison| {
            if matches!(comparison.fact, Fact::Age) {
                refresh_at(tx, profile.created_ms.saturating_add(comparison.bound).saturating_add(1));
            }
            self.value(tx, player, &comparison.fact).map(|value| comparison.holds(value))
        };
        for comparisons in &condition.alternatives {
            if !tx.each(comparisons, &mut holds)?.contains(&false) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn value(&self, tx: &mut DbTx, player: &Account, fact: &Fact) -> Result<u64> {
        match fact {
            Fact::Age => Ok(now_ms(tx).saturating_sub(self.profiles.require(tx, player)?.created_ms)),
            Fact::Version => Ok(self.counters.all(tx, player)?.client_version),
            Fact::Counter(name) => self.counters.get(tx, player, name),
            #[cfg(feature = "purchases-core")]
            Fact::Purchases => Ok(self.purchases.as_ref().map_or(Ok(0), |listed| listed.len(tx, player))?),
            #[cfg(not(feature = "purchases-core"))]
            Fact::Purchases => Ok(0),
        }
    }

    fn profile(&self, tx: &mut DbTx, player: &Account) -> Result<Option<Arc<ProfileRecord>>> {
        Ok(self.profiles.table.get(tx, player)?.filter(|profile| is_active(profile)))
    }
}

/// Applies a section's rows together, or else all that the game accepts one by one. Also returns why it refuses the
/// others, by setting.
fn apply<'a, T>(
    section: &str,
    rows: &[&'a OverrideRow],
    mut overridden: impl FnMut(&[(&str, &str)]) -> Result<T>,
) -> Result<(T, BTreeMap<&'a str, String>)> {
    let pair = |row: &&'a OverrideRow| Some((row.key_in(section)?, row.value.as_str()));
    let mut refused = BTreeMap::new();
    match overridden(&rows.iter().filter_map(pair).collect::<Vec<_>>()) {
        Err(error) if error.is(DataError::Refused) => {}
        result => return Ok((result?, refused)),
    }

    let mut accepted = Vec::new();
    for row in rows {
        let Some(pair) = pair(row) else { continue };
        match overridden(&[&accepted[..], &[pair]].concat()) {
            Ok(_) => accepted.push(pair),
            Err(Error::Game { text, .. }) => drop(refused.insert(row.setting.as_str(), text)),
            Err(error) => return Err(error),
        }
    }
    Ok((overridden(&accepted)?, refused))
}

impl PlayerData for Segments {
    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value> {
        let stored = self.exposures.get(tx, account)?.unwrap_or_default();
        Ok(json!({ "exposures": stored.list, "forced": stored.forced }))
    }

    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        self.exposures.remove(tx, account)?;
        Ok(true)
    }
}
