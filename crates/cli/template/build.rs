//! Compiles the `.proto` file into Rust types, and into descriptors for the playground.

use std::{env, error::Error, fs, path::PathBuf};

use protox::file::{File, FileResolver, GoogleFileResolver};

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=proto");
    let mut compiler = protox::Compiler::with_file_resolver(Protos);
    compiler.include_source_info(true).include_imports(true);
    compiler.open_file("game.proto")?;
    let descriptors = PathBuf::from(env::var("OUT_DIR")?).join("descriptors.bin");
    fs::write(descriptors, compiler.encode_file_descriptor_set())?;
    prost_build::Config::new()
        // With a shape, any message can be a record or part of one.
        .type_attribute(".", "#[derive(linkstead::prelude::Shape)]")
        // A match must encode equal states alike, which a `HashMap` does not.
        .btree_map(["."])
        .compile_fds(compiler.file_descriptor_set())?;
    Ok(())
}

/// Reads the files of `proto/`, also with the byte order marks that Windows programs write.
struct Protos;

impl FileResolver for Protos {
    fn open_file(&self, name: &str) -> Result<File, protox::Error> {
        let path = PathBuf::from("proto").join(name);
        let bytes = fs::read(&path).unwrap_or_default();
        let utf16 = |unit: fn([u8; 2]) -> u16| {
            let units: Vec<_> = bytes.as_chunks().0.iter().copied().map(unit).collect();
            String::from_utf16_lossy(&units)
        };
        let text = match bytes[..] {
            [0xef, 0xbb, 0xbf, ..] => String::from_utf8_lossy(&bytes).into_owned(),
            [0xff, 0xfe, ..] => utf16(u16::from_le_bytes),
            [0xfe, 0xff, ..] => utf16(u16::from_be_bytes),
            _ if !path.exists() => return GoogleFileResolver::new().open_file(name),
            _ => return File::open(name, &path),
        };
        File::from_source(name, text.trim_start_matches('\u{feff}'))
    }
}
