//! `linkstead store adopt`: frees a storage from its owner. It changes no record of the game.

use std::sync::Arc;

use clap::Args;
use tables::backend::Purpose;
use tables::backend::owner::{self, Adopter, OwnerError};

use super::{Access, Location, database};
use crate::Failed;

#[derive(Debug, Args)]
pub struct Adopt {
    /// A data_dir or a database whose owner is stopped, or a restored copy (postgres://USER@HOST/DATABASE, mysql://… or
    /// mongodb://…).
    pub storage: Location,
    /// Open it to `dev`, which refuses a storage that production has used.
    #[arg(long)]
    pub dev: bool,
    #[command(flatten)]
    pub access: Access,
}

pub fn run(Adopt { storage, dev, access }: Adopt) -> Result<(), Failed> {
    let adopter = if dev { Adopter::Dev } else { Adopter::Production };
    match storage {
        Location::Dir(dir) => {
            // Its lock shows that no process uses it.
            let _opened = super::open(&dir)?;
            owner::dir::adopt(&dir, adopter).map_err(|error| Failed::Running(error.into()))?;
        }
        Location::Database(url) => {
            let (runtime, database, _) = database::open(&access.settings(url)?, Purpose::Claim)?;
            runtime.block_on(Arc::new(database).adopt(adopter)).map_err(|error| match error {
                OwnerError::Backend(error) => database::refused(error),
                running => Failed::Usage(running.to_string()),
            })?;
        }
    }

    println!(
        "{}",
        if dev { "`dev` may now use it" } else { "the next cluster or `serve` on it becomes its owner" }
    );
    Ok(())
}
