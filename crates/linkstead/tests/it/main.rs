//! A provider against a scripted linkd, on a simulated or a real network. `clusters` has the tests with real linkds.

mod alone;
mod auth;
#[cfg(feature = "dev")]
mod clusters;
mod double_payment;
mod everything;
mod exports;
mod faulty_games;
mod game;
mod lifecycle;
mod linkd;
mod links;
mod modules;
mod outboxes;
mod overload;
mod ranges;
mod requests;
mod schema;
mod simulated;
mod starting;
mod stopping;
mod transactions;
mod ui;
mod views;

/// Returns the default settings, except that records are in memory and a busy machine sheds no request.
fn config() -> linkstead::embedding::Config {
    let overload = linkstead::embedding::Overload::for_shared_machine();
    let mut config = linkstead::embedding::Config { overload, ..Default::default() };
    config.records.backend = linkstead::embedding::BackendKind::Memory;
    config
}
