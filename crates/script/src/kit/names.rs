//! Finds the misspelt names that a script passes to the kit.

use linkstead::Error;
use linkstead::prelude::DbTx;
use linkstead_kit::Parts;
use linkstead_kit::counters::Counters;
use linkstead_kit::economy::LedgerError;
use linkstead_kit::energy::EnergyError;
use linkstead_kit::leaderboards::BoardError;
use linkstead_kit::loot::LootError;
use linkstead_kit::mail::MailError;
use rquickjs::Value;

use crate::edition::Edition;
use crate::fault::{Result, misuse};
use crate::program::Program;
use crate::values::text;

/// Checks the names whose misspelling the kit would accept. `name` is the second argument of `function`.
pub(super) fn check(
    kit: &Parts,
    program: &Program,
    tx: &mut DbTx,
    function: &str,
    name: &Value<'_>,
) -> Result<()> {
    if !name.is_string() {
        return Ok(());
    }

    if function == "wallet.balance" {
        let name = text(name)?;
        if !kit.ledger()?.has_asset(tx, &name)? {
            return Err(misuse(format_args!("{function}: the game has no asset {name:.64?}")));
        }
    } else if function.starts_with("counters.") && Edition::running() == Edition::Current {
        check_counter(&*kit.counters()?, program, tx, &text(name)?)
            .map_err(|fault| fault.within(function))?;
    }
    Ok(())
}

/// Returns whether the kit has refused a call because the game has nothing of a name in it.
pub(super) fn is_unknown(error: &Error) -> bool {
    error.is(LedgerError::UnknownAsset)
        || error.is(MailError::UnknownAttachment)
        || error.is(BoardError::NoSuchBoard)
        || error.is(EnergyError::NoSuchEnergy)
        || error.is(LootError::NoSuchTable)
}

fn check_counter(counters: &Counters, program: &Program, tx: &mut DbTx, name: &str) -> Result<()> {
    let declared = &program.manifest.counters;
    if Counters::is_unknown_of_kit(name) {
        return Err(misuse(format_args!("the kit has no counter {name:.128?}")));
    }
    if name.starts_with("kit.") || declared.iter().any(|it| it == name) {
        return Ok(());
    }
    if !declared.is_empty() {
        return Err(misuse(format_args!(
            "the game has no counter {name:.128?}; correct it, or add it to `counters`"
        )));
    }

    // In production, a designer's new row must not make a handler fail.
    if !program.is_development() || name.len() > 128 {
        return Ok(());
    }
    match counters.first_named(tx, spellings(name))?.filter(|named| named != name) {
        Some(named) => Err(misuse(format_args!(
            "no table names the counter {name:?}; use {named:?}, or declare all of the game's with `counters`"
        ))),
        None => Ok(()),
    }
}

/// Returns a name, and then those with one letter more, less, changed or swapped. Digits tell counters apart.
fn spellings(name: &str) -> Vec<String> {
    let mut all = vec![name.to_owned(), name.to_lowercase()];
    for at in (0..=name.len()).filter(|at| name.is_char_boundary(*at)) {
        let (before, after) = name.split_at(at);
        all.extend(('a'..='z').map(|letter| format!("{before}{letter}{after}")));

        let mut rest = after.chars();
        let Some(first) = rest.next().filter(char::is_ascii_alphabetic) else { continue };
        all.push(format!("{before}{}", rest.as_str()));
        all.extend(('a'..='z').map(|letter| format!("{before}{letter}{}", rest.as_str())));
        all.extend(rest.next().map(|second| format!("{before}{second}{first}{}", rest.as_str())));
    }
    all
}
