//! Builds the objects in which a script sees queues, lobbies and open matches.

use linkstead::arena::{Allocation, Lobby, LobbyDetails, QueueStatus};
use rquickjs::function::Constructor;
use rquickjs::{BigInt, Ctx, Object, Value};

use crate::fault::Result;
use crate::values::unix_millis;

pub(super) fn status<'js>(ctx: &Ctx<'js>, status: QueueStatus) -> Result<Value<'js>> {
    let object = with_details(ctx, status.details)?;
    object.set("queue", status.queue)?;
    object.set("since", unix_millis(status.since))?;
    object.set("lobby", status.lobby)?;
    object.set("acceptUntil", status.accept_until.map(unix_millis))?;
    object.set("players", status.players)?;
    object.set("ready", status.ready)?;
    object.set("accepted", status.accepted)?;
    object.set("absent", status.absent)?;
    Ok(object.into_value())
}

pub(super) fn lobby<'js>(ctx: &Ctx<'js>, lobby: Lobby) -> Result<Value<'js>> {
    let object = with_details(ctx, lobby.details)?;
    object.set("code", lobby.code)?;
    object.set("leader", lobby.leader)?;
    object.set("players", lobby.players)?;
    Ok(object.into_value())
}

pub(super) fn open_match<'js>(ctx: &Ctx<'js>, open: Allocation) -> Result<Value<'js>> {
    let object = Object::new(ctx.clone())?;
    object.set("matchId", BigInt::from_u64(ctx.clone(), open.id)?)?;
    object.set("queue", open.queue)?;
    object.set("players", open.players)?;
    object.set("turn", open.turn)?;
    object.set("lobby", open.lobby)?;
    Ok(object.into_value())
}

fn with_details<'js>(ctx: &Ctx<'js>, details: LobbyDetails) -> Result<Object<'js>> {
    let pairs: Vec<_> = details.settings.into_iter().map(|(name, value)| vec![name, value]).collect();
    let settings: Value<'js> = ctx.globals().get::<_, Constructor<'js>>("Map")?.construct((pairs,))?;

    let object = Object::new(ctx.clone())?;
    object.set("name", details.name)?;
    object.set("settings", settings)?;
    object.set("isListed", details.is_listed)?;
    Ok(object)
}
