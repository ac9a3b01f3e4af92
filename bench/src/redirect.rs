//! `bench redirect`: a method called at another provider, in a process of its own.

use anyhow::{Result, bail};

use super::load::Measured;
use super::nats;
use super::parts;
use super::process::{self, Part};
use super::report::{self, Row, Target};
use super::rounds::{self, LoadShape};

const BENCH: &str = "redirect";

/// How to measure.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Measured seconds per workload and subject, in 3 interleaved rounds.
    #[arg(long, default_value_t = 2.0)]
    pub seconds: f64,
    /// Only this workload; may be given more than once.
    #[arg(long)]
    pub workload: Vec<String>,
    /// Also measure a baseline.
    #[arg(long)]
    pub baseline: Option<Baseline>,
    /// One JSON object a line.
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Baseline {
    /// Debian's nats-server: requests that one responder answers.
    Nats,
}

/// A workload and its targets.
#[derive(Debug, Clone, Copy, Default)]
struct Workload {
    name: &'static str,
    shape: &'static str,
    window: usize,
    /// Maximum p50 and minimum throughput, as ratios to the echo and to nats.
    echo_p50: Option<f64>,
    echo_ops: Option<f64>,
    nats_p50: Option<f64>,
    nats_ops: Option<f64>,
    /// Minimum throughput with TLS relative to plaintext.
    tls_ops: Option<f64>,
}

const fn workload(name: &'static str, shape: &'static str, window: usize) -> Workload {
    Workload {
        name,
        shape,
        window,
        echo_p50: None,
        echo_ops: None,
        nats_p50: None,
        nats_ops: None,
        tls_ops: None,
    }
}

const WORKLOADS: [Workload; 6] = [
    Workload { echo_p50: Some(1.4), nats_p50: Some(0.6), ..workload("hash-1", "hash", 1) },
    workload("hash-64", "hash", 64),
    Workload { echo_ops: Some(0.6), tls_ops: Some(0.7), ..workload("hash-256", "hash", 256) },
    Workload { nats_ops: Some(2.5), ..workload("hash-1024", "hash", 1_024) },
    workload("server-256", "server", 256),
    workload("all-128", "all", super::redirect_load::GROUPS as usize),
];

impl Workload {
    /// Returns whether to pin to one core. With one message in flight, cross-core wake-ups would dominate.
    fn pinned(&self) -> bool {
        self.window == 1
    }
}

/// The callee and its service manager, dropped in that order.
struct Pair {
    _callee: Part,
    service_manager: Part,
    certs: Option<tempfile::TempDir>,
}

impl Pair {
    fn start(pinned: bool, tls: bool) -> Result<Self> {
        let certs = if tls { Some(parts::certificates()?) } else { None };
        let folder = certs.as_ref().map(|folder| folder.path().display().to_string());
        let proof: Vec<&str> = folder.iter().flat_map(|folder| ["--certs", folder]).collect();
        let args = [&["bench-part", "service-manager"][..], &proof].concat();
        let service_manager = process::start(process::ourselves(&args, pinned)?)?;
        let args =
            [&["bench-part", "callee", "--service-manager", &service_manager.addr][..], &proof].concat();
        let callee = process::start(process::ourselves(&args, pinned)?)?;
        Ok(Self { _callee: callee, service_manager, certs })
    }

    /// The load's arguments.
    fn load(&self, shape: &str) -> Vec<String> {
        let mut args = vec!["call-load", shape, "--service-manager", &self.service_manager.addr];
        let folder = self.certs.as_ref().map(|folder| folder.path().display().to_string());
        args.extend(folder.iter().flat_map(|folder| ["--certs", folder]));
        args.into_iter().map(str::to_owned).collect()
    }
}

/// Measures and prints; fails when something could not be measured.
pub async fn run(options: &Options) -> Result<()> {
    let asked = |name: &str| options.workload.is_empty() || options.workload.iter().any(|one| one == name);
    let chosen: Vec<_> = WORKLOADS.into_iter().filter(|workload| asked(workload.name)).collect();
    if chosen.is_empty() {
        bail!("no such workload; there are {}", WORKLOADS.map(|workload| workload.name).join(", "));
    }
    for pinned in [true, false] {
        let workloads: Vec<_> = chosen.iter().filter(|workload| workload.pinned() == pinned).collect();
        if workloads.is_empty() {
            continue;
        }
        let plain = Pair::start(pinned, false)?;
        let echo = process::start(process::ourselves(&["bench-part", "call-echo"], pinned)?)?;
        let nats = match options.baseline {
            Some(Baseline::Nats) => Some(nats::start(pinned).await?),
            None => None,
        };
        let responder = match &nats {
            Some(nats) => {
                let args = ["bench-part", "nats-echo", "--addr", &nats.addr];
                Some(process::start(process::ourselves(&args, pinned)?)?)
            }
            None => None,
        };
        for workload in workloads {
            let mut subjects = vec![("linkstead", plain.load(workload.shape))];
            let owned = |args: &[&str]| args.iter().map(|arg| (*arg).to_owned()).collect::<Vec<_>>();
            subjects.push(("echo", owned(&["call-echo-load", "--addr", &echo.addr])));
            if let (Some(nats), true) = (&nats, workload.shape == "hash") {
                subjects.push(("nats", owned(&["nats-load", "--addr", &nats.addr])));
            }
            let tls = if workload.tls_ops.is_some() { Some(Pair::start(pinned, true)?) } else { None };
            if let Some(tls) = &tls {
                subjects.push(("tls", tls.load(workload.shape)));
            }
            measure(options, workload, &subjects)?;
        }
        drop(responder);
    }
    Ok(())
}

fn measure(options: &Options, workload: &Workload, subjects: &[(&str, Vec<String>)]) -> Result<()> {
    let shape = LoadShape {
        workload: workload.name,
        window: workload.window,
        pinned: workload.pinned(),
        seconds: options.seconds,
    };
    let medians = rounds::medians(&shape, subjects)?;
    for ((subject, _), measured) in subjects.iter().zip(&medians) {
        let limits = match *subject {
            "linkstead" => "in clear; deadline 30s, request id and its result kept, serial by hash",
            "tls" => "mTLS; deadline 30s, request id and its result kept, serial by hash",
            "nats" => "in clear, its defaults; no deadline, nothing kept",
            _ => "in clear, deadline 30s; calls of the transport, with frames of one call and of one result",
        };
        let (measured, pinned) = (*measured, workload.pinned());
        report::row(
            &Row { bench: BENCH, subject, workload: workload.name, measured, pinned, limits },
            options.json,
        );
    }
    for ((other, _), measured) in
        subjects.iter().zip(&medians).skip(1).filter(|((name, _), _)| *name != "tls")
    {
        report::ratio(BENCH, workload.name, other, &medians[0], measured, options.json);
    }
    report_targets(options, workload, subjects, &medians);
    Ok(())
}

fn report_targets(
    options: &Options,
    workload: &Workload,
    subjects: &[(&str, Vec<String>)],
    medians: &[Measured],
) {
    let of = |name| subjects.iter().position(|(subject, _)| *subject == name).map(|at| &medians[at]);
    let ours = &medians[0];
    let judged = |figure, least, wanted: Option<f64>, measured: Option<f64>| {
        if let (Some(target), Some(measured)) = (wanted, measured) {
            report::target(BENCH, workload.name, &Target { figure, least, measured, target }, options.json);
        }
    };
    let p50 = |other: &Measured| ours.p50_us / other.p50_us;
    let ops = |other: &Measured| ours.ops_per_s / other.ops_per_s;
    judged("ratio_p50 to echo", false, workload.echo_p50, of("echo").map(p50));
    judged("ratio_ops to echo", true, workload.echo_ops, of("echo").map(ops));
    judged("ratio_p50 to nats", false, workload.nats_p50, of("nats").map(p50));
    judged("ratio_ops to nats", true, workload.nats_ops, of("nats").map(ops));
    judged("ratio_ops of tls to clear", true, workload.tls_ops, of("tls").map(|tls| 1.0 / ops(tls)));
}
