//! The request fields of `once` and `route_by`. The tag of a named field is found at the start, by setting the
//! field in an empty message and encoding it. That works for every prost message and needs no descriptors.

use std::sync::OnceLock;

use bytes::Bytes;
use prost::Message;
use prost::encoding::{self, DecodeContext};
use wire::skim::{self, Key};

use super::descriptor::Protocol;

/// A Rust type that a `once` field may have.
#[diagnostic::on_unimplemented(
    message = "a request id cannot be a `{Self}`",
    label = "`once` needs a `uint64`, `int64`, `uint32` or `int32` field"
)]
pub trait RequestId: RouteKey {}

/// A Rust type that a `route_by` field may have.
#[diagnostic::on_unimplemented(
    message = "requests cannot be routed by a `{Self}`",
    label = "`route_by` needs an integer, `bool`, `string` or `bytes` field"
)]
pub trait RouteKey {
    /// Returns a value other than the default; 1 for an integer.
    fn probe() -> Self;
}

macro_rules! keys {
    ($($ty:ty = $probe:expr),*) => {$(
        #[diagnostic::do_not_recommend]
        impl RouteKey for $ty {
            fn probe() -> Self {
                $probe
            }
        }

        #[diagnostic::do_not_recommend]
        impl RouteKey for Option<$ty> {
            fn probe() -> Self {
                Some($probe)
            }
        }
    )*};
}

macro_rules! ids {
    ($($ty:ty),*) => {$(
        keys!($ty = 1);
        #[diagnostic::do_not_recommend]
        impl RequestId for $ty {}
        #[diagnostic::do_not_recommend]
        impl RequestId for Option<$ty> {}
    )*};
}

ids!(u64, i64, u32, i32);
keys!(bool = true, String = "1".to_owned(), Vec<u8> = vec![1], Bytes = Bytes::from_static(&[1]));

/// The handler argument that refers to a field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Once,
    RouteBy,
}

/// A request field that a handler's attribute refers to.
#[derive(Debug, Clone)]
pub struct RequestField {
    pub(crate) protocol: i32,
    pub(crate) purpose: Purpose,
    /// The tag, or why the field cannot be used.
    pub(crate) tag: Result<u32, String>,
}

impl RequestField {
    /// Describes `once = 1`.
    pub fn once_by_tag(protocol: &Protocol, tag: u32) -> Self {
        Self { protocol: protocol.id, purpose: Purpose::Once, tag: Ok(tag) }
    }

    /// Describes `once = "name"`.
    pub fn once<Q: Message + Default, T: RequestId>(
        protocol: &Protocol,
        name: &str,
        field: fn(&mut Q) -> &mut T,
    ) -> Self {
        let tag = probe(field, |key| key == Key::Number(1))
            .ok_or_else(|| unusable(protocol, "once", name, "uint64, int64, uint32 or int32"));
        Self { protocol: protocol.id, purpose: Purpose::Once, tag }
    }

    /// Returns the tag of a protocol's `once` field, or 0 if it is unusable. Clients need it for each request, so
    /// `fields` runs only if `cache` is empty.
    pub fn once_tag(cache: &OnceLock<u32>, fields: fn() -> Vec<Self>, protocol: i32) -> u32 {
        *cache.get_or_init(|| tag_of(&fields(), protocol, Purpose::Once).unwrap_or(0))
    }

    /// Describes `route_by = "name"`.
    pub fn route_by<Q: Message + Default, T: RouteKey>(
        protocol: &Protocol,
        name: &str,
        field: fn(&mut Q) -> &mut T,
    ) -> Self {
        let tag = probe(field, |_| true)
            .ok_or_else(|| unusable(protocol, "route_by", name, "a varint integer, bool, string or bytes"));
        Self { protocol: protocol.id, purpose: Purpose::RouteBy, tag }
    }
}

fn unusable(
    Protocol { name: handler, request, .. }: &Protocol,
    argument: &str,
    name: &str,
    types: &str,
) -> String {
    format!(
        "`{argument}` of {handler} cannot use the field `{name}` of {request}; make its protobuf type {types}"
    )
}

/// Returns the tag of the field, if linkd and the provider can read it and its probe value is `accepted`.
fn probe<Q: Message + Default, T: RouteKey>(
    field: fn(&mut Q) -> &mut T,
    accepted: fn(Key<'_>) -> bool,
) -> Option<u32> {
    let mut message = Q::default();
    // Required fields of proto2 are encoded even in an empty message.
    let empty = message.encode_to_vec();
    *field(&mut message) = T::probe();
    let probed = message.encode_to_vec();
    let mut rest = probed.as_slice();
    loop {
        let (tag, wire) = encoding::decode_key(&mut rest).ok()?;
        encoding::skip_field(wire, tag, &mut rest, DecodeContext::default()).ok()?;
        let value = skim::field(&probed, tag);
        if value != skim::field(&empty, tag) {
            return value.ok()?.is_some_and(accepted).then_some(tag);
        }
    }
}

/// Returns the tag of a protocol's field, if the attribute refers to a usable one.
pub(crate) fn tag_of(fields: &[RequestField], protocol: i32, purpose: Purpose) -> Option<u32> {
    let field = fields.iter().find(|field| field.protocol == protocol && field.purpose == purpose)?;
    field.tag.as_ref().ok().copied()
}
