//! Generates Rust code from `proto/bazaar.proto`, and descriptors for clients in other languages. Does not
//! need `protoc`.

use std::path::PathBuf;

use prost::Message;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=proto");
    // A module's contract includes its package name, and must match that of providers from before the rename.
    println!("cargo:rustc-env=CARGO_PKG_NAME=bazaar");
    let descriptors = protox::compile(["proto/bazaar.proto"], ["proto"])?;
    let out = PathBuf::from(std::env::var("OUT_DIR")?);
    std::fs::write(out.join("bazaar.bin"), descriptors.encode_to_vec())?;
    prost_build::Config::new().btree_map(["."]).compile_fds(descriptors)?;
    Ok(())
}
