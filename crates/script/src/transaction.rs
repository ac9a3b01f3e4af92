//! Runs a function of a script in one attempt of a transaction, and serves its calls. A cache miss is thrown through
//! the script, and the framework then runs the attempt again.

use linkstead::players::LinkRef;
use linkstead::prelude::{Account, DbTx};
use linkstead::raw::{RawMessage, Receivers};
use linkstead::{Error, code};
use rquickjs::{BigInt, Ctx, Object, Value};

use crate::edits::{self, Edits};
use crate::fault::{Result, misuse};
use crate::log::Lines;
use crate::manifest::MemberKind;
use crate::program::{Program, Signature};
use crate::provider::{Provider, Version};
use crate::values::{Arguments, account, bound, elements, millis, text, time, unix_millis};
use crate::vm::{Host, Purpose, Vm, entry};

/// The client of a request. A view has no connection, and a timer neither.
#[derive(Clone, Default)]
pub(crate) struct Sender {
    pub account: Option<Account>,
    pub link: Option<LinkRef>,
}

/// One call of a script in a transaction.
pub(crate) struct Call<'a> {
    pub provider: &'a Provider,
    pub version: &'a Version,
    pub sender: &'a Sender,
    /// The function's key in the runtime.
    pub key: &'a str,
}

struct Attempt<'a> {
    call: &'a Call<'a>,
    tx: &'a mut DbTx,
    lines: Lines,
    /// The size of its pushes, timers and outbox entries, which are outside the VM's heap.
    sent_bytes: usize,
    edits: Edits,
}

impl Provider {
    /// Runs a function of the current version on an encoded message, and returns its encoded result. `kind` is that of
    /// a module's member.
    pub fn handle(
        &self,
        tx: &mut DbTx,
        key: &str,
        kind: Option<MemberKind>,
        sender: &Sender,
        request: &[u8],
    ) -> Result<Vec<u8>, Error> {
        let version = self.version(tx)?;
        let signature = declared_as(&version.program, key, kind)?;

        Call { provider: self, version: &version, sender, key }.run(tx, |ctx| {
            let reply = entry(ctx, "call", (key, signature.request.decode(ctx, request)?))?;
            signature.reply.encode(&reply).map_err(|fault| fault.within(format_args!("the reply of {key}")))
        })
    }
}

/// Fails for a function that a release has removed, or has not added yet.
pub(crate) fn declared<'a>(program: &'a Program, key: &str) -> Result<&'a Signature, Error> {
    let missing = || Error::framework(&code::UNKNOWN_PROTOCOL, format!("the published code lacks {key}"));
    program.signature(key).ok_or_else(missing)
}

/// Also fails if a release has changed the member's kind since the request was dispatched.
pub(crate) fn declared_as<'a>(
    program: &'a Program,
    key: &str,
    kind: Option<MemberKind>,
) -> Result<&'a Signature, Error> {
    let signature = declared(program, key)?;
    if signature.kind == kind
        || (kind, signature.kind) == (Some(MemberKind::View), Some(MemberKind::SharedView))
    {
        return Ok(signature);
    }

    // A request can be repeated, but a subscription would fail for ever.
    let code = if kind.is_some_and(MemberKind::is_view) { &code::UNKNOWN_PROTOCOL } else { &code::BUSY };
    Err(Error::framework(code, format!("a release has changed the kind of {key}")))
}

impl Call<'_> {
    /// Runs `work` in an idle VM. It starts the function with the runtime's entry `call`.
    pub fn run<T>(
        &self,
        tx: &mut DbTx,
        work: impl for<'js> FnOnce(&Ctx<'js>) -> Result<T>,
    ) -> Result<T, Error> {
        self.run_noting_limits(tx, &mut false, work)
    }

    /// Like [`run`](Self::run). It also notes whether the call has exceeded its time or its heap.
    pub fn run_noting_limits<T>(
        &self,
        tx: &mut DbTx,
        is_over_limit: &mut bool,
        work: impl for<'js> FnOnce(&Ctx<'js>) -> Result<T>,
    ) -> Result<T, Error> {
        let program = &self.version.program;
        let vm = program.take_vm(Purpose::Calls, self.provider.is_fresh)?;
        let result = self.run_in(&vm, tx, work);
        *is_over_limit = vm.exceeded().is_some();
        if !self.provider.is_fresh {
            program.return_vm(vm);
        }
        result
    }

    pub fn run_in<T>(
        &self,
        vm: &Vm,
        tx: &mut DbTx,
        work: impl for<'js> FnOnce(&Ctx<'js>) -> Result<T>,
    ) -> Result<T, Error> {
        let mut attempt = Attempt::new(self, tx);
        let result = vm.enter_once(self.key, &mut attempt, self.provider.settings.limits(), work);

        let Attempt { tx, mut lines, .. } = attempt;
        tx.name_writer(self.key);
        if let Err(Error::Framework { code, text }) = &result
            && code.name == code::EXCEPTION.name
            && self.provider.is_fresh
        {
            lines.add_mistake(text);
        }

        if !lines.is_empty() {
            let key = self.key.to_owned();
            let write = move || lines.write(&key);
            tx.on_commit(write.clone());
            tx.on_abort(write);
        }
        result
    }
}

impl Host for Attempt<'_> {
    fn call<'js>(&mut self, name: &str, arguments: &Arguments<'_, 'js>) -> Result<Value<'js>> {
        let Call { provider, version, sender, .. } = self.call;
        let presence = &provider.presence;
        let tx = &mut *self.tx;
        let first = arguments.at(0);

        match name {
            "get" | "has" | "edit" | "put" | "remove" | "hash" | "isStored" | "find" | "query" => {
                self.call_table(name, arguments)
            }
            "besideEdits" => self.try_beside_edits(arguments),
            "kit" => crate::kit::call(provider, tx, arguments),
            "match" => crate::matches::call(self.call, tx, arguments),
            "row" | "rows" => {
                crate::data_tables::call(&provider.process.folder, &version.data, name, arguments)
            }
            "account" => arguments.result(sender.account()?.as_str()),
            "node" => arguments.result(provider.node.as_str()),
            "now" => arguments.result(unix_millis(tx.now())),
            "below" => arguments.result(tx.random().below(bound(arguments)?) as f64),
            "nextId" => arguments.result(BigInt::from_u64(arguments.ctx.clone(), provider.ids.next(tx)?)?),
            "refreshAt" => arguments.result(time(&first).map(|at| tx.refresh_at(at))?),
            "millis" => arguments.result(millis(&first)?.as_millis() as f64),
            "schedule" | "cancel" | "sendEntry" | "startJob" | "jobState" | "cancelJob" => {
                let result = crate::work::call(self.call, tx, name, arguments, &mut self.sent_bytes)?;
                self.count(&[]).map(|()| result)
            }
            "push" => arguments.result(self.push(arguments)?),
            "join" => arguments.result(presence.join(tx, account(&first)?, &arguments.text(1)?).map(drop)?),
            "leave" => arguments.result(presence.leave(tx, account(&first)?, &arguments.text(1)?).map(drop)?),
            "isOnline" => arguments.result(presence.is_online(tx, account(&first)?)?),
            "log" => arguments.result(self.lines.add(arguments)?),
            _ => Err(misuse(format_args!("a transaction cannot wait for `{name}`; call it in an action"))),
        }
    }
}

impl<'a> Attempt<'a> {
    fn new(call: &'a Call<'a>, tx: &'a mut DbTx) -> Self {
        Self { call, tx, lines: Lines::default(), sent_bytes: 0, edits: Edits::new() }
    }

    fn call_table<'js>(&mut self, name: &str, arguments: &Arguments<'_, 'js>) -> Result<Value<'js>> {
        let table_name = arguments.text(0)?;
        let table = self.call.version.table(&table_name)?;
        if matches!(name, "find" | "query") {
            edits::require_written(&table_name, None)?;
            return table.search(self.tx, name, arguments);
        }

        let key = table.kind.key.encode(&arguments.at(1))?;
        edits::require_written(&table_name, Some(&key))?;
        let result = table.call(self.tx, name, &key, arguments)?;
        if name == "edit" {
            self.edits.entry(table_name).or_default().insert(key, arguments.text(2)?);
        }
        Ok(result)
    }

    /// Runs the call that follows the IDs of the written edits. Returns its `result`, or the edits that it has `needed`.
    fn try_beside_edits<'js>(&mut self, arguments: &Arguments<'_, 'js>) -> Result<Value<'js>> {
        let written = elements(&arguments.at(0))?.map(|id| text(&id?)).collect::<Result<_>>()?;
        let name = arguments.text(1)?;
        let inner = Arguments { ctx: arguments.ctx, values: &arguments.values[2..] };

        let tried = Object::new(arguments.ctx.clone())?;
        let ran = self.tx.nested(|tx| {
            let run = || Attempt::new(self.call, tx).call(&name, &inner);
            match edits::try_beside(&mut self.edits, written, run) {
                (result, needed) if needed.is_empty() => result.map_err(Err),
                (_, needed) => Err(Ok(needed)),
            }
        });

        match ran {
            Ok(result) => tried.set("result", result)?,
            Err(needed) => tried.set("needed", needed?)?,
        }
        Ok(tried.into_value())
    }

    fn count(&mut self, message: &[u8]) -> Result<()> {
        self.sent_bytes += message.len();
        if self.sent_bytes > self.call.provider.settings.limits().heap_bytes {
            return Err(misuse(
                "the pushes, timers and outbox entries of this call exceed game.scripts.heap_max",
            ));
        }
        Ok(())
    }

    fn push(&mut self, arguments: &Arguments<'_, '_>) -> Result<()> {
        let (type_id, codec) = self.call.version.program.push(&arguments.text(0)?)?;
        let message = RawMessage::new(codec.encode(&arguments.at(1))?);
        self.count(&message.bytes)?;
        let mut send =
            |to: Receivers<'_>| Ok(self.call.provider.presence.push_raw(self.tx, to, *type_id, &message)?);

        match arguments.text(2)?.as_str() {
            "accounts" => {
                let accounts =
                    elements(&arguments.at(3))?.map(|it| account(&it?)).collect::<Result<Vec<_>>>()?;
                send(Receivers::Accounts(&accounts))
            }
            "channel" => send(Receivers::Channel(&arguments.text(3)?)),
            "everyone" => send(Receivers::Everyone),
            _ => {
                let link = self.call.sender.link.as_ref();
                send(Receivers::Link(
                    link.ok_or_else(|| misuse("only a handler has a sender; use `pushTo`"))?,
                ))
            }
        }
    }
}

impl Sender {
    pub fn account(&self) -> Result<&Account> {
        self.account
            .as_ref()
            .ok_or_else(|| misuse("this function has no sender; pass the account in its message"))
    }
}
