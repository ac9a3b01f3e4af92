//! Gives the framework a handler for each member of a script's module.

use std::sync::Arc;

use linkstead::gm::Function;
use linkstead::raw::RawHandlers;
use linkstead::requests::Protocol;

use crate::actions::Cause;
use crate::declarations::ModuleType;
use crate::manifest::{Member, MemberKind};
use crate::provider::Provider;
use crate::transaction::{Call, Sender, declared};
use crate::values::unix_millis;
use crate::vm::entry;

pub(crate) fn add_handlers(
    provider: &Arc<Provider>,
    module: &'static ModuleType,
    handlers: &mut RawHandlers,
) {
    for (member, _) in &module.members {
        let protocol = module.raw.descriptor.protocols.iter().find(|it| it.name == member.name);
        let function = module.functions.iter().find(|(name, _)| *name == member.name);
        match (protocol, function) {
            (Some(protocol), _) => add_protocol(provider.clone(), member.kind, protocol, handlers),
            (None, Some((key, function))) => add_function(provider.clone(), key, function, handlers),
            (None, None) => add_job(provider.clone(), member, handlers),
        }
    }
}

fn add_protocol(
    provider: Arc<Provider>,
    kind: MemberKind,
    protocol: &'static Protocol,
    handlers: &mut RawHandlers,
) {
    let key = protocol.name;
    match kind {
        MemberKind::View => handlers.view(protocol, move |tx, subscriber, request| {
            provider.handle(
                tx,
                key,
                &Sender { account: Some(subscriber.account().clone()), link: None },
                request,
            )
        }),
        MemberKind::SharedView => {
            handlers.shared_view(protocol, move |tx, request| {
                provider.handle(tx, key, &Sender::default(), request)
            });
        }
        MemberKind::Action => handlers.request(protocol, move |cx, request| {
            let provider = provider.clone();
            let sender = Sender { account: Some(cx.account().clone()), link: Some(cx.link()) };
            Box::pin(async move { provider.act(Cause::Client, key, &sender, &request).await })
        }),
        _ => handlers.transaction(protocol, move |tx, request| {
            let sender = Sender { account: Some(tx.account().clone()), link: Some(tx.link()) };
            provider.handle(tx, key, &sender, request)
        }),
    }
}

fn add_function(
    provider: Arc<Provider>,
    key: &'static str,
    function: &'static Function,
    handlers: &mut RawHandlers,
) {
    handlers.gm_transaction(function, move |tx, arguments, call| {
        provider.call_function(tx, key, arguments, call)
    });
}

fn add_job(provider: Arc<Provider>, job: &'static Member, handlers: &mut RawHandlers) {
    let key = job.name.as_str();
    handlers.every(key, &job.schedule, job.zone.as_deref(), move |tx, due| {
        let version = provider.version(tx)?;
        // A version without the job has removed it, or has not added it yet.
        if declared(&version.program, key).is_err() {
            return Ok(());
        }

        let call = Call { provider: &provider, version: &version, sender: &Sender::default(), key };
        call.run(tx, |ctx| Ok(entry(ctx, "call", (key, unix_millis(due))).map(drop)?))
    });
}
