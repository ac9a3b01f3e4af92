//! The passwords and CA certificates that a configuration names. A pipe has its content only once, so the checks and
//! the start share one read. Keys and certificates that a node reloads are not read here.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::BadSetting;
use crate::files;
use crate::lock::Mutex;

const FILE_BYTES_MAX: usize = 4 * 1024 * 1024;

/// The texts that one load has read, which its clones share. The default reads a file on every call, for a
/// configuration that a program has built by itself.
#[derive(Clone, Default)]
pub struct NamedFiles(Option<Arc<Mutex<BTreeMap<PathBuf, String>>>>);

impl NamedFiles {
    /// Begins with the texts that are already known.
    pub fn new(texts: BTreeMap<PathBuf, String>) -> Self {
        Self(Some(Arc::new(Mutex::new(texts))))
    }

    /// Returns the text of the file that `section.key` names, or `None` if the path is empty.
    ///
    /// # Errors
    ///
    /// Fails if the file is unreadable, larger than 4 MiB or an empty pipe.
    pub fn text(&self, section: &str, key: &str, path: &Path) -> Result<Option<String>, BadSetting> {
        if path.as_os_str().is_empty() {
            return Ok(None);
        }
        if let Some(text) = self.0.as_ref().and_then(|texts| texts.lock().get(path).cloned()) {
            return Ok(Some(text));
        }

        let bad = |why: &dyn fmt::Display| BadSetting::new(section, key, format!("{} {why}", path.display()));
        let text = files::read_text(path, FILE_BYTES_MAX).map_err(|error| bad(&error))?;
        // A compose file may name `/dev/null` for no password.
        if text.is_empty() && !path.is_file() && path != Path::new("/dev/null") {
            return Err(bad(&"is an empty pipe; its writer has failed, or another process has read it"));
        }

        if let Some(texts) = &self.0 {
            texts.lock().insert(path.to_owned(), text.clone());
        }
        Ok(Some(text))
    }

    /// Returns the texts that another process cannot read again.
    pub fn piped(&self) -> BTreeMap<PathBuf, String> {
        let mut texts = self.0.as_ref().map(|texts| texts.lock().clone()).unwrap_or_default();
        // A path such as `/dev/stdin` leads elsewhere in another process.
        texts.retain(|path, _| !path.is_file() || path.starts_with("/dev") || path.starts_with("/proc"));
        texts
    }
}

/// The texts are no part of a configuration's value.
impl PartialEq for NamedFiles {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

/// The texts are secrets.
impl fmt::Debug for NamedFiles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("NamedFiles")
    }
}
