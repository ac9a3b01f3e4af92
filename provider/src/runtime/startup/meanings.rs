//! Plans the release of a game's Rust modules, which is the start of a new build: it compares their messages with those of
//! all earlier builds. A publication does the same for scripts, and the storage for records.

use prost::Message;
use release::{Context, Definition, Harm, Kind, Meanings, Plan, Purpose, Readers};
use tables::backend::BackendError;
use tables::{Backend, Db, Key, Record, Table};
use tokio_util::sync::CancellationToken;

use super::start::Builder;
use crate::records::RETRY_DELAY;
use crate::runtime::building::parts::Parts;
use crate::runtime::building::setup::Setup;
use crate::shared::error::Error;
use crate::shared::start_error::StartError;

/// The [`Meanings`] of a game's builds, by the game's name.
#[derive(Clone, PartialEq, Message, Record)]
#[record(crate = "tables", table = "_build_meanings", id = 0xF000_00A6, key = String, durability = "sync")]
struct StoredMeanings {
    #[prost(string, tag = "1")]
    json: String,
}

/// The messages of one build.
pub(crate) struct Build {
    game: String,
    definition: Definition,
}

/// A build whose table is open.
pub(super) struct Check {
    build: Build,
    db: Db,
    table: Table<String, StoredMeanings>,
}

impl Builder {
    /// Returns `None` unless the game has given its descriptors. A developer changes messages freely.
    pub(super) fn describe_build(&self) -> Option<Build> {
        let definition = self.definition().filter(|_| !self.game.is_development)?;
        Some(Build { game: self.name.clone(), definition })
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

impl Build {
    /// Call it after the modules are built. A game without records has nowhere to remember its builds.
    pub(super) fn open(self, setup: &Setup) -> Result<Option<Check>, StartError> {
        let Some(db) = setup.parts.common.db.get().cloned() else { return Ok(None) };
        let failed = |error: Error| StartError::Module { name: "with the game", why: error.to_string() };
        Ok(Some(Check { build: self, db, table: setup.table().map_err(failed)? }))
    }

    fn plan(&self, stored: &StoredMeanings) -> Result<Plan, String> {
        let meanings = Meanings::from_json(&stored.json)?;
        let context = Context { meanings, purpose: Purpose::Start, ..Context::default() };
        Ok(release::plan(&Definition::default(), &self.definition, context))
    }
}

impl Check {
    /// Fails if the plan has a refusal, or a harm that is not accepted. It reads the storage itself, because a start does
    /// not wait for the global cache.
    pub(super) async fn run(self, parts: &Parts, cancel: &CancellationToken) -> Result<(), StartError> {
        let Some(storage) = parts.records.get().and_then(|records| records.backend().upgrade()) else {
            return Ok(());
        };
        let stored = cancel.run_until_cancelled(self.read(&*storage)).await.ok_or(StartError::Stopped)?;

        let refused = |why: String| StartError::Schema(format!("this build is refused: {why}"));
        let plan = self.build.plan(&stored).map_err(refused)?;
        if !plan.refusals.is_empty() {
            return Err(refused(plan.refusals.join("\n")));
        }
        let remedy = |names: &[&str]| format!("to go on, set provider.accept = {names:?}");
        if let Some(why) = Harm::unaccepted(&plan.harms, &parts.common.config.accept, remedy) {
            return Err(refused(why));
        }

        for note in &plan.notes {
            tracing::warn!("this build returns to earlier messages: {note}");
        }
        if plan.meanings.to_json() != stored.json {
            parts.common.pool().spawn(parts.gateways.goodbye.clone().run_until_cancelled_owned(self.store()));
        }
        Ok(())
    }

    /// Waits for the storage, as the registration of the tables does.
    async fn read(&self, storage: &dyn Backend) -> StoredMeanings {
        let mut key = Vec::new();
        Key::encode(&self.build.game, &mut key);

        let mut has_warned = false;
        loop {
            let loaded: Result<_, BackendError> = storage.load(StoredMeanings::ID, &key).await;
            match loaded {
                Ok(row) => return row.and_then(|row| Message::decode(row.value).ok()).unwrap_or_default(),
                Err(error) if !has_warned => {
                    tracing::warn!(%error, "failed to read the earlier builds; retrying")
                }
                Err(_) => {}
            }
            has_warned = true;
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Adds the meanings of this build as soon as the records are available, which the provider's status reports.
    async fn store(self) {
        let add = |tx: &mut tables::Tx| {
            let stored = self.table.get(tx, &self.build.game)?.unwrap_or_default();
            let Ok(plan) = self.build.plan(&stored) else { return Ok(()) };
            self.table.put(tx, &self.build.game, StoredMeanings { json: plan.meanings.to_json() })
        };
        while self.db.run::<(), tables::Error>(add).await.is_err() {
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }
}
