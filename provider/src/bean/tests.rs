//! The vectors are the output of Zeze's Java encoder and of its generated C++, at Zeze's commit 9c94140.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::fmt::Debug;

use super::*;
use crate::bean::Bean;

fn hex(text: &str) -> Vec<u8> {
    text.split(' ').map(|byte| u8::from_str_radix(byte, 16).unwrap()).collect()
}

/// A bean with one field.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Bean)]
struct One<V: Value + Send + Sync> {
    #[bean(id = 1)]
    value: V,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Bean)]
struct Key {
    #[bean(id = 2)]
    text: String,
    #[bean(id = 1)]
    number: i16,
}

fn key(number: i16) -> Key {
    Key { number, text: String::new() }
}

#[track_caller]
fn check<B: Bean + PartialEq + Debug>(bean: B, bytes: &str) {
    let bytes = hex(bytes);
    assert_eq!(bean.to_bytes(), bytes);
    assert_eq!(B::from_bytes(&bytes), Ok(bean));
    let mut reader = Reader::new(&bytes);
    assert_eq!((reader.skip(kind::BEAN), reader.rest.len()), (Ok(()), 0));
    for length in 0..bytes.len() {
        assert_eq!(B::from_bytes(&bytes[..length]), Err(BeanError::Truncated));
    }
}

#[track_caller]
fn field<V: Value + Send + Sync + PartialEq + Debug>(value: V, bytes: &str) {
    check(One { value }, bytes);
}

fn read<V: Value + Send + Sync>(bytes: &str) -> Result<V, BeanError> {
    One::from_bytes(&hex(bytes)).map(|one| one.value)
}

#[test]
fn signed_varints_match_zeze() {
    let vectors: [(i64, &str); 17] = [
        (0, "00"),
        (63, "3f"),
        (64, "40 40"),
        (-1, "ff"),
        (-64, "c0"),
        (-65, "bf bf"),
        (1000, "43 e8"),
        (8191, "5f ff"),
        (8192, "60 20 00"),
        (1048576, "70 10 00 00"),
        (134217728, "78 08 00 00 00"),
        (17179869184, "7c 04 00 00 00 00"),
        (2199023255552, "7e 02 00 00 00 00 00"),
        (281474976710656, "7f 01 00 00 00 00 00 00"),
        (36028797018963968, "7f 80 80 00 00 00 00 00 00"),
        (9223372036854775807, "7f ff ff ff ff ff ff ff ff"),
        (-9223372036854775808, "80 00 00 00 00 00 00 00 00"),
    ];
    for (number, bytes) in vectors {
        field(vec![number], &format!("14 10 {bytes} 00"));
    }
}

#[test]
fn unsigned_varints_match_zeze() {
    let vectors: [(u32, &str); 7] = [
        (127, "7f"),
        (128, "80 80"),
        (16383, "bf ff"),
        (16384, "c0 40 00"),
        (2097152, "e0 20 00 00"),
        (268435456, "f0 10 00 00 00"),
        (4294967295, "f0 ff ff ff ff"),
    ];
    for (number, bytes) in vectors {
        let mut out = Vec::new();
        varint::write_uint(&mut out, number);
        assert_eq!((varint::read_uint(&mut &out[..]), &out), (Ok(number), &hex(bytes)));
    }
}

#[test]
fn distant_ids_match_zeze() {
    #[derive(Debug, Default, PartialEq, Bean)]
    struct Far {
        #[bean(id = 14)]
        a: i8,
        #[bean(id = 15)]
        b: i8,
        #[bean(id = 16)]
        c: i8,
        #[bean(id = 200)]
        d: i8,
    }
    check(Far { a: 1, ..Far::default() }, "e0 01 00");
    check(Far { b: 1, ..Far::default() }, "f0 00 01 00");
    check(Far { c: 1, ..Far::default() }, "f0 01 01 00");
    check(Far { d: 1, ..Far::default() }, "f0 80 b9 01 00");
}

#[test]
fn every_kind_matches_zeze() {
    #[derive(Debug, PartialEq, Bean)]
    struct Say {
        #[bean(id = 1)]
        room: String,
        #[bean(id = 2)]
        text: Vec<u8>,
    }
    check(EmptyBean, "00");
    check(Say { room: "attic".into(), text: b"hey!".into() }, "13 05 61 74 74 69 63 13 04 68 65 79 21 00");
    field(true, "10 01 00");
    field(-65, "10 bf bf 00");
    field(1.5_f32, "11 00 00 c0 3f 00");
    field(1.5_f64, "12 00 00 00 00 00 00 f8 3f 00");
    field("é中😀".to_owned(), "13 09 c3 a9 e4 b8 ad f0 9f 98 80 00");
    field(vec![1, 0, -1], "14 30 01 00 ff 00");
    field(vec![7; 16], &format!("14 f0 01 {}00", "07 ".repeat(16)));
    field(vec!["a".to_owned(), String::new()], "14 23 01 61 00 00");
    field(vec![key(5), key(0)], "14 26 10 05 00 00 00");
    field(HashMap::from([(7, "x".to_owned())]), "15 03 01 07 01 78 00");
    field(BTreeMap::from([("k".to_owned(), key(5))]), "15 36 01 01 6b 10 05 00 00");
    field(key(5), "16 10 05 00 00");
    field(Dynamic::new(2, &key(5)), "17 02 10 05 00 00");
    field([1.0_f32, 2.0], "18 00 00 80 3f 00 00 00 40 00");
    field([1, -2], "19 01 fe 00");
    field([1.0_f32, 2.0, 3.0], "1a 00 00 80 3f 00 00 00 40 00 00 40 40 00");
    field([1, 2, 300], "1b 01 02 41 2c 00");
    field([1.0_f32, 2.0, 3.0, 4.0], "1c 00 00 80 3f 00 00 00 40 00 00 40 40 00 00 80 40 00");
}

/// The fields of Zeze's `demo.Module1.BValue` that the vectors use.
#[derive(Debug, PartialEq, Bean)]
struct Demo {
    #[bean(id = 1)]
    int: i32,
    #[bean(id = 3)]
    text: String,
    #[bean(id = 4)]
    flag: bool,
    #[bean(id = 6)]
    float: f32,
    #[bean(id = 10)]
    set: HashSet<i32>,
    #[bean(id = 12)]
    bean: Key,
    #[bean(id = 14)]
    dynamic: Dynamic,
    #[bean(id = 15)]
    map: BTreeMap<i64, i64>,
    #[bean(id = 16)]
    by_key: BTreeMap<Key, EmptyBean>,
    #[bean(id = 28)]
    key: Key,
}

impl Default for Demo {
    fn default() -> Self {
        Self { key: key(1), ..Self::zeroed() }
    }
}

#[test]
fn generated_code_vectors_match() {
    let demo = Demo::default;
    check(demo(), "f6 0d 10 01 00 00");
    let scalars = Demo { int: 1, text: "3".into(), flag: true, float: 6.0, ..demo() };
    check(scalars, "10 01 23 01 33 10 01 21 00 00 c0 40 f6 07 10 01 00 00");
    let containers = Demo { set: [10].into(), bean: key(12), map: [(15, 15)].into(), ..demo() };
    check(containers, "a4 10 0a 26 10 0c 00 35 00 01 0f 0f d6 10 01 00 00");
    check(Demo { dynamic: Dynamic::new(2, &key(5)), ..demo() }, "e7 02 10 05 00 e6 10 01 00 00");
    let by_key = [(Key { number: 16, text: "abc".into() }, EmptyBean)].into();
    check(Demo { by_key, ..demo() }, "f5 01 66 01 10 10 13 03 61 62 63 00 00 c6 10 01 00 00");
    check(Demo { float: -0.0, ..demo() }, "f6 0d 10 01 00 00");
}

#[test]
fn omitted_field_is_zero_despite_default() {
    assert_eq!(<Demo as prost::Message>::decode(&[0][..]).unwrap().key, key(0));
}

#[test]
fn related_kinds_are_converted() {
    assert_eq!(read("10 05 00"), Ok(5.0_f64));
    assert_eq!(read("11 00 00 c0 3f 00"), Ok(1_i32));
    assert_eq!(read("19 01 fe 00"), Ok([1.0_f32, -2.0, 0.0]));
    assert_eq!(read("17 02 10 05 00 00"), Ok(key(5)));
    let dynamic = read::<Dynamic>("16 10 05 00 00").unwrap();
    assert_eq!((dynamic.type_id(), dynamic.decode()), (0, Ok(key(5))));
}

#[test]
fn malformed_beans_name_the_cause() {
    assert_eq!(read::<i32>("13 00 00"), Err(BeanError::Kind(3)));
    assert_eq!(read::<i32>("2d 00"), Err(BeanError::Kind(13)));
    assert_eq!(read::<i8>("10 43 e8 00"), Err(BeanError::Range(1000)));
    assert_eq!(read::<String>("13 01 ff 00"), Err(BeanError::Utf8));
    assert_eq!(read::<i32>("10 01 03 00 00"), Err(BeanError::FieldId));
    assert_eq!(read::<i32>("f0 f0 ff ff ff ff 01 00"), Err(BeanError::FieldId));
    assert_eq!(read::<i32>("10 01 01 10 02 00"), Err(BeanError::Inherited));
    assert_eq!(read::<i32>("10 07 16 10 01 01 10 02 00 00"), Ok(7), "an unknown field may have a parent");
    assert_eq!(read::<BTreeSet<i32>>("14 f0 f0 ff ff ff ff 00"), Err(BeanError::Truncated));
}

#[test]
fn depth_and_memory_are_bounded() {
    let nested = |depth: u32| [vec![0x16; depth as usize - 1], vec![0; depth as usize]].concat();
    assert_eq!(EmptyBean::from_bytes(&nested(DEPTH_MAX)), Ok(EmptyBean));
    assert_eq!(EmptyBean::from_bytes(&nested(DEPTH_MAX + 1)), Err(BeanError::Depth));
    let decode =
        |count| One::<Vec<Demo>>::from_bytes(&One { value: vec![EmptyBean; count] }.to_bytes()).err();
    let most = ELEMENT_BYTES_MAX / size_of::<Demo>();
    assert_eq!((decode(most), decode(most + 1)), (None, Some(BeanError::TooLarge)));
}
