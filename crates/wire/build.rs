//! Compiles the `.proto` files with protox: no `protoc` is needed to build.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=proto");
    // Reaches the build scripts of dependent packages as `DEP_LINKSTEAD_WIRE_PROTO`.
    println!("cargo::metadata=proto={}/proto", std::env::var("CARGO_MANIFEST_DIR")?);
    let mut files: Vec<_> =
        std::fs::read_dir("proto")?.map(|entry| entry.map(|e| e.path())).collect::<Result<_, _>>()?;
    files.sort();
    let descriptors = protox::compile(&files, ["proto"])?;
    // These hold secrets, so they have a `Debug` that omits them.
    let hidden = [
        "linkstead.link.Authenticate",
        "linkstead.login.Credential",
        "linkstead.login.EarlyAttach",
        "linkstead.login.Issued",
        "linkstead.session.LoginResult",
        "linkstead.session.Resume",
        "linkstead.session.Sync",
    ];
    prost_build::Config::new()
        .bytes(["."])
        .skip_debug(hidden)
        .type_attribute(".linkstead.login", "#[non_exhaustive]")
        .type_attribute(".linkstead.link.KickOptions", "#[non_exhaustive]")
        .type_attribute(".linkstead.hello.HelloOptions", "#[doc(hidden)]")
        .type_attribute(".linkstead.cache.Listing", "#[doc(hidden)]")
        .type_attribute(".linkstead.link.Ban", "#[non_exhaustive]")
        .compile_fds(descriptors)?;
    Ok(())
}
