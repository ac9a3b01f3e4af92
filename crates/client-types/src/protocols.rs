//! A module's protocols as the SDKs for C#, C++ and TypeScript declare them.

use super::shapes::Shapes;
use super::{ModuleDetails, TypesError, last};
use crate::descriptor::Descriptor;

pub(super) struct Protocol<'a> {
    /// The SDK's generic type: `Rpc`, `View`, `Notify` or `Push`.
    pub class: &'static str,
    pub name: &'static str,
    pub id: i32,
    /// The full protobuf names of its type arguments. `()` has the empty name.
    pub messages: Vec<&'a str>,
    /// The tag of the request's id field, if the handler has `once`.
    pub once_tag: Option<u32>,
    /// The doc comment of the handler, or the comment of the pushed message.
    pub comment: &'a str,
}

/// Returns the handlers of `module`, and then its pushes.
pub(super) fn of<'a>(
    module: &Descriptor,
    details: &ModuleDetails,
    shapes: &'a Shapes,
) -> Result<Vec<Protocol<'a>>, TypesError> {
    let handlers = module.protocols.iter().map(|it| {
        let with_reply = if details.views.contains(&it.id) { "View" } else { "Rpc" };
        let (class, messages) =
            if it.notify { ("Notify", vec![it.request]) } else { (with_reply, vec![it.request, it.reply]) };
        (class, it.name, it.id, messages)
    });
    let pushes = module.pushes.iter().map(|&(name, id)| ("Push", name, id, vec![last(name)]));

    let mut protocols = Vec::new();
    for (class, name, id, messages) in handlers.chain(pushes) {
        let find = |message: &str| if message.is_empty() { Ok("") } else { shapes.find(message, name) };
        let messages: Vec<&str> = messages.into_iter().map(find).collect::<Result<_, _>>()?;
        let comment = match shapes.messages.get(messages[0]) {
            Some(push) if class == "Push" => push.comment.as_str(),
            _ => shapes.handler_comment(module.id, id),
        };
        let once_tag = details.once_tags.get(&id).copied();
        protocols.push(Protocol { class, name, id, messages, once_tag, comment });
    }
    Ok(protocols)
}
