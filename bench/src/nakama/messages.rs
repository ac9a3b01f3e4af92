//! The fields of Nakama's API that the benchmark uses. prost encodes a `bool` or an `i32` as the wrapper message that
//! the API has for an optional one.

/// Any message whose first field is an ID: a device, a user, a channel, a match.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Id {
    #[prost(string, tag = "1")]
    pub id: String,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Authenticate {
    #[prost(message, optional, tag = "1")]
    pub device: Option<Id>,
    #[prost(message, optional, tag = "2")]
    pub create: Option<bool>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Session {
    #[prost(string, tag = "2")]
    pub token: String,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Rename {
    #[prost(message, optional, tag = "1")]
    pub username: Option<String>,
}

/// An account or a friend.
#[derive(Clone, PartialEq, prost::Message)]
pub struct WithUser {
    #[prost(message, optional, tag = "1")]
    pub user: Option<Id>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct AddFriends {
    #[prost(string, repeated, tag = "1")]
    pub ids: Vec<String>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct ListFriends {
    #[prost(message, optional, tag = "1")]
    pub limit: Option<i32>,
    #[prost(message, optional, tag = "2")]
    pub state: Option<i32>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Friends {
    #[prost(message, repeated, tag = "1")]
    pub friends: Vec<WithUser>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct ListAround {
    #[prost(string, tag = "1")]
    pub board: String,
    #[prost(message, optional, tag = "2")]
    pub limit: Option<u32>,
    #[prost(string, tag = "3")]
    pub owner: String,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct ListTop {
    #[prost(string, tag = "1")]
    pub board: String,
    #[prost(message, optional, tag = "3")]
    pub limit: Option<u32>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Scores {
    #[prost(message, repeated, tag = "1")]
    pub scores: Vec<Score>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Score {
    #[prost(string, tag = "2")]
    pub owner: String,
}

/// A message on the WebSocket. A reply has the `call` of its request.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Envelope {
    #[prost(string, tag = "1")]
    pub call: String,
    #[prost(message, optional, tag = "2")]
    pub channel: Option<Id>,
    #[prost(message, optional, tag = "3")]
    pub join: Option<Join>,
    #[prost(message, optional, tag = "5")]
    pub line: Option<Line>,
    #[prost(message, optional, tag = "7")]
    pub send: Option<SendLine>,
    #[prost(message, optional, tag = "11")]
    pub error: Option<Failure>,
    #[prost(message, optional, tag = "12")]
    pub joined_match: Option<Id>,
    #[prost(message, optional, tag = "13")]
    pub create_match: Option<()>,
    #[prost(message, optional, tag = "14")]
    pub relayed: Option<Relayed>,
    #[prost(message, optional, tag = "15")]
    pub relay: Option<Relay>,
    #[prost(message, optional, tag = "16")]
    pub join_match: Option<Id>,
    #[prost(message, optional, tag = "24")]
    pub rpc: Option<Rpc>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Join {
    #[prost(string, tag = "1")]
    pub room: String,
    #[prost(int32, tag = "2")]
    pub kind: i32,
    #[prost(message, optional, tag = "3")]
    pub is_stored: Option<bool>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Line {
    #[prost(string, tag = "6")]
    pub content: String,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct SendLine {
    #[prost(string, tag = "1")]
    pub channel: String,
    #[prost(string, tag = "2")]
    pub content: String,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Relay {
    #[prost(string, tag = "1")]
    pub match_id: String,
    #[prost(int64, tag = "2")]
    pub code: i64,
    #[prost(string, tag = "3")]
    pub data: String,
    #[prost(bool, tag = "5")]
    pub is_reliable: bool,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Relayed {
    #[prost(string, tag = "4")]
    pub data: String,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Failure {
    #[prost(string, tag = "2")]
    pub text: String,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Rpc {
    #[prost(string, tag = "1")]
    pub id: String,
    #[prost(string, tag = "2")]
    pub payload: String,
}
