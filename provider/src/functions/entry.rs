//! A function with its types erased: decodes the arguments, and encodes the result or the error.

use std::future::Future;
use std::pin::Pin;

use agent::protocol::{Cause, Failure, Function, Risk};
use agent::schema;
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use wire::code;

use super::call::GmCall;
use crate::shared::error::Error;
use crate::shared::game_codes::{self, GameCodes};

/// The arguments of a function: a struct that derives `Deserialize` and `JsonSchema`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be the arguments of a game-master function",
    label = "not readable from JSON",
    note = "add `#[derive(Deserialize, JsonSchema)]`; see `linkstead::gm`"
)]
pub trait Input: DeserializeOwned + JsonSchema + Send + 'static {}

#[diagnostic::do_not_recommend]
impl<T: DeserializeOwned + JsonSchema + Send + 'static> Input for T {}

/// The result of a function: any type that derives `Serialize` and `JsonSchema`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be the result of a game-master function",
    label = "not writable as JSON",
    note = "add `#[derive(Serialize, JsonSchema)]`; see `linkstead::gm`"
)]
pub trait Output: Serialize + JsonSchema + Send + 'static {}

#[diagnostic::do_not_recommend]
impl<T: Serialize + JsonSchema + Send + 'static> Output for T {}

/// This function takes no arguments.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NoArguments {}

/// The arguments of `#[gm_function]`.
#[derive(Clone, Copy)]
#[allow(missing_docs, reason = "the macro documents them")]
pub struct GmSpec {
    pub id: &'static str,
    pub risk: Risk,
    pub description: &'static str,
    pub task: bool,
    pub retries: u32,
    pub timeout_ms: u64,
}

/// A call that has its arguments. It does nothing until it is polled.
pub(crate) type Reply = Pin<Box<dyn Future<Output = Result<Value, Failure>> + Send>>;

/// A function that runs with a context of type `C`.
pub(crate) struct Entry<C> {
    pub function: Function,
    start: Box<dyn Fn(C, Value, GmCall) -> Reply + Send + Sync>,
}

impl<C: Send + 'static> Entry<C> {
    /// `run` gets the arguments as JSON that satisfies the schema's constraints; see [`decode`].
    pub fn new<Q: Input, A: Output>(
        spec: GmSpec,
        run: impl Fn(C, Value, GmCall) -> Reply + Send + Sync + 'static,
    ) -> Self {
        let mut function = Function::new(spec.id, spec.risk);
        spec.description.clone_into(&mut function.description);
        (function.task, function.retries, function.timeout_ms) = (spec.task, spec.retries, spec.timeout_ms);
        (function.input, function.output) = (schema::of_input::<Q>(), schema::of_output::<A>());
        Self::described(function, run)
    }

    pub fn described(
        function: Function,
        run: impl Fn(C, Value, GmCall) -> Reply + Send + Sync + 'static,
    ) -> Self {
        Self { function, start: Box::new(run) }
    }

    pub fn start(&self, context: C, arguments: Value, call: GmCall) -> Result<Reply, Failure> {
        let arguments = match arguments {
            Value::Null => Value::Object(Default::default()),
            Value::Object(_) => arguments,
            // Serde would also read a struct from an array, past the constraints.
            _ => return Err(invalid("", "expected a JSON object")),
        };
        schema::check(&self.function.input, &arguments).map_err(|(path, why)| invalid(&path, &why))?;
        Ok((self.start)(context, arguments, call))
    }

    /// Returns whether the arguments are an object, which a form needs.
    pub fn takes_an_object(&self) -> bool {
        self.function.input.get("type").is_none_or(|kind| kind == "object")
    }
}

pub(crate) fn decode<Q: Input>(arguments: &Value) -> Result<Q, Failure> {
    serde_path_to_error::deserialize(arguments).map_err(|error| {
        invalid(error.path().to_string().trim_start_matches('.'), &error.inner().to_string())
    })
}

pub(crate) fn encode(result: &impl Serialize) -> Result<Value, Failure> {
    serde_json::to_value(result).map_err(|error| {
        Failure::new(
            Cause::Failed,
            format_args!("the function ran, but its result is not valid JSON: {error}"),
        )
    })
}

/// Returns the failure for a bad field, or for the arguments as a whole if `path` is empty.
pub(crate) fn invalid(path: &str, why: &str) -> Failure {
    match path {
        "" => Failure::new(Cause::InvalidArguments, format_args!("invalid arguments: {why}")),
        _ => Failure::new(Cause::InvalidArguments, format_args!("invalid argument `{path}`: {why}")),
    }
}

/// Converts the error of a function. `is_atomic`: the function is one transaction, so a refusal has changed nothing.
pub(crate) fn failure(error: &Error, codes: GameCodes, is_atomic: bool) -> Failure {
    match error {
        Error::Game { code, text } => {
            let failure = match game_codes::name(codes, error).filter(|name| !text.starts_with(name)) {
                Some(name) => Failure::new(Cause::Failed, format_args!("{name}: {text}")),
                None => Failure::new(Cause::Failed, text),
            };
            failure.with_code(*code)
        }
        Error::Framework { code, text } => {
            let is = |codes: &[code::Code]| codes.iter().any(|it| it.number == code.number);
            let cause = if is(&[code::PROVIDER_BROKEN]) || (is(&[code::TIMEOUT]) && !is_atomic) {
                Cause::OutcomeUnknown
            } else if is_atomic && is(&[code::BUSY, code::SHUTTING_DOWN, code::WARMING]) {
                Cause::Busy
            } else {
                Cause::Failed
            };
            Failure::new(cause, format_args!("{}: {text}", code.name)).with_code(code.number)
        }
        Error::Start(error) => Failure::new(Cause::Failed, error),
    }
}
