//! `bench acquire`: the cost of acquiring a record from a global cache in another process.

use anyhow::{Context, Result, bail};
use serde_json::json;

use super::load::Measured;
use super::process::{self, Part};
use super::report::{self, Row, Target};
use super::rounds::{self, LoadShape};
use super::{raft, redis};

const BENCH: &str = "acquire";
/// Target memory of the global cache per held record.
const BYTES_A_KEY: f64 = 64.0;
/// The map's overhead at its lowest load factor: nine bytes per bucket, with 7 in 16 used, less the eight
/// already counted.
const MAP_BYTES_A_KEY: f64 = 9.0 * 16.0 / 7.0 - 8.0;

/// How to measure.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Measured seconds per workload and subject, in 3 interleaved rounds.
    #[arg(long, default_value_t = 2.0)]
    pub seconds: f64,
    /// Only this workload; may be given more than once. `memory` runs only when it is named.
    #[arg(long)]
    pub workload: Vec<String>,
    /// A single or a replicated global cache. `raft` measures `modify-1024` for both grant modes, compared
    /// with a single global cache and with plain Raft writes.
    #[arg(long, value_enum, default_value_t = Mode::Memory)]
    pub mode: Mode,
    /// Also measure a baseline.
    #[arg(long)]
    pub baseline: Option<Baseline>,
    /// Records of the workload `memory`.
    #[arg(long, default_value_t = 10_000_000)]
    pub keys: u64,
    /// One JSON object a line.
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Mode {
    Memory,
    Raft,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Baseline {
    /// Debian's redis-server without persistence: `SET key value NX PX 10000` on one connection.
    Redis,
}

/// The target ratio to the echo.
#[derive(Debug, Clone, Copy)]
enum Aim {
    OpsLeast(f64),
    P50Most(f64),
    /// No target.
    Shown,
}

/// A shape of load.
#[derive(Debug, Clone, Copy)]
struct Workload {
    name: &'static str,
    /// The load process's name for it; `None` uses two databases.
    shape: Option<&'static str>,
    window: usize,
    aim: Aim,
    /// Target throughput as a multiple of redis's.
    redis: Option<f64>,
    /// Describes one operation.
    what: &'static str,
}

const FRESH: &str = "records that nobody holds, none let go; redis locks fresh keys and unlocks none";

const fn workload(name: &'static str, shape: &'static str, window: usize, aim: Aim) -> Workload {
    Workload { name, shape: Some(shape), window, aim, redis: None, what: FRESH }
}

const WORKLOADS: [Workload; 8] = [
    workload("modify-1", "modify", 1, Aim::P50Most(1.4)),
    Workload { redis: Some(1.5), ..workload("modify-64", "modify", 64, Aim::OpsLeast(0.6)) },
    Workload { redis: Some(2.0), ..workload("modify-1024", "modify", 1_024, Aim::OpsLeast(0.55)) },
    Workload {
        what: "each record read by two sessions, one after the other, none let go",
        ..workload("share-64", "share", 64, Aim::Shown)
    },
    Workload {
        what: "a record that the other session has, which lets it go at once",
        ..workload("pingpong-1", "pingpong", 1, Aim::P50Most(2.6))
    },
    Workload {
        what: "64 records that the other session has, which lets each go at once",
        ..workload("pingpong-64", "pingpong", 64, Aim::OpsLeast(0.35))
    },
    Workload {
        name: "pingpong-dirty-1",
        shape: None,
        window: 1,
        aim: Aim::Shown,
        redis: None,
        what: "a commit on a record that another database has changed and must write first, storage memory",
    },
    Workload {
        what: "sixteen records that nobody holds in one message, the next when all are granted",
        ..workload("many-16", "many", 16, Aim::Shown)
    },
];
const MEMORY: &str = "memory";

impl Workload {
    /// Returns whether to pin to one core. With one message in flight, cross-core wake-ups would dominate.
    fn pinned(&self) -> bool {
        self.window == 1 || self.shape == Some("many")
    }
}

/// The servers under load.
struct Servers {
    global_cache: Part,
    echo: Part,
    redis: Option<Part>,
}

/// Measures and prints; fails when something could not be measured.
pub async fn run(options: &Options) -> Result<()> {
    if options.mode == Mode::Raft {
        return raft::grants::run(options.seconds, options.json);
    }
    let asked = |name: &str| options.workload.iter().any(|asked| asked == name);
    let chosen: Vec<_> =
        WORKLOADS.into_iter().filter(|w| options.workload.is_empty() || asked(w.name)).collect();
    if chosen.is_empty() && !asked(MEMORY) {
        bail!("no such workload; there are {}, {MEMORY}", WORKLOADS.map(|w| w.name).join(", "));
    }
    for pinned in [true, false] {
        let workloads: Vec<_> = chosen.iter().filter(|w| w.pinned() == pinned).collect();
        if workloads.is_empty() {
            continue;
        }
        let part = |name| process::start(process::ourselves(&["bench-part", name], pinned)?);
        let mut servers =
            Servers { global_cache: part("global-cache")?, echo: part("node-echo")?, redis: None };
        for workload in workloads {
            if options.baseline.is_some() && workload.redis.is_some() {
                // Restart it each time: expiring the earlier locks would add work.
                servers.redis = Some(redis::start().await?);
            }
            measure(options, workload, &servers)?;
        }
    }
    if asked(MEMORY) { memory(options) } else { Ok(()) }
}

fn measure(options: &Options, workload: &Workload, servers: &Servers) -> Result<()> {
    let mut subjects = vec![("linkstead", ours(workload, servers)), ("echo", echo(workload, servers))];
    if let (Some(redis), Some(_)) = (&servers.redis, workload.redis) {
        subjects.push(("redis", vec!["redis-load".to_owned(), "--addr".to_owned(), redis.addr.clone()]));
    }
    let shape = LoadShape {
        workload: workload.name,
        window: workload.window,
        pinned: workload.pinned(),
        seconds: options.seconds,
    };
    let medians = rounds::medians(&shape, &subjects)?;
    for ((subject, _), measured) in subjects.iter().zip(&medians) {
        let limits = match *subject {
            "linkstead" => format!("in clear, lease 10s, held_max 20000000; {}", workload.what),
            "redis" => "in clear, no persistence; fresh keys with a time to live, none unlocked".to_owned(),
            _ => "in clear, none; frames of one ask and of one grant".to_owned(),
        };
        let (measured, pinned) = (*measured, workload.pinned());
        let row = Row { bench: BENCH, subject, workload: workload.name, measured, pinned, limits: &limits };
        report::row(&row, options.json);
    }
    for ((baseline, _), measured) in subjects.iter().zip(&medians).skip(1) {
        report::ratio(BENCH, workload.name, baseline, &medians[0], measured, options.json);
    }
    report_targets(options, workload, &medians);
    Ok(())
}

/// Reports the targets. `medians` holds Linkstead, the echo and optionally redis.
fn report_targets(options: &Options, workload: &Workload, medians: &[Measured]) {
    let (ours, echo) = (&medians[0], &medians[1]);
    let ops = ours.ops_per_s / echo.ops_per_s;
    let echo = match workload.aim {
        Aim::OpsLeast(target) => Some(("ratio_ops to echo", true, ops, target)),
        Aim::P50Most(target) => Some(("ratio_p50 to echo", false, ours.p50_us / echo.p50_us, target)),
        Aim::Shown => None,
    };
    let redis = medians.get(2).zip(workload.redis);
    let redis =
        redis.map(|(theirs, aim)| ("ratio_ops to redis", true, ours.ops_per_s / theirs.ops_per_s, aim));
    for (figure, least, measured, target) in echo.into_iter().chain(redis) {
        report::target(BENCH, workload.name, &Target { figure, least, measured, target }, options.json);
    }
}

fn ours(workload: &Workload, servers: &Servers) -> Vec<String> {
    let part: &[&str] = match workload.shape {
        Some(shape) => &["acquire-load", shape],
        None => &["dirty-load"],
    };
    part.iter().chain(&["--addr", &servers.global_cache.addr]).map(|arg| (*arg).to_owned()).collect()
}

fn echo(workload: &Workload, servers: &Servers) -> Vec<String> {
    let together = if workload.shape == Some("many") { &["--together"][..] } else { &[] };
    let args = ["node-echo-load", "--addr", &servers.echo.addr];
    args.iter().chain(together).map(|arg| (*arg).to_owned()).collect()
}

/// Measures the global cache's memory for one session that holds many records.
fn memory(options: &Options) -> Result<()> {
    let global_cache = process::start(process::ourselves(&["bench-part", "global-cache"], false)?)?;
    let before = resident(global_cache.pid())?;
    let (keys, window) = (options.keys, 4_096.min(options.keys.max(1)));
    let [total, window] = [keys, window].map(|number| number.to_string());
    let mut args = vec!["bench-part", "acquire-load", "modify", "--addr", &global_cache.addr];
    args.extend(["--window", &window, "--total", &total, "--measure-ms", "600000"]);
    let load = process::start(process::ourselves(&args, false)?)?;
    let per_s: f64 = load.addr.parse().context("failed to parse the result of the load")?;
    let after = resident(global_cache.pid())?;
    let bytes = after.saturating_sub(before) as f64 / keys as f64;
    if options.json {
        println!(
            "{}",
            json!({ "bench": BENCH, "subject": "linkstead", "workload": MEMORY, "keys": keys, "keys_per_s": per_s, "resident_before_bytes": before, "resident_after_bytes": after, "bytes_per_key": bytes, "limits": "one session, each record to change, keys of 12 bytes" })
        );
    } else {
        let mib = |bytes: u64| bytes as f64 / (1024.0 * 1024.0);
        println!(
            "{BENCH:<10} {MEMORY:<16} {keys} keys at {per_s:.0} a second: resident {:.1} MiB before, {:.1} MiB after, {bytes:.1} bytes a key",
            mib(before),
            mib(after)
        );
    }
    let most = BYTES_A_KEY + MAP_BYTES_A_KEY;
    let target = Target { figure: "bytes_per_key", least: false, measured: bytes, target: most };
    report::target(BENCH, MEMORY, &target, options.json);
    Ok(())
}

/// Returns a process's resident memory in bytes, without the pages of files, which the kernel may drop at any time.
pub fn resident(pid: u32) -> Result<u64> {
    let text = std::fs::read_to_string(format!("/proc/{pid}/status"))
        .context("failed to read a process's status")?;
    let line =
        text.lines().find_map(|line| line.strip_prefix("RssAnon:")).context("no RssAnon in its status")?;
    let kib: u64 = line.trim().trim_end_matches(" kB").parse().context("its RssAnon")?;
    Ok(kib * 1024)
}
