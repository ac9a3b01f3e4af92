//! Reads the refusal of a release that does harm.

/// Returns the names that a refusal asks to accept, and none for another error.
pub fn harm_names(refusal: &str) -> Vec<&str> {
    let names = refusal.split_once("`--accept ").and_then(|(_, rest)| rest.split_once('`'));
    names.map(|(names, _)| names.split(',').collect()).unwrap_or_default()
}
