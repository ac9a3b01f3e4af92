//! Stands in for cargo in the builds of `dev --watch` under Wine, which cannot wait for a Linux program. It
//! compiles nothing: it puts `target/next.exe` in place as cargo would, by removing and linking.

use std::path::Path;
use std::time::Duration;
use std::{env, fs, io, thread};

const ARTIFACT: &str = "target/debug/build/my-game/0123456789abcdef/out/my_game.exe";
const PROGRAM: &str = "target/debug/my-game.exe";
const NEXT: &str = "target/next.exe";

fn main() -> io::Result<()> {
    if !env::args().collect::<Vec<_>>().ends_with(&["--bin".to_owned(), "my-game".to_owned()]) {
        return Err(io::Error::other("the arguments do not end with `--bin my-game`"));
    }

    while Path::new("target/compiling").exists() {
        // Sleep: the script removes that file when its compiler has finished.
        thread::sleep(Duration::from_millis(50));
    }

    if Path::new(NEXT).exists() {
        fs::remove_file(ARTIFACT)?;
        fs::rename(NEXT, ARTIFACT)?;
        fs::remove_file(PROGRAM)?;
        fs::hard_link(ARTIFACT, PROGRAM)?;
    }

    let dir = env::current_dir()?;
    let manifest = dir.join("Cargo.toml");
    let program = dir.join(PROGRAM);
    println!(r#"{{"package_id":"path+file:","manifest_path":{manifest:?},"executable":{program:?}}}"#);
    Ok(())
}
