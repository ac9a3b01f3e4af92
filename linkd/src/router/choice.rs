//! Core: provider selection. Filters the eligible providers, then chooses one.

use base::{ModuleId, Mono, hash};
use wire::code::{self, Code};

use super::Router;
use super::module::{Choice, Module};
use super::provider::{OVERLOAD, Provider, ProviderRef};
use super::session::Player;

/// The purpose of a choice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChoicePurpose {
    /// Binding the session: the provider takes a new login.
    Bind,
    /// This one request: the session stays where it is.
    Request,
}

impl Router {
    /// Chooses a provider of `module` for the player, or returns the refusal code. `key` is the routing value
    /// of a `route_by` protocol. The owner of a hash may be at its login rate, and a bind must then wait.
    pub(super) fn choose(
        &mut self,
        now: Mono,
        player: Player,
        module: ModuleId,
        key: Option<u64>,
        purpose: ChoicePurpose,
    ) -> Result<ProviderRef, &'static Code> {
        self.draws += 1;
        let draw = hash::mix(self.rules.seed.wrapping_add(self.draws));
        let Some(module) = self.modules.get(&module).filter(|module| !module.is_withdrawn) else {
            let never = self.registered.as_ref().is_some_and(|registered| !registered.contains(&module));
            return Err(if never { &code::UNKNOWN_MODULE } else { &code::NO_PROVIDER });
        };

        let key = key.or_else(|| player.hash_for(module.choice));
        if key.is_none() && module.choice == Choice::HashRole {
            return Err(&code::NO_ROLE);
        }

        // A hash keeps its owner under load, or the players who are bound there would be unreachable.
        let limits_logins = purpose == ChoicePurpose::Bind && key.is_none();
        let tiers =
            if key.is_some() { &[Tier::Any][..] } else { &[Tier::HasRoom, Tier::NotOverloaded, Tier::Any] };
        let mut view =
            View { router: self, player, module, limits_logins, needs_records: false, tier: Tier::Any };
        view.needs_records = view.has_healthy_provider();
        let chosen = tiers.iter().find_map(|&tier| View { tier, ..view }.pick(now, key, draw));
        chosen.ok_or_else(|| view.why_none())
    }
}

impl Player {
    /// Returns the player's position on the ring, if this choice has one.
    pub(super) fn hash_for(&self, choice: Choice) -> Option<u64> {
        match choice {
            Choice::HashAccount => Some(self.account_hash),
            Choice::HashRole => Some(hash::bytes(&self.role?.0.to_le_bytes())),
            Choice::HashSource => Some(self.source_hash),
            Choice::FeedFull | Choice::Load | Choice::Request => None,
        }
    }
}

/// The providers that one attempt considers. Each tier includes the one before.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Tier {
    /// Below `propose_max_online`.
    HasRoom,
    NotOverloaded,
    /// Also overloaded providers that shed requests themselves.
    Any,
}

struct View<'a> {
    router: &'a Router,
    player: Player,
    module: &'a Module,
    /// Excludes providers at their login rate.
    limits_logins: bool,
    /// Excludes providers that cannot use their records. Off if none can, so that handlers without records work.
    needs_records: bool,
    tier: Tier,
}

impl<'a> View<'a> {
    /// Chooses among the eligible providers, by `key` if there is one.
    fn pick(&self, now: Mono, key: Option<u64>, draw: u64) -> Option<ProviderRef> {
        match (key, self.module.choice) {
            (Some(key), _) => self.by_hash(key),
            (None, Choice::FeedFull | Choice::Load) if self.tier != Tier::HasRoom => {
                self.by_weight(draw, |_| 1)
            }
            (None, Choice::FeedFull) => self.eligible().min_by_key(|p| p.server).map(Provider::reference),
            (None, Choice::Load) => self.by_weight(draw, Provider::room),
            (None, _) => {
                let busiest = self.eligible().map(|p| p.requests.last_5_s(now)).max().unwrap_or(0);
                // An idle provider gets at most nine times the share of the busiest, and a few requests are noise.
                let smoothing = u64::from(busiest / 8) + 10;
                self.by_weight(draw, |p| (1 << 40) / (u64::from(p.requests.last_5_s(now)) + smoothing))
            }
        }
    }

    /// Whether the provider could serve this player, regardless of its load.
    fn offers(&self, provider: &Provider) -> bool {
        provider.announced && !provider.disabled && self.player.app_version.matches(provider.app_version)
    }

    fn has_healthy_provider(&self) -> bool {
        let healthy = |p: &Provider| !p.health.unavailable && self.offers(p);
        self.module.providers.iter().any(|&p| self.router.providers.get(p).is_some_and(healthy))
    }

    fn admits(&self, provider: &Provider) -> bool {
        self.offers(provider)
            && !(self.needs_records && provider.health.unavailable)
            && (provider.load.overload < OVERLOAD || self.tier == Tier::Any)
            && (self.tier != Tier::HasRoom || provider.room() > 0)
            && (!self.limits_logins || provider.takes_logins(0))
    }

    /// The eligible providers in this linkd's region, or all eligible ones if it has none.
    fn eligible(&self) -> impl Iterator<Item = &'a Provider> + '_ {
        let local = self.local();
        let providers = self.module.providers.iter().filter_map(|&p| self.router.providers.get(p));
        providers.filter(move |p| self.admits(p) && (!local || p.region == self.router.rules.region))
    }

    /// Whether an eligible provider of our own region exists.
    fn local(&self) -> bool {
        let region = &self.router.rules.region;
        let here = |p: &Provider| p.region == *region && self.admits(p);
        !region.is_empty()
            && self.module.providers.iter().any(|&p| self.router.providers.get(p).is_some_and(here))
    }

    /// The key's owner on the ring, or the next eligible provider. Ignores regions, so every linkd maps a key
    /// to the same provider.
    fn by_hash(&self, key: u64) -> Option<ProviderRef> {
        let admits = |&p: &ProviderRef| self.router.providers.get(p).is_some_and(|p| self.admits(p));
        self.module.ring(&self.router.providers).owner(key, admits).copied()
    }

    /// One drawn in proportion to its weight; weight 0 is never drawn.
    fn by_weight(&self, draw: u64, weight: impl Fn(&Provider) -> u64) -> Option<ProviderRef> {
        let total: u64 = self.eligible().map(&weight).sum();
        let mut left = draw.checked_rem(total)?;
        for provider in self.eligible() {
            let weight = weight(provider);
            if left < weight {
                return Some(provider.reference());
            }
            left -= weight;
        }
        None
    }

    /// Distinguishes "version not served" and "all busy" from "no provider".
    fn why_none(&self) -> &'static Code {
        let mut served =
            self.module.providers.iter().filter_map(|&p| self.router.providers.get(p)).peekable();
        if served.peek().is_none() {
            return &code::NO_PROVIDER;
        }

        let mut right_version = served.filter(|p| self.player.app_version.matches(p.app_version)).peekable();
        if right_version.peek().is_none() {
            return &code::VERSION_NOT_SERVED;
        }

        if right_version.all(|p| p.disabled) { &code::NO_PROVIDER } else { &code::PROVIDER_BUSY }
    }
}
