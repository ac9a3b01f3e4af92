//! The browser client and its routes. The page also fetches `config.json`, which lists the gateways:
//! `{"gateways": ["ws://127.0.0.1:7711"]}`. With `"ticket": "PATH"`, the page POSTs the guest's name to that
//! path to get a ticket.

use std::collections::BTreeMap;
use std::future::ready;

use linkstead::Setup;
use linkstead::routes::http::header::{CONTENT_SECURITY_POLICY, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};
use linkstead::routes::routing::get;
use linkstead::routes::{Json, Router};

/// One file of the page.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct File {
    /// The URL path without the leading `/`; empty for the page itself.
    pub path: &'static str,
    pub content_type: &'static str,
    pub text: &'static str,
}

const JS: &str = "text/javascript; charset=utf-8";

macro_rules! files {
    ($($path:literal, $content_type:expr, $text:expr;)*) => {
        /// All files of the page. The client library comes from `clients/js`.
        pub const FILES: &[File] =
            &[$(File { path: $path, content_type: $content_type, text: $text }),*];
    };
}

files! {
    "", "text/html; charset=utf-8", include_str!("../web/index.html");
    "style.css", "text/css; charset=utf-8", include_str!("../web/style.css");
    "icon.svg", "image/svg+xml", include_str!("../web/icon.svg");
    "app.js", JS, include_str!("../web/app.js");
    "view.js", JS, include_str!("../web/view.js");
    "words.js", JS, include_str!("../web/words.js");
    "tavern.js", JS, include_str!("../web/tavern.js");
    "linkstead.js", JS, js_client::SOURCE;
}

/// Returns the routes that serve the page with the gateways of `dev`.
pub fn routes(setup: &Setup) -> Router {
    let gateways = setup.dev_gateways().unwrap_or_default();
    let policy = format!(
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self' {}; \
         base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
        gateways.join(" ")
    );
    let config = Json(BTreeMap::from([("gateways", gateways)]));

    let mut router = Router::new().route("/config.json", get(move || ready(config)));
    for file in FILES {
        let headers = [
            (CONTENT_TYPE, file.content_type.to_owned()),
            (CONTENT_SECURITY_POLICY, policy.clone()),
            (X_CONTENT_TYPE_OPTIONS, "nosniff".to_owned()),
        ];
        router = router.route(&format!("/{}", file.path), get(move || ready((headers, file.text))));
    }
    router
}

#[cfg(test)]
mod tests {
    use expect_test::expect_file;

    use super::*;
    use linkstead::ErrorCode;

    use crate::codes::Refusal;

    fn text(path: &str) -> &'static str {
        FILES.iter().find(|file| file.path == path).unwrap().text
    }

    /// `UPDATE_EXPECT=1` rewrites the file.
    #[test]
    fn browser_types_match_the_modules() {
        let written = crate::provider().types_js().unwrap();
        expect_file!["../web/tavern.js"].assert_eq(&written);
    }

    #[test]
    fn every_error_code_has_a_browser_message() {
        let words = text("words.js");
        for code in Refusal::CODES.iter().map(|it| it.code) {
            assert!(words.contains(&format!("\n  {code}: \"")), "code {code} has no message in words.js");
        }
    }

    /// The page's messages must follow when a framework code is renamed.
    #[test]
    fn browser_messages_name_existing_codes() {
        let (_, rest) = text("words.js").split_once("const FRAMEWORK = {\n").unwrap();
        let (table, _) = rest.split_once("\n};").unwrap();
        for name in table.lines().filter_map(|line| line.trim().split_once(": ")).map(|(name, _)| name) {
            assert!(linkstead::code::ALL.iter().any(|code| code.name == name), "code {name} does not exist");
        }
    }

    /// User input is rendered only as text, and the page loads nothing from other origins.
    #[test]
    fn page_never_builds_html_from_strings() {
        for file in FILES {
            for bad in ["innerHTML", "outerHTML", "insertAdjacentHTML", "document.write", "eval(", "style=\""]
            {
                assert!(!file.text.contains(bad), "{} has {bad}", file.path);
            }
            let foreign = ["src=\"http", "href=\"http", "url(http", "from \"http", "@import"];
            assert!(
                !foreign.iter().any(|from| file.text.contains(from)),
                "{} loads from another origin",
                file.path
            );
        }
    }
}
