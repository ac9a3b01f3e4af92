//! The target rows of each form. It measures nothing.

use super::deployment::Form;
use super::workloads::Workload;
use super::{BENCH, Results};
use crate::report::{self, Target};

const LOGIN_COMMITS_MAX: f64 = 1.2;
const FIRST_LOGIN_LOADS_MAX: f64 = 3.0;
const MEMORY_RATIO_MAX: f64 = 0.6;
const PACKET_CPU_RATIO_MAX: f64 = 0.6;
const PACKET_LATENCY_RATIO_MAX: f64 = 1.0;
/// Heartbeats and other idle work count too.
const PACKET_COMMITS_MAX: f64 = 0.01;
const DURABLE_CPU_RATIO_MAX: f64 = 1.5;
const SCRIPT_CPU_RATIO_MAX: f64 = 0.6;
const SCRIPT_RATE_RATIO_MIN: f64 = 3.0;

/// Ratios are Linkstead's figures over Nakama's.
pub struct Targets {
    /// Follows the name of the workload in each row.
    suffix: &'static str,
    /// Also applies to renames and chat lines.
    login_cpu_ratio_max: f64,
    cpu_ratio_max: f64,
    rate_ratio_min: f64,
    idle_wake_ups_max: f64,
    idle_statements_max: f64,
    as_json: bool,
}

impl Targets {
    pub fn of(form: Form, as_json: bool) -> Self {
        match form {
            Form::Serve => Self {
                suffix: "+serve",
                login_cpu_ratio_max: 0.8,
                cpu_ratio_max: 0.5,
                rate_ratio_min: 1.5,
                idle_wake_ups_max: 30.0,
                idle_statements_max: 1.0,
                as_json,
            },
            Form::Cluster => Self {
                suffix: "",
                login_cpu_ratio_max: 1.0,
                cpu_ratio_max: 0.6,
                rate_ratio_min: 1.2,
                idle_wake_ups_max: 100.0,
                idle_statements_max: 5.0,
                as_json,
            },
        }
    }

    /// Prints the rows that need no run of Nakama.
    pub fn print_counts(&self, ours: &Results) {
        self.at_most("idle", "wake_ups", ours.idle.cost.wake_ups, self.idle_wake_ups_max);
        self.at_most("idle", "statements", ours.idle.statements, self.idle_statements_max);

        for (workload, alone) in &ours.logins {
            self.at_most(&workload.name(), "commits", alone.commits, LOGIN_COMMITS_MAX);
            if let (Workload::FirstLogin, Some(loads)) = (workload, alone.loads) {
                self.at_most(&workload.name(), "loads", loads, FIRST_LOGIN_LOADS_MAX);
            }
        }
    }

    pub fn print_ratios(&self, ours: &Results, theirs: &Results) {
        self.at_most("idle", "cpu_ratio", ours.idle.cost.total_us() / theirs.idle.cost.total_us(), 1.0);
        self.at_most("idle", "memory_ratio", ours.idle.memory_mib / theirs.idle.memory_mib, MEMORY_RATIO_MAX);

        for ((workload, ours), (_, theirs)) in ours.workloads.iter().zip(&theirs.workloads) {
            let name = &workload.name();
            let cpu_ratio = ours.cost.total_us() / theirs.cost.total_us();
            if *workload == Workload::Relay {
                let latency_ratio = ours.measured.p50_us / theirs.measured.p50_us;
                self.at_most(name, "cpu_ratio", cpu_ratio, PACKET_CPU_RATIO_MAX);
                self.at_most(name, "p50_ratio", latency_ratio, PACKET_LATENCY_RATIO_MAX);
                self.at_most(name, "commits", ours.cost.commits, PACKET_COMMITS_MAX);
                continue;
            }
            if *workload == Workload::RelayDurable {
                self.at_most(name, "cpu_ratio", cpu_ratio, DURABLE_CPU_RATIO_MAX);
                continue;
            }

            let is_like_login = workload.is_login() || matches!(workload, Workload::Rename | Workload::Chat);
            let (cpu_ratio_max, rate_ratio_min) = match workload {
                Workload::Script => (SCRIPT_CPU_RATIO_MAX, SCRIPT_RATE_RATIO_MIN),
                _ if is_like_login => (self.login_cpu_ratio_max, self.rate_ratio_min),
                _ => (self.cpu_ratio_max, self.rate_ratio_min),
            };
            self.at_most(name, "cpu_ratio", cpu_ratio, cpu_ratio_max);

            let measured = ours.measured.ops_per_s / theirs.measured.ops_per_s;
            self.print(name, &Target { figure: "ratio_ops", least: true, measured, target: rate_ratio_min });
        }
    }

    fn at_most(&self, workload: &str, figure: &'static str, measured: f64, target: f64) {
        self.print(workload, &Target { figure, least: false, measured, target });
    }

    fn print(&self, workload: &str, target: &Target) {
        report::target(BENCH, &format!("{workload}{}", self.suffix), target, self.as_json);
    }
}
