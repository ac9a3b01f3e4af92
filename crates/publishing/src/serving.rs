//! The versions of the code that one provider serves. It prepares a version when it votes, so that the gateways can route
//! to it before the head changes, and activates it before the first transaction that sees that head.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use game_data::Data;
use tokio::sync::{Mutex, Notify};
use tokio::time::Instant;
use wire::code;

use crate::error::{Error, Result};
use crate::follow::LOG_TARGET;
use crate::provider::Conflicts;
use crate::subject::{Loaded, Subject};

/// How often a provider asks whether its pending version can still become current.
const PENDING_POLL: Duration = Duration::from_secs(1);
/// The longest time from the votes on a version to its commit, which is that of an operator's call.
const PENDING_LIFETIME: Duration = Duration::from_mins(2);
/// An index that takes longer than that makes the publication fail. The operator has this long after it to publish again.
const BUILT_LIFETIME: Duration = Duration::from_hours(1);
/// A build never ends if another provider has dropped the version.
const BUILD_TIME_MAX: Duration = Duration::from_hours(24);

#[derive(Default)]
pub(crate) struct Serving {
    state: Mutex<State>,
    has_voted: Notify,
}

#[derive(Default)]
struct State {
    active: Option<Arc<Loaded>>,
    pending: Option<Pending>,
    /// The hash of a current version that this provider cannot serve, and the cause.
    refusal: Option<(String, Error)>,
}

/// A prepared version that is not current.
#[derive(Clone)]
struct Pending {
    version: Arc<Loaded>,
    /// The round of the votes, or 0.
    round: u64,
    prepared: Instant,
    expires: Instant,
}

impl Subject {
    pub(crate) fn has_code(&self) -> bool {
        self.files().is_ok_and(|files| files.schema.has_code())
    }

    /// Makes this provider able to serve a version beside the current one. `round` is that of its votes, or 0.
    pub(crate) async fn prepare(
        self: &Arc<Self>,
        version: &Arc<Loaded>,
        conflicts: Conflicts,
        round: u64,
    ) -> Result<()> {
        let Some(data) = version.data().filter(|_| self.has_code()) else { return Ok(()) };
        let mut state = self.serving.state.lock().await;
        if state.active.as_ref().is_some_and(|active| active.is_same(version)) {
            return Ok(());
        }

        // The earlier one may have another index of the same name.
        if state.pending.as_ref().is_some_and(|pending| !pending.version.is_same(version)) {
            self.drop_pending(&mut state).await?;
        }

        let prepared = Instant::now();
        state.pending =
            Some(Pending { version: version.clone(), round, prepared, expires: prepared + PENDING_LIFETIME });
        state.refusal = None;

        let game = &self.provider.game;
        let mut result = game.prepare(data, conflicts).await;
        if result.is_ok() {
            result = game.offer().await;
        }
        if result.is_err() {
            // It is not prepared, even if it has become current meanwhile.
            state.pending = None;
            self.drop_pending(&mut state).await?;
        }
        self.serving.has_voted.notify_one();
        result
    }

    /// Activates the current version, unless it is active, and returns it.
    pub(crate) async fn serve_current(self: &Arc<Self>) -> Result<Arc<Loaded>> {
        let mut state = self.serving.state.lock().await;
        let current = self.load_head().await?;
        if current.is_active.load(Ordering::Acquire) {
            return Ok(current);
        }

        self.activate(&mut state, &current).await?;
        // A provider that starts may vote before it has seen the current version.
        if let Some(data) = state.pending.as_ref().and_then(|pending| pending.version.data()) {
            let prepared = self.provider.game.prepare(data, Conflicts::Skip).await;
            state.pending.take_if(|_| prepared.is_err());
        }
        Ok(current)
    }

    /// Call it under the lock, so that an earlier version is never activated after a later one.
    async fn load_head(self: &Arc<Self>) -> Result<Arc<Loaded>> {
        self.load(&self.read_head().await?).await
    }

    async fn read_head(&self) -> Result<String> {
        let head = self.transact(|tx| Ok(self.heads.get(tx, &self.name)?)).await?;
        Ok(head.unwrap_or_default().hash.clone())
    }

    async fn activate(&self, state: &mut State, current: &Arc<Loaded>) -> Result<()> {
        let hash = current.bundle.hash();
        if let Some((_, error)) = state.refusal.as_ref().filter(|(refused, _)| refused == hash) {
            return Err(error.clone());
        }
        let Ok(data) = current.value.clone().downcast::<Data>() else { return Ok(()) };

        let game = &self.provider.game;
        let was_pending = state.pending.take_if(|pending| pending.version.is_same(current)).is_some();
        let was_active = state.active.as_ref().is_some_and(|active| active.is_same(current));
        let mut result = Ok(());
        if !was_pending && !was_active {
            result = game.prepare(&data, Conflicts::Skip).await;
            // That may have taken long, and the work of a replaced version must not start.
            if result.is_ok() && self.read_head().await? != hash {
                return Err(Error::framework(&code::BUSY, "another version has become current"));
            }
        }
        if let Err(error) = result.and_then(|()| game.activate(&data)) {
            state.refusal = error.is_permanent().then(|| (hash.to_owned(), error.clone()));
            return Err(error);
        }

        if let Some(previous) = state.active.replace(current.clone()) {
            previous.is_active.store(Arc::ptr_eq(&previous, current), Ordering::Release);
            // Freeing a large bundle takes long.
            node::task::spawn_blocking(move || drop(previous));
        }
        current.is_active.store(true, Ordering::Release);
        Ok(())
    }

    /// An activation drops all that only the pending version needs.
    async fn drop_pending(self: &Arc<Self>, state: &mut State) -> Result<()> {
        let mut result = Ok(());
        if state.active.is_some() {
            result = async { self.activate(state, &self.load_head().await?).await }.await;
        }

        // The task that follows the head reports a current version that this provider refuses.
        if result.as_ref().is_err_and(|error| !error.is_permanent()) {
            return result;
        }
        state.pending = None;
        Ok(())
    }

    pub(crate) async fn drop_withdrawn(self: &Arc<Self>, hash: &str) -> Result<()> {
        let mut state = self.serving.state.lock().await;
        if state.pending.as_ref().is_some_and(|pending| pending.version.bundle.hash() == hash) {
            self.drop_pending(&mut state).await?;
        }
        Ok(())
    }

    /// Drops each version that this provider has voted on, and that has not become current.
    pub(crate) async fn drop_abandoned_versions(self: Arc<Self>) {
        loop {
            self.serving.has_voted.notified().await;
            loop {
                tokio::time::sleep(PENDING_POLL).await;
                let review = self.persist("drop a version that was not published", || self.review_pending());
                if !review.await.is_ok_and(|is_pending| is_pending) {
                    break;
                }
            }
        }
    }

    /// Returns whether a version is still pending.
    async fn review_pending(self: &Arc<Self>) -> Result<bool> {
        // Without the lock, for which requests may wait.
        let Some(seen) = self.serving.state.lock().await.pending.clone() else { return Ok(false) };
        // A refusal is logged and withdraws the version. After another failure the version must still expire.
        let is_building = matches!(self.supervise_build(&seen.version).await, Ok(Some(_)));
        let is_refused = self.was_refused(seen.round).await?;

        let mut state = self.serving.state.lock().await;
        let Some(pending) = state.pending.as_mut().filter(|pending| pending.prepared == seen.prepared) else {
            return Ok(state.pending.is_some());
        };

        let now = Instant::now();
        let age = now - pending.prepared;
        if is_building && age >= PENDING_LIFETIME / 4 && age < BUILD_TIME_MAX {
            pending.expires = now + BUILT_LIFETIME;
        }
        if is_refused || now >= pending.expires {
            self.drop_pending(&mut state).await?;
        }
        Ok(state.pending.is_some())
    }

    /// Serves the open matches of the types that the current version lacks.
    pub(crate) async fn host_earlier_matches(self: &Arc<Self>) -> Result<()> {
        for (module, hash) in self.provider.game.unhosted_matches().await? {
            let hosted = async {
                let version = self.version_for_code(&hash).await?;
                let Some(data) = version.data() else { return Ok(()) };
                let _alone = self.serving.state.lock().await;
                self.provider.game.host_matches(data, module).await
            };
            match hosted.await {
                Err(error) if !error.is_permanent() => return Err(error),
                // Its type may be one in Rust, which other providers have.
                Err(error) => {
                    tracing::info!(target: LOG_TARGET, module, "this provider does not host the open matches of a type: {error}")
                }
                Ok(()) => {}
            }
        }
        Ok(())
    }
}

impl Loaded {
    fn is_same(&self, other: &Self) -> bool {
        self.bundle.hash() == other.bundle.hash()
    }
}
