//! Formats the errors of libraries. It defines no error of its own.

/// Formats an error with its causes on one line; many libraries leave the cause out of a message. A cause that
/// its wrapper already quotes is left out.
pub fn chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        let message = error.to_string();
        if !text.contains(&message) {
            text = format!("{text}: {message}");
        }
        cause = error.source();
    }
    text
}
