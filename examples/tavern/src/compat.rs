//! The earlier form of this crate's API, with error codes as plain numbers. A new game needs none of it.

use crate::codes::Refusal;
use crate::hall::{Departure, Entry, Hall};

pub(crate) mod codes {
    use linkstead::{Error, ErrorCode};

    use super::Refusal;

    pub const BAD_ROOM_NAME: i32 = Refusal::BadRoomName as i32;
    pub const BAD_TEXT: i32 = Refusal::BadText as i32;
    pub const NOT_IN_ROOM: i32 = Refusal::NotInRoom as i32;
    pub const ROOM_FULL: i32 = Refusal::RoomFull as i32;
    pub const NO_MORE_ROOMS: i32 = Refusal::NoMoreRooms as i32;
    pub const TOO_MANY_ROOMS: i32 = Refusal::TooManyRooms as i32;
    pub const NOT_HERE: i32 = Refusal::NotHere as i32;
    pub const NOT_KEEPER: i32 = Refusal::NotKeeper as i32;
    pub const SHOWN_OUT: i32 = Refusal::ShownOut as i32;

    /// The numbers of all codes.
    pub const ALL: &[i32] = &[1, 2, 3, 4, 5, 6, 7, 8, 9];

    /// Returns the description of a code.
    pub fn text(code: i32) -> &'static str {
        Refusal::from_code(code).map_or("unknown tavern error", |code| code.describe().text)
    }

    /// Returns the handler error for a code.
    pub fn refuse(code: i32) -> Error {
        Error::code(code, text(code))
    }

    #[doc(hidden)]
    pub fn check_text(text: &str) -> Result<(), i32> {
        crate::codes::validate_text(text).map_err(super::number)
    }
}

fn number(refusal: Refusal) -> i32 {
    refusal as i32
}

impl<L: Ord + Clone> Hall<L> {
    #[doc(hidden)]
    pub fn enter(&mut self, room: &str, account: &str, link: &L) -> Result<Entry<L>, i32> {
        self.join(room, account, link).map_err(number)
    }

    #[doc(hidden)]
    pub fn leave(&mut self, room: &str, account: &str, link: &L) -> Result<Departure<L>, i32> {
        self.depart(room, account, link).map_err(number)
    }

    #[doc(hidden)]
    pub fn audience(&self, room: &str, account: &str, link: &L) -> Result<Vec<L>, i32> {
        self.recipients(room, account, link).map_err(number)
    }
}

#[cfg(test)]
mod tests {
    use linkstead::ErrorCode;

    use super::*;

    #[test]
    fn numbers_and_texts_are_unchanged() {
        assert!(Refusal::CODES.iter().map(|code| &code.code).take(codes::ALL.len()).eq(codes::ALL));
        assert_eq!(codes::refuse(codes::ROOM_FULL).to_string(), "code 4: this room is full");
        assert_eq!((codes::check_text(""), Hall::default().audience("attic", "ann", &1)), (Err(2), Err(3)));
    }
}
