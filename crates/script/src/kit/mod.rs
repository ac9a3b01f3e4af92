//! The binding of the kit: `tx.kit`, the hooks, and their typings.

mod actions;
mod convert;
mod functions;
mod hooks;
mod names;
mod structures;
#[cfg(test)]
mod tests;

use linkstead::Error;
use linkstead::prelude::DbTx;
use linkstead::private::Cause;
use rquickjs::{Ctx, Value};

pub(crate) use self::convert::{Argument, descriptor};
use self::convert::{IN_NAMESPACE, TOP_LEVEL};
use self::functions::Function;
pub(crate) use self::hooks::{ScriptHooks, check_hook};
use crate::budget::add_work;
use crate::edition::Edition;
use crate::fault::{Fault, Result, misuse};
use crate::program::cause_of;
use crate::transaction::Call;
use crate::typings::interfaces;
use crate::values::Arguments;

const CALL_MICROS: usize = 20;

pub(crate) fn names() -> Vec<&'static str> {
    functions::all().map(|function| function.name).collect()
}

pub(crate) fn call<'js>(
    ctx: &Ctx<'js>,
    call: &Call<'_>,
    tx: &mut DbTx,
    name: &str,
    values: &[Value<'js>],
) -> Result<Value<'js>> {
    add_work(CALL_MICROS);
    let kit = call.provider.kit.as_ref().ok_or_else(|| misuse("this game has no kit"))?;
    let function = functions::all().find(|function| function.name == name);
    let function = function.ok_or_else(|| misuse(format_args!("the kit has no function {name}")))?;

    let arguments = Arguments { ctx, values };
    let checked = names::check(kit, &call.version.program, tx, name, &arguments.at(1));
    checked.and_then(|()| (function.call)(kit, tx, &arguments)).map_err(|fault| explain(name, fault))
}

/// Turns the kit's errors about a mistake of the game into a `TypeError`.
fn explain(function: &str, fault: Fault) -> Fault {
    match &fault {
        Fault::Host(error @ Error::Framework { text, .. }) if Cause::PartNotEnabled.explains(error) => {
            // The remedy after the semicolon is for a game in Rust.
            misuse(format_args!("{}; enable it in game.toml", text.split(';').next().unwrap_or_default()))
        }
        Fault::Host(error) if names::is_unknown(error) && Edition::running() == Edition::Current => {
            misuse(format_args!("{function}: {}", cause_of(error.clone())))
        }
        Fault::Host(error) if names::is_unknown(error) => {
            crate::log::unknown_name(function, error);
            fault
        }
        _ => fault,
    }
}

/// Returns the generated part of `linkstead.d.ts`.
pub(crate) fn typings() -> String {
    let part_of = |function: &Function| function.name.split('.').next().unwrap_or_default();
    let mut out = "export interface Kit {\n".to_owned();

    let all: Vec<_> = functions::all().collect();
    for functions in all.chunk_by(|one, other| part_of(one) == part_of(other)) {
        let part = part_of(functions[0]);
        out += &format!("  readonly {part}: {{\n");
        for Function { name, comment, signature, .. } in functions {
            out += &format!("    /**{comment} */\n    {}{};\n", &name[part.len() + 1..], signature());
        }
        out += "  };\n";
    }

    let messages = |names: &[&str]| interfaces(names.iter().filter_map(|name| descriptor(name)).collect());
    out = out + "}\n" + &actions::typings() + &messages(TOP_LEVEL);
    out += &format!(
        "\nexport namespace Kit {{\n{}{}}}\n",
        include_str!("structures.d.ts"),
        messages(IN_NAMESPACE)
    );
    format!("\ndeclare module \"linkstead\" {{\n{out}}}\n")
}
