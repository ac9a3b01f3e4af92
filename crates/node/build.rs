//! Generates the tonic stubs, and finds the commit that is being built. The message types are in `wire`, except
//! those of the health service.

use std::path::Path;
use std::process::Command;

const COMMIT_DIGITS: usize = 12;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-env-changed=LINKSTEAD_COMMIT");
    let given = std::env::var("LINKSTEAD_COMMIT").ok().filter(|commit| !commit.is_empty());
    let commit = given.or_else(packaged_commit).or_else(checked_out_commit);
    println!("cargo:rustc-env=BUILT_COMMIT={:.COMMIT_DIGITS$}", commit.as_deref().unwrap_or("unknown"));

    let proto = std::env::var("DEP_LINKSTEAD_WIRE_PROTO")?;
    println!("cargo:rerun-if-changed={proto}");
    // The service manager has its own server, which encodes a message once for all subscribers.
    for (file, server) in [("admin", true), ("directory", false)] {
        let descriptors = protox::compile([format!("{proto}/{file}.proto")], [&proto])?;
        tonic_prost_build::configure()
            .bytes(".")
            .build_server(server)
            // An implementation from before a method was added must still compile.
            .generate_default_stubs(true)
            .extern_path(format!(".linkstead.{file}"), format!("::wire::{file}"))
            .emit_rerun_if_changed(false)
            .compile_fds(descriptors)?;
    }
    println!("cargo:rerun-if-changed=proto");
    let health = protox::compile(["proto/health.proto"], ["proto"])?;
    tonic_prost_build::configure().emit_rerun_if_changed(false).compile_fds(health)?;
    Ok(())
}

fn packaged_commit() -> Option<String> {
    let info = std::fs::read_to_string(".cargo_vcs_info.json").ok()?;
    info.split('"').skip_while(|part| *part != "sha1").nth(2).map(str::to_owned)
}

fn checked_out_commit() -> Option<String> {
    // A copy inside a game's repository must not report the game's commit.
    rev_parse(&["--show-prefix"]).filter(|prefix| prefix == "crates/node/")?;
    // A new commit recompiles most of the workspace, which is too slow for debug builds.
    let log = rev_parse(&["--git-path", "logs/HEAD"])?;
    if std::env::var("PROFILE").is_ok_and(|profile| profile == "release") && Path::new(&log).exists() {
        println!("cargo:rerun-if-changed={log}");
    }
    rev_parse(&["HEAD"])
}

fn rev_parse(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").arg("rev-parse").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
