//! The call of a script that has reached the kit or matchmaking. A hook that those run enters the same VM again, and so
//! has that call's version and its edits.

use rquickjs::Ctx;
use scoped_tls_hkt::scoped_thread_local;

use crate::provider::Version;
use crate::vm::Vm;

#[derive(Clone, Copy)]
pub(crate) struct Caller<'a> {
    pub version: &'a Version,
    pub vm: &'a Vm,
    pub context: &'a dyn OpenContext,
}

/// Hides the engine's lifetime, which the thread-local variable cannot name.
pub(crate) trait OpenContext {
    fn with(&self, work: &mut dyn for<'js> FnMut(&Ctx<'js>));
}

scoped_thread_local!(static CALLER: for<'a> Caller<'a>);

impl Caller<'_> {
    /// Runs `work`, whose hooks have this caller.
    pub fn enter<T>(self, work: impl FnOnce() -> T) -> T {
        CALLER.set(self, work)
    }

    pub fn exists() -> bool {
        CALLER.is_set()
    }

    pub fn with<T>(work: impl FnOnce(Caller<'_>) -> T) -> T {
        CALLER.with(work)
    }

    pub fn version() -> Option<Version> {
        Self::exists().then(|| Self::with(|caller| caller.version.clone()))
    }

    pub fn in_context<T>(self, work: impl for<'js> FnOnce(&Ctx<'js>) -> T) -> T {
        let mut work = Some(work);
        let mut result = None;
        self.context.with(&mut |ctx| result = work.take().map(|work| work(ctx)));
        result.expect("`with` calls its function")
    }
}

impl OpenContext for Ctx<'_> {
    fn with(&self, work: &mut dyn for<'js> FnMut(&Ctx<'js>)) {
        work(self);
    }
}
