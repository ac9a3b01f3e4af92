//! A package has one integration test binary, because each further one links the framework again.

use cargo_metadata::MetadataCommand;
use tidy::repo;

/// The binaries that need a process or features of their own. The module doc of each gives the reason.
const SEPARATE: &[&str] = &["eviction", "libfuzzer", "loom", "tracing", "unscraped"];

#[test]
fn each_package_has_one_integration_test_binary() -> anyhow::Result<()> {
    let metadata = MetadataCommand::new().current_dir(repo::root()).no_deps().exec()?;
    for package in metadata.workspace_packages() {
        let tests = package.targets.iter().filter(|target| target.is_test() && target.test);
        let names: Vec<_> =
            tests.map(|target| target.name.as_str()).filter(|name| !SEPARATE.contains(name)).collect();
        assert!(
            names.len() <= 1,
            "{} has the test binaries {names:?}; make them modules of one",
            package.name
        );
    }
    Ok(())
}
