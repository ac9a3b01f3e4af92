//! Zeze's tagged bean encoding and its varints.

use std::collections::BTreeMap;

use bytes::BytesMut;
use linkstead::bean::Bean;
use linkstead::bean::{Dynamic, EmptyBean};
use wire::auth::Auth;
use wire::handshake;
use wire::report::ReportError;
use wire::tagged::{Reader, Writer};
use wire::varint;

/// Auth: a decoded message survives a round trip.
pub fn auth(bytes: &[u8]) {
    let Ok(auth) = Auth::decode(bytes) else { return };
    let mut again = Vec::new();
    auth.encode(&mut again);
    assert_eq!(Auth::decode(&again), Ok(auth));
    assert!(again.len() <= bytes.len(), "{} bytes were written of {}", again.len(), bytes.len());
    let shown = format!("{auth:?}");
    assert!(shown.contains("token: ***") && !shown.contains(char::is_control));
}

/// ReportError, and the CHandshake that has a similar body.
pub fn report(bytes: &[u8]) {
    if let Ok(report) = ReportError::decode(bytes) {
        let mut again = BytesMut::new();
        let mut writer = Writer::new(&mut again);
        writer.integer(1, report.from);
        writer.integer(2, report.code);
        writer.bytes(3, report.text.as_bytes());
        writer.end();
        assert_eq!(ReportError::decode(&again), Ok(report));
    }
    // A plain handshake stays plain when more bytes follow.
    if handshake::is_plain(bytes) {
        assert!(handshake::is_plain(&[bytes, &[1]].concat()));
    }
}

/// Any bean: decoding terminates, is repeatable, and yields ascending fields, at most one per byte.
pub fn bean(bytes: &[u8]) {
    let (mut reader, mut fields, mut last) = (Reader::new(bytes), 0, 0);
    while let Ok(Some((id, _))) = reader.field() {
        assert!(id >= last);
        (fields, last) = (fields + 1, id);
        assert!(fields <= bytes.len());
    }
}

/// Both varint encodings.
pub fn varint(bytes: &[u8]) {
    let mut rest = bytes;
    if let Ok(value) = varint::read_long(&mut rest) {
        let mut again = Vec::new();
        varint::write_long(&mut again, value);
        assert!(again.len() <= bytes.len() - rest.len());
        assert_eq!(varint::read_long(&mut &again[..]), Ok(value));
    }
    let mut rest = bytes;
    if let Ok(value) = varint::read_uint(&mut rest) {
        let mut again = Vec::new();
        varint::write_uint(&mut again, value);
        assert!(again.len() <= bytes.len() - rest.len());
        assert_eq!(varint::read_uint(&mut &again[..]), Ok(value));
    }
}

/// A recursive bean with a field of each kind.
#[derive(Debug, Default, Bean)]
struct Everything {
    #[bean(id = 1)]
    number: i32,
    #[bean(id = 2)]
    float: f32,
    #[bean(id = 3)]
    text: String,
    #[bean(id = 4)]
    children: Vec<Everything>,
    #[bean(id = 5)]
    map: BTreeMap<i64, Vec<u8>>,
    #[bean(id = 6)]
    dynamic: Dynamic,
    #[bean(id = 7)]
    position: [f32; 3],
    #[bean(id = 40)]
    cell: [i32; 2],
}

/// A derived bean: input that decodes can also be skipped, and its encoding is stable.
pub fn derived(bytes: &[u8]) {
    let Ok(bean) = Everything::from_bytes(bytes) else { return };
    assert_eq!(EmptyBean::from_bytes(bytes), Ok(EmptyBean));
    let encoded = bean.to_bytes();
    drop(bean);
    assert_eq!(Everything::from_bytes(&encoded).map(|bean| bean.to_bytes()), Ok(encoded));
}
