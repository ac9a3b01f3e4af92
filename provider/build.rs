//! A module's contract has the name of its package. The engine's modules have `linkstead` in 1859de7, and a
//! gateway refuses a provider whose contract differs from that of a running one.

fn main() {
    println!("cargo:rustc-env=CARGO_PKG_NAME=linkstead");
    println!("cargo:rerun-if-changed=build.rs");
}
