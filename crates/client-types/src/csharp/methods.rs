//! The methods of each module, and the client that has them as properties: `client.Chat.SendAsync(…)`.
//!
//! The client is a subclass of the SDK's, because Unity's C# 9 has no extension properties.

use std::fmt::Write;

use super::messages::Types;
use super::names::{new_scope, summary};
use super::{NAMESPACE, SDK};
use crate::last;
use crate::names::{Scope, pascal};
use crate::protocols::Protocol;
use crate::shapes::Shapes;

/// The public members of `LinksteadClient`, which a module must not hide.
pub(super) const CLIENT_MEMBERS: &str = "Account CloseAsync CloseCause ConnectAsync Dispose EndPause EnterZoneAsync \
    Faulted Gateway GetMatchResultAsync GetMatchTicketAsync IsNewAccount JoinMatchAsync JoinMatchWithTicketAsync \
    NumberAsync On Poll Probe Queued Reconnect Reported RequestAsync RequestNumberedAsync RequestOnceAsync \
    ResyncRequired Send State StateChanged Subscribe";

const INDENT: &str = "            ";

/// The class with the methods of one module.
pub(super) struct Methods<'a> {
    pub module: &'a str,
    /// The module's static class, in which this class is nested.
    pub outer: &'a str,
    pub class: String,
}

impl Methods<'_> {
    /// Writes the class. Each protocol comes with the name of its constant.
    pub fn write(
        &self,
        out: &mut String,
        protocols: &[(String, Protocol<'_>)],
        shapes: &Shapes,
        types: &Types<'_>,
    ) {
        let class = &self.class;
        let _ = writeln!(
            out,
            "\n{}        public sealed class {class}\n        {{\n{INDENT}private readonly {SDK}.LinksteadClient _client;\n\n\
             {INDENT}public {class}({SDK}.LinksteadClient client) => _client = client;",
            summary("        ", "The module's protocols as methods of one client.")
        );

        let mut scope = new_scope(&[class.as_str()]);
        for (constant, protocol) in protocols {
            let constant = format!("global::{NAMESPACE}.{}.{constant}", self.outer);
            for (signature, body) in methods(&constant, protocol, &mut scope, shapes, types) {
                let about = summary(INDENT, protocol.comment);
                let _ = writeln!(out, "\n{about}{INDENT}public {signature} =>\n{INDENT}    _client.{body};");
            }
        }
        out.push_str("        }\n");
    }
}

/// Returns the signature and the call of each method of a protocol. A view has two.
fn methods(
    constant: &str,
    protocol: &Protocol<'_>,
    scope: &mut Scope,
    shapes: &Shapes,
    types: &Types<'_>,
) -> Vec<(String, String)> {
    let name = pascal(last(protocol.name));
    let ty = types.path(protocol.messages[0]);
    if protocol.class == "Push" {
        let name = scope.claim_exact(format!("On{name}"));
        let signature = format!("global::System.IDisposable {name}(global::System.Action<{ty}> handler)");
        return vec![(signature, format!("On({constant}, handler)"))];
    }

    let (parameter, argument) = if has_fields(protocol, shapes) {
        (format!("{ty} message"), "message".to_owned())
    } else {
        (format!("{ty}? message = null"), format!("message ?? new {ty}()"))
    };
    if protocol.class == "Notify" {
        let signature = format!("void {}({parameter})", scope.claim_exact(name));
        return vec![(signature, format!("Send({constant}, {argument})"))];
    }

    let is_view = protocol.class == "View";
    let reply = types.path(protocol.messages[1]);
    let signature = format!(
        "global::System.Threading.Tasks.Task<{reply}> {}(\n{INDENT}    {parameter}, global::System.TimeSpan? timeout = null, \
         global::System.Threading.CancellationToken cancellationToken = default)",
        scope.claim_exact(format!("{name}Async"))
    );
    let request = if is_view { ".Request" } else { "" };
    let mut methods = vec![(
        signature,
        format!("RequestAsync({constant}{request}, {argument}, timeout, cancellationToken)"),
    )];
    if is_view {
        let name = scope.claim_exact(format!("Subscribe{name}"));
        let signature = format!("{SDK}.Subscription<{reply}> {name}({parameter})");
        methods.push((signature, format!("Subscribe({constant}, {argument})")));
    }
    methods
}

/// Returns whether the request has a field other than its id.
fn has_fields(protocol: &Protocol<'_>, shapes: &Shapes) -> bool {
    let Some(shape) = shapes.messages.get(protocol.messages[0]) else { return false };
    shape.fields.iter().any(|field| u32::try_from(field.tag).ok() != protocol.once_tag)
}

/// Writes the game's client. Its name includes the game's, so that the files of two programs can share a project.
pub(super) fn client(out: &mut String, game: &str, modules: &[Methods<'_>], namespace: &mut Scope) {
    // A game called `linkstead` must not make the name of the SDK's class ambiguous.
    namespace.claim("LinksteadClient");
    let class = namespace.claim_exact(format!("{}Client", pascal(game)));
    let reserved: Vec<_> = CLIENT_MEMBERS.split(' ').chain([class.as_str()]).collect();
    let mut scope = new_scope(&reserved);

    let mut assignments = String::new();
    let mut properties = String::new();
    for Methods { module, outer, class } in modules {
        let ty = format!("global::{NAMESPACE}.{outer}.{class}");
        let name = scope.claim(module);
        let about = summary("        ", &format!("The methods of the module {module}."));
        let _ = writeln!(assignments, "{INDENT}{name} = new(this);");
        let _ = writeln!(properties, "\n{about}        public {ty} {name} {{ get; }}");
    }

    let _ = writeln!(
        out,
        "\n{}    public partial class {class} : {SDK}.LinksteadClient\n    {{\n        \
         public {class}({SDK}.ClientOptions options) : base(options)\n        {{\n{assignments}        }}\n{properties}    }}",
        summary("    ", "A client with a property for each module of the game.")
    );
}
