//! An example of records and transactions: accounts with coins, bags with items, and a market. The two
//! players of a trade are usually on different providers, which share the same tables.
//!
//! | module | contents |
//! |---|---|
//! | [`messages`] | client protocol messages |
//! | [`codes`] | error codes |
//! | [`records`] | stored records |
//! | [`rules`] | game rules: no I/O, tested without a network |
//! | [`store`] | tables |
//! | [`bank`] | module `Bank`: enter, open, balance, transfer |
//! | [`market`] | module `Market`: offer, take, withdraw, list |
//! | [`post`] | module `Post`: send, parcel, and the delivery saga |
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
pub mod store;

pub use bank::Bank;
pub use bots::bots;
pub use market::Market;
pub use post::Post;
pub use store::Store;

/// Builds the bazaar's provider. Providers that share a storage must also share a global cache:
/// `records.arbiter = "directory"`.
pub fn provider() -> linkstead::Builder {
    // The modules are constructed in order on one thread and share one store.
    let made = std::sync::Arc::new(std::sync::OnceLock::<Store>::new());
    let [banks, markets, posts] = [made.clone(), made.clone(), made];
    linkstead::provider("bazaar")
        .descriptors(messages::DESCRIPTORS)
        .module(move |setup| Ok(Bank(shared(&banks, setup)?)))
        .module(move |setup| Ok(Market(shared(&markets, setup)?)))
        .module(move |setup| Post::open(setup, shared(&posts, setup)?))
}

fn shared(made: &std::sync::OnceLock<Store>, setup: &linkstead::Setup) -> linkstead::Result<Store> {
    if let Some(store) = made.get() {
        return Ok(store.clone());
    }
    let store = Store::open(setup)?;
    Ok(made.get_or_init(|| store).clone())
}

#[deprecated(note = "renamed to `bots`")]
#[doc(hidden)]
pub use self::bots as regular;
