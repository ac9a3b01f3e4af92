//! The watcher's builds of a tiny game, with the real cargo and without a cluster.

use std::fs;

use tempfile::TempDir;

use super::*;

const MANIFEST: &str = "[package]\nname = 'my-game'\nedition = '2024'\n\
                        [dependencies]\nrules.path = 'rules'\n[workspace]";

struct Game(TempDir);

impl Game {
    fn new() -> Self {
        let game = Self(TempDir::new().unwrap());
        game.write("Cargo.toml", MANIFEST);
        game.write("src/main.rs", "fn main() { println!(\"{}\", rules::IS_HARD); }");
        game.write("rules/Cargo.toml", "[package]\nname = 'rules'\nedition = '2024'\n[features]\nhard = []");
        game.write("rules/src/lib.rs", "pub const IS_HARD: bool = cfg!(feature = \"hard\");");
        game
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.0.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    async fn watch(&self, run_flags: &str, build_flags: &str) -> Watcher {
        let dir = self.0.path();
        let cargo = |flags| {
            let flags = format!("{flags} --offline --target-dir {}/target", dir.display());
            Cargo::new(dir.into(), "my-game", Path::new("debug/my-game"), &flags)
        };
        let program = cargo(run_flags).build().await.program.unwrap();
        Watcher::new(&program, Some(cargo(build_flags)), Ports::new(0), &[dir.join("linkstead.toml")], None)
            .unwrap()
    }
}

#[tokio::test]
async fn build_needs_the_features_of_cargo_run() {
    let game = Game::new();
    let mut watcher = game.watch("-F rules/hard", "").await;
    for _ in 0..2 {
        assert!(watcher.build().await.err().unwrap().cause.contains("--build-flags"));
    }
    drop(watcher);

    // Neither an early save nor a later change of the manifest is a mismatch.
    let mut watcher = game.watch("-F rules/hard", "-F rules/hard").await;
    game.write("src/main.rs", "fn main() {}");
    assert!(!watcher.build().await.unwrap().has_content_of(&watcher.version.program));
    game.write("Cargo.toml", &format!("{MANIFEST}\n[features]\ndefault = []"));
    watcher.build().await.unwrap();
}

#[tokio::test]
async fn save_of_an_included_file_outdates_the_config() {
    let game = Game::new();
    let mut watcher = game.watch("", "").await;
    game.write("linkstead.toml", "include = 'config/a.toml'");
    game.write("config/a.toml", "include = ['missing.toml', '../linkstead.toml']");
    watcher.build().await.unwrap();
    watcher.is_config_stale = false;

    game.write("config/missing.toml", "[game]");
    watcher.build().await.unwrap();
    assert!(watcher.is_config_stale);
}

#[tokio::test]
async fn source_that_every_build_changes_is_reported() {
    let game = Game::new();
    let script = r#"fn main() {
        println!("cargo::rerun-if-changed=missing");
        std::fs::write("src/stamp", std::fs::read_to_string("src/stamp").unwrap_or_default() + "x").unwrap();
    }"#;
    game.write("build.rs", script);

    let cause = game.watch("", "").await.build().await.err().unwrap().cause;
    assert!(cause.contains("src/stamp") && cause.contains("OUT_DIR"), "{cause}");
}

/// Otherwise each run of the build script would look like a save, and start another build.
#[tokio::test]
async fn generated_code_in_a_build_directory_is_no_source() {
    let game = Game::new();
    let script =
        r#"fn main() { std::fs::write(std::env::var("OUT_DIR").unwrap() + "/made.rs", "").unwrap(); }"#;
    game.write("build.rs", script);
    game.write("src/main.rs", r#"include!(concat!(env!("OUT_DIR"), "/made.rs")); fn main() {}"#);

    let dir = game.0.path();
    let flags =
        format!("--offline --target-dir {0}/target --config build.build-dir='{0}/parts'", dir.display());
    let build = Cargo::new(dir.into(), "my-game", Path::new("debug/my-game"), &flags).build().await;
    assert!(build.program.is_ok() && dir.join("parts").is_dir());

    let has = |name| build.sources.iter().any(|path| path.ends_with(name));
    assert!(has("main.rs") && !has("made.rs"), "{:?}", build.sources);
}
