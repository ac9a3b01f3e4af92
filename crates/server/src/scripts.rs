//! Loads the project that the key `scripts` names. A build without the feature refuses that key.

use std::path::Path;

#[cfg(feature = "scripts")]
pub(crate) use linkstead_script::Scripts;

#[cfg(feature = "scripts")]
pub(crate) fn load(directory: &Path) -> Result<Scripts, String> {
    Scripts::load(directory).map_err(|error| error.to_string())
}

#[cfg(not(feature = "scripts"))]
#[derive(Clone)]
pub(crate) enum Scripts {}

#[cfg(not(feature = "scripts"))]
impl Scripts {
    pub fn add_hooks(&self, _kit: linkstead_kit::Kit) -> linkstead_kit::Kit {
        match *self {}
    }

    pub fn add_to(&self, _builder: linkstead::Builder) -> linkstead::Builder {
        match *self {}
    }
}

#[cfg(not(feature = "scripts"))]
pub(crate) fn load(_directory: &Path) -> Result<Scripts, String> {
    Err("this program cannot run scripts; enable the feature `scripts` of linkstead-server".to_owned())
}
