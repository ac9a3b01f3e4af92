//! The tavern's error codes. The client receives the number in the response; the text is only logged.

use linkstead::Error;

macro_rules! codes {
    ($($name:ident = $number:literal, $text:literal;)*) => {
        $(
            #[doc = concat!($text, ".")]
            pub const $name: i32 = $number;
        )*

        /// All codes.
        pub const ALL: &[i32] = &[$($number),*];

        /// Returns the description of a code.
        pub fn text(code: i32) -> &'static str {
            match code {
                $($number => $text,)*
                _ => "unknown tavern error",
            }
        }
    };
}

codes! {
    BAD_ROOM_NAME = 1, "a room's name has 1 to 32 bytes without control characters";
    BAD_TEXT = 2, "what you say has 1 to 500 bytes without control characters";
    NOT_IN_ROOM = 3, "you are not in this room";
    ROOM_FULL = 4, "this room is full";
    NO_MORE_ROOMS = 5, "this server has reached its room limit";
    TOO_MANY_ROOMS = 6, "you are in too many rooms";
    NOT_HERE = 7, "no such guest is here";
    NOT_KEEPER = 8, "only the keeper may do this";
    SHOWN_OUT = 9, "the keeper has shown you out";
}

/// Returns the handler error for one of these codes.
pub fn refuse(code: i32) -> Error {
    Error::code(code, text(code))
}

/// Rejects text that is empty, too long or contains control characters.
pub fn check_text(text: &str) -> Result<(), i32> {
    let fine = (1..=500).contains(&text.len()) && !text.chars().any(char::is_control);
    if fine { Ok(()) } else { Err(BAD_TEXT) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_length_and_characters_are_validated() {
        assert!(check_text("héllo, 世界").is_ok());
        assert!(check_text(&"x".repeat(500)).is_ok());
        for bad in ["", "a\nb", "\u{1b}[2J", &"x".repeat(501)] {
            assert_eq!(check_text(bad), Err(BAD_TEXT), "{bad:?}");
        }
        assert_eq!(text(ROOM_FULL), "this room is full");
    }
}
