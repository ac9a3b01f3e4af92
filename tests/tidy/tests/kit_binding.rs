//! Scripts have every public operation of the kit, unless it is listed here with a reason. An operation is a method of a
//! part's handle, a hook, or an action of the hook `action`.

use std::collections::{BTreeMap, BTreeSet};

use syn::{Attribute, Ident, ImplItem, Item, TraitItem, Type, Visibility};

use crate::complaint::{Complaint, demand_none};
use crate::rust::Rust;
use crate::tree::sample;

const KIT: &str = "crates/kit/src/";
const BINDING: &str = "crates/script/src/kit/";

/// Each reason, with the operations that scripts lack for it.
const UNBOUND: &[(&str, &[&str])] = &[
    ("`wallet` has them for every holder", &["Ledger::balance_of", "Ledger::grant", "Ledger::spend"]),
    ("`rewards.pay` takes a reference too", &["Rewards::pay"]),
    ("`guilds.assignRank` takes the rank's ID, which no edit changes", &["Guilds::assign_rank"]),
    ("`saves.write` and `saves.remove` need no client's version", &["Saves::write", "Saves::remove"]),
    ("`segments.variant` records an exposure itself", &["Analytics::exposed"]),
    (
        "its settings are a Rust type; a script has data tables and `segments.includes`",
        &["Segments::settings"],
    ),
    (
        "a client's request, which confirms the price that the player has seen",
        &["Shop::buy_as_seen", "Energy::refill", "Loot::buy"],
    ),
    (
        "a client's request about what only its player has seen, or about its device",
        &["Chat::mark_read", "Chat::report", "Push::register", "Push::unregister"],
    ),
    ("a moderator's request; `chat.removeLine` needs no rank", &["Chat::delete_line"]),
    (
        "operators do this in the console, with approval and an audit log",
        &[
            "Auditor::last_report",
            "Auditor::run",
            "Auditor::verify_all",
            "Auditor::verify_new",
            "Chat::close_report",
            "Chat::reports",
            "Ledger::entry",
            "Ledger::flows",
            "Ledger::reverse",
            "Ledger::trace",
            "Privacy::erasures",
            "Privacy::reapply",
            "Purchases::restore",
        ],
    ),
    (
        "it takes many transactions; players and operators request it, and the hook `export` adds to it",
        &["Privacy::export", "Privacy::export_piece"],
    ),
    (
        "the stores of game.toml verify and grant purchases, and a script sees them in the hook `action`",
        &["Purchases::apply", "Purchases::grant", "Purchases::register_buyer", "Purchases::verify"],
    ),
    ("`game.kit.purchases` names the testers", &["Hooks::admits_sandbox"]),
    (
        "the reply needs a token with the store's signature, which scripts cannot make",
        &["Hooks::consumption_requested"],
    ),
    (
        "`[email]` of game.toml sends the codes, which stay out of scripts and their logs",
        &["Hooks::deliver_code"],
    ),
    (
        "clients run relayed matches; a script's own match type has its queues, lobbies and ratings",
        &[
            "Hooks::enqueue",
            "Matchmaking::enter",
            "Matchmaking::join_lobby",
            "Matchmaking::leave",
            "Matchmaking::lobbies",
            "Matchmaking::lobbies_with",
            "Matchmaking::open_lobby",
            "Matchmaking::remove_from_lobby",
            "Matchmaking::set_ready",
            "Matchmaking::start_lobby",
            "Matchmaking::status",
        ],
    ),
];

/// An operation, with the tokens that bind it.
struct Operation<'a> {
    name: String,
    path: &'a str,
    line: usize,
    binding: String,
}

/// Maps each public handle to the method of `Parts` that returns it, or to an empty text.
fn handles(kit: &[&Rust]) -> BTreeMap<String, String> {
    let public: BTreeSet<_> = kit
        .iter()
        .flat_map(|file| &file.file.items)
        .filter_map(|item| match item {
            Item::Struct(it) if matches!(it.vis, Visibility::Public(_)) => Some(it.ident.to_string()),
            _ => None,
        })
        .collect();

    let mut handles = BTreeMap::new();
    for item in kit.iter().flat_map(|file| &file.file.items) {
        if let Item::Macro(call) = item
            && call.mac.path.is_ident("handle")
        {
            let words: Vec<_> = call.mac.tokens.clone().into_iter().map(|it| it.to_string()).collect();
            handles.insert(words[0].clone(), words.get(2).cloned().unwrap_or_default());
        }
    }
    handles.retain(|name, _| public.contains(name));
    handles
}

pub fn is_hidden(attributes: &[Attribute]) -> bool {
    let mut lists = attributes.iter().filter_map(|it| it.meta.require_list().ok());
    lists.any(|list| list.path.is_ident("doc") && list.tokens.to_string() == "hidden")
}

fn operations<'a>(file: &'a Rust, handles: &BTreeMap<String, String>) -> Vec<Operation<'a>> {
    let mut found = Vec::new();
    let mut add = |owner: &str, name: &Ident, binding: String| {
        let line = name.span().start().line;
        found.push(Operation { name: format!("{owner}::{name}"), path: &file.path, line, binding });
    };

    for item in &file.file.items {
        match item {
            Item::Impl(block) => {
                let Type::Path(owner) = &*block.self_ty else { continue };
                let owner = owner.path.segments.last().map(|it| it.ident.to_string()).unwrap_or_default();
                let Some(part) = handles.get(&owner) else { continue };
                for item in &block.items {
                    if let ImplItem::Fn(it) = item
                        && matches!(it.vis, Visibility::Public(_))
                        && it.sig.receiver().is_some()
                        && !is_hidden(&it.attrs)
                    {
                        add(&owner, &it.sig.ident, format!("kit . {part} ( ) ? . {} (", it.sig.ident));
                    }
                }
            }
            Item::Trait(hooks) if hooks.ident == "Hooks" => {
                for item in &hooks.items {
                    let TraitItem::Fn(it) = item else { continue };
                    add("Hooks", &it.sig.ident, format!("fn {} ( & self , tx", it.sig.ident));
                }
            }
            Item::Enum(actions) if actions.ident == "Action" => {
                actions.variants.iter().for_each(|it| add("Action", &it.ident, format!("{} {{", it.ident)));
            }
            _ => {}
        }
    }
    found
}

fn rule(files: &[Rust], unbound: &[(&str, &[&str])]) -> Vec<Complaint> {
    let below =
        |folder| files.iter().filter(|it| it.path.starts_with(folder) && !it.is_test).collect::<Vec<_>>();
    let kit = below(KIT);
    let binding = below(BINDING);
    let handles = handles(&kit);
    let mut listed: BTreeSet<_> = unbound.iter().flat_map(|(_, names)| names.iter().copied()).collect();

    let mut out = Vec::new();
    for Operation { name, path, line, binding: tokens } in
        kit.iter().flat_map(|file| operations(file, &handles))
    {
        let is_bound = binding.iter().any(|file| !file.find_in_production(&tokens).is_empty());
        if !is_bound && !listed.remove(name.as_str()) {
            let todo = format!("bind it in {BINDING}, or list it with a reason in {}", file!());
            out.push(Complaint::new(path, line, format!("scripts lack `{name}`"), todo));
        }
    }

    let stale =
        |name| Complaint::new(file!(), 1, format!("`{name}` is bound or gone"), "remove it from the list");
    out.extend(listed.into_iter().map(stale));
    out
}

pub fn scripts_have_the_operations_of_the_kit(files: &[Rust]) {
    demand_none(rule(files, UNBOUND));
}

#[test]
fn fires_on_an_unbound_operation_and_a_stale_reason() {
    let kit = "pub struct Mail; handle!(Mail, mail of \"mail\"); struct Inner; handle!(Inner);\n\
               impl Mail { pub fn open() {} pub fn send(&self) {} pub fn burn(&self) {} pub fn audit(&self) {}\n\
               pub(crate) fn own(&self) {} #[doc(hidden)] pub fn ours(&self) {} }\n\
               impl Inner { pub fn step(&self) {} }\n\
               pub trait Hooks { fn erase(&self) {} fn wake(&self) {} } pub enum Action { Buy, Sell }";
    let binding = "fn a() { kit.mail()?.send(tx); kit.chat()?.burn(tx); } actions! { Buy {} }\n\
                   impl Hooks for A { fn erase(&self, tx: Tx) {} }";
    let files = [sample("crates/kit/src/a.rs", kit), sample("crates/script/src/kit/a.rs", binding)];

    let complaints = rule(&files, &[("a reason", &["Mail::audit", "Mail::send"])]);
    assert_eq!(
        complaints.iter().map(|it| it.wrong.as_str()).collect::<Vec<_>>(),
        [
            "scripts lack `Mail::burn`",
            "scripts lack `Hooks::wake`",
            "scripts lack `Action::Sell`",
            "`Mail::send` is bound or gone"
        ]
    );
}
