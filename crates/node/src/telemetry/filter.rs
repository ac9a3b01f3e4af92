//! Parses `node.log.level`. The filter syntax reads any unknown word as a component's name, so a misspelt
//! level would turn the log off.

use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::LevelFilter;

use super::{TelemetryError, repeats};

/// Linkstead's log targets, and the libraries that operators ask for.
const COMPONENTS: &[&str] = &[
    "linkd",
    "linkstead",
    "service_manager",
    "global_cache",
    "node",
    "net",
    "mesh",
    "tables",
    "store",
    "consensus",
    "client",
    "cli",
    "openraft",
    "tonic",
    "hyper",
    "h2",
];

/// A parsed filter, and a warning for each part that probably does not do what was meant.
pub(crate) struct Filter {
    pub filter: EnvFilter,
    pub warnings: Vec<String>,
}

pub(crate) fn parse(text: &str) -> Result<Filter, TelemetryError> {
    let mut warnings = Vec::new();
    let mut directives = directives(text, &mut warnings);
    // openraft logs every attempt to reach a dead member, ten a second. Linkstead logs the Raft events that
    // operators need itself.
    if !text.contains("openraft") {
        directives.push("openraft=off".to_owned());
    }
    if directives.first().is_some_and(|first| first != "off" && first != "error") {
        directives.push(format!("{}=warn", repeats::TARGET));
    }
    let filter = EnvFilter::builder().parse(directives.join(","));
    let filter = filter.map_err(|why| TelemetryError::Level { level: text.to_owned(), why: why.to_string() });
    Ok(Filter { filter: filter?, warnings })
}

fn directives(text: &str, warnings: &mut Vec<String>) -> Vec<String> {
    let mut directives = Vec::new();
    let mut needs_default = false;
    for part in parts(text) {
        directives.push(match part.split_once('=') {
            _ if part.contains(['[', ']', '{', '}']) => part,
            Some((target, word)) => format!("{}={}", component(target, warnings), level(word).unwrap_or(word.into())),
            None => level(&part).unwrap_or_else(|| {
                let target = part.replace('-', "_");
                if COMPONENTS.contains(&target.as_str()) || part.contains("::") {
                    return target;
                }
                needs_default = true;
                warnings.push(format!(
                    "{part:?} is not a level, so it is read as the name of a component; use off, error, warn, \
                     info, debug or trace, or COMPONENT=LEVEL"
                ));
                part.clone()
            }),
        });
    }
    if (needs_default || directives.is_empty()) && !directives.iter().any(|it| level(it).is_some()) {
        directives.insert(0, "info".to_owned());
    }
    directives
}

/// Splits at commas. Without span filters, whose values may contain them, also at semicolons and spaces.
fn parts(text: &str) -> Vec<String> {
    let tight = text.split('=').map(str::trim).collect::<Vec<_>>().join("=");
    let separates = |c: char| c == ',' || (!text.contains('[') && (c == ';' || c.is_whitespace()));
    tight.split(separates).map(str::trim).filter(|part| !part.is_empty()).map(str::to_owned).collect()
}

/// Returns the level that a word names, here or in another logging library.
fn level(word: &str) -> Option<String> {
    let word = word.to_ascii_lowercase();
    let level = match word.as_str() {
        "" => return None,
        "none" | "silent" => "off",
        "err" | "fatal" | "critical" | "crit" | "severe" => "error",
        "warning" => "warn",
        "information" | "informational" | "notice" => "info",
        "all" => "trace",
        other => other,
    };
    level.parse::<LevelFilter>().ok().map(|level| level.to_string())
}

/// Returns the log target that `name` stands for.
fn component(name: &str, warnings: &mut Vec<String>) -> String {
    let plain = name.to_ascii_lowercase().replace('-', "_");
    let plain = plain.strip_prefix("linkstead_").unwrap_or(&plain);
    if COMPONENTS.contains(&plain) {
        return plain.to_owned();
    }
    let is_near = |known: &&&str| known.len() > 4 && strsim::damerau_levenshtein(plain, known) == 1;
    let meant = if name.eq_ignore_ascii_case("provider") {
        Some(&"linkstead")
    } else {
        COMPONENTS.iter().find(is_near)
    };
    if let Some(meant) = meant {
        warnings.push(format!("Linkstead has no component {name:?}; did you mean {meant}?"));
    }
    name.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> (String, usize) {
        assert!(parse(text).is_ok(), "{text}");
        let mut warnings = Vec::new();
        (directives(text, &mut warnings).join(","), warnings.len())
    }

    #[test]
    fn ordinary_spellings_select_the_intended_level() {
        for (text, meant) in [
            ("WARNING", "warn"),
            (" Fatal ", "error"),
            ("", "info"),
            ("info, linkd = Warning;service-manager=debug", "info,linkd=warn,service_manager=debug"),
            ("warn linkstead-linkd=debug", "warn,linkd=debug"),
            ("linkd", "linkd"),
            ("tavern::rooms,my-target=info", "tavern::rooms,my-target=info"),
            ("info,game[room{name=a b}]=debug", "info,game[room{name=a b}]=debug"),
        ] {
            assert_eq!(read(text), (meant.to_owned(), 0), "{text}");
        }
    }

    #[test]
    fn unknown_word_warns_and_keeps_the_log_on() {
        for (text, meant) in [
            ("verbose", "info,verbose"),
            ("warn,linkd:debug", "warn,linkd:debug"),
            ("info,lnikd=debug", "info,lnikd=debug"),
            ("info,provider=debug", "info,provider=debug"),
        ] {
            assert_eq!(read(text), (meant.to_owned(), 1), "{text}");
        }
    }
}
