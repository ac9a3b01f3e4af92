//! The binding of the kit: `tx.kit`, the hooks, and their typings.

mod actions;
mod convert;
mod functions;
mod hooks;
mod structures;
#[cfg(test)]
mod tests;

use linkstead::Error;
use linkstead::prelude::DbTx;
use linkstead::private::Cause;
use linkstead_kit::Parts;
use linkstead_kit::economy::LedgerError;
use linkstead_kit::leaderboards::BoardError;
use linkstead_kit::mail::MailError;
use rquickjs::Value;

pub(crate) use self::convert::descriptor;
use self::convert::{IN_NAMESPACE, TOP_LEVEL};
use self::functions::Function;
pub(crate) use self::hooks::{ScriptHooks, check_hook};
use crate::budget::add_work;
use crate::fault::{Fault, Result, misuse};
use crate::provider::Provider;
use crate::typings::interfaces;
use crate::values::{Arguments, refuse, text};

const CALL_MICROS: usize = 20;

pub(crate) fn names() -> Vec<&'static str> {
    functions::all().map(|function| function.name).collect()
}

pub(crate) fn call<'js>(
    provider: &Provider,
    tx: &mut DbTx,
    arguments: &Arguments<'_, 'js>,
) -> Result<Value<'js>> {
    add_work(CALL_MICROS);
    let kit = provider.kit.as_ref().ok_or_else(|| misuse("this game has no kit"))?;
    let name = arguments.text(0)?;
    let function = functions::all().find(|function| function.name == name);
    let function = function.ok_or_else(|| misuse(format_args!("the kit has no function {name}")))?;

    check_asset(kit, tx, arguments).and_then(|()| (function.call)(kit, tx, arguments)).map_err(|fault| {
        match &fault {
            Fault::Host(error @ Error::Framework { text, .. }) if Cause::PartNotEnabled.explains(error) => {
                // The remedy after the semicolon is for a game in Rust.
                misuse(format_args!("{}; enable it in game.toml", text.split(';').next().unwrap_or_default()))
            }
            Fault::Host(error) if names_nothing(error) => {
                crate::log::unknown_name(function.name, error);
                fault
            }
            _ => fault,
        }
    })
}

/// A script may catch these errors, because the name may be a player's. They reach only the player otherwise.
fn names_nothing(error: &Error) -> bool {
    error.is(LedgerError::UnknownAsset)
        || error.is(MailError::UnknownAttachment)
        || error.is(BoardError::NoSuchBoard)
}

/// The balance of a misspelt asset would be 0.
fn check_asset(kit: &Parts, tx: &mut DbTx, arguments: &Arguments<'_, '_>) -> Result<()> {
    let asset = arguments.at(2);
    if !asset.is_string() || arguments.text(0)? != "wallet.balance" {
        return Ok(());
    }

    let name = text(&asset)?;
    if kit.ledger()?.has_asset(tx, &name)? {
        return Ok(());
    }
    refuse(&asset, format_args!("wallet.balance: the game has no asset {name:.64?}"))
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
