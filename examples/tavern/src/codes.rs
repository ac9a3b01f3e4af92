//! The tavern's error codes. The client receives the number and the name; the text is only logged.

use crate::hall::NAME_BYTES_MAX;

/// Why the tavern rejects a request or ends a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq, linkstead::ErrorCode)]
#[non_exhaustive]
pub enum Refusal {
    /// a room's name has 1 to 32 bytes without control characters
    BadRoomName = 1,
    /// what you say has 1 to 500 bytes without control characters
    BadText = 2,
    /// you are not in this room
    NotInRoom = 3,
    /// this room is full
    RoomFull = 4,
    /// this server has reached its room limit
    NoMoreRooms = 5,
    /// you are in too many rooms
    TooManyRooms = 6,
    /// no such guest is here
    NotHere = 7,
    /// only the keeper may do this
    NotKeeper = 8,
    /// the keeper has shown you out
    ShownOut = 9,
    /// this guest's mailbox is full
    MailboxFull = 10,
}

/// Rejects a room name that is empty, too long or contains control characters.
pub(crate) fn validate_room(name: &str) -> Result<(), Refusal> {
    let fine = (1..=NAME_BYTES_MAX).contains(&name.len()) && !name.chars().any(char::is_control);
    if fine { Ok(()) } else { Err(Refusal::BadRoomName) }
}

/// Rejects text that is empty, too long or contains control characters.
pub fn validate_text(text: &str) -> Result<(), Refusal> {
    let fine = (1..=500).contains(&text.len()) && !text.chars().any(char::is_control);
    if fine { Ok(()) } else { Err(Refusal::BadText) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_length_and_characters_are_validated() {
        assert!(validate_text("héllo, 世界").is_ok());
        assert!(validate_text(&"x".repeat(500)).is_ok());
        for bad in ["", "a\nb", "\u{1b}[2J", &"x".repeat(501)] {
            assert_eq!(validate_text(bad), Err(Refusal::BadText), "{bad:?}");
        }
    }
}
