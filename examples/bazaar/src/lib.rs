//! An example of records and transactions: accounts with coins, bags with items, and a market. The two
//! players of a trade are usually on different providers, which share the same tables.
//!
//! | module | contents |
//! |---|---|
//! | [`messages`] | client protocol messages |
//! | [`codes`] | error codes |
//! | [`records`] | stored records |
//! | [`rules`] | game rules: no I/O, tested without a network |
//! | [`settings`] | the `[game]` section of the configuration |
//! | [`store`] | tables |
//! | [`bank`] | module `Bank`: enter, open, balance, transfer, and the view `wallet` |
//! | [`market`] | module `Market`: offer, take, withdraw, list, search, and the view `prices` |
//! | [`post`] | module `Post`: send, parcel, and the delivery saga |
//! | `treasury` | the game-master functions of `Bank`: grant, payout, confiscate |
//! | [`audit`] | checks that coins and items are conserved |
//! | [`ledger`] | the bots' shared record of trades |
//! | [`mod@bots`] | load-test bots |

pub mod audit;
pub mod bank;
pub mod bots;
pub mod codes;
pub mod ledger;
pub mod market;
pub mod messages;
pub mod post;
pub mod records;
pub mod rules;
pub mod settings;
pub mod store;
mod treasury;

pub use bank::Bank;
pub use bots::bots;
pub use market::Market;
pub use post::Post;
pub use store::Store;

/// Builds the bazaar's provider. Providers that share a storage must also share a global cache:
/// `records.global_cache = "service_manager"`.
pub fn provider() -> linkstead::Builder {
    linkstead::provider("bazaar")
        .descriptors(messages::DESCRIPTORS)
        .settings::<settings::Settings>("game")
        .module(|setup| Store::open(setup).map(Bank))
        .module(|setup| Store::open(setup).map(Market))
        .module(|setup| Post::open(setup, Store::open(setup)?))
        .bots(bots)
        .invariant("coins and items are conserved", async |records| {
            let audit = audit::audit(records.storage()).await.map_err(|error| error.to_string())?;
            records.check(audit.holds(), audit.wrong.join("; "))?;
            records.check(audit.parcels == 0, format!("{} parcels have not arrived", audit.parcels))
        })
}
