//! History, unread counts, retention and moderation.

use linkstead::testing::{Player, Result, eventually, expect_ended, simulated};
use linkstead_kit::KitError;
use linkstead_kit::chat::{ChatError, ChatRequests};
use linkstead_kit::guilds::GuildRequests;
use linkstead_kit::messages::*;

use crate::world::*;

async fn unread(player: &Player) -> Result<Vec<u32>> {
    let page = player.request(ChatRequests::CONVERSATIONS, empty()).await?;
    Ok(page.conversations.iter().map(|it| it.unread).collect())
}

#[tokio::test]
async fn offline_member_fetches_each_line_once() -> Result {
    let world = World::open(&[]).await?;
    let [first, second, absent] = world.players().await?;
    let room = Conversation::room("LOBBY");
    refused(send(&first, &room, "early").await, ChatError::NotInConversation);
    for player in [&first, &second, &absent] {
        player.request(ChatRequests::JOIN_ROOM, named("Lobby")).await?;
    }
    absent.close().await;
    for _ in 0..10 {
        tokio::try_join!(send(&first, &room, "one"), send(&second, &room, "two"))?;
    }
    let back = world.cluster.player(absent.account()).await?;
    assert_eq!(unread(&back).await?, [20]);
    let mut numbers = vec![0];
    let mut has_more = true;
    while has_more {
        let request = ReadHistory::default().with_conversation(room.clone()).with_count(7);
        let page =
            back.request(ChatRequests::HISTORY, request.with_after(numbers[numbers.len() - 1])).await?;
        numbers.extend(page.lines.iter().map(|line| line.number));
        has_more = page.has_more;
    }
    assert_eq!(numbers, Vec::from_iter(0..=20));
    let line = send(&first, &room, " darn\r\n<b> ").await?;
    assert_eq!(back.expect_push::<LineSent>().await?.line.unwrap_or_default().text, "****\n<b>");
    back.request(ChatRequests::MARK_READ, line.clone().with_number(19)).await?;
    back.request(ChatRequests::MARK_READ, line.with_number(3)).await?;
    assert_eq!(unread(&back).await?, [2]);
    Ok(())
}

#[simulated]
async fn kicked_member_loses_the_guild_chat() -> Result {
    let world = World::open(&[]).await?;
    let [leader, member] = world.players().await?;
    member.request(GuildRequests::JOIN, found(&leader, "Talkers", GuildAccess::Open).await?).await?;
    let line = send(&member, &Conversation::guild(), "rude").await?;
    let guild = member.expect_push::<LineSent>().await?.conversation.unwrap_or_default();
    assert_eq!(unread(&leader).await?, [1]);
    refused(member.request(ChatRequests::DELETE_LINE, line.clone()).await, KitError::NotPermitted);
    leader.request(ChatRequests::DELETE_LINE, line).await?;
    assert_eq!(member.expect_push::<LineDeleted>().await?.number, 1);
    assert_eq!(texts(&member, &guild).await?, [""]);

    let request = ReadHistory::default().with_conversation(guild.clone());
    let mut history = member.subscribe(ChatRequests::HISTORY, request).await?;
    leader.request(GuildRequests::KICK, id(&member)).await?;
    assert!(expect_ended(&mut history).await?.is(ChatError::NotInConversation));
    found(&member, "Others", GuildAccess::Open).await?;
    send(&leader, &guild, "secret").await?;
    refused(texts(&member, &guild).await, ChatError::NotInConversation);
    member.expect_no_push::<LineSent>().await
}

#[simulated]
async fn reported_line_is_deleted_for_both_and_its_author_muted() -> Result {
    let world = World::open(&[]).await?;
    let [author, reader] = world.players().await?;
    let to_reader = Conversation::direct(reader.account());
    let to_author = Conversation::direct(author.account());
    send(&author, &to_reader, "rude").await?;
    assert_eq!(unread(&reader).await?, [1]);
    reader
        .request(
            ChatRequests::REPORT,
            ReportLine::default().with_conversation(to_author.clone()).with_number(1),
        )
        .await?;
    let report = world.game().chat.reports(false, &empty()).await?.records[0].0;
    let moderate = world.transact(|game, tx| {
        let report = game.chat.close_report(tx, report)?;
        game.chat.remove_line(tx, &account(&reader), &report.conversation(), report.number)?;
        game.chat.mute(tx, &account(&author), DAY, &report.text)
    });
    moderate.await?;
    assert!(world.game().chat.reports(false, &empty()).await?.records.is_empty());
    assert_eq!([texts(&author, &to_reader).await?, texts(&reader, &to_author).await?], [[""], [""]]);
    refused(send(&author, &to_reader, "more").await, ChatError::Muted);
    assert_eq!(author.request(ChatRequests::MUTED, empty()).await?.reason, "rude");
    world.cluster.advance(DAY).await?;
    assert_eq!(send(&author, &to_reader, "sorry").await?.number, 2);
    Ok(())
}

#[simulated]
async fn old_lines_leave_the_storage() -> Result {
    let world = World::open(&["chat.lines_kept=2", "chat.rooms_max=1"]).await?;
    let [player] = world.players().await?;
    let room = player.request(ChatRequests::JOIN_ROOM, named("lobby")).await?;
    refused(player.request(ChatRequests::JOIN_ROOM, named("other")).await, ChatError::TooManyRooms);
    for text in ["first line", "second line", "third line"] {
        send(&player, &room, text).await?;
        world.cluster.advance(10 * DAY).await?;
    }
    assert_eq!(texts(&player, &room).await?, ["second line", "third line"]);
    for text in ["second line", "third line"] {
        assert!(world.cluster.storage_contains(text)?);
        world.cluster.advance(10 * DAY).await?;
        eventually("the line is removed", async || Ok(!world.cluster.storage_contains(text)?)).await?;
    }
    assert_eq!(send(&player, &room, "fourth line").await?.number, 4);
    Ok(())
}

#[simulated]
async fn page_of_long_lines_ends_early() -> Result {
    let world = World::open(&["chat.text_max=4000"]).await?;
    let [player] = world.players().await?;
    let room = player.request(ChatRequests::JOIN_ROOM, named("lobby")).await?;
    refused(send(&player, &room, &"x".repeat(4_001)).await, KitError::TextTooLong);
    for _ in 0..20 {
        send(&player, &room, &"🎲".repeat(4_000)).await?;
    }
    let page = player.request(ChatRequests::HISTORY, ReadHistory::default().with_conversation(room)).await?;
    assert!(page.has_more);
    assert_eq!(page.lines.iter().map(|line| line.number).collect::<Vec<_>>(), Vec::from_iter(6..=20));
    assert_eq!(crate::privacy::export(&player).await?["chat"]["lines"].as_array().map(Vec::len), Some(20));
    Ok(())
}

#[simulated]
async fn daily_limits_bound_lines_and_ledger_requests() -> Result {
    let world = World::open(&["rates.lines_per_day=2", "rates.ledger_requests_per_day=1"]).await?;
    let [player, other] = world.players().await?;
    let direct = Conversation::direct(other.account());
    send(&player, &direct, "one").await?;
    send(&player, &direct, "two").await?;
    refused(send(&player, &direct, "three").await, KitError::RateLimited);
    send(&other, &Conversation::direct(player.account()), "one").await?;

    crate::economy::grant(&world, &player, crate::economy::gems(20)).await?;
    crate::economy::buy_sword(&player).await?;
    refused(crate::economy::buy_sword(&player).await, KitError::RateLimited);
    Ok(())
}

/// The author's own timer waits for the last line, so the log's timer must remove the one before.
#[simulated]
async fn line_between_an_authors_timers_expires() -> Result {
    let world = World::open(&[]).await?;
    let [player] = world.players().await?;
    let room = player.request(ChatRequests::JOIN_ROOM, named("lobby")).await?;
    for text in ["first line", "second line", "third line"] {
        send(&player, &room, text).await?;
        world.cluster.advance(10 * DAY).await?;
    }

    for (gone, kept) in [("first line", "second line"), ("second line", "third line")] {
        eventually("the line is removed", async || Ok(!world.cluster.storage_contains(gone)?)).await?;
        assert!(world.cluster.storage_contains(kept)?);
        world.cluster.advance(10 * DAY).await?;
    }
    Ok(())
}

#[simulated]
async fn unread_counts_follow_at_their_interval() -> Result {
    let world = World::open(&["chat.unread_interval=10s"]).await?;
    let [author, reader] = world.players().await?;
    let room = author.request(ChatRequests::JOIN_ROOM, named("lobby")).await?;
    reader.request(ChatRequests::JOIN_ROOM, named("lobby")).await?;
    let mut conversations = reader.subscribe(ChatRequests::CONVERSATIONS, empty()).await?;

    for _ in 0..5 {
        send(&author, &room, "hello").await?;
        // Sleep: virtual time, in which a view without the interval would be updated.
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    }
    assert_eq!(conversations.changed().await?.conversations[0].unread, 5);
    Ok(())
}
