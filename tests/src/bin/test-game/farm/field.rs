//! The farm's zone and its hooks, with six of its bugs.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, HashSet};
use std::time::SystemTime;

use linkstead::arena::{
    Context, Crossing, Delivery, Hooks, Layout, Match, Rejection, View, Zone, match_defaults,
};
use linkstead::prelude::*;
use prost::Message;

use super::has_bug;

pub const PLOTS: u64 = 4;
/// The input that gathers a crop. The others sow on their plots.
const GATHER: u64 = 0;
const BARN_MAX: u64 = 2;

#[derive(Clone, PartialEq, Message)]
pub struct Field {
    /// By seat.
    #[prost(btree_map = "uint32, string", tag = "1")]
    accounts: BTreeMap<u32, String>,
    /// The second in which each plot was sown.
    #[prost(btree_map = "uint64, uint64", tag = "2")]
    crops: BTreeMap<u64, u64>,
    #[prost(uint64, tag = "3")]
    inputs: u64,
}

#[derive(Clone, PartialEq, Message, Record)]
#[record(table = "fields", id = 4, key = String, durability = "grouped")]
struct Standing {
    #[prost(uint64, tag = "1")]
    crops: u64,
}

#[derive(Clone, PartialEq, Message, Record)]
#[record(table = "barn", id = 5, key = String, durability = "grouped")]
struct Barn {
    #[prost(uint64, tag = "1")]
    seeds_paid: u64,
    #[prost(uint64, tag = "2")]
    crops: u64,
}

#[match_defaults]
impl Match for Field {
    const MODULE: i32 = 2;
    const NAME: &'static str = "Field";
    const BUILD: &'static str = "1";
    const TICK_RATE: u32 = 10;

    type Setup = String;
    type Input = u64;
    /// The number of accepted inputs.
    type Reply = u64;
    type Entity = u64;
    /// The account that has gathered a crop.
    type Event = String;

    fn apply(&mut self, cx: &mut Context<Self>, seat: u32, plot: u64) -> Result<u64, Rejection> {
        if plot == GATHER {
            let plot = match has_bug("hash_order") {
                true => self.crops.keys().copied().collect::<HashSet<_>>().into_iter().next(),
                false => self.crops.keys().copied().next(),
            };
            self.crops.remove(&plot.ok_or(Rejection::new(1))?);
            cx.emit(self.accounts.get(&seat).cloned().unwrap_or_default());
        } else {
            let Entry::Vacant(free) = self.crops.entry(plot) else { return Err(Rejection::new(2)) };
            #[expect(clippy::disallowed_methods, reason = "it is the planted bug")]
            let now = if has_bug("wall_clock") { SystemTime::now() } else { cx.now() };
            free.insert(now.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs());
        }

        self.inputs += 1;
        Ok(self.inputs)
    }

    fn tick(&mut self, cx: &mut Context<Self>) {
        cx.set_summary(&Standing { crops: self.crops.len() as u64 });
    }

    fn view(&self, view: &mut View<u64>) {
        self.crops.keys().for_each(|plot| view.add(*plot as u32, plot));
    }

    fn snapshot(&self) -> Vec<u8> {
        let inputs = if has_bug("snapshot_omits_a_field") { 0 } else { self.inputs };
        Self { inputs, ..self.clone() }.encode_to_vec()
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        Self::decode(snapshot).map_err(|error| error.to_string())
    }
}

impl Zone for Field {
    type Payload = ();

    fn layout(_: &str) -> Option<Layout> {
        Some(Layout::new(50).entrance())
    }

    fn entered(&mut self, _: &mut Context<Self>, seat: u32, player: Crossing<Self>) -> Result<(), String> {
        self.accounts.insert(seat, player.account);
        Ok(())
    }

    fn left(&mut self, _: &mut Context<Self>, seat: u32) {
        self.accounts.remove(&seat);
    }
}

pub fn hooks(setup: &Setup) -> Result<Hooks<Field>> {
    setup.invariant("each paid seed has become a crop", async |records| {
        let barns = records.all::<Barn>().await?;
        let paid: u64 = barns.iter().map(|(_, barn)| barn.seeds_paid).sum();
        let standing = records.get::<Standing>("field").await?.unwrap_or_default().crops;
        let crops = standing + barns.iter().map(|(_, barn)| barn.crops).sum::<u64>();
        records.check(paid == crops, format!("{paid} seeds have become {crops} crops"))
    });

    let barns: Table<String, Barn> = setup.table()?;
    let [gathered, exits, paid, refunded] = std::array::from_fn(|_| barns.clone());
    let check_space = |barn: &Barn, bug| match has_bug(bug) && barn.crops > BARN_MAX {
        true => Err(Error::code(3, "the barn is full")),
        false => Ok(()),
    };

    Ok(Hooks::new()
        .summaries(setup.table::<String, Standing>()?)
        .on_event(move |tx, it: Delivery<Field>| {
            let barn = gathered.get_or_default(tx, &it.event)?;
            barn.crops += 1;
            check_space(barn, "event_hook_refuses")
        })
        .on_leave(move |tx, player| {
            check_space(&exits.get(tx, &player.account)?.unwrap_or_default(), "exit_hook_refuses")
        })
        .price(
            |plot| *plot != GATHER,
            move |tx, it| -> Result<()> {
                paid.get_or_default(tx, &it.account.to_string())?.seeds_paid += 1;
                Ok(())
            },
            move |tx, it, ()| -> Result<()> {
                refunded.get_or_default(tx, &it.account.to_string())?.seeds_paid -=
                    u64::from(!has_bug("no_refund"));
                Ok(())
            },
        ))
}
