//! No decision depends on the words of an error, which change without notice and may quote a player. The rule has no
//! types, so it knows such a text by its name or by the pattern that binds it. It does not look into macros.

use std::collections::BTreeSet;

use syn::visit::{self, Visit};
use syn::{BinOp, Expr, Member, Pat};

use crate::complaint::{Complaint, demand_none, lines};
use crate::rust::{Rust, range};
use crate::tree::sample;

/// The files and folders whose errors offer only a text.
const ALLOWED: &[&str] = &[
    // serde and toml report a missing field, a wrong type or a bad escape only as text.
    "crates/data/src/convert/json.rs",
    "crates/node/src/config/",
    "crates/publishing/src/settings.rs",
    "crates/server/src/lib.rs",
    // The database drivers and servers have no code for some failures of TLS, logins, disks and replication.
    "crates/storage/src/database/",
    // sled reports a locked directory as an I/O error of the kind `Other`.
    "crates/store/src/sled/mod.rs",
    // Firebase names an invalid token only in its message.
    "crates/kit/src/push/fcm.rs",
    // The standard library has no stable flag for a panic that aborts.
    "crates/node/src/telemetry/panics.rs",
    // darling's suggestion of a similar name is only text.
    "redirect-macros/src/record.rs",
    // A released variant or message has no other field, so these files write a fixed prefix and read it back.
    "crates/arena/src/allocation/entry.rs",
    "crates/wire/src/login.rs",
    "provider/src/shared/error.rs",
    // These only avoid repeating words in a message.
    "crates/base/src/error.rs",
    "provider/src/functions/entry.rs",
];

/// Tools that check the output of programs.
const TOOLS: &[&str] = &["bench/", "tests/", "clients/conformance/"];

const SEARCHES: &[&str] = &[
    "contains",
    "starts_with",
    "ends_with",
    "strip_prefix",
    "strip_suffix",
    "find",
    "split_once",
    "rsplit_once",
];
/// Variables and fields that hold an error or its text.
const NAMES: &[&str] = &["error", "err", "why", "cause", "details", "what", "failure", "refusal", "panic"];
/// Calls that return the text of an error.
const SOURCES: &[&str] = &["message", "panic_text", "payload_as_str"];
/// Methods that keep a text, or pass it to a closure.
const ADAPTERS: &[&str] =
    &["as_str", "as_deref", "to_string", "to_lowercase", "trim", "unwrap_or", "unwrap_or_default"];

#[derive(Default)]
struct Finder {
    /// The variables of the current function that hold an error or its text.
    errors: BTreeSet<String>,
    is_binding_errors: bool,
    lines: Vec<usize>,
}

fn names_an_error(path: &syn::Path) -> bool {
    let is_error = |name: String| ["Err", "Error", "Fault", "Failure"].iter().any(|end| name.ends_with(end));
    path.segments.iter().any(|segment| is_error(segment.ident.to_string()))
}

fn is_among(names: &[&str], name: &syn::Ident) -> bool {
    names.iter().any(|it| name == it)
}

impl Finder {
    fn is_error(&self, expr: &Expr) -> bool {
        match expr {
            Expr::Path(it) => match it.path.get_ident() {
                Some(name) => is_among(NAMES, name) || self.errors.contains(&name.to_string()),
                None => names_an_error(&it.path),
            },
            Expr::Field(syn::ExprField { base, member: Member::Named(name), .. }) => {
                is_among(NAMES, name) || is_among(&["text", "message"], name) && self.is_error(base)
            }
            Expr::MethodCall(it) => {
                is_among(SOURCES, &it.method) || is_among(ADAPTERS, &it.method) && self.is_error(&it.receiver)
            }
            Expr::Call(it) => self.is_error(&it.func) || is_source(&it.func),
            Expr::Index(it) => is_message_key(&it.index) && self.is_error(&it.expr),
            Expr::Reference(it) => self.is_error(&it.expr),
            _ => false,
        }
    }

    fn is_formatted_error(&self, expr: &Expr) -> bool {
        match expr {
            Expr::MethodCall(it) if it.method == "to_string" => self.is_error(&it.receiver),
            Expr::MethodCall(it) if it.method == "as_str" => self.is_formatted_error(&it.receiver),
            Expr::Reference(it) => self.is_formatted_error(&it.expr),
            _ => false,
        }
    }

    fn bind_errors(&mut self, pattern: &Pat) {
        let before = std::mem::replace(&mut self.is_binding_errors, true);
        visit::visit_pat(self, pattern);
        self.is_binding_errors = before;
    }
}

fn is_source(function: &Expr) -> bool {
    let Expr::Path(it) = function else { return false };
    it.path.segments.last().is_some_and(|last| is_among(SOURCES, &last.ident))
}

fn is_message_key(index: &Expr) -> bool {
    matches!(index, Expr::Lit(syn::ExprLit { lit: syn::Lit::Str(key), .. }) if key.value() == "message")
}

impl<'ast> Visit<'ast> for Finder {
    fn visit_signature(&mut self, _: &'ast syn::Signature) {
        self.errors.clear();
    }

    fn visit_pat(&mut self, pattern: &'ast Pat) {
        match pattern {
            Pat::Struct(it) if names_an_error(&it.path) => self.bind_errors(pattern),
            Pat::TupleStruct(it) if names_an_error(&it.path) => self.bind_errors(pattern),
            _ => visit::visit_pat(self, pattern),
        }
    }

    fn visit_pat_ident(&mut self, pattern: &'ast syn::PatIdent) {
        if self.is_binding_errors {
            self.errors.insert(pattern.ident.to_string());
        }
        visit::visit_pat_ident(self, pattern);
    }

    fn visit_local(&mut self, local: &'ast syn::Local) {
        visit::visit_local(self, local);
        if local.init.as_ref().is_some_and(|init| self.is_error(&init.expr)) {
            self.bind_errors(&local.pat);
        }
    }

    fn visit_expr_method_call(&mut self, call: &'ast syn::ExprMethodCall) {
        let is_on_error = self.is_error(&call.receiver);
        if is_among(SEARCHES, &call.method)
            && (is_on_error || call.args.iter().any(|it| self.is_formatted_error(it)))
        {
            self.lines.push(*range(&call.method).start());
        }

        if let Some(Expr::Closure(closure)) = call.args.last()
            && (is_on_error || is_among(&["is_err_and", "map_err"], &call.method))
        {
            closure.inputs.iter().for_each(|input| self.bind_errors(input));
        }
        visit::visit_expr_method_call(self, call);
    }

    fn visit_expr_binary(&mut self, binary: &'ast syn::ExprBinary) {
        let has_text = self.is_formatted_error(&binary.left) || self.is_formatted_error(&binary.right);
        if has_text && matches!(binary.op, BinOp::Eq(_) | BinOp::Ne(_)) {
            self.lines.push(*range(binary).start());
        }
        visit::visit_expr_binary(self, binary);
    }

    fn visit_expr_match(&mut self, matched: &'ast syn::ExprMatch) {
        if self.is_formatted_error(&matched.expr) {
            self.lines.push(*range(matched).start());
        }
        visit::visit_expr_match(self, matched);
    }
}

fn rule(file: &Rust) -> Vec<Complaint> {
    let mut finder = Finder::default();
    finder.visit_file(&file.file);

    let todo =
        "carry the cause as a value; if another project's error has only a text, add the file to `ALLOWED`";
    let complain = |line| Complaint::new(&file.path, line, "a search in the text of an error", todo);
    finder.lines.into_iter().filter(|line| !file.in_test(*line)).map(complain).collect()
}

pub fn no_decision_depends_on_an_error_text(sources: &[Rust]) {
    let mut unused = BTreeSet::from_iter(ALLOWED.iter().copied());
    let mut complaints = Vec::new();
    for file in sources.iter().filter(|file| !TOOLS.iter().any(|path| file.path.starts_with(path))) {
        let found = rule(file);
        match ALLOWED.iter().find(|path| file.path.starts_with(*path)) {
            Some(path) if !found.is_empty() => _ = unused.remove(path),
            _ => complaints.extend(found),
        }
    }

    let stale = |path| Complaint::new(path, 1, "it searches no error's text", "remove it from `ALLOWED`");
    complaints.extend(unused.into_iter().map(stale));
    demand_none(complaints);
}

#[test]
fn fires_on_searches_in_the_text_of_an_error() {
    let text = r#"//! x
fn a(e: Error) { match e { Error::Unavailable(text) => text.contains("starting"), _ => false } }
fn b(why: &str) -> bool { why.strip_prefix("missing field").is_some() }
fn c(text: &str) -> bool { text == tables::Error::Unknown.to_string() }
fn d(text: &str) -> bool { text.starts_with(&Error::Panicked(String::new()).to_string()) }
fn e(info: &Info) -> bool { info.payload_as_str().is_some_and(|it| it.ends_with("lock")) }
fn f(error: &Error) -> bool { let shown = error.to_string(); shown.contains("full") }
fn g(text: &str, error: Error) -> bool { text.contains("://") && error == Error::Busy }
#[test]
fn h() { error.to_string().contains("busy"); }
"#;
    assert_eq!(lines(&rule(&sample("linkd/src/a.rs", text))), [2, 3, 4, 5, 6, 7]);
}
