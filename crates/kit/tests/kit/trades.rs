//! The postings of a trade whose goods change.

use linkstead::testing::Result;
use linkstead_kit::economy::{LedgerError, TradeRequests, WalletRequests};
use linkstead_kit::messages::*;

use crate::economy::{audit, gems, grant, wallet};
use crate::world::*;

#[tokio::test]
async fn put_posts_only_the_differences() -> Result {
    let world = World::open(&[]).await?;
    let [player, partner] = world.players().await?;
    let sword = grant(&world, &player, Goods::new("sword", 1).with_data("rusty")).await?.goods.remove(0);
    grant(&world, &player, gems(9)).await?;
    let trade = player.request(TradeRequests::BEGIN, id(&partner)).await?;
    let put_all = |goods: &[Goods]| {
        let request = goods.iter().cloned().fold(PutGoods::default().with_id(trade.id), PutGoods::with_goods);
        player.request(TradeRequests::PUT, request)
    };
    put_all(&[gems(2), gems(3), sword.clone()]).await?;
    let same = put_all(&[sword.clone().with_data("legendary"), gems(5)]).await?;
    assert_eq!(same.sides[0].goods, [sword.clone(), gems(5)]);
    refused(put_all(&[sword.clone(), sword.clone()]).await, LedgerError::ItemNotOwned);
    refused(put_all(&[gems(5), gems(0)]).await, LedgerError::InvalidGoods);
    refused(put_all(&[gems(6), gems(u64::MAX)]).await, LedgerError::Overflow);
    refused(put_all(&[gems(10)]).await, LedgerError::InsufficientFunds);
    put_all(&[gems(9)]).await?;
    put_all(&[gems(7)]).await?;
    let changes = player.request(WalletRequests::HISTORY, empty()).await?.changes;
    let changes = changes.iter().rev().skip(2).map(|it| format!("{} {}", it.amount, it.asset));
    assert_eq!(changes.collect::<Vec<_>>(), ["-5 gems", "-1 sword", "1 sword", "-4 gems", "2 gems"]);
    player.request(TradeRequests::CANCEL, TradeId::default().with_id(trade.id)).await?;
    assert_eq!(wallet(&player).await?, "9 gems, 1 sword");
    audit(&world).await.map(drop)
}
