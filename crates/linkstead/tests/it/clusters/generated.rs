//! Records whose types have the form that `prost-build` generates. The project template has a real build script.

use linkstead::prelude::*;
use linkstead::serde_json::json;
use linkstead::testing::{self, Cluster, simulated};
use prost_types::{Any, FieldMask, Struct, Timestamp, Value};

mod messages {
    #[derive(linkstead::prelude::Shape, Clone, PartialEq, prost::Message)]
    pub struct Hero {
        #[prost(enumeration = "Class", tag = "1")]
        pub class: i32,
        #[prost(message, optional, tag = "2")]
        pub born: Option<prost_types::Timestamp>,
        #[prost(message, optional, tag = "3")]
        pub title: Option<String>,
        #[prost(message, optional, tag = "4")]
        pub notes: Option<prost_types::Struct>,
        #[prost(message, optional, tag = "5")]
        pub extra: Option<prost_types::Any>,
        #[prost(message, optional, tag = "6")]
        pub shown: Option<prost_types::FieldMask>,
    }

    #[derive(linkstead::prelude::Shape, Clone, Copy, Debug, PartialEq, prost::Enumeration)]
    #[repr(i32)]
    pub enum Class {
        Miner = 0,
        Smith = 1,
    }
}

impl_record!(messages::Hero, table = "hero", id = 1, key = String, durability = "sync");

struct Heroes;

#[module(id = 1)]
impl Heroes {}

/// An operator's JSON is encoded by the shapes and decoded by `prost`, so the two must agree.
#[simulated]
async fn shapes_match_the_generated_encoding() -> testing::Result {
    let game =
        || linkstead::provider("heroes").module(|setup| setup.table::<_, messages::Hero>().map(|_| Heroes));
    let cluster = Cluster::start(game).await?;
    let values = json!([{ "number_value": 1.5 }, { "string_value": "a" }, { "bool_value": true }]);
    let value = json!({
        "class": 1,
        "born": { "seconds": -2, "nanos": 3 },
        "title": { "value": "Sir" },
        "notes": { "fields": { "all": { "list_value": { "values": values } } } },
        "extra": { "type_url": "game.Pet", "value": "AQ==" },
        "shown": { "paths": ["title"] },
    });
    let set = json!({ "table": "hero", "key": "ann", "value": value.to_string(), "reason": "test" });
    cluster.call_function("record.set", set)?.await?;
    let values = Value::from(vec![Value::from(1.5), Value::from("a"), Value::from(true)]);
    let expected = messages::Hero {
        class: messages::Class::Smith.into(),
        born: Some(Timestamp { seconds: -2, nanos: 3 }),
        title: Some("Sir".into()),
        notes: Some(Struct { fields: [("all".into(), values)].into() }),
        extra: Some(Any { type_url: "game.Pet".into(), value: vec![1] }),
        shown: Some(FieldMask { paths: vec!["title".into()] }),
    };
    assert_eq!(cluster.record("ann").await?, Some(expected));
    Ok(())
}
