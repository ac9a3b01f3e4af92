//! Events that commit with their action and leave in batches, and daily counts of players, revenue and events. It
//! computes no statistics; query the exported events for those.

mod backlog;
pub(crate) mod counts;
mod destination;
mod event_counts;
mod part;
mod support;

use std::sync::Arc;

use linkstead::embedding::StartError;
use linkstead::players::{LogoutReason, SessionHooks, SessionInfo};
use linkstead::prelude::*;
use serde_json::{Value, json};

use self::backlog::{Backlog, Event};
use self::counts::{DailyCounts, Group, day_of};
use self::destination::Destination;
use self::event_counts::EventCounts;
use crate::common::error::KitError;
use crate::common::{Common, DAY_MS, PlayerData, now_ms};
use crate::profiles::Profiles;
use crate::profiles::records::is_active;
use crate::settings::AnalyticsSettings;

const NAME_BYTES_MAX: usize = 64;
const PROPERTIES_BYTES_MAX: usize = 4_096;
/// The experiments in which one player is counted. A further one replaces the oldest.
const VARIANTS_MAX: usize = 32;

/// Exists from a player's first event until the erasure.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_analytics_player", id = 0xF100_0120, key = Account, durability = "grouped")]
struct Tracked {
    /// Events have this random number, since an account ID may be an email address and they outlive an erasure.
    #[prost(fixed64, tag = "1")]
    id: u64,
    /// The first login; 0 for a player from before the game's use of analytics.
    #[prost(uint64, tag = "2")]
    new_ms: u64,
    /// The last day on which the player was counted as active.
    #[prost(uint32, tag = "3")]
    active_day: u32,
    #[prost(message, repeated, tag = "4")]
    variants: Vec<Group>,
}

/// Emits analytics events inside the game's transactions. Cheap to clone.
///
/// ```no_run
/// use linkstead::prelude::*;
/// use linkstead_kit::analytics::Analytics;
///
/// fn finish_level(analytics: &Analytics, tx: &mut DbTx, player: &Account, level: u32) -> Result<()> {
///     analytics.emit(tx, player, "level_finished", serde_json::json!({ "level": level }))
/// }
/// ```
#[derive(Clone)]
pub struct Analytics {
    profiles: Profiles,
    players: Table<Account, Tracked>,
    counts: DailyCounts,
    event_counts: Arc<EventCounts>,
    /// `None` without a destination.
    backlog: Option<Backlog>,
}

impl Analytics {
    /// Returns the handle. Fails without [`Kit::analytics`](crate::Kit::analytics).
    pub fn open(setup: &Setup) -> Result<Self> {
        setup.shared(|| {
            let common = Common::open_for(setup, "analytics")?;
            let settings = &AnalyticsSettings::of(&common, setup.is_development())?;
            let backlog = match Destination::open(settings, setup.server_id().0).map_err(StartError::from)? {
                Some(destination) => Some(Backlog::open(setup, settings, destination)?),
                None => None,
            };
            let counts = DailyCounts::open(setup)?;
            let event_counts = EventCounts::open(setup)?;
            Ok(Self {
                profiles: Profiles::open(setup)?,
                players: setup.table()?,
                counts,
                event_counts,
                backlog,
            })
        })
    }

    /// Adds an event to the transaction. It is dropped and counted if the backlog is full, or if the account has no
    /// profile.
    ///
    /// # Errors
    ///
    /// `INVALID_CHARACTER` unless the name has 1 to 64 ASCII letters, digits and `_`. `UNKNOWN_VALUE` unless the
    /// properties are an object or null, and `DATA_TOO_LARGE` if they exceed 4,096 bytes.
    pub fn emit(&self, tx: &mut DbTx, player: &Account, name: &str, properties: Value) -> Result<()> {
        let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        if !is_plain || !(1..=NAME_BYTES_MAX).contains(&name.len()) {
            let why = format!(
                "the event \"{name:.80}\" needs a name of 1 to {NAME_BYTES_MAX} letters, digits and `_`"
            );
            return Err(Error::detailed(&KitError::InvalidCharacter, why));
        }

        let properties = match properties {
            Value::Null => "{}".to_owned(),
            object @ Value::Object(_) => object.to_string(),
            _ => {
                let why = format!("the properties of the event {name} are not a JSON object");
                return Err(Error::detailed(&KitError::UnknownValue, why));
            }
        };
        if properties.len() > PROPERTIES_BYTES_MAX {
            let why = format!("the properties of the event {name} exceed {PROPERTIES_BYTES_MAX} bytes");
            return Err(Error::detailed(&KitError::DataTooLarge, why));
        }

        if let Some(tracked) = self.track(tx, player)? {
            self.event_counts.add(tx, tracked, name);
        }
        self.record(tx, player, name, properties)
    }

    /// Returns the `player` of the account's events, or `None` before the first and after an erasure.
    pub fn player_id(&self, tx: &mut DbTx, player: &Account) -> Result<Option<String>> {
        Ok(self.players.get(tx, player)?.map(|tracked| format!("{:016x}", tracked.id)))
    }

    /// Counts the player under a variant from now on. It does nothing if the player has one in this experiment. The
    /// part `segments` calls it; a game needs it only for experiments that it assigns itself.
    ///
    /// # Errors
    ///
    /// `TEXT_TOO_SHORT` for an empty name, and `TEXT_TOO_LONG` for one above 128 bytes.
    pub fn exposed(&self, tx: &mut DbTx, player: &Account, experiment: &str, variant: &str) -> Result<()> {
        self.expose(tx, player, experiment, variant, &|_| false)
    }

    /// At the limit, the player leaves the oldest experiment that is not current.
    pub(crate) fn expose(
        &self,
        tx: &mut DbTx,
        player: &Account,
        experiment: &str,
        variant: &str,
        is_current: &dyn Fn(&str) -> bool,
    ) -> Result<()> {
        let group = Group::variant(experiment, variant, now_ms(tx))?;
        let Some(tracked) = self.track(tx, player)? else { return Ok(()) };
        if tracked.variants.iter().any(|earlier| earlier.experiment == experiment) {
            return Ok(());
        }

        self.counts.list_experiment(tx, experiment)?;
        let today = day_of(group.since_ms);
        let counts = self.counts.get_mut(tx, &group, today)?;
        counts.new += 1;
        counts.active += u64::from(tracked.active_day >= today);

        let variants = &mut self.players.get_or_default(tx, player)?.variants;
        variants.push(group);
        if variants.len() > VARIANTS_MAX {
            variants.remove(variants.iter().position(|it| !is_current(&it.experiment)).unwrap_or(0));
        }
        let properties = json!({ "experiment": experiment, "variant": variant });
        self.record(tx, player, "kit.exposure", properties.to_string())
    }

    pub(crate) fn has_destination(&self) -> bool {
        self.backlog.is_some()
    }

    /// Adds an event whose name and JSON text are valid.
    pub(crate) fn record(
        &self,
        tx: &mut DbTx,
        player: &Account,
        name: &str,
        properties: String,
    ) -> Result<()> {
        let Some(backlog) = &self.backlog else { return Ok(()) };
        let Some(tracked) = self.track(tx, player)? else {
            count_drop(tx, "no_player");
            return Ok(());
        };

        let at_ms = now_ms(tx);
        if !backlog.try_push(tx, &Event { player: tracked.id, at_ms, name: name.to_owned(), properties })? {
            self.counts.get_mut(tx, &Group::default(), day_of(at_ms))?.dropped += 1;
            count_drop(tx, "backlog_full");
        }
        Ok(())
    }

    /// Changes today's counts of all players, and of the variants that the player had at `at_ms`.
    pub(crate) fn count(
        &self,
        tx: &mut DbTx,
        player: Option<&Account>,
        at_ms: u64,
        change: impl Fn(&mut counts::Counts),
    ) -> Result<()> {
        let mut groups = vec![Group::default()];
        if let Some(player) = player {
            let tracked = self.players.get(tx, player)?.unwrap_or_default();
            groups.extend(tracked.variants.iter().filter(|group| group.since_ms <= at_ms).cloned());
        }
        let today = day_of(now_ms(tx));
        tx.each(&groups, |tx, group| self.counts.get_mut(tx, group, today).map(&change)).map(drop)
    }

    /// Returns the player's record, which it creates unless the account has no profile or is being erased.
    fn track(&self, tx: &mut DbTx, player: &Account) -> Result<Option<Arc<Tracked>>> {
        if let Some(tracked) = self.players.get(tx, player)? {
            return Ok(Some(tracked));
        }
        if self.profiles.table.get(tx, player)?.is_some_and(|profile| is_active(&profile)) {
            let id = tx.random().number();
            self.players.put(tx, player, Tracked { id, ..Tracked::default() })?;
        }
        Ok(self.players.get(tx, player)?)
    }

    /// Counts the player once a day, and returns whether the player is new.
    fn count_active(&self, tx: &mut DbTx, player: &Account) -> Result<bool> {
        let now = now_ms(tx);
        let today = day_of(now);
        let Some(before) = self.track(tx, player)?.filter(|it| it.active_day < today) else {
            return Ok(false);
        };

        let created_ms = self.profiles.table.get(tx, player)?.map_or(0, |profile| profile.created_ms);
        let is_new = before.active_day == 0 && now < created_ms + DAY_MS;
        let tracked = self.players.get_or_default(tx, player)?;
        tracked.active_day = today;
        if is_new {
            tracked.new_ms = now;
        }

        let everyone = Group { since_ms: tracked.new_ms, ..Group::default() };
        let groups = before.variants.iter().chain([&everyone]);
        tx.each(groups, |tx, group| self.counts.add_active(tx, group, today))?;
        self.counts.get_mut(tx, &everyone, today)?.new += u64::from(is_new);
        Ok(is_new)
    }
}

impl PlayerData for Analytics {
    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value> {
        let Some(tracked) = self.players.get(tx, account)? else { return Ok(Value::Null) };
        Ok(json!({
            "player": self.player_id(tx, account)?,
            "new_ms": tracked.new_ms,
            "active_day_ms": u64::from(tracked.active_day) * DAY_MS,
            "variants": tracked.variants,
        }))
    }

    /// The last event lets the receiver delete the others, so a full backlog does not drop it.
    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        if let (Some(tracked), Some(backlog)) = (self.players.get(tx, account)?, &self.backlog) {
            let name = "kit.erasure".to_owned();
            let event = Event { player: tracked.id, at_ms: now_ms(tx), name, properties: "{}".to_owned() };
            backlog.push(tx, &event)?;
        }
        self.players.remove(tx, account)?;
        Ok(true)
    }
}

fn count_drop(tx: &mut DbTx, cause: &'static str) {
    tx.on_commit(move || {
        metrics::counter!("linkstead_kit_analytics_dropped_total", "cause" => cause).increment(1)
    });
}

/// Counts a player as active on each day on which a connection begins or ends.
struct Activity(Analytics);

impl SessionHooks for Activity {
    fn login(&self, tx: &mut DbTx, session: &SessionInfo) -> Result<()> {
        self.0.players.prefetch_mut(tx, std::slice::from_ref(&session.account))?;
        let is_new = self.0.count_active(tx, &session.account)?;
        self.0.record(tx, &session.account, "kit.login", json!({ "is_new": is_new }).to_string())
    }

    fn reconnect(&self, tx: &mut DbTx, session: &SessionInfo) -> Result<()> {
        self.0.count_active(tx, &session.account).map(drop)
    }

    fn disconnect(&self, tx: &mut DbTx, session: &SessionInfo) -> Result<()> {
        // Its connection may have ended days ago, before a downtime.
        if session.is_orphaned {
            return Ok(());
        }
        self.0.count_active(tx, &session.account).map(drop)
    }

    fn logout(&self, tx: &mut DbTx, session: &SessionInfo, _: LogoutReason) -> Result<()> {
        if session.link.is_none() { Ok(()) } else { self.disconnect(tx, session) }
    }
}
