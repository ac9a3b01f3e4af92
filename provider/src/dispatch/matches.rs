//! The module that serves the clients of one match type.

use std::marker::PhantomData;
use std::sync::Arc;

use arena::host::{Connection, Host};
use arena::{Match, Refusal, Rejection};
use base::Retry;
use client::arena::message::{self, Protocols, Ticket};
use client::{ErrorCode, GameCode};
use wire::arena::packets;
use wire::arena::timed::{PacketJoin, PolledTicketRequest, TimedInput};
use wire::{Level, Rpc, code};

use super::inputs::Inputs;
use super::module::{Handlers, Module};
use crate::api::cx::Cx;
use crate::gateway::link_ref::LinkRef;
use crate::shared::descriptor::{Descriptor, Protocol};
use crate::shared::error::{Error, Result};

/// All are parallel: an input waits for its tick, and a join may wait for a frozen owner.
const fn protocol(
    id: i32,
    name: &'static str,
    level: Level,
    [request, reply]: [&'static str; 2],
) -> Protocol {
    Protocol { id, name, route_by: 0, level, parallel: true, notify: false, request, reply }
}

const TICKET: Protocol = protocol(1, "Match.ticket", Level::Normal, ["TicketRequest", "Ticket"]);
const JOIN: Protocol = protocol(2, "Match.join", Level::Critical, ["Join", "Joined"]);
const INPUT: Protocol = protocol(3, "Match.input", Level::Critical, ["Input", "Applied"]);
const ACK: Protocol = Protocol { notify: true, ..protocol(4, "Match.ack", Level::Critical, ["Ack", ""]) };
const LEAVE: Protocol = protocol(5, "Match.leave", Level::Normal, ["Leave", ""]);
const RESULT: Protocol = protocol(6, "Match.result", Level::Normal, ["ResultRequest", "MatchResult"]);
const ENTER: Protocol = protocol(7, "Zone.enter", Level::Normal, ["Enter", "ZoneTicket"]);
const EXIT: Protocol = protocol(8, "Zone.exit", Level::Normal, ["Exit", ""]);
const PACKETS: Protocol =
    Protocol { notify: true, ..protocol(packets::BATCH, "Match.packets", Level::Critical, ["Batch", ""]) };

/// The protocols that a match checks itself, by the seat's connection. The fence of cluster-wide sessions would make
/// them wait for records that a dead host holds.
pub(crate) const UNFENCED: [i32; 4] = [JOIN.id, INPUT.id, ACK.id, PACKETS.id];

/// The error codes of every match type's module.
pub(crate) const CODES: &[&[GameCode]] = &[Refusal::CODES];

pub(crate) struct MatchModule<M, const IS_ZONE: bool> {
    host: Host,
    game: PhantomData<fn(M)>,
}

impl<M, const IS_ZONE: bool> MatchModule<M, IS_ZONE> {
    pub fn new(host: Host) -> Self {
        Self { host, game: PhantomData }
    }
}

impl<M: Match, const IS_ZONE: bool> Module for MatchModule<M, IS_ZONE> {
    const DESCRIPTOR: Descriptor = Descriptor {
        id: M::MODULE,
        name: M::NAME,
        choice: "request",
        dynamic: true,
        package: "linkstead",
        protocols: match IS_ZONE {
            true => &[TICKET, JOIN, INPUT, ACK, LEAVE, RESULT, ENTER, EXIT],
            false if M::PACKETS => &[TICKET, JOIN, INPUT, ACK, LEAVE, RESULT, PACKETS],
            false => &[TICKET, JOIN, INPUT, ACK, LEAVE, RESULT],
        },
        pushes: &[
            ("Match.State", message::STATE),
            ("Match.Moved", message::MOVED),
            ("Match.Ended", message::ENDED),
        ],
        methods: &[],
    };

    const ERROR_CODES: &'static [&'static [GameCode]] = CODES;

    fn handlers(handlers: &mut Handlers<Self>) {
        // It differs from `M::MODULE` for a type that is described at run time.
        let id = handlers.list.module_id;
        let protocols = Protocols::of(id);
        let ticket = Rpc::<PolledTicketRequest, _>::new(id, TICKET.id, TICKET.name);
        handlers.request(&TICKET, ticket, |module: Arc<Self>, cx: Cx, polled| async move {
            let ticket = Box::pin(issue_ticket(&module.host, &cx, polled)).await;
            reply(cx, ticket)
        });
        let join = Rpc::<PacketJoin, _>::new(id, JOIN.id, JOIN.name);
        handlers.request(&JOIN, join, |module: Arc<Self>, cx: Cx, join| async move {
            let joined =
                Box::pin(module.host.packet_join(&connection(&cx), cx.account().as_str(), join)).await;
            reply(cx, joined)
        });
        let input = Rpc::<TimedInput, _>::new(id, INPUT.id, INPUT.name);
        handlers.request(&INPUT, input, |module: Arc<Self>, cx: Cx, input| async move {
            let applied = module.host.timed_input(&connection(&cx), input);
            reply(cx, applied.await)
        });
        if handlers.list.interceptors.is_none() {
            Inputs::add(&mut handlers.list, &handlers.module.host, false);
        }
        if M::PACKETS {
            handlers.request(&PACKETS, packets::batch(id), |module: Arc<Self>, cx: Cx, batch| async move {
                module.host.forward(&connection(&cx), batch);
                (cx, Ok(()))
            });
            Inputs::add(&mut handlers.list, &handlers.module.host, true);
        }
        handlers.request(&ACK, protocols.ack, |module: Arc<Self>, cx: Cx, ack| async move {
            module.host.acknowledge(&connection(&cx), &ack);
            (cx, Ok(()))
        });
        handlers.request(&LEAVE, protocols.leave, |module: Arc<Self>, cx: Cx, leave| async move {
            let left = module.host.leave(&connection(&cx), &leave).await;
            reply(cx, left)
        });
        handlers.request(&RESULT, protocols.result, |module: Arc<Self>, cx: Cx, request| async move {
            let result = module.host.result(cx.account().as_str(), request.match_id).await;
            reply(cx, result)
        });
        if IS_ZONE {
            let protocols = wire::arena::zone::Protocols::of(id);
            handlers.request(&ENTER, protocols.enter, |module: Arc<Self>, cx: Cx, enter| async move {
                let ticket = Box::pin(module.host.enter(cx.account().as_str(), &enter)).await;
                reply(cx, ticket)
            });
            handlers.request(&EXIT, protocols.exit, |module: Arc<Self>, cx: Cx, exit| async move {
                let left = Box::pin(module.host.exit(&connection(&cx), cx.account().as_str(), &exit)).await;
                reply(cx, left)
            });
        }
        handlers.broken(|module: Arc<Self>, cx: Cx| async move {
            // A provider that leaves ends its sessions, but their players are still connected.
            if !cx.gateways().is_leaving() {
                module.host.disconnected(&connection(&cx));
            }
        });
    }
}

async fn issue_ticket(host: &Host, cx: &Cx, polled: PolledTicketRequest) -> Result<Ticket, arena::Error> {
    let account = cx.account().as_str();
    let ticket = match polled.request.match_id {
        0 if polled.has_waited != 0 => Box::pin(host.awaited_ticket(account)).await,
        id => Box::pin(host.ticket(account, id)).await,
    };

    if ticket.as_ref().is_err_and(|error| error.refusal() == Some(Refusal::Queued)) {
        // After a failure, the client's next request repeats it.
        let _ = Box::pin(host.keep_queued(&connection(cx), account)).await;
    }
    ticket
}

fn reply<T>(cx: Cx, result: Result<T, arena::Error>) -> (Cx, Result<T>) {
    (cx, result.map_err(Error::from))
}

fn connection(cx: &Cx) -> Connection {
    cx.link().into()
}

impl From<LinkRef> for Connection {
    fn from(LinkRef { linkd, epoch, sid }: LinkRef) -> Self {
        Self { sid, epoch, linkd }
    }
}

/// A refusal becomes a game error. List [`Refusal`] in the module's `errors(…)` so that clients receive its name.
impl From<arena::Error> for Error {
    fn from(error: arena::Error) -> Self {
        match error {
            arena::Error::Refused(refusal, details) => {
                refusal.note_if_outage();
                Self::detailed(&refusal, details)
            }
            arena::Error::Records(error) => error.into(),
            other => Self::framework(&code::UNAVAILABLE, other.to_string()),
        }
    }
}

/// For the payment of a zone's input. A game error keeps its code, and a temporary one becomes `RECOVERING`.
impl From<Error> for Rejection {
    fn from(error: Error) -> Self {
        let is_bug = matches!(&error, Error::Framework { code, .. } if code.name == code::EXCEPTION.name);
        match error {
            Error::Game { code, .. } => Self::new(code),
            _ if error.retry() != Retry::Never && !is_bug => Refusal::Recovering.into(),
            _ => {
                tracing::warn!(%error, "failed to pay for an input; rejecting it with INPUT_INVALID");
                Refusal::InputInvalid.into()
            }
        }
    }
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Self {
        arena::Error::from(refusal).into()
    }
}
