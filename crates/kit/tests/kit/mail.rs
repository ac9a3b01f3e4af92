//! Delivery, claims and expiry of mail.

mod publications;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use linkstead::prelude::DbTx;
use linkstead::testing::{Cluster, Player, Result, eventually, expect_value, simulated};
use linkstead_kit::economy::{AssetKind, Catalog};
use linkstead_kit::leaderboards::Board;
use linkstead_kit::mail::{Draft, Everyone, MailError, MailRequests};
use linkstead_kit::messages::*;
use linkstead_kit::seasons::Season;
use linkstead_kit::{Hooks, Kit, KitError};
use serde_json::json;

use crate::economy::wallet;
use crate::world::*;

async fn post(world: &World, players: &[&Player], draft: Draft) -> linkstead::Result<LetterId> {
    let recipients: Vec<_> = players.iter().map(|player| account(player)).collect();
    Ok(LetterId::default().with_id(world.transact(|game, tx| game.mail.send(tx, &recipients, &draft)).await?))
}

/// Reads pages of one letter.
async fn subjects(player: &Player) -> Result<Vec<String>> {
    let mut page = Paging::default().with_count(1);
    let mut subjects = Vec::new();
    loop {
        let inbox = player.request(MailRequests::INBOX, page.clone()).await?;
        subjects.extend(inbox.letters.into_iter().map(|letter| letter.subject));
        if inbox.next.is_empty() {
            return Ok(subjects);
        }
        page.after = inbox.next;
    }
}

#[tokio::test]
async fn attachments_are_granted_once_or_not_at_all() -> Result {
    let world = World::open(&[]).await?;
    let [first, second, stranger] = world.players().await?;
    let letter = post(&world, &[&first, &second, &first], Draft::new("Prize").attach("coins", 5)).await?;
    refused(stranger.request(MailRequests::CLAIM, letter).await, MailError::NoSuchLetter);
    for player in [&first, &second] {
        assert_eq!(player.expect_push::<MailArrived>().await?.id, letter.id);
        refused(player.request(MailRequests::REMOVE, letter).await, MailError::Unclaimed);
        player.request(MailRequests::CLAIM, letter).await?;
        refused(player.request(MailRequests::CLAIM, letter).await, MailError::AlreadyClaimed);
        player.request(MailRequests::REMOVE, letter).await?;
        assert!(subjects(player).await?.is_empty());
    }
    let mixed = post(&world, &[&first], Draft::new("Typo").attach("coins", 7).attach("tokens", 1)).await?;
    let recall = json!({ "id": mixed.id, "account": first.account() });
    world.cluster.call_function("support.mail.recall", recall)?.await?;
    assert!(subjects(&first).await?.is_empty());
    assert_eq!([world.purse(&first).await?.coins, world.purse(&second).await?.coins], [5, 5]);
    Ok(())
}

/// The hook grants coins, and the ledger grants gems and swords.
#[simulated]
async fn unknown_attachment_blocks_no_other() -> Result {
    let world = World::open(&[]).await?;
    let [player] = world.players().await?;
    let kind = "tokens";
    let amount = 1;

    let draft = Draft::new("Mixed").attach("coins", 7).attach(kind, amount).attach("gems", 2);
    let letter = post(&world, &[&player], draft).await?;
    refused(player.request(MailRequests::REMOVE, letter).await, MailError::Unclaimed);
    assert_eq!(player.request(MailRequests::CLAIM, letter).await?.attachments.len(), 2);
    refused(player.request(MailRequests::CLAIM, letter).await, MailError::UnknownAttachment);
    let rest = player.request(MailRequests::INBOX, empty()).await?.letters.remove(0);
    assert_eq!(rest.attachments, [Attachment::default().with_kind(kind).with_amount(amount)]);
    assert!(!rest.is_claimed);
    player.request(MailRequests::REMOVE, letter).await?;

    let useless = post(&world, &[&player], Draft::new("Typo").attach(kind, amount)).await?;
    player.request(MailRequests::REMOVE, useless).await?;
    assert_eq!(world.purse(&player).await?.coins, 7);
    assert_eq!(wallet(&player).await?, "2 gems");
    Ok(())
}

/// Has gems, and crowns while the flag is set.
struct Changing(Arc<AtomicBool>);

impl Catalog for Changing {
    fn asset(&self, _: &mut DbTx, name: &str) -> linkstead::Result<Option<AssetKind>> {
        let exists = name == "gems" || name == "crown" && self.0.load(Ordering::Relaxed);
        Ok(exists.then_some(AssetKind::Countable))
    }
}

/// Accepts only the kind `xp`.
struct Levels;

impl Hooks for Levels {
    fn can_grant(&self, _: &mut DbTx, attachment: &Attachment) -> linkstead::Result<bool> {
        Ok(attachment.kind == "xp")
    }
}

async fn start_checked(season: Season, has_crowns: &Arc<AtomicBool>) -> Result<Cluster> {
    let has_crowns = has_crowns.clone();
    let game = move || {
        let has_crowns = has_crowns.clone();
        let kit = Kit::new().economy(move |_| Ok(Changing(has_crowns.clone())));
        linkstead::provider("game").with(kit.seasons(Board::new("cup"), season.clone()).hooks(|_| Ok(Levels)))
    };
    Cluster::start(game).await
}

fn daily() -> Season {
    Season::starting("0 0 * * *", "UTC")
}

#[simulated]
async fn checked_letter_is_refused_when_sent() -> Result {
    let cluster = start_checked(daily(), &Arc::default()).await?;
    let player = cluster.player("ann").await?;
    for function in ["support.mail.send", "support.mail.send_all"] {
        for (kind, amount, refusal) in [
            ("xp", 1, ""),
            ("gems", 1, ""),
            ("Gems", 1, "UNKNOWN_ATTACHMENT"),
            ("gems", u64::MAX, "INVALID_GOODS"),
        ] {
            let mut arguments =
                json!({ "letter": { "subject": kind, "attachments": [{ "kind": kind, "amount": amount }] } });
            if function == "support.mail.send" {
                arguments["to_accounts"] = json!(["ann"]);
            }
            let error = cluster.call_function(function, arguments)?.await.err().map(|it| it.to_string());
            assert_eq!(error.is_none(), refusal.is_empty(), "{error:?}");
            assert!(error.unwrap_or_default().contains(refusal));
        }
    }
    assert_eq!(subjects(&player).await?.len(), 4);
    Ok(())
}

#[simulated]
async fn season_with_unknown_goods_fails_the_start() {
    for (season, kind) in [
        (daily().fee("xp", 1), "xp"),
        (daily().reward(SeasonReward::new(1, "Won").attach("gmes", 1)), "gmes"),
        (daily().reward(SeasonReward::new(1, "Won").attach("gems", 0)), "gems"),
    ] {
        let error = start_checked(season, &Arc::default()).await.err().expect(kind).to_string();
        assert!(error.contains(&format!("cannot use {kind:?}")), "{error}");
    }
}

/// The provider also restarts while its season names the deleted asset.
#[simulated]
async fn deleted_asset_is_granted_after_its_return() -> Result {
    let has_crowns = Arc::new(AtomicBool::new(true));
    let season = daily().fee("crown", 1).reward(SeasonReward::new(1, "Won").attach("crown", 1));
    let mut cluster = start_checked(season, &has_crowns).await?;
    let attachments = json!([{ "kind": "crown", "amount": 1 }, { "kind": "gems", "amount": 5 }]);
    let gift = json!({ "letter": { "subject": "Gift", "attachments": attachments }, "include_later": true });
    let sent = cluster.call_function("support.mail.send_all", gift)?.await?;
    let letter = LetterId::default().with_id(serde_json::from_value(sent["id"].clone())?);
    cluster.stop_provider(0).await?;
    has_crowns.store(false, Ordering::Relaxed);
    cluster.restart_provider(0).await?;
    let player = cluster.player("ann").await?;
    player.request(MailRequests::CLAIM, letter).await?;
    assert_eq!(wallet(&player).await?, "5 gems");

    has_crowns.store(true, Ordering::Relaxed);
    refused(player.request(MailRequests::REMOVE, letter).await, MailError::Unclaimed);
    player.request(MailRequests::CLAIM, letter).await?;
    refused(player.request(MailRequests::CLAIM, letter).await, MailError::AlreadyClaimed);
    assert_eq!(wallet(&player).await?, "1 crown, 5 gems");
    Ok(())
}

#[simulated]
async fn letter_to_everyone_can_exclude_later_accounts() -> Result {
    let world = World::open(&[]).await?;
    let [early] = world.players().await?;
    let mut inbox = early.subscribe(MailRequests::INBOX, empty()).await?;
    for (everyone, subject) in [(Everyone::Existing, "Sorry"), (Everyone::IncludingLater, "Festival")] {
        let draft = Draft::new(subject).attach("coins", 1).expires_after(3 * DAY);
        world.transact(|game, tx| game.mail.send_to_everyone(tx, everyone, &draft)).await?;
    }
    let sorry =
        LetterId::default().with_id(expect_value(&mut inbox, |it| it.unread == 2).await?.letters[1].id);
    world.cluster.advance(DAY).await?;
    let late = world.cluster.player("late").await?;
    assert_eq!(subjects(&late).await?, ["Festival"]);
    refused(late.request(MailRequests::CLAIM, sorry).await, MailError::NoSuchLetter);
    early.request(MailRequests::CLAIM, sorry).await?;
    early.request(MailRequests::REMOVE, sorry).await?;
    refused(early.request(MailRequests::CLAIM, sorry).await, MailError::NoSuchLetter);
    world.cluster.advance(2 * DAY).await?;
    expect_value(&mut inbox, |it| it.letters.is_empty()).await?;
    eventually("the letter is removed", async || Ok(!world.cluster.storage_contains("Festival")?)).await
}

#[simulated]
async fn full_inbox_keeps_unclaimed_attachments() -> Result {
    let world = World::open(&["mail.inbox_max=2"]).await?;
    let [other, full] = world.players().await?;
    for draft in [Draft::new("a").attach("coins", 1), Draft::new("b"), Draft::new("c").attach("coins", 1)] {
        post(&world, &[&full], draft).await?;
    }
    let error = post(&world, &[&other, &full], Draft::new("d")).await.unwrap_err();
    assert!(error.is(MailError::InboxFull) && error.to_string().contains(full.account()), "{error}");
    assert_eq!(subjects(&full).await?, ["c", "a"]);
    assert!(subjects(&other).await?.is_empty());
    assert!(post(&world, &[&other], Draft::new(" ")).await.unwrap_err().is(KitError::TextTooShort));
    let forever = Draft::new("e").expires_after(std::time::Duration::MAX);
    assert!(post(&world, &[&other], forever).await.unwrap_err().is(MailError::InvalidExpiry));
    Ok(())
}
