//! The templates of `linkstead new`, one for each language. Cargo would leave a template out of this package if
//! it had a `Cargo.toml`, and would apply its `.gitignore`, so those and the other hidden files have other names.

/// The language of a game's rules.
#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub enum Language {
    /// A Cargo project with a module, tests and a bot.
    Rust,
    /// Rules in TypeScript, with a bot, a test and a page.
    #[value(alias = "ts")]
    Typescript,
    /// No server code: game.toml, tables and a page.
    None,
}

/// The game of a TypeScript project.
#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub enum Game {
    /// Requests, a shop, quests and a turn-based duel.
    Mine,
    /// A real-time shooter with prediction.
    Arena,
}

/// The files of a project, and how to start it.
pub struct Template {
    /// The path and the text of each file.
    pub files: &'static [(&'static str, &'static str)],
    /// Whether the project depends on Linkstead's source.
    pub needs_source: bool,
    /// The command that runs the project.
    pub command: &'static str,
    /// The sentence that follows the command.
    pub next_step: &'static str,
}

impl Language {
    pub fn template(self) -> &'static Template {
        match self {
            Self::Rust => &RUST,
            Self::Typescript => &TYPESCRIPT,
            Self::None => &NONE,
        }
    }
}

impl Game {
    pub fn template(self) -> &'static Template {
        match self {
            Self::Mine => &TYPESCRIPT,
            Self::Arena => &ARENA,
        }
    }
}

static RUST: Template = Template {
    files: &[
        ("Cargo.toml", include_str!("../../template/Cargo.toml.in")),
        (".gitignore", include_str!("../../template/gitignore.in")),
        (".gitattributes", include_str!("../../template/gitattributes.in")),
        (".dockerignore", include_str!("../../template/dockerignore.in")),
        ("Dockerfile", include_str!("../../template/Dockerfile")),
        ("AGENTS.md", include_str!("../../template/AGENTS.md")),
        ("README.md", include_str!("../../template/README.md")),
        ("build.rs", include_str!("../../template/build.rs")),
        ("linkstead.toml", include_str!("../../template/linkstead.toml")),
        ("proto/game.proto", include_str!("../../template/proto/game.proto")),
        ("src/hooks.rs", include_str!("../../template/src/hooks.rs")),
        ("src/bot.rs", include_str!("../../template/src/bot.rs")),
        ("src/lib.rs", include_str!("../../template/src/lib.rs")),
        ("src/main.rs", include_str!("../../template/src/main.rs")),
        ("src/mine.rs", include_str!("../../template/src/mine.rs")),
        ("tests/mine.rs", include_str!("../../template/tests/mine.rs")),
    ],
    needs_source: true,
    command: "cargo run -- dev --watch",
    next_step: "Then open the playground at the address that `dev` prints.",
};

static TYPESCRIPT: Template = Template {
    files: &[
        (".gitignore", include_str!("../../template-typescript/gitignore.in")),
        (".dockerignore", include_str!("../../template-typescript/dockerignore.in")),
        ("Dockerfile", include_str!("../../template-typescript/Dockerfile")),
        ("AGENTS.md", include_str!("../../template-typescript/AGENTS.md")),
        ("README.md", include_str!("../../template-typescript/README.md")),
        ("package.json", include_str!("../../template-typescript/package.json")),
        ("tsconfig.json", include_str!("../../template-typescript/tsconfig.json")),
        ("game.toml", include_str!("../../template-typescript/game.toml")),
        ("design/assets.csv", include_str!("../../template-typescript/design/assets.csv")),
        ("design/offers.csv", include_str!("../../template-typescript/design/offers.csv")),
        ("design/quests.csv", include_str!("../../template-typescript/design/quests.csv")),
        ("generated/linkstead.d.ts", include_str!("../../template-typescript/generated/linkstead.d.ts")),
        ("generated/messages.ts", include_str!("../../template-typescript/generated/messages.ts")),
        ("proto/game.proto", include_str!("../../template-typescript/proto/game.proto")),
        ("src/bot.ts", include_str!("../../template-typescript/src/bot.ts")),
        ("src/duel.ts", include_str!("../../template-typescript/src/duel.ts")),
        ("src/index.ts", include_str!("../../template-typescript/src/index.ts")),
        ("src/mine.ts", include_str!("../../template-typescript/src/mine.ts")),
        ("src/sacks.ts", include_str!("../../template-typescript/src/sacks.ts")),
        ("test/game.test.ts", include_str!("../../template-typescript/test/game.test.ts")),
        ("test/tsconfig.json", include_str!("../../template-typescript/test/tsconfig.json")),
        ("web/index.html", include_str!("../../template-typescript/web/index.html")),
        (".gitattributes", include_str!("../../template-none/gitattributes.in")),
        ("game.schema.json", include_str!("../../template-none/game.schema.json")),
        ("linkstead.toml", include_str!("../../template-none/linkstead.toml")),
        ("web/gateways.json", include_str!("../../template-none/web/gateways.json")),
    ],
    needs_source: false,
    command: "npm install\n  linkstead dev --watch",
    next_step: "Then open http://127.0.0.1:7780/web/, and change src/mine.ts.",
};

static ARENA: Template = Template {
    files: &[
        ("AGENTS.md", include_str!("../../template-arena/AGENTS.md")),
        ("README.md", include_str!("../../template-arena/README.md")),
        ("game.toml", include_str!("../../template-arena/game.toml")),
        ("design/assets.csv", include_str!("../../template-arena/design/assets.csv")),
        ("design/offers.csv", include_str!("../../template-arena/design/offers.csv")),
        ("generated/messages.ts", include_str!("../../template-arena/generated/messages.ts")),
        ("proto/game.proto", include_str!("../../template-arena/proto/game.proto")),
        ("src/arena.ts", include_str!("../../template-arena/src/arena.ts")),
        ("src/bot.ts", include_str!("../../template-arena/src/bot.ts")),
        ("src/careers.ts", include_str!("../../template-arena/src/careers.ts")),
        ("src/hangar.ts", include_str!("../../template-arena/src/hangar.ts")),
        ("src/index.ts", include_str!("../../template-arena/src/index.ts")),
        ("test/game.test.ts", include_str!("../../template-arena/test/game.test.ts")),
        ("web/controls.js", include_str!("../../template-arena/web/controls.js")),
        ("web/draw.js", include_str!("../../template-arena/web/draw.js")),
        ("web/index.html", include_str!("../../template-arena/web/index.html")),
        ("web/movement.js", include_str!("../../template-arena/web/movement.js")),
        (".gitignore", include_str!("../../template-typescript/gitignore.in")),
        (".dockerignore", include_str!("../../template-typescript/dockerignore.in")),
        ("Dockerfile", include_str!("../../template-typescript/Dockerfile")),
        ("package.json", include_str!("../../template-typescript/package.json")),
        ("tsconfig.json", include_str!("../../template-typescript/tsconfig.json")),
        ("generated/linkstead.d.ts", include_str!("../../template-typescript/generated/linkstead.d.ts")),
        ("test/tsconfig.json", include_str!("../../template-typescript/test/tsconfig.json")),
        (".gitattributes", include_str!("../../template-none/gitattributes.in")),
        ("game.schema.json", include_str!("../../template-none/game.schema.json")),
        ("linkstead.toml", include_str!("../../template-none/linkstead.toml")),
        ("web/gateways.json", include_str!("../../template-none/web/gateways.json")),
    ],
    next_step: "Then open http://127.0.0.1:7780/web/, and change src/arena.ts.",
    ..TYPESCRIPT
};

static NONE: Template = Template {
    files: &[
        (".gitignore", include_str!("../../template-none/gitignore.in")),
        (".gitattributes", include_str!("../../template-none/gitattributes.in")),
        (".dockerignore", include_str!("../../template-none/dockerignore.in")),
        ("Dockerfile", include_str!("../../template-none/Dockerfile")),
        ("AGENTS.md", include_str!("../../template-none/AGENTS.md")),
        ("README.md", include_str!("../../template-none/README.md")),
        ("game.toml", include_str!("../../template-none/game.toml")),
        ("game.schema.json", include_str!("../../template-none/game.schema.json")),
        ("linkstead.toml", include_str!("../../template-none/linkstead.toml")),
        ("design/assets.csv", include_str!("../../template-none/design/assets.csv")),
        ("design/energy.csv", include_str!("../../template-none/design/energy.csv")),
        ("design/offers.csv", include_str!("../../template-none/design/offers.csv")),
        ("design/quests.csv", include_str!("../../template-none/design/quests.csv")),
        ("web/app.js", include_str!("../../template-none/web/app.js")),
        ("web/duel.js", include_str!("../../template-none/web/duel.js")),
        ("web/gateways.json", include_str!("../../template-none/web/gateways.json")),
        ("web/index.html", include_str!("../../template-none/web/index.html")),
        ("web/lobby.js", include_str!("../../template-none/web/lobby.js")),
        ("web/orbs.js", include_str!("../../template-none/web/orbs.js")),
        ("web/page.js", include_str!("../../template-none/web/page.js")),
        ("web/progress.js", include_str!("../../template-none/web/progress.js")),
        ("web/social.js", include_str!("../../template-none/web/social.js")),
        ("web/style.css", include_str!("../../template-none/web/style.css")),
    ],
    needs_source: false,
    command: "linkstead dev --watch",
    next_step: "Then open http://127.0.0.1:7780/web/ in two tabs.",
};
