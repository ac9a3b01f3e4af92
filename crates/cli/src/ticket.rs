//! `linkstead ticket`: creates signing keys and test tickets. A game's login service issues its own; the
//! format is in docs/guides/authentication.md.

use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
use base::{Account, Secret};
use clap::{Args, Subcommand};
use node::out_file::Draft;
use node::tickets::{self, LIFE_SECONDS};
use serde_json::json;
use wire::ticket::{Hex, Signer, Ticket};

use crate::Failed;

/// Size limit of the standard input of `show`.
const INPUT_BYTES_MAX: usize = 4_096;

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Create a key pair: ticket-KID.key for the login service, ticket-KID.pub for every linkd.
    Keygen(Keygen),
    /// Sign a ticket and print it. It is a secret until it is used.
    Issue(Issue),
    /// Print a ticket's fields without verifying its signature.
    Show {
        /// The ticket; `-` reads it from standard input.
        text: String,
        /// Print one JSON object.
        #[arg(long)]
        json: bool,
    },
}

#[derive(Debug, Args)]
pub struct Keygen {
    /// The key id, unique within the cluster.
    #[arg(long)]
    pub kid: u16,
    /// The directory for the two files.
    #[arg(long, default_value = ".")]
    pub dir: PathBuf,
}

#[derive(Debug, Args)]
pub struct Issue {
    /// The private key's file.
    #[arg(long)]
    pub key: PathBuf,
    /// The account that the ticket logs in.
    #[arg(long)]
    pub account: String,
    /// The cluster's name, as in node.cluster.
    #[arg(long, default_value = "linkstead")]
    pub audience: String,
    /// Validity in seconds, at most 12 hours.
    #[arg(long, default_value_t = LIFE_SECONDS)]
    pub seconds: u64,
    /// The client main version that it is valid for; 0 is any.
    #[arg(long, default_value_t = 0)]
    pub app_main: u16,
    /// Print one JSON object.
    #[arg(long)]
    pub json: bool,
    /// Write to this file, which only its owner may read.
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
}

pub fn run(command: Command) -> Result<(), Failed> {
    match command {
        Command::Keygen(keygen) => make_keys(&keygen),
        Command::Issue(issue) => sign(&issue),
        Command::Show { text, json } => show(text, json),
    }
}

fn make_keys(keygen: &Keygen) -> Result<(), Failed> {
    let signer = new_signer(keygen.kid)?;
    let path = |ending| keygen.dir.join(format!("ticket-{}.{ending}", keygen.kid));
    let (private, public) = (path("key"), path("pub"));

    let created = platform::files::private_dirs().recursive(true).create(&keygen.dir);
    created.map_err(|error| Failed::Usage(format!("failed to create {}: {error}", keygen.dir.display())))?;
    write_new(&private, 0o600, &signer.secret_file())?;
    write_new(&public, 0o644, &signer.public().to_string())?;
    println!("private key (keep it at the login service): {}", private.display());
    println!("public key (linkd.ticket.keys of every linkd): {}", public.display());
    Ok(())
}

/// Never writes over a key: tickets may still be signed with it.
fn write_new(path: &Path, mode: u32, text: &str) -> Result<(), Failed> {
    let opened = platform::files::options_with_mode(mode).write(true).create_new(true).open(path);
    let mut file = opened.map_err(|error| Failed::Usage(format!("{}: {error}", path.display())))?;
    file.write_all(text.as_bytes()).with_context(|| format!("failed to write {}", path.display()))?;
    Ok(())
}

fn sign(issue: &Issue) -> Result<(), Failed> {
    let account = Account::new(&issue.account).map_err(|error| Failed::Usage(error.to_string()))?;
    let signer = tickets::read_signer(&issue.key).map_err(Failed::Usage)?;
    if let Some(out) = issue.out.as_ref().filter(|out| tickets::read_signer(out).is_ok()) {
        return Err(Failed::Usage(format!("--out {} is a private key; choose another file", out.display())));
    }

    let (ticket, text) = tickets::issue(&signer, account, &issue.audience, issue.seconds, issue.app_main)
        .map_err(Failed::Usage)?;
    let line = match issue.json {
        true => json!({ "ticket": text, "id": Hex(&ticket.id).to_string(), "expires": ticket.expires })
            .to_string(),
        false => text,
    };

    match &issue.out {
        Some(path) => save(path, &line).with_context(|| format!("failed to write {}", path.display()))?,
        None => println!("{line}"),
    }
    Ok(())
}

fn save(path: &Path, line: &str) -> std::io::Result<()> {
    let mut draft = Draft::private(path)?;
    writeln!(draft, "{line}")?;
    draft.commit()
}

fn show(text: String, json: bool) -> Result<(), Failed> {
    let mut given = Secret::new(text);
    if given.expose() == b"-" {
        let read = node::files::read_text_from(&mut std::io::stdin(), INPUT_BYTES_MAX);
        given = Secret::new(read.map_err(|why| Failed::Usage(format!("standard input {why}")))?);
    }
    let text = String::from_utf8_lossy(given.expose());
    let ticket = Ticket::read_unverified(text.trim());
    let ticket = ticket.ok_or_else(|| Failed::Usage("this is not a ticket of this version".into()))?;
    let fields = json!({
        "kid": ticket.kid,
        "id": Hex(&ticket.id).to_string(),
        "account": ticket.account.as_str(),
        "audience": ticket.audience,
        "app_main": ticket.app_main,
        "issued": ticket.issued,
        "not_before": ticket.not_before,
        "expires": ticket.expires,
        "signature": "not checked",
    });
    if json {
        println!("{fields}");
        return Ok(());
    }
    for (name, value) in fields.as_object().into_iter().flatten() {
        println!("{name:<11} {}", value.as_str().map_or_else(|| value.to_string(), str::to_owned));
    }
    Ok(())
}

/// A new key from the system's random source.
fn new_signer(kid: u16) -> Result<Signer, Failed> {
    let mut secret = [0; 32];
    getrandom::fill(&mut secret).map_err(|error| anyhow!("failed to get random bytes: {error}"))?;
    Ok(Signer::new(kid, &secret))
}
