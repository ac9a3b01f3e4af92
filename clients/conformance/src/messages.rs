//! The game's messages, generated from `proto/conformance.proto`.

include!(concat!(env!("OUT_DIR"), "/conformance.rs"));

pub const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/conformance.bin"));

impl Note {
    pub fn new(text: &str, number: u64) -> Self {
        Self { text: text.to_owned(), number }
    }
}

impl Everything {
    /// Formats the values that the driver command `fields` prints.
    pub fn fields(&self) -> String {
        let Self {
            an_int32, an_int64, a_uint32, a_uint64, a_sint32, a_sint64, a_fixed64, an_sfixed64, ..
        } = self;
        let text = crate::hex::encode(&self.text);
        format!(
            "{an_int32} {an_int64} {a_uint32} {a_uint64} {a_sint32} {a_sint64} {a_fixed64} {an_sfixed64} {text}"
        )
    }
}
