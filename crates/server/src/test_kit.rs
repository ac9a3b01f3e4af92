//! Writes the test kit of a TypeScript project. Its controls are in `linkstead-script`, and its mailer in `email`.

use std::path::Path;

use linkstead::crates::node::out_file;

use crate::{Game, directory_of};

/// The project's tests import from here.
const FOLDER: &str = "test/kit";
const FILES: &[(&str, &str)] = &[
    ("index.ts", include_str!("../test-kit/index.ts")),
    ("server.ts", include_str!("../test-kit/server.ts")),
    ("room.ts", include_str!("../test-kit/room.ts")),
    ("run.js", include_str!("../test-kit/run.js")),
    ("linkstead.js", js_client::SOURCE),
    ("login.js", js_client::LOGIN_SOURCE),
    ("match.js", js_client::MATCH_SOURCE),
    ("prediction.js", js_client::PREDICTION_SOURCE),
    ("view.js", js_client::VIEW_SOURCE),
    (".gitignore", "*\n"),
];

impl Game {
    /// Writes the test kit, the JavaScript client and the game's types into the project's `test/kit`. The tests then
    /// start `program`.
    ///
    /// # Errors
    ///
    /// Fails if `game.toml` has a mistake or names no scripts, or a file cannot be written.
    #[doc(hidden)]
    pub fn write_test_kit(&self, program: &Path) -> Result<(), String> {
        let Some(loaded) = &self.loaded else {
            return Err(self.file.errors.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"));
        };
        let project = loaded.config.scripts.as_ref().ok_or("the test kit needs `scripts` in game.toml")?;
        let folder = directory_of(&self.file.path).join(project).join(FOLDER);

        let types = self.provider_with(|kit| kit).types_js().map_err(|error| error.to_string())?;
        let program = format!("export const PROGRAM = {};\n", serde_json::json!(program.to_string_lossy()));
        for (name, text) in FILES.iter().copied().chain([("game.js", &*types), ("program.js", &*program)]) {
            // The project's version of TypeScript may have other checks than the client's.
            let text = text.replacen("// @ts-check", "// @ts-nocheck", 1);
            let path = folder.join(name);
            out_file::write(&path, text.as_bytes())
                .map_err(|error| format!("failed to write {}: {error}", path.display()))?;
        }
        Ok(())
    }
}
