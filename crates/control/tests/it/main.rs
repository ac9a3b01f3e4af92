//! Control instances and agents in one process, over real connections.

mod cluster;
mod http;
