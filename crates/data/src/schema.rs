//! A game's list of tables, and the two ways to fill them: from designers' files and from a bundle.

use std::panic::AssertUnwindSafe;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;

use crate::bundle::{Bundle, Document, StoredTable};
use crate::client::{self, Pages};
use crate::convert::{Cell, Medium};
use crate::data::Data;
use crate::draft::{Draft, Origin};
use crate::field::Kind;
use crate::problem::{Problem, Problems};
use crate::row::{Column, Context, Row, TableSpec};
use crate::source::{self, ReadOptions, Reader};

/// The row types of a game: `Schema::new().table::<Item>().table::<Offer>()`.
#[derive(Debug, Clone, Default)]
#[must_use]
pub struct Schema {
    pub(crate) tables: Vec<TableSpec>,
    context: Vec<Context>,
}

/// Data that has passed every check.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Built {
    /// The tables in memory.
    pub data: Data,
    /// Their stored form.
    pub bundle: Bundle,
    /// The number of rows of each table.
    pub rows: Vec<(String, usize)>,
    /// The files and sheets that belong to no table.
    pub ignored: Vec<String>,
    /// The findings that may be mistakes, such as a hidden sheet.
    pub warnings: Vec<Problem>,
    /// The tables that an upload has no file for, and that are taken from the current bundle.
    #[doc(hidden)]
    pub kept: Vec<String>,
}

impl Built {
    fn new(data: Data, document: &Document, bundle: Bundle) -> Self {
        let rows = document.iter().map(|(name, table)| (name.clone(), table.rows.len())).collect();
        Self { data, bundle, rows, ignored: Vec::new(), warnings: Vec::new(), kept: Vec::new() }
    }

    fn from_draft(mut draft: Draft<'_>, ignored: Vec<String>) -> Result<Self, Problems> {
        let warnings = std::mem::take(&mut draft.warnings);
        let (data, document) = draft.finish()?;
        Ok(Self { ignored, warnings, ..Self::new(data, &document, Bundle::pack(&document)?) })
    }
}

impl Schema {
    /// Creates a schema without tables.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a table.
    pub fn table<R: Row>(mut self) -> Self {
        self.tables.push(TableSpec::of::<R>());
        self
    }

    /// Adds a table that is empty in a bundle that lacks it, so that a build can be rolled out before its data. The
    /// designers' directory must have it.
    pub fn optional_table<R: Row>(mut self) -> Self {
        self.tables.push(TableSpec { is_optional: true, ..TableSpec::of::<R>() });
        self
    }

    /// Adds a fact about the game, such as the names that its code uses, for [`Check::context`](crate::Check::context).
    pub fn context(mut self, value: impl Send + Sync + 'static) -> Self {
        self.context.push(Arc::new(AssertUnwindSafe(Box::new(value))));
        self
    }

    /// Adds the tables and the context of another schema.
    pub fn merge(mut self, other: Self) -> Self {
        self.tables.extend(other.tables);
        self.context.extend(other.context);
        self
    }

    /// Reads and checks a directory, one data file or a `.bundle` file.
    ///
    /// # Errors
    ///
    /// Returns every error with its place.
    pub fn build(&self, path: impl AsRef<Path>, options: &ReadOptions) -> Result<Built, Problems> {
        let path = path.as_ref();
        let root = path.to_string_lossy();
        if is_bundle(path) {
            return self.build_bundle(source::read_file(path).map_err(|why| Problem::in_file(&root, why))?);
        }

        let mut draft = self.draft()?;
        let mut reader = Reader::new(options, &mut draft);
        reader.read_directory(path)?;
        let ignored = reader.finish(&root);
        Built::from_draft(draft, ignored)
    }

    /// Like [`build`](Self::build), for files in memory with their names. A table without a file keeps its rows of
    /// `current`.
    #[doc(hidden)]
    pub fn build_upload(
        &self,
        files: &[(String, Bytes)],
        current: &Bundle,
        options: &ReadOptions,
    ) -> Result<Built, Problems> {
        if let [(name, bytes)] = files
            && is_bundle(Path::new(name))
        {
            return self.build_bundle(bytes.clone());
        }
        let mut draft = self.draft()?;
        let mut reader = Reader::new(options, &mut draft);
        reader.read_files(files);

        let absent = reader.absent_tables();
        if absent.len() == self.tables.len() {
            let names: Vec<_> = self.tables.iter().map(|spec| spec.name).collect();
            let ignored = reader.finish("the upload").into_iter().take(10).collect::<Vec<_>>().join("; ");
            let text = format!(
                "no file or sheet is named like a table: {ignored}; rename it to one of {}",
                names.join(", ")
            );
            return Err(Problem::in_file("the upload", text).into());
        }

        let mut document = current.document()?;
        let mut kept = Vec::new();
        for table in absent {
            if let Some(stored) = take_table(&mut document, &self.tables[table]) {
                add_stored(table, stored, reader.draft);
                kept.push(self.tables[table].name.to_owned());
            }
        }
        let ignored = reader.finish("the upload");
        Ok(Built { kept, ..Built::from_draft(draft, ignored)? })
    }

    fn build_bundle(&self, bytes: Bytes) -> Result<Built, Problems> {
        let bundle = Bundle::from_bytes(bytes)?;
        let (data, document) = self.read_bundle(&bundle)?;
        Ok(Built::new(data, &document, bundle))
    }

    /// Checks a bundle, which may be from another build of the game, and returns its tables and their client columns.
    /// Unknown tables and columns are ignored, and an absent `Option` or `Vec` column is empty.
    #[doc(hidden)]
    pub fn load(&self, bundle: &Bundle) -> Result<(Data, Pages), Problems> {
        let (data, document) = self.read_bundle(bundle)?;
        Ok((data, Pages::encode(self, &document)))
    }

    fn read_bundle(&self, bundle: &Bundle) -> Result<(Data, Document), Problems> {
        let mut draft = self.draft()?;
        draft.context = &[];
        let mut document = bundle.document()?;
        for (table, spec) in self.tables.iter().enumerate() {
            match take_table(&mut document, spec) {
                Some(stored) => add_stored(table, stored, &mut draft),
                None => {
                    let place = format!("table {}", spec.name);
                    draft.fail(table, Some(Problem::in_file(&place, "the bundle lacks this table")));
                }
            }
        }
        draft.finish()
    }

    /// Checks the declarations first.
    fn draft(&self) -> Result<Draft<'_>, Problems> {
        let mut problems = Problems::default();
        for (at, spec) in self.tables.iter().enumerate() {
            let place = format!("the row type of table {}", spec.name);
            let clashes =
                |it: &TableSpec| it.is_named(spec.name) || client::tag(it.name) == client::tag(spec.name);
            if !is_identifier(spec.name) || self.tables[..at].iter().any(clashes) {
                problems.add(Problem::in_file(
                    &place,
                    "give the table a name of its own, of letters a-z, digits and _",
                ));
            }
            for (at, column) in spec.columns.iter().enumerate() {
                if let Err(why) = self.check_column(spec, at) {
                    problems.add(Problem { column: column.name.to_owned(), ..Problem::in_file(&place, why) });
                }
            }
        }
        problems.into_result().map(|()| Draft::new(&self.tables, &self.context))
    }

    fn check_column(&self, spec: &TableSpec, at: usize) -> Result<(), String> {
        let Column { name, kind, references, is_client, .. } = &spec.columns[at];
        let clashes = spec.columns[..at].iter().any(|it| client::tag(it.name) == client::tag(name));
        if clashes || spec.column(name) != Some(at) || (*is_client && !is_identifier(name)) {
            return Err("give the field a name of its own, of letters a-z, digits and _".to_owned());
        }
        if spec.keys().any(|key| key == at) && !kind.is_key() {
            return Err("a key is an integer, a `String` or a `Choice`".to_owned());
        }
        if matches!(kind.element(), Kind::Optional(_) | Kind::List(_)) {
            return Err("`Option` and `Vec` do not nest; use `Json<…>`".to_owned());
        }
        let referring = match kind.element() {
            Kind::Counted { item, count: Kind::Integer { .. } | Kind::Float { .. } } if item.is_key() => {
                *item
            }
            Kind::Counted { .. } => {
                return Err(
                    "an item is an integer, a `String` or a `Choice`, and its count a number".to_owned()
                );
            }
            other => other,
        };
        let Some(target) = references else { return Ok(()) };
        let key = self.tables.iter().find(|it| it.name == *target).map(|it| &it.columns[it.key].kind);
        match key.map(std::mem::discriminant) {
            None => Err(format!("it references table {target}; add that to the schema")),
            Some(key) if key == std::mem::discriminant(referring) => Ok(()),
            Some(_) => Err(format!("its type differs from the key of table {target}")),
        }
    }
}

fn is_bundle(path: &Path) -> bool {
    path.extension().is_some_and(|it| it.eq_ignore_ascii_case("bundle"))
}

fn take_table(document: &mut Document, spec: &TableSpec) -> Option<StoredTable> {
    let stored = document.extract_if(.., |name, _| spec.is_named(name)).next().map(|(_, stored)| stored);
    if stored.is_some() || !spec.is_optional {
        return stored;
    }

    let columns = spec.columns.iter().map(|column| column.name.to_owned()).collect();
    Some(StoredTable { columns, ..StoredTable::default() })
}

fn add_stored(table: usize, stored: StoredTable, draft: &mut Draft<'_>) {
    let spec = &draft.specs[table];
    let mut origin = Origin { table, file: format!("table {}", spec.name), ..Origin::default() };
    origin.locale.medium = Medium::Bundle;
    let mut positions = Vec::new();
    for (at, Column { name, kind, .. }) in spec.columns.iter().enumerate() {
        let position = stored.columns.iter().position(|name| spec.column(name) == Some(at));
        if position.is_none() && !matches!(kind, Kind::Optional(_) | Kind::List(_)) {
            draft.problems.add(origin.problem(0, None, format_args!("the bundle lacks the column {name}")));
        }
        origin.columns.push(position.map(|_| (*name).to_owned()));
        positions.push(position);
    }

    let rows = stored.rows.into_iter().map(|mut row| {
        positions.iter().map(|at| at.map_or(Cell::Empty, |at| Cell::Json(row[at].take()))).collect()
    });
    draft.add(origin, (1..).zip(rows));
}

/// Whether the name is usable in the generated types of every client language.
fn is_identifier(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_alphabetic())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}
