//! The shapes of protobuf's well-known data types, as `prost-build` maps them to Rust. Types that describe a
//! schema, such as descriptors, have none.

use prost_types::{Any, Duration, FieldMask, ListValue, Struct, Timestamp, Value};

use super::shape::{Fields, Scalar, Shape};

/// Implements `Shape` for messages that have only single scalars.
macro_rules! scalars {
    ($($message:ty { $($name:ident: $scalar:ident = $tag:literal),+ })*) => {$(
        #[diagnostic::do_not_recommend]
        impl Shape for $message {
            fn fields(out: &mut Fields) {
                $(out.scalar($tag, &[stringify!($name)], false, Scalar::$scalar);)+
            }
        }
    )*};
}

scalars! {
    Timestamp { seconds: Int64 = 1, nanos: Int32 = 2 }
    Duration { seconds: Int64 = 1, nanos: Int32 = 2 }
    Any { type_url: String = 1, value: Bytes = 2 }
    // The wrappers, such as `BoolValue`.
    bool { value: Bool = 1 }
    i32 { value: Int32 = 1 }
    i64 { value: Int64 = 1 }
    u32 { value: Uint32 = 1 }
    u64 { value: Uint64 = 1 }
    f32 { value: Float = 1 }
    f64 { value: Double = 1 }
    String { value: String = 1 }
    Vec<u8> { value: Bytes = 1 }
}

/// `google.protobuf.Empty`.
impl Shape for () {
    fn fields(_: &mut Fields) {}
}

impl Shape for FieldMask {
    fn fields(out: &mut Fields) {
        out.scalar(1, &["paths"], true, Scalar::String);
    }
}

impl Shape for Struct {
    fn fields(out: &mut Fields) {
        out.map_of::<Value>(1, &["fields"], Scalar::String);
    }
}

impl Shape for ListValue {
    fn fields(out: &mut Fields) {
        out.message::<Value>(1, &["values"], true);
    }
}

impl Shape for Value {
    fn fields(out: &mut Fields) {
        out.scalar(1, &["null_value"], false, Scalar::Int32);
        out.scalar(2, &["number_value"], false, Scalar::Double);
        out.scalar(3, &["string_value"], false, Scalar::String);
        out.scalar(4, &["bool_value"], false, Scalar::Bool);
        out.message::<Struct>(5, &["struct_value"], false);
        out.message::<ListValue>(6, &["list_value"], false);
    }
}
