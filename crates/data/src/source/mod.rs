//! Finds the data files of a directory, and the table of each file and sheet.

mod delimited;
mod header;
mod json;
mod luban;
mod merged;
mod sheet;
mod workbook;

use std::borrow::Cow;
use std::ffi::OsStr;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use bytes::Bytes;
use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};
use jiff::tz::TimeZone;

use crate::convert::{Locale, Medium};
use crate::draft::{Draft, Origin};
use crate::problem::{Problem, similar};
use workbook::{Tab, Workbook};

const FILES_MAX: usize = 10_000;
const FILE_BYTES_MAX: u64 = 128 * 1024 * 1024;

/// The facts about data files that they do not state themselves.
#[derive(Debug, Clone, Default)]
pub struct ReadOptions {
    encoding: Option<&'static Encoding>,
    time_zone: Option<TimeZone>,
    /// In lower case. Until it is set, the tag `test` is a mistake.
    skipped_tags: Option<Vec<String>>,
}

impl ReadOptions {
    /// Names the encoding of text files that are neither UTF-8 nor UTF-16, such as `gbk`.
    ///
    /// # Errors
    ///
    /// Fails unless the WHATWG Encoding Standard has this label.
    pub fn encoding(self, label: &str) -> Result<Self, String> {
        let unknown = || {
            format!("{label:?} is no known encoding; use a name such as gbk, big5, shift_jis or windows-1252")
        };
        Ok(Self {
            encoding: Some(Encoding::for_label_no_replacement(label.as_bytes()).ok_or_else(unknown)?),
            ..self
        })
    }

    /// Names the time zone of times without an offset, such as `Asia/Shanghai`.
    ///
    /// # Errors
    ///
    /// Fails for an unknown name.
    pub fn time_zone(self, name: &str) -> Result<Self, String> {
        let unknown = |_| format!("{name:?} is no known time zone; use a name such as UTC or Asia/Shanghai");
        Ok(Self { time_zone: Some(TimeZone::get(name).map_err(unknown)?), ..self })
    }

    /// Leaves out the rows that have this tag of Luban, such as `test`. Letter case does not matter.
    #[must_use]
    pub fn skip_tag(mut self, tag: &str) -> Self {
        self.skipped_tags
            .get_or_insert_default()
            .extend(Some(tag.trim().to_lowercase()).filter(|tag| !tag.is_empty()));
        self
    }

    /// Includes the rows with the tag `test`, unless [`skip_tag`](Self::skip_tag) names it. By default they are refused.
    #[must_use]
    pub fn allow_test_rows(mut self) -> Self {
        self.skipped_tags.get_or_insert_default();
        self
    }

    /// Reads a time as a cell would have it.
    #[doc(hidden)]
    pub fn parse_time(&self, text: &str) -> Result<SystemTime, String> {
        let value = crate::convert::convert(
            &crate::field::Kind::Time,
            crate::convert::Cell::text(text),
            &self.locale(),
        )?;
        crate::Field::from_value(&value).ok_or_else(|| format!("{text:?} is out of range"))
    }

    fn locale(&self) -> Locale {
        Locale { time_zone: self.time_zone.clone(), ..Locale::default() }
    }
}

/// Returns a value that changes when a file below `path` is saved, added or removed.
pub fn modification_marks(path: &Path) -> Vec<(PathBuf, Option<(SystemTime, u64)>)> {
    let mark = |file: &Path| file.metadata().and_then(|it| Ok((it.modified()?, it.len()))).ok();
    list(path).unwrap_or_default().into_iter().map(|file| (file.clone(), mark(&file))).collect()
}

fn list(path: &Path) -> Result<Vec<PathBuf>, String> {
    let is_visible = |it: &walkdir::DirEntry| it.depth() == 0 || !is_temporary(it.file_name());
    let mut files = Vec::new();
    for entry in walkdir::WalkDir::new(path)
        .follow_links(true)
        .sort_by_file_name()
        .into_iter()
        .filter_entry(is_visible)
    {
        let entry = match entry {
            Ok(entry) => entry,
            // The lock of Emacs is a link without a target, which fails before the filter.
            Err(error)
                if error.depth() > 0 && error.path().and_then(Path::file_name).is_some_and(is_temporary) =>
            {
                continue;
            }
            Err(error) => {
                return Err(format!("failed to list the data files: {}", base::error::chain(&error)));
            }
        };
        files.extend(entry.file_type().is_file().then(|| entry.into_path()));
        if files.len() > FILES_MAX {
            return Err(format!("it has more than {FILES_MAX} files; name the directory of the data files"));
        }
    }
    Ok(files)
}

/// Editors keep their lock files under such names.
fn is_temporary(name: &OsStr) -> bool {
    name.to_string_lossy().starts_with(['.', '~'])
}

/// Adds the rows of files to a draft.
pub(crate) struct Reader<'a, 'schema> {
    options: &'a ReadOptions,
    pub draft: &'a mut Draft<'schema>,
    /// The place and the name of each file and sheet that belongs to no table.
    ignored: Vec<(String, String)>,
    /// The sheets that were left out although they are named like a table, with that table and the remedy.
    left_out: Vec<(usize, Problem)>,
    has_unreadable_file: bool,
    /// The path that is being read.
    file: String,
}

impl<'a, 'schema> Reader<'a, 'schema> {
    pub fn new(options: &'a ReadOptions, draft: &'a mut Draft<'schema>) -> Self {
        Self {
            options,
            draft,
            ignored: Vec::new(),
            left_out: Vec::new(),
            has_unreadable_file: false,
            file: String::new(),
        }
    }

    pub fn read_directory(&mut self, path: &Path) -> Result<(), Problem> {
        for file in list(path).map_err(|why| Problem::in_file(&path.to_string_lossy(), why))? {
            self.add(&file, || read_file(&file));
        }
        Ok(())
    }

    pub fn read_files(&mut self, files: &[(String, Bytes)]) {
        for (name, bytes) in files.iter().filter(|(name, _)| !Path::new(name).iter().any(is_temporary)) {
            self.add(Path::new(name), || Ok(bytes.clone()));
        }
    }

    /// Returns the tables that no file or sheet was meant for.
    pub fn absent_tables(&self) -> Vec<usize> {
        let mut tables = self.draft.missing();
        tables.retain(|table| !self.has_unreadable_file && self.left_out.iter().all(|it| it.0 != *table));
        tables
    }

    /// Omits or reports the missing tables, and returns the files and sheets that belong to no table.
    pub fn finish(self, root: &str) -> Vec<String> {
        for table in self.draft.missing() {
            let problem = match self.left_out.iter().find(|it| it.0 == table) {
                Some((_, problem)) => Some(problem.clone()),
                None if self.has_unreadable_file => None,
                None if self.draft.specs[table].is_optional && self.misnamed(table).is_none() => {
                    self.draft.omit(table);
                    continue;
                }
                None => Some(Problem::in_file(root, self.describe_missing(table))),
            };
            self.draft.fail(table, problem);
        }
        self.ignored.into_iter().map(|(place, _)| place).collect()
    }

    /// Returns the ignored file or sheet that was probably meant for a table.
    fn misnamed(&self, table: usize) -> Option<&(String, String)> {
        let name = similar(self.draft.specs[table].name, self.ignored.iter().map(|(_, name)| &**name))?;
        self.ignored.iter().find(|it| it.1 == name)
    }

    fn describe_missing(&self, table: usize) -> String {
        let spec = &self.draft.specs[table];
        let mut text = format!("no sheet or file is named {}", spec.name);
        if !self.ignored.is_empty() {
            let places: Vec<_> = self.ignored.iter().take(10).map(|(place, _)| &**place).collect();
            text += &format!("; these belong to no table: {}", places.join("; "));
        }

        match self.misnamed(table).filter(|it| !spec.is_named(&it.1)) {
            Some((place, _)) if spec.is_optional => format!(
                "{text}; if {place} has its rows, rename that to {0}, or else add {0}.csv with only a header",
                spec.name
            ),
            Some((place, _)) => format!("{text}; if {place} has its rows, rename that to {}", spec.name),
            None => format!(
                "{text}; add a sheet, a CSV file or a JSON file of that name, with the columns {}",
                spec.column_names()
            ),
        }
    }

    fn add(&mut self, path: &Path, load: impl FnOnce() -> Result<Bytes, String>) {
        self.file = path.to_string_lossy().into_owned();
        if let Err(why) = self.read(path, load) {
            self.has_unreadable_file = true;
            self.draft.problems.add(Problem::in_file(&self.file, why));
        }
    }

    fn read(&mut self, path: &Path, load: impl FnOnce() -> Result<Bytes, String>) -> Result<(), String> {
        let name = path.file_stem().unwrap_or_default().to_string_lossy();
        let extension = path.extension().unwrap_or_default().to_string_lossy().to_lowercase();
        match (&*extension, self.table_named(&name)) {
            ("xlsx" | "xlsm" | "ods", table) => self.read_workbook(Workbook::open(load()?)?, table)?,
            ("csv" | "tsv" | "txt", Some(table)) => {
                let rows = delimited::read(&decode(&load()?, self.options)?, &self.draft.specs[table])?;
                rows.add_to(self.origin(table, ""), self.options, self.draft);
            }
            ("json", Some(table)) => json::read(
                &decode(&load()?, self.options)?,
                self.origin(table, ""),
                self.options,
                self.draft,
            )?,
            ("xls" | "xlsb" | "numbers", _) => {
                return Err("this format is not supported; save it as XLSX".to_owned());
            }
            _ => self.ignored.push((self.file.clone(), name.into_owned())),
        }
        Ok(())
    }

    /// A sheet belongs to the table of its name. A workbook that is named like a table may have one sheet of any name.
    fn read_workbook(&mut self, mut workbook: Workbook, named: Option<usize>) -> Result<(), String> {
        let tabs = workbook.tabs();
        let has_sheet =
            |table| tabs.iter().any(|it| !it.is_hidden && self.table_named(&it.name) == Some(table));
        let named = named.filter(|table| !has_sheet(*table));
        let mut unnamed = None;
        for Tab { name, is_hidden } in &tabs {
            if let Some(rest) = name.strip_prefix('#') {
                let why =
                    "the sheet is left out, because its name begins with #; remove that to use its rows";
                self.left_out.extend(self.table_named(rest).map(|it| (it, self.in_sheet(name, why))));
                continue;
            }
            let Some(table) = self.table_named(name).or(named) else {
                self.ignore_sheet(name);
                continue;
            };
            if *is_hidden {
                let why = "the sheet is hidden, so its rows are left out; unhide it to use them";
                self.draft.warnings.push(self.in_sheet(name, why));
                self.left_out.push((table, self.in_sheet(name, why)));
                continue;
            }

            let sheet = workbook.read(name).map_err(|why| format!("failed to read sheet {name}: {why}"))?;
            let spec = &self.draft.specs[table];
            if named == Some(table) && sheet.header(spec).is_none() {
                let why =
                    format!("the sheet has no header; add a row with the names {}", spec.column_names());
                self.left_out.push((table, self.in_sheet(name, &why)));
                self.ignore_sheet(name);
                continue;
            }
            if named == Some(table)
                && let Some(other) = unnamed.replace(name)
            {
                return Err(format!(
                    "the sheets {other} and {name} could both be the table; name one {}",
                    spec.name
                ));
            }
            sheet.add_to(self.origin(table, name), self.options, self.draft);
        }
        Ok(())
    }

    fn in_sheet(&self, sheet: &str, text: &str) -> Problem {
        Problem { sheet: sheet.to_owned(), ..Problem::in_file(&self.file, text) }
    }

    fn ignore_sheet(&mut self, name: &str) {
        self.ignored.push((format!("{}, sheet {name}", self.file), name.to_owned()));
    }

    /// Luban names the file of table `item.TbItem` `item_tbitem.json`.
    fn table_named(&self, name: &str) -> Option<usize> {
        let find = |name: &str| self.draft.specs.iter().position(|spec| spec.is_named(name));
        find(name).or_else(|| find(format!("_{}", name.to_lowercase()).rsplit_once("_tb")?.1))
    }

    fn origin(&self, table: usize, sheet: &str) -> Origin {
        let medium = if sheet.is_empty() { Medium::Text } else { Medium::Workbook };
        Origin {
            table,
            file: self.file.clone(),
            sheet: sheet.to_owned(),
            columns: Vec::new(),
            omitted: Vec::new(),
            locale: Locale { medium, ..self.options.locale() },
        }
    }
}

pub(crate) fn read_file(path: &Path) -> Result<Bytes, String> {
    let mut bytes = Vec::new();
    match std::fs::File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)) {
        Ok(size) if size as u64 > FILE_BYTES_MAX => Err("the file exceeds 128 MiB; split it".to_owned()),
        Ok(_) => Ok(bytes.into()),
        Err(error) => Err(format!("failed to read the file: {error}")),
    }
}

fn decode<'a>(bytes: &'a [u8], options: &ReadOptions) -> Result<Cow<'a, str>, String> {
    if bytes.starts_with(b"PK\x03\x04") {
        return Err("it is a workbook, not text; give it the extension .xlsx or .ods".to_owned());
    }
    let zeros = |offset| bytes.iter().skip(offset).step_by(2).take(2_000).filter(|byte| **byte == 0).count();
    let (encoding, mark_bytes) = Encoding::for_bom(bytes).unwrap_or_else(|| match [zeros(0), zeros(1)] {
        [0..=2, 0..=2] => (options.encoding.filter(|_| str::from_utf8(bytes).is_err()).unwrap_or(UTF_8), 0),
        [even, odd] => (if odd > even { UTF_16LE } else { UTF_16BE }, 0),
    });
    match encoding.decode_without_bom_handling(&bytes[mark_bytes..]) {
        (text, false) => Ok(text),
        (text, true) => Err(format!(
            "line {} is not valid {}; save the file as UTF-8, or name its encoding with --encoding or game.data.encoding, \
             such as gbk or windows-1252",
            1 + text
                .chars()
                .take_while(|it| *it != char::REPLACEMENT_CHARACTER)
                .filter(|it| *it == '\n')
                .count(),
            encoding.name()
        )),
    }
}
