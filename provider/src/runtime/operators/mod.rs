//! The operations of operators on a provider: game-master functions, and the requests of the ops port.

pub(crate) mod functions;
pub(crate) mod operator;
pub(crate) mod personal_data;
