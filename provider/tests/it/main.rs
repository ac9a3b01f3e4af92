//! A provider against a scripted linkd, over real sockets on loopback.

mod auth;
mod everything;
mod game;
mod lifecycle;
mod linkd;
mod links;
mod modules;
mod outboxes;
mod requests;
mod schema;
mod starting;
mod stopping;
mod transactions;
mod ui;
