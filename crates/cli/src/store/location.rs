//! The location of a store, and database credentials.

use std::path::{Path, PathBuf};
use std::str::FromStr;

use clap::Args;
use node::config::mask_passwords;
use tables::backend::DatabaseSettings;

use crate::Failed;

/// Size limit of a password or a list of certificates.
const FILE_BYTES_MAX: usize = 4 * 1024 * 1024;

/// A local directory or a database.
#[derive(Clone)]
pub enum Location {
    Dir(PathBuf),
    /// By its URL.
    Database(String),
}

impl FromStr for Location {
    type Err = String;

    /// Never fails, because clap would print the argument with its password. An invalid URL is reported later.
    fn from_str(text: &str) -> Result<Self, String> {
        Ok(if is_connection_string(text) { Self::Database(text.to_owned()) } else { Self::Dir(text.into()) })
    }
}

impl std::fmt::Debug for Location {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Dir(dir) => f.debug_tuple("Dir").field(dir).finish(),
            Self::Database(url) => f.debug_tuple("Database").field(&mask_passwords(url)).finish(),
        }
    }
}

fn is_connection_string(text: &str) -> bool {
    text.contains("://") || mask_passwords(text) != text && !Path::new(text).exists()
}

/// Rejects a database URL in place of a path, before any message prints it.
pub(super) fn check_path(path: &Path) -> Result<(), Failed> {
    let text = path.to_string_lossy();
    if is_connection_string(&text) {
        return Err(Failed::Usage(format!("expected a path, not the database {}", mask_passwords(&text))));
    }
    Ok(())
}

/// Database credentials.
#[derive(Debug, Args)]
pub struct Access {
    /// A file containing the database password.
    #[arg(long, value_name = "FILE")]
    pub password_file: Option<PathBuf>,
    /// A file of CA certificates for verifying the database. Without it, the URL's sslmode applies.
    #[arg(long, value_name = "FILE")]
    pub ca_file: Option<PathBuf>,
}

impl Access {
    pub fn settings(&self, url: String) -> Result<DatabaseSettings, Failed> {
        let read = |path: &PathBuf| {
            node::files::read_text(path, FILE_BYTES_MAX)
                .map_err(|error| Failed::Usage(format!("{}: {error}", path.display())))
        };
        let password = self.password_file.as_ref().map(read).transpose()?;
        let ca = self.ca_file.as_ref().map(read).transpose()?;
        Ok(DatabaseSettings {
            password: password.map(|text| text.trim_end().to_owned()),
            ca: ca.map(String::into_bytes),
            ..DatabaseSettings::new(&url)
        })
    }
}
