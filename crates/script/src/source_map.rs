//! Translates the engine's stack traces into the lines of the TypeScript files.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::OnceLock;

use percent_encoding::percent_decode_str;
use url::Url;

use crate::vm::FILE;

const FRAMES_MAX: usize = 5;

/// It is parsed at its first use.
pub(crate) struct SourceMap {
    pub json: String,
    parsed: OnceLock<Option<sourcemap::SourceMap>>,
}

impl SourceMap {
    pub fn new(json: String) -> Self {
        Self { json, parsed: OnceLock::new() }
    }

    /// Returns the game's frames as ` at src/camp.ts:12:5, from src/index.ts:3:1`, or an empty text.
    pub fn describe(&self, stack: &str) -> String {
        let mut frames: Vec<_> = stack.lines().filter_map(|frame| self.place(frame)).collect();
        // The frames inside a package would crowd out the game's.
        if let Some(first_own @ 2..) = frames.iter().position(|place| !place.contains("node_modules/")) {
            frames.drain(1..first_own);
        }

        frames.truncate(FRAMES_MAX);
        if frames.is_empty() { String::new() } else { format!(" at {}", frames.join(", from ")) }
    }

    /// Returns the innermost frame in the game's own files, or `None` if a package runs its top level.
    pub fn own_caller(&self, stack: &str) -> Option<String> {
        // The bundler calls a CommonJS package from the line of its import.
        let frames =
            stack.lines().take_while(|frame| !frame.contains("__require") && !frame.contains("__init"));
        frames.filter_map(|frame| self.place(frame)).find(|place| !place.contains("node_modules/"))
    }

    fn place(&self, frame: &str) -> Option<String> {
        let (_, position) = frame.trim_end_matches(')').rsplit_once(&format!("{FILE}:"))?;
        let (line, column) = position.split_once(':')?;
        let line = line.parse::<u32>().ok()?.checked_sub(1)?;
        let column = column.parse::<u32>().ok()?.saturating_sub(1);

        if self.parsed().is_none() {
            return Some(format!("{FILE}:{position}"));
        }

        let (file, line, column) = self.original(line, column)?;
        Some(format!("{file}:{}:{}", line + 1, column + 1))
    }

    /// Returns the file, the line and the column of a position in the bundle. Both count from 0.
    pub fn original(&self, line: u32, column: u32) -> Option<(&str, u32, u32)> {
        let map = self.parsed()?;
        // A position in the indentation precedes the first token of its line.
        let token = map.lookup_token(line, column).filter(|token| token.get_dst_line() == line);
        let token = token.or_else(|| map.tokens().find(|token| token.get_dst_line() >= line))?;
        Some((token.get_source()?.trim_start_matches("../"), token.get_src_line(), token.get_src_col()))
    }

    /// Returns the paths of the bundle's files, without their leading `../`.
    pub fn files(&self) -> BTreeSet<&str> {
        self.parsed()
            .into_iter()
            .flat_map(|map| map.sources())
            .map(|it| it.trim_start_matches("../"))
            .collect()
    }

    /// Returns the map with the URLs of its files, for a debugger. `dist` is the absolute directory of the bundle.
    pub fn with_urls(&self, dist: &Path) -> Option<String> {
        let dist = Url::from_directory_path(dist).ok()?;
        let mut map: serde_json::Value = serde_json::from_str(&self.json).ok()?;
        for source in map["sources"].as_array_mut()? {
            *source = dist.join(source.as_str()?).ok()?.as_str().into();
        }
        Some(map.to_string())
    }

    fn parsed(&self) -> Option<&sourcemap::SourceMap> {
        let map = self.parsed.get_or_init(|| parse(&self.json));
        map.as_ref().filter(|map| map.get_token_count() > 0)
    }
}

/// The map has its files as URLs, and the result has them as paths.
fn parse(json: &str) -> Option<sourcemap::SourceMap> {
    let mut map = sourcemap::SourceMap::from_slice(json.as_bytes()).ok()?;
    for number in 0..map.get_source_count() {
        let path = percent_decode_str(map.get_source(number)?).decode_utf8_lossy().into_owned();
        map.set_source(number, &path);
    }
    Some(map)
}
