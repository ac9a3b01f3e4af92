//! Loads the benchmarks' scripts without a bundler, and builds the ledger game from one.

use anyhow::Result;
use base::hash::hash32;
use linkstead::Builder;
use linkstead::data::Schema;
use linkstead::requests::Rpc;
use linkstead_script::Scripts;

/// The program name under which this binary is the ledger game as a script.
pub const PROVIDER: &str = "script-provider";
/// The setting of production, in which calls reuse their VMs.
pub const SETTINGS: &str = "game.scripts.fresh_vms=false";
/// The environment variable with the edition of the code that this process has.
pub const EDITION_VARIABLE: &str = "BENCH_SCRIPT_EDITION";
/// Returns the edition of the code that has handled it.
pub const EDITION: Rpc<(), u32> = Rpc::new(920, hash32("Ledger.edition"), "Ledger.edition");

pub fn provider() -> Result<Builder> {
    let edition = std::env::var(EDITION_VARIABLE).unwrap_or_else(|_| "0".to_owned());
    let code = include_str!("ledger.js").replace("EDITION = 0", &format!("EDITION = {edition}"));

    let game = linkstead::provider("ledger");
    Ok(load(&code)?.add_to(game.data("design", Schema::new())))
}

/// Loads CommonJS code that uses the types of `messages.proto`.
pub fn load(code: &str) -> Result<Scripts> {
    let file = protox::file::File::from_source("messages.proto", include_str!("messages.proto"))?;
    // The files are field 1 of a `FileDescriptorSet`.
    let mut set = Vec::new();
    prost::encoding::message::encode(1, file.file_descriptor_proto(), &mut set);

    // The first line of every built bundle.
    let code = format!("require(\"linkstead/runtime-2/2027-02\");/*0.2*/{code}");
    let files = [("game.js", code.as_str()), ("game.js.map", "{}"), ("messages.hex", &hex::encode(set))];
    Ok(Scripts::from_files(files.map(|(name, text)| (name.to_owned(), text.to_owned())).into())?)
}
