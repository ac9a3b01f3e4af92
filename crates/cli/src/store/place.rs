//! Where a store is: a folder of this machine, or a database.

use std::path::PathBuf;
use std::str::FromStr;

use clap::Args;
use tables::backend::{DatabaseKind, DatabaseSettings};

use crate::Failed;

/// See the module.
#[derive(Debug, Clone)]
pub enum Place {
    Folder(PathBuf),
    /// By its URL.
    Database(String),
}

impl FromStr for Place {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match DatabaseKind::of_url(text) {
            Some(_) => Ok(Self::Database(text.to_owned())),
            None if text.contains("://") => Err("a database begins with postgres:// or mysql://".to_owned()),
            None => Ok(Self::Folder(text.into())),
        }
    }
}

/// How a database lets one in.
#[derive(Debug, Args)]
pub struct Access {
    /// The file with the user's password at the database.
    #[arg(long, value_name = "FILE")]
    pub password_file: Option<PathBuf>,
    /// The file with the authorities that the database's certificate is believed from; without it nothing is encrypted.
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
