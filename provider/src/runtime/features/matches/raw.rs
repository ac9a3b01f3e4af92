//! Adds the match types that are described at run time. One Rust type runs them all.

use std::sync::Arc;
use std::time::Duration;

use arena::host::{CheckedHooks, Host, MatchType, RemoteKind, TimingOf};
use arena::{Arena, CommitMode, Hooks, Match};
use client::GameCode;
use client_types::matches::MatchMessages;
use match_commands::{Catalog, DeclaredMatch};
use tables::intern;
use wire::code;

use super::Matches;
use crate::dispatch::matches::{MatchModule, UNFENCED};
use crate::dispatch::module::Module;
use crate::dispatch::table::{Table, type_id};
use crate::runtime::building::setup::Setup;
use crate::runtime::startup::start::Builder;
use crate::shared::descriptor::Descriptor;
use crate::shared::error::{Error, Result};
use crate::shared::start_error::StartError;

/// The longest wait until a new host takes matches. That normally needs one heartbeat.
const PLACEABLE_WAIT_MAX: Duration = Duration::from_secs(2);

/// The values that replace the constants of a [`Match`] with the same names.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct RawMatchType {
    /// As [`Match::MODULE`].
    pub module: i32,
    /// As [`Match::NAME`].
    pub name: &'static str,
    /// The names of the input, the reply, the entity and the summary, without their package, or in full after a dot.
    /// `""` stands for none.
    pub messages: [&'static str; 4],
    /// The name of the event.
    pub event: &'static str,
    /// As [`Match::REJECTIONS`].
    pub rejections: &'static [GameCode],
    /// As [`Match::DURATION_MAX`].
    pub duration_max: Duration,
    /// As [`Match::MATCHES_PER_PLAYER`].
    pub matches_per_player: u32,
    /// As [`Match::TICK_RATE`]. An event-driven type ignores it, and the next three.
    pub tick_rate: u32,
    /// As [`Match::REWIND_MAX`].
    pub rewind_max: Duration,
    /// As [`Match::COMMIT`].
    pub commit: Option<CommitMode>,
    /// As [`Match::COMMIT_EVERY`].
    pub commit_every: Option<u32>,
    /// Replaces `tick_rate`, `rewind_max` and `duration_max` for each match, by the version with which it has started.
    pub timing_of: Option<TimingOf>,
    /// Replaces the rules by those in another process, which have a fixed rate.
    pub remote: Option<RemoteKind>,
    /// Only for `timing_of` to return.
    pub players_wait: Duration,
}

/// One version of a match type of a binding, from [`Setup::raw_match_type`].
#[derive(Clone)]
pub struct RawMatches {
    host: Host,
    declared: DeclaredMatch,
    hooks: CheckedHooks,
    catalog: Arc<Catalog>,
    #[cfg_attr(not(feature = "data"), allow(dead_code, reason = "only a release of scripts uses it"))]
    add_module: fn(Host, Descriptor, &mut Table) -> Result<(), StartError>,
}

impl RawMatches {
    /// Returns the module that serves its clients.
    pub fn descriptor(&self) -> &'static Descriptor {
        self.declared.descriptor
    }

    #[cfg_attr(not(feature = "data"), allow(dead_code, reason = "only a release of scripts uses it"))]
    pub(crate) fn add_to(&self, table: &mut Table) -> Result<(), StartError> {
        let descriptor = *self.descriptor();
        table.unfenced.extend(UNFENCED.map(|protocol| type_id(descriptor.id, protocol)));
        (self.add_module)(self.host.clone(), descriptor, table)
    }
}

impl RawMatchType {
    /// Describes a type without messages, with the other constants of `M`.
    pub fn new<M: Match>(module: i32, name: &'static str) -> Self {
        Self {
            module,
            name,
            messages: [""; 4],
            event: "",
            rejections: M::REJECTIONS,
            duration_max: M::DURATION_MAX,
            matches_per_player: M::MATCHES_PER_PLAYER,
            tick_rate: M::TICK_RATE,
            rewind_max: M::REWIND_MAX,
            commit: M::COMMIT,
            commit_every: M::COMMIT_EVERY,
            timing_of: None,
            remote: None,
            players_wait: Duration::ZERO,
        }
    }

    pub(crate) fn declared<M: Match>(self) -> DeclaredMatch {
        let Self { module: id, name, messages, event, rejections, .. } = self;
        DeclaredMatch {
            game: MatchType::of::<M>()
                .run_by(self.remote)
                .declared_as(id, name, self.duration_max, self.matches_per_player)
                .ticking_as(self.tick_rate, self.rewind_max, self.commit, self.commit_every)
                .timed_by(self.timing_of),
            descriptor: intern::value(Descriptor { id, name, ..MatchModule::<M, false>::DESCRIPTOR }),
            messages: MatchMessages { module: id, name, paths: messages, rejections },
            event,
        }
    }
}

impl Builder {
    /// Declares that `M` runs types of [`Setup::raw_match_type`], which a child process of a match must know. Each such `M`
    /// needs its own [`Match::BUILD`], or `remote` rules.
    pub fn raw_match_kind<M: Match>(mut self, remote: Option<RemoteKind>, timing_of: TimingOf) -> Self {
        self.program.raw_match_kinds.push((MatchType::of::<M>().run_by(remote), timing_of));
        self
    }

    /// Returns whether it has a match type, or a release may add one.
    #[doc(hidden)]
    pub fn may_host_matches(&self) -> bool {
        !self.match_types.is_empty() || !self.program.raw_match_kinds.is_empty()
    }

    /// Describes a type for its simulation, which needs none of the limits of a host.
    pub(crate) fn raw_match_type(&self, module: i32, name: &str, build: &str) -> Option<MatchType> {
        let (kind, timing_of) = self.program.raw_match_kinds.iter().find(|(kind, _)| kind.build == build)?;
        Some(kind.declared_as(module, intern::text(name), kind.duration_max, 1).timed_by(Some(*timing_of)))
    }
}

impl Setup {
    /// Opens one version of a match type. `M` may serve as several types, and its setup must then name the type. A new type
    /// gets a host with these hooks, and with closed queues. All else waits for [`activate_raw`](Self::activate_raw).
    /// `descriptors` are the compiled `.proto` files with its messages.
    ///
    /// # Errors
    ///
    /// Fails if a queue is invalid, or if the module belongs to another type or to another kind of match.
    pub async fn raw_match_type<M: Match>(
        &self,
        raw: RawMatchType,
        hooks: Hooks<M>,
        descriptors: &[u8],
    ) -> Result<RawMatches> {
        let is_new = self.parts.matches.host(raw.module).is_none();
        let opened = self.open_raw_match_type(raw, hooks, descriptors)?;

        if is_new {
            self.db()?.registered().await?;
            // After the timeout, the first allocations fail as they do on a slow host.
            let _ = tokio::time::timeout(PLACEABLE_WAIT_MAX, opened.host.until_placeable()).await;
        }
        Ok(opened)
    }

    fn open_raw_match_type<M: Match>(
        &self,
        raw: RawMatchType,
        hooks: Hooks<M>,
        descriptors: &[u8],
    ) -> Result<RawMatches> {
        let declared = raw.declared::<M>();
        let catalog = Arc::new(Catalog::new(vec![declared], descriptors));
        let hooks = declared.game.check_hooks(hooks)?;
        let add_module = |host, descriptor, table: &mut Table| {
            table.add_as(MatchModule::<M, false>::new(host), descriptor)
        };

        let mut state = self.parts.matches.state.lock();
        if let Some(host) = self.parts.matches.host(raw.module) {
            check_same_type(host.game(), &declared.game)?;
            return Ok(RawMatches { host: host.clone(), declared, hooks, catalog, add_module });
        }

        let host = state.create_host(self, &declared, false)?;
        host.use_hooks(&hooks);
        host.close_queues();
        state.add_host(self, host.clone(), catalog.clone())?;

        let opened = RawMatches { host, declared, hooks, catalog, add_module };
        state.raw.insert(raw.module, opened.clone());
        Ok(opened)
    }

    /// Returns each match type that a binding has ever opened here, since its matches may outlast it.
    pub fn raw_match_types(&self) -> Vec<RawMatches> {
        self.parts.matches.state.lock().raw.values().cloned().collect()
    }

    /// Like [`arena`](Self::arena), for a type of [`raw_match_type`](Self::raw_match_type).
    ///
    /// # Errors
    ///
    /// Fails if no match type has this module.
    pub fn raw_arena<M: Match>(&self, module: i32) -> Result<Arena<M>> {
        Ok(self.parts.matches.host(module).ok_or_else(|| not_declared(module))?.raw_arena())
    }
}

impl Matches {
    pub(crate) fn activate_raw(&self, active: &[RawMatches]) {
        let mut state = self.state.lock();
        for (module, earlier) in &mut state.raw {
            let Some(current) = active.iter().find(|current| current.declared.game.module == *module) else {
                earlier.host.close_queues();
                continue;
            };

            current.host.set_limits(current.declared.game);
            current.host.use_hooks(&current.hooks);
            self.hosts.set_catalog(*module, current.catalog.clone());
            *earlier = current.clone();
        }
    }
}

fn check_same_type(open: &MatchType, new: &MatchType) -> Result<()> {
    let MatchType { module, name, .. } = *new;
    let why = if !open.is_raw || open.name != name {
        format!("match type {name} has the ID {module} of match type {}; give it another ID", open.name)
    } else if open.is_event_driven() != new.is_event_driven() {
        format!(
            "match type {name} cannot gain or lose its tick rate; declare a new type with another name and ID"
        )
    } else {
        return Ok(());
    };
    Err(Error::framework(&code::EXCEPTION, why))
}

fn not_declared(module: i32) -> Error {
    Error::framework(&code::EXCEPTION, format!("no match type has the module {module}"))
}
