//! The hooks of a binding's test kit. Only a provider that `dev --test-kit-port` has started offers them.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use node::task::Boxed;

use crate::api::cx::Cx;
use crate::runtime::building::parts::Parts;
use crate::runtime::building::setup::Setup;
use crate::shared::error::Result;

/// The controls of a provider under a test.
#[doc(hidden)]
#[derive(Clone)]
pub struct TestKit {
    /// The port of the test's HTTP server on loopback.
    pub port: u16,
    parts: Arc<Parts>,
    cx: Cx,
}

impl Setup {
    /// Returns the port of the test that has started this provider.
    #[doc(hidden)]
    pub fn test_kit_port(&self) -> Option<u16> {
        self.parts.common.game.test_kit_port
    }

    /// Returns `None` unless a test has started this provider.
    #[doc(hidden)]
    pub fn test_kit(&self) -> Option<TestKit> {
        Some(TestKit { port: self.test_kit_port()?, parts: self.parts.clone(), cx: self.cx() })
    }
}

impl TestKit {
    /// Adds HTTP routes. Call it during the provider's start.
    pub fn add_routes(&self, added: Router) {
        let mut routes = self.parts.routes.lock();
        *routes = Some(routes.take().unwrap_or_default().merge(added));
    }

    /// Moves the game clock, and then runs the timers, schedules and delayed removals that are due.
    pub fn advance(&self, by: Duration) -> Boxed<'_, Result<()>> {
        Box::pin(async move {
            self.parts.common.game.clock.advance(by);
            let Some(db) = self.parts.common.db.get() else { return Ok(()) };

            self.parts.timers.fire_due(&self.cx).await?;
            db.remove_due().await?;
            Ok(())
        })
    }
}
