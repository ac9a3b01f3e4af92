//! Writes a new set of fixtures: `generate-fixtures LINKSTEAD_BINARY OUTPUT_DIRECTORY`. With `--fair` in
//! place of the binary, it writes only the `fair-` fixtures.

use std::path::PathBuf;

use anyhow::{Result, bail};

#[tokio::main]
async fn main() -> Result<()> {
    let arguments: Vec<PathBuf> = std::env::args_os().skip(1).map(PathBuf::from).collect();
    let [linkstead, output] = arguments.as_slice() else {
        bail!("usage: generate-fixtures (LINKSTEAD_BINARY | --fair) OUTPUT_DIRECTORY");
    };
    if linkstead.as_os_str() == "--fair" {
        return linkstead_compat_tests::generate::fair(output).await;
    }
    linkstead_compat_tests::generate::all(linkstead, output).await
}
