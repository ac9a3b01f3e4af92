//! `protocols.lock`: one sorted line per protocol, `Module.name module:protocol`. It turns a rename or a
//! changed id into a compile error instead of a client that gets no reply.

use std::path::{Path, PathBuf};

use proc_macro2::TokenStream;
use quote::quote_spanned;
use syn::Error;

use crate::parse::Block;

const FILE: &str = "protocols.lock";
/// `off` skips the check, so that the file can be regenerated.
const SWITCH: &str = "LINKSTEAD_LOCK";
/// PowerShell and cmd cannot set a variable for one command.
const REMEDY: &str = if cfg!(windows) {
    "if this is intended, delete the file and run `cargo run -- protocols --out protocols.lock`"
} else {
    "if this is intended, run `LINKSTEAD_LOCK=off cargo run -- protocols --out protocols.lock`"
};

/// The file as found.
pub struct Lock {
    pub path: Option<PathBuf>,
    /// The text, or why it is unreadable. `None` turns the check off.
    text: Option<Result<String, String>>,
}

impl Lock {
    /// Reads the file next to the compiled package's `Cargo.toml`. Nothing is checked if it is absent.
    pub fn of_package() -> Self {
        let folder = std::env::var_os("CARGO_MANIFEST_DIR").map(PathBuf::from);
        let off = std::env::var(SWITCH).is_ok_and(|value| value == "off");
        Self::in_folder(folder.as_deref(), off)
    }

    pub fn in_folder(folder: Option<&Path>, off: bool) -> Self {
        // A broken link is present, and unreadable.
        let path = folder.map(|folder| folder.join(FILE)).filter(|path| path.symlink_metadata().is_ok());
        let text = path.as_deref().filter(|_| !off).map(read);
        Self { path, text }
    }

    #[cfg(test)]
    pub fn test(text: Option<&str>) -> Self {
        Self { path: None, text: text.map(|text| Ok(text.to_owned())) }
    }

    /// Checks the names and returns assertions for the ids, because only the generated code can hash names.
    pub fn check(&self, block: &Block) -> Result<TokenStream, Error> {
        let Some(text) = &self.text else { return Ok(TokenStream::new()) };
        let text = text.as_ref().map_err(|why| {
            Error::new(block.id_span(), format!("failed to read {FILE}: {why}; restore it, or delete it"))
        })?;

        let id = block.id();
        let mut asserts = TokenStream::new();
        let mut error: Option<Error> = None;
        let mut complain = |new: Error| match &mut error {
            Some(first) => first.combine(new),
            None => error = Some(new),
        };
        let known = crate::expand::protocols(block);
        for protocol in &known {
            let (name, value) = (&protocol.name, &protocol.id);
            let Some(locked) = locked(text, name) else {
                complain(Error::new(protocol.span, format!("`{name}` is not listed in {FILE}; {REMEDY}")));
                continue;
            };
            let message =
                format!("`{name}` is {}:{} in {FILE} and another id here; {REMEDY}", locked.0, locked.1);
            let (module, number) = locked;
            asserts.extend(quote_spanned! {protocol.span=>
                const _: () = ::core::assert!(#id == #module && #value == #number, #message);
            });
        }
        let prefix = format!("{}.", block.name);
        for name in text.lines().filter_map(|line| line.split_whitespace().next()) {
            let ours = name.strip_prefix(&prefix).is_some_and(|rest| !rest.contains('.'));
            if ours && !known.iter().any(|protocol| protocol.name == name) {
                let text = format!(
                    "`{name}` is listed in {FILE} but no longer defined; clients may still send it; {REMEDY}"
                );
                complain(Error::new(block.id_span(), text));
            }
        }
        error.map_or(Ok(asserts), Err)
    }
}

/// Reads UTF-8, or the UTF-16 that `>` writes in Windows PowerShell. With `base::text`, every game would compile that crate
/// a second time, for the compiler.
fn read(path: &Path) -> Result<String, String> {
    let bytes = std::fs::read(path).map_err(|error| error.to_string())?;
    let utf16 = |unit: fn([u8; 2]) -> u16| match bytes.as_chunks() {
        (pairs, []) => String::from_utf16(&pairs.iter().copied().map(unit).collect::<Vec<_>>()).ok(),
        _ => None,
    };
    let text = match bytes[..] {
        [0xff, 0xfe, ..] => utf16(u16::from_le_bytes),
        [0xfe, 0xff, ..] => utf16(u16::from_be_bytes),
        _ => str::from_utf8(&bytes).ok().map(str::to_owned),
    };

    // UTF-16 without its mark is valid UTF-8, in which no name would match.
    let text = text.filter(|text| !text.contains('\0')).ok_or("it is not UTF-8 text")?;
    Ok(text.replace('\u{feff}', ""))
}

/// Module and protocol id of `name`.
fn locked(text: &str, name: &str) -> Option<(i32, i32)> {
    let mut lines = text.lines().filter_map(|line| line.split_once(' '));
    let (_, ids) = lines.find(|(word, _)| *word == name)?;
    let (module, protocol) = ids.trim().split_once(':')?;
    Some((module.parse().ok()?, protocol.parse().ok()?))
}
