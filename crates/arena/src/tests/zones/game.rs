//! The rules and hooks of the zones under test.

use std::collections::BTreeMap;
use std::time::Duration;

use prost::Message;
use tables::{Record, Table};

use crate::{
    Context, Crossing, Delivery, Error, Hooks, Layout, Match, Refusal, Rejection, Seat, View, Viewer, Zone,
};

pub const PLOT_TAKEN: i32 = 1;
pub const NO_SEED: i32 = 2;

/// Inputs and messages are commands. A payload counts its player's inputs. Build 2 has none of the lasting bugs.
#[derive(Clone, PartialEq, Message)]
pub struct Room<const BUILD: u8 = 1> {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(btree_map = "uint32, uint32", tag = "2")]
    steps: BTreeMap<u32, u32>,
    /// The messages and the other calls, which the input `notes` returns.
    #[prost(string, repeated, tag = "3")]
    notes: Vec<String>,
    /// The methods that panic.
    #[prost(string, repeated, tag = "4")]
    broken: Vec<String>,
}

#[derive(Clone, PartialEq, Message)]
pub struct Pack {
    #[prost(uint32, tag = "1")]
    pub steps: u32,
    #[prost(bytes = "vec", tag = "2")]
    pub ballast: Vec<u8>,
}

impl<const BUILD: u8> Room<BUILD> {
    fn check(&self, method: &str) {
        assert!(BUILD == 2 || self.broken.iter().all(|it| it != method), "a bug in {method}");
    }

    fn run(&mut self, cx: &mut Context<Self>, seat: u32, command: &str) {
        match command.split(' ').collect::<Vec<_>>()[..] {
            ["go", zone] => cx.send_player(seat, zone),
            ["lead", zone] => cx.send_party(self.steps.keys().copied(), zone),
            ["home"] => cx.send_player(seat, if BUILD == 1 { "hut" } else { "house" }),
            ["gather"] => cx.emit("gathered".to_owned()),
            ["send", zone, count] => {
                (0..count.parse().unwrap()).for_each(|it: u32| cx.send_message(zone, &format!("note {it}")))
            }
            ["harvest"] => (0..256).for_each(|_| cx.emit(String::new())),
            ["report"] => cx.emit(self.notes.join(" ")),
            ["note", text] => self.notes.push(text.to_owned()),
            ["break", method] => self.broken.push(method.to_owned()),
            ["fuse"] => cx.set_deadline(0, Duration::from_secs(1)),
            ["date"] => self.notes.push(format!("{:?}", cx.now())),
            ["alarm", seconds] => {
                cx.set_deadline_at(1, cx.now() + Duration::from_secs(seconds.parse().unwrap()))
            }
            ["kilns", count] => (2..2 + count.parse::<u32>().unwrap())
                .for_each(|key| cx.set_deadline_at(key, cx.now() + Duration::from_secs(1_800))),
            ["give", account, event] => cx.emit_for(account, event.to_owned()),
            ["snooze"] => drop(cx.cancel_deadline(1)),
            ["publish"] => cx.set_summary(&HookRuns { lines: self.notes.clone() }),
            ["emit", event] => cx.emit(event.to_owned()),
            ["sow", "mine"] => panic!("a bug in an input with a price"),
            ["sow", "door"] => cx.send_player(seat, "inn"),
            ["sow", plot] => self.notes.push(plot.to_owned()),
            ["panic"] => panic!("a bug in a command"),
            _ => {}
        }
    }
}

impl<const BUILD: u8> Match for Room<BUILD> {
    const MODULE: i32 = 9;
    const NAME: &'static str = "Room";
    const BUILD: &'static str = if BUILD == 1 { "1" } else { "2" };
    const CONTINUES: &'static [&'static str] = if BUILD == 1 { &[] } else { &["1"] };
    const REWIND_MAX: Duration = Duration::from_millis(200);

    type Setup = String;
    type Input = String;
    type Reply = String;
    type Entity = u32;
    type External = String;
    type Event = String;
    type Summary = ();

    fn init(_: &mut Context<Self>, name: String, _: &[Seat]) -> Result<Self, String> {
        if name == "ruin" { Err("it has no map".to_owned()) } else { Ok(Self { name, ..Self::default() }) }
    }

    fn apply(&mut self, cx: &mut Context<Self>, seat: u32, command: String) -> Result<String, Rejection> {
        if command.strip_prefix("sow ").is_some_and(|plot| self.notes.iter().any(|it| it == plot)) {
            return Err(Rejection::new(PLOT_TAKEN));
        }

        self.run(cx, seat, &command);
        *self.steps.get_mut(&seat).unwrap() += 1;
        Ok(match command.as_str() {
            "notes" => self.notes.join(" "),
            "recall" => format!("{:?}", cx.entities_at(cx.tick() - 2, Viewer::Seat(seat))),
            _ => self.steps[&seat].to_string(),
        })
    }

    fn external(&mut self, cx: &mut Context<Self>, command: String) {
        self.run(cx, 0, &command);
    }

    fn deadline_passed(&mut self, cx: &mut Context<Self>, key: u32) {
        assert!(BUILD == 2 || key != 0, "a bug in a deadline");
        if key == 1 {
            self.notes.push("rang".to_owned());
            self.run(cx, 0, "publish");
        } else if key > 1 {
            cx.emit("pot".to_owned());
        }
    }

    fn tick(&mut self, _: &mut Context<Self>) {}

    fn view(&self, view: &mut View<u32>) {
        self.check("view");
        self.steps.iter().for_each(|(seat, steps)| view.add_to(*seat, steps, [Viewer::Seat(*seat)]));
    }

    fn snapshot(&self) -> Vec<u8> {
        self.encode_to_vec()
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        let room = Self::decode(snapshot).map_err(|error| error.to_string())?;
        if room.broken.iter().any(|it| it == "restore") {
            Err("a bug in restore".to_owned())
        } else {
            Ok(room)
        }
    }
}

impl<const BUILD: u8> Zone for Room<BUILD> {
    type Payload = Pack;

    fn layout(name: &str) -> Option<Layout> {
        match name {
            "void" => None,
            "cave" if BUILD == 1 => None,
            "hall" => Some(Layout::new(10).entrance()),
            "inn" => Some(Layout::new(3).copies(3).spare_seats(1).entrance()),
            "closet" => Some(Layout::new(1).entrance()),
            "park" => Some(Layout::new(10).commit_every(1_000).entrance()),
            _ => Some(Layout::new(10)),
        }
    }

    fn entered(&mut self, _: &mut Context<Self>, seat: u32, player: Crossing<Self>) -> Result<(), String> {
        assert!(self.name != "trap", "a bug in entered");
        if self.name == "club" || self.broken.iter().any(|it| it == "door") {
            return Err("members only".to_owned());
        }
        assert!(self.steps.insert(seat, player.payload.steps).is_none());
        Ok(())
    }

    fn left(&mut self, _: &mut Context<Self>, seat: u32) -> Pack {
        if seat == 0 {
            self.check("left");
        }
        let ballast = vec![0; if self.name == "quarry" { 2_048 } else { 0 }];
        Pack { steps: self.steps.remove(&seat).unwrap(), ballast }
    }

    fn woke(&mut self, _: &mut Context<Self>, slept: Duration) {
        self.notes.extend(
            Some(slept.as_secs() / 3_600).filter(|hours| *hours > 0).map(|hours| format!("{hours}h")),
        );
    }

    fn data_changed(&mut self, _: &mut Context<Self>) {
        self.check("data");
        self.notes.push("data".to_owned());
    }
}

/// The runs of the hooks, by account; those of `on_event` are under `events`. Those of payments are under
/// `seeds`, and a zone's summary under its name.
#[derive(Clone, PartialEq, Message, Record)]
#[record(crate = "tables", table = "hook_runs", id = 2, key = String)]
pub struct HookRuns {
    #[prost(string, repeated, tag = "1")]
    pub lines: Vec<String>,
}

pub fn hooks(runs: &Table<String, HookRuns>) -> Hooks<Room> {
    let [enter, leave, event, pay, refund] = [(); 5].map(|()| runs.clone());
    Hooks::new()
        .on_enter(move |tx, it: &mut Crossing<Room>| {
            enter
                .get_or_default(tx, &it.account)?
                .lines
                .push(format!("+{} {:?} {}", it.to, it.cause, it.payload.steps));
            assert!(it.to != "swamp", "a secret");
            if it.to == "vault" { Err(Error::Unavailable("the toll is too high".to_owned())) } else { Ok(()) }
        })
        .on_leave(move |tx, it| {
            let line = format!("-{} {:?} {}", it.from, it.cause, it.payload.steps);
            leave.get_or_default(tx, &it.account).map(|runs| runs.lines.push(line))
        })
        .on_event(move |tx, it: Delivery<Room>| {
            let is_fixed = event.contains(tx, &"fixed".to_owned())?;
            match it.event.as_str() {
                "weed" if !is_fixed => return Err(Error::invalid("the barn takes no weeds")),
                "rumour" => return Err(Error::invalid("this provider is starting or stopping")),
                "rain" if !is_fixed => return Err(Refusal::QueueFull.into()),
                _ => event.get_or_default(tx, &"events".to_owned())?.lines.push(it.event),
            }
            Ok(())
        })
        .price(
            |input| input.starts_with("sow "),
            move |tx, it| {
                let runs = pay.get_or_default(tx, &"seeds".to_owned()).map_err(|_| Refusal::Recovering)?;
                runs.lines.push(format!("{} pays", it.account));
                if it.account.as_str() == "poor" {
                    Err(Rejection::new(NO_SEED))
                } else {
                    Ok(it.input.clone())
                }
            },
            move |tx, it, receipt| {
                let line = format!("{} gets back {receipt}", it.account);
                refund.get_or_default(tx, &"seeds".to_owned()).map(|runs| runs.lines.push(line))
            },
        )
        .summaries(runs.clone())
}
