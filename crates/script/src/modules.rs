//! Gives the framework a handler for each member of a script's module. A handler runs the code that is current then.

use std::sync::Arc;

use linkstead::raw::{RawHandlers, VersionedModule};
use linkstead::requests::Protocol;

use crate::actions::Cause;
use crate::declarations::{MemberType, ModuleType};
use crate::manifest::MemberKind;
use crate::provider::Provider;
use crate::runtime::entry;
use crate::transaction::{Call, Sender, declared_as};
use crate::values::unix_millis;

pub(crate) fn versioned(provider: Arc<Provider>, module: Arc<ModuleType>) -> VersionedModule {
    VersionedModule::new(module.raw, move |handlers| {
        for member in &module.members {
            let provider = provider.clone();
            match *member {
                MemberType::Protocol(kind, protocol) => add_protocol(provider, kind, protocol, handlers),
                MemberType::Function { key, function } => {
                    handlers.gm_transaction(function, move |tx, arguments, call| {
                        provider.call_function(tx, key, arguments, call)
                    });
                }
                MemberType::Schedule { key, pattern, zone } => {
                    add_schedule(provider, key, pattern, zone, handlers)
                }
            }
        }
    })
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
            let sender = Sender { account: Some(subscriber.account().clone()), link: None };
            provider.handle(tx, key, Some(kind), &sender, request)
        }),
        MemberKind::SharedView => {
            handlers.shared_view(protocol, move |tx, request| {
                provider.handle(tx, key, Some(kind), &Sender::default(), request)
            });
        }
        MemberKind::Action => handlers.request(protocol, move |cx, request| {
            let provider = provider.clone();
            let sender = Sender { account: Some(cx.account().clone()), link: Some(cx.link()) };
            Box::pin(async move { provider.act(Cause::Client, key, &sender, &request).await })
        }),
        _ => handlers.transaction(protocol, move |tx, request| {
            let sender = Sender { account: Some(tx.account().clone()), link: Some(tx.link()) };
            provider.handle(tx, key, Some(kind), &sender, request)
        }),
    }
}

fn add_schedule(
    provider: Arc<Provider>,
    key: &'static str,
    pattern: &'static str,
    zone: Option<&'static str>,
    handlers: &mut RawHandlers,
) {
    handlers.every(key, pattern, zone, move |tx, due| {
        let version = provider.version(tx)?;
        // A release has removed it since this occurrence began.
        if declared_as(&version.program, key, Some(MemberKind::Job)).is_err() {
            return Ok(());
        }

        let call = Call { provider: &provider, version: &version, sender: &Sender::default(), key };
        call.run(tx, |ctx| Ok(entry(ctx, "call", (key, unix_millis(due))).map(drop)?))
    });
}
