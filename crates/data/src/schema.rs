//! A game's list of tables, and the two ways to fill them: from designers' files and from a bundle.

use std::panic::AssertUnwindSafe;
use std::path::Path;
use std::sync::Arc;
use std::time::SystemTime;

use bytes::Bytes;

use crate::bundle::{Bundle, Document, StoredTable};
use crate::client::{self, Pages};
use crate::code::{CODE_TABLE, Code};
use crate::convert::{Cell, Medium};
use crate::data::Data;
use crate::draft::{Draft, Origin};
use crate::field::Kind;
use crate::problem::{Problem, Problems};
use crate::row::{Column, Context, RawFinding, RawRules, Row, TableSpec};
use crate::source::{self, ReadOptions, Reader};

/// The row types of a game: `Schema::new().table::<Item>().table::<Offer>()`.
#[derive(Debug, Clone, Default)]
#[must_use]
pub struct Schema {
    pub(crate) tables: Vec<TableSpec>,
    pub(crate) context: Vec<Context>,
    comparisons: Vec<Comparison>,
    pub(crate) code: Option<Arc<dyn Code>>,
    /// The arguments of [`Schema::later_table`].
    later_tables: Vec<&'static str>,
}

/// The argument of [`Schema::warn_of_changes`].
type Comparison = fn(&Data, &Data, SystemTime) -> Vec<String>;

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
    /// The results of [`Check::note`](crate::Check::note).
    pub notes: Vec<Problem>,
    /// The optional tables that have no file, or that the bundle lacks. They are empty.
    pub omitted: Vec<String>,
    /// The tables that an upload has no file for, and that are taken from the current bundle.
    #[doc(hidden)]
    pub kept: Vec<String>,
    /// Why the tables of a bundle do not fit its code. They were read as this process declares them.
    #[doc(hidden)]
    pub misfit: Option<String>,
}

impl Built {
    fn new(draft: Draft<'_>, data: Data, document: &Document, bundle: Bundle) -> Self {
        let Draft { specs, warnings, notes, .. } = draft;
        let rows = document.iter().map(|(name, table)| (name.clone(), table.rows.len())).collect();
        let omitted =
            specs.iter().map(|spec| spec.name.to_owned()).filter(|it| !document.contains_key(it)).collect();
        Self {
            data,
            bundle,
            rows,
            ignored: Vec::new(),
            warnings,
            notes,
            omitted,
            kept: Vec::new(),
            misfit: None,
        }
    }

    fn from_draft(mut draft: Draft<'_>, ignored: Vec<String>) -> Result<Self, Problems> {
        let (data, document) = draft.finish()?;
        Ok(Self { ignored, ..Self::new(draft, data, &document, Bundle::pack(&document)?) })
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

    /// Adds a table that is empty without a file, and in a bundle that lacks it, so that a build can be rolled out
    /// before its data. A publication without it is refused while its current version has rows.
    pub fn optional_table<R: Row>(mut self) -> Self {
        self.tables.push(TableSpec { is_optional: true, ..TableSpec::of::<R>() });
        self
    }

    /// Adds an optional table whose columns are known only at run time. `key` and `further_keys` are their positions.
    #[doc(hidden)]
    pub fn raw_table(
        mut self,
        name: &'static str,
        columns: &'static [Column],
        key: usize,
        further_keys: &'static [usize],
    ) -> Self {
        self.tables.push(TableSpec::raw(name, columns, key, further_keys));
        self
    }

    /// Sets the rules of the raw tables. They check files, and no stored bundle.
    #[doc(hidden)]
    pub fn raw_rules(self, check: impl Fn(&str, &Data) -> Vec<RawFinding> + Send + Sync + 'static) -> Self {
        self.context(RawRules(Box::new(check)))
    }

    /// Lets bundles carry the game's code, so that it is published and rolled back with the tables.
    pub fn code(mut self, code: impl Code) -> Self {
        self.code = Some(Arc::new(code));
        self
    }

    /// Names the optional columns of an added table that are newer than its files. A file may omit them beside an
    /// unknown column, unless that has a similar name.
    pub fn later_columns<R: Row>(mut self, names: &'static [&'static str]) -> Self {
        self.tables
            .iter_mut()
            .filter(|spec| spec.name == R::TABLE)
            .for_each(|spec| spec.later_columns = names);
        self
    }

    /// Lets a stored bundle lack an added table, which is then empty. The files must have it.
    pub fn later_table<R: Row>(mut self) -> Self {
        self.later_tables.push(R::TABLE);
        self
    }

    /// Adds a fact about the game, such as the names that its code uses, for [`Check::context`](crate::Check::context).
    pub fn context(mut self, value: impl Send + Sync + 'static) -> Self {
        self.context.push(Arc::new(AssertUnwindSafe(Box::new(value))));
        self
    }

    /// Adds a function that lists what players lose by a publication. It gets the current tables, the new ones and
    /// the time of the change. Each text is a harm, which an operator must accept.
    pub fn warn_of_changes(mut self, compare: fn(&Data, &Data, SystemTime) -> Vec<String>) -> Self {
        self.comparisons.push(compare);
        self
    }

    /// Returns the texts of the functions of [`warn_of_changes`](Self::warn_of_changes).
    #[doc(hidden)]
    pub fn change_warnings(&self, before: &Data, after: &Data, at: SystemTime) -> Vec<String> {
        self.comparisons.iter().flat_map(|compare| compare(before, after, at)).collect()
    }

    /// Returns those of the `omitted` tables that have rows in `current`.
    #[doc(hidden)]
    pub fn emptied_tables(&self, omitted: &[String], current: &Bundle) -> Result<Vec<String>, Problems> {
        let filled = current.document()?.into_iter().filter(|(_, table)| !table.rows.is_empty());
        Ok(filled.map(|(name, _)| self.current_name(&name)).filter(|name| omitted.contains(name)).collect())
    }

    /// Returns the name of a stored table after its renames.
    #[doc(hidden)]
    pub fn current_name(&self, stored: &str) -> String {
        let spec = self.tables.iter().find(|spec| stored != CODE_TABLE && spec.is_named(stored));
        spec.map_or(stored, |spec| spec.name).to_owned()
    }

    /// Adds the tables, the context and the comparisons of another schema.
    pub fn merge(mut self, other: Self) -> Self {
        self.tables.extend(other.tables);
        self.context.extend(other.context);
        self.comparisons.extend(other.comparisons);
        self.later_tables.extend(other.later_tables);
        self.code = other.code.or(self.code);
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
            return self.build_uploaded_bundle(bytes.clone(), current);
        }

        let code = self.load_code(&current.document()?)?;
        self.declared_by(code.as_ref()).build_files(files, current, options)
    }

    fn build_files(
        &self,
        files: &[(String, Bytes)],
        current: &Bundle,
        options: &ReadOptions,
    ) -> Result<Built, Problems> {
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
            let spec = &self.tables[table];
            match take_table(&mut document, spec) {
                Some(stored) => add_stored(table, stored, reader.draft),
                None if spec.is_optional => reader.draft.omit(table),
                None => continue,
            }
            kept.push(spec.name.to_owned());
        }
        let ignored = reader.finish("the upload");
        Built { kept, ..Built::from_draft(draft, ignored)? }.with_code_of(current)
    }

    /// Code is refused before it is evaluated, since an upload needs only a designer's permission.
    fn build_uploaded_bundle(&self, bytes: Bytes, current: &Bundle) -> Result<Built, Problems> {
        let bundle = Bundle::from_bytes(bytes)?;
        let mut document = bundle.document()?;
        if document
            .remove(CODE_TABLE)
            .is_some_and(|new| current.document().is_ok_and(|it| it.get(CODE_TABLE) != Some(&new)))
        {
            let why =
                "this bundle changes it, which needs another permission; upload it with `data upload --code`";
            return Err(code_problem(why.to_owned()));
        }

        let tables = if self.code.is_some() { Bundle::pack(&document)? } else { bundle };
        let code = self.load_code(&current.document()?)?;
        self.declared_by(code.as_ref()).read_tables(&tables, document)?.0.with_code_of(current)
    }

    fn build_bundle(&self, bytes: Bytes) -> Result<Built, Problems> {
        Ok(self.load_with_findings(&Bundle::from_bytes(bytes)?)?.0)
    }

    /// Checks a bundle, which may be from another build of the game, and returns its tables and their client columns.
    /// Unknown tables and columns are ignored, and an absent `Option` or `Vec` column is empty.
    #[doc(hidden)]
    pub fn load(&self, bundle: &Bundle) -> Result<(Data, Pages), Problems> {
        self.load_with_findings(bundle).map(|(built, pages)| (built.data, pages))
    }

    /// Like [`load`](Self::load), with the warnings and the omitted tables.
    #[doc(hidden)]
    pub fn load_with_findings(&self, bundle: &Bundle) -> Result<(Built, Pages), Problems> {
        let document = bundle.document()?;
        let code = self.load_code(&document)?;

        // An earlier release has checked a version only against the declarations of its process.
        let (mut built, pages) = match self.declared_by(code.as_ref()).read_tables(bundle, document) {
            Err(problems) if code.is_some() => {
                let misfit = Some(problems.to_string());
                let (built, pages) = self.read_tables(bundle, bundle.document()?).map_err(|_| problems)?;
                (Built { misfit, ..built }, pages)
            }
            read => read?,
        };
        built.data.code = code;
        Ok((built, pages))
    }

    fn read_tables(&self, bundle: &Bundle, mut document: Document) -> Result<(Built, Pages), Problems> {
        // The references of a raw table may lead to one that this build lacks.
        self.check_declarations(|spec| !spec.is_raw)?;
        let mut draft = Draft::new(&self.tables, &[]);
        for (table, spec) in self.tables.iter().enumerate() {
            match take_table(&mut document, spec) {
                Some(stored) => add_stored(table, stored, &mut draft),
                None if spec.is_optional || self.later_tables.contains(&spec.name) => draft.omit(table),
                None => {
                    let place = format!("table {}", spec.name);
                    draft.fail(table, Some(Problem::in_file(&place, "the bundle lacks this table")));
                }
            }
        }

        let (data, tables) = draft.finish()?;
        Ok((Built::new(draft, data, &tables, bundle.clone()), Pages::encode(self, &tables)))
    }

    fn draft(&self) -> Result<Draft<'_>, Problems> {
        self.check_declarations(|_| true).map(|()| Draft::new(&self.tables, &self.context))
    }

    fn check_declarations(&self, is_checked: fn(&TableSpec) -> bool) -> Result<(), Problems> {
        let mut problems = Problems::default();
        for (at, spec) in self.tables.iter().enumerate().filter(|(_, spec)| is_checked(spec)) {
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
        problems.into_result()
    }

    fn check_column(&self, spec: &TableSpec, at: usize) -> Result<(), String> {
        let Column { name, kind, references, is_client, .. } = &spec.columns[at];
        let clashes = spec.columns[..at].iter().any(|it| client::tag(it.name) == client::tag(name));
        if clashes || spec.column(name) != Some(at) || (*is_client && !is_identifier(name)) {
            return Err("give the field a name of its own, of letters a-z, digits and _".to_owned());
        }
        if spec.keys().any(|key| key == at) && !kind.is_key() {
            return Err(
                "a key is an integer, a string or an enum, and neither optional nor a list".to_owned()
            );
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
            None => Err(format!("it references table {target}; declare that table too")),
            Some(key) if key == std::mem::discriminant(referring) => Ok(()),
            Some(_) => Err(format!("its type differs from the key of table {target}")),
        }
    }
}

pub(crate) fn code_problem(why: String) -> Problems {
    Problem::in_file("the code", why).into()
}

fn is_bundle(path: &Path) -> bool {
    path.extension().is_some_and(|it| it.eq_ignore_ascii_case("bundle"))
}

fn take_table(document: &mut Document, spec: &TableSpec) -> Option<StoredTable> {
    document
        .extract_if(.., |name, _| name != CODE_TABLE && spec.is_named(name))
        .next()
        .map(|(_, stored)| stored)
}

fn add_stored(table: usize, stored: StoredTable, draft: &mut Draft<'_>) {
    let spec = &draft.specs[table];
    let mut origin = Origin { table, file: format!("table {}", spec.name), ..Origin::default() };
    origin.locale.medium = Medium::Bundle;
    let mut positions = Vec::new();
    for (at, Column { name, kind, .. }) in spec.columns.iter().enumerate() {
        let position = stored.columns.iter().position(|name| spec.column(name) == Some(at));
        if position.is_none() && !kind.may_be_empty() {
            draft.problems.add(origin.problem(0, None, format_args!("the bundle lacks the column {name}")));
        }
        origin.columns.push(position.map(|_| (*name).to_owned()));
        positions.push(position);
        if position.is_none_or(|position| stored.omitted.contains(&stored.columns[position])) {
            origin.omitted.push(at);
        }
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
