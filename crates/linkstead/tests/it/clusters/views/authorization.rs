//! Subscribers are authorised when they subscribe, and for as long as they stay.

use linkstead::prelude::*;
use linkstead::requests::{Interceptor, Protocol};
use linkstead::testing::{self, Cluster, expect_ended, simulated};

use super::{MEMBERS, Refusal, Runs, Town, board, game, player_at, start};

/// One transaction on another provider removes Bob and writes a secret.
#[simulated]
async fn a_removed_member_does_not_see_the_next_value() -> testing::Result {
    let (cluster, _) = start(2).await?;
    let ann = player_at(&cluster, 1, "ann").await?;
    let bob = player_at(&cluster, 1, "bob").await?;
    let boards = cluster.table()?;
    for (view, id) in [(Town::SECRET, 1), (Town::OWN_SECRET, 2)] {
        assert!(bob.subscribe(view, id).await.unwrap_err().is(Refusal::NotMember));
        assert!(bob.request(view, id).await.unwrap_err().is(Refusal::NotMember));
        cluster.put_record(MEMBERS, board(&[ann.account(), bob.account()])).await?;
        let mut stays = ann.subscribe(view, id).await?;
        let mut leaves = bob.subscribe(view, id).await?;
        let remove = |tx: &mut DbTx| {
            boards.put(tx, &MEMBERS, board(&[ann.account()]))?;
            boards.put(tx, &id, board(&["secret"]))
        };
        cluster.db()?.run(remove).await?;
        let error = leaves.changed().await.unwrap_err();
        assert!(error.is(Refusal::NotMember) && error.to_string().contains("NOT_MEMBER"), "{error}");
        assert_eq!(stays.changed().await?, board(&["secret"]));
    }
    Ok(())
}

#[simulated]
async fn each_update_and_each_revocation_is_checked() -> testing::Result {
    let (cluster, runs) = start(1).await?;
    cluster.put_record(MEMBERS, board(&["ann", "bob"])).await?;
    let mut ann = cluster.player("ann").await?.subscribe(Town::SECRET, 1).await?;
    let mut bob = cluster.player("bob").await?.subscribe(Town::SECRET, 1).await?;
    let before = runs.of("is_member");
    cluster.put_record(1u64, board(&["hello"])).await?;
    assert_eq!(ann.changed().await?, bob.changed().await?);
    assert_eq!(runs.of("is_member"), before + 2);
    assert_eq!(runs.of("board"), 2);
    cluster.put_record(MEMBERS, board(&["ann"])).await?;
    assert!(expect_ended(&mut bob).await?.is(Refusal::NotMember));
    assert_eq!(ann.current()?, board(&["hello"]));
    Ok(())
}

struct HidesWallets;

impl Interceptor for HidesWallets {
    async fn before(&self, _cx: &Cx, protocol: &Protocol) -> Result<()> {
        if protocol.name == "Town.wallet" { Err(Refusal::NotMember.into()) } else { Ok(()) }
    }
}

#[simulated]
async fn interceptors_can_refuse_a_subscription() -> testing::Result {
    let cluster = Cluster::start(|| game(Runs::default()).interceptor(|_| Ok(HidesWallets))).await?;
    let ann = cluster.player("ann").await?;
    assert!(ann.subscribe(Town::WALLET, ()).await.unwrap_err().is(Refusal::NotMember));
    assert!(ann.request(Town::WALLET, ()).await.unwrap_err().is(Refusal::NotMember));
    ann.subscribe(Town::BOARD, 1).await?;
    Ok(())
}
