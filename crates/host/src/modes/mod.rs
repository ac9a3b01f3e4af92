//! The values and the errors of every mode.

use clap::Parser;
use engine::Builder;
use engine::embedding::StartError;
use engine::launch::{Sections, in_cluster};
use expect_test::expect_file;
use game_program::resolve::Resolved;
use game_program::sources::SourceArgs;
use node::config;

use crate::reload::Reload;
use crate::serve::command::{alone, load_for_serve};
use dev::cluster::ClusterConfig;

fn load(mut builder: Builder, set: &[&str]) -> (Resolved, Sections) {
    let set = set.iter().map(|setting| (*setting).to_owned()).collect();
    builder.load(&SourceArgs { set, ..SourceArgs::default() }.sources(), &in_cluster, None).unwrap()
}

#[test]
fn unusable_match_command_gets_a_warning() {
    for (launcher, words) in [("provider", "it is ignored"), ("process", "does not exist")] {
        let set = ["provider.matches.command=/not/there", &format!("provider.matches.launcher={launcher}")];
        let (resolved, mut sections) = load(engine::provider("game"), &set);
        let warnings = resolved.warnings(&sections.with(None));
        assert!(warnings.iter().any(|it| it.to_string().contains(words)), "{launcher}");
    }
}

#[test]
fn surprising_settings_of_serve_get_a_warning() {
    for (set, wanted) in [
        (&[][..], None),
        (&["node.stop.drain=20s"], Some("node.stop.save: it falls")),
        (&["node.grace=60s"], Some("node.stop.save: it falls")),
        (&["node.grace=60s", "node.stop.save=5s"], None),
        (&["provider.records.data_dir=~/data"], Some("`~` is not expanded")),
        (&["control.data_dir=~/data"], Some("`~` is not expanded")),
    ] {
        let args = SourceArgs { set: set.iter().map(ToString::to_string).collect(), ..SourceArgs::default() };
        let (resolved, mut sections, mut services) = load_for_serve(&mut game(), &args).unwrap();
        let warnings = resolved.warnings(&sections.with(Some(&mut services)));
        let text: String = warnings.iter().map(ToString::to_string).collect();
        assert!(wanted.map_or(text.is_empty(), |words| text.contains(words)), "{set:?}: {text}");
    }
}

struct Hall;

#[engine::module(id = 1)]
impl Hall {}

impl engine::authentication::Authenticator for Hall {
    async fn authenticate(
        &self,
        request: engine::authentication::AuthRequest,
    ) -> engine::Result<base::Account> {
        request.account.ok_or_else(|| engine::Error::code(1, "no account"))
    }
}

#[derive(serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
struct Rules {
    #[serde(default)]
    lives: u8,
}

#[derive(Parser)]
struct Dev {
    #[command(flatten)]
    args: dev::DevArgs,
}

const MODES: [&str; 5] = ["run", "serve", "dev", "dev --watch", "test"];

fn game() -> Builder {
    let game = engine::provider("game").module(|_| Ok(Hall)).authenticator(Hall).settings::<Rules>("game");
    game.check_settings(|rules: &Rules| match rules.lives {
        10.. => Err(config::BadSetting::new("game", "lives", "use at most 9")),
        _ => Ok(()),
    })
}

/// Returns the values of `[node]`, `[provider]` and `[game]` in a mode.
fn print_in(mode: &str, mut game: Builder, args: &SourceArgs) -> Result<String, StartError> {
    let sources = args.sources();
    let cluster = match mode {
        "run" | "serve" => {
            let (resolved, mut sections) = match mode {
                "run" => game.load(&sources, &in_cluster, None)?,
                _ => load_for_serve(&mut game, args).map(|(resolved, sections, _)| (resolved, sections))?,
            };
            return Ok(resolved.print(&sections.with(None)).unwrap());
        }
        "test" => ClusterConfig::for_test(&mut game, &sources, false, false)?,
        _ => ClusterConfig::for_dev(&mut game, &sources, &Dev::parse_from(mode.split(' ')).args)?,
    };
    let mut sections = game.sections()?;
    sections.provider.config = cluster.providers.config;
    Ok(cluster.resolved.print(&sections.with(None)).unwrap())
}

/// Returns a line with the full key for each value.
fn lines(printed: &str) -> Vec<String> {
    let mut table = "";
    let mut lines = Vec::new();
    for line in printed.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        match line.strip_prefix('[') {
            Some(name) => table = name.trim_end_matches(']'),
            None => lines.push(format!("{table}.{line}")),
        }
    }
    // Its port counts the in-process addresses of this program.
    lines.retain(|line| !line.starts_with("provider.control.address"));
    lines
}

/// Each mode is listed by its differences from `run`.
#[test]
fn modes_keep_their_values() {
    let values = |mode| lines(&print_in(mode, game(), &SourceArgs::default()).unwrap());
    let of_run = values("run");
    let mut record = String::new();
    for mode in MODES {
        for line in values(mode).iter().filter(|line| !of_run.contains(line)) {
            record += &format!("{mode}: {line}\n");
        }
    }
    expect_file!["modes.txt"].assert_eq(&record);
}

#[test]
fn every_reader_refuses_the_same_values() {
    for bad in [
        "node.log.level=linkd=loud",
        "node.watchdog.timeout=1ms",
        "node.tracing.sample_ratio=2",
        "provider.io_workers=0",
        "provider.records.store_cache_max=1",
        "provider.http.connections_max=0",
        "provider.sessions.devices_max=0",
        "provider.matches.lease=100ms",
        "provider.control.env=no/name",
        "game.lives=10",
        "game.lives=many",
    ] {
        let args = SourceArgs { set: vec![bad.to_owned()], ..SourceArgs::default() };
        let mut errors = MODES.map(|mode| print_in(mode, game(), &args).unwrap_err().to_string()).to_vec();
        for mode in [in_cluster, alone] {
            let reload = Reload { sources: args.sources(), mode, sections: game().sections().unwrap() };
            errors.push(StartError::Config(reload.read().unwrap_err()).to_string());
        }

        errors.dedup();
        assert!(errors.len() == 1 && errors[0].starts_with(&format!("--set {bad}: ")), "{bad}: {errors:#?}");
    }

    let args = SourceArgs { set: vec!["linkd.workers=256".to_owned()], ..SourceArgs::default() };
    for mode in &MODES[1..] {
        let error = print_in(mode, game(), &args).unwrap_err().to_string();
        assert!(error.starts_with("--set linkd.workers=256: "), "{mode}: {error}");
    }
}

#[test]
fn each_subsection_reports_its_error() {
    let set = ["io_workers=0", "http.connections_max=0", "sessions.protection=30d", "matches.commit_every=1"];
    let args = SourceArgs { set: set.map(|it| format!("provider.{it}")).into(), ..SourceArgs::default() };
    let problems =
        engine::provider("game").load(&args.sources(), &in_cluster, None).err().unwrap().to_string();

    for key in ["provider.io_workers", "provider.http.", "provider.sessions.", "provider.matches."] {
        assert!(problems.contains(key), "{key}: {problems}");
    }
}

#[test]
fn one_threshold_moves_the_other() {
    for (set, wanted) in [("threshold=1s", ["1s", "2s"]), ("overload=5ms", ["5ms", "5ms"])] {
        let args = SourceArgs { set: vec![format!("provider.overload.{set}")], ..SourceArgs::default() };
        for mode in MODES {
            let values = lines(&print_in(mode, game(), &args).unwrap());
            for (key, time) in ["threshold", "overload"].into_iter().zip(wanted) {
                assert!(
                    values.contains(&format!("provider.overload.{key} = {time:?}")),
                    "{mode} {set}: {key}"
                );
            }
        }
    }
}
