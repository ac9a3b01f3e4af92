//! The requests of the kit that a script's bot can send, and their typings.

use std::fmt::Write;

use linkstead::Builder;
use linkstead::requests::{Descriptor, Module, Protocol};
use linkstead_kit::Kit;
use linkstead_kit::purchases::PurchaseRequests;
use linkstead_kit::push::PushRequests;
use linkstead_kit::relay::MatchmakingRequests;
use linkstead_kit::seasons::SeasonRequests;

use crate::bots::Target;
use crate::codec::Codec;
use crate::kit::descriptor;
use crate::typings::interfaces;

/// Returns those of the parts that the builder has so far.
pub(crate) fn enabled(builder: &Builder) -> Vec<Target> {
    let target = |(module, protocol): (i32, &'static Protocol)| Target {
        module,
        protocol,
        once_tag: builder.once_tag(module, protocol.id),
        request: Codec(descriptor(protocol.request)),
        reply: Codec(descriptor(protocol.reply)),
    };
    requests(builder.added_modules()).map(target).collect()
}

fn requests(modules: &[Descriptor]) -> impl Iterator<Item = (i32, &'static Protocol)> {
    let of_kit = modules.iter().filter(|module| module.package == PushRequests::DESCRIPTOR.package);
    of_kit.flat_map(|module| {
        module.protocols.iter().filter(|it| !it.notify).map(|protocol| (module.id, protocol))
    })
}

/// Returns the declaration of `KitRequests`, which has every part.
pub(crate) fn typings() -> String {
    let mut modules = linkstead::provider("typings").with(Kit::all().trades()).added_modules().to_vec();
    // These parts need a configuration.
    modules.extend([
        PurchaseRequests::DESCRIPTOR,
        PushRequests::DESCRIPTOR,
        MatchmakingRequests::DESCRIPTOR,
        SeasonRequests::DESCRIPTOR,
    ]);

    let mut out = String::new();
    let mut messages = Vec::new();
    for (_, Protocol { name, request, reply, .. }) in requests(&modules) {
        let [request, reply] =
            [request, reply].map(|it| descriptor(it).filter(|it| it.fields().len() > 0)).map(|it| {
                messages.extend(it.clone());
                it.map_or("Empty".to_owned(), |it| format!("KitRequests.{}", it.name()))
            });
        let _ = writeln!(out, "  {name:?}: [{request}, {reply}];");
    }

    format!(
        "\ndeclare module \"linkstead\" {{\n/** The request and the reply of each request of the kit. */\n\
         export interface KitRequests {{\n{out}}}\n\nexport namespace KitRequests {{{}}}\n}}\n",
        interfaces(messages)
    )
}
