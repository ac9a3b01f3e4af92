//! The opened parts of one provider, by the types and traits through which others reach them. A part looks them up when
//! it needs them, so that it neither imports nor opens a part above it.

use std::any::Any;
use std::sync::Arc;

use linkstead::prelude::*;
use linkstead::requests::FromSetup;

use super::Common;
use super::error::misconfigured;
use super::part::{Constructors, Make, Part, PlayerData};
use crate::hooks::{Action, Hooks};

pub(crate) struct Services {
    pub hooks: Arc<dyn Hooks>,
    /// In the order of erasure, each with its position and stored name.
    pub player_data: Vec<(u8, &'static str, Arc<dyn PlayerData>)>,
    /// Each is an `Arc` of a handle or of a trait object.
    values: Vec<Box<dyn Any + Send + Sync>>,
}

/// The argument of `Kit::fallback_hooks`.
pub(crate) struct FallbackHooks(pub Make<Arc<dyn Hooks>>);

impl Services {
    /// Opens the enabled parts and the game's hooks. The parts reach them until the result is dropped.
    pub fn open(setup: &Setup, constructors: &Constructors) -> Result<Arc<Self>> {
        let common = Common::open(setup)?;
        let mut services = Self { hooks: Arc::new(()), player_data: Vec::new(), values: Vec::new() };
        common.registry.opens.iter().try_for_each(|open| open(setup, &mut services))?;
        services.player_data.sort_by_key(|(position, ..)| *position);

        let mut makes = constructors.take::<Make<Arc<dyn Hooks>>>();
        if makes.is_empty() {
            makes.extend(constructors.take().pop().map(|FallbackHooks(make)| make));
        }
        for (at, make) in makes.into_iter().enumerate() {
            if at > 0 {
                return Err(misconfigured(
                    "Kit::hooks",
                    "it was called twice; put all hooks in one `impl Hooks`",
                ));
            }
            services.hooks = make(setup)?;
        }

        let services = Arc::new(services);
        common.services.get_or_init(|| Arc::downgrade(&services));
        Ok(services)
    }

    pub(super) fn open_part<P: Part>(setup: &Setup, services: &mut Self) -> Result<()> {
        let part = Arc::new(P::from_setup(setup)?);
        services
            .player_data
            .extend(P::PLAYER_DATA.map(|(position, name, of)| (position, name, of(part.clone()))));
        P::SERVICES(part.clone(), services);
        services.add(part);
        Ok(())
    }

    pub fn add<T: ?Sized + Send + Sync + 'static>(&mut self, service: Arc<T>) {
        self.values.push(Box::new(service));
    }

    pub fn all<T: ?Sized + 'static>(&self) -> impl Iterator<Item = &Arc<T>> {
        self.values.iter().filter_map(|value| value.downcast_ref())
    }
}

/// Gives a handler, a hook or a catalog the handles of all enabled parts. Cheap to clone.
///
/// Call its methods when a request needs a part, and not while the provider starts. They fail if the game has not enabled
/// the part.
///
/// ```no_run
/// use linkstead_kit::prelude::*;
///
/// fn enter_dungeon(kit: &Parts, tx: &mut DbTx, player: &Account) -> Result<()> {
///     kit.energy()?.spend(tx, player, "stamina", 10)?;
///     kit.counters()?.add(tx, player, "dungeons", 1)
/// }
/// ```
#[derive(Clone)]
pub struct Parts(Arc<Common>);

impl Parts {
    /// Returns the handle. Fails unless the provider has the [`Kit`](crate::Kit).
    pub fn open(setup: &Setup) -> Result<Self> {
        Common::open(setup).map(Self)
    }

    /// Returns the result of an asynchronous read, which runs between two attempts of the transaction and is not
    /// validated at its commit. `query` must differ for reads that differ.
    #[doc(hidden)]
    pub fn read_outside<T: Any + Send + Sync>(
        &self,
        tx: &mut DbTx,
        query: String,
        read: impl Future<Output = Result<T>> + Send + 'static,
    ) -> Result<Arc<T>> {
        let read = Box::pin(async { Ok(Arc::new(read.await?) as Arc<dyn Any + Send + Sync>) });
        Ok(self.0.outside_reads.get(tx, query, read)?.downcast().expect("a query has one type of result"))
    }

    pub(crate) fn get<T: 'static>(&self, part: &str) -> Result<Arc<T>> {
        self.0.handle(part)
    }
}

impl FromSetup for Parts {
    fn from_setup(setup: &Setup) -> Result<Self> {
        Self::open(setup)
    }
}

/// Lets a struct that derives `Open` have a handle as a field, and adds the handle's method to [`Parts`].
macro_rules! handle {
    ($handle:ident $(, $method:ident of $part:literal)?) => {
        impl linkstead::requests::FromSetup for $handle {
            fn from_setup(setup: &linkstead::Setup) -> linkstead::Result<Self> {
                Self::open(setup)
            }
        }

        $(impl $crate::common::services::Parts {
            #[doc = concat!("Returns the handle [`", stringify!($handle), "`] of the part `", $part, "`.")]
            pub fn $method(&self) -> linkstead::Result<std::sync::Arc<$handle>> {
                self.get($part)
            }
        })?
    };
}
pub(crate) use handle;

/// Counts the actions of all parts.
pub(crate) trait ActionCounter: Send + Sync {
    fn count_action(&self, tx: &mut DbTx, player: &Account, action: Action<'_>) -> Result<()>;
}

/// Guards the requests with which a borrowed device could take an account from its owner.
pub(crate) trait Proofs: Send + Sync {
    /// Fails unless the caller has recently proven its identity, or has nothing to prove.
    fn require(&self, tx: &mut Tx) -> Result<()>;
}

/// Selects players for offers, quests and loot.
pub(crate) trait Audiences: Send + Sync {
    fn includes(&self, tx: &mut DbTx, player: &Account, audience: &str) -> Result<bool>;
}

/// The friends of players, for the parts that also work without them.
pub(crate) trait Friendships: Send + Sync {
    fn are_friends(&self, tx: &mut DbTx, player: &Account, other: &Account) -> Result<bool>;
    fn accounts(&self, tx: &mut DbTx, player: &Account) -> Result<Vec<Account>>;
}

/// The guilds of players, for the parts that also work without them.
pub(crate) trait GuildMembers: Send + Sync {
    fn guild_of(&self, tx: &mut DbTx, player: &Account) -> Result<Option<u64>>;
    fn accounts(&self, tx: &mut DbTx, guild: u64) -> Result<Vec<Account>>;
    /// Fails for a player without a guild.
    fn members_with(&self, tx: &mut DbTx, player: &Account) -> Result<Vec<Account>>;
    fn check_exists(&self, tx: &mut DbTx, guild: u64) -> Result<()>;
    fn check_moderator(&self, tx: &mut DbTx, player: &Account) -> Result<()>;
}

/// The parties of players, for the parts that also work without them.
pub(crate) trait PartyMembers: Send + Sync {
    fn party_of(&self, tx: &mut DbTx, player: &Account) -> Result<Option<u64>>;
    fn accounts(&self, tx: &mut DbTx, party: u64) -> Result<Vec<Account>>;
}
