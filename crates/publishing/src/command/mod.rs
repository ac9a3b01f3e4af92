//! The `data` subcommand of a game's program.

mod connection;
mod print;

use std::path::PathBuf;

use clap::{Args, Subcommand};
use game_data::{Built, ReadCode};
use game_program::ops::Target;
use node::task::Boxed;
use serde_json::{Value, json};

use crate::files::wall_time;
use crate::{Declarations, FilesConfig, TABLES};
use connection::{ClusterArgs, Connection};

#[derive(Debug, Args)]
pub struct DataArgs {
    #[command(subcommand)]
    action: Box<Action>,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Read the data files and report every error.
    Check(FileArgs),
    /// Check the data files and write them into one bundle.
    Build {
        #[command(flatten)]
        files: FileArgs,
        /// The file to write.
        #[arg(long, value_name = "FILE.bundle", default_value = "data.bundle")]
        out: PathBuf,
    },
    /// Store the data in the cluster, so that operators can compare and publish it in the console.
    Upload {
        #[command(flatten)]
        files: UploadArgs,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Store the data and make it the current version, if every provider accepts it.
    Publish {
        #[command(flatten)]
        files: UploadArgs,
        /// Publish at this time, such as 2030-01-31T18:00+08:00.
        #[arg(long, value_name = "TIME")]
        at: Option<String>,
        /// Change only these tables. With --code, `code` names the scripts.
        #[arg(long, value_name = "NAME", value_delimiter = ',')]
        only: Vec<String>,
        #[command(flatten)]
        consent: Consent,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Override live settings. The other keys stay as they are.
    Set {
        /// A section such as game.event.
        section: String,
        /// A value is JSON, or text for a text setting.
        #[arg(value_name = "KEY=VALUE", required_unless_present = "reset")]
        values: Vec<String>,
        /// Return the other keys to their configured values.
        #[arg(long)]
        reset: bool,
        /// Publish at this time, such as 2030-01-31T18:00+08:00.
        #[arg(long, value_name = "TIME")]
        at: Option<String>,
        #[command(flatten)]
        consent: Consent,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Publish an earlier version again.
    Rollback {
        /// By default the version before the last change of the restored parts.
        #[arg(id = "number", value_name = "VERSION")]
        version: Option<u64>,
        /// Restore its tables, and leave the scripts as they are.
        #[arg(long)]
        tables: bool,
        /// Restore only these tables or keys of a section; `code` names the scripts.
        #[arg(long, value_name = "NAME", value_delimiter = ',')]
        only: Vec<String>,
        #[command(flatten)]
        consent: Consent,
        #[command(flatten)]
        target: SubjectArgs,
    },
    /// Cancel a scheduled publication.
    Cancel {
        /// Its number in `data list`.
        number: u64,
        #[command(flatten)]
        target: SubjectArgs,
    },
    /// Show the versions, the scheduled publications and the live settings.
    List {
        /// Print JSON, with all versions.
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
}

#[derive(Debug, Args)]
struct FileArgs {
    /// A directory, a data file or a .bundle file [default: game.data.path].
    path: Option<PathBuf>,
    /// The encoding of text files that are neither UTF-8 nor UTF-16, such as gbk.
    #[arg(long, value_name = "NAME")]
    encoding: Option<String>,
}

#[derive(Debug, Args)]
struct UploadArgs {
    #[command(flatten)]
    files: FileArgs,
    /// Also replace the game's scripts. Without it, the tables keep the current ones.
    #[arg(long)]
    code: bool,
}

#[derive(Debug, Args)]
struct Consent {
    /// The names of the harms that the change may do. The command lists them, and stops without them.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    accept: Vec<String>,
}

#[derive(Debug, Args)]
struct SubjectArgs {
    /// A section of live settings, instead of the tables.
    #[arg(long, default_value = TABLES, hide_default_value = true)]
    section: String,
    #[command(flatten)]
    cluster: ClusterArgs,
}

impl DataArgs {
    /// Returns the text to print.
    pub fn run<'a>(
        self,
        declared: &'a Declarations,
        config: FilesConfig,
        game: &'a Target,
    ) -> Boxed<'a, Result<String, String>> {
        Box::pin(self.perform(declared, config, game))
    }

    async fn perform(
        self,
        declared: &Declarations,
        config: FilesConfig,
        game: &Target,
    ) -> Result<String, String> {
        match *self.action {
            Action::Check(files) => {
                declared.files()?.schema.require_current_code()?;
                Ok(print::built(&files.build(declared, config, false).await?))
            }
            Action::Build { files, out } => {
                if out.extension().is_none_or(|it| it != "bundle") {
                    return Err("--out: the name of a bundle ends in .bundle".to_owned());
                }

                let built = files.build(declared, config, true).await?;
                let written = node::out_file::write(&out, built.bundle.bytes());
                written.map_err(|error| format!("failed to write {}: {error}", out.display()))?;

                Ok(format!("{}\nwrote {}", print::built(&built), out.display()))
            }
            Action::Upload { files, cluster } => {
                let (mut provider, hash) = files.upload(declared, config, cluster, game).await?;
                let review = provider.call("data.publish.warnings", json!({ "hash": hash })).await;
                print::review(
                    &review.unwrap_or_else(|why| json!([format!("failed to compare it: {why}")])),
                    true,
                );
                Ok(hash)
            }
            Action::Publish { files, at, only, consent, cluster } => {
                let parts = files.parts(declared, only)?;
                let (mut provider, hash) = files.upload(declared, config, cluster, game).await?;
                let request = json!({ "hash": hash, "at": at, "parts": parts, "accept": consent.accept });
                provider.change("data.publish", request).await
            }
            Action::Set { section, values, reset, at, consent, cluster } => {
                let mut provider = cluster.connect(game).await?;
                let keys: Vec<_> =
                    values.iter().filter_map(|pair| Some(pair.split_once('=')?.0.trim())).collect();
                let list = provider.call("data.list", json!({})).await?;
                let request = json!({
                    "subject": section,
                    "values": overrides(&list, &section, &values, reset)?,
                    "keys": (!reset).then_some(keys),
                    "at": at,
                    "accept": consent.accept,
                });
                Ok(print::outcome(&provider.call("data.set", request).await?))
            }
            Action::Rollback { version, tables, only, consent, target } => {
                let request = json!({
                    "subject": target.section,
                    "version": version,
                    "parts": unless_empty(only),
                    "keep_code": tables,
                    "accept": consent.accept,
                });
                target.cluster.connect(game).await?.change("data.rollback", request).await
            }
            Action::Cancel { number, target } => {
                let request = json!({ "subject": target.section, "number": number });
                target.cluster.connect(game).await?.call("data.cancel", request).await?;
                Ok(format!("cancelled {number}"))
            }
            Action::List { json, cluster } => {
                let list = cluster.connect(game).await?.call("data.list", json!({})).await?;
                Ok(if json { list.to_string() } else { print::list(&list) })
            }
        }
    }
}

impl UploadArgs {
    /// Returns the parts that `--only` names, with the scripts if they are uploaded.
    fn parts(&self, declared: &Declarations, only: Vec<String>) -> Result<Option<Vec<String>>, String> {
        let Some(mut parts) = unless_empty(only) else { return Ok(None) };
        if !self.code && declared.files()?.schema.has_code() && parts.iter().any(|name| name == "code") {
            return Err("--only code: add --code to replace the game's scripts".to_owned());
        }

        parts.extend(self.code.then(|| release::CODE.to_owned()));
        Ok(Some(parts))
    }

    /// Returns the connection, and the hash of the stored bundle.
    async fn upload(
        self,
        declared: &Declarations,
        config: FilesConfig,
        cluster: ClusterArgs,
        game: &Target,
    ) -> Result<(Connection, String), String> {
        let has_code = declared.files()?.schema.has_code();
        if self.code && !has_code {
            return Err("--code: this game has no scripts".to_owned());
        }

        let built = self.files.build(declared, config, self.code).await?;
        if !self.code && built.data.code_hash().is_some() {
            return Err("this bundle has code; add --code to replace the game's scripts".to_owned());
        }

        let mut provider = cluster.connect(game).await?;
        provider.upload(&built.bundle).await?;
        if self.code || !has_code {
            return Ok((provider, built.bundle.hash().to_owned()));
        }

        let hash = provider.call("data.bundle.keep_code", json!({ "hash": built.bundle.hash() })).await?;
        Ok((provider, hash.as_str().unwrap_or_default().to_owned()))
    }
}

impl FileArgs {
    async fn build(
        self,
        declared: &Declarations,
        mut config: FilesConfig,
        has_code: bool,
    ) -> Result<Built, String> {
        config.path = self.path.unwrap_or(config.path);
        config.encoding = self.encoding.unwrap_or(config.encoding);
        let files = declared.files()?;
        let code: Option<ReadCode> = if has_code { Some(|code| code.read_to_publish()) } else { None };
        let built = files.build_at(&config, wall_time(), code).await;
        let built = built.map_err(|error| error.to_string())?;

        for place in &built.ignored {
            node::output::error_line(&format!("warning: {place} belongs to no table and is ignored"));
        }
        for warning in &built.warnings {
            node::output::error_line(&format!("warning: {warning}"));
        }
        for note in &built.notes {
            node::output::error_line(&format!("note: {note}"));
        }
        node::output::flush();
        Ok(built)
    }
}

fn unless_empty(names: Vec<String>) -> Option<Vec<String>> {
    (!names.is_empty()).then_some(names)
}

/// Applies `KEY=VALUE` pairs to the current overrides of a section.
fn overrides(list: &Value, section: &str, pairs: &[String], reset: bool) -> Result<Value, String> {
    let subject = print::items(&list["subjects"]).iter().find(|it| it["subject"] == section);
    let settings = subject.map_or(&Value::Null, |it| &it["settings"]);
    let mut values = settings["overrides"].as_object().filter(|_| !reset).cloned().unwrap_or_default();

    for pair in pairs {
        let (key, text) = pair.split_once('=').ok_or_else(|| format!("{pair:?} is not KEY=VALUE"))?;
        let is_text = settings["effective"][key.trim()].is_string();
        let parsed = text.parse::<Value>().ok().filter(|it| !is_text || it.is_string() || it.is_null());
        values.insert(key.trim().to_owned(), parsed.unwrap_or_else(|| text.into()));
    }
    Ok(values.into())
}
