//! Generates Rust code from `proto/village.proto`, and descriptors for clients in other languages. Does not
//! need `protoc`.

use std::path::PathBuf;

use prost::Message;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=proto");
    let descriptors = protox::compile(["proto/village.proto"], ["proto"])?;
    let out = PathBuf::from(std::env::var("OUT_DIR")?);
    std::fs::write(out.join("village.bin"), descriptors.encode_to_vec())?;
    prost_build::Config::new()
        .btree_map(["."])
        .type_attribute("Garden", "#[derive(linkstead::prelude::Shape)]")
        .compile_fds(descriptors)?;
    Ok(())
}
