//! The benchmark's game. Each workload adds its own module.

use std::ffi::OsStr;

use linkstead::{Builder, Cx, Result, module};

use super::maps::Bags;
use super::offers::Offers;

/// The program name that makes this binary a provider.
pub const PROVIDER: &str = "query-provider";
/// The later versions of the game, which add an index or a migration.
pub const INDEXED: &str = "query-provider-indexed";
pub const MIGRATING: &str = "query-provider-migrating";
pub const MODULE: &str = "Home";

/// Binds a session to a provider.
pub struct Home {
    server_id: u32,
}

#[module(id = 930, choice = "hash_account")]
impl Home {
    #[handler]
    async fn server_id(&self, _cx: &Cx, _request: ()) -> Result<u32> {
        Ok(self.server_id)
    }
}

/// Returns the provider that has this program name.
pub fn provider(program: &OsStr) -> Option<Builder> {
    let home = || {
        linkstead::provider("query")
            .module(|setup| Ok(Home { server_id: setup.server_id().0 }))
            .module(Bags::open)
    };
    match program.to_str()? {
        PROVIDER => Some(home().module(Offers::plain)),
        INDEXED => Some(home().module(Offers::indexed)),
        MIGRATING => Some(home().module(Offers::migrating)),
        _ => None,
    }
}
