//! Views that read a page of an index.

use std::collections::BTreeMap;
use std::time::Duration;

use linkstead::code;
use linkstead::prelude::*;
use linkstead::testing::{self, Cluster, Player, expect_value, simulated};
use tokio::time::timeout;

use super::{Runs, game, player_at};

const SECOND: Duration = Duration::from_secs(1);
const PAGE: usize = 3;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "listing", id = 10, key = u64, index(by_price: item, price))]
struct Listing {
    #[prost(uint64, tag = "1")]
    id: u64,
    #[prost(uint32, tag = "2")]
    item: u32,
    /// 0 removes the listing.
    #[prost(uint32, tag = "3")]
    price: u32,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Search {
    #[prost(string, tag = "1")]
    cursor: String,
    #[prost(bool, tag = "2")]
    is_reversed: bool,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Page {
    #[prost(message, repeated, tag = "1")]
    listings: Vec<Listing>,
    #[prost(string, tag = "2")]
    next: String,
}

impl Page {
    fn prices(&self) -> Vec<u32> {
        self.listings.iter().map(|listing| listing.price).collect()
    }
}

struct Auction(Table<u64, Listing>);

#[module(id = 42, choice = "hash_account", movable)]
impl Auction {
    /// The listings of item 1.
    #[view]
    fn search(&self, tx: &mut DbTx, search: Search) -> Result<Page> {
        let query = self.0.query(Listing::BY_PRICE).equal(&(1,)).after(&search.cursor);
        let query = if search.is_reversed { query.reverse() } else { query };
        let page = query.live_page(tx, PAGE)?;
        let listings = page.records.iter().map(|(_, listing)| Listing::clone(listing)).collect();
        Ok(Page { listings, next: page.next.unwrap_or_default() })
    }

    #[view]
    fn pages(&self, tx: &mut DbTx, count: u32) -> Result<()> {
        for item in 0..count {
            self.0.query(Listing::BY_PRICE).equal(&(item,)).live_page(tx, PAGE)?;
        }
        Ok(())
    }

    #[handler]
    async fn offer(&self, tx: &mut Tx, listing: Listing) -> Result<()> {
        match listing.price {
            0 => drop(self.0.remove(tx, &listing.id)?),
            _ => self.0.put(tx, &listing.id, listing.clone())?,
        }
        Ok(())
    }
}

/// A buyer and a seller at different providers. Item 1 has the listings 1 to 4, at 10 to 40.
struct Market {
    cluster: Cluster,
    buyer: Player,
    seller: Player,
}

impl Market {
    async fn start(configure: fn(Builder) -> Builder) -> testing::Result<Self> {
        let game = move || configure(game(Runs::default()).module(|setup| Ok(Auction(setup.table()?))));
        let cluster = Cluster::builder(game).providers(2).start().await?;
        for id in 1..=4 {
            cluster.put_record(id, Listing { id, item: 1, price: 10 * id as u32 }).await?;
        }
        let buyer = player_at(&cluster, 1, "buyer").await?;
        let seller = player_at(&cluster, 0, "seller").await?;
        Ok(Self { cluster, buyer, seller })
    }

    async fn offer(&self, id: u64, item: u32, price: u32) -> testing::Result {
        Ok(self.seller.request(Auction::OFFER, Listing { id, item, price }).await?)
    }
}

/// Each change gives one update, without a short page in between. Only a new record waits for the poll.
#[simulated]
async fn page_follows_the_writes_of_another_provider() -> testing::Result {
    let market = Market::start(|game| game).await?;
    let mut page = market.buyer.subscribe(Auction::SEARCH, Search::default()).await?;
    assert_eq!(page.current()?.prices(), [10, 20, 30]);
    for (id, item, price, expected, within) in [
        (5, 1, 15, &[10, 15, 20][..], 2 * SECOND),
        (1, 1, 17, &[15, 17, 20], SECOND / 4),
        (5, 1, 0, &[17, 20, 30], SECOND / 4),
        (2, 1, 99, &[17, 30, 40], SECOND / 4),
        (3, 2, 30, &[17, 40, 99], SECOND / 4),
        (4, 1, 0, &[17, 99], SECOND / 4),
    ] {
        market.offer(id, item, price).await?;
        assert_eq!(timeout(within, page.changed()).await??.prices(), expected);
    }
    Ok(())
}

#[simulated]
async fn first_page_has_every_durable_commit() -> testing::Result {
    let market = Market::start(|game| game).await?;
    let _shared = market.buyer.subscribe(Auction::SEARCH, Search::default()).await?;
    market.cluster.put_record(5u64, Listing { id: 5, item: 1, price: 5 }).await?;
    let page = market.buyer.subscribe(Auction::SEARCH, Search::default()).await?;
    assert_eq!(page.current()?.prices(), [5, 10, 20]);
    Ok(())
}

#[simulated]
async fn cursor_continues_in_both_directions() -> testing::Result {
    let market = Market::start(|game| game).await?;
    for (is_reversed, expected) in [(false, [10, 20, 30, 40]), (true, [40, 30, 20, 10])] {
        let search = |cursor: &str| {
            market.buyer.request(Auction::SEARCH, Search { cursor: cursor.to_owned(), is_reversed })
        };
        let first = search("").await?;
        let second = search(&first.next).await?;
        assert_eq!([first.prices(), second.prices()].concat(), expected);
        assert_eq!(second.next, "");
        assert_eq!(search("damaged").await.unwrap_err().code(), Some(&code::INVALID_VALUE));
    }
    Ok(())
}

#[simulated]
async fn page_stays_ordered_and_converges_under_writes() -> testing::Result {
    let market = Market::start(Builder::dependent_records).await?;
    let mut page = market.buyer.subscribe(Auction::SEARCH, Search::default()).await?;
    let mut model = BTreeMap::new();
    for step in 0..600 {
        let [id, item, price, writer, ..] = base::hash::mix(step).to_le_bytes();
        let listing = Listing { id: (id % 12).into(), item: (item % 2).into(), price: (price % 9).into() };
        model.insert(listing.id, listing.clone());
        let writer = if writer % 2 == 0 { &market.buyer } else { &market.seller };
        writer.request(Auction::OFFER, listing).await?;

        let seen = page.current()?.listings;
        assert!(seen.len() <= PAGE && seen.iter().all(|listing| listing.item == 1), "{seen:?}");
        assert!(seen.is_sorted_by(|one, next| (one.price, one.id) < (next.price, next.id)), "{seen:?}");
    }

    let mut expected: Vec<_> = model.into_values().filter(|it| it.item == 1 && it.price > 0).collect();
    expected.sort_by_key(|listing| listing.price);
    expect_value(&mut page, |page| page.listings == expected[..PAGE]).await.map(drop)
}

#[simulated]
async fn page_survives_an_outage_of_the_storage() -> testing::Result {
    let market = Market::start(|game| game).await?;
    let mut page = market.buyer.subscribe(Auction::SEARCH, Search::default()).await?;
    market.cluster.pause_database();
    assert!(timeout(30 * SECOND, page.changed()).await.is_err());

    market.cluster.resume_database();
    market.cluster.put_record(5u64, Listing { id: 5, item: 1, price: 5 }).await?;
    expect_value(&mut page, |page| page.prices() == [5, 10, 20]).await.map(drop)
}

#[simulated]
async fn live_page_needs_a_view_with_few_pages() -> testing::Result {
    let market = Market::start(|game| game).await?;
    market.buyer.request(Auction::PAGES, 8).await?;
    assert_eq!(market.buyer.request(Auction::PAGES, 9).await.unwrap_err().code(), Some(&code::EXCEPTION));

    let listings = market.cluster.table::<Listing>()?;
    let outside = market.cluster.db()?.run(|tx| listings.query(Listing::BY_PRICE).live_page(tx, 1)).await;
    assert!(outside.unwrap_err().to_string().contains("only in a view"));
    Ok(())
}
