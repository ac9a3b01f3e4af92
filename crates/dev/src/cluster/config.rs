//! The modes of `dev` and of test clusters: `[game]`, `[provider]` and `[linkd]` apply as in production, except for
//! addresses and identities.

use crate::{Auth, DevArgs, LinkdConfig, LinkdSection, Plan, Ports, Progress};
use game_program::resolve::{Mode, Resolved};
use node::config::{Loaded, Problem, Sources};

use super::ProviderPlan;
use engine::Builder;
use engine::embedding::Overload;
use engine::embedding::StartError;
use engine::launch::with_own_storage;

const ADDRESSES: [&str; 3] = ["linkd.listen", "linkd.ws_listen", "provider.http.listen"];
/// The further settings that a server of the TypeScript test kit ignores.
const NOT_IN_TESTS: [&str; 3] = ["provider.http.origins", "provider.records.backend", "provider.records.url"];

/// They would take invented players for real ones, so only `--set` or the test itself may name them.
const ANALYTICS: [&str; 2] = ["game.kit.analytics.directory", "game.kit.analytics.url"];
/// The further services that only a test itself may name.
const DESTINATIONS: [&str; 2] = ["node.tracing.endpoint", "provider.control.address"];

/// The plans of a cluster, and the configuration that they come from.
pub struct ClusterConfig {
    pub resolved: Resolved,
    pub warnings: Vec<Problem>,
    pub has_log_level: bool,
    pub services: Plan,
    /// It has no storage yet.
    pub providers: ProviderPlan,
}

impl ClusterConfig {
    /// Returns whether players log in to this cluster as guests.
    pub fn has_guests(&self, game: &Builder) -> bool {
        game.program.has_guests && self.services.linkd.auth == Some(Auth::Module)
    }

    /// Reads the configuration of `dev`, and stores the game's settings in `game`.
    pub fn for_dev(game: &mut Builder, sources: &Sources, args: &DevArgs) -> Result<Self, StartError> {
        let has_guests = game.program.has_guests;
        let mode = |loaded: &mut Loaded<()>| {
            if args.test_kit_port.is_some() {
                // The controls of a test have no secret, and must not reach a developer's database.
                ADDRESSES.iter().chain(&NOT_IN_TESTS).for_each(|key| loaded.ignore(key));
                without_real_destinations(loaded, sources);
            }

            with_own_storage(loaded)?;
            tolerate_a_busy_machine(loaded);
            if args.watch {
                // No host of an older build will come.
                loaded.add_defaults("provider.matches.orphan_timeout = '5s'");
            }
            Ok(())
        };
        Self::load(
            game,
            sources,
            &mode,
            has_guests,
            Plan::new(args.ports(), Progress::unless_json(args.json)),
        )
    }

    /// Like [`for_dev`](Self::for_dev), for a test. `has_guests` makes the gateways verify logins.
    pub fn for_test(
        game: &mut Builder,
        sources: &Sources,
        is_simulated: bool,
        has_guests: bool,
    ) -> Result<Self, StartError> {
        let mode = |loaded: &mut Loaded<()>| {
            with_own_storage(loaded)?;
            ADDRESSES.iter().for_each(|key| loaded.ignore(key));
            without_real_destinations(loaded, sources);
            loaded.add_defaults("linkd.workers = 1");
            if !is_simulated {
                // Many clusters share the machine, and a busy node must neither expire nor shed requests.
                loaded.add_defaults("[provider.matches]\nlease = '30s'\ntick_delay_max = '30s'");
                tolerate_a_busy_machine(loaded);
            }
            Ok(())
        };
        Self::load(game, sources, &mode, has_guests, Plan::new(Ports::new(0), Progress::Quiet))
    }

    fn load(
        game: &mut Builder,
        sources: &Sources,
        mode: Mode<'_>,
        has_guests: bool,
        mut services: Plan,
    ) -> Result<Self, StartError> {
        game.program.check_file()?;
        if game.modules.is_empty() {
            return Err(StartError::NoModules);
        }

        let mut linkd = LinkdSection::default();
        let layers = |loaded: &mut Loaded<()>| {
            loaded.add_defaults("node.log.format = 'text'");
            ignore_unless_set(loaded, sources, &ANALYTICS);
            mode(loaded)?;
            on_loopback(loaded, has_guests)
        };
        let (resolved, mut sections) = game.load(sources, &layers, Some(&mut linkd))?;
        game.game.is_development = true;

        let [has_listen, has_ws_listen, has_http_listen] = ADDRESSES.map(|key| resolved.loaded.is_set(key));
        services.cluster.clone_from(&resolved.node.cluster);
        services.listen = has_listen.then_some(linkd.config.listen);
        services.ws_listen = has_ws_listen.then_some(linkd.config.ws_listen);
        services.linkd = linkd.config;

        let warnings = resolved.warnings(&sections.with(None));
        let http_listen = has_http_listen.then_some(sections.provider.config.http.listen);
        let providers = ProviderPlan { config: sections.provider.config, http_listen, storage: None };
        Ok(Self {
            has_log_level: resolved.loaded.is_set("node.log.level"),
            resolved,
            warnings,
            services,
            providers,
        })
    }
}

fn without_real_destinations(loaded: &mut Loaded<()>, sources: &Sources) {
    node::fetch::enter_test();
    ignore_unless_set(loaded, sources, &DESTINATIONS);
}

fn ignore_unless_set(loaded: &mut Loaded<()>, sources: &Sources, keys: &[&str]) {
    for &key in keys {
        if !sources.set.iter().any(|pair| pair.split('=').next().map(str::trim) == Some(key)) {
            loaded.ignore(key);
        }
    }
}

/// Adds the layers of gateways whose clients are all on this machine.
fn on_loopback(loaded: &mut Loaded<()>, has_guests: bool) -> Result<(), Vec<Problem>> {
    if loaded.is_set("linkd.tls") {
        let why = "`dev` serves only plaintext on loopback; keep this section in a profile that `dev` does not \
                   use, and test TLS with `serve` or a separate `linkstead linkd`";
        return Err(vec![loaded.problem("linkd.tls", why)]);
    }

    loaded.ignore("linkd.provider_listen");
    let connections_max = loaded.section::<LinkdConfig>("linkd")?.connections_max;
    loaded.add_defaults(&format!("linkd.per_address_max = {connections_max}"));
    loaded.add_defaults(if has_guests { "linkd.auth = 'module'" } else { "linkd.auth = 'open'" });
    Ok(())
}

/// Replaces the default overload thresholds, at which a pause of a shared machine sheds requests.
fn tolerate_a_busy_machine(loaded: &mut Loaded<()>) {
    if !loaded.is_set("provider.overload.threshold") && !loaded.is_set("provider.overload.overload") {
        let Overload { threshold, overload, .. } = Overload::for_shared_machine();
        loaded.add_defaults(&format!(
            "[provider.overload]\nthreshold = '{threshold}'\noverload = '{overload}'"
        ));
    }
}
