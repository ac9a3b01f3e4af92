//! The `simulate` subcommand: runs one seed in this process, or searches many in others.

use crate::Error;
use crate::simulation::search::{self, SimulateArgs};
use game_program::output::{exit, print_line};
use game_program::sources::SourceArgs;
use node::task::Boxed;

use super::ClusterBuilder;
use super::trial::Trial;
use engine::Builder;
use engine::launch::Factory;

/// All nodes run on this one thread, and an unoptimised build has large frames.
const STACK_BYTES: usize = 64 * 1024 * 1024;

/// Exits the process if a seed fails.
pub fn run_simulate(game: Builder, args: SimulateArgs, sources: SourceArgs) -> Boxed<'static, ()> {
    let game = game.program.factory.expect("`run` has set it");

    if args.until_input_closes {
        std::thread::spawn(|| {
            // An error also means that the search has ended.
            let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
            std::process::exit(1)
        });
    }

    Box::pin(async move {
        let ended = match args.seed {
            Some(seed) => run_on_thread(move || run_seed(game, seed, &args, sources)),
            None => search::run(args, sources.to_flags()).await,
        };
        node::telemetry::flush();

        match ended {
            Ok(()) => node::output::flush(),
            Err(error @ Error::Usage(_)) => exit(2, &error),
            Err(error) => exit(1, &error),
        };
    })
}

/// A simulation needs a thread without a runtime. The program has nothing else to do meanwhile.
fn run_on_thread(work: impl FnOnce() -> Result<(), Error> + Send + 'static) -> Result<(), Error> {
    let thread =
        std::thread::Builder::new().name("simulation".to_owned()).stack_size(STACK_BYTES).spawn(work);
    let ended = thread.map_err(Error::failed_to("start a thread"))?.join();
    ended.unwrap_or_else(|_| Err(Error::Failed("the simulation has panicked".to_owned())))
}

fn run_seed(game: Factory, seed: u64, args: &SimulateArgs, mut sources: SourceArgs) -> Result<(), Error> {
    // turmoil's spans name the machine of a line.
    let level = |filter| format!("node.log.level={filter},turmoil=off,turmoil::sim=info");
    sources.set.extend(args.log.iter().map(level));

    let builder =
        ClusterBuilder::with_sources(game, sources).providers(args.providers.into()).linkds(args.linkds);
    let trial = Trial {
        seed,
        bots: args.bots,
        seconds: args.seconds,
        scenario: args.scenario.clone(),
        has_lasting_fault: args.lasting_fault,
        faults: args.faults.clone().map(|numbers| numbers.0),
    };

    let report = trial.run(builder).map_err(Error::usage)?;
    node::telemetry::flush();
    if args.until_input_closes {
        // The game may have left a line unfinished.
        print_line("");
    }
    print_line(&match args.json {
        true => serde_json::to_string(&report).map_err(Error::failed_to("print the result"))?,
        false => report.to_string(),
    });
    report.failure.map_or(Ok(()), |_| Err(Error::Failed(format!("seed {seed} failed"))))
}
