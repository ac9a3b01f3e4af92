//! The HTTP routes of a binding, behind those in Rust. A game without any route has no port, so the first one opens it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::Router;
use axum::extract::Request;
use node::config::BadSetting;
use node::lock::Mutex;
use tower::ServiceExt;

use crate::shared::lock_order;

/// Binds the port, and serves the routes there.
pub(crate) type OpenPort = Box<dyn Fn() -> Result<(), BadSetting> + Send>;

pub(crate) struct Routes {
    fallback: Router,
    /// Whether the current or the pending version has a route.
    is_used: Arc<AtomicBool>,
    port: Mutex<Port, { lock_order::VERSIONS }>,
}

#[derive(Default)]
struct Port {
    is_needed: bool,
    /// Set while the launcher has left it closed.
    open: Option<OpenPort>,
}

impl Routes {
    pub fn new(fallback: Router) -> Self {
        Self { fallback, is_used: Arc::default(), port: Mutex::default() }
    }

    /// Adds them to the routes in Rust, whose own fallback applies while the scripts have no route.
    pub fn behind(&self, in_rust: Router) -> Router {
        let both = in_rust.clone().reset_fallback().merge(self.fallback.clone());
        let is_used = self.is_used.clone();
        Router::new().fallback(async move |request: Request| {
            let router = if is_used.load(Ordering::Acquire) { both } else { in_rust };
            router.oneshot(request).await
        })
    }

    /// Leaves the port to the first version with a route. Returns false if there has been one.
    pub fn open_later(&self, open: OpenPort) -> bool {
        let mut port = self.port.lock();
        if !port.is_needed {
            port.open = Some(open);
        }
        !port.is_needed
    }

    /// Call it for a version with a route, before that is current.
    pub(super) fn open_port(&self) -> Result<(), BadSetting> {
        self.is_used.store(true, Ordering::Release);
        let mut port = self.port.lock();
        port.is_needed = true;
        if let Some(open) = &port.open {
            open()?;
        }
        port.open = None;
        Ok(())
    }

    pub(super) fn activate(&self, has_routes: bool) -> Result<(), BadSetting> {
        self.is_used.store(has_routes, Ordering::Release);
        if has_routes { self.open_port() } else { Ok(()) }
    }
}
