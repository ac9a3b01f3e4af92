//! ReportError: a linkd's notification to a client of an error outside any request.

use base::{ModuleId, ProtocolId, TypeId};
use bytes::BytesMut;

use crate::link::message::Ban;
use crate::payload::{self, Head};
use crate::tagged::{BadBean, Reader, Value, Writer};

pub const REPORT_ERROR: TypeId = TypeId::new(ModuleId(11011), ProtocolId(918874807));

/// The fields of a ban. The IDs leave room for Zeze's own, but need no long tag, which some clients cannot read.
const BAN_UNTIL_FIELD: u32 = 14;
const BAN_REASON_FIELD: u32 = 15;
/// The value of [`BAN_UNTIL_FIELD`] for a permanent ban.
const PERMANENT: i64 = -1;
/// The last second of the year 9999, where the date types of some SDKs end.
const UNTIL_S_MAX: i64 = 253_402_300_799;

/// The source of a report.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum From {
    /// The gateway; `code` is a number of [`crate::code`].
    Link = 0,
    /// A provider's Kick; `code` is the game's.
    Provider = 1,
    /// A dynamic module with no bound provider; `code` is its module id.
    DynamicModule = 2,
}

/// One report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReportError {
    pub from: i64,
    pub code: i64,
    pub text: String,
}

impl ReportError {
    pub fn decode(body: &[u8]) -> Result<Self, BadBean> {
        let mut report = Self { from: 0, code: 0, text: String::new() };
        let mut reader = Reader::new(body);
        while let Some(field) = reader.field()? {
            match field {
                (1, Value::Integer(v)) => report.from = v,
                (2, Value::Integer(v)) => report.code = v,
                (3, Value::Bytes(v)) => report.text = String::from_utf8_lossy(v).into_owned(),
                _ => {}
            }
        }
        Ok(report)
    }
}

impl Ban {
    /// Describes a ban that ends at `until_s`, in seconds since 1970, or never.
    pub fn new(reason: impl Into<String>, until_s: Option<u64>) -> Self {
        Self { reason: reason.into(), until_s }
    }

    /// Returns the ban in the fields of a ReportError, unless they are absent or its end is out of range.
    pub fn in_report(body: &[u8]) -> Option<Self> {
        let mut until = 0;
        let mut reason: &[u8] = &[];
        let mut reader = Reader::new(body);
        while let Some(field) = reader.field().ok()? {
            match field {
                (BAN_UNTIL_FIELD, Value::Integer(value)) => until = value,
                (BAN_REASON_FIELD, Value::Bytes(value)) => reason = value,
                _ => {}
            }
        }

        let until_s = match until {
            PERMANENT => None,
            1..=UNTIL_S_MAX => Some(until.unsigned_abs()),
            _ => return None,
        };
        Some(Self::new(String::from_utf8_lossy(reason), until_s))
    }
}

/// Appends a whole ReportError frame.
pub fn encode(out: &mut BytesMut, from: From, code: i32, text: &str) {
    encode_with_ban(out, from, code, text, None);
}

/// Like [`encode`], and adds the fields of a ban.
pub fn encode_with_ban(out: &mut BytesMut, from: From, code: i32, text: &str, ban: Option<&Ban>) {
    payload::encode_frame(out, REPORT_ERROR, Head::PROTOCOL, |out| {
        let mut writer = Writer::new(out);
        writer.integer(1, from as i64);
        writer.integer(2, code.into());
        writer.bytes(3, text.as_bytes());

        if let Some(ban) = ban {
            let clamp = |until_s: u64| until_s.clamp(1, UNTIL_S_MAX.unsigned_abs()).cast_signed();
            writer.integer(BAN_UNTIL_FIELD, ban.until_s.map_or(PERMANENT, clamp));
            writer.bytes(BAN_REASON_FIELD, ban.reason.as_bytes());
        }
        writer.end();
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn report_bytes_match_zeze() {
        let mut out = BytesMut::new();
        encode(&mut out, From::Link, 2, "np");
        let expected =
            [3, 0x2b, 0, 0, 0xb7, 0xea, 0xc4, 0x36, 8, 0, 0, 0, 2, 0x20, 2, 0x13, 2, 0x6e, 0x70, 0];
        assert_eq!(&out[..], expected);
        let report = ReportError::decode(&out[13..]).unwrap();
        assert_eq!(report, ReportError { from: 0, code: 2, text: "np".into() });
        assert_eq!(Ban::in_report(&out[13..]), None);
    }

    /// An erasure clears the reason, which the encoding then leaves out.
    #[test]
    fn ban_round_trips_beside_the_text() {
        for ban in [Ban::new("spam", Some(4_102_444_800)), Ban::new("spam", None), Ban::new("", None)] {
            let mut out = BytesMut::new();
            encode_with_ban(&mut out, From::Provider, 118, "bye", Some(&ban));

            assert_eq!(Ban::in_report(&out[13..]), Some(ban));
            assert_eq!(ReportError::decode(&out[13..]).unwrap().text, "bye");
        }
    }

    #[test]
    fn ban_with_an_end_out_of_range_is_ignored() {
        for until in [-2, UNTIL_S_MAX + 1] {
            let mut body = Vec::new();
            let mut writer = Writer::new(&mut body);
            writer.integer(BAN_UNTIL_FIELD, until);
            writer.end();

            assert_eq!(Ban::in_report(&body), None);
        }
    }
}
