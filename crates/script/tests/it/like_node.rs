//! Runs the programs of `like_node.txt` in a script and in Node, and compares the results.

use std::process::Command;

use linkstead::testing::Result;

use crate::{DATED, Game, eval};

const PROGRAMS: &str = include_str!("like_node.txt");
/// Prints a program's value, or the class of its error. Node has the narrow space of its locale data in some times.
const SHOW: &str = r#"(program) => {
    const plain = (_, it) => typeof it === "bigint" || typeof it === "number" ? (Object.is(it, -0) ? "-0" : `${it}`)
        : it instanceof Map || it instanceof Set || ArrayBuffer.isView(it) ? [it.constructor.name, ...it] : it;
    try {
        return `${JSON.stringify((0, eval)(program), plain)}`.replaceAll("\u202f", " ");
    } catch (error) {
        return `throws ${error.name}`;
    }
}"#;

#[tokio::test]
async fn results_are_those_of_node_or_a_named_error() -> Result {
    let lines: Vec<_> = PROGRAMS.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).collect();
    let programs: Vec<_> = lines.iter().map(|line| line.split(" //! ").next().unwrap()).collect();
    let script = format!("console.log(JSON.stringify({}.map({SHOW})))", serde_json::json!(programs));
    let node =
        Command::new("node").args(["-e", &script]).env("TZ", "UTC").env("LC_ALL", "en_US.UTF-8").output()?;
    assert!(node.status.success(), "{}", String::from_utf8_lossy(&node.stderr));
    let expected: Vec<String> = serde_json::from_slice(&node.stdout)?;

    let cluster = Game::with_eval(DATED).cluster().set("game.scripts.time_max", "10s").start().await?;
    let mut differences = Vec::new();
    for ((line, program), expected) in lines.iter().zip(programs).zip(expected) {
        let is_right = match line.split_once(" //! ") {
            Some((_, cause)) => {
                eval(&cluster, program).await.map_or_else(|error| Ok(error.contains(cause)), Err)
            }
            None => {
                let shown =
                    eval(&cluster, &format!("({SHOW})({})", serde_json::json!(program))).await.unwrap();
                if shown == expected { Ok(true) } else { Err(shown) }
            }
        };
        if is_right != Ok(true) {
            differences.push(format!("{line}\n  Node: {expected}\n  here: {is_right:?}"));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    Ok(())
}
