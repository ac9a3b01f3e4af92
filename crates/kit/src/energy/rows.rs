//! The table `energy` and its rules.

use std::time::{Duration, SystemTime};

use linkstead::data::{Check, Data, Row};

use crate::common::rows::{check_id, check_row_count, lacks_part};
use crate::rewards::{GoodsCell, Reward};

const KINDS_MAX: usize = 16;
pub(super) const POINTS_MAX: u32 = 1_000_000;
const INTERVALS: std::ops::RangeInclusive<Duration> =
    Duration::from_secs(1)..=Duration::from_secs(31 * 86_400);
const TEXT_CHARACTERS_MAX: usize = 100;

/// A row of the table `energy`. The game's own tables can refer to it with `#[row(references = EnergyRow)]`.
#[derive(Row)]
#[row(table = "energy", check = check_energy)]
#[non_exhaustive]
pub struct EnergyRow {
    /// The name of the kind of energy.
    #[row(key)]
    pub id: String,
    pub(super) cap: u32,
    /// The time for one point.
    pub(super) interval: Duration,
    /// The points that grants and refills can add above the cap.
    pub(super) overfill: Option<u32>,
    pub(super) refill: Option<u32>,
    pub(super) refill_price: Reward,
    /// The title of a push notification at the cap.
    pub(super) full_text: Option<String>,
}

/// The argument of `Kit::client_energy`.
pub(crate) struct ClientEnergy(pub String);

impl EnergyRow {
    pub(super) fn amount_max(&self) -> u32 {
        self.cap.saturating_add(self.overfill.unwrap_or(0))
    }
}

pub(crate) fn has_kind(data: &Data, id: &str) -> bool {
    data.has::<EnergyRow>() && data.get::<EnergyRow, _>(id).is_some()
}

pub(crate) fn goods_cells(data: &Data) -> Vec<GoodsCell<'_>> {
    let rows = data.rows::<EnergyRow>().iter();
    rows.map(|row| GoodsCell::price(EnergyRow::TABLE, &row.id, &row.refill_price)).collect()
}

/// Names the kinds whose stored amounts a new version leaves unused.
pub(super) fn changes(before: &Data, after: &Data, _at: SystemTime) -> Vec<String> {
    let removed = before.rows::<EnergyRow>().iter().filter(|row| !has_kind(after, &row.id));
    let warning = |row: &EnergyRow| {
        format!("all players lose their energy {:?}; under another id it starts full", row.id)
    };
    removed.map(warning).collect()
}

fn check_energy(row: &EnergyRow, check: &mut Check<'_>) {
    check_row_count(check, row, KINDS_MAX);
    check_id(check, "id", &row.id);
    if check.data().rows::<EnergyRow>().first().is_some_and(|first| first.id == row.id) {
        check_client_kinds(check);
    }

    check.require((1..=POINTS_MAX).contains(&row.cap), "cap", format_args!("use 1 to {POINTS_MAX}"));
    check.require(INTERVALS.contains(&row.interval), "interval", "use 1s to 31d");

    row.refill_price.check_assets(check, "refill_price");
    if let Some(refill) = row.refill {
        let fits = (1..=row.amount_max()).contains(&refill);
        check.require(
            fits,
            "refill",
            "use 1 to the cap plus the overfill, or leave it empty to fill to the cap",
        );
        check.require(!row.refill_price.is_empty(), "refill_price", "a refill needs a price");
    }

    if let Some(text) = &row.full_text {
        check.warn_unless(
            !lacks_part(check, "push"),
            "full_text",
            "it has no effect without push notifications",
        );
        let is_valid = crate::common::text::prose(text, &(1..=TEXT_CHARACTERS_MAX)).is_ok();
        check.require(
            is_valid,
            "full_text",
            format_args!("use 1 to {TEXT_CHARACTERS_MAX} printable characters"),
        );
    }
}

/// An empty table has no row that could report the missing ones.
pub(super) fn check_if_empty(check: &mut Check<'_>) {
    if check.data().rows::<EnergyRow>().is_empty() {
        check_client_kinds(check);
    }
}

fn check_client_kinds(check: &mut Check<'_>) {
    let data = check.data();
    for ClientEnergy(id) in check.context() {
        let text = format!(
            "clients may spend the energy {id:.64?}, which the table `energy` lacks; add a row, or correct the id"
        );
        check.require(has_kind(data, id), "", text);
    }
}
