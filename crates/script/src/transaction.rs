//! Runs a function of a script in one attempt of a transaction, and serves its calls. A cache miss is thrown through
//! the script, and the framework then runs the attempt again.

use std::sync::Arc;

use linkstead::players::LinkRef;
use linkstead::prelude::{Account, DbTx};
use linkstead::raw::{RawMessage, Receivers};
use linkstead::{Error, code};
use rquickjs::{BigInt, Ctx, Function, Value};

use crate::caller::Caller;
use crate::fault::{Result, exception, misuse};
use crate::host_calls::{BasicCall, HostCall, TransactionCall};
use crate::log::Lines;
use crate::manifest::MemberKind;
use crate::program::{Program, Signature};
use crate::provider::{Provider, Version};
use crate::runtime::entry;
use crate::values::{bound, js, millis, unix_millis};
use crate::vm::{Host, Purpose, Vm};
use crate::{data_tables, kit, matches, records, work};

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
    vm: &'a Vm,
    tx: &'a mut DbTx,
    lines: Lines,
    /// The size of its pushes, timers and outbox entries, which are outside the VM's heap.
    sent_bytes: usize,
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
            signature.encode_reply(key, &reply)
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
    /// Runs `work` in an idle VM, or as a hook in that of its caller. It starts the function with the entry `call`.
    pub fn run<T>(
        &self,
        tx: &mut DbTx,
        work: impl for<'js> FnOnce(&Ctx<'js>) -> Result<T>,
    ) -> Result<T, Error> {
        if Caller::exists() {
            return Caller::with(|caller| self.run_inside(caller, tx, work));
        }

        let program = &self.version.program;
        let vm = program.take_vm(Purpose::Calls)?;
        let result = self.run_in(&vm, tx, work);
        program.return_vm(vm, self.key);
        result
    }

    pub fn run_in<T>(
        &self,
        vm: &Vm,
        tx: &mut DbTx,
        work: impl for<'js> FnOnce(&Ctx<'js>) -> Result<T>,
    ) -> Result<T, Error> {
        let mut attempt = Attempt::new(self, vm, tx);
        let result = vm.enter_once(self.key, &mut attempt, self.provider.settings.limits(), work);
        attempt.finish(result.as_ref().err());
        result
    }

    fn run_inside<T>(
        &self,
        caller: Caller<'_>,
        tx: &mut DbTx,
        work: impl for<'js> FnOnce(&Ctx<'js>) -> Result<T>,
    ) -> Result<T, Error> {
        if !Arc::ptr_eq(&caller.version.program, &self.version.program) {
            return Err(exception(format_args!(
                "{} is in another version of the code than its caller",
                self.key
            )));
        }

        let mut attempt = Attempt::new(self, caller.vm, tx);
        let limits = self.provider.settings.limits();
        let result = caller.in_context(|ctx| caller.vm.reenter(ctx, &mut attempt, limits, work));
        attempt.finish(result.as_ref().err());
        result
    }
}

impl Host for Attempt<'_> {
    fn call<'js>(&mut self, ctx: &Ctx<'js>, call: HostCall<'js>) -> Result<Value<'js>> {
        let Call { provider, version, sender, .. } = self.call;
        let tx = &mut *self.tx;

        match call {
            HostCall::Record(call) => records::call(ctx, version, tx, call),
            HostCall::Transaction(call) => self.serve(ctx, call),
            HostCall::Data(call) => data_tables::call(ctx, &provider.process.folder, &version.data, call),
            HostCall::Match(call) => Caller { version, vm: self.vm, context: ctx }
                .enter(|| matches::call(ctx, self.call, tx, call)),
            HostCall::Work(call) => {
                let result = work::call(ctx, version, tx, call, &mut self.sent_bytes)?;
                self.count(&[]).map(|()| result)
            }
            HostCall::Basic(BasicCall::Account {}) => js(ctx, sender.account()?.as_str()),
            HostCall::Basic(BasicCall::Node {}) => js(ctx, provider.node.as_str()),
            HostCall::Basic(BasicCall::Now {}) => js(ctx, unix_millis(tx.now())),
            HostCall::Basic(BasicCall::Below { bound: value, is_list, .. }) => {
                js(ctx, tx.random().below(bound(&value, is_list)?) as f64)
            }
            HostCall::Basic(BasicCall::Log { level, text }) => {
                self.lines.add(level, &text);
                js(ctx, ())
            }
            other => Err(other.refuse("a transaction cannot wait for", "; call it in an action")),
        }
    }
}

impl<'a> Attempt<'a> {
    fn new(call: &'a Call<'a>, vm: &'a Vm, tx: &'a mut DbTx) -> Self {
        Self { call, vm, tx, lines: Lines::default(), sent_bytes: 0 }
    }

    fn serve<'js>(&mut self, ctx: &Ctx<'js>, call: TransactionCall<'js>) -> Result<Value<'js>> {
        let Call { provider, version, sender, .. } = self.call;
        let presence = &provider.presence;
        let tx = &mut *self.tx;

        match call {
            TransactionCall::Kit { name: function, values } => {
                let caller = Caller { version, vm: self.vm, context: ctx };
                caller.enter(|| kit::call(ctx, self.call, tx, &function, &values.0))
            }
            TransactionCall::WatchSavepoint {} => {
                // The transaction drops this closure if it undoes the present part.
                let token = Arc::new(());
                let watched = Arc::downgrade(&token);
                tx.on_commit(move || drop(token));
                js(ctx, Function::new(ctx.clone(), move || watched.strong_count() > 0)?)
            }
            TransactionCall::NextId {} => js(ctx, BigInt::from_u64(ctx.clone(), provider.ids.next(tx)?)?),
            TransactionCall::RefreshAt { time } => {
                tx.refresh_at(time);
                js(ctx, ())
            }
            TransactionCall::Millis { delay } => js(ctx, millis(&delay)?.as_millis() as f64),
            TransactionCall::Push { kind, message } => {
                let link = sender
                    .link
                    .as_ref()
                    .ok_or_else(|| misuse("only a handler has a sender; use `pushTo`"))?;
                self.push(Receivers::Link(link), &kind, &message)
            }
            TransactionCall::PushTo { accounts, kind, message } => {
                self.push(Receivers::Accounts(&accounts), &kind, &message)
            }
            TransactionCall::Publish { channel, kind, message } => {
                self.push(Receivers::Channel(&channel), &kind, &message)
            }
            TransactionCall::Broadcast { kind, message } => self.push(Receivers::Everyone, &kind, &message),
            TransactionCall::Join { account, channel } => {
                js(ctx, presence.join(tx, account, &channel).map(drop)?)
            }
            TransactionCall::Leave { account, channel } => {
                js(ctx, presence.leave(tx, account, &channel).map(drop)?)
            }
            TransactionCall::IsOnline { account } => js(ctx, presence.is_online(tx, account)?),
        }
    }

    fn push<'js>(&mut self, to: Receivers<'_>, kind: &str, value: &Value<'js>) -> Result<Value<'js>> {
        let (type_id, codec) = self.call.version.program.push(kind)?;
        let message = RawMessage::new(codec.encode(value)?);
        self.count(&message.bytes)?;
        js(value.ctx(), self.call.provider.presence.push_raw(self.tx, to, *type_id, &message)?)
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

    /// Has the last attempt log its lines.
    fn finish(self, error: Option<&Error>) {
        let Self { call, tx, mut lines, .. } = self;
        tx.name_writer(call.key);
        if let Some(Error::Framework { code, text }) = error
            && code.name == code::EXCEPTION.name
            && call.version.program.is_development()
        {
            lines.add_mistake(text);
        }

        if !lines.is_empty() {
            let key = call.key.to_owned();
            let write = move || lines.write(&key);
            tx.on_commit(write.clone());
            tx.on_abort(write);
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
