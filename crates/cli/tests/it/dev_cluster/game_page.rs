//! A game's own page, as `dev` and `linkstead web` serve it.

use std::fs;
use std::path::Path;

use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::dev::{DEV, game};
use crate::process::{Process, addr_after, linkstead, output};

/// Returns the address in the line that announces the page.
fn page_addr(server: &mut Process) -> String {
    let line = server.wait_for("page:");
    line.split_once("http://").unwrap().1.trim_end().strip_suffix("/web/").unwrap().to_owned()
}

/// Returns the status, the head and the body.
async fn get(addr: &str, path: &str) -> (u16, String, String) {
    let mut stream = net::Tcp::dial(addr).await.unwrap();
    let request = format!("GET {path} HTTP/1.1\r\nHost: {addr}\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();

    let mut text = String::new();
    stream.read_to_string(&mut text).await.unwrap();
    let (head, body) = text.split_once("\r\n\r\n").unwrap();
    (head.split(' ').nth(1).unwrap().parse().unwrap(), head.to_owned(), body.to_owned())
}

fn write(dir: &Path, name: &str, bytes: impl AsRef<[u8]>) {
    node::out_file::write(&dir.join(name), bytes.as_ref()).unwrap();
}

#[tokio::test]
async fn dev_serves_current_files_the_client_and_types() {
    let dir = tempfile::tempdir().unwrap();
    write(dir.path(), "web/index.html", "first");
    let mut dev = Process::spawn(game("bazaar", dir.path(), &DEV));
    let addr = page_addr(&mut dev);

    let (_, head, body) = get(&addr, "/web/?bob").await;
    assert_eq!(body, "first");
    assert!(head.contains("text/html; charset=utf-8") && head.contains("no-cache"), "{head}");
    assert!(!head.contains("default-src") && head.contains("resource-policy: same-origin"), "{head}");
    assert!(get(&addr, "/").await.1.contains("default-src 'none'"), "the playground keeps its policy");
    assert!(get(&addr, "/web/linkstead.js").await.2.contains("export function connect"));
    assert!(get(&addr, "/web/game.js").await.2.contains("Bank"));

    for (name, path, kind) in [
        ("web/index.html", "/web/", "text/html"),
        ("web/linkstead.js", "/web/linkstead.js", "text/javascript"),
        ("web/a b/图.WASM", "/web/a%20b/%E5%9B%BE.WASM", "application/wasm"),
    ] {
        write(dir.path(), name, "second");
        let (_, head, body) = get(&addr, path).await;
        assert!(body == "second" && head.contains(kind), "{path}: {head}");
    }

    write(dir.path(), "web/redirected.js", b"\xff\xfe1\0");
    assert_eq!(get(&addr, "/web/redirected.js").await.2, "1");

    write(dir.path(), "web/gateways.json", r#"["ws://127.0.0.1:7711", "wss://play.example"]"#);
    let [own, other]: [String; 2] = serde_json::from_str(&get(&addr, "/web/gateways.json").await.2).unwrap();
    assert!(!own.ends_with(":7711") && other == "wss://play.example", "{own} {other}");
    net::Tcp::dial(own.strip_prefix("ws://").unwrap()).await.unwrap();
}

/// The tutorial's page has its gateway in a script, and the example's page gets it from the game's own routes.
#[tokio::test]
async fn pages_name_the_ports_in_use() {
    let dir = tempfile::tempdir().unwrap();
    write(dir.path(), "web/app.js", "ws://127.0.0.1:7711 http://127.0.0.1:7760 http://127.0.0.1:7780");
    let mut dev = Process::spawn(game("village", dir.path(), &DEV));
    let routes = addr_after(&dev.wait_for("modules of "), "http ");
    let page = page_addr(&mut dev);

    let [gateway]: [String; 1] = serde_json::from_str(&get(&routes, "/gateways.json").await.2).unwrap();
    assert!(!gateway.ends_with(":7711"), "{gateway}");
    assert_eq!(get(&page, "/web/app.js").await.2, format!("{gateway} http://{routes} http://{page}"));
}

#[tokio::test]
async fn web_serves_only_visible_files_of_its_directory() {
    let dir = tempfile::tempdir().unwrap();
    for name in ["secret", "page/.env", "page/.git/config", "page/a b/index.html"] {
        write(dir.path(), name, "content");
    }
    let page = dir.path().join("page");
    let args = ["web", page.to_str().unwrap(), "--web", "127.0.0.1:0"];
    let mut web = Process::spawn(linkstead(&args));
    let addr = page_addr(&mut web);

    for (path, target) in [("/", "/web/"), ("/web?bob", "/web/?bob"), ("/web/a%20b", "/web/a%20b/")] {
        let (_, head, _) = get(&addr, path).await;
        assert!(head.lines().any(|line| line == format!("location: {target}")), "{path}: {head}");
    }
    assert_eq!(get(&addr, "/web/a%20b/").await.2, "content");
    assert_eq!(get(&addr, "/web/missing.js").await.0, 404);
    assert!(servers::cluster::get(&addr, "/web/a%20b/").await.unwrap().0.contains(" 403 "), "another Host");

    let absolute = dir.path().join("secret").display().to_string().replace('\\', "/");
    for name in [
        "../secret",
        "%2e%2e%2fsecret",
        "a%5c..%5c..%5csecret",
        "C:/secret",
        ".env",
        ".git/config",
        &absolute,
    ] {
        assert_eq!(get(&addr, &format!("/web/{name}")).await.0, 403, "{name}");
    }

    drop(web);
    fs::remove_dir_all(&page).unwrap();
    let (code, _, err) = output(&args);
    assert!(code == 2 && err.contains("is not a directory"), "{code}: {err}");
}
