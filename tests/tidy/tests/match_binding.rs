//! Scripts have every public operation of matches and data tables, unless `docs/choose.md` lists it with a reason.

use std::collections::BTreeSet;
use std::fs;

use syn::{Ident, ImplItem, Item, TraitItem, Type, Visibility};
use tidy::repo::root;

use crate::complaint::{Complaint, demand_none};
use crate::kit_binding::is_hidden;
use crate::rust::Rust;
use crate::tree::sample;

const PAGE: &str = "docs/choose.md";
const HEADING: &str = "### Operations that need Rust";
const TYPINGS: [&str; 2] = ["crates/script/js/matches.d.ts", "crates/script/js/linkstead.d.ts"];

/// Each type of Rust, with the file that has its operations and the interface that binds them.
const TYPES: &[(&str, &str, &str)] = &[
    ("Arena", "crates/arena/src/api.rs", "MatchType"),
    ("Queue", "crates/arena/src/matchmaking/queue.rs", "Queue"),
    ("Party", "crates/arena/src/matchmaking/party.rs", "Party"),
    ("MatchRequest", "crates/arena/src/allocation/request.rs", "Start"),
    ("Hooks", "crates/arena/src/hooks/mod.rs", "Rules"),
    ("Match", "crates/arena/src/game/mod.rs", "Rules"),
    ("Context", "crates/arena/src/game/context.rs", "Play"),
    ("View", "crates/arena/src/view/mod.rs", "Show"),
    ("Data", "crates/data/src/data.rs", "DataTable"),
    ("Check", "crates/data/src/row.rs", "RowCheck"),
];

/// The operations that scripts have in another form than their name in camel case, each with a text of its typings.
const RENAMED: &[(&str, &str)] = &[
    ("Arena::allocate", "start(tx"),
    ("Arena::queued", "queueStatus(tx"),
    ("Arena::reserve_seat", "addPlayer(tx"),
    ("Arena::start_lobby_with", "match?: { setup?"),
    ("Check::data", "type DataReader"),
    ("Check::require_in_files", "require(holds"),
    ("Context::random_below", "below(bound"),
    ("Data::find", "key: Parts"),
    ("Data::group", "first?: Parts"),
    ("Hooks::queue", "queues?:"),
    ("Hooks::refund_aborts_in", "refundAbortsIn?:"),
    ("Match::COMMIT", "commit?:"),
    ("Match::COMMIT_EVERY", "commitEvery?:"),
    ("Match::DURATION_MAX", "durationMax?:"),
    ("Match::EVENT_DRIVEN", "tickRate?:"),
    ("Match::MATCHES_PER_PLAYER", "matchesPerPlayer?:"),
    ("Match::MODULE", "id: number"),
    ("Match::NAME", "name: string"),
    ("Match::REJECTIONS", "errors?:"),
    ("Match::REWIND_MAX", "rewindMax?:"),
    ("Match::TICK_RATE", "tickRate?:"),
    ("Match::deadline_passed", "deadline?("),
    ("Match::external", "receive?("),
    ("Match::snapshot", "save?("),
    ("MatchRequest::bot", "bots?:"),
    ("MatchRequest::payload", "payloads?:"),
    ("MatchRequest::player", "players:"),
    ("MatchRequest::region", "region?:"),
    ("MatchRequest::team", "teams?: readonly"),
    ("Party::attribute", "attributes?:"),
    ("Party::payload", "payloads?:"),
    ("View::add", "(id: number, entity: Input<Entity>): void"),
    ("View::add_at", "at(id"),
    ("View::add_for", "entity: Input<Entity>, viewers"),
    ("View::add_to", "entity: Input<Entity>, viewers"),
];

/// Returns the public methods of a type, or the methods and the constants of a trait.
fn operations<'a>(file: &'a Rust, owner: &str) -> Vec<&'a Ident> {
    let mut found = Vec::new();
    for item in &file.file.items {
        match item {
            Item::Impl(block) if is_named(&block.self_ty, owner) => {
                found.extend(block.items.iter().filter_map(|item| match item {
                    ImplItem::Fn(it) if matches!(it.vis, Visibility::Public(_)) && !is_hidden(&it.attrs) => {
                        it.sig.receiver().map(|_| &it.sig.ident)
                    }
                    _ => None,
                }));
            }
            Item::Trait(block) if block.ident == owner => {
                found.extend(block.items.iter().filter_map(|item| match item {
                    TraitItem::Fn(it) if !is_hidden(&it.attrs) => it.sig.receiver().map(|_| &it.sig.ident),
                    TraitItem::Const(it) if !is_hidden(&it.attrs) => Some(&it.ident),
                    _ => None,
                }));
            }
            _ => {}
        }
    }
    found
}

fn is_named(owner: &Type, name: &str) -> bool {
    matches!(owner, Type::Path(it) if it.path.segments.last().is_some_and(|last| last.ident == name))
}

fn has_member(typings: &str, interface: &str, operation: &str) -> bool {
    let starts = ['<', ' '].map(|after| format!("interface {interface}{after}"));
    let body = starts
        .iter()
        .find_map(|start| typings.split_once(start)?.1.split("\n  }").next())
        .unwrap_or_default();

    let name = |line: &str| {
        line.trim().trim_start_matches("readonly ").split(['?', '(', ':', '<']).next().map(str::to_lowercase)
    };
    body.lines().filter_map(name).any(|member| member == operation.replace('_', ""))
}

/// Returns the operations in the first column of the page's table.
fn listed(page: &str) -> BTreeSet<&str> {
    let section = page.split_once(HEADING).and_then(|(_, rest)| rest.split("\n#").next()).unwrap_or_default();
    let cells = section.lines().filter_map(|row| row.split('|').nth(1));
    cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).collect()
}

fn rule(files: &[Rust], typings: &str, page: &str) -> Vec<Complaint> {
    let mut listed = listed(page);
    let mut out = Vec::new();
    for (owner, path, interface) in TYPES {
        for operation in files.iter().filter(|it| it.path == *path).flat_map(|file| operations(file, owner)) {
            let name = format!("{owner}::{operation}");
            let is_bound = match RENAMED.iter().find(|(renamed, _)| *renamed == name) {
                Some((_, text)) => typings.contains(text),
                None => has_member(typings, interface, &operation.to_string()),
            };
            if !is_bound && !listed.remove(name.as_str()) {
                let todo = format!("bind it in crates/script, or list it with a reason in {PAGE}");
                out.push(Complaint::new(
                    path,
                    operation.span().start().line,
                    format!("scripts lack `{name}`"),
                    todo,
                ));
            }
        }
    }

    let stale =
        |name| Complaint::new(PAGE, 1, format!("`{name}` is bound or gone"), "remove it from the list");
    out.extend(listed.into_iter().map(stale));
    out
}

pub fn scripts_have_the_operations_of_matches_and_data(files: &[Rust]) {
    for (owner, path, _) in TYPES {
        let has_any = files.iter().any(|file| file.path == *path && !operations(file, owner).is_empty());
        assert!(has_any, "{path} has no operation of {owner}; correct the list in {}", file!());
    }

    let read = |path| fs::read_to_string(root().join(path)).unwrap();
    demand_none(rule(files, &TYPINGS.map(read).concat(), &read(PAGE)));
}

#[test]
fn fires_on_an_unbound_operation_and_a_stale_reason() {
    let arena = "impl<M> Arena<M> { pub fn new() {} pub fn open_lobby(&self) {} pub fn burn(&self) {}\n\
                 pub fn audit(&self) {} #[doc(hidden)] pub fn ours(&self) {} }";
    let typings = "  export interface MatchType<S> {\n    openLobby(tx: Tx): string;\n  }\n  interface Other {\n    burn(): void;\n  }";
    let page = format!("{HEADING}\n| `Arena::audit`, `Arena::open_lobby` | use `onResult` |");

    let complaints = rule(&[sample("crates/arena/src/api.rs", arena)], typings, &page);
    assert_eq!(
        complaints.iter().map(|it| it.wrong.as_str()).collect::<Vec<_>>(),
        ["scripts lack `Arena::burn`", "`Arena::open_lobby` is bound or gone"]
    );
}
