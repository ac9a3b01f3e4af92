//! The values and the errors of every mode.

use clap::Parser;
use expect_test::expect_file;

use super::*;
use crate::dev::config::ClusterConfig;
use crate::program::reload::Reload;
use crate::program::serve::alone;
use crate::shared::records_config::Arbiter;

fn load(mut builder: Builder, set: &[&str]) -> (Resolved, Sections) {
    let set = set.iter().map(|setting| (*setting).to_owned()).collect();
    builder.load(&SourceArgs { set, ..SourceArgs::default() }.sources(), &in_cluster, None).unwrap()
}

#[test]
fn unusable_match_command_gets_a_warning() {
    for (launcher, words) in [("provider", "it is ignored"), ("process", "does not exist")] {
        let set = ["provider.matches.command=/not/there", &format!("provider.matches.launcher={launcher}")];
        let (resolved, mut sections) = load(Builder::new("game"), &set);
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
        (&["node.ops_requires_certificate=true"], Some("set node.probes")),
        (&["node.ops_requires_certificate=true", "node.probes=127.0.0.1:7792"], None),
    ] {
        let args = SourceArgs { set: set.iter().map(ToString::to_string).collect(), ..SourceArgs::default() };
        let (resolved, mut sections, mut services) = game(None).load_for_serve(&args).unwrap();
        let warnings = resolved.warnings(&sections.with(Some(&mut services)));
        let text: String = warnings.iter().map(ToString::to_string).collect();
        assert!(wanted.map_or(text.is_empty(), |words| text.contains(words)), "{set:?}: {text}");
    }
}

fn printed(builder: Builder, set: &[&str]) -> String {
    let (resolved, mut sections) = load(builder, set);
    resolved.print(&sections.with(None)).unwrap()
}

/// An entry whose text differs from its change is printed as overridden.
#[test]
fn dated_entries_are_printed_and_documented() {
    let dated = || Builder::new("game").defaults(Defaults::V2027_02);
    let text = printed(dated(), &["node.defaults=2027-01"]);
    assert!(text.contains("\nthreshold = \"20ms\"\n") && !text.contains("overridden"), "{text}");

    let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/defaults.md");
    let page = std::fs::read_to_string(page).unwrap().replace('`', "");
    for entry in
        text.lines().filter_map(|line| Some(line.strip_prefix("# dated defaults ")?.split_once(": ")?.1))
    {
        assert!(page.contains(entry), "add this to docs/reference/defaults.md: {entry}");
    }

    let text = printed(dated(), &["provider.matches.state_gap_max=0s"]);
    assert!(text.contains("state_gap_max = \"200ms\" (overridden)") && !text.contains("json"), "{text}");
    assert!(!printed(Builder::new("game"), &[]).contains("defaults"));
}

/// The loader takes its keys from the schema, so the alias must be known there too.
#[test]
fn loader_accepts_the_global_cache_aliases() {
    for value in ["directory", "service_manager", "service-manager"] {
        let (_, sections) = load(Builder::new("game"), &[&format!("provider.records.global_cache={value}")]);
        assert_eq!(sections.provider.config.records.arbiter, Arbiter::Directory);
    }
}

struct Hall;

#[crate::module(id = 1)]
impl Hall {}

impl crate::authentication::Authenticator for Hall {
    async fn authenticate(
        &self,
        request: crate::authentication::AuthRequest,
    ) -> crate::Result<base::Account> {
        request.account.ok_or_else(|| crate::Error::code(1, "no account"))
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

fn game(date: Option<Defaults>) -> Builder {
    let game = Builder::new("game").module(|_| Ok(Hall)).authenticator(Hall).settings::<Rules>("game");
    let game = game.check_settings(|rules: &Rules| match rules.lives {
        10.. => Err(config::BadSetting::new("game", "lives", "use at most 9")),
        _ => Ok(()),
    });
    date.into_iter().fold(game, Builder::defaults)
}

/// Returns the values of `[node]`, `[provider]` and `[game]` in a mode.
fn print_in(mode: &str, mut game: Builder, args: &SourceArgs) -> Result<String, StartError> {
    let sources = args.sources();
    let cluster = match mode {
        "run" | "serve" => {
            let (resolved, mut sections) = match mode {
                "run" => game.load(&sources, &in_cluster, None)?,
                _ => game.load_for_serve(args).map(|(resolved, sections, _)| (resolved, sections))?,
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

/// The record of the released modes and dates. Each is listed by its differences from the one before it.
#[test]
fn modes_and_dates_keep_their_values() {
    let values = |mode, date| lines(&print_in(mode, game(date), &SourceArgs::default()).unwrap());
    let mut record = String::new();
    for mode in MODES {
        let mut before = values("run", None);
        for date in [None, Some(Defaults::V2027_01), Some(Defaults::V2027_02)] {
            let now = values(mode, date);
            for line in now.iter().filter(|line| !before.contains(line)) {
                record +=
                    &format!("{mode}, {}: {line}\n", date.map_or("no date".to_owned(), |it| it.to_string()));
            }
            before = now;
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
        "node.defaults=2026-01",
        "provider.io_workers=0",
        "provider.overload.threshold=9s",
        "provider.records.store_cache_max=1",
        "provider.http.connections_max=0",
        "provider.sessions.devices_max=0",
        "provider.matches.lease=100ms",
        "provider.control.env=no/name",
        "game.lives=10",
        "game.lives=many",
    ] {
        let args = SourceArgs { set: vec![bad.to_owned()], ..SourceArgs::default() };
        let mut errors =
            MODES.map(|mode| print_in(mode, game(None), &args).unwrap_err().to_string()).to_vec();
        for mode in [in_cluster, alone] {
            let reload = Reload { sources: args.sources(), mode, sections: game(None).sections().unwrap() };
            errors.push(StartError::Config(reload.read().unwrap_err()).to_string());
        }

        errors.dedup();
        assert!(errors.len() == 1 && errors[0].starts_with(&format!("--set {bad}: ")), "{bad}: {errors:#?}");
    }

    let args = SourceArgs { set: vec!["linkd.workers=256".to_owned()], ..SourceArgs::default() };
    for mode in &MODES[1..] {
        let error = print_in(mode, game(None), &args).unwrap_err().to_string();
        assert!(error.starts_with("--set linkd.workers=256: "), "{mode}: {error}");
    }
}

#[test]
fn one_threshold_moves_the_dated_other() {
    for (set, wanted) in [("threshold=1s", ["1s", "2s"]), ("overload=5ms", ["5ms", "5ms"])] {
        let args = SourceArgs { set: vec![format!("provider.overload.{set}")], ..SourceArgs::default() };
        for mode in MODES {
            let values = lines(&print_in(mode, game(Some(Defaults::V2027_02)), &args).unwrap());
            for (key, time) in ["threshold", "overload"].into_iter().zip(wanted) {
                assert!(
                    values.contains(&format!("provider.overload.{key} = {time:?}")),
                    "{mode} {set}: {key}"
                );
            }
        }
    }
}

#[test]
fn serve_prints_its_dated_entries() {
    let args = SourceArgs { set: vec!["node.defaults=2027-02".to_owned()], ..SourceArgs::default() };
    let (resolved, mut sections, mut services) =
        game(Some(Defaults::V2027_02)).load_for_serve(&args).unwrap();
    let text = resolved.print(&sections.with(Some(&mut services))).unwrap();

    for entry in
        ["01: node.log.format", "01: linkd.login_queue", "02: linkd.websocket", "01: provider.matches"]
    {
        assert!(text.contains(&format!("# dated defaults 2027-{entry}")), "{entry}: {text}");
    }
    assert!(!text.contains("overridden"), "{text}");
}
