//! `linkstead-server`: runs the game of the `game.toml` in the working directory.

use std::env;

use linkstead::crates::node::{output, telemetry};
use linkstead_kit::Kit;
use linkstead_server::Game;

/// Faster than the system's allocator at the small allocations of requests.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const OWN_HELP: &str = "Commands without options:
  schema           Print the JSON Schema of game.toml
  test-kit         Write the test kit of a TypeScript game into test/kit

";

#[tokio::main]
async fn main() -> linkstead::Result<()> {
    telemetry::set_commit(linkstead::private::program_commit!());

    if env::args_os().skip(1).eq(["schema"]) {
        output::print_line(linkstead_server::schema().trim_end());
        output::flush();
        return Ok(());
    }

    let path = env::var_os("LINKSTEAD_GAME_FILE").filter(|path| !path.is_empty());
    let game = Game::read(path.unwrap_or_else(|| "game.toml".into()));
    if env::args_os().skip(1).eq(["test-kit"]) {
        let program = env::current_exe().map_err(|error| format!("failed to find this program: {error}"));
        if let Err(why) = program.and_then(|program| game.write_test_kit(&program)) {
            output::error_line(&format!("error: {why}"));
            output::flush();
            std::process::exit(2);
        }
        return Ok(());
    }

    // Without scripts, only the kit and the clients advance counters, so any other name in a table is a mistake.
    let has_scripts = game.has_scripts();
    let extend = move |kit: Kit| if has_scripts { kit } else { kit.counter_names(&["kit.logins"]) };
    linkstead::run(move || game.provider_with(extend).own_help(OWN_HELP)).await
}
