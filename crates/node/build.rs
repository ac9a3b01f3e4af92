//! Generates the tonic stubs. The message types are in `wire`, except those of the health service.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let proto = std::env::var("DEP_LINKSTEAD_WIRE_PROTO")?;
    println!("cargo:rerun-if-changed={proto}");
    // The service manager has its own server, which encodes a message once for all subscribers.
    for (file, server) in [("admin", true), ("directory", false)] {
        let descriptors = protox::compile([format!("{proto}/{file}.proto")], [&proto])?;
        tonic_prost_build::configure()
            .bytes(".")
            .build_server(server)
            // It boxes the streams of replies.
            .generate_default_stubs(true)
            .extern_path(format!(".linkstead.{file}"), format!("::wire::{file}"))
            .emit_rerun_if_changed(false)
            .compile_fds(descriptors)?;
    }
    println!("cargo:rerun-if-changed=proto");
    let health = protox::compile(["proto/health.proto"], ["proto"])?;
    tonic_prost_build::configure().emit_rerun_if_changed(false).compile_fds(health)?;
    Ok(())
}
