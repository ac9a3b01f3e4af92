//! A bot that finds a relayed match, exchanges a few messages and packets, and leaves. It may be alone, or still have a place from
//! a round that has failed.

use std::ops::Range;
use std::time::Duration;

use linkstead::arena::{Match, Refusal};
use linkstead::client::Error;
use linkstead::client::arena::MatchClient;
use linkstead::client::bots::{Bot, Failure};
use linkstead::tokio::time::timeout;
use linkstead_kit::KitError;
use linkstead_kit::messages::{
    Empty, LobbyCode, NewLobby, QueueName, RelayEntity, RelayInput, RelaySend, RelaySet,
};
use linkstead_kit::relay::{MatchmakingError, MatchmakingRequests, Relay};

use super::packets::Streams;

/// A bot waits for other players for this many pauses, about 3 s.
const POLLS_MAX: u32 = 12;
const PAUSE: Range<Duration> = Duration::from_millis(200)..Duration::from_millis(300);
const INPUTS: u32 = 5;
/// A match client waits for minutes, which would hold up the bot's other activities.
const MATCH_TIMEOUT: Duration = Duration::from_secs(30);

/// Plays one match of this queue, or none if no opponent turns up.
pub(super) async fn play(bot: &mut Bot, queue: &str) -> Result<(), Failure> {
    let played = async {
        let Some(match_id) = find_match(bot, queue).await? else { return Ok(()) };
        let timed_out = Failure::Request { step: "Relay", error: Error::Timeout(MATCH_TIMEOUT) };
        timeout(MATCH_TIMEOUT, exchange(bot, match_id)).await.unwrap_or(Err(timed_out))
    };

    match played.await {
        Err(Failure::Request { error, .. }) if is_expected_refusal(&error) => Ok(()),
        result => result,
    }
}

/// Bots race with each other, and with their own requests from before an outage.
fn is_expected_refusal(error: &Error) -> bool {
    use MatchmakingError::{AlreadyEntered, ListFull, LobbyFull, NoCapacity, NoSuchLobby};

    error.is(KitError::RateLimited)
        || matches!(error.game(), Some(AlreadyEntered | ListFull | LobbyFull | NoCapacity | NoSuchLobby))
        // The match has failed to start, or was abandoned during an outage.
        || matches!(error.game(), Some(Refusal::NoMatch | Refusal::Ended))
        // An outage of its connection has cost it the seat.
        || matches!(error.game(), Some(Refusal::SessionClosed))
}

async fn find_match(bot: &mut Bot, queue: &str) -> Result<Option<u64>, Failure> {
    if bot.request(MatchmakingRequests::STATUS, Empty::default()).await?.queue.is_empty() {
        enter(bot, queue).await?;
    }

    for _ in 0..POLLS_MAX {
        let status = bot.request(MatchmakingRequests::STATUS, Empty::default()).await?;
        if status.match_id != 0 {
            return Ok(Some(status.match_id));
        }

        let is_leader = status.players.first().is_some_and(|leader| leader.account == bot.account());
        if !status.lobby_code.is_empty() && is_leader && status.players.len() >= status.players_min as usize {
            // The next status shows the outcome, since players may have left meanwhile.
            let _ = bot.try_request(MatchmakingRequests::START_LOBBY, Empty::default()).await?;
        }
        bot.think_for(PAUSE).await;
    }

    let status = bot.request(MatchmakingRequests::LEAVE, Empty::default()).await?;
    Ok(Some(status.match_id).filter(|id| *id != 0))
}

/// Enters the queue, or sometimes one of its listed lobbies.
async fn enter(bot: &mut Bot, queue: &str) -> Result<(), Failure> {
    let name = QueueName::default().with_queue(queue);
    let lobbies = bot.request(MatchmakingRequests::LOBBIES, name.clone()).await?.lobbies;
    if let Some(lobby) = bot.random.pick(&lobbies) {
        return bot
            .request(MatchmakingRequests::JOIN_LOBBY, LobbyCode::default().with_code(&lobby.code))
            .await;
    }

    if bot.random.below(4) != 0 {
        match bot.request(MatchmakingRequests::ENTER, name).await {
            Err(Failure::Request { error, .. }) if error.is(MatchmakingError::LobbiesOnly) => {}
            entered => return entered,
        }
    }

    let lobby = NewLobby::default().with_queue(queue).with_is_listed(true);
    bot.request(MatchmakingRequests::OPEN_LOBBY, lobby).await.map(drop)
}

/// Sends messages to all and to single seats. The code of the latter is their recipient.
async fn exchange(bot: &mut Bot, match_id: u64) -> Result<(), Failure> {
    let client = bot.client();
    let game =
        bot.match_step("Relay.join", MatchClient::join_by_id(&client, Relay::MODULE, match_id)).await?;
    let seat = game.seat().unwrap_or_default();

    let mut streams = Streams::new(bot);
    let mut received = 0;
    for _ in 0..INPUTS {
        streams.send(&game);
        let data = bot.random.number().to_le_bytes();
        let mut send = RelaySend::default().with_data(data);
        let is_private = bot.random.below(2) == 0;
        if is_private {
            // Every match has seat 0.
            let recipient = bot.random.below(u64::from(seat) + 1) as u32;
            send = send.with_code(recipient).with_to(recipient);
        }

        let key = format!("bot-{seat}");
        let set = RelaySet::default().with_key(&key).with_data(data);
        let input = RelayInput::default().with_received(received).with_set(set).with_send(send);
        let reply = bot.match_step("Relay.input", game.input::<()>(&input)).await?;
        bot.check(reply.outcome.is_ok(), format!("match {match_id} rejected an input: {:?}", reply.outcome))?;
        bot.think_for(PAUSE).await;
        streams.check(bot, &game).await?;

        let Some(state) = game.state().filter(|state| state.processed >= reply.sequence) else { continue };
        let entities = state.decode::<RelayEntity>().map_err(|error| Failure::Check(error.to_string()))?;
        let messages: Vec<_> = entities.iter().filter_map(|(_, entity)| entity.message.as_ref()).collect();
        let mut values = entities.iter().filter_map(|(_, entity)| entity.value.as_ref());

        let has_value = values.any(|value| value.key == key && value.data == data);
        bot.check(has_value, format!("match {match_id} lost a value of seat {seat}"))?;
        let has_message = is_private || messages.iter().any(|message| message.data == data);
        bot.check(has_message, format!("match {match_id} lost a message of seat {seat}"))?;
        let has_leaked = messages.iter().any(|message| message.is_private && message.code != seat);
        bot.check(!has_leaked, format!("seat {seat} of match {match_id} got another seat's message"))?;
        received = messages.last().map_or(received, |message| message.number);
    }

    bot.match_step("Relay.leave", game.leave()).await
}
