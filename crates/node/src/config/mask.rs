//! Masks passwords in connection strings. It does not validate them, because malformed ones are printed most.

use std::ops::Range;

/// Replaces the passwords in a URL, a `key=value` connection string or a message that quotes one with `***`.
///
/// A password may contain unescaped `/`, `@`, `?` or `#`, so an ambiguous text loses more than its password.
pub fn mask_passwords(text: &str) -> String {
    let mut secrets: Vec<_> = after_user(text).into_iter().chain(named(text)).collect();
    secrets.sort_by_key(|secret| secret.start);
    let (mut masked, mut done) = (String::new(), 0);
    for secret in secrets.into_iter().filter(|secret| !secret.is_empty()) {
        if secret.start > done {
            masked.push_str(&text[done..secret.start]);
            masked.push_str("***");
        }
        done = done.max(secret.end);
    }
    masked + &text[done..]
}

/// Finds the password of `USER:PASSWORD@HOST`.
fn after_user(text: &str) -> Option<Range<usize>> {
    let authority = text.find("://").map(|scheme| scheme + 3);
    let user = authority.unwrap_or(0);
    let start = user + text[user..].find(':')? + 1;
    match text.rfind('@') {
        // Without a scheme, only a single word is taken for a connection string.
        Some(end) if end >= start => {
            (authority.is_some() || !text[start..end].contains(' ')).then_some(start..end)
        }
        Some(_) => None,
        // The host is missing if the colon is not followed by a port.
        None => {
            let is_user = authority.is_some() && !text[user..start].contains(['/', '[', ' ', '?']);
            let port = text[start..].split(|c: char| !c.is_alphanumeric()).next().unwrap_or_default();
            (is_user && !port.bytes().all(|byte| byte.is_ascii_digit())).then_some(start..text.len())
        }
    }
}

/// Finds the values of `password=`, `sslpassword=` and the like.
fn named(text: &str) -> impl Iterator<Item = Range<usize>> {
    text.match_indices('=').filter_map(|(equals, _)| {
        let before = text[..equals].trim_end();
        let head = before.trim_end_matches(|c: char| c.is_ascii_alphanumeric() || c == '%');
        let name = before[head.len()..].to_ascii_lowercase();
        let in_query = head.ends_with(['?', '&']);
        // An escaped name may spell any of the others.
        let secret = ["password", "passwd", "pwd"].iter().any(|end| name.ends_with(end))
            || in_query && (name == "pass" || name.contains('%'));
        let mut separators = text[equals..].match_indices('&').map(|(at, _)| equals + at);
        let end = separators.find(|at| in_query && is_parameter(&text[at + 1..]));
        secret.then(|| equals + 1..end.unwrap_or(text.len()))
    })
}

fn is_parameter(text: &str) -> bool {
    let is_name = |name: &str| name.bytes().all(|byte| byte.is_ascii_alphabetic() || b"_-".contains(&byte));
    text.split_once('=').is_some_and(|(name, _)| !name.is_empty() && is_name(name))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Origin, Problem};

    #[test]
    fn passwords_are_masked_in_every_form() {
        let cases = [
            ("postgres://game:plum@db:5432/game", "postgres://game:***@db:5432/game"),
            ("POSTGRES://game:a/b@c#d?e%f:g h@db/game", "POSTGRES://game:***@db/game"),
            ("mysql://game@server:plum@db/game", "mysql://game@server:***@db/game"),
            (
                "postgres://db/game?password=a&b#c&sslmode=require",
                "postgres://db/game?password=***&sslmode=require",
            ),
            ("postgres://db:1/game?password=a@b", "postgres://db:***"),
            (
                "postgres://g:a@db/g?pass%77ord=c&SslPassword=b",
                "postgres://g:***@db/g?pass%77ord=***&SslPassword=***",
            ),
            ("host=db password = 'a b&c=d' user=game", "host=db password =***"),
            ("Server=db;Pwd=plum;", "Server=db;Pwd=***"),
            ("game:plum@tcp(db)/game", "game:***@tcp(db)/game"),
            ("postgres://game:plum/game", "postgres://game:***"),
        ];
        for (text, masked) in cases {
            assert_eq!(mask_passwords(text), masked);
            assert_eq!(mask_passwords(masked), masked);
        }
    }

    #[test]
    fn text_without_a_password_is_unchanged() {
        for text in [
            "",
            "postgres://game@db-1:5432,db-2/game?sslmode=require",
            "postgres://[::1]:5432/game",
            "\"http://10.9.0.5:7720\": expected HOST:PORT",
            "provider.records.password_file=/etc/password",
            "expected: a name such as game@example",
        ] {
            assert_eq!(mask_passwords(text), text);
        }
    }

    #[test]
    fn problems_mask_the_flag_and_the_quoted_value() {
        let origin = Origin::Flag("provider.records.backend=postgres://game:plum@db/game".to_owned());
        let why = "unknown variant `postgres://game:plum@db/game`".to_owned();
        let text =
            Problem::BadValue { place: origin, key: "provider.records.backend".to_owned(), why }.to_string();
        assert_eq!(text.matches("game:***@db").count(), 2, "{text}");
    }
}
