//! Two versions of one game, for mixed-version tests in one process or as two programs.
//!
//! | method | [`older`] | [`newer`] |
//! |---|---|---|
//! | `quote` | version 1 | version 2, accepts 1; an extra argument with a default |
//! | `order` | version 1 | version 2 |
//! | `haggle` | present | removed |
//! | `refund` | | added |
//! | service `shop`, `quote` | one field | an extra field with a default |

pub mod newer;
pub mod older;

use std::time::Duration;

use linkstead::named_services::Nodes;
use linkstead::{Error, Result, code};
use serde::Serialize;

use crate::talk::Call;

/// Timeout of a service call.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Calls the `shop` service of a node.
fn ask_shop(nodes: &Nodes, node: &str, item: impl Serialize + Send + Sync + 'static) -> Call {
    let (nodes, target) = (nodes.clone(), format!("{node}:shop"));
    Box::pin(async move { nodes.call(&target, "quote", &item, TIMEOUT).await })
}

fn no_thread(error: std::io::Error) -> Error {
    Error::framework(&code::EXCEPTION, error.to_string())
}

/// Formats a unit result.
fn done(result: Result<()>) -> Result<String> {
    result.map(|()| "done".to_owned())
}
