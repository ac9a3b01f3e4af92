//! A game's bundled code, and the variables that the top level of its own files declares.

use std::fmt::Write;

use rquickjs::{Context, Runtime};

use crate::edition::Edition;
use crate::program::cause_of;
use crate::source_map::SourceMap;
use crate::stack;
use crate::vm::Intrinsics;

pub(crate) struct Source {
    pub edition: Edition,
    pub code: String,
    pub map: SourceMap,
    /// `None` in code of 1859de7, whose top level is not sealed.
    pub top_level: Option<TopLevel>,
}

pub(crate) struct TopLevel {
    variables: Vec<String>,
    /// The variables whose first value is an object literal.
    literals: Vec<String>,
    /// The first line of each part that packages or the bundler have written, and the line after it. They count from 1.
    pub package_lines: Vec<Vec<usize>>,
}

impl Source {
    pub fn new(bundle: &str, map: String) -> Self {
        let (edition, code) = Edition::split(bundle);
        Self { edition, code: code.to_owned(), map: SourceMap::new(map), top_level: None }
    }

    /// Finds the variables of the current edition.
    pub fn read_top_level(&mut self) -> Result<(), String> {
        if self.edition == Edition::Current {
            let (own_code, package_lines) = self.split();
            let literal = |line: &str| Some(line.strip_prefix("var ")?.split_once(" = {")?.0.to_owned());
            let literals = own_code.lines().filter_map(literal).collect();
            self.top_level = Some(TopLevel { variables: declared_in(&own_code)?, literals, package_lines });
        }
        Ok(())
    }

    /// Returns the code as a function, whose result is the `Variables` of `js/top-level.js`.
    pub fn as_function(&self) -> String {
        // On the first line, so that the source map's lines stay right.
        let mut function = format!("(function (require, module, exports) {{{}\n", self.code);
        if let Some(TopLevel { variables, literals, .. }) = &self.top_level {
            let names = serde_json::json!(variables);
            let _ =
                write!(function, ";return {{ names: {names}, literals: {}, ", serde_json::json!(literals));
            let _ = write!(function, "read: () => [{}], ", variables.join(","));
            function += "differ: (__values) => false";
            for (at, name) in variables.iter().enumerate() {
                let _ = write!(function, " || {name} !== __values[{at}]");
            }
            function += " };";
        }
        function + "})"
    }

    /// Returns the code of the game's own files, and the lines of the rest. esbuild begins each file with its path.
    fn split(&self) -> (String, Vec<Vec<usize>>) {
        let files = self.map.files();
        let mut own_code = String::new();
        let mut package_lines: Vec<Vec<usize>> = Vec::new();

        let mut is_own = files.is_empty();
        for (number, line) in (1..).zip(self.code.lines()) {
            if let Some(file) =
                line.strip_prefix("// ").filter(|it| files.contains(it.trim_start_matches("../")))
            {
                is_own = !file.contains("node_modules/");
            }

            if is_own {
                own_code.extend([line, "\n"]);
            } else if let Some(last) = package_lines.last_mut().filter(|last| last[1] == number) {
                last[1] += 1;
            } else {
                package_lines.push(vec![number, number + 1]);
            }
        }
        (own_code, package_lines)
    }
}

/// esbuild declares all of a top level with `var` and `function`. An engine creates those before it runs any statement.
fn declared_in(code: &str) -> Result<Vec<String>, String> {
    let list = || {
        // Without `Promise`, the engine cannot free an async function, and aborts the process.
        let context = Context::custom::<Intrinsics>(&Runtime::new()?)?;
        context.with(|ctx| {
            stack::fit_limit(&ctx)?;
            match ctx.eval::<(), _>(format!("throw 0;{code}")) {
                Err(error) if !ctx.catch().is_number() => Err(error),
                _ => ctx.globals().keys().collect(),
            }
        })
    };
    stack::run(false, list)
        .map_err(cause_of)?
        .map_err(|error| format!("failed to find the variables of the code: {error}"))
}
