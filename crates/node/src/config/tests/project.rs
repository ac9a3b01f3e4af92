//! Tests of a project's file: the profile of each kind of command, and the files that `--config` adds.

use super::*;

use CommandKind::{Development, Production, Tool};

const PROJECT: &str = "linkd.max_connections = 1\nnode.id = 'shared'\n\
                       [profile.development]\nlinkd.secret = 'weak'\n\
                       [profile.production]\nnode.cluster = 'live'\nlinkd.max_connections = 2\n";
/// A file of the release 1859de7, which only `dev` read by default.
const WITHOUT_PROFILES: &str = "linkd.secret = 'weak'\n";

impl Folder {
    fn project(&self, kind: CommandKind, named: &[&str], profile: Option<&str>) -> Sources {
        Sources {
            kind: Some(kind),
            project: Some(self.path("linkstead.toml")),
            files: named.iter().map(|name| self.path(name)).collect(),
            profile: profile.map(str::to_owned),
            presets: PRESETS.to_vec(),
            ..Sources::default()
        }
    }

    /// Returns the ID, whether the cluster is production's, the limit and the secret.
    fn values(&self, kind: CommandKind, named: &[&str], profile: Option<&str>) -> String {
        let Root { node, linkd, .. } = load(&self.project(kind, named, profile)).unwrap().config;
        format!(
            "{} {} {} {:?}",
            node.id,
            node.cluster == "live",
            linkd.max_connections,
            linkd.secret.expose()
        )
    }
}

#[test]
fn each_kind_of_command_gets_only_its_profile() {
    let folder = Folder::new(&[("linkstead.toml", PROJECT)]);

    assert_eq!(folder.values(Development, &[], None), r#"shared false 1 "weak""#);
    assert_eq!(folder.values(Production, &[], None), r#"shared true 2 """#);
    assert_eq!(folder.values(Production, &[], Some("low-latency")), r#"shared true 2 """#);
    assert_eq!(folder.values(Tool, &[], None), r#"shared true 2 """#);
    assert_eq!(folder.values(Tool, &[], Some("development")), r#"shared false 1 "weak""#);
}

#[test]
fn profile_of_the_other_kind_is_refused() {
    let folder = Folder::new(&[("linkstead.toml", PROJECT), ("a.toml", "node.profile = 'Production'")]);

    let by_variable = Sources {
        env: pairs(&[("LINKSTEAD_NODE__PROFILE", "development")]),
        ..folder.project(Production, &[], None)
    };
    for sources in [
        folder.project(Development, &[], Some("production")),
        folder.project(Development, &["a.toml"], None),
        folder.project(Production, &[], Some("development")),
        by_variable,
    ] {
        let problems = folder.problems(&sources);
        assert!(problems.contains("node.profile: refused the profile"), "{problems}");
    }
}

/// A staging server's own database must win over production's, with or without an include.
#[test]
fn named_file_wins_over_the_projects_profile() {
    let folder = Folder::new(&[
        ("linkstead.toml", PROJECT),
        ("a.toml", "node.cluster = 'staging'"),
        ("b.toml", "include = 'linkstead.toml'\nnode.cluster = 'staging'"),
    ]);

    for named in [&["a.toml"][..], &["b.toml"], &["linkstead.toml", "a.toml"]] {
        assert_eq!(folder.values(Production, named, None), r#"shared false 2 """#, "{named:?}");
    }
}

#[test]
fn further_profile_must_choose_whether_it_inherits() {
    let profiles = "[profile.unsure]\n[profile.node]\ninherits = true\n[profile.staging]\ninherits = false\n";
    let folder = Folder::new(&[("linkstead.toml", &format!("{PROJECT}{profiles}"))]);

    assert_eq!(folder.values(Production, &[], Some("node")), r#"shared true 2 """#);
    assert_eq!(folder.values(Production, &[], Some("staging")), r#"shared false 1 """#);
    assert_eq!(
        load::<Root>(&folder.project(Production, &[], Some("staging"))).unwrap().config.node.cluster,
        "staging"
    );
    assert_eq!(folder.values(Development, &[], Some("node")), r#"shared false 1 "weak""#);
    assert_eq!(folder.values(Development, &[], Some("unsure")), r#"shared false 1 "weak""#);

    let problems = folder.problems(&folder.project(Production, &[], Some("unsure")));
    assert!(problems.contains("add `inherits = true`"), "{problems}");
}

/// An empty `[profile.production]` has the default directory, which a staging server must not get.
#[test]
fn empty_production_also_needs_that_choice() {
    let folder = Folder::new(&[("linkstead.toml", "[profile.production]\n[profile.unsure]\n")]);

    let problems = folder.problems(&folder.project(Production, &[], Some("unsure")));
    assert!(problems.starts_with("--profile unsure: ") && problems.contains("add `inherits"), "{problems}");
}

#[test]
fn file_without_production_is_never_added_to_another() {
    let folder = Folder::new(&[("linkstead.toml", WITHOUT_PROFILES), ("a.toml", "node.id = 'a'")]);

    for sources in [
        folder.project(Production, &[], None),
        folder.project(Production, &["a.toml"], None),
        folder.project(Development, &["a.toml"], None),
    ] {
        let problems = folder.problems(&sources);
        assert!(problems.starts_with("linkstead.toml: has no [profile.production]"), "{problems}");
    }
}

#[test]
fn file_without_production_works_where_it_is_named() {
    let folder =
        Folder::new(&[("linkstead.toml", WITHOUT_PROFILES), ("a.toml", "include = './linkstead.toml'")]);

    for (kind, named) in
        [(Development, &[][..]), (Tool, &[]), (Production, &["linkstead.toml"]), (Production, &["a.toml"])]
    {
        assert_eq!(folder.values(kind, named, None), r#" false 50000 "weak""#, "{kind:?} {named:?}");
    }
}

#[test]
fn secret_outside_the_profiles_is_refused() {
    let folder = Folder::new(&[("linkstead.toml", &format!("{WITHOUT_PROFILES}[profile.production]\n"))]);

    for kind in [Development, Production, Tool] {
        let problems = folder.problems(&folder.project(kind, &[], None));
        assert!(problems.starts_with("linkstead.toml:1: linkd.secret: development and"), "{problems}");
        assert!(!problems.contains("weak"), "{problems}");
    }
}
