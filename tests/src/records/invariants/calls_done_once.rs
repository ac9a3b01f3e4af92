//! A call executes at most once despite retries. A successful call was executed, and a cleanly rejected one
//! was not.
//! Holds: Z-39, C-32.

use super::super::calls::CallEnd;
use super::{Invariant, Ledger, Seen, Verdict, hold};

#[derive(Debug, Default)]
pub struct DoneOnce;

impl Invariant for DoneOnce {
    fn name(&self) -> &'static str {
        "a call is done once"
    }

    fn see(&mut self, ledger: &Ledger, seen: &Seen<'_>) -> Verdict {
        match seen {
            Seen::CallEnd { call } => check_end(ledger, *call),
            Seen::Applied { pid, batch, .. } => {
                for run in ledger.batch(*pid, batch.first.0) {
                    let Some(call) = ledger.book.of_run(run.id) else { continue };
                    let before =
                        ledger.book.calls[&call].runs.iter().find(|run| ledger.durable.contains(run));
                    hold(before.is_none(), || {
                        format!("call {call} is done by {before:?} and again by {}", run.id)
                    })?;
                }
                Ok(())
            }
            Seen::Rests => ledger.book.calls.keys().try_for_each(|call| at_the_end(ledger, *call)),
            _ => Ok(()),
        }
    }
}

fn check_end(ledger: &Ledger, id: u64) -> Verdict {
    let call = &ledger.book.calls[&id];
    let Some((_, CallEnd::Done(reply))) = call.ends.last() else { return Ok(()) };
    hold(reply.call == id, || format!("call {id} received the reply to call {}", reply.call))?;
    if call.kept {
        let known = call.runs.contains(&reply.run);
        hold(known, || {
            format!("call {id} received the result of {}, which did not execute it: {call:?}", reply.run)
        })?;
        hold(ledger.durable.contains(&reply.run), || {
            format!("call {id} is acknowledged but not durable: {call:?}")
        })
    } else {
        hold(call.begun == 1, || format!("call {id} succeeded but started {} times", call.begun))
    }
}

fn at_the_end(ledger: &Ledger, id: u64) -> Verdict {
    let call = &ledger.book.calls[&id];
    let done = call.runs.iter().filter(|run| ledger.durable.contains(run)).count();
    let times = if call.kept { done } else { call.begun as usize };
    hold(times <= 1, || format!("call {id} was done {times} times: {call:?}"))?;
    match call.ends.last() {
        Some((_, CallEnd::NotDone(code))) => {
            hold(times == 0, || format!("call {id} was rejected with {code} but executed: {call:?}"))
        }
        _ => Ok(()),
    }
}
