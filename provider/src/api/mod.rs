//! The handles that handlers use: [`Cx`](cx::Cx) and [`Links`](links::Links).

pub(crate) mod call_context;
pub(crate) mod cx;
pub(crate) mod db;
pub(crate) mod links;
mod session_data;
