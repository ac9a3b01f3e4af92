//! Levels for messages that are not pushes, and conflicting levels.
use linkstead::module;

#[derive(Clone, PartialEq, prost::Message)]
pub struct Shout {}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Seen {}

pub struct Hall;
pub struct Room;
pub struct Attic;

#[module(id = 7, pushes(Shout), sheddable(Seen), critical(Seen))]
impl Hall {}

#[module(id = 8, sheddable(Shout))]
impl Room {}

#[module(id = 9, pushes(Shout, Shout), sheddable(Shout), critical(Shout))]
impl Attic {}

fn main() {}
