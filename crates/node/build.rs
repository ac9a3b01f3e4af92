//! Generates the tonic stubs; the messages themselves are wire's.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let proto = std::env::var("DEP_LINKSTEAD_WIRE_PROTO")?;
    println!("cargo:rerun-if-changed={proto}");
    // The directory's server is service-manager's own: it says one message to many, encoded once.
    for (file, server) in [("admin", true), ("directory", false)] {
        let descriptors = protox::compile([format!("{proto}/{file}.proto")], [&proto])?;
        tonic_prost_build::configure()
            .bytes(".")
            .build_server(server)
            .extern_path(format!(".linkstead.{file}"), format!("::wire::{file}"))
            .emit_rerun_if_changed(false)
            .compile_fds(descriptors)?;
    }
    Ok(())
}
