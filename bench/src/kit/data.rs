//! The workloads `workbook` and `publication`: the build of a large table, and its way to the providers.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::ensure;
use calamine::{Reader, Xlsx};
use client::Client;
use futures_util::future::try_join_all;
use linkstead::data::{Data, Live, Row, Schema};
use linkstead::prelude::*;

use super::Options;
use crate::cluster::{Cluster, Plan};
use crate::process::{self, free_addr};
use crate::records::Storage;
use crate::report::{self, Target};
use crate::transfer::LINKD_SETTINGS;

/// The program name under which this binary is the game.
pub const PROVIDER: &str = "data-provider";
const ROUNDS: u32 = 3;
const CLIENTS: u32 = 16;
const REQUESTS_PER_SECOND: u32 = 1_000;

#[derive(Row)]
#[row(table = "items")]
#[expect(dead_code, reason = "the other columns are only checked and stored")]
struct Item {
    #[row(key, client)]
    id: u32,
    #[row(client)]
    name: String,
    price: u32,
    weight: f32,
    #[row(references = Item)]
    upgrade: u32,
}

struct Prices(Live<Data>);

#[module(id = 945, choice = "hash_account")]
impl Prices {
    #[view]
    fn first(&self, tx: &mut DbTx, _player: &Subscriber, _arguments: ()) -> Result<u32> {
        Ok(self.0.current(tx)?.get::<Item, _>(&0).map_or(0, |item| item.price))
    }
}

pub fn provider() -> Builder {
    linkstead::provider("data")
        .data("items.xlsx", Schema::new().table::<Item>())
        .module(|setup| Ok(Prices(setup.data()?)))
}

/// Times the whole process of `data build`, for a tenth of `--count` rows and for all.
pub async fn workbook(options: &Options) -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let mut first = None;
    for rows in [options.count / 10, options.count] {
        write_workbook(dir.path(), rows, 0)?;
        let mut reads = Vec::new();
        let mut builds = Vec::new();
        for _ in 0..ROUNDS {
            let began = Instant::now();
            let mut workbook: Xlsx<_> = calamine::open_workbook(dir.path().join("items.xlsx"))?;
            ensure!(workbook.worksheet_range("items")?.height() == rows as usize + 1, "rows are missing");
            reads.push(began.elapsed());
            builds.push(command(dir.path(), &["build"]).await?);
        }
        let builds = report::percentiles(builds);
        let seconds = builds.p50_us / 1e6;
        let target = match first.replace(seconds) {
            None => Target { figure: "seconds", least: false, measured: seconds, target: 5.0 },
            Some(tenth) => {
                Target { figure: "time_ratio", least: false, measured: seconds / tenth, target: 12.0 }
            }
        };
        let limits = format!("{rows} rows of 5 columns");
        options.print_baseline("workbook", "calamine alone", report::percentiles(reads), &limits);
        options.print_result("workbook", builds, &limits, &target);
    }
    Ok(())
}

/// Times `data publish` of a built bundle, until the views of all clients have the new price.
pub async fn publication(options: &Options, duration: Duration) -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let rows = options.count / 10;
    for price in (0..=ROUNDS).rev() {
        write_workbook(dir.path(), rows, price)?;
        command(dir.path(), &["build", "--out", &format!("{price}.bundle")]).await?;
    }
    let plan = Plan {
        program: PROVIDER,
        module: "Prices",
        providers: 2,
        storage: Storage::Postgres,
        node_settings: "node.log.level=error",
        provider_settings: &format!("game.data.path={}", dir.path().join("0.bundle").display()),
        provider_environment: &[],
    };
    let mut cluster = Cluster::start(&plan).await?;
    let addr = free_addr()?;
    let linkd = cluster.linkd("linkd", &addr, LINKD_SETTINGS).await?;
    let log_in = |number| {
        Client::connect(client::Options::new(addr.as_str(), format!("player-{number}")).without_reconnect())
    };
    let clients = try_join_all((0..CLIENTS).map(log_in)).await?;
    let mut views = try_join_all(clients.iter().map(|client| client.subscribe(Prices::FIRST, ()))).await?;
    let publishing = async {
        let mut times = Vec::new();
        for price in 1..=ROUNDS {
            let began = Instant::now();
            command(dir.path(), &["publish", &format!("{price}.bundle"), "--ops", &linkd.ops]).await?;
            try_join_all(views.iter_mut().map(|view| view.wait_for(|shown| *shown == price))).await?;
            times.push(began.elapsed());
        }
        Ok(times)
    };
    let live = crate::live::Live {
        clients: &clients,
        per_second: REQUESTS_PER_SECOND,
        rpc: Prices::FIRST,
        message: &|_, _| (),
    };
    let limits = format!("{rows} rows");
    options.print_baseline("publication", "requests alone", live.run_for(duration).await?, &limits);
    let (requests, _, times) = live.during(publishing).await?;
    options.print_baseline("publication", "requests meanwhile", requests, &limits);
    let slowest = times.iter().max().map_or(0.0, Duration::as_secs_f64);
    let target = Target { figure: "slowest_seconds", least: false, measured: slowest, target: 2.0 };
    options.print_result("publication", report::percentiles(times), &limits, &target);
    ensure!(requests.errors == 0, "requests failed during a publication");
    Ok(())
}

/// Runs the game's `data` subcommand, and returns its duration.
async fn command(dir: &Path, arguments: &[&str]) -> anyhow::Result<Duration> {
    let mut command = process::ourselves(&["data"], false)?;
    command.arg0(PROVIDER).args(arguments).current_dir(dir);
    let began = Instant::now();
    let output = tokio::task::spawn_blocking(move || command.output()).await??;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(began.elapsed())
}

/// Writes `items.xlsx` with only the parts that a reader needs. Item 0 costs `price`.
fn write_workbook(dir: &Path, rows: u32, price: u32) -> anyhow::Result<()> {
    let mut archive = zip::ZipWriter::new(File::create(dir.join("items.xlsx"))?);
    let link = |kind: &str, target: &str| {
        format!(
            r#"<Relationships><Relationship Id="1" Type="/relationships/{kind}" Target="{target}"/></Relationships>"#
        )
    };
    for (name, text) in [
        ("_rels/.rels", &*link("officeDocument", "xl/workbook.xml")),
        ("xl/_rels/workbook.xml.rels", &link("worksheet", "worksheets/sheet1.xml")),
        ("xl/workbook.xml", r#"<workbook><sheets><sheet name="items" r:id="1"/></sheets></workbook>"#),
        ("xl/worksheets/sheet1.xml", "<worksheet><sheetData>"),
    ] {
        archive.start_file(name, zip::write::SimpleFileOptions::default())?;
        archive.write_all(text.as_bytes())?;
    }
    let header = ["id", "name", "price", "weight", "upgrade"].map(str::to_owned);
    let items = (0..rows).map(|id| {
        let random = base::hash::mix(id.into()) as u32;
        let weight = f64::from(random % 1_000) / 100.0;
        [
            id.to_string(),
            format!("Item {random}"),
            (price + id).to_string(),
            weight.to_string(),
            (random % rows).to_string(),
        ]
    });
    let mut sheet = BufWriter::new(&mut archive);
    for (row, cells) in (1..).zip([header].into_iter().chain(items)) {
        write!(sheet, r#"<row r="{row}">"#)?;
        for (column, cell) in ('A'..).zip(cells) {
            match cell.starts_with(char::is_numeric) {
                true => write!(sheet, r#"<c r="{column}{row}"><v>{cell}</v></c>"#)?,
                false => write!(sheet, r#"<c r="{column}{row}" t="inlineStr"><is><t>{cell}</t></is></c>"#)?,
            }
        }
        write!(sheet, "</row>")?;
    }
    write!(sheet, "</sheetData></worksheet>").and_then(|()| sheet.flush())?;
    drop(sheet);
    Ok(archive.finish().map(drop)?)
}
