//! The location of a store, and database credentials.

use std::path::PathBuf;
use std::str::FromStr;

use clap::Args;
use tables::backend::{DatabaseKind, DatabaseSettings};

use crate::Failed;

/// A local directory or a database.
#[derive(Debug, Clone)]
pub enum Location {
    Dir(PathBuf),
    /// By its URL.
    Database(String),
}

impl FromStr for Location {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match DatabaseKind::of_url(text) {
            Some(_) => Ok(Self::Database(text.to_owned())),
            None if text.contains("://") => Err("a database begins with postgres:// or mysql://".to_owned()),
            None => Ok(Self::Dir(text.into())),
        }
    }
}

/// Database credentials.
#[derive(Debug, Args)]
pub struct Access {
    /// A file containing the database password.
    #[arg(long, value_name = "FILE")]
    pub password_file: Option<PathBuf>,
    /// A file of CA certificates for verifying the database. Without it, the connection is unencrypted.
    #[arg(long, value_name = "FILE")]
    pub ca_file: Option<PathBuf>,
}

impl Access {
    pub fn settings(&self, url: String) -> Result<DatabaseSettings, Failed> {
        let read = |path: &PathBuf| {
            std::fs::read_to_string(path)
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
