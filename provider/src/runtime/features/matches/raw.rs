//! Adds the match types that are described at run time. One Rust type runs them all.

use std::time::Duration;

use arena::host::MatchType;
use arena::{Arena, CommitMode, Hooks, Match};
use client::GameCode;
use client_types::matches::MatchMessages;
use match_commands::DeclaredMatch;
use wire::code;

use crate::dispatch::matches::{MatchModule, UNFENCED};
use crate::dispatch::module::Module;
use crate::dispatch::table::type_id;
use crate::runtime::building::setup::Setup;
use crate::runtime::startup::start::Builder;
use crate::shared::descriptor::{Descriptor, ModuleDetails};
use crate::shared::error::{Error, Result};
use crate::shared::start_error::StartError;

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
        }
    }
}

impl Builder {
    /// Like [`matches`](Self::matches). `M` may be added several times, and its setup must then name the type. The
    /// description is never freed.
    pub fn raw_matches<M: Match>(
        mut self,
        raw: RawMatchType,
        make: impl FnOnce(&Setup) -> Result<Hooks<M>> + Send + 'static,
    ) -> Self {
        let RawMatchType { module: id, name, messages, event, rejections, .. } = raw;
        let descriptor = Descriptor { id, name, ..MatchModule::<M, false>::DESCRIPTOR };
        self.match_types.push(DeclaredMatch {
            game: MatchType::of::<M>()
                .declared_as(id, name, raw.duration_max, raw.matches_per_player)
                .ticking_as(raw.tick_rate, raw.rewind_max, raw.commit, raw.commit_every),
            descriptor: Box::leak(Box::new(descriptor)),
            messages: MatchMessages { module: id, name, paths: messages, rejections },
            event,
        });

        let codes = MatchModule::<M, false>::ERROR_CODES;
        self.modules.push(descriptor);
        self.details.push(ModuleDetails { id, codes, fields: Vec::new(), views: &[], comments: &[] });

        self.add_removable(
            id,
            Box::new(move |setup, table| {
                let open = || {
                    let host = setup.parts.matches.host(id).ok_or_else(|| not_declared(id))?;
                    host.set_hooks(make(setup)?)?;
                    Ok(MatchModule::<M, false>::new(host.clone()))
                };
                let module =
                    open().map_err(|error: Error| StartError::Module { name, why: error.to_string() })?;

                table.unfenced.extend(UNFENCED.map(|protocol| type_id(id, protocol)));
                table.add_as(module, descriptor)
            }),
        )
    }
}

impl Setup {
    /// Like [`arena`](Self::arena), for a type of [`Builder::raw_matches`].
    ///
    /// # Errors
    ///
    /// Fails if no match type has this module.
    pub fn raw_arena<M: Match>(&self, module: i32) -> Result<Arena<M>> {
        Ok(self.parts.matches.host(module).ok_or_else(|| not_declared(module))?.raw_arena())
    }
}

fn not_declared(module: i32) -> Error {
    Error::framework(&code::EXCEPTION, format!("no match type has the module {module}"))
}
