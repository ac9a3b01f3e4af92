//! Generates `docs/reference/config.md` and `docs/reference/errors.md` from the code. `UPDATE_EXPECT=1`
//! rewrites them.

use std::fmt::Write;
use std::path::PathBuf;

use base::{Blame, Retry};
use expect_test::expect_file;
use wire::code;

fn page(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference").join(name)
}

#[test]
fn config_page_matches_the_schema() {
    let head = "# Configuration\n\nConfiguration is TOML. In increasing precedence, the sources are the built-in \
         profile, files, includes, `[profile.NAME]`, the environment (`LINKSTEAD_LINKD__LISTEN`) and \
         `--set KEY=VALUE`. [A project's settings](project-settings.md) describes `linkstead.toml` and its \
         profiles. An unknown key is an error, which suggests a similar key if there is one. \
         Durations are written as `5s` or `200ms`, sizes as `64KiB`; see the [other accepted \
         forms](cli.md#forms-of-values).\n\n`linkstead check-config` \
         validates the configuration, with `--serve` for one process, and `linkstead print-config` prints the effective values. This page \
         is generated from the code.\n\n";
    let keys = node::config::reference(&node::config::schema_of::<cli::config::Config>());
    expect_file![page("config.md")].assert_eq(&format!("{head}{}\n", keys.trim_end()));
}

#[test]
fn errors_page_matches_the_registry() {
    let mut out = String::from(
        "# Errors\n\nAll wire protocols share one registry of error codes. When linkd closes a \
             connection, it first sends a ReportError with the code's number and name. A refused request \
             gets the code's result. Between nodes, a refusal carries the number. A game's own codes are \
             `module id << 32 | code`. This page is generated from the code.\n\n| name | number | result \
             | at fault | retry | cause | remedy |\n|---|---|---|---|---|---|---|\n",
    );
    for code in code::ALL {
        let blame = match code.blame {
            Blame::Client => "client",
            Blame::Peer => "peer",
            Blame::Us => "server",
        };
        let (name, number, result, retry) = (code.name, code.number, code.result(), code.retry);
        let (what, remedy) = (code.what, code.remedy);
        writeln!(out, "| {name} | {number} | {result} | {blame} | {retry} | {what} | {remedy} |").unwrap();
    }
    expect_file![page("errors.md")].assert_eq(&out);
}

/// The JavaScript client is a single file, so its code table is generated between two markers in it.
#[test]
fn the_codes_of_the_javascript_client_are_the_registry() {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../clients/js/linkstead.js");
    let client = std::fs::read_to_string(&path).unwrap();
    let (head, rest) = client.split_once("  // codes: begin").unwrap();
    let (first, rest) = rest.split_once('\n').unwrap();
    let (_, tail) = rest.split_once("  // codes: end\n").unwrap();
    let mut rows = String::new();
    for code in code::ALL {
        let blame = match code.blame {
            Blame::Client => "client",
            Blame::Peer => "peer",
            Blame::Us => "us",
        };
        let (retry, after_ms) = match code.retry {
            Retry::Never => ("never", 0),
            Retry::Now => ("now", 0),
            Retry::After(span) => ("after", span.as_millis()),
            Retry::Unknown => ("unknown", 0),
        };
        let (name, number, what, remedy) = (code.name, code.number, code.what, code.remedy);
        let words = serde_json::json!([what, remedy]).to_string();
        let words = words.trim_start_matches('[').trim_end_matches(']').replace("\",\"", "\", \"");
        writeln!(rows, "  code(\"{name}\", {number}, \"{blame}\", \"{retry}\", {after_ms}, {words}),")
            .unwrap();
    }
    expect_file![path].assert_eq(&format!("{head}  // codes: begin{first}\n{rows}  // codes: end\n{tail}"));
}

/// Ticket issuers in other languages test against the guide's vector, so it must be correct.
#[test]
fn guide_ticket_vector_is_correct() {
    use wire::ticket::{Expect, Hex, Keys, Signer, Ticket};
    let page = std::fs::read_to_string(page("authentication.md")).unwrap();
    let (_, vector) = page.split_once("```text\nprivate ").unwrap();
    let vector = format!("private {}", vector.split("```").next().unwrap());
    let value = |name: &str| {
        let line = vector.lines().find(|line| line.split_whitespace().next() == Some(name));
        line.unwrap().split_whitespace().nth(1).unwrap().to_owned()
    };
    let bytes = |name: &str| -> Vec<u8> {
        let text = value(name);
        (0..text.len()).step_by(2).map(|at| u8::from_str_radix(&text[at..at + 2], 16).unwrap()).collect()
    };
    let signer = Signer::new(7, &bytes("private").try_into().unwrap());
    assert!(signer.public().to_string().contains(&value("public")));
    let ticket = Ticket {
        kid: 7,
        issued: 1_800_000_000,
        not_before: 1_800_000_000,
        expires: 1_800_000_300,
        id: bytes("ticket-id").try_into().unwrap(),
        app_main: 3,
        audience: "isles".into(),
        account: base::Account::new("ann").unwrap(),
    };
    assert_eq!(ticket.sign(&signer).unwrap(), value("ticket"));
    let (app, audience) = (base::AppVersion(0), "isles");
    let expect = Expect { now_unix: 1_800_000_001, audience, app, account: None };
    let keys = Keys::new([signer.public()]).unwrap();
    assert_eq!(Ticket::verify(value("ticket").as_bytes(), &keys, expect), Ok(ticket));
    // The parts, put together by hand.
    let whole = [bytes("body"), bytes("signature")].concat();
    assert_eq!((Hex(&whole[28..44]).to_string(), whole.len()), (value("ticket-id"), 120));
    assert_eq!(base64url(&whole), value("ticket"));
}

fn base64url(bytes: &[u8]) -> String {
    const LETTERS: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    let bits = |at: usize| {
        (0..6).fold(0, |sum, bit| {
            let bit = at * 6 + bit;
            let set = bytes.get(bit / 8).is_some_and(|byte| byte & (0x80 >> (bit % 8)) != 0);
            sum * 2 + usize::from(set)
        })
    };
    (0..(bytes.len() * 8).div_ceil(6)).map(|at| char::from(LETTERS[bits(at)])).collect()
}
