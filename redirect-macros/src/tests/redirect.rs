//! Redirect methods: each error, and the generated code.

use expect_test::expect_file;

use super::{errors, with_lock};
use crate::lock::Lock;

/// The mistakes of one method.
fn method(text: &str) -> Vec<String> {
    errors("id = 7", &format!("impl Rank {{ {text} }}"))
}

fn one(text: &str) -> String {
    let found = method(text);
    assert_eq!(found.len(), 1, "{text}: {found:?}");
    found[0].clone()
}

/// Checks a valid signature under this attribute.
fn under(attribute: &str) -> Vec<String> {
    let route = if attribute.starts_with("redirect_to_server") { "ServerId" } else { "u32" };
    method(&format!(
        "#[{attribute}] async fn update(&self, cx: &Cx, at: {route}, n: u32) -> Result<u32> {{ x }}"
    ))
}

/// Checks this signature under a valid attribute.
fn signed(signature: &str) -> Vec<String> {
    method(&format!("#[redirect_hash] {signature} {{ x }}"))
}

#[test]
fn valid_methods_have_no_errors() {
    let right = [
        "redirect_hash",
        "redirect_hash()",
        "linkstead::redirect_hash",
        "redirect_hash(groups = 65536, serial = false, timeout_ms = 300000, version = 65535, version_min = 0, id = -3)",
        "redirect_all(groups = 1, timeout_ms = 1)",
        "redirect_to_server(or_other)",
    ];
    for attribute in right {
        assert_eq!(under(attribute), Vec::<String>::new(), "{attribute}");
    }
    let signatures = [
        "async fn a(&self, tx: &mut Tx, hash: u32) -> Result<()>",
        "async fn a(&self, _: &Cx, _: u32, #[default] r#type: Vec<u8>) -> linkstead::Result<Vec<u8>>",
        // Names that the generated code also uses.
        "async fn a(&self, cx: &Cx, route: u32, from: u32, module: u32, arguments: u32, packed: u32) -> Result<()>",
    ];
    for signature in signatures {
        assert_eq!(signed(signature), Vec::<String>::new(), "{signature}");
    }
}

#[test]
fn attribute_arguments_are_validated() {
    let cases = [
        (
            "redirect_to_server(groups = 8)",
            "`#[redirect_to_server]` is routed by server id and has no groups",
        ),
        ("redirect_hash(groups = 0)", "`groups` is 1 to 65536"),
        ("redirect_all(groups = 65537)", "`groups` is 1 to 65536"),
        (
            "redirect_all(serial = false)",
            "`serial` belongs to `#[redirect_hash]`; calls of `#[redirect_all]` overlap",
        ),
        (
            "redirect_to_server(serial = true)",
            "`serial` belongs to `#[redirect_hash]`; calls of `#[redirect_to_server]` overlap",
        ),
        ("redirect_hash(or_other)", "`or_other` belongs to `#[redirect_to_server]`"),
        (
            "redirect_hash(idempotent)",
            "`idempotent` only applies to transactions; take `tx: &mut Tx` or drop it",
        ),
        ("redirect_hash(timeout_ms = 0)", "`timeout_ms` is 1 to 300000"),
        ("redirect_hash(timeout_ms = 300001)", "`timeout_ms` is 1 to 300000"),
        ("redirect_hash(version = 65536)", "a version is 0 to 65535"),
        ("redirect_hash(version = 2, version_min = -1)", "a version is 0 to 65535"),
        ("redirect_hash(version = 2, version_min = 3)", "`version_min` 3 is newer than `version`"),
        ("redirect_hash(version_min = 1)", "`version_min` 1 is newer than `version`"),
        ("redirect_hash(8)", "write each argument with its name, such as `id = 7`"),
        ("redirect_hash(groups = \"8\")", "write a whole number that fits 32 bits, such as `7`"),
    ];
    for (attribute, text) in cases {
        assert_eq!(under(attribute), [text], "{attribute}");
    }
    let found = under("redirect_hash(group = 8)");
    assert!(found[0].contains("group") && found[0].contains("groups"), "{found:?}");
}

#[test]
fn signatures_are_validated() {
    let cases = [
        (
            "async fn a(&self, cx: &Cx, role: u64) -> Result<()>",
            "the first parameter after the context routes the call and must be a `u32`",
        ),
        (
            "async fn a(&self, tx: &mut Tx) -> Result<()>",
            "`a` has no routing parameter: the first one after the context must be a `u32`",
        ),
        (
            "async fn a(&self, cx: &Cx, hash: u32, (x, y): (u32, u32)) -> Result<()>",
            "arguments are encoded by name: give this one a plain name",
        ),
        (
            "async fn a(&self, cx: &Cx, hash: u32, name: &str) -> Result<()>",
            "arguments are sent to another provider: take this one by value",
        ),
        (
            "async fn a(&self, cx: &Cx, hash: u32, n: impl Into<u32>) -> Result<()>",
            "name the argument's type",
        ),
        (
            "async fn a(&self, cx: &Cx, #[default] hash: u32) -> Result<()>",
            "this parameter is required; `#[default]` is only for later ones",
        ),
        (
            "async fn a(&self, cx: &Cx, hash: u32)",
            "`a` returns nothing; a method returns `Result<T>` or `Result<()>`",
        ),
        ("async fn a(&self, cx: &Cx, hash: u32) -> u32", "a method returns `Result<T>` or `Result<()>`"),
        ("async fn a(&self, cx: &Cx, hash: u32) -> Result<&u8>", "a result is returned by value"),
        (
            "async fn a(&self, cx: &Cx, hash: u32) -> Result<u8, String>",
            "a method's error type is `linkstead::Error`: write `Result<T>`, and `Error::code(…)` for your own codes",
        ),
        // The same checks as for a handler.
        ("fn a(&self, cx: &Cx, hash: u32) -> Result<()>", "a method is an `async fn`"),
        (
            "async fn a<T>(&self, cx: &Cx, hash: u32, more: T) -> Result<()>",
            "a method has no generic parameters: its messages are one type each",
        ),
        (
            "async fn a(&mut self, cx: &Cx, hash: u32) -> Result<()>",
            "write `&self`: many sessions call one module at once; put mutable state behind a lock",
        ),
        (
            "async fn a(&self, hash: u32, at: u32) -> Result<()>",
            "the first parameter after `&self` is `cx: &Cx`, or `tx: &mut Tx` for a transaction",
        ),
    ];
    for (signature, text) in cases {
        assert_eq!(signed(signature), [text], "{signature}");
    }
    let server = one("#[redirect_to_server] async fn a(&self, cx: &Cx, server: u32) -> Result<()> { x }");
    assert_eq!(server, "the first parameter after the context routes the call and must be a `ServerId`");
}

#[test]
fn ids_are_given_once_among_handlers_and_methods() {
    let found = method(
        "#[handler(id = 3)] async fn say(&self, cx: &Cx, req: Say) -> Result<()> { x }
         #[redirect_hash(id = 3)] async fn count(&self, cx: &Cx, hash: u32) -> Result<()> { x }
         #[redirect_all(id = 4)] async fn sum(&self, cx: &Cx, group: u32) -> Result<()> { x }
         #[redirect_to_server(id = 4)] async fn name(&self, cx: &Cx, server: ServerId) -> Result<()> { x }",
    );
    let expected =
        ["id 3 is already used by `say` in this module", "id 4 is already used by `sum` in this module"];
    assert_eq!(found, expected);
    let twice = one("#[handler] #[redirect_all] async fn a(&self, cx: &Cx, group: u32) -> Result<()> { x }");
    assert_eq!(twice, "a function is one handler or one hook; write a second function");
}

/// Holds: Z-42.
#[test]
fn the_lock_covers_methods_too() {
    let block =
        "impl Rank { #[redirect_hash] async fn count(&self, cx: &Cx, hash: u32) -> Result<()> { x } }";
    assert!(with_lock("id = 7", block, Some("Rank.count 7:5\n")).is_empty());
    let found = with_lock("id = 7", block, Some("Rank.number 7:5\n"));
    assert!(found[0].starts_with("`Rank.count` is not listed in protocols.lock"), "{found:?}");
    assert!(
        found[1].starts_with("`Rank.number` is listed in protocols.lock but no longer defined"),
        "{found:?}"
    );
    let out = crate::expanded(
        "id = 7".parse().unwrap(),
        block.parse().unwrap(),
        &Lock::test(Some("Rank.count 7:5\n")),
    );
    // The number is the hash of the name, which the compiler compares.
    assert!(out.to_string().contains("`Rank.count` is 7:5 in protocols.lock and another id here"), "{out}");
}

/// Snapshot of the code generated for methods; change it only deliberately.
///
/// Holds: Z-42.
#[test]
fn generated_method_code_matches_snapshot() {
    let block = "impl Rank {
        /// Counts.
        #[redirect_hash(groups = 8, serial = false, version = 2, version_min = 1, timeout_ms = 50)]
        async fn count(&self, tx: &mut Tx, hash: u32, more: u64, #[default] why: String) -> Result<u64> { Ok(more) }
        #[redirect_all]
        async fn sum(&self, cx: &Cx, _group: u32) -> Result<u64> { Ok(0) }
        #[redirect_to_server(or_other)]
        pub async fn name(&self, cx: &Cx, _: ServerId) -> Result<()> { Ok(()) }
    }";
    let out = crate::expanded("id = 7".parse().unwrap(), block.parse().unwrap(), &Lock::test(None));
    let file: syn::File = syn::parse2(out).unwrap();
    expect_file!["methods.txt"].assert_eq(&prettyplease::unparse(&file));
}
