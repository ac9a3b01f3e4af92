//! Runs the `check` of a script's data table on each of its rows.

use std::collections::BTreeSet;
use std::sync::Arc;

use linkstead::data::Data;
use linkstead::data::private::RawFinding;
use rquickjs::{Ctx, Object, Value};

use crate::budget::LOAD;
use crate::data_tables::{self, DataType};
use crate::fault::Result;
use crate::host_calls::{BasicCall, HostCall};
use crate::loading::Loading;
use crate::log::write_line;
use crate::program::{Program, cause_of};
use crate::runtime::entry;
use crate::source::Source;
use crate::values::js;
use crate::vm::{Host, Purpose, Vm};

/// The checks of one version. They do not keep its program alive.
pub(crate) struct RowChecks {
    source: Arc<Source>,
    kinds: Arc<[DataType]>,
    checked_tables: BTreeSet<String>,
}

struct Checking<'a> {
    kinds: &'a [DataType],
    data: &'a Data,
    key: &'a str,
}

impl RowChecks {
    pub fn of(program: &Program) -> Self {
        let checked = program.manifest.data.iter().filter(|table| table.has_check);
        Self {
            source: program.source.clone(),
            kinds: program.data.clone(),
            checked_tables: checked.map(|table| table.name.clone()).collect(),
        }
    }

    pub fn run(&self, table: &str, data: &Data) -> Vec<RawFinding> {
        let found = data_tables::find(self.kinds.iter(), data, table);
        let Some((kind, rows)) =
            found.filter(|(_, rows)| self.checked_tables.contains(table) && !rows.is_empty())
        else {
            return Vec::new();
        };

        let failed = |row, error| {
            let text = format!("the table's `check` has failed: {}", cause_of(error));
            RawFinding { row, column: String::new(), text, is_warning: false }
        };
        let vm = match Vm::new(
            &self.source,
            Purpose::Rules,
            false,
            &mut Loading::new(&self.source, Purpose::Rules),
        ) {
            Ok(vm) => vm,
            Err(error) => return vec![failed(0, error)],
        };

        let key = &format!("check {table}");
        let mut host = Checking { kinds: &self.kinds, data, key };
        let mut findings = Vec::new();
        for (at, row) in rows.iter().enumerate() {
            let checked = vm.enter_once(key, &mut host, LOAD, |ctx| {
                let reported: Vec<Object<'_>> =
                    entry(ctx, "checkRow", (table, kind.row(ctx, row)?))?.get()?;
                reported.iter().map(|it| read_finding(at, it)).collect::<Result<Vec<_>>>()
            });
            findings.extend(checked.unwrap_or_else(|error| vec![failed(at, error)]));

            // Each further row might take the whole limit too.
            if vm.exceeded().is_some() {
                break;
            }
        }
        findings
    }
}

fn read_finding(row: usize, reported: &Object<'_>) -> Result<RawFinding> {
    let column = reported.get("column")?;
    Ok(RawFinding { row, column, text: reported.get("text")?, is_warning: reported.get("isWarning")? })
}

impl Host for Checking<'_> {
    fn call<'js>(&mut self, ctx: &Ctx<'js>, call: HostCall<'js>) -> Result<Value<'js>> {
        match call {
            HostCall::Data(call) => data_tables::call_among(ctx, self.kinds.iter(), self.data, call),
            HostCall::Basic(BasicCall::Log { level, text }) => {
                write_line(self.key, &level, &text);
                js(ctx, ())
            }
            other => Err(other.refuse("the check of a row cannot call", "; it has only the data tables")),
        }
    }
}
