//! Lets `?` convert the errors of the public API to [`Error`]. The types of later folders have their conversions there.

use base::id::IdError;
use wire::code;

use super::error::Error;
use super::start_error::StartError;
use crate::bean::BeanError;

macro_rules! with_code {
    ($($code:ident: $($from:ty),+;)*) => {$($(
        #[doc = concat!("The client receives `", stringify!($code), "`.")]
        impl From<$from> for Error {
            fn from(error: $from) -> Self {
                Self::framework(&code::$code, error.to_string())
            }
        }
    )+)*};
}

macro_rules! at_start {
    ($($from:ty),+) => {$(
        impl From<$from> for Error {
            fn from(error: $from) -> Self {
                StartError::from(error).into()
            }
        }
    )+};
}

with_code! {
    INVALID_VALUE: IdError;
    DECODE_ERROR: BeanError, prost::DecodeError;
    EXCEPTION: serde_json::Error, tables::OpenError, arena::TestError, client::Error, client::arena::MatchError;
}

at_start!(
    node::config::BadSetting,
    node::lifecycle::BadBudgets,
    node::discovery::JoinError,
    node::telemetry::TelemetryError
);
#[cfg(feature = "cluster")]
at_start!(mesh::StartError);

/// For the functions whose error is a text, such as `Calendar::new`. The client receives `EXCEPTION`.
impl From<String> for Error {
    fn from(text: String) -> Self {
        Self::framework(&code::EXCEPTION, text)
    }
}

impl From<client_types::TypesError> for Error {
    fn from(error: client_types::TypesError) -> Self {
        error.to_string().into()
    }
}

impl From<node::config::Problem> for Error {
    fn from(problem: node::config::Problem) -> Self {
        StartError::Config(vec![problem]).into()
    }
}

/// In an outage the client receives `PROVIDER_BROKEN`, because a direct write to the storage may have been applied.
impl From<tables::BackendError> for Error {
    fn from(error: tables::BackendError) -> Self {
        let error = tables::Error::from(error);
        let code = if *error.code() == code::BUSY { &code::PROVIDER_BROKEN } else { &code::EXCEPTION };
        Self::framework(code, error.to_string())
    }
}
