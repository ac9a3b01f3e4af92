//! A module's protocols as typed constants, so that a client can't send one handler's message to another. The
//! `#[module]` macro writes them.

use std::marker::PhantomData;

use base::{ModuleId, ProtocolId, TypeId};

use crate::Level;

/// A request with a reply: `client.request(Rank::SUBMIT, SubmitScore { .. })`.
#[derive(Debug)]
pub struct Rpc<Request, Reply> {
    pub type_id: TypeId,
    pub name: &'static str,
    once_tag: OnceTag,
    types: PhantomData<fn(Request) -> Reply>,
}

/// The tag of a request's id field, or 0 if its handler has no `once`.
#[derive(Debug, Clone, Copy)]
enum OnceTag {
    Known(u32),
    /// The handler names the field, and a macro cannot see the tag of a name.
    Computed(fn() -> u32),
}

impl<Request, Reply> Rpc<Request, Reply> {
    pub const fn new(module: i32, protocol: i32, name: &'static str) -> Self {
        let type_id = TypeId::new(ModuleId(module), ProtocolId(protocol));
        Self { type_id, name, once_tag: OnceTag::Known(0), types: PhantomData }
    }

    /// Marks the request of a `once` handler whose id field has this tag. A client numbers the request if that
    /// field is 0. The tag 0 removes the mark.
    #[must_use]
    pub const fn with_once_tag(mut self, tag: u32) -> Self {
        self.once_tag = OnceTag::Known(tag);
        self
    }

    /// Like [`with_once_tag`](Self::with_once_tag), for a tag that is not a constant.
    #[doc(hidden)]
    #[must_use]
    pub const fn with_computed_once_tag(mut self, tag: fn() -> u32) -> Self {
        self.once_tag = OnceTag::Computed(tag);
        self
    }

    /// Returns the tag of the request's id field, or `None` if the request is not marked as `once`.
    pub fn once_tag(&self) -> Option<u32> {
        match self.once_tag.get() {
            0 => None,
            tag => Some(tag),
        }
    }
}

impl OnceTag {
    fn get(self) -> u32 {
        match self {
            Self::Known(tag) => tag,
            Self::Computed(compute) => compute(),
        }
    }
}

impl<Request, Reply> Clone for Rpc<Request, Reply> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<Request, Reply> Copy for Rpc<Request, Reply> {}

/// A one-way client message.
pub type Notify<Message> = Rpc<Message, ()>;

/// A message that providers push to clients. `#[module(pushes(…))]` implements it.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be pushed: no module declares it",
    label = "not in any module's `pushes(…)`",
    note = "add the message to one module: `#[module(id = …, pushes({Self}))]`"
)]
pub trait Push: prost::Message + Default {
    const TYPE_ID: TypeId;
    /// `Module.Message`, for logs.
    const NAME: &'static str;
    /// The priority for load shedding when a linkd's egress bandwidth is exceeded.
    const LEVEL: Level = Level::Normal;
}
