//! Generates Rust code from `proto/skirmish.proto`, and descriptors for clients in other languages. Does not
//! need `protoc`.

use std::path::PathBuf;

use prost::Message;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=proto");
    let descriptors = protox::compile(["proto/skirmish.proto"], ["proto"])?;
    let out = PathBuf::from(std::env::var("OUT_DIR")?);
    std::fs::write(out.join("skirmish.bin"), descriptors.encode_to_vec())?;
    prost_build::Config::new()
        .type_attribute(".skirmish.Host", "#[non_exhaustive]")
        .type_attribute(".skirmish.GetHost", "#[non_exhaustive]")
        .compile_fds(descriptors)?;
    Ok(())
}
