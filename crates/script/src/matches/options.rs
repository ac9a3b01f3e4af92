//! Reads the options with which a script enters a queue, edits a lobby or starts a match.

use std::collections::BTreeMap;

use linkstead::arena::{LobbyDetails, MatchRequest, Party};
use linkstead::prelude::Account;
use linkstead::raw::RawMessage;
use rquickjs::{Object, Value};

use super::rules::Setup;
use super::{Messages, Script};
use crate::fault::{Result, misuse};
use crate::manifest::Queue;
use crate::runtime::entry;
use crate::transaction::Sender;
use crate::values::{account, boolean, elements, integer, optional, options, pairs, text};

/// The most seats of a match, and one more for the framework to refuse.
const LISTED_MAX: usize = 101;

pub(super) fn party(
    sender: &Sender,
    given: &Value<'_>,
    messages: &Messages,
) -> Result<(Party, Vec<Account>)> {
    let given = options(given, &["players", "payloads", "rating", "region", "attributes"])?;
    let players = match optional(given, "players", |it| list(it, account))? {
        Some(players) => players,
        None => vec![sender.account()?.clone()],
    };

    let mut party = Party::new(&players)
        .rating(optional(given, "rating", integer)?.unwrap_or(0))
        .region(optional(given, "region", text)?.unwrap_or_default());
    for (player, payload) in players.iter().zip(payloads(given, messages, players.len())?) {
        party = party.payload(player, &payload);
    }
    for (name, value) in optional(given, "attributes", texts)?.unwrap_or_default() {
        party = party.attribute(name, value);
    }

    // A player who has gone must not be matched.
    if let Sender { account: Some(account), link: Some(link) } = sender
        && players.contains(account)
    {
        party = party.while_connected(account, link.clone());
    }
    Ok((party, players))
}

/// Refuses an attribute that the queue would ignore, such as a misspelt one.
pub(super) fn check_attributes(party: &Value<'_>, queue: &Queue) -> Result<()> {
    let Some(party) = party.as_object() else { return Ok(()) };
    let given = optional(party, "attributes", texts)?.unwrap_or_default();
    match given.keys().find(|name| !queue.require.contains(name) && !queue.prefer.contains_key(*name)) {
        Some(name) => {
            Err(misuse(format_args!("attributes: the queue has no {name:.64?} in `require` or `prefer`")))
        }
        None => Ok(()),
    }
}

pub(super) fn request(
    name: &str,
    id: &str,
    given: &Value<'_>,
    messages: &Messages,
) -> Result<MatchRequest<Script>> {
    let names = ["players", "payloads", "teams", "bots", "setup", "openSeats", "region", "public", "seed"];
    let given = options(given, &names)?;
    let bytes = optional(given, "setup", |it| messages.setup.encode(it))?.unwrap_or_default();
    let players = optional(given, "players", |it| list(it, account))?.unwrap_or_default();
    let teams = optional(given, "teams", |it| list(it, integer))?.unwrap_or_else(|| vec![0; players.len()]);
    if teams.len() != players.len() {
        return Err(misuse("teams: list one for each player"));
    }

    let mut request = MatchRequest::new(id, &Setup { name: name.to_owned(), bytes });
    for (player, team) in players.iter().zip(teams) {
        request = request.team(team).player(player);
    }
    for (player, payload) in players.iter().zip(payloads(given, messages, players.len())?) {
        request = request.payload(player, &payload);
    }

    let bots = optional(given, "bots", integer::<usize>)?.unwrap_or(0).min(LISTED_MAX);
    request = (0..bots).fold(request.team(0), |request, _| request.bot());
    request = request.open_seats(optional(given, "openSeats", integer)?.unwrap_or(0));
    request = request.region(optional(given, "region", text)?.unwrap_or_default());
    request = optional(given, "seed", integer)?.into_iter().fold(request, MatchRequest::seed);
    Ok(if optional(given, "public", boolean)? == Some(true) { request.public() } else { request })
}

pub(super) fn lobby_details(given: &Value<'_>, present: LobbyDetails) -> Result<LobbyDetails> {
    let given = options(given, &["name", "settings", "isListed"])?;
    Ok(LobbyDetails {
        name: optional(given, "name", text)?.unwrap_or(present.name),
        settings: optional(given, "settings", texts)?.unwrap_or(present.settings),
        is_listed: optional(given, "isListed", boolean)?.unwrap_or(present.is_listed),
    })
}

/// Reads an object or a `Map` of texts.
pub(super) fn texts(value: &Value<'_>) -> Result<BTreeMap<String, String>> {
    let mut texts = BTreeMap::new();
    for (name, value) in pairs(&entry(value.ctx(), "pairsOf", (value.clone(),))?)? {
        let value = text(&value).map_err(|fault| fault.within(&name))?;
        texts.insert(name, value);
    }
    Ok(texts)
}

fn payloads(given: &Object<'_>, messages: &Messages, players: usize) -> Result<Vec<RawMessage>> {
    let encode = |payload: &Value<'_>| messages.payload.encode(payload).map(RawMessage::new);
    let payloads = optional(given, "payloads", |it| list(it, encode))?.unwrap_or_default();
    if payloads.len() > players { Err(misuse("payloads: list one for each player")) } else { Ok(payloads) }
}

fn list<'js, T>(value: &Value<'js>, read: impl Fn(&Value<'js>) -> Result<T>) -> Result<Vec<T>> {
    elements(value)?.take(LISTED_MAX).map(|item| read(&item?)).collect()
}
