//! Converts between the values that a script throws and the errors of Rust, and finds their lines.

use linkstead::Error;
use linkstead::requests::Retry;
use rquickjs::{Ctx, Exception, Value};

use crate::fault::exception;
use crate::runtime::entry;
use crate::source_map::SourceMap;

const TEXT_CHARS_MAX: usize = 500;

/// The engine marks these errors only by their messages, and throws null if it has no room for one.
pub(crate) fn lacks_memory(thrown: &Value<'_>) -> bool {
    let message = thrown.as_object().and_then(|error| error.get::<_, Option<String>>("message").ok()?);
    thrown.is_null()
        || matches!(message.as_deref(), Some("out of memory" | "Maximum call stack size exceeded"))
}

/// Converts the value of a `throw`.
pub(crate) fn error_of_thrown(thrown: &Value<'_>, map: &SourceMap) -> Error {
    let refusal = || -> rquickjs::Result<Option<Error>> {
        let is_game_error = entry(thrown.ctx(), "isGameError", (thrown.clone(),))?.as_bool() == Some(true);
        let Some(error) = thrown.as_object().filter(|_| is_game_error) else { return Ok(None) };
        Ok(Some(Error::code(
            error.get("number")?,
            entry(thrown.ctx(), "wellFormed", (error.get::<_, Value<'_>>("message")?,))?.get::<String>()?,
        )))
    };
    if let Ok(Some(refusal)) = refusal() {
        return refusal;
    }

    // The engine throws null if it has no room for an error.
    let text = entry(thrown.ctx(), "describeThrown", (thrown.clone(),)).and_then(|it| it.get::<String>());
    let text = text.ok().filter(|_| !thrown.is_null());
    let text = text.unwrap_or_else(|| "InternalError: out of memory".to_owned());
    let remedy = if text.ends_with("out of memory") { "; the limit is game.scripts.heap_max" } else { "" };
    exception(format_args!("{text:.TEXT_CHARS_MAX$}{}{remedy}", place_of(thrown, map)))
}

pub(crate) fn place_of(thrown: &Value<'_>, map: &SourceMap) -> String {
    let stack = thrown.as_object().and_then(|error| error.get::<_, Option<String>>("stack").ok()?);
    let place = map.describe(&stack.unwrap_or_default());
    if place.is_empty() { last_place(thrown.ctx(), map) } else { place }
}

/// Returns the place of the function that ran last, for an error that arises after it has returned.
pub(crate) fn last_place(ctx: &Ctx<'_>, map: &SourceMap) -> String {
    let frame = entry(ctx, "lastFrame", ()).and_then(|it| it.get::<String>()).map_err(|_| ctx.catch());
    map.describe(&frame.unwrap_or_default())
}

/// Returns the value that a script catches for an error of Rust.
pub(crate) fn thrown_of<'js>(ctx: &Ctx<'js>, error: &Error) -> rquickjs::Result<Value<'js>> {
    match error {
        Error::Game { code, text } => {
            let name = text.split([':', ' ']).next().unwrap_or_default();
            entry(ctx, "gameError", (name, *code, text.as_str()))
        }
        Error::Framework { code, .. } => {
            let thrown = Exception::from_message(ctx.clone(), &error.to_string())?;
            thrown.prop("code", code.name)?;
            // A route responds to such an error with 503.
            thrown.prop("isTemporary", **code != linkstead::code::EXCEPTION && code.retry != Retry::Never)?;
            Ok(thrown.into_value())
        }
        other => Ok(Exception::from_message(ctx.clone(), &other.to_string())?.into_value()),
    }
}
