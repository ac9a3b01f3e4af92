//! A module's protocols as the SDKs for C# and C++ declare them.

use super::shapes::Shapes;
use super::{TypesError, last};
use crate::descriptor::Descriptor;

pub(super) struct Protocol<'a> {
    /// The SDK's generic type: `Rpc`, `View`, `Notify` or `Push`.
    pub class: &'static str,
    pub name: &'static str,
    pub id: i32,
    /// The full protobuf names of its type arguments. `()` has the empty name.
    pub messages: Vec<&'a str>,
}

/// Returns the handlers of `module`, and then its pushes.
pub(super) fn of<'a>(
    module: &Descriptor,
    views: &[i32],
    shapes: &'a Shapes,
) -> Result<Vec<Protocol<'a>>, TypesError> {
    let handlers = module.protocols.iter().map(|it| {
        let with_reply = if views.contains(&it.id) { "View" } else { "Rpc" };
        let (class, messages) =
            if it.notify { ("Notify", vec![it.request]) } else { (with_reply, vec![it.request, it.reply]) };
        (class, it.name, it.id, messages)
    });
    let pushes = module.pushes.iter().map(|&(name, id)| ("Push", name, id, vec![last(name)]));

    let mut protocols = Vec::new();
    for (class, name, id, messages) in handlers.chain(pushes) {
        let find = |message: &str| if message.is_empty() { Ok("") } else { shapes.find(message, name) };
        let messages = messages.into_iter().map(find).collect::<Result<_, _>>()?;
        protocols.push(Protocol { class, name, id, messages });
    }
    Ok(protocols)
}
