//! The operations of operators on a provider: game-master functions, commands, and the requests of the ops port.

pub(crate) mod commands;
pub(crate) mod functions;
pub(crate) mod operator;
pub(crate) mod personal_data;
