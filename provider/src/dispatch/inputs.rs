//! Passes an input straight to its match, with no task or future. The tick writes the reply together with the player's
//! state, so that the gateway sends both in one write.
//!
//! An input that needs more is declined, and becomes an ordinary request: for an interceptor, a trace, a ban check, a
//! turn in the run queue or a refusal. Packets are never declined, since they would lose their order.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use arena::Refusal;
use arena::host::Host;
use base::{LinkSid, Mono, TypeId};
use client::arena::message::Applied;
use net::shortcuts::Shortcut;
use prost::Message;
use wire::arena::packets::Batch;
use wire::arena::timed::TimedInput;
use wire::payload;

use super::module::{Entry, HandlerList};
use super::table::Table;
use crate::gateway::backpressure::PAUSE_BYTES;
use crate::gateway::connection::{Conn, without_flush};
use crate::gateway::reply::Answer;
use crate::gateway::send::Body;
use crate::gateway::session::Session;
use crate::shared::descriptor::Protocol;
use crate::shared::error::Error;
use crate::shared::game_codes::GameCodes;
use crate::shared::overload::policy::Class;

/// The match type whose inputs an entry has.
pub(crate) struct Inputs {
    pub host: Host,
    pub codes: GameCodes,
    /// The ordinary handler checks for a ban from time to time.
    pub checks_bans: bool,
    /// The entry has its packets instead.
    are_packets: bool,
}

/// Returns false if the request must take the ordinary path.
pub(super) fn submit(
    conn: &Conn,
    sid: LinkSid,
    (entry, class): &(Entry, Class),
    answer: Answer,
    body: &[u8],
    is_traced: bool,
) -> bool {
    let Some(inputs) = &entry.inputs else { return false };
    if inputs.are_packets {
        return answer.request.is_none() && inputs.forward(conn, sid, body);
    }
    if is_traced || answer.request.is_none() {
        return false;
    }

    let Ok(input) = TimedInput::decode(body) else { return false };
    let Some(session) = inputs.admit(conn, sid, *class, answer.arrived) else { return false };

    let answer = Answer { handler: entry.index, level: class.level, is_bean: entry.is_bean, ..answer };
    let protocol = entry.protocol;
    let codes = inputs.codes;
    let connection = session.link().into();
    let respond = move |applied| respond(&session, answer, protocol, codes, applied);
    inputs.host.submit(&connection, input, Box::new(respond));
    true
}

/// Returns the function with which a gateway in this process submits inputs, if the game can have matches.
pub(crate) fn shortcut(conn: &Arc<Conn>, table: &Arc<Table>) -> Option<Shortcut> {
    let ids = table.input_ids();
    if ids.is_empty() && table.versions.is_none() {
        return None;
    }

    let released_ids = table.released.input_ids.clone();
    // The gateway may outlast the provider.
    let conn = Arc::downgrade(conn);
    let table = Arc::downgrade(table);
    Some(Box::new(move |sid, type_id, payload, is_traced| {
        let is_fixed = ids.contains(&type_id);
        if !is_fixed && !released_ids.load().contains(&type_id) {
            return false;
        }

        let Some((conn, table)) = conn.upgrade().zip(table.upgrade()) else { return false };
        let table = if is_fixed { table } else { table.released.table() };
        take(&conn, &table, sid, type_id, payload, is_traced)
    }))
}

fn take(conn: &Conn, table: &Table, sid: LinkSid, type_id: TypeId, payload: &[u8], is_traced: bool) -> bool {
    let Some((route, (head, body))) = table.route(type_id).zip(payload::decode(payload).ok()) else {
        return false;
    };
    let Some(answer) = Answer::to(type_id, head, conn.now()) else { return false };
    let mut is_taken = false;
    if route.0.inputs.as_ref().is_some_and(|inputs| inputs.are_packets) {
        // The provider's writer would otherwise wake, only to pass the packets back to this thread.
        without_flush(&mut || is_taken = submit(conn, sid, route, answer, body, is_traced));
        conn.gateways.conns.all().iter().for_each(|conn| conn.link.outbox.flush());
    } else if conn.link.outbox.queued() < PAUSE_BYTES {
        // Otherwise the reader would pause too.
        is_taken = submit(conn, sid, route, answer, body, is_traced);
    }
    if !is_taken {
        return false;
    }

    conn.gateways.load_ticker.wake();
    conn.metrics().requests.add(1);
    conn.metrics().inline.add(1);
    conn.report_in_flight();
    true
}

impl Inputs {
    /// Gives the last entry of a list this path.
    pub fn add(list: &mut HandlerList, host: &Host, are_packets: bool) {
        let inputs = Self { host: host.clone(), codes: list.codes, checks_bans: false, are_packets };
        if let Some(entry) = list.entries.last_mut() {
            entry.inputs = Some(inputs);
        }
    }

    fn forward(&self, conn: &Conn, sid: LinkSid, body: &[u8]) -> bool {
        let Some((batch, session)) = Batch::decode(body).ok().zip(conn.session(sid).ok()) else {
            return false;
        };
        self.host.forward(&session.link().into(), batch);
        true
    }

    /// Counts the input as a running request of its session.
    fn admit(&self, conn: &Conn, sid: LinkSid, class: Class, now: Mono) -> Option<Arc<Session>> {
        let mut sessions = conn.sessions();
        let session = sessions.state(sid).ok()?.clone();

        let needs_ban_check = self.checks_bans && session.ban_check_due.load(Ordering::Relaxed) <= now.0;
        let scheduler = conn.scheduler();
        let is_overloaded =
            !scheduler.allows_inline(now, class) || scheduler.refuses(class, sessions.unreported());
        (!needs_ban_check && !is_overloaded && sessions.begin_parallel(sid)).then_some(session)
    }
}

fn respond(
    session: &Arc<Session>,
    answer: Answer,
    protocol: &'static Protocol,
    codes: GameCodes,
    applied: Result<Applied, Refusal>,
) {
    let _scope = session.conn.scope(session.sid).enter();
    let applied = applied.map_err(Error::from);
    let body = applied.as_ref().map(|applied| Body::Message(applied));

    match answer.finish(Some(session), protocol, codes, body) {
        None => end(session, answer),
        Some(later) => {
            let waiting = session.clone();
            session.conn.spawn(async move {
                later.await;
                end(&waiting, answer);
            });
        }
    }
}

fn end(Session { conn, sid, .. }: &Session, answer: Answer) {
    let now = conn.now();
    let mut actions = Vec::new();
    let next = conn.finish(now, *sid, answer, true, &mut actions);
    conn.report_in_flight();

    actions.into_iter().for_each(|action| conn.perform(action));
    conn.enqueue(now, next);
}
