//! Compares the codec with the code that prost derives for the same message.

use std::collections::BTreeMap;

use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use proptest::sample::Index;
use prost::Message;
use prost_reflect::DescriptorPool;
use rquickjs::Ctx;

use super::Codec;
use crate::budget::LOAD;
use crate::edition::Edition;
use crate::fault::Fault;
use crate::vm::{NoHost, Vm};

const PROTO: &str = r#"syntax = "proto3";
enum Colour { RED = 0; BLUE = 7; }
message All {
  int32 a = 1; int64 b = 2; uint32 c = 3; uint64 d = 4; sint32 e = 5; sint64 f = 6;
  fixed32 g = 7; fixed64 h = 8; sfixed32 i = 9; sfixed64 j = 10; float k = 11; double l = 12;
  bool m = 13; string text = 14; bytes raw_data = 15; Colour colour = 16; optional int64 maybe = 17;
  repeated sint64 packed = 18; repeated string texts = 19; repeated All children = 20;
  map<string, uint64> by_text = 21; map<int64, All> by_number = 22;
  oneof choice { uint32 left = 23; string right = 24; }
}"#;

#[derive(Clone, PartialEq, Message)]
struct All {
    #[prost(int32, tag = "1")]
    a: i32,
    #[prost(int64, tag = "2")]
    b: i64,
    #[prost(uint32, tag = "3")]
    c: u32,
    #[prost(uint64, tag = "4")]
    d: u64,
    #[prost(sint32, tag = "5")]
    e: i32,
    #[prost(sint64, tag = "6")]
    f: i64,
    #[prost(fixed32, tag = "7")]
    g: u32,
    #[prost(fixed64, tag = "8")]
    h: u64,
    #[prost(sfixed32, tag = "9")]
    i: i32,
    #[prost(sfixed64, tag = "10")]
    j: i64,
    #[prost(float, tag = "11")]
    k: f32,
    #[prost(double, tag = "12")]
    l: f64,
    #[prost(bool, tag = "13")]
    m: bool,
    #[prost(string, tag = "14")]
    text: String,
    #[prost(bytes = "vec", tag = "15")]
    raw_data: Vec<u8>,
    #[prost(int32, tag = "16")]
    colour: i32,
    #[prost(int64, optional, tag = "17")]
    maybe: Option<i64>,
    #[prost(sint64, repeated, tag = "18")]
    packed: Vec<i64>,
    #[prost(string, repeated, tag = "19")]
    texts: Vec<String>,
    #[prost(message, repeated, tag = "20")]
    children: Vec<Self>,
    #[prost(btree_map = "string, uint64", tag = "21")]
    by_text: BTreeMap<String, u64>,
    #[prost(btree_map = "int64, message", tag = "22")]
    by_number: BTreeMap<i64, Self>,
    #[prost(oneof = "Choice", tags = "23, 24")]
    choice: Option<Choice>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
enum Choice {
    #[prost(uint32, tag = "23")]
    Left(u32),
    #[prost(string, tag = "24")]
    Right(String),
}

fn codec() -> Codec {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("all.proto"), PROTO).unwrap();

    let compiled = protox::compile(["all.proto"], [directory.path()]).unwrap();
    Codec::find(&DescriptorPool::from_file_descriptor_set(compiled).unwrap(), "All").unwrap()
}

fn with_engine<T>(work: impl for<'js> FnOnce(Ctx<'js>) -> T) -> T {
    thread_local!(static VM: Vm = Vm::empty());
    VM.with(|vm| vm.enter(&mut NoHost, LOAD, |ctx| Ok(work(ctx.clone())))).unwrap()
}

fn any_message() -> impl Strategy<Value = All> {
    let text = || "(?s).{0,6}";
    let choice = prop_oneof![(0..2_u32).prop_map(Choice::Left), text().prop_map(Choice::Right)];
    let integers = any::<(i32, i64, u32, u64, i32, i64, u32, u64, i32, i64)>();
    let others =
        (any::<(f32, f64, bool)>(), text(), vec(any::<u8>(), 0..4), -1..9, proptest::option::of(-1..2_i64));
    let lists = (vec(any::<i64>(), 0..3), vec(text(), 0..3), btree_map(text(), any::<u64>(), 0..3));

    let leaf = (integers, others, lists, proptest::option::of(choice)).prop_map(
        |(integers, others, lists, choice)| {
            let (a, b, c, d, e, f, g, h, i, j) = integers;
            let ((k, l, m), text, raw_data, colour, maybe) = others;
            let (packed, texts, by_text) = lists;
            let numbers = All { a, b, c, d, e, f, g, h, i, j, k, l, m, ..All::default() };
            All { text, raw_data, colour, maybe, packed, texts, by_text, choice, ..numbers }
        },
    );
    prop_oneof![leaf, Just(All::default())].prop_recursive(2, 8, 3, |inner| {
        (inner.clone(), vec(inner.clone(), 0..3), btree_map(any::<i64>(), inner, 0..3))
            .prop_map(|(parent, children, by_number)| All { children, by_number, ..parent })
    })
}

#[test]
fn codec_agrees_with_prost() {
    let codec = codec();
    proptest!(|(message in any_message())| {
        let (shown, bytes) = with_engine(|ctx| {
            let object = codec.decode(&ctx, &message.encode_to_vec()).unwrap();
            ctx.globals().set("it", object.clone()).unwrap();
            let shown: String = ctx.eval("[it.a, it.b, it.c, it.d, it.e, it.f, it.g, it.h, it.i, it.j, it.text].join()").unwrap();
            (shown, codec.encode(&object).unwrap())
        });

        // Two mistakes that undo each other would pass the second comparison.
        let All { a, b, c, d, e, f, g, h, i, j, text, .. } = &message;
        prop_assert_eq!(shown, format!("{a},{b},{c},{d},{e},{f},{g},{h},{i},{j},{text}"));
        prop_assert_eq!(All::decode(&bytes[..]).unwrap(), message);
    });
}

/// Two messages in a row are merged. With changed bytes, it accepts all that prost does.
#[test]
fn codec_merges_and_refuses_as_prost_does() {
    let codec = codec();
    proptest!(|(one in any_message(), other in any_message(), damage in any::<Option<(Index, u8)>>())| {
        let mut bytes = [one.encode_to_vec(), other.encode_to_vec()].concat();
        if let Some((at, byte)) = damage.filter(|_| !bytes.is_empty()) {
            *at.get_mut(&mut bytes) = byte;
        }

        let again = with_engine(|ctx| codec.decode(&ctx, &bytes).ok().map(|it| codec.encode(&it).unwrap()));
        if let Ok(expected) = All::decode(&bytes[..]) {
            // The text of NaN equals itself.
            prop_assert_eq!(format!("{:?}", All::decode(&again.unwrap()[..]).unwrap()), format!("{expected:?}"));
        }
    });
}

#[test]
fn map_keeps_its_order_except_in_earlier_code() {
    let codec = codec();
    let keys = |edition: Edition| {
        with_engine(|ctx| {
            let value = ctx.eval("({ byText: new Map([['b', 1], ['aa', 2], ['', 3]]), byNumber: new Map([[1, {}], [-1, {}]]) })");
            let decoded =
                edition.enter(|| codec.decode(&ctx, &codec.encode(&value.unwrap()).unwrap()).unwrap());
            ctx.globals().set("it", decoded).unwrap();
            ctx.eval::<String, _>("[...it.byText.keys(), ...it.byNumber.keys()].join()").unwrap()
        })
    };
    assert_eq!([keys(Edition::Current), keys(Edition::Dated)], ["b,aa,,1,-1", ",aa,b,-1,1"]);
}

#[test]
fn inexact_values_are_refused() {
    let codec = codec();
    let values = [
        "{ b: 2 ** 53 }",
        "{ d: -1n }",
        "{ b: 2n ** 63n }",
        "{ a: 1.5 }",
        "{ a: '1' }",
        "{ byText: { a: 1 } }",
        "{ byNumber: new Map([[1, {}], [1n, {}]]) }",
        "{ left: 1, right: '' }",
        "{ children: [{ texts: 'a' }] }",
    ];
    let refusal = |value| match with_engine(|ctx| codec.encode(&ctx.eval(format!("({value})")).unwrap())) {
        Err(Fault::Misuse(why)) => why + "\n",
        other => panic!("{value}: {other:?}"),
    };
    expect_test::expect![[r#"
        All: b: 9007199254740992 may be inexact; use a bigint
        All: d: -1 is no integer in the range of u64
        All: b: 9223372036854775808 is no integer in the range of i64
        All: a: 1.5 is no integer in the range of i32
        All: a: expected an integer, got string
        All: byText: expected a Map, got object
        All: byNumber: a key is there as a number and as a bigint; use only bigint
        All: two fields of the oneof choice are set; delete one
        All: children: texts: expected an array, got string
    "#]]
    .assert_eq(&values.map(refusal).concat());
}
