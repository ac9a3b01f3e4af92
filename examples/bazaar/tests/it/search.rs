//! The search of the bazaar's offers.

use linkstead::testing::{Cluster, Result, simulated};
use linkstead_bazaar::Market;
use linkstead_bazaar::messages::Search;
use linkstead_bazaar::records::Offer;
use linkstead_bazaar::rules::KINDS;

#[simulated]
async fn offers_are_found_by_kind_and_price() -> Result {
    let cluster = Cluster::builder(linkstead_bazaar::provider).providers(2).start().await?;
    for number in 0..60 {
        let offer = Offer { kind: KINDS[number as usize % 2].to_owned(), count: 1, price: 60 - number };
        cluster.put_record(("bob".to_owned(), number), offer).await?;
    }
    let ann = cluster.player("ann").await?;
    let search = |cursor| Search { kind: KINDS[0].to_owned(), price_max: 50, cursor };
    let first = ann.request(Market::SEARCH, search(String::new())).await?;
    let second = ann.request(Market::SEARCH, search(first.next)).await?;
    let prices: Vec<_> = first.offers.iter().chain(&second.offers).map(|offer| offer.price).collect();
    assert_eq!(prices, Vec::from_iter((2..=50).step_by(2)));
    assert_eq!(second.next, "");
    Ok(())
}
