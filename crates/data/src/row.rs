//! A game's row type, and its description without the type.

use std::any::Any;
use std::cmp::Ordering;
use std::fmt::Display;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use serde_json::Value;

use crate::data::Data;
use crate::field::Kind;

/// The row type of a data table. Implement it with `#[derive(Row)]`.
pub trait Row: Sized + Send + Sync + 'static {
    /// The type of the key column, or of the first one.
    type Key: Ord;
    /// The name of the table's sheet or file.
    const TABLE: &'static str;
    #[doc(hidden)]
    const ALIASES: &'static [&'static str];
    #[doc(hidden)]
    const COLUMNS: &'static [Column];
    #[doc(hidden)]
    const KEY_COLUMN: usize;
    #[doc(hidden)]
    const FURTHER_KEY_COLUMNS: &'static [usize] = &[];

    /// Returns the value of the key column, or of the first one.
    fn key(&self) -> &Self::Key;

    #[doc(hidden)]
    fn compare_keys(&self, other: &Self) -> Ordering {
        self.key().cmp(other.key())
    }

    #[doc(hidden)]
    fn from_values(values: &[Value]) -> Option<Self>;

    #[doc(hidden)]
    fn check(&self, _check: &mut Check<'_>) {}
}

/// A row type with several `#[row(key)]` fields. `Parts` is a tuple with a reference to each, such as `(&str, &u32)`.
/// `#[derive(Row)]` implements it.
pub trait CompositeKey<Parts>: Row {
    #[doc(hidden)]
    fn compare_parts(&self, parts: &Parts) -> Ordering;
}

#[doc(hidden)]
#[derive(Debug, Clone, Copy)]
pub struct Column {
    pub name: &'static str,
    pub aliases: &'static [&'static str],
    pub kind: Kind,
    pub is_client: bool,
    /// The table whose keys it holds.
    pub references: Option<&'static str>,
}

/// Collects the failed rules of one row. Rules run only for a row whose cells and references are valid.
pub struct Check<'a> {
    data: &'a Data,
    context: &'a [Context],
    findings: Vec<Finding>,
}

impl<'a> Check<'a> {
    /// Returns all tables, without their rows that have invalid cells.
    pub fn data(&self) -> &'a Data {
        self.data
    }

    /// Returns the values of type `T` from [`Schema::context`](crate::Schema::context). A stored bundle is checked
    /// without any, so that a new build still starts on it. When a game's program or the console checks files, the
    /// context also has the current `SystemTime`.
    pub fn context<T: 'static>(&self) -> impl Iterator<Item = &'a T> + use<'a, T> {
        self.context.iter().filter_map(|value| value.0.downcast_ref())
    }

    /// Reports `text` at this row's `column`, unless the rule holds.
    pub fn require(&mut self, holds: bool, column: &str, text: impl Display) {
        self.report(holds, Level::Error, column, &text);
    }

    /// Like [`require`](Self::require), but only a warning for a row of a stored bundle. Use it for a rule that
    /// published data may break, so that a new build still starts on that data and can roll back to it.
    pub fn require_in_files(&mut self, holds: bool, column: &str, text: impl Display) {
        self.report(holds, Level::ErrorInFiles, column, &text);
    }

    /// Reports `text` as a warning, unless the rule holds.
    pub fn warn_unless(&mut self, holds: bool, column: &str, text: impl Display) {
        self.report(holds, Level::Warning, column, &text);
    }

    /// Shows the designer how a cell is understood, such as the next times of a schedule.
    pub fn note(&mut self, column: &str, text: impl Display) {
        self.report(false, Level::Note, column, &text);
    }

    fn report(&mut self, holds: bool, level: Level, column: &str, text: &dyn Display) {
        if !holds {
            self.findings.push(Finding { level, column: column.to_owned(), text: text.to_string() });
        }
    }
}

/// A fact about the game for its rules. The wrapper keeps `Schema` usable in `catch_unwind`.
pub(crate) type Context = Arc<AssertUnwindSafe<Box<dyn Any + Send + Sync>>>;

/// The rules of the [raw tables](crate::Schema::raw_table). It gets the name of one, and all tables.
pub(crate) struct RawRules(pub Box<CheckTable>);
type CheckTable = dyn Fn(&str, &Data) -> Vec<RawFinding> + Send + Sync;

/// A failed rule of a raw table.
#[doc(hidden)]
#[derive(Debug)]
pub struct RawFinding {
    /// Its position in [`Data::raw_rows`].
    pub row: usize,
    pub column: String,
    pub text: String,
    pub is_warning: bool,
}

/// A result of a row's rules.
pub(crate) struct Finding {
    pub level: Level,
    pub column: String,
    pub text: String,
}

#[derive(Clone, Copy)]
pub(crate) enum Level {
    Error,
    ErrorInFiles,
    Warning,
    Note,
}

/// A `Vec` of one row type, sorted by key.
pub(crate) type TypedRows = Box<dyn Any + Send + Sync>;

/// The rows of a table without a row type.
pub(crate) struct RawRows {
    pub table: &'static str,
    pub columns: &'static [Column],
    pub rows: Vec<Vec<Value>>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct TableSpec {
    pub name: &'static str,
    pub aliases: &'static [&'static str],
    pub columns: &'static [Column],
    pub key: usize,
    pub further_keys: &'static [usize],
    /// Leaves out the rows that do not convert.
    pub collect: fn(&Self, &[&[Value]]) -> TypedRows,
    pub run_rules: fn(&[Value], &Data, &[Context]) -> Vec<Finding>,
    /// It is empty in a bundle or a directory that lacks it.
    pub is_optional: bool,
    /// It has no row type, and belongs to the game's code.
    pub is_raw: bool,
    /// The argument of [`Schema::later_columns`](crate::Schema::later_columns).
    pub later_columns: &'static [&'static str],
}

impl TableSpec {
    pub fn of<R: Row>() -> Self {
        Self {
            name: R::TABLE,
            aliases: R::ALIASES,
            columns: R::COLUMNS,
            key: R::KEY_COLUMN,
            further_keys: R::FURTHER_KEY_COLUMNS,
            collect: collect::<R>,
            run_rules: run_rules::<R>,
            is_optional: false,
            is_raw: false,
            later_columns: &[],
        }
    }

    /// Describes an optional table without rules.
    pub fn raw(
        name: &'static str,
        columns: &'static [Column],
        key: usize,
        further_keys: &'static [usize],
    ) -> Self {
        Self {
            name,
            aliases: &[],
            columns,
            key,
            further_keys,
            collect: |spec, rows| {
                let rows = rows.iter().map(|row| row.to_vec()).collect();
                Box::new(RawRows { table: spec.name, columns: spec.columns, rows })
            },
            run_rules: |_, _, _| Vec::new(),
            is_optional: true,
            is_raw: true,
            later_columns: &[],
        }
    }

    /// Returns the positions of the key columns.
    pub fn keys(&self) -> impl Iterator<Item = usize> + Clone {
        std::iter::once(self.key).chain(self.further_keys.iter().copied())
    }

    pub fn column_names(&self) -> String {
        self.columns.iter().map(|column| column.name).collect::<Vec<_>>().join(", ")
    }

    pub fn is_named(&self, name: &str) -> bool {
        is_same_name(self.name, name) || self.aliases.iter().any(|alias| is_same_name(alias, name))
    }

    pub fn column(&self, name: &str) -> Option<usize> {
        let is_named = |it: &Column| [it.name].iter().chain(it.aliases).any(|it| is_same_name(it, name));
        self.columns.iter().position(is_named)
    }
}

/// Compares without letter case and word separators, so that "Max HP" names `max_hp`.
pub(crate) fn is_same_name(one: &str, other: &str) -> bool {
    fn letters(name: &str) -> impl Iterator<Item = char> {
        name.chars().filter(|it| !it.is_whitespace() && !matches!(it, '_' | '-')).flat_map(char::to_lowercase)
    }
    letters(one).eq(letters(other))
}

fn collect<R: Row>(_spec: &TableSpec, rows: &[&[Value]]) -> TypedRows {
    let mut rows: Vec<R> = rows.iter().filter_map(|values| R::from_values(values)).collect();
    rows.sort_by(R::compare_keys);
    Box::new(rows)
}

fn run_rules<R: Row>(values: &[Value], data: &Data, context: &[Context]) -> Vec<Finding> {
    let mut check = Check { data, context, findings: Vec::new() };
    match catch_unwind(AssertUnwindSafe(|| R::from_values(values).map(|row| row.check(&mut check)))) {
        Ok(converted) => check.require(converted.is_some(), "", "the values do not fit the row type"),
        Err(panic) => {
            let text = base::fault::panic_text(&*panic).unwrap_or("no message");
            check.require(false, "", format_args!("the game's rule panicked: {text}"));
        }
    }
    check.findings
}
