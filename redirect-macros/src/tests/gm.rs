//! The errors of `#[gm_function]`.

use super::errors;

const SIGNATURE: &str = "(&self, cx: &Cx, mail: Mail) -> Result<()>";
const ARGS: &str = r#"id = "mail.send", risk = "write""#;

fn only_error(args: &str, signature: &str) -> String {
    let found =
        errors("id = 7", &format!("impl Post {{ #[gm_function({args})] async fn send{signature} {{ x }} }}"));
    assert_eq!(found.len(), 1, "{args} {signature}: {found:?}");
    found.concat()
}

#[test]
fn bad_arguments_give_the_remedy() {
    let long = format!(r#"id = "{}", risk = "read""#, "a".repeat(65));
    for (args, words) in [
        (r#"id = "mail.send""#, "needs an id and a risk"),
        (r#"id = "mail send", risk = "read""#, "1 to 64 letters"),
        (r#"id = ".mail", risk = "read""#, "leading dot"),
        (r#"id = "", risk = "read""#, "1 to 64 letters"),
        (&long, "1 to 64 letters"),
        (r#"id = 7, risk = "read""#, "string literal"),
        (r#"id = "a", risk = "high""#, r#""high" is not a risk"#),
        (r#"id = "a", risk = "read", retries = 1"#, "add `task`"),
        (r#"id = "a", risk = "read", task, retries = -1"#, "0 to 10"),
        (r#"id = "a", risk = "read", timeout = "10""#, "`timeout` is a whole number"),
        (r#"id = "a", risk = "read", timeout = "25h""#, "`timeout` is a whole number"),
        (r#"id = "a", risk = "read", timeout = "0s""#, "`timeout` is a whole number"),
    ] {
        let error = only_error(args, SIGNATURE);
        assert!(error.contains(words), "{args}: {error}");
    }
}

#[test]
fn bad_signatures_give_the_remedy() {
    for (signature, words) in [
        ("(&mut self, cx: &Cx) -> Result<()>", "write `&self`"),
        ("(&self, mail: Mail) -> Result<()>", "`cx: &Cx`, or `tx: &mut Tx`"),
        ("(&self, cx: &Cx, to: String, text: String) -> Result<()>", "one struct of arguments"),
        ("(&self, cx: &Cx, mail: &Mail) -> Result<()>", "taken by value"),
        ("(&self, cx: &Cx, call: &GmCall, mail: Mail) -> Result<()>", "is the last parameter"),
        ("(&self, cx: &Cx)", "returns `Result<Reply>`"),
        ("(&self, cx: &Cx) -> Result<(), String>", "error type"),
    ] {
        let error = only_error(ARGS, signature);
        assert!(error.contains(words), "{signature}: {error}");
    }
    let error = only_error(&format!("{ARGS}, task"), "(&self, tx: &mut Tx) -> Result<()>");
    assert!(error.contains("a task outlasts a transaction"), "{error}");
}

#[test]
fn an_id_is_used_once_per_block() {
    let function = |name| format!("#[gm_function({ARGS})] async fn {name}{SIGNATURE} {{ x }}");
    let found = errors("id = 7", &format!("impl Post {{ {} {} }}", function("one"), function("two")));
    assert_eq!(found, [r#"id "mail.send" is already used by `one`"#]);
}
