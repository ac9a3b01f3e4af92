//! Tests of the ordinary spellings of values, and of the warnings about ambiguous ones.

use super::*;

fn set(setting: &str) -> Result<Loaded<Root>, Vec<Problem>> {
    let set = vec![setting.to_owned()];
    load(&Sources { set, presets: PRESETS.to_vec(), ..Sources::default() })
}

fn warnings(loaded: &Loaded<Root>) -> String {
    loaded.warnings().iter().map(|warning| format!("{warning}\n")).collect()
}

#[test]
fn ordinary_forms_mean_the_same_in_every_source() {
    for (key, plain, forms) in [
        ("node.service_manager", r#"["a:1"]"#, &["a:1", " a:1, ", "[a:1]"][..]),
        ("node.service_manager", r#"["a:1", "[::1]:2"]"#, &["a:1,[::1]:2", "a:1 [::1]:2", "[a:1, [::1]:2]"]),
        ("node.service_manager", r#"["127.0.0.1:1", "localhost:2"]"#, &[":1;LocalHost:2"]),
        ("node.service_manager", "[]", &[""]),
        ("linkd.ports", "[1, 2]", &["1,2", "1, 2"]),
        ("linkd.ports", "[1]", &["1"]),
        ("node.insecure", "true", &["True", "TRUE", "1", "yes", " On\r"]),
        ("node.insecure", "false", &["False", "0", "NO", "off"]),
        ("node.log.format", r#""json""#, &["JSON", " Json "]),
        ("node.ops", r#""127.0.0.1:7""#, &["localhost:7", "LOCALHOST:7", " 127.0.0.1:7\n"]),
        ("node.ops", r#""0.0.0.0:7""#, &[":7", "*:7"]),
        ("linkd.max_connections", "1000", &["1000", " 1_000 ", "01000"]),
        ("linkd.handshake", r#""5m""#, &["5MIN", "300S", " 5 Minutes "]),
        ("linkd.handshake", r#""0s""#, &["0"]),
        ("linkd.frame_max", "65536", &["64 kib", " 65_536 "]),
        ("node.cluster", r#""isles""#, &["isles\n"]),
    ] {
        let meant = set(&format!("{key}={plain}")).unwrap().config;
        for form in forms {
            let folder = Folder::new(&[("a.toml", &format!("{key} = {form:?}"))]);
            let variable = format!("{ENV_PREFIX}{}", key.replace('.', "__").to_uppercase());
            let env = Sources { env: pairs(&[(&variable, form)]), ..Sources::default() };
            for loaded in [set(&format!("{key}={form}")), load(&env), load(&folder.sources("a.toml"))] {
                let loaded = loaded.unwrap_or_else(|problems| panic!("{key}={form:?}: {problems:?}"));
                assert_eq!((&loaded.config, loaded.warnings()), (&meant, &[][..]), "{key}={form:?}");
            }
        }
    }
}

#[test]
fn typed_values_in_a_file_are_converted() {
    let text = "include = \"b.toml\"\n[node]\nid = 7\ninsecure = 1\nops = \"\"\nprofile = \"DEV\"\n\
                [linkd]\nports = 9\nmax_connections = 1e3\nsecret = \" s \"\n";
    let folder = Folder::new(&[("a.toml", text), ("b.toml", "node.service_manager = [\"a:1, b:2\"]")]);
    let Root { node, linkd, .. } = load(&folder.sources("a.toml")).unwrap().config;
    assert_eq!((node.id.as_str(), node.insecure, node.ops), ("7", true, None));
    assert_eq!((node.stop.propagation, node.service_manager.len()), (Time::secs(0), 2));
    assert_eq!((linkd.ports, linkd.max_connections, linkd.secret.expose()), (vec![9], 1_000, " s "));
}

#[test]
fn byte_order_marks_and_line_endings_are_accepted() {
    let text = "\u{feff}[node]\r\nhost = \"é\"\r\n";
    let utf16 = |bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect::<Vec<u8>>();
    let folder = Folder::new(&[]);
    for bytes in
        [text.into(), text.replace('\n', "").into(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)]
    {
        std::fs::write(folder.path("a.toml"), bytes).unwrap();
        assert_eq!(load::<Root>(&folder.sources("a.toml")).unwrap().config.node.host, "é");
    }
}

#[test]
fn windows_path_in_double_quotes_gets_a_remedy() {
    for path in [r"C:\Users\ann", r"D:\games"] {
        let folder = Folder::new(&[("a.toml", &format!("[node.tls]\ndir = \"{path}\"\n"))]);
        let problems = folder.problems(&folder.sources("a.toml"));
        assert!(problems.starts_with("a.toml:2: ") && problems.contains("single quotes"), "{problems}");
    }
}

#[test]
fn syntax_error_names_an_invisible_character() {
    let folder = Folder::new(&[("a.toml", "[node]\nid =\u{a0}\"a\"\n")]);
    let problems = folder.problems(&folder.sources("a.toml"));
    assert!(problems.starts_with("a.toml:2: ") && problems.contains("replace U+00A0"), "{problems}");
}

#[test]
fn impossible_values_are_refused_with_their_cause() {
    for (setting, cause) in [
        ("node.ops=7702", "has no host; use localhost:7702"),
        ("node.ops=http://127.0.0.1:7702", "is a URL"),
        ("node.ops=Gateway:7702", "\"Gateway:7702\" has no IP address"),
        ("node.ops=127.0.0.1", "has no port"),
        ("node.probes=:77920", "not a number up to 65535"),
        ("node.insecure=2", "expected a boolean"),
        ("node.log.format=XML", "unknown variant `XML`"),
        ("node.log_level=info", "did you mean node.log.level?"),
        ("linkd.handshake=5", "\"5\" is not a time"),
        ("linkd.max_connections=1.5", "floating point"),
        ("linkd.max_connections=1,000", "expected u32"),
    ] {
        let problems = set(setting).unwrap_err();
        assert!(problems.len() == 1 && problems[0].to_string().contains(cause), "{setting}: {problems:?}");
    }
}

#[test]
fn ambiguous_units_are_read_with_a_warning() {
    let loaded = set("linkd.handshake=5M").unwrap();
    assert_eq!(loaded.config.linkd.handshake, Time::secs(300));
    assert!(warnings(&loaded).contains("is read as minutes (5m)"), "{}", warnings(&loaded));
    let loaded = set("linkd.frame_max=64k").unwrap();
    assert_eq!(loaded.config.linkd.frame_max, Size(64_000));
    assert!(warnings(&loaded).contains("write KB or KiB"), "{}", warnings(&loaded));
    assert_eq!(warnings(&set("linkd.handshake=5MS").unwrap()), "");
}

#[test]
fn peer_that_cannot_be_dialled_is_a_warning() {
    let text = warnings(&set("node.service_manager=a:1,http://b:2").unwrap());
    assert!(text.contains("\"http://b:2\" is a URL") && text.lines().count() == 1, "{text}");
}

#[test]
fn misspelt_variables_warn_and_service_links_do_not() {
    let env = pairs(&[
        ("LINKSTEAD_LINKD_MAX_CONNECTIONS", "1"),
        ("LINKSTEAD_NODE__ID__", "a"),
        ("linkstead_node__id", "a"),
        ("LINKSTED_NODE__HOST", "a"),
        ("NODE__CLUSTER", "a"),
        ("LINKSTEAD_LOG_LEVEL", "warn"),
        ("LINKSTEAD_NODE_COLOUR", "red"),
        ("LINKSTEAD_NODE_PORT", "tcp://10.0.0.1:7710"),
        ("LINKSTEAD_LINKD_PORT_7710_TCP_ADDR", "10.0.0.1"),
        ("LINKSTEAD_LINKD_SERVICE_HOST", "10.0.0.1"),
        ("LINKSTEAD_LINKD_SERVICE_PORT_WS", "7711"),
        ("LINKSTEAD_LOCK", "off"),
        ("NODE_ID", "of another program"),
    ]);
    let loaded = load::<Root>(&Sources { env, ..Sources::default() }).unwrap();
    assert_eq!(loaded.config, Root::default());
    expect![[r#"
        environment LINKSTEAD_LINKD_MAX_CONNECTIONS: did you mean LINKSTEAD_LINKD__MAX_CONNECTIONS?
        environment LINKSTEAD_NODE__ID__: did you mean LINKSTEAD_NODE__ID?
        environment linkstead_node__id: did you mean LINKSTEAD_NODE__ID?
        environment LINKSTED_NODE__HOST: did you mean LINKSTEAD_NODE__HOST?
        environment NODE__CLUSTER: did you mean LINKSTEAD_NODE__CLUSTER?
        environment LINKSTEAD_LOG_LEVEL: did you mean LINKSTEAD_NODE__LOG__LEVEL?
        environment LINKSTEAD_NODE_COLOUR: two underscores separate the parts of a key
    "#]]
    .assert_eq(&warnings(&loaded).replace("this variable is not a setting and is ignored; ", ""));
}

#[test]
fn build_variable_is_not_a_misspelt_setting() {
    #[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
    #[serde(default)]
    struct Section {
        commit: String,
    }
    #[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
    #[serde(default)]
    struct Game {
        game: Section,
    }

    let env = pairs(&[("LINKSTEAD_COMMIT", "local"), ("LINKSTEAD_GAME_COMMIT", "local")]);
    let loaded = load::<Game>(&Sources { env, ..Sources::default() }).unwrap();
    let [warning] = loaded.warnings() else { panic!("{:?}", loaded.warnings()) };
    assert!(warning.to_string().contains("LINKSTEAD_GAME_COMMIT"), "{warning}");
}

#[test]
fn probe_address_is_printed_and_read_again() {
    let printed = print_config(&set("node.probes=:7792").unwrap().config).unwrap();
    let folder = Folder::new(&[("a.toml", &printed)]);
    assert_eq!(
        load::<Root>(&folder.sources("a.toml")).unwrap().config.node.probes,
        "0.0.0.0:7792".parse().ok()
    );
}
