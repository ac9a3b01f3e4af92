//! Finds environment variables that look like settings but are ignored, because their names are misspelt.

use super::problem::{Origin, Problem};
use super::schema::{Keys, canonical};
use super::source::ENV_PREFIX;

/// The variables that the build script and the ready server read.
const KNOWN: [&str; 2] = ["LINKSTEAD_COMMIT", "LINKSTEAD_GAME_FILE"];

/// Returns a warning if the variable `name`, which is not a setting, was probably meant as one. The warning
/// does not show the value, which may be a secret.
pub(super) fn misspelt(name: &str, value: &str, keys: Keys<'_>) -> Option<Problem> {
    let upper = name.to_ascii_uppercase();
    let rest = upper.strip_prefix(ENV_PREFIX);
    if (rest.is_none() && !name.contains("__") && !upper.starts_with("LINKSTEAD"))
        || KNOWN.contains(&name)
        || is_service_link(&upper, value)
    {
        return None;
    }
    let all = keys.paths();
    let (whole, prefix) = (canonical(name), canonical(ENV_PREFIX));
    let distance = |key: &String| strsim::damerau_levenshtein(&whole, &format!("{prefix}{}", canonical(key)));
    let near = all.iter().map(|key| (distance(key), key)).min().filter(|(distance, _)| *distance <= 2);
    // The prefix or the section is missing.
    let partial = canonical(rest.unwrap_or(name));
    let is_tail = |key: &&String| {
        let mut tails = key.match_indices('.').map(|(at, _)| &key[at..]);
        canonical(key) == partial || (rest.is_some() && tails.any(|tail| canonical(tail) == partial))
    };
    let in_section =
        |section: &&str| rest.is_some_and(|rest| rest.starts_with(&format!("{section}_").to_uppercase()));
    let remedy = match near.map(|(_, key)| key).or_else(|| all.iter().find(is_tail)) {
        Some(key) => format!("did you mean {ENV_PREFIX}{}?", key.replace('.', "__").to_uppercase()),
        None if keys.names().iter().any(in_section) => {
            "two underscores separate the parts of a key".to_owned()
        }
        None => return None,
    };
    let why = format!("this variable is not a setting and is ignored; {remedy}");
    Some(Problem::Syntax { place: Origin::Env(name.to_owned()), why })
}

/// Kubernetes and Docker set such variables for every service, including one named `linkstead-linkd`.
fn is_service_link(name: &str, value: &str) -> bool {
    let after_port = name.split("_PORT_").nth(1);
    ["tcp://", "udp://", "sctp://"].iter().any(|scheme| name.ends_with("_PORT") && value.starts_with(scheme))
        || name.ends_with("_SERVICE_HOST")
        || name.contains("_SERVICE_PORT")
        || after_port.is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
}
