//! Writes a new set of fixtures: `generate-fixtures LINKSTEAD_BINARY OUTPUT_DIRECTORY`.

use std::path::PathBuf;

use anyhow::{Result, bail};

#[tokio::main]
async fn main() -> Result<()> {
    let arguments: Vec<PathBuf> = std::env::args_os().skip(1).map(PathBuf::from).collect();
    let [linkstead, output] = arguments.as_slice() else {
        bail!("usage: generate-fixtures LINKSTEAD_BINARY OUTPUT_DIRECTORY");
    };
    linkstead_compat_tests::generate::all(linkstead, output).await
}
