//! Declarations with the messages of several packages, and of proto2.

use linkstead::data::Schema;
use linkstead::testing::{Cluster, simulated};
use linkstead_script::{LoadError, Scripts};
use prost::Message;

const PROTOS: [(&str, &str); 2] = [
    (
        "bag.proto",
        "syntax = 'proto3'; package bag; message Item { uint32 count = 1; optional string constructor = 2; }",
    ),
    ("shop.proto", "package shop; message Item {} message Old { optional group Part = 1 {} }"),
];

fn load(declarations: &str) -> Result<Scripts, LoadError> {
    let directory = tempfile::tempdir().unwrap();
    PROTOS.iter().for_each(|(name, text)| std::fs::write(directory.path().join(name), text).unwrap());
    let compiled = protox::compile(PROTOS.map(|(name, _)| name), [directory.path()]).unwrap();

    let code =
        format!("const api = require('linkstead'); const type = (name) => ({{ name }}); {declarations}");
    let texts = [
        ("game.js", &*code),
        ("game.js.map", "{}"),
        ("messages.hex", &hex::encode(compiled.encode_to_vec())),
    ];
    Scripts::from_files(texts.map(|(name, text)| (name.to_owned(), text.to_owned())).into())
}

#[test]
fn clients_get_the_message_of_the_right_package() {
    let scripts = load(
        "api.module('Shop', { id: 1, pushes: [type('bag.Item')] }, {
           buy: api.handler(type('shop.Item'), type('bag.Item'), () => ({})),
         });
         api.match('Race', { id: 2, state: type('bag.Item'), input: type('shop.Item') }, { init() {}, apply() {} });",
    );

    let types = scripts
        .unwrap()
        .add_to(linkstead::provider("game").data("design", Schema::new()))
        .types_js()
        .unwrap();
    for expected in
        ["Rpc<shop_Item, bag_Item>", "Push<bag_Item>", "MatchType<shop_Item, object, bag_Item, object>"]
    {
        assert!(types.contains(expected), "{expected} is not in {types}");
    }
}

#[test]
fn unusable_messages_are_refused_with_their_cause() {
    let refusal = |declarations| load(declarations).err().unwrap().to_string();
    assert_eq!(
        refusal("api.table(type('shop.Old'), { id: 1, key: 'string' })"),
        "proto/shop.proto: shop.Old.part is a group; use a message"
    );
    assert_eq!(
        refusal("api.module('Shop', { id: 1, pushes: [type('bag.Item'), type('shop.Item')] }, {})"),
        "module Shop: the push Shop.Item is used twice"
    );
}

#[simulated]
async fn absent_field_inherits_nothing() -> linkstead::testing::Result {
    let scripts = load(
        "const Item = type('bag.Item');
         const run = (_, item) => ({ constructor: typeof item.constructor });
         api.module('Shop', { id: 1 }, { look: api.gmFunction(Item, Item, { id: 'shop.look', risk: 'read' }, run) });",
    )?;
    let design = std::sync::Arc::new(tempfile::tempdir()?);
    let game = move || scripts.add_to(linkstead::provider("game").data(design.path(), Schema::new()));

    let cluster = Cluster::builder(game).start().await?;
    let item = cluster.call_function("shop.look", serde_json::json!({ "count": 1 })).unwrap().await.unwrap();
    assert_eq!(item["constructor"], "undefined");
    Ok(())
}
