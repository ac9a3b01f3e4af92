//! `linkstead store export` and `import` preserve a game's records from a directory through two databases and
//! back.

use std::collections::BTreeMap;
use std::path::Path;

use bazaar::audit::audit;
use servers::{Kind, Server};
use store::{Options, dump};
use tables::Local;

use crate::process::{Process, example_dev, output};

fn said(args: &[&str]) -> (i32, String) {
    let (code, out, err) = output(args);
    (code, format!("{out}{err}"))
}

fn run(args: &[&str]) -> String {
    let (code, text) = said(args);
    assert_eq!(code, 0, "{args:?}: {text}");
    text
}

/// Reads the records, schema and commit positions. Skips fencing tokens, which a database stores for every
/// node and other stores only where raised.
fn held(file: &Path) -> BTreeMap<Vec<u8>, Vec<u8>> {
    let mut all = BTreeMap::new();
    dump::read(file, |key, value| {
        if !key.starts_with(b"f") {
            // The schema revision is local to each store.
            let from = if key == b"s" { 8 } else { 0 };
            all.insert(key.to_vec(), value[from..].to_vec());
        }
        Ok(())
    })
    .unwrap();
    all
}

/// Plays a game into a data directory.
fn played(dir: &Path) {
    let dir = dir.to_str().unwrap();
    let mut dev =
        Process::spawn(example_dev("bazaar", &["--data-dir", dir, "--bots", "20", "--seconds", "1"]));
    assert!(dev.end().success(), "{:#?}", dev.seen);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_go_from_one_storage_to_the_next() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).to_str().unwrap().to_owned();
    played(&dir.path().join("sled"));
    let servers = [Kind::Postgres, Kind::selected().pop().unwrap()].map(|kind| Server::start(kind).unwrap());
    let urls = servers.each_ref().map(|server| server.create("game").unwrap());
    run(&["store", "export", &path("sled"), &path("0")]);
    let first = held(&dir.path().join("0"));
    assert!(first.keys().filter(|key| key[0] == b'r').count() > 50 && first.contains_key(&b"s"[..]));
    for (at, url) in urls.iter().enumerate() {
        let (before, after) = (path(&at.to_string()), path(&(at + 1).to_string()));
        let imported = run(&["store", "import", &before, url]);
        assert!(imported.starts_with("imported: store "), "{imported}");
        run(&["store", "export", url, &after]);
        let (now, len) = (held(&dir.path().join((at + 1).to_string())), first.len());
        let other = first.iter().find(|(key, value)| now.get(*key) != Some(*value));
        assert!(now.len() == len && other.is_none(), "{url}: {} of {len}, {other:?}", now.len());
        // A non-empty database refuses an import.
        let (code, text) = said(&["store", "import", &before, url]);
        assert!(
            code == 2 && text.contains("it already contains records; import into an empty database"),
            "{code}: {text}"
        );
        assert!(!text.contains("misconfigured"), "{text}");
    }
    run(&["store", "import", &path("2"), &path("redb"), "--kind", "redb"]);
    let opened = store::open(&dir.path().join("redb"), store::Kind::Redb, &Options::default()).unwrap();
    let books = audit(&Local::new(&opened).unwrap()).await.unwrap();
    assert!(books.accounts == 20 && books.wrong.is_empty(), "{books:?}");
}

#[test]
fn invalid_store_location_is_explained() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).to_str().unwrap().to_owned();
    let cases: [(&[&str], i32, &str); 9] = [
        (&["export", "http://db/game"], 2, "a database begins with postgres:// or mysql://"),
        (&["export", "postgres://game@127.0.0.1:1/game"], 1, "is unreachable"),
        (&["export", "mysql://game@127.0.0.1:1/game"], 1, "is unreachable"),
        (&["export", "http://game:plum@db/game"], 2, "cannot use http://game@db/game"),
        (&["export", "host=db password=plum"], 2, "a database begins with"),
        (&["export", "mysql://game:a/plum@db/game?colour=blue"], 2, "parameter `colour`"),
        (&["import", "postgres://game:plum@db/game"], 2, "expected a path"),
        (&["export", &path("nothing")], 2, "holds no store"),
        (&["export", "postgres://g@127.0.0.1:1/g", "--password-file", "/nowhere"], 2, "/nowhere"),
    ];
    for (args, wanted, words) in cases {
        let file = path("file");
        let all = [&["store"][..], args, &[&file]].concat();
        let (code, text) = said(&all);
        assert!(code == wanted && text.contains(words), "{args:?}: {code}: {text}");
        assert!(!Path::new(&file).exists() && !text.contains("plum"), "{text}");
    }
}

#[test]
fn records_and_exports_are_private() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).to_str().unwrap().to_owned();
    let assert_private = |name: &str| {
        let mode = platform::files::mode(&std::fs::metadata(path(name)).unwrap());
        assert!(mode.is_none_or(|mode| mode & 0o077 == 0), "{name}: {mode:?}");
    };

    played(&dir.path().join("sled"));
    run(&["store", "export", &path("sled"), &path("copy")]);
    run(&["store", "import", &path("copy"), &path("redb"), "--kind", "redb"]);
    ["sled", "sled/sled", "sled/JOURNAL", "copy", "redb", "redb/records.redb"]
        .into_iter()
        .for_each(assert_private);

    // As earlier releases have left it.
    platform::files::set_mode(path("redb/records.redb").as_ref(), 0o644).unwrap();
    run(&["store", "verify", &path("redb")]);
    assert_private("redb/records.redb");
}
