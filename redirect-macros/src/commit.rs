//! The commit of Linkstead that is being built. A build script would recompile its whole package and all users of
//! that package after each commit. A macro recompiles only the program that calls it.

use std::path::Path;
use std::process::Command;

use proc_macro2::TokenStream;
use quote::quote;

const DIGITS: usize = 12;

/// The sources of this package, which are from the same commit as the other packages.
const SOURCES: &str = env!("CARGO_MANIFEST_DIR");

/// Expands to the commit, and makes the caller depend on git's log of commits.
pub(crate) fn for_program() -> TokenStream {
    if let Some(commit) = fixed() {
        return expand(&commit);
    }

    let Some(commit) = checked_out() else {
        return expand("unknown");
    };

    let text = expand(&commit);
    let log = rev_parse(&["--path-format=absolute", "--git-path", "logs/HEAD"]);
    match log.filter(|log| Path::new(log).exists()) {
        Some(log) => quote!({ const _: &[u8] = ::core::include_bytes!(#log); #text }),
        None => text,
    }
}

/// Expands to the commit only if it cannot change, because a library is not recompiled after a commit.
pub(crate) fn for_library() -> TokenStream {
    expand(fixed().as_deref().unwrap_or("unknown"))
}

fn expand(commit: &str) -> TokenStream {
    let commit = format!("{commit:.DIGITS$}");
    // Cargo recompiles the caller when a variable that it reads has changed.
    quote!({ const _: ::core::option::Option<&str> = ::core::option_env!("LINKSTEAD_COMMIT"); #commit })
}

/// Returns the commit from the variable, from a packaged crate, or from cargo's checkout of a git dependency.
fn fixed() -> Option<String> {
    if let Ok(given) = std::env::var("LINKSTEAD_COMMIT")
        && !given.is_empty()
    {
        return Some(given);
    }

    let sources = Path::new(SOURCES);
    if let Ok(info) = std::fs::read_to_string(sources.join(".cargo_vcs_info.json")) {
        let info: serde_json::Value = info.parse().ok()?;
        return info["git"]["sha1"].as_str().map(str::to_owned);
    }

    if sources.with_file_name(".cargo-ok").exists() { checked_out() } else { None }
}

fn checked_out() -> Option<String> {
    // A copy inside a game's repository must not report the game's commit.
    if rev_parse(&["--show-prefix"])? != "redirect-macros/" {
        return None;
    }

    rev_parse(&["HEAD"])
}

fn rev_parse(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").current_dir(SOURCES).arg("rev-parse").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
