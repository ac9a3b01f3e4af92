//! Generates the TypeScript function `withModules`, which gives a client a method for each protocol.
//!
//! Subscriptions get no method, so that the generated file imports nothing at run time.

use std::fmt::Write;

use super::js::comment;
use super::js_names::Names;
use super::names::Scope;
use super::protocols::{self, Protocol};
use super::{ModuleDetails, TypesError, details_of, last};
use crate::descriptor::Descriptor;

/// The members of `Client`, which a module must not replace.
pub(super) const CLIENT_MEMBERS: &str = "__proto__ account close closed constructor hasOwnProperty hooks isNewAccount \
    isPrototypeOf number on ping probe propertyIsEnumerable ready reconnect request requestNumbered requestOnce send \
    state stats toLocaleString toString url valueOf";

/// The names of parameters. They must not hide the constant of a module.
struct Parameters {
    client: String,
    message: String,
    options: String,
    handler: String,
}

/// Returns the function's source.
pub(super) fn function(
    modules: &[&Descriptor],
    details: &[ModuleDetails],
    names: &Names<'_>,
) -> Result<String, TypesError> {
    let constants: Vec<_> = modules.iter().map(|module| module.name.replace('.', "_")).collect();
    let mut file = Scope::new(&constants.iter().map(String::as_str).collect::<Vec<_>>());
    let [function, client, message, options, handler] =
        ["withModules", "client", "message", "options", "handler"]
            .map(|name| file.claim_exact(name.to_owned()));

    let mut out = format!(
        "\n/** Adds a property for each module to the client, with a method for each protocol. */\n\
         export function {function}<$C extends $.Client>({client}: $C) {{\n  return Object.assign({client}, {{\n"
    );
    let parameters = Parameters { client, message, options, handler };
    let mut members = Scope::new(&CLIENT_MEMBERS.split(' ').collect::<Vec<_>>());
    for (module, constant) in modules.iter().zip(&constants) {
        let _ = writeln!(out, "    {}: {{", members.claim_exact(constant.clone()));
        let mut methods = Scope::new(&["__proto__"]);
        for protocol in protocols::of(module, details_of(details, module), names.shapes)? {
            let prefix = if protocol.class == "Push" { "on" } else { "" };
            let name = methods.claim_exact(format!("{prefix}{}", last(protocol.name)));
            let method = method(constant, &protocol, &parameters, names);
            let _ = writeln!(out, "{}      {name}: {method},", doc_comment(protocol.comment));
        }
        out.push_str("    },\n");
    }

    Ok(out + "  });\n}\n")
}

fn method(module: &str, protocol: &Protocol<'_>, parameters: &Parameters, names: &Names<'_>) -> String {
    let Parameters { client, message, options, handler } = parameters;
    let constant = format!("{module}.{}", last(protocol.name));
    let ty = names.type_name(protocol.messages[0]);

    match protocol.class {
        "Push" => format!("({handler}: (push: {ty}) => void) => {client}.on({constant}, {handler})"),
        "Notify" => format!("({message}?: $.Input<{ty}>) => {client}.send({constant}, {message})"),
        _ => format!(
            "({message}?: $.Input<{ty}>, {options}?: {{ timeoutMs?: number }}) =>\n        \
             {client}.request({constant}, {message}, {options})"
        ),
    }
}

/// Returns a comment of one line, or nothing for an empty text. An `@` would start a tag or a compiler directive.
fn doc_comment(text: &str) -> String {
    match text.split_whitespace().collect::<Vec<_>>().join(" ").as_str() {
        "" => String::new(),
        line => format!("      /** {} */\n", comment(line).replace('@', "\\@")),
    }
}
