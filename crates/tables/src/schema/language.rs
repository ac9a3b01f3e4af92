//! The remedies for a refused table that depend on the language of its declaration.

/// The language in which a game declares a table.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Language {
    #[default]
    Rust,
    /// That of scripts, which declare the raw tables.
    TypeScript,
}

impl Language {
    pub fn rename_table(self, former: &str) -> String {
        match self {
            Self::Rust => format!("add `was = \"{former}\"` if `{former}` was renamed"),
            Self::TypeScript => format!("add `name: \"{former}\"` to its options if its message was renamed"),
        }
    }

    pub fn rename_field(self, former: &str, current: &str) -> String {
        match self {
            Self::Rust => format!("add `was = \"{former}\"` if `{former}` was renamed"),
            Self::TypeScript => {
                format!(
                    "add `was: {{ {current}: \"{former}\" }}` to the table's options if `{former}` was renamed"
                )
            }
        }
    }

    pub fn rename_value(self, former: &str) -> String {
        match self {
            Self::Rust => {
                format!(
                    "derive `Shape` for the enum and add `#[record(was = \"{former}\")]` if `{former}` was renamed"
                )
            }
            Self::TypeScript => format!("add `reserved \"{former}\";` to the enum if `{former}` was renamed"),
        }
    }

    pub fn remove_index(self, name: &str) -> String {
        match self {
            Self::Rust => format!("remove it with `removed_index = \"{name}\"`"),
            Self::TypeScript => "publish a version without it".to_owned(),
        }
    }
}
