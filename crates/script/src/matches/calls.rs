//! The calls of a transaction on a match type: queues, lobbies and direct starts.

use linkstead::arena::{self, Arena, Dequeued};
use linkstead::prelude::DbTx;
use rquickjs::{BigInt, Ctx, TypedArray, Value};

use super::rules::Setup;
use super::{Messages, Script, describe, mail, options};
use crate::fault::{Result, misuse};
use crate::host_calls::MatchCall;
use crate::manifest::MatchType;
use crate::transaction::Call;
use crate::values::{self, account, array, js, optional};

/// A match type in the version of a call.
struct Game<'a> {
    call: &'a Call<'a>,
    arena: &'a Arena<Script>,
    messages: &'a Messages,
    declared: &'a MatchType,
}

pub(crate) fn call<'js>(
    ctx: &Ctx<'js>,
    call: &Call<'_>,
    tx: &mut DbTx,
    wanted: MatchCall<'js>,
) -> Result<Value<'js>> {
    let find = |name: String| Game::find(call, &name);
    let big = |id: u64| BigInt::from_u64(ctx.clone(), id);

    match wanted {
        MatchCall::Enqueue { game, queue, party } => js(ctx, find(game)?.enqueue(tx, &queue, &party)?),
        MatchCall::Dequeue { game, player } => {
            js(ctx, find(game)?.arena.dequeue(tx, &player)? == Dequeued::Cancelled)
        }
        MatchCall::QueueStatus { game, player } => js(
            ctx,
            find(game)?.arena.queue_status(tx, &player)?.map(|it| describe::status(ctx, it)).transpose()?,
        ),
        MatchCall::Accept { game, player } => js(ctx, find(game)?.arena.accept(tx, &player)?),
        MatchCall::OpenLobby { game, queue, party } => js(ctx, find(game)?.open_lobby(tx, &queue, &party)?),
        MatchCall::JoinLobby { game, code, party } => js(ctx, find(game)?.join_lobby(tx, &code, &party)?),
        MatchCall::EditLobby { game, leader, details } => {
            js(ctx, find(game)?.edit_lobby(tx, &leader, &details)?)
        }
        MatchCall::SetReady { game, player, is_ready } => {
            js(ctx, find(game)?.arena.set_ready(tx, &player, is_ready)?)
        }
        MatchCall::RemoveFromLobby { game, leader, options } => {
            let player = optional(values::options(&options, &["player"])?, "player", account)?;
            let player = player.ok_or_else(|| misuse("removeFromLobby needs { player }"))?;
            js(ctx, find(game)?.arena.remove_from_lobby(tx, &leader, player.as_str())?)
        }
        MatchCall::StartLobby { game, leader, options } => {
            js(ctx, big(find(game)?.start_lobby(tx, &leader, &options)?)?)
        }
        MatchCall::Lobby { game, code } => {
            js(ctx, find(game)?.arena.lobby(tx, &code)?.map(|it| describe::lobby(ctx, it)).transpose()?)
        }
        MatchCall::Lobbies { game, queue, settings } => {
            let lobbies =
                find(game)?.with_queue(&queue)?.arena.lobbies(tx, &queue, &options::texts(&settings)?)?;
            array(ctx, lobbies.into_iter().map(|it| describe::lobby(ctx, it)))
        }
        MatchCall::Start { game, id, options } => {
            let game = find(game)?;
            let request = options::request(&game.declared.name, &id, &options, game.messages)?;
            js(ctx, big(game.arena.allocate(tx, &request)?.id)?)
        }
        MatchCall::Current { game, player } => {
            js(ctx, find(game)?.arena.current(tx, &player)?.map(big).transpose()?)
        }
        MatchCall::OpenMatches { game, player } => array(
            ctx,
            find(game)?.arena.open_matches(tx, &player)?.into_iter().map(|it| describe::open_match(ctx, it)),
        ),
        MatchCall::AddPlayer { game, id, player } => {
            js(ctx, find(game)?.arena.reserve_seat(tx, id, player.as_str())?)
        }
        MatchCall::Ticket { game, id, player } => {
            let ticket = find(game)?.arena.ticket(tx, id, player.as_str())?;
            js(ctx, TypedArray::<u8>::new_copy(ctx.clone(), ticket.token)?)
        }
        MatchCall::Send { game, id, message } => {
            let game = find(game)?;
            js(ctx, mail::send(call, tx, &game.declared.name, id, game.messages.message.encode(&message)?)?)
        }
    }
}

impl<'a> Game<'a> {
    fn find(call: &'a Call<'a>, name: &str) -> Result<Self> {
        let program = &call.version.program;
        let found = || {
            let declared = program.manifest.matches.iter().find(|it| it.name == name)?;
            Some(Self {
                call,
                arena: call.version.opened.arenas.get(name)?,
                messages: program.matches.get(name)?,
                declared,
            })
        };
        found().ok_or_else(|| {
            misuse(format_args!(
                "the match {name} is not open for this version; a module in Rust may have its ID"
            ))
        })
    }

    fn with_queue(self, queue: &str) -> Result<Self> {
        if self.declared.queues.contains_key(queue) {
            return Ok(self);
        }
        Err(misuse(format_args!("{} has no queue {queue:.64}", self.declared.name)))
    }

    fn party(&self, tx: &mut DbTx, given: &Value<'_>) -> Result<arena::Party> {
        let (party, players) = options::party(self.call.sender, given, self.messages)?;
        // A release may have removed the queue in which a player waits.
        for player in players {
            if self
                .arena
                .queue_status(tx, &player)?
                .is_some_and(|it| !self.declared.queues.contains_key(&it.queue))
            {
                self.arena.dequeue(tx, &player)?;
            }
        }
        Ok(party)
    }

    fn enqueue(self, tx: &mut DbTx, queue: &str, given: &Value<'_>) -> Result<()> {
        let game = self.with_queue(queue)?;
        options::check_attributes(given, &game.declared.queues[queue])?;
        let party = game.party(tx, given)?;
        Ok(game.arena.enqueue(tx, queue, &party)?)
    }

    fn open_lobby(self, tx: &mut DbTx, queue: &str, given: &Value<'_>) -> Result<String> {
        let game = self.with_queue(queue)?;
        let party = game.party(tx, given)?;
        Ok(game.arena.open_lobby(tx, queue, &party)?)
    }

    fn join_lobby(&self, tx: &mut DbTx, code: &str, given: &Value<'_>) -> Result<()> {
        let party = self.party(tx, given)?;
        Ok(self.arena.join_lobby(tx, code, &party)?)
    }

    /// A detail that the script leaves out stays as it is.
    fn edit_lobby(&self, tx: &mut DbTx, leader: &str, given: &Value<'_>) -> Result<()> {
        let present = self.arena.queue_status(tx, leader)?.map(|it| it.details).unwrap_or_default();
        Ok(self.arena.edit_lobby(tx, leader, &options::lobby_details(given, present)?)?)
    }

    fn start_lobby(&self, tx: &mut DbTx, leader: &str, given: &Value<'_>) -> Result<u64> {
        let given = values::options(given, &["setup"])?;
        let bytes = optional(given, "setup", |it| self.messages.setup.encode(it))?.unwrap_or_default();
        Ok(self.arena.start_lobby_with(tx, leader, &Setup { name: self.declared.name.clone(), bytes })?.id)
    }
}
