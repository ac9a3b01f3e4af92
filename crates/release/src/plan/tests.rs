//! Changes of meaning, over a series of versions.

use expect_test::expect;

use super::*;

/// Returns a game that uses the message `Order` in a request or in a timer.
fn game(readers: Readers, proto: &str) -> Definition {
    struct OneFile(String);
    impl protox::file::FileResolver for OneFile {
        fn open_file(&self, name: &str) -> Result<protox::file::File, protox::Error> {
            protox::file::File::from_source(name, &self.0)
        }
    }

    let mut compiler = protox::Compiler::with_file_resolver(OneFile(format!("syntax = 'proto3'; {proto}")));
    let mut definition = Definition::default();
    definition.add_compiled(&compiler.open_file("game.proto").unwrap().encode_file_descriptor_set()).unwrap();

    if let Some(message) = definition.full_name("Order").or_else(|| definition.full_name("Purchase")) {
        let (kind, role) =
            if readers == Readers::Storage { (Kind::Timer, "message") } else { (Kind::Handler, "request") };
        definition.declare(kind, "buy").message(role, &message, readers);
    }
    definition
}

/// Releases each version in turn, through the stored form of the meanings, and returns the findings about the last.
fn last_findings(readers: Readers, versions: &[&str]) -> String {
    let mut live = Definition::default();
    let mut last = Plan::default();
    for proto in versions {
        let meanings = Meanings::from_json(&last.meanings.to_json()).unwrap();
        let next = game(readers, proto);
        last = plan(&live, &next, Context { meanings, ..Context::default() });
        live = next;
    }

    let harms = last.harms.iter().map(|harm| format!("harm: {}", harm.text));
    harms.chain(last.refusals.iter().map(|why| format!("refused: {why}"))).collect::<Vec<_>>().join("\n")
}

const ITEM: &str = "message Order { uint32 item = 1; }";
const SHOP: &str = "message Order { uint32 shop = 1; }";

#[test]
fn renumbered_request_is_a_harm() {
    let after = "message Order { uint32 shop = 1; uint32 item = 2; }";
    expect![[r#"harm: installed clients disagree about Order, in the request of handler buy: number 1 was `uint32 item`, and is `uint32 shop`; `item` had number 1, and has 2; a mere rename needs `reserved "former name";`"#]]
        .assert_eq(&last_findings(Readers::Clients, &[ITEM, after]));
}

#[test]
fn renumbered_enum_of_a_timer_is_refused() {
    let versions = ["MAGE = 1;", "ARCHER = 1; MAGE = 2;"].map(|values| {
        format!("enum Calling {{ NONE = 0; {values} }} message Order {{ map<string, Calling> all = 1; }}")
    });
    let found = last_findings(Readers::Storage, &versions.each_ref().map(String::as_str));
    assert!(
        found.starts_with("refused: ") && found.contains("number 1 was `MAGE`, and is `ARCHER`"),
        "{found}"
    );
}

#[test]
fn each_earlier_version_counts() {
    for between in ["message Order {}", "", "message Purchase { bool gift = 2; }"] {
        let found = last_findings(Readers::Storage, &[ITEM, between, SHOP]);
        assert!(found.starts_with("refused: "), "{between}: {found}");
    }
}

#[test]
fn new_name_of_a_type_hides_no_change() {
    let found = last_findings(Readers::Storage, &[ITEM, "message Purchase { string item = 1; }"]);
    assert!(found.contains("was `uint32 item`, and is `string item`"), "{found}");
}

#[test]
fn harmless_changes_pass() {
    for after in [
        "message Order { uint32 item = 1; Order next = 2; }",
        "message Order { optional uint64 item = 1; }",
        "message Purchase { uint32 item = 1; }",
        "message Order { reserved 'item'; uint32 shop = 1; }",
        "message Order {}",
    ] {
        assert_eq!(last_findings(Readers::Storage, &[ITEM, after]), "", "{after}");
    }
}

#[test]
fn rollback_of_a_declared_rename_passes() {
    let renamed = "message Order { reserved 'item'; uint32 shop = 1; }";
    assert_eq!(last_findings(Readers::Storage, &[ITEM, renamed, ITEM]), "");
}

#[test]
fn reserved_name_hides_no_other_change() {
    let both = "message Order { uint32 item = 1; uint32 shop = 2; }";
    let renamed = "message Order { reserved 'item'; uint32 shop = 1; }";
    assert!(last_findings(Readers::Storage, &[both, renamed]).contains("`shop` had number 2, and has 1"));
    assert!(last_findings(Readers::Storage, &[ITEM, "message Order {}", renamed]).starts_with("refused: "));
}

#[test]
fn rollback_of_a_renamed_type_and_field_passes() {
    let renamed = "message Purchase { reserved 'item'; uint32 shop = 1; }";
    assert_eq!(last_findings(Readers::Storage, &[ITEM, renamed, ITEM]), "");
}

#[test]
fn rollback_to_an_unknown_meaning_needs_only_consent() {
    let [before, after] = [SHOP, ITEM].map(|proto| game(Readers::Storage, proto));
    let plan = plan(&before, &after, Context { purpose: Purpose::Rollback, ..Context::default() });
    assert_eq!((plan.harms.len(), plan.refusals.len()), (1, 0));
}

/// Returns the harms of a change of the prices, before schedules that each change them from one digest to another.
fn schedule_harms(from: &str, to: &str, schedules: &[(&str, &str)]) -> String {
    let parts = |digest: &str| Parts::from([("price".to_owned(), digest.to_owned())]);
    let schedule = |(number, (from, to)): (u64, &(&str, &str))| Schedule {
        number,
        changes: between(&parts(from), &parts(to)),
    };
    let context = Context {
        parts_before: parts(from),
        parts_after: parts(to),
        schedules: (1..).zip(schedules).map(schedule).collect(),
        ..Context::default()
    };
    let empty = Definition::default();
    plan(&empty, &empty, context).harms.into_iter().map(|harm| harm.text).collect()
}

#[test]
fn early_end_of_a_sale_is_a_harm() {
    assert!(
        schedule_harms("sale", "usual", &[("sale", "usual")])
            .contains("earlier than the scheduled publication 1")
    );
    assert_eq!(schedule_harms("usual", "sale", &[("sale", "usual"), ("usual", "sale")]), "");
}

#[test]
fn schedule_that_was_broken_before_is_no_harm() {
    assert_eq!(schedule_harms("usual", "usual", &[("sale", "final sale")]), "");
}

#[test]
fn changes_that_a_provider_cannot_apply_are_refused() {
    let mut before = Definition::default();
    before.declare(Kind::Index, "hero.by_name").options("name");
    before.declare(Kind::Module, "Duel").id(30);
    let mut after = Definition::default();
    after.declare(Kind::Index, "hero.by_name").options("title");
    after.declare(Kind::Match, "Duel").id(30);

    assert_eq!(plan(&before, &after, Context::default()).refusals.len(), 2);
}

#[test]
fn accepted_harm_is_not_reported_again() {
    let moved = "message Order { uint32 item = 2; }";
    assert_eq!(last_findings(Readers::Clients, &[ITEM, SHOP, SHOP]), "");
    assert_eq!(last_findings(Readers::Clients, &[ITEM, moved, moved]), "");
    assert!(last_findings(Readers::Clients, &[ITEM, moved, ITEM]).starts_with("harm: "));
}

#[test]
fn rollback_to_a_narrower_type_needs_only_consent() {
    let found = last_findings(Readers::Storage, &[ITEM, "message Order { uint64 item = 1; }", ITEM]);
    assert!(found.starts_with("harm: stored messages"), "{found}");
}

/// Never change this text.
#[test]
fn meanings_of_format_1_decode() {
    let stored = r#"{"storage":{"uses":{"message of timer buy":"Order"},"types":{"Order":{"1":{"latest":{"name":"shop",
        "kind":"uint32"},"is_removed":true,"former_names":["item"],"earlier":[{"name":"item","kind":"message","is_list":true,
        "target":"Order"}]}}}},"clients":{"uses":{},"types":{}}}"#;
    let refusals = |proto| {
        let context = Context { meanings: Meanings::from_json(stored).unwrap(), ..Context::default() };
        plan(&Definition::default(), &game(Readers::Storage, proto), context).refusals.len()
    };
    assert_eq!([ITEM, SHOP, "message Order { uint32 count = 1; }"].map(refusals), [0, 0, 1]);
}

#[test]
fn harms_beyond_the_limit_share_one_name() {
    let names = |count: usize| {
        let losses = (0..count).map(|at| Harm::new("rows", format!("loss {at}"))).collect();
        let empty = Definition::default();
        plan(&empty, &empty, Context { losses, ..Context::default() }).harms
    };
    assert_eq!(names(500).len(), 101);
    assert_ne!(names(500)[100].name, names(501)[100].name);
}

#[test]
fn losing_the_hook_for_undelivered_messages_is_a_harm() {
    let mut without = Definition::default();
    without.declare(Kind::Match, "Race");
    let mut with = without.clone();
    with.declare(Kind::Hook, "Race.onUndelivered");

    assert_eq!(plan(&with, &without, Context::default()).harms.len(), 1);
    assert_eq!(plan(&with, &Definition::default(), Context::default()).harms.len(), 1);
    assert!(plan(&without, &with, Context::default()).harms.is_empty());
}
