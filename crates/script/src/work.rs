//! The work that a transaction stores for later: timers, outboxes and jobs. Each runs the code that is current then.

use linkstead::jobs::{Job, Progress, Step, Stepped};
use linkstead::prelude::{DbExt, DbTx, Setup, Tx};
use linkstead::raw::{RawMessage, intern};
use linkstead::scheduling::{Fired, Timer, TimerId};
use linkstead::transactions::{EntryId, Outbox};
use linkstead::{Error, code};
use prost::Message;
use rquickjs::{Ctx, Object, Value};

use crate::actions::Cause;
use crate::fault::{Result, exception, misuse};
use crate::host_calls::WorkCall;
use crate::manifest::{Work, WorkKind};
use crate::provider::{Own, Version};
use crate::records::PAGE_ROWS;
use crate::runtime::entry;
use crate::transaction::{Call, Sender, declared};
use crate::values::{array, js};
use crate::vm::Purpose;

pub(crate) enum Handle {
    Timer(Timer<RawMessage>),
    Outbox(Outbox<RawMessage>),
    Job(Job<Pass>),
}

/// The stored state of a script's job.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Pass {
    /// The name of the table.
    #[prost(string, tag = "1")]
    table: String,
    /// The key of the last record that the job has visited.
    #[prost(bytes = "vec", optional, tag = "2")]
    after: Option<Vec<u8>>,
    /// The script's message.
    #[prost(bytes = "vec", tag = "3")]
    state: Vec<u8>,
    /// The size of the next batch, after one has hit a limit or has ended early; otherwise 0.
    #[prost(uint32, tag = "4")]
    lowered_batch: u32,
}

impl Handle {
    /// Returns `None` if Rust code has the name, and for the method of a service, which stores nothing.
    pub fn open(setup: &Setup, work: &Work, own: Own) -> Result<Option<Self>, Error> {
        let name = intern::text(&work.name);
        let key = intern::text(&work.key());

        Ok(match work.kind {
            WorkKind::Timer => {
                let fire = move |tx: &mut Tx, fired: Fired<RawMessage>| {
                    let handled = own.get()?.handle(tx, key, None, &Sender::default(), &fired.message.bytes);
                    handled.map(drop).map_err(|error| name_removal(error, key))
                };
                setup.raw_timer(name, fire)?.map(Self::Timer)
            }
            WorkKind::Outbox => {
                let deliver = move |id, message: RawMessage| {
                    let provider = own.get();
                    let cause = Cause::Outbox(entry_key(name, id));
                    async move {
                        let acted = provider?.act(cause, key, &Sender::default(), &message.bytes).await;
                        acted.map(drop).map_err(|error| name_removal(error, key))
                    }
                };
                setup.raw_outbox(name, deliver)?.map(Self::Outbox)
            }
            WorkKind::Job => {
                setup.raw_job(name, move |step| run_step(own.clone(), key, step))?.map(Self::Job)
            }
            WorkKind::Service => None,
        })
    }
}

/// The remedy of `UNKNOWN_PROTOCOL` is about clients.
fn name_removal(error: Error, key: &str) -> Error {
    match error {
        Error::Framework { code, .. } if *code == code::UNKNOWN_PROTOCOL => exception(format_args!(
            "a release has removed the {key}, whose messages stay stored; declare it again"
        )),
        other => other,
    }
}

fn entry_key(outbox: &str, id: EntryId) -> String {
    format!("{outbox}-{id}")
}

/// It adds the size of a message to `sent_bytes`.
pub(crate) fn call<'js>(
    ctx: &Ctx<'js>,
    version: &Version,
    tx: &mut DbTx,
    call: WorkCall<'js>,
    sent_bytes: &mut usize,
) -> Result<Value<'js>> {
    let key = match &call {
        WorkCall::Schedule { timer, .. } | WorkCall::CancelTimer { timer, .. } => format!("timer {timer}"),
        WorkCall::SendEntry { outbox, .. } => format!("outbox {outbox}"),
        WorkCall::StartJob { job, .. } | WorkCall::JobState { job } | WorkCall::CancelJob { job } => {
            format!("job {job}")
        }
    };
    let codec = &declared(&version.program, &key)?.request;
    let mut count = |message: Vec<u8>| {
        *sent_bytes += message.len();
        RawMessage::new(message)
    };

    match (version.work(&key)?, call) {
        // A timer's ID is text, so that a record can have it as a `string`.
        (Handle::Timer(timer), WorkCall::Schedule { time, message, .. }) => {
            let id = timer.schedule_at(tx, time, count(codec.encode(&message)?))?;
            js(ctx, hex::encode(id.encode_to_vec()))
        }
        (Handle::Timer(timer), WorkCall::CancelTimer { id, .. }) => {
            let id = hex::decode(id).ok().and_then(|bytes| TimerId::decode(&bytes[..]).ok());
            js(ctx, timer.cancel(tx, id.ok_or_else(|| misuse("expected the ID of a timer"))?)?)
        }
        (Handle::Outbox(handle), WorkCall::SendEntry { outbox, message }) => {
            js(ctx, entry_key(&outbox, handle.send(tx, count(codec.encode_stored(&message)?))?))
        }
        (Handle::Job(handle), WorkCall::StartJob { job, state }) => {
            let table =
                version.program.manifest.find_work(&key).map(|it| it.table.clone()).unwrap_or_default();
            let pass = Pass { table, state: codec.encode_stored(&state)?, ..Pass::default() };
            js(ctx, handle.start(tx, &job, &pass)?)
        }
        (Handle::Job(handle), WorkCall::JobState { job }) => {
            js(ctx, handle.state(tx, &job)?.map(|it| codec.decode(ctx, &it.state)).transpose()?)
        }
        (Handle::Job(handle), WorkCall::CancelJob { job }) => js(ctx, handle.cancel(tx, &job)?),
        _ => unreachable!("the key begins with the kind of its work"),
    }
}

/// Visits one batch of records, which it halves while that exceeds the limits of a call. An empty one ends the job.
async fn run_step(own: Own, key: &'static str, step: Step<Pass>) -> Result<Stepped, Error> {
    let provider = own.get()?;
    let Pass { table: table_name, after, lowered_batch, .. } = step.state();
    let open = |tx: &mut DbTx| {
        let version = provider.version(tx)?;
        let work = version.program.manifest.find_work(key).filter(|it| it.table == *table_name);
        let gone = || {
            exception(format_args!(
                "the published code has no {key} over {table_name}; declare it again, and let it finish or cancel it"
            ))
        };
        let batch = work.ok_or_else(gone)?.batch.unwrap_or(PAGE_ROWS);
        Ok::<_, Error>((version.table(table_name)?.clone(), batch, version))
    };

    let (table, batch, _) = provider.db.transact(open).await?;
    let count = if *lowered_batch == 0 { batch } else { batch.min(*lowered_batch as usize) };
    let mut rows = table.raw.scan(&[], after.as_deref(), count).await?;

    loop {
        let mut is_over_limit = false;
        let commit = step.commit(|tx, pass| {
            let (_, _, version) = open(tx)?;
            let codec = &declared(&version.program, key)?.request;
            let call = Call { provider: &provider, version: &version, sender: &Sender::default(), key };
            let vm = version.program.take_vm(Purpose::Calls)?;
            let ran = call.run_in(&vm, tx, |ctx| {
                let keys = array(ctx, rows.iter().map(|row| table.kind.key.decode(ctx, row.key())))?;
                let result: Object<'_> =
                    entry(ctx, "call", (key, keys, codec.decode(ctx, &pass.state)?))?.get()?;
                Ok((codec.encode_stored(&result.get("value")?)?, result.get::<_, usize>("visited")?))
            });
            is_over_limit = vm.exceeded().is_some();
            version.program.return_vm(vm, key);

            let (state, visited) = ran?;
            pass.state = state;
            pass.after = rows.iter().take(visited).next_back().map(|row| row.key().to_vec());
            // A batch that was cut short grows again slowly, since each failure costs a whole `time_max`.
            pass.lowered_batch = if visited < batch { (visited + visited / 8 + 1) as u32 } else { 0 };
            Ok(if rows.is_empty() { Progress::done() } else { Progress::more(visited) })
        });

        match commit.await {
            Err(_) if is_over_limit && rows.len() > 1 => rows.truncate(rows.len() / 2),
            stepped => return stepped,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_1_of_a_pass_is_read() {
        let pass = Pass::decode(&b"\x0a\x04hero\x12\x03ann\x1a\x02\x18\x07"[..]).unwrap();
        assert_eq!(
            pass,
            Pass { table: "hero".into(), after: Some(b"ann".into()), state: vec![0x18, 7], lowered_batch: 0 }
        );
    }
}
