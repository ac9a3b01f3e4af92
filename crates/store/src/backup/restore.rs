//! Reads backup files, and creates stores from them. An export reads as a backup with only a main store.

use std::fs;
use std::path::Path;

use super::{KIND, Part};
use crate::dump::{self, Counted};
use crate::{Kind, Options, StoreError, StoreId};

/// The place of the control plane's store below the records' directory, where `dev` looks for it.
const CONTROL_DIR: &str = "control";

/// The contents of a verified file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Contents {
    /// The id of the main store.
    pub id: StoreId,
    /// The engine of the main store. An export does not record it.
    pub kind: Option<Kind>,
    pub main: Counted,
    pub control: Option<Counted>,
}

/// Verifies a backup or an export.
///
/// # Errors
///
/// Fails if the file is damaged, incomplete or unreadable.
pub fn inspect(file: &Path) -> Result<Contents, StoreError> {
    let mut kind = None;
    let mut main = Counted::NONE;
    let mut control = None;
    let id = dump::read_parts(file, &mut |part, key, value| {
        match part {
            Part::Main => main.add(key, value),
            Part::Control => control.get_or_insert(Counted::NONE).add(key, value),
            Part::Metadata if key == KIND => kind = String::from_utf8_lossy(value).parse().ok(),
            Part::Metadata => {}
        }
        Ok(())
    })?;
    Ok(Contents { id, kind, main, control })
}

/// Creates the stores of a backup, each with a new id, in empty or new directories that only their owner can read.
///
/// `main` is the directory and the engine of the main store, or `None` to skip it. The control plane's store goes to
/// `control`, or else to the directory `control` in the main store's. Each directory appears atomically, the main
/// one last.
///
/// # Errors
///
/// Fails without creating anything if the file is damaged or a directory is not empty.
pub fn restore(file: &Path, main: Option<(&Path, Kind)>, control: Option<&Path>) -> Result<(), StoreError> {
    let has_control = inspect(file)?.control.is_some();
    let create = |part, dir: &Path, kind| {
        let made = fs::create_dir_all(dir).and_then(|()| platform::files::set_mode(dir, 0o700));
        made.map_err(|error| StoreError::io(dir, &error))?;
        dump::fill(file, part, dir, kind, &Options::default())
    };
    main.map_or(Ok(()), |(dir, _)| dump::check_vacant(dir))?;
    if has_control && let Some(dir) = control {
        dump::check_vacant(dir)?;
        dump::create_atomically(dir, |staging| create(Part::Control, staging, Kind::Redb))?;
    }
    let Some((dir, kind)) = main else { return Ok(()) };
    dump::create_atomically(dir, |staging| {
        create(Part::Main, staging, kind)?;
        if has_control && control.is_none() {
            create(Part::Control, &staging.join(CONTROL_DIR), Kind::Redb)?;
        }
        Ok(())
    })
}
