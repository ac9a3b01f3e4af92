//! The page that `dev` serves.

use std::net::SocketAddr;

use axum::Router;
use axum::routing::get;

use crate::dispatch::table::Table;
use crate::runtime::handle::Status;
use crate::runtime::start::Builder;

/// The description of a game.
pub(crate) struct Playground {
    protocols: String,
}

impl Playground {
    pub(crate) fn new(game: &Builder) -> Self {
        Self { protocols: Table::lock(&game.modules).join("\n") }
    }

    /// Returns the page's routes.
    pub(crate) fn router(self, _gateways: &[SocketAddr], _provider: Status) -> Router {
        Router::new().route("/", get(self.protocols))
    }
}
