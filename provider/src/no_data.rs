//! Stands in for `data/commands.rs` in a build without the feature `data`.

use std::path::Path;

use game_program::output::exit_without;
use game_program::sources::SourceArgs;
use node::task::Boxed;

use crate::runtime::building::program::Factory;
use crate::runtime::serving::handle::Status;
use crate::runtime::startup::start::Builder;

/// The arguments of `data`, which this build refuses.
#[derive(Debug, clap::Args)]
pub struct DataArgs {
    #[arg(trailing_var_arg = true, allow_hyphen_values = true, hide = true)]
    _ignored: Vec<String>,
}

#[doc(hidden)]
impl Builder {
    pub fn run_data(self, _: DataArgs, _: SourceArgs) -> Boxed<'static, ()> {
        exit_without("data", "data")
    }

    pub fn check_data(&self, _: &dyn Fn(&Path)) -> Boxed<'static, Result<(), String>> {
        Box::pin(async { Ok(()) })
    }

    pub fn note_takeover(&mut self) {}

    pub fn reload_data_on_save(&mut self, _: Option<fn()>) {}

    pub fn follow_scripts(_: Factory, _: &Status, _: Box<dyn Fn(&Self) + Send>) -> Boxed<'static, ()> {
        Box::pin(async {})
    }
}
