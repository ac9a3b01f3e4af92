//! The calls of a transaction on a match type: queues, lobbies and direct starts.

use linkstead::Error;
use linkstead::arena::{Allocation, Arena, Dequeued, MatchRequest, Party};
use linkstead::prelude::{Account, DbTx};
use linkstead::raw::RawMessage;
use rquickjs::{BigInt, Ctx, Object, TypedArray, Value};

use super::rules::Setup;
use super::{Messages, Script, mail};
use crate::edition::Edition;
use crate::fault::{Fault, Result, misuse};
use crate::transaction::{Call, Sender};
use crate::values::{self, Arguments, account, array, boolean, elements, integer, optional};

/// The most seats of a match, and one more for the framework to refuse.
const LISTED_MAX: usize = 101;

/// The arguments are the type's name, the method, a text and an object of options.
pub(crate) fn call<'js>(
    call: &Call<'_>,
    tx: &mut DbTx,
    arguments: &Arguments<'_, 'js>,
) -> Result<Value<'js>> {
    let name = arguments.text(0)?;
    let found = call.version.opened.arenas.get(name.as_str()).zip(call.version.program.matches.get(&name));
    let (arena, messages) = found.ok_or_else(|| {
        misuse(format_args!(
            "the match {name} is not open for this version; a module in Rust may have its ID"
        ))
    })?;

    let method = arguments.text(1)?;
    if matches!(method.as_str(), "addPlayer" | "ticket") {
        return admit(arena, tx, &method, arguments);
    }

    let declared = call.version.program.manifest.matches.iter().find(|it| it.name == name);
    if method == "send" {
        let body = messages.message.encode(&arguments.at(3))?;
        return arguments.result(mail::send(call, tx, &name, integer(&arguments.at(2))?, body)?);
    }

    let text = arguments.text(2)?;
    let options = arguments.at(3);
    let has_queue = |queue: &str| declared.is_some_and(|it| it.queues.contains_key(queue));
    let party = |tx: &mut DbTx| {
        let (party, players) = party(call, &options, messages)?;
        // A release may have removed the queue in which a player waits.
        for player in players {
            if arena.queue_status(tx, &player).map_err(Error::from)?.is_some_and(|it| !has_queue(&it.queue)) {
                arena.dequeue(tx, &player).map_err(Error::from)?;
            }
        }
        Ok::<_, Fault>(party)
    };
    let id = |id: Option<u64>| {
        arguments.result(id.map(|id| BigInt::from_u64(arguments.ctx.clone(), id)).transpose()?)
    };

    match method.as_str() {
        "enqueue" | "openLobby" if !has_queue(&text) => {
            Err(misuse(format_args!("{name} has no queue {text:.64}")))
        }
        "enqueue" => {
            let party = party(tx)?;
            arguments.result(arena.enqueue(tx, &text, &party).map_err(Error::from)?)
        }
        "openLobby" => {
            let party = party(tx)?;
            arguments.result(arena.open_lobby(tx, &text, &party).map_err(Error::from)?)
        }
        "joinLobby" => {
            let party = party(tx)?;
            arguments.result(arena.join_lobby(tx, &text, &party).map_err(Error::from)?)
        }
        "removeFromLobby" => {
            let player = optional(values::options(&options, &["player"])?, "player", account)?;
            let player = player.ok_or_else(|| misuse(format_args!("removeFromLobby needs {{ player }}")))?;
            arguments.result(arena.remove_from_lobby(tx, &text, player.as_str()).map_err(Error::from)?)
        }
        "startLobby" => id(Some(arena.start_lobby(tx, &text).map_err(Error::from)?.id)),
        "dequeue" => arguments.result(arena.dequeue(tx, &text).map_err(Error::from)? == Dequeued::Cancelled),
        "current" => id(arena.current(tx, &text).map_err(Error::from)?),
        "openMatches" => {
            let open = arena.open_matches(tx, &text).map_err(Error::from)?;
            array(arguments.ctx, open.iter().map(|it| describe(arguments.ctx, it)))
        }
        _ => id(Some(
            arena.allocate(tx, &request(call, name, &text, &options, messages)?).map_err(Error::from)?.id,
        )),
    }
}

/// Returns whether the newer options count. Earlier code may pass a request that has such a property for another purpose.
fn is_dated(call: &Call<'_>) -> bool {
    call.version.program.source.edition >= Edition::Dated
}

/// The further arguments are a match's ID and an account.
fn admit<'js>(
    arena: &Arena<Script>,
    tx: &mut DbTx,
    method: &str,
    arguments: &Arguments<'_, 'js>,
) -> Result<Value<'js>> {
    let id = integer(&arguments.at(2))?;
    let player = account(&arguments.at(3))?;
    if method == "addPlayer" {
        return arguments.result(arena.reserve_seat(tx, id, player.as_str()).map_err(Error::from)?);
    }

    let ticket = arena.ticket(tx, id, player.as_str()).map_err(Error::from)?;
    arguments.result(TypedArray::<u8>::new_copy(arguments.ctx.clone(), ticket.token)?)
}

fn describe<'js>(ctx: &Ctx<'js>, open: &Allocation) -> Result<Value<'js>> {
    let object = Object::new(ctx.clone())?;
    object.set("matchId", BigInt::from_u64(ctx.clone(), open.id)?)?;
    object.set("queue", &open.queue)?;
    object.set("players", open.players.clone())?;
    object.set("turn", open.turn.clone())?;
    object.set("lobby", open.lobby.as_deref())?;
    Ok(object.into_value())
}

fn party(call: &Call<'_>, options: &Value<'_>, messages: &Messages) -> Result<(Party, Vec<Account>)> {
    let names = ["players", "payloads", "rating", "region"];
    let options = values::options(options, &names[..if is_dated(call) { 4 } else { 3 }])?;
    let sender = call.sender;
    let players = match optional(options, "players", accounts)? {
        Some(players) => players,
        None => vec![sender.account()?.clone()],
    };

    let mut party = Party::new(&players).rating(optional(options, "rating", integer)?.unwrap_or(0));
    if is_dated(call)
        && let Some(region) = optional(options, "region", values::text)?
    {
        party = party.region(region);
    }
    for (player, payload) in players.iter().zip(payloads(options, messages)?) {
        party = party.payload(player, &payload);
    }

    // A player who has gone must not be matched.
    if let Sender { account: Some(account), link: Some(link) } = sender
        && players.contains(account)
    {
        party = party.while_connected(account, link.clone());
    }
    Ok((party, players))
}

fn request(
    call: &Call<'_>,
    name: String,
    request_id: &str,
    options: &Value<'_>,
    messages: &Messages,
) -> Result<MatchRequest<Script>> {
    let names = ["players", "payloads", "bots", "setup", "openSeats", "region", "public"];
    let options = values::options(options, &names[..if is_dated(call) { 7 } else { 4 }])?;
    let bytes = optional(options, "setup", |it| messages.setup.encode(it))?.unwrap_or_default();
    let players = optional(options, "players", accounts)?.unwrap_or_default();
    let bots = optional(options, "bots", integer::<usize>)?.unwrap_or(0).min(LISTED_MAX);

    let mut request =
        players.iter().fold(MatchRequest::new(request_id, &Setup { name, bytes }), MatchRequest::player);
    for (player, payload) in players.iter().zip(payloads(options, messages)?) {
        request = request.payload(player, &payload);
    }
    request = (0..bots).fold(request, |request, _| request.bot());
    if is_dated(call) { with_access(request, options) } else { Ok(request) }
}

fn with_access(mut request: MatchRequest<Script>, options: &Object<'_>) -> Result<MatchRequest<Script>> {
    request = request.open_seats(optional(options, "openSeats", integer)?.unwrap_or(0));
    request = optional(options, "region", values::text)?.into_iter().fold(request, MatchRequest::region);
    if optional(options, "public", boolean)? == Some(true) {
        request = request.public();
    }
    Ok(request)
}

fn accounts(list: &Value<'_>) -> Result<Vec<Account>> {
    elements(list)?.take(LISTED_MAX).map(|it| account(&it?)).collect()
}

fn payloads(options: &Object<'_>, messages: &Messages) -> Result<Vec<RawMessage>> {
    let encode = |payload: Result<Value<'_>>| messages.payload.encode(&payload?).map(RawMessage::new);
    Ok(optional(options, "payloads", |list| elements(list)?.take(LISTED_MAX).map(encode).collect())?
        .unwrap_or_default())
}
