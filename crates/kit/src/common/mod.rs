//! The state and helpers that all parts share. It knows no part's records.

mod bans;
pub(crate) mod error;
pub(crate) mod invitations;
pub(crate) mod names;
mod outside_reads;
pub(crate) mod paging;
pub(crate) mod part;
pub(crate) mod responses;
#[cfg(any(feature = "rewards", feature = "counters"))]
pub(crate) mod rows;
pub(crate) mod services;
pub(crate) mod spelling;
pub(crate) mod text;
pub(crate) mod throttle;

use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use linkstead::code;
use linkstead::players::PersonalData;
use linkstead::prelude::*;
use linkstead::private::Cause;

use self::error::{KitError, ensure, misconfigured};
use self::outside_reads::OutsideReads;
pub(crate) use self::part::PlayerData;
use self::part::Registry;
use self::services::{ActionCounter, Audiences, Services};
use crate::hooks::{Action, Hooks, TextKind};
use crate::settings::Settings;

pub(crate) const DAY_MS: u64 = 86_400_000;

/// The settings, parts and hooks of one provider's kit.
pub(crate) struct Common {
    pub settings: Arc<Settings>,
    pub db: Db,
    pub presence: Presence,
    pub framework: PersonalData,
    pub registry: Arc<Registry>,
    outside_reads: OutsideReads,
    /// Set late and weak, because the parts and the game's hooks hold this struct.
    services: OnceLock<Weak<Services>>,
}

impl Common {
    pub fn open(setup: &Setup) -> Result<Arc<Self>> {
        setup.shared(|| {
            let missing =
                |_| misconfigured("kit", "it is not added; call `.with(Kit::new())` on the builder");
            let registry = setup.settings::<Registry>().map_err(missing)?;
            let settings = setup.settings::<Settings>()?;
            // An embedded provider reads no configuration, so nothing has checked its settings yet.
            settings.check().map_err(linkstead::embedding::StartError::from)?;
            let presence = setup.presence();
            Ok(Arc::new(Self {
                settings,
                db: setup.db()?,
                presence,
                framework: setup.personal_data()?,
                registry,
                outside_reads: OutsideReads::default(),
                services: OnceLock::new(),
            }))
        })
    }

    /// Fails unless the game has enabled the part, since its data would be missing from exports and erasures.
    pub fn open_for(setup: &Setup, part: &str) -> Result<Arc<Self>> {
        let common = Self::open(setup)?;
        if common.has(part) { Ok(common) } else { Err(misconfigured("kit", not_enabled(part))) }
    }

    /// Opens a part's handle if the game has enabled the part.
    pub fn open_if<T>(setup: &Setup, part: &str, open: fn(&Setup) -> Result<T>) -> Result<Option<T>> {
        if Self::open(setup)?.has(part) { open(setup).map(Some) } else { Ok(None) }
    }

    pub fn has(&self, part: &str) -> bool {
        self.registry.names.contains(part)
    }

    pub fn services(&self) -> Result<Arc<Services>> {
        let services = self.services.get().and_then(Weak::upgrade);
        services.ok_or_else(|| Error::framework(&code::BUSY, "the provider is starting or stopping"))
    }

    /// Returns a handle or a trait object, if an enabled part has added one.
    pub fn service<T: ?Sized + 'static>(&self) -> Result<Option<Arc<T>>> {
        Ok(self.services()?.all().next().cloned())
    }

    /// Returns the handle of a part that must be enabled.
    pub fn handle<T: 'static>(&self, part: &str) -> Result<Arc<T>> {
        self.service()?.ok_or_else(|| Cause::PartNotEnabled.error(not_enabled(part)))
    }

    pub fn hooks(&self) -> Result<Arc<dyn Hooks>> {
        Ok(self.services()?.hooks.clone())
    }

    /// An empty audience has every player, and an unknown one has none.
    pub fn is_in_audience(&self, tx: &mut DbTx, player: &Account, audience: &str) -> Result<bool> {
        if audience.is_empty() {
            return Ok(true);
        }
        self.service::<dyn Audiences>()?
            .map_or(Ok(false), |audiences| audiences.includes(tx, player, audience))
    }

    pub fn action(&self, tx: &mut DbTx, account: &Account, action: Action<'_>) -> Result<()> {
        if bans::refuses(action) {
            self.require_not_banned(tx, account)?;
        }

        let services = self.services()?;
        services
            .all::<dyn ActionCounter>()
            .try_for_each(|counter| counter.count_action(tx, account, action))?;
        services.hooks.action(tx, account, action)
    }

    /// Runs the hook of an action that the game cannot refuse.
    pub fn forced_action(&self, tx: &mut DbTx, account: &Account, action: Action<'_>) -> Result<()> {
        match tx.nested(|tx| self.action(tx, account, action)) {
            Err(Error::Game { .. }) => Ok(()),
            result => result,
        }
    }

    /// Validates and filters a name.
    pub fn name(&self, tx: &mut DbTx, author: &Account, kind: TextKind, name: &str) -> Result<String> {
        let length = self.settings.name_min..=self.settings.name_max;
        let filtered = self.hooks()?.filter(tx, author, kind, text::name(name, &length)?)?;
        let name = text::name(&filtered, &length)?;
        ensure(!spelling::has_loose_mark(&name), KitError::InvalidCharacter)?;
        ensure(!self.settings.strict_names || spelling::is_strict(&name), KitError::MixedScripts)?;
        Ok(name)
    }

    pub fn check_data(&self, data: &str) -> Result<()> {
        ensure(data.len() <= self.settings.data_bytes_max, KitError::DataTooLarge)
    }
}

fn not_enabled(part: &str) -> String {
    format!(
        "the part `{part}` is not enabled; enable it in game.toml, or in Rust add `.{part}()` after `Kit::new()`"
    )
}

/// Parses an account ID from a request or a record.
pub(crate) fn account(id: &str) -> Result<Account> {
    Account::new(id).map_err(|_| KitError::NoSuchPlayer.into())
}

/// Converts the number of a protobuf enum. The generated getter would turn an unknown one into the default.
pub(crate) fn known<E: TryFrom<i32>>(number: i32) -> Result<E> {
    E::try_from(number).map_err(|_| KitError::UnknownValue.into())
}

/// Returns the game time in Unix milliseconds.
pub(crate) fn now_ms(tx: &DbTx) -> u64 {
    unix_ms(tx.now())
}

pub(crate) fn unix_ms(time: SystemTime) -> u64 {
    millis(time.duration_since(UNIX_EPOCH).unwrap_or_default())
}

/// Returns the game time after a delay.
pub(crate) fn after_ms(tx: &DbTx, delay: Duration) -> u64 {
    now_ms(tx).saturating_add(millis(delay))
}

/// Makes a view run again at this time, unless it is 0 or beyond any clock.
pub(crate) fn refresh_at(tx: &mut DbTx, unix_ms: u64) {
    if (1..1 << 47).contains(&unix_ms) {
        tx.refresh_at(time_of(unix_ms));
    }
}

pub(crate) fn time_of(unix_ms: u64) -> SystemTime {
    UNIX_EPOCH + Duration::from_millis(unix_ms)
}

pub(crate) fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
