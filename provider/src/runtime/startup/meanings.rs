//! Plans the release of a game's Rust modules, which is the start of a new build: it compares their messages with those of
//! all earlier builds. A publication does the same for scripts, and the storage for records.

use std::sync::Arc;

use release::{Context, Definition, Harm, Kind, Meanings, Readers};
use tables::{Record, Table};
use wire::code;

use super::prepare::Make;
use super::start::Builder;
use crate::dispatch::module::LifecycleHook;
use crate::dispatch::table::Lifecycle;
use crate::runtime::building::setup::Setup;
use crate::shared::error::{Error, Result};
use crate::shared::start_error::StartError;

/// The [`Meanings`] of a game's builds, by the game's name.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "_build_meanings", id = 0xF000_00A6, key = String, durability = "sync")]
struct StoredMeanings {
    #[prost(string, tag = "1")]
    json: String,
}

/// The comparison of one build.
struct Check {
    game: String,
    definition: Definition,
    accepted: Vec<String>,
    db: tables::Db,
    table: Table<String, StoredMeanings>,
}

impl Builder {
    /// Returns the step that compares the messages, if the game has given its descriptors. It must follow the modules.
    pub(super) fn check_meanings(&self) -> Option<Make> {
        let definition = self.definition().filter(|_| !self.game.is_development)?;
        let game = self.name.clone();

        Some(Box::new(move |setup, table| {
            // A game without records has nowhere to remember its builds.
            if table.transactional || setup.parts.records.get().is_some() {
                let failed =
                    |error: Error| StartError::Module { name: "with the game", why: error.to_string() };
                let on_start = Some(hook(setup, game, definition).map_err(failed)?);
                table
                    .lifecycles
                    .insert(0, Lifecycle { module: "Release", is_built_in: true, on_start, on_stop: None });
            }
            Ok(())
        }))
    }

    /// Describes the modules and match types whose messages are in the game's descriptors.
    fn definition(&self) -> Option<Definition> {
        let mut game = Definition::default();
        game.add_compiled(self.descriptors?).ok()?;
        let mut add = |kind: Kind, name: &str, role: &str, message: &str, readers: Readers| {
            if let Some(message) = game.full_name(message) {
                game.declare(kind, name).message(role, &message, readers);
            }
        };

        for module in
            self.modules.iter().filter(|module| !self.game.codes.plugin_modules.contains(&module.id))
        {
            for protocol in module.protocols {
                add(Kind::Handler, protocol.name, "request", protocol.request, Readers::Clients);
                add(Kind::Handler, protocol.name, "reply", protocol.reply, Readers::Clients);
            }
            for (push, _) in module.pushes {
                add(Kind::Push, push, "message", push.rsplit('.').next().unwrap_or(push), Readers::Clients);
            }
        }

        for declared in &self.match_types {
            let name = declared.messages.name;
            let [input, reply, entity, summary] = declared.messages.names();
            let event = declared.event.rsplit("::").next().unwrap_or(declared.event);
            for (role, message) in [("input", input), ("reply", reply), ("entity", entity)] {
                add(Kind::Match, name, role, message, Readers::Clients);
            }
            for (role, message) in [("summary", summary), ("event", event)] {
                add(Kind::Match, name, role, message, Readers::Storage);
            }
        }
        Some(game)
    }
}

fn hook(setup: &Setup, game: String, definition: Definition) -> Result<LifecycleHook> {
    let accepted = setup.parts.common.config.accept.clone();
    let check = Arc::new(Check { game, definition, accepted, db: setup.db()?, table: setup.table()? });

    Ok(Arc::new(move |_| {
        let check = check.clone();
        Box::pin(async move {
            for note in check.db.run(|tx| check.run(tx)).await? {
                tracing::warn!("this build returns to earlier messages: {note}");
            }
            Ok(())
        })
    }))
}

impl Check {
    /// Stores the meanings of this build, and returns the plan's notes.
    fn run(&self, tx: &mut tables::Tx) -> Result<Vec<String>> {
        let refused =
            |why: String| Error::framework(&code::EXCEPTION, format!("this build is refused: {why}"));
        let stored = self.table.get(tx, &self.game)?.unwrap_or_default();
        let meanings = Meanings::from_json(&stored.json).map_err(refused)?;

        // A provider of the running build must be able to restart during a rollout.
        let context = Context { meanings, allows_returns: true, ..Context::default() };
        let plan = release::plan(&Definition::default(), &self.definition, context);
        if !plan.refusals.is_empty() {
            return Err(refused(plan.refusals.join("\n")));
        }
        let remedy = |names: &[&str]| format!("to go on, set provider.accept = {names:?}");
        if let Some(why) = Harm::unaccepted(&plan.harms, &self.accepted, remedy) {
            return Err(refused(why));
        }

        let json = plan.meanings.to_json();
        if json != stored.json {
            self.table.put(tx, &self.game, StoredMeanings { json })?;
        }
        Ok(plan.notes)
    }
}
