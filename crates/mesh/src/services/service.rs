//! One service: its methods, and how their arguments and results are read and written.

use std::collections::BTreeMap;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use wire::code;
use wire::mesh::{Form, NAME_BYTES_MAX};

use crate::error::Failure;

/// The outcome of a call: the result in the same encoding as the arguments.
pub(crate) type Outcome = Result<Bytes, Failure>;
type Running = Pin<Box<dyn Future<Output = Outcome> + Send>>;
type Run = dyn Fn(Form, &[u8]) -> Running + Send + Sync;

/// Methods that other nodes may call by name.
///
/// ```
/// use mesh::{Failure, Service};
///
/// #[derive(serde::Deserialize)]
/// struct Kick { player: String }
///
/// let room = Service::new()
///     .method("kick", |kick: Kick| async move {
///         match kick.player.as_str() {
///             "nobody" => Err(Failure::new(10_001, "there is no such player")),
///             player => Ok(format!("{player} is out")),
///         }
///     })
///     .operable("count", |(): ()| async { Ok(3) });
/// # drop(room);
/// ```
#[derive(Clone, Default)]
pub struct Service {
    methods: BTreeMap<Box<str>, Method>,
}

/// One method. Clones share it.
#[derive(Clone)]
pub(crate) struct Method {
    run: Arc<Run>,
    /// Operators may call it, with JSON.
    operable: bool,
}

impl Service {
    /// A service without methods.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a method that other nodes can call, replacing one of the same name. Its future is dropped if the
    /// caller gives up or disconnects.
    pub fn method<Q, R, F, Fut>(self, name: &str, run: F) -> Self
    where
        Q: DeserializeOwned + 'static,
        R: Serialize,
        F: Fn(Q) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<R, Failure>> + Send + 'static,
    {
        self.with(name, false, run)
    }

    /// As [`method`](Self::method), and operators may call it too, with arguments in JSON: `linkstead call`.
    pub fn operable<Q, R, F, Fut>(self, name: &str, run: F) -> Self
    where
        Q: DeserializeOwned + 'static,
        R: Serialize,
        F: Fn(Q) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<R, Failure>> + Send + 'static,
    {
        self.with(name, true, run)
    }

    fn with<Q, R, F, Fut>(mut self, name: &str, operable: bool, run: F) -> Self
    where
        Q: DeserializeOwned + 'static,
        R: Serialize,
        F: Fn(Q) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<R, Failure>> + Send + 'static,
    {
        let run = move |form: Form, arguments: &[u8]| -> Running {
            match read::<Q>(form, arguments) {
                Err(why) => {
                    let failure =
                        Failure::of(&code::DECODE_ERROR, format!("failed to decode the arguments: {why}"));
                    Box::pin(std::future::ready(Err(failure)))
                }
                Ok(arguments) => {
                    let running = run(arguments);
                    Box::pin(async move {
                        let written = write(form, &running.await?);
                        written.map_err(|why| {
                            Failure::of(&code::EXCEPTION, format!("failed to encode the result: {why}"))
                        })
                    })
                }
            }
        };
        self.methods.insert(name.into(), Method { run: Arc::new(run), operable });
        self
    }

    /// Adds the methods of another service, replacing those of the same names.
    #[doc(hidden)]
    pub fn merge(mut self, other: Self) -> Self {
        self.methods.extend(other.methods);
        self
    }

    pub(crate) fn bad_method(&self) -> Option<&str> {
        self.methods.keys().map(AsRef::as_ref).find(|name| !(1..=NAME_BYTES_MAX).contains(&name.len()))
    }

    /// The method of this name, if it may be called with arguments in this form.
    pub(crate) fn find(&self, method: &str, form: Form) -> Option<Method> {
        self.methods.get(method).filter(|method| method.operable || form == Form::MessagePack).cloned()
    }
}

impl Method {
    /// Reads the arguments now and runs when it is polled.
    pub fn run(&self, form: Form, arguments: &[u8]) -> Running {
        (self.run)(form, arguments)
    }
}

/// Encodes a value as `form`.
pub(crate) fn write<T: Serialize>(form: Form, value: &T) -> Result<Bytes, String> {
    match form {
        Form::MessagePack => {
            rmp_serde::to_vec_named(value).map(Bytes::from).map_err(|error| error.to_string())
        }
        Form::Json => serde_json::to_vec(value).map(Bytes::from).map_err(|error| error.to_string()),
    }
}

/// Reads all of `bytes` as one value.
pub(crate) fn read<T: DeserializeOwned>(form: Form, bytes: &[u8]) -> Result<T, String> {
    match form {
        Form::MessagePack => {
            let mut reader = rmp_serde::Deserializer::new(bytes);
            let value = T::deserialize(&mut reader).map_err(|error| error.to_string())?;
            match reader.into_inner() {
                [] => Ok(value),
                rest => Err(format!("{} bytes are left over", rest.len())),
            }
        }
        Form::Json => {
            let read = super::json::check(bytes).and_then(|()| serde_json::from_slice(bytes));
            read.map_err(|error| error.to_string())
        }
    }
}
